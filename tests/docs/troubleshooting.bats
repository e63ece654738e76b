# docs/troubleshooting.md covers every problem that doctor reports, and its commands work.
# shellcheck disable=SC2034,SC2154 # lib/troubleshooting.bash shares the variables.
bats_require_minimum_version 1.5.0

load ../raftd/lib/raftd
load ../shoal/lib/doctor
load lib/troubleshooting
load lib/repair

setup() {
	root=$BATS_TEST_DIRNAME/../..
	raftd_setup
	doctor_setup
}

teardown() {
	stop_started
	raftd_teardown
	remove_user
}

# ---- The page and the source

# Prints C files as one line, with adjacent string literals joined.
source_text() { (cd "$root" && cat "$@") | tr -s ' \t\n' ' ' | sed 's/" "//g; s/( /(/g'; }

# kinds_in PART PREFIX FILE...: prints PART/KIND for each string literal that follows the regular
# expression PREFIX.
kinds_in() {
	source_text "${@:3}" | grep -oE "($2)\"[a-z-]+[\"/]" |
	    sed -E "s|.*\"([a-z-]+).\$|$1/\\1|" | grep .
}

# Prints the kinds of problem that the doctors can report, as COMPONENT/KIND.  The calls in
# cmd/shoal name only the kind, so their COMPONENT is a pattern that matches any component.
problem_kinds() {
	local call='add_[a-z]+_problem\([a-z]+, |add_problems_from_stderr\([^()"]*'
	call+='|problems_add\( ?[^(),]*, |(kind|failure) = |\[[A-Z]+_(JOB|SAGA)\] = \{'
	(cd "$root" && kinds_in '[A-Za-z]*' "$call" cmd/shoal/*.c) || return
	kinds_in raftd '\.kind = |problem_with_name\(' cmd/raftctl/doctor.c || return
	kinds_in chordd '\[RING_[A-Z_]+\] = ' cmd/chordctl/check.c || return
	kinds_in dlock 'outcome_bad\("[a-z]+", |sizeof\(id\), ([^"]*\? )?' cmd/dlock/doctor.c |
	    grep -vx dlock/doctor- || return
	(cd "$root" && kinds_in dlock 'problem_id = ' lib/dlock/*/*.c)
}

@test "the troubleshooting pages have an entry for each kind of problem that doctor reports" {
	local kind
	problem_kinds >kinds
	# A lower number means that the patterns above no longer match the source.
	[ "$(sort -u kinds | wc -l)" -ge 53 ]
	sort -u kinds | while read -r kind; do
		grep -q "\`$kind\`" "${pages[@]}" || echo "no entry for $kind"
	done >missing
	diff /dev/null missing
}

@test "the messages that the page quotes are in the source" {
	local words
	(cd "$root" && source_text cmd/{shoal,chordctl,dcache}/*.c cmd/{dlock,raftctl}/doctor.c \
	    cmd/raftd/api/api_health.c lib/dlock/*/*.c) >text
	# Two messages are put together from several literals, so they cannot be found.
	# NAME is quoted in an SQL statement.
	grep -oh '"[^"]*"' "${pages[@]}" | tr -d '"' |
	    grep -vxE 'job NAME on HOST|more problems|NAME' |
	    while read -r words; do
		grep -qF -- "$words" text || echo "no message contains: $words"
	done >missing
	diff /dev/null missing
}

# ---- The main symptoms

@test "doctor reports a failed job, and a successful rerun clears the problem" {
	begin_repair 'A job failed or is late'
	the_NAME=backup the_COMMAND=true
	run -3 vigil run backup 24h -- sh -c 'echo disk full; exit 3'
	doctor_reports vigil/job FAILED
	run -0 from_page 'vigil show'
	[[ $output == *'exit 3'*'disk full' ]]
	from_page 'vigil run'
	doctor_is_silent
	run -0 from_page 'vigil show NAME --failed'
	[[ $output == *'disk full' ]]
	run -0 from_page 'vigil log'
	[ "${#lines[@]}" -eq 2 ]
	is_repaired
}

