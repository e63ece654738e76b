# shoal doctor reports stalled work and failed jobs, but not work that is only slow or waiting.

load ../lib/common
load lib/doctor

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers want to be loaded first'
	needs faketime
	doctor_setup
}
teardown() {
	touch go
	stop_started
}

BLOCK='touch began; until [ -e go ]; do sleep 0.05; done'

# at OFFSET COMMAND...: runs the command with a shifted clock.
at() { faketime -f "$@"; }
ids_at() { at "$1" shoal doctor --json | jq -r .id | sort | paste -sd ' '; }
define() { echo "{\"saga\":\"$1\",\"steps\":[{\"id\":\"a\",$2}]}" >"$1.json"; }

start_blocked() {
	sagarun "$@" 3>&- &
	started $!
	wait_for 60 test -e began
}

fail_job() {
	sagarun submit -q "$1" -i "$2"
	exits_with 1 sagarun work --drain "$1" -- false
}

# bats test_tags=quick
@test "failed jobs are one alert for each name, until they are submitted again" {
	fail_job mail a
	[ "$(alerts)" = "db1: sagarun: 1 job of 'mail' has failed: sagarun status a; retry with \
'sagarun submit --failed mail', or clear with 'sagarun abort --failed mail --why TEXT'" ]
	fail_job mail b
	[ -z "$(alerts)" ]
	shoal status | grep '^!.*0 stuck, 2 failed'
	shoal metrics | grep 'id="sagarun/failed-jobs/mail"} 1'
	sagarun submit --failed mail
	[[ $(alerts) == 'db1: resolved: '* ]]
	shoal doctor
}

@test "abort --failed clears only the present failures of one name" {
	fail_job mail a
	fail_job thumb b
	run -66 sagarun abort --failed typo --why obsolete
	sagarun abort --failed mail --why obsolete
	ids_are sagarun/failed-jobs/thumb
	fail_job mail c
	ids_are sagarun/failed-jobs/{mail,thumb}
	[ "$(sagarun submit -q --failed mail)" = c ]
	sagarun gc --older 0s
	ids_are sagarun/failed-jobs/thumb
}

@test "a failure stays reported after gc or --keep has removed its job" {
	fail_job mail a
	[ -n "$(alerts)" ]
	sagarun gc --older 0s
	fail_job mail a
	sagarun work --drain --keep 0s mail -- true
	evlog -s sagas compact
	[ -z "$(sagarun list --json)" ]
	run -1 shoal doctor
	[[ $output == "sagarun: 2 removed jobs of 'mail' had failed: "* ]]
	[ -z "$(alerts)" ]
	sagarun abort --failed mail --why seen
	[[ $(alerts) == 'db1: resolved: '* ]]
}

@test "doctor reports a job that its worker rejects as a failed job" {
	define s '"run":"true"'
	sagarun submit -q s -p unknown=1
	exits_with 1 sagarun work --drain s.json
	ids_are sagarun/failed-jobs/s
}

@test "cancelled jobs and waiting jobs are not problems" {
	define signal '"wait":{"signal":"go"}'
	define quick '"run":"true","undo":"true"'
	sagarun submit -q quick --in 10d
	sagarun submit -q quick -i committed
	for id in queued begun waiting; do sagarun submit -q signal -i $id; done
	sagarun abort queued --why mistake
	sagarun work --drain .
	sagarun abort begun --why mistake
	run -4 sagarun undo committed --why mistake -w 0
	sagarun work --drain .
	at +9d shoal doctor
}

@test "a queue is stalled if its worker makes no progress with jobs of any name" {
	define slow "\"run\":\"$BLOCK\""
	define mail '"run":"true"'
	at -9d sagarun submit -q slow
	at -8d sagarun submit -q mail -i letter
	start_blocked work .
	at +30h shoal doctor
	run -1 at +2d shoal doctor
	[[ $output == *"sagarun: 1 job of 'mail' is stalled: sagarun status letter"* ]]
	at +2d sagarun status letter | grep 'no progress'
	sagarun submit -q other
	at +1d sagarun work --drain other -- true
	[ "$(ids_at +2d)" = 'sagarun/stalled-jobs/mail sagarun/stalled-jobs/slow' ]
}

@test "doctor reports jobs that wait for a busy worker only after the running job's timeout" {
	seq 2 | sagarun submit -q slow --lines
	start_blocked work --timeout 5d slow -- sh -c "$BLOCK" sh
	at +4d shoal doctor
	[ "$(ids_at +6d)" = sagarun/stalled-jobs/slow ]
}

@test "doctor reports a saga that could have been resumed more than ten minutes ago" {
	define inner '"wait":{"signal":"go"}'
	define outer '"saga":"inner.json"'
	run -4 sagarun run inner.json -i alone -w 0
	at +9d shoal doctor
	sagarun signal alone go
	at +1m shoal doctor
	[ "$(ids_at +11m)" = sagarun/stalled/inner ]
	sagarun resume --due
	run -4 sagarun run outer.json -i x -w 0
	sagarun signal x.a go
	[ "$(ids_at +1h)" = sagarun/stalled/outer ]
}

@test "a saga is not stalled while its step runs, even after its runner was killed" {
	define slow "\"run\":\"$BLOCK\""
	start_blocked run slow.json
	at +30h shoal doctor
	kill -KILL $!
	wait $! || true
	at +30h shoal doctor
	touch go
	wait_for 60 eval '[ "$(ids_at +1h)" = sagarun/stalled/slow ]'
}

@test "doctor reports a step without a timeout that has been running for two days" {
	define slow "\"run\":\"$BLOCK\""
	define outer '"saga":"slow.json"'
	define limited "\"run\":\"$BLOCK\",\"timeout\":\"5d\""
	start_blocked run outer.json
	rm began
	start_blocked run limited.json
	at +30h shoal doctor
	[ "$(at +2d shoal doctor --json | jq -r .id)" = sagarun/hung/slow ]
}

@test "doctor reports a consumer as stalled only for old events in the streams that it reads" {
	echo 1 | at -9d evlog append -q rare -t T
	at -9d evlog consume nightly rare -- true
	for k in 1 2; do at -9d evlog consume group rare --group $k/2 -- true; done
	at -9d evlog ack manual 1
	echo 2 | at -8d evlog append -q other -t T
	shoal doctor
	echo 3 | evlog append -q rare -t T
	at +25h shoal doctor
	[[ $(ids_at +2d) == evlog/lag/group@[12]'-2 evlog/lag/nightly' ]]
	at +7d shoal doctor --max-age 8d
	at +2d shoal metrics | grep -E '^shoal_consumer_waiting_seconds.*"nightly"} 17[0-9]{4}$'
}

@test "doctor reports a job that has waited for nine days in a paused queue" {
	define mail '"run":"true"'
	define thumb "\"run\":\"$BLOCK\""
	at -9d sagarun submit -q mail
	sagarun pause mail
	sagarun submit -q thumb
	start_blocked work mail.json thumb.json
	[ "$(ids_at +0)" = sagarun/stalled-jobs/mail ]
}

@test "a consumer with an old backlog is not reported as stalled while it makes progress" {
	seq 3 | at -9d evlog append -q orders -t T
	run -1 evlog consume slow -n 1 -- mkdir first
	shoal doctor
	[ "$(ids_at +2d)" = evlog/lag/slow ]
}

@test "a projection that fails on every run is stalled" {
	echo 'error("duplicate")' >map.jq
	echo 1 | at -9d evlog append -q users -t T
	run -65 at -9d evlog project users -j map.jq --into file:model
	run -65 evlog project users -j map.jq --into file:model
	[[ $(alerts) == 'db1: evlog: consumer users is stalled: '* ]]
	seq 2000 | evlog append -q users -t T
	[ -z "$(alerts)" ]
}

@test "doctor does not report a failed job that version 0.2.0 recorded, even after gc" {
	SAGARUN_STORE=$PWD/new fail_job mail a
	evlog -s new export | sed 's/,"failed":true//' | evlog -s sagas import
	sagarun list --state failed | grep mail
	shoal doctor
	sagarun gc --older 0s
	shoal doctor
}

@test "doctor reports a consumer that fails after its cursor was set by hand" {
	seq 3 | at -9d evlog append -q a-1 -t T
	at -9d evlog cursor set c 1
	run -1 evlog consume c 'a-*' -- false
	[ "$(ids_at +0)" = evlog/lag/c ]
	evlog consume c a-1 -- true
	at +30d shoal doctor
}

@test "doctor reports a projection that cannot write because its directory is missing" {
	echo empty >map.jq
	echo 1 | at -9d evlog append -q users -t T
	for offset in -9d +0; do
		run -73 at $offset evlog project f -j map.jq --into file:missing/model
		run -73 at $offset evlog project s -j map.jq --into sqlite:missing/db
	done
	[ "$(ids_at +0)" = 'evlog/lag/f evlog/lag/s' ]
	evlog project f -j map.jq --into file:model
}

@test "events that a consumer does not select are reported as lag only with --max-lag" {
	echo 1 | evlog append -q a-1 -t T
	evlog consume c 'a-*' -- true
	evlog cursor set g 0
	for k in 1 2; do evlog consume g a-1 --group $k/2 -- true; done
	seq 1500 | evlog append -q other -t T
	shoal doctor
	run -1 shoal doctor --max-lag 1000
	seq 1000 | evlog append -q a-2 -t T
	shoal doctor
	echo 2 | evlog append -q a-2 -t T
	[ "$(ids_at +0)" = evlog/lag/c ]
}

@test "a long backlog is not a problem while its consumer is running" {
	seq 1500 | evlog append -q a -t T
	run -9 evlog consume c a -n 1 -- sh -c 'shoal doctor && exit 9'
	[ "$(ids_at +0)" = evlog/lag/c ]
}

@test "doctor reports a member of a consumer group that has never run" {
	for stream in a{1..8}; do echo 1 | evlog append -q "$stream" -t T; done
	evlog cursor set h 1
	for name in g h; do evlog consume $name --group 1/2 -- true; done
	shoal doctor
	[ "$(ids_at +2d)" = 'evlog/lag/g@2-2 evlog/lag/h@2-2' ]
	for name in g h; do evlog consume $name --group 2/2 -- true; done
	at +2d shoal doctor
}

@test "a run that has crashed between its steps is reported, but a live run is not" {
	start_blocked run site -- sh -c "$BLOCK"
	[ -z "$(ids_at +3d)" ]
	kill -KILL $!
	run -3 sagarun run site -- true
	[ "$(ids_at +3d)" = sagarun/stalled/site ]
}