@test "doctor reports a late job, until it runs or is muted or forgotten" {
	begin_repair 'A job failed or is late'
	the_NAME=backup the_COMMAND=true
	faketime -f -3d vigil run backup 24h -- true
	doctor_reports vigil/job LATE
	run -0 from_page 'vigil show'
	[[ $output == *LATE* ]]
	from_page 'vigil run'
	doctor_is_silent

	the_NAME=retired
	faketime -f -3d vigil run retired 24h -- true
	doctor_reports vigil/job LATE
	from_page 'vigil mute'
	doctor_is_silent
	from_page 'vigil forget NAME'
	run -0 vigil ls
	[[ $output != *retired* ]]
	is_repaired
}

@test "doctor reports a flapping job, until it succeeds several times in a row" {
	begin_repair 'A job failed or is late'
	the_NAME=backup the_COMMAND=true
	for _ in 1 2 3 4 5; do
		run -1 vigil run backup -- false
		vigil check --no-host
		vigil run backup -- true
		vigil check --no-host
	done
	doctor_reports vigil/job FLAPPING
	for _ in 1 2 3 4 5; do from_page 'vigil run'; done
	is_repaired
}

@test "doctor reports a hung job, and killing and rerunning it clears the problem" {
	begin_repair 'A job failed or is late'
	the_NAME=backup the_COMMAND=true
	vigil run backup 10m -- sh -c 'echo $$ >pid; exec tail -f /dev/null' 3>&- &
	started $!
	wait_for 60 test -s pid
	faketime -f +3h doctor_reports vigil/job HUNG
	the_PID=$(<pid)
	as-user sh -c "$(page_text kill)"
	exits_with 143 wait $!
	from_page 'vigil run'
	is_repaired
}

@test "doctor reports a retired host as gone, until vigil forget --host removes it" {
	begin_repair 'A job failed or is late'
	the_HOST=old the_URL=http://127.0.0.1:$(free_port)
	vigil serve -s server --listen "${the_URL#*//}" --port-file port --silence 2s 3>&- &
	started $!
	wait_for 60 test -s port
	VIGIL_HOST=old vigil run -s old backup -- true
	VIGIL_HOST=old vigil check -s old --no-host --server "$the_URL"
	on_server() {
		vigil check --no-host --server "$the_URL" && VIGIL_STORE=$the_URL "$@"
	}
	wait_for 60 on_server doctor_reports vigil/job GONE
	from_page 'vigil forget --host'
	[ "$(vigil ls --json -s "$the_URL" | jq -r .job)" = kept ]
	wait_for 60 on_server doctor_is_silent
	is_repaired
}

@test "the documented commands show the holder of a lock and release the lock" {
	local holder
	begin_repair 'A lock is held'
	the_NAME=deploy
	dlock deploy sh -c ': >held; exec tail -f /dev/null' 3>&- &
	holder=$!
	started $holder
	wait_for 60 test -e held
	run ! dlock -n deploy true
	run -0 from_page 'dlock who'
	[[ $output == *" $holder "* ]]
	run -0 from_page 'dlock ls'
	[[ $output == *deploy* ]]
	from_page 'dlock release'
	exits_with 70 wait $holder
	dlock -w 1m deploy true
	is_repaired
}

@test "doctor reports a service that fails repeatedly under dlock --restart, until it stays up" {
	begin_repair 'Locks are slow or unsafe'
	dlock --restart web sh -c 'test -e fixed && : >up && exec tail -f /dev/null' 3>&- &
	started $!
	wait_for 60 doctor_reports dlock/service 'has failed repeatedly'
	touch fixed
	wait_for 60 test -e up
	NO_FAKE_STAT=1 faketime -f +11m is_repaired
}

@test "doctor reports a stuck saga, and retry, done, skip and fail each clear the problem" {
	local fix
	begin_repair 'A saga is stuck'
	the_STEP=pay
	echo '{"saga":"order","steps":[{"id":"pay","once":true,
	    "run":"test -e fixed || { echo no reply >&2; kill -9 $$; }"}]}' >order.json
	for fix in retry:0 done:0 skip:0 fail:1; do
		the_ID=order-${fix%:*}
		rm -f fixed
		run -3 sagarun run order.json -i "$the_ID"
		doctor_reports sagarun/stuck 'is stuck'
		run from_page 'sagarun status'
		[[ $output == *'pay '*stuck* ]]
		run -0 from_page 'sagarun log'
		[[ $output == *'no reply'* ]]
		touch fixed
		from_page "sagarun ${fix%:*}"
		exits_with "${fix#*:}" from_page 'sagarun resume ID'
		doctor_is_silent
	done
	is_repaired
}

@test "doctor reports a stuck job, and a worker finishes it after sagarun done" {
	begin_repair 'A saga is stuck'
	the_ID=order-1 the_STEP=pay
	echo '{"saga":"order","steps":[{"id":"pay","once":true,"run":"kill -9 $$"}]}' >order.json
	sagarun submit order -i order-1
	sagarun work order.json 3>&- &
	started $!
	wait_for 60 doctor_reports sagarun/stuck-jobs 'is stuck'
	from_page 'sagarun done'
	wait_for 60 job_is order-1 committed
	is_repaired
}

@test "doctor reports a stalled saga, and sagarun resume --due finishes it" {
	begin_repair 'A saga is stuck'
	echo '{"saga":"order","steps":[{"id":"pay","run":"echo >>paid"},{"id":"ship",
	    "wait":{"signal":"packed"}}]}' >order.json
	run -4 sagarun run order.json -i order-1 -w 0
	sagarun signal order-1 packed
	faketime -f +3d doctor_reports sagarun/stalled 'is stalled'
	from_page 'sagarun resume --due'
	job_is order-1 committed
	[ "$(wc -l <paid)" -eq 1 ]
	is_repaired
}

@test "a killed saga script is reported, and sagarun undo or dismiss clears the problem" {
	local fix
	begin_repair 'A saga is stuck'
	for fix in undo dismiss; do
		run -137 sagarun run site -- sh -c \
		    "sagarun step a --undo 'rm $fix' -- touch $fix"'; kill -9 $PPID'
		run -3 from_page 'sagarun resume --due'
		[[ -e $fix && $output =~ site-[0-9a-f]+ ]]
		the_ID=${BASH_REMATCH[0]}
		from_page "sagarun $fix"
		sagarun run site -- true
	done
	[[ ! -e undo && -e dismiss ]]
	is_repaired
}

# Starts the page's worker, and sets $worker to its pid.
start_worker() {
	# shellcheck disable=SC2317 # from_page calls it
	(sagarun() { exec sagarun "$@"; } && from_page 'sagarun work') 3>&- &
	worker=$!
	started $worker
}

job_is() { sagarun list --state "$2" | grep -q "^$1 "; }

@test "doctor reports a queue without a worker and a failed job, and the documented fixes work" {
	begin_repair 'The queue does not move'
	the_NAME=mail the_ID=mail-1 the_COMMAND=./send
	printf '#!/bin/sh\ntest -e fixed || { echo refused >&2; exit 1; }\n' >send
	chmod +x send
	faketime -f -1h sagarun submit mail -i mail-1
	doctor_reports sagarun/no-worker 'has no worker'
	run -0 from_page 'sagarun list --state queued'
	[[ $output == mail-1* ]]
	run from_page 'sagarun status'
	[[ $output == *'no worker'* ]]
	start_worker
	wait_for 60 doctor_reports sagarun/failed-jobs 'has failed'
	run -0 from_page 'sagarun list --state failed'
	[[ $output == mail-1* ]]
	run -0 from_page 'sagarun log'
	[[ $output == *refused* ]]
	from_page 'sagarun abort --failed'
	doctor_is_silent

	run -1 sagarun submit mail -i mail-2 --wait
	touch fixed
	from_page 'sagarun submit'
	wait_for 60 job_is mail-2 committed
	is_repaired
}

@test "doctor reports a hung job that blocks the worker, and aborting it unblocks the queue" {
	begin_repair 'The queue does not move'
	the_NAME=mail the_ID=hangs the_COMMAND=./send
	printf '#!/bin/sh\n[ "$1" != hang ] || { : >began; exec tail -f /dev/null; }\n' >send
	chmod +x send
	sagarun submit mail hang -i hangs
	start_worker
	wait_for 60 test -e began
	sagarun submit mail pass -i next
	faketime -f +3d doctor_reports sagarun/stalled-jobs ' stalled'
	run -0 from_page 'sagarun list --state running'
	[[ $output == hangs* ]]
	from_page 'sagarun abort ID'
	wait_for 60 job_is next committed
	wait_for 60 doctor_is_silent
	is_repaired
}

lose_majority() {
	kill_node b
	kill_node c
	wait_for 60 doctor_reports raftd/no-leader 'there is no leader'
}

@test "a cluster without a leader works again after its members restart or a node is recovered" {
	use_section 'There is no leader'
	use_cluster
	raftctl put colour red
	lose_majority
	run -1 from_page 'raftctl status'
	[[ $output == *'1 of 3 voters reachable'* ]]
	run -1 from_page 'raftctl doctor'
	restart_node b
	restart_node c
	cluster_settles

	lose_majority
	stop_node a
	the_DIR=a
	run -1 from_page 'raftctl recover DIR'
	from_page 'raftctl recover DIR --yes'
	restart_node a
	[ "$(raftctl get colour --timeout 1m)" = red ]
}

# runs_once PREFIX: the page's command runs ./slow once in two calls.  The second call is
# made in the directory $elsewhere, if that is set.
runs_once() {
	rm -f runs
	from_page "$1" <input
	(cd "${elsewhere-.}" && from_page "$1") <input
	[ "$(wc -l <runs)" -eq 1 ]
}

@test "the documented commands explain and fix a cache that always misses" {
	begin_repair 'The cache always misses'
	mkdir other
	echo data >input
	printf '#!/bin/sh\necho >>"$HOME/runs"\n"$@"\n' >slow
	chmod +x slow

	the_COMMAND="$PWD/slow true"
	(cd other && dcache run 1h -- "$HOME/slow" true)
	run -1 from_page 'dcache why'
	[[ $output == *"$PWD "*'was different'* ]]
	elsewhere=other runs_once 'dcache run --key'

	the_COMMAND='./slow cat'
	run -0 dcache run 1h -- ./slow cat <input
	[[ $output == *'standard input was read'* ]]
	runs_once 'dcache run --stdin'

	the_COMMAND='./slow false'
	run -1 dcache run 1h -- ./slow false
	run -1 from_page 'dcache why'
	rm runs
	run -1 from_page 'dcache run --ok'
	run -1 from_page 'dcache run --ok'
	[ "$(wc -l <runs)" -eq 1 ]

	# Without --finish, the command gets SIGPIPE one second after its reader has exited.
	echo 'seq 200000; sleep 2; echo end' >report
	the_COMMAND='sh report'
	run -1 from_page 'dcache why'
	from_page 'dcache run --finish' | head -n 1
	from_page 'dcache why'

	export DCACHE_DISABLE=1
	the_COMMAND='./slow true'
	run ! runs_once 'dcache run --stdin'
	from_page unset
	runs_once 'dcache run --stdin'
	is_repaired
}

@test "doctor reports a receiver that rejects alerts, and they arrive after it is corrected" {
	begin_repair 'Alerts do not arrive'
	export VIGIL_RECEIVERS=$PWD/receivers
	as-user sh -c 'umask 077; echo "command cat >>missing/inbox" >receivers'
	run -1 vigil run backup -- false
	run vigil check --no-host
	faketime -f +20m doctor_reports vigil/receiver 'does not accept its messages'
	run from_page 'vigil notify'
	[[ $output == *command-1* ]]
	echo 'command cat >>inbox' >receivers
	from_page 'vigil notify --test'
	vigil run backup -- true
	faketime -f +20m vigil check --no-host
	grep 'backup on db1 failed' inbox
	faketime -f +20m is_repaired
}

@test "doctor reports an open or tripped breaker, until it is reset" {
	begin_repair 'A breaker is open'
	wait_for 60 eval 'breaker -N api -- false; [ $? -ne 1 ]'
	breaker trip mail
	doctor_reports breaker/open 'is open until a call succeeds'
	run from_page 'breaker status'
	[[ $output == *api*open* ]]
	the_NAME=api from_page 'breaker reset'
	breaker -N api -- true
	doctor_reports breaker/open 'was tripped'
	the_NAME=mail from_page 'breaker reset'
	is_repaired
}

@test "doctor reports lagging consumers, until they have caught up or are removed" {
	begin_repair 'Events are not processed'
	echo 0 | evlog append orders -q -t T
	for the_NAME in active retired; do evlog consume $the_NAME orders -n 100 -- true; done
	seq 1100 | evlog append orders -q -t T
	doctor_reports evlog/lag 'events behind'
	run -0 from_page 'evlog cursor ls'
	[[ $output == *retired* ]]
	from_page 'evlog cursor rm'
	evlog consume active orders -n 100 -- cat | jq .data | diff - <(seq 1100)
	is_repaired
}

@test "doctor reports a damaged event store, and evlog repair fixes it" {
	local segment word
	begin_repair 'Events are not processed'
	for word in older broken newer; do echo "\"$word\"" | evlog append orders -q -t T; done
	segment=$(grep -l broken events/log/*)
	flip_bit "$segment" "$(grep -abo broken "$segment" | cut -d : -f 1)"
	run -8 evlog read orders
	doctor_reports evlog/damaged 'the store is damaged'
	run -8 from_page 'evlog verify'
	from_page 'evlog repair'
	echo '"next"' | evlog append orders -q -t T
	[ "$(evlog read orders -o data | xargs)" = 'older newer next' ]
	is_repaired
}

@test "doctor reports a failed sync of an event store, and evlog repair allows appends again" {
	begin_repair 'Events are not processed'
	as-user sh -c 'echo 5 Input/output error >events/poisoned; rm events/ctl'
	run -74 evlog append orders -t T <<<1
	doctor_reports evlog/damaged 'a sync has failed'
	from_page 'evlog repair'
	evlog append orders -t T <<<1
	is_repaired
}

# Puts the stores of events and sagas on a small file system.
use_small_disk() {
	unshare -m true 2>/dev/null || skip 'by design: only root can mount a disk'
	use_section 'Other messages of doctor'
	use_ordinary_user
	mkdir disk
	unshare -m sh -ec 'mount -t tmpfs -o size=32m,nr_inodes=500,mode=755 none disk
	    chown nobody disk; : >mounted; exec tail -f /dev/null' 3>&- &
	started $!
	wait_for 60 test -e mounted
	export MOUNTS_OF=$! EVLOG_STORE=$PWD/disk/events SAGARUN_STORE=$PWD/disk/sagas
}

@test "doctor reports a full disk, and evlog compact and sagarun gc free enough space" {
	use_small_disk
	faketime -f -40d sagarun run old -i old-1 -- sagarun step a -- echo obsolete
	printf '"%010000d"\n' {1..1000} | evlog append debug -q -t T
	evlog rm debug
	add_other_data
	run ! as-user sh -c 'head -c 1M /dev/zero >disk/other; cat /dev/zero >disk/needed'
	ids_are evlog/disk-space
	as-user rm disk/other
	ids_are evlog/disk-space
	from_page 'evlog compact'
	as-user grep -rq obsolete disk/sagas
	from_page 'sagarun gc'
	run -1 as-user grep -rq obsolete disk/sagas
	is_repaired
}

@test "doctor reports a disk without free inodes, until files are removed" {
	use_small_disk
	add_other_data
	run ! as-user touch disk/other{1..500}
	[[ $(ids) == *evlog/disk-inodes* ]]
	as-user sh -c 'rm disk/other*'
	is_repaired
}
