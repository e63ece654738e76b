# Tests vigil check and the verbs that display jobs, as documented in vigil(1).

# shellcheck disable=SC2030,SC2031 # each test has an environment of its own

load ../lib/examples
load ../lib/faults
load lib/vigil

setup() { vigil_setup; }
teardown() { [ -z "${pid-}" ] || stop "$pid"; }

@test "the examples in the man page run unchanged" {
	# The page shows what to do after an alert about this job.
	run -1 vigil run backup 24h -- false
	export DLOCK_STORE=$PWD/locks
	run_examples "$BATS_TEST_DIRNAME/../../man/vigil.1"
}

# bats test_tags=quick
@test "a failure is reported once with its output, and then its resolution is reported" {
	run vigil run certs 24h -- sh -c 'seq 50; exit 3'
	check >mail
	[ "$(head -n 2 mail)" = 'certs on HOST failed: exit 3 at TIME, after TOOK
    11' ]
	[ "$(wc -l <mail)" -eq 41 ]
	[ "$(check)" = '' ]
	run vigil run certs 24h -- false
	[ "$(check)" = '' ]
	vigil run certs 24h -- true
	[ "$(check)" = 'certs on HOST recovered at TIME' ]
	[ "$(check)" = '' ]
	run vigil run certs 24h -- false
	vigil run certs 24h -- true
	[ "$(check)" = 'certs on HOST failed at TIME, and recovered at TIME' ]
}

# bats test_tags=quick
@test "status 75 is not a failure, and --fails N alerts only after N failures in a row" {
	run vigil run a 24h -- sh -c 'exit 75'
	[ "$(check)" = '' ]
	run vigil run b --fails 3 -- false
	run vigil run b --fails 3 -- false
	[ "$(check)" = '' ]
	run vigil run b --fails 3 -- false
	[ "$(check)" = 'b on HOST failed: exit 1 at TIME, after TOOK; 3 times in a row' ]
}

late() { [ -n "$(check | tee -a mail)" ]; }

# bats test_tags=quick
@test "a job that does not start is reported as late once, and stays late until it succeeds" {
	vigil run backup 1 --grace 0 -- true
	wait_for 60 late
	[ "$(<mail)" = 'backup on HOST is late: it has not started; it was due at TIME, '\
'and last succeeded at TIME' ]
	[ "$(check)" = '' ]
	[ "$(state backup)" = LATE ]
	vigil run backup 1 --grace 0 -- true
	[ "$(check)" = 'backup on HOST recovered at TIME' ]
	rm mail
	wait_for 60 late
	run vigil run backup 24h -- sh -c 'exit 75'
	[ "$(check)" = '' ]
	[ "$(state backup)" = LATE ]
}

@test "killing the wrapper kills the command, and the outcome of the run is unknown" {
	vigil run a -- sh -c 'echo $$ >new; mv new pid; sleep 1000' 3>&- &
	pid=$!
	wait_for 60 test -e pid
	[ "$(state a)" = running ]
	[ "$(check)" = '' ]
	kill -9 "$pid"
	wait_for 60 gone "$(<pid)"
	wait_for 60 late
	[ "$(<mail)" = 'a on HOST failed: killed, end unknown; it started at TIME' ]
	[ "$(vigil log a | wc -l)" -eq 1 ]
}

@test "a run lasts as long as its command, even if the wrapper is killed" {
	vigil run a -- sh -c 'trap "" TERM; echo $$ >new; mv new pid; while :; do sleep 0.1; done' \
	    3>&- &
	pid=$!
	wait_for 60 test -e pid
	kill -9 "$pid"
	wait "$pid" || :
	now=$(state a)
	kill -9 "$(<pid)" || now=running # it ended before the check, so any state is valid
	[ "$now" = running ]
	wait_for 60 late
	[[ $(<mail) == 'a on HOST failed: killed, end unknown'* ]]
}

@test "a run whose file was lost in a power cut is reported, and does not hide a later run" {
	vigil start a 24h
	[ "$(check)" = '' ]
	rm store/runs/*/*
	[ "$(check)" = 'a on HOST failed: killed, end unknown; it started at TIME' ]
	[ "$(check)" = '' ]
	vigil run a 24h -- true
	[ "$(check)" = 'a on HOST recovered at TIME' ]
	[ "$(state a)" = ok ]
}

@test "an alert that could not be printed is reported by the next check" {
	run vigil run a -- false
	run -74 sh -c 'vigil check --no-host >/dev/full'
	[ "$(check)" = 'a on HOST failed: exit 1 at TIME, after TOOK' ]
	[ "$(check)" = '' ]
}

@test "only one check runs at a time, and it does not block jobs" {
	vigil check --no-host
	perl -MFcntl=:flock,:DEFAULT -e 'open(F, "+<", "store/lock");
	    my $l = pack("s s x4 q q i x4", F_WRLCK, 0, 0, 1, 0); fcntl(F, F_SETLK, $l) or die;
	    open(R, ">", "ready"); close(R); sleep' 3>&- &
	pid=$!
	wait_for 60 test -e ready
	vigil run a -- true
	run -75 vigil check --no-host
	[[ $output == *"another vigil uses"* ]]
	stop "$pid"
	[ "$(check)" = '' ]
	[ "$(files)" -eq 0 ]
}

@test "a load that varies around its limit causes one alert" {
	check_with_load() {
		LD_PRELOAD=$B/tests/programs/loadavg_preload.so LOAD_PER_PROCESSOR=$1 \
		    ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0 \
		    vigil check --disk 100% --memory 100%
	}
	[ -z "$(check_with_load 3.9)" ]
	[[ $(check_with_load 4.1) == *': load: '* ]]
	[ -z "$(check_with_load 3.9)" ]
	[ -z "$(check_with_load 4.1)" ]
	[[ $(check_with_load 3.1) == *': load: '*'resolved at'* ]]
}

@test "host alerts use configurable limits for disk, memory and load" {
	vigil check --disk 0% --memory 100% --load 10000 >mail
	grep -qE '^[^ ]+: disk /: [0-9]+% full, [0-9.]+ GiB free$' mail
	[ "$(vigil check --disk 0% --memory 100% --load 10000)" = '' ]
	vigil check --disk 100% --memory 100% --load 10000 | grep -q 'disk /: .*; resolved at'
	vigil check --disk 100% --memory 0 --load 10000 | grep -q ': memory: '
	rm store/table # the table holds the text of the problem
	vigil check --disk 100% --memory 100% --load 10000 | grep -q ': memory: resolved at'
}

# bats test_tags=quick
@test "mute silences a job, and forget removes it" {
	run vigil run a -- false
	vigil mute a 2h
	[ "$(check)" = '' ]
	vigil ls | grep -q 'FAILED since .*, muted$'
	vigil mute a 0
	[ "$(check)" = 'a on HOST failed: exit 1 at TIME, after TOOK' ]
	vigil forget a
	[ -z "$(vigil ls --json)" ]
	[ "$(check)" = '' ]
	run -1 vigil show a
	[ "$output" = "vigil: there is no job 'a'" ]
	vigil run a -- true
	[ "$(state a)" = ok ]
}

# bats test_tags=quick
@test "ls, show and log display a run whether or not vigil check has processed it" {
	local n
	use_noon_zone
	for n in 1 2; do
		vigil run backup 24h -- echo "done $n"
		run vigil run certs '0 3 * * *' -- false
		vigil >table
		[ "$(awk '{ $1 = ""; print $2, $NF }' table | paste -sd ' ')" != '' ]
		grep -qE '^[^ ]+ +backup +[0-9]{2}:[0-9]{2} +[0-9a-z]+ +0 +ok$' table
		grep -qE '^[^ ]+ +certs +- +[0-9a-z]+ +1 +FAILED since ' table
		vigil show backup >shown
		grep -q '^state    ok$' shown
		[ "$(tail -n 1 shown)" = "done $n" ]
		[ "$(vigil log | wc -l)" -eq $((2 * n)) ]
		[ "$(vigil log -n 1 backup --json | jq -r .output)" = "done $n" ]
		check >/dev/null
	done
	[ "$(vigil top)" = "$(vigil ls)" ]
	vigil ls --json | jq -es 'all(.host and .user and .job and .state)'
}

@test "evlog can read vigil's store, and the store has retention rules" {
	vigil run a -- true
	check
	evlog -s store/events retain | grep -q 500
	[ "$(evlog -s store/events read --all -o data | jq -r '.job // empty')" = a ]
	rm store/table # the table is rebuilt from the events
	[ "$(state a)" = ok ]
}

@test "after a job's stream is hard-deleted, that job and the others are still reported" {
	local stream
	vigil run a -- true
	vigil run b -- true
	check
	stream=$(evlog -s store/events streams | grep -o '[^ ]*:a$')
	evlog -s store/events rm --hard -q "$stream"
	run vigil run a -- sh -c 'echo no room; exit 1'
	run vigil run b -- false
	check >mail
	[ "$(<mail)" = 'a on HOST failed: exit 1 at TIME, after TOOK
b on HOST failed: exit 1 at TIME, after TOOK' ]
	[ "$(check)" = '' ]
	[ "$(vigil log b | wc -l)" -eq 2 ]
	[ "$(vigil show a | grep -c '^state    FAILED')" -eq 1 ]
	[ "$(files)" -eq 0 ]
}

@test "on a full disk each problem is reported once, and no run counts twice afterwards" {
	[ "$(id -u)" = 0 ] && unshare -m true 2>/dev/null ||
	    skip 'by design: no disk can be mounted here'
	mkdir full
	cat >fills <<-'END'
	set -e
	mount -t tmpfs -o size=8m none full
	export VIGIL_STORE=full
	check() { vigil check --no-host >"$1" 2>&1; }
	vigil run a 24h -- true
	check mail0
	for job in a b; do vigil run $job 24h -- sh -c 'seq 20000; exit 3' >out 2>&1 || :; done
	vigil run a 24h -- sh -c 'exit 4' || :
	cat /dev/zero >full/zero 2>/dev/null || :
	for i in 1 2 3; do check mail$i; done
	vigil ls --json | jq -r '"\(.job) \(.failed)"' >before
	rm full/zero
	for i in 4 5; do check mail$i; done
	vigil ls --json | jq -r '"\(.job) \(.failed)"' >after
	vigil log a | wc -l >runs
	rm full/table
	vigil ls --json | jq -r '"\(.job) \(.failed)"' >folded
	END
	unshare -m sh fills
	grep -q ': vigil: runs are queued until the disk has space: ' mail1
	grep -q '^a on .* failed: exit 4 .*; 2 times in a row$' mail1
	grep -q '^b on .* failed: exit 3 ' mail1
	[ "$(wc -l <mail1)" = 3 ]
	[ "$(cat mail0 mail2 mail3 mail5)" = '' ]
	grep -q ': vigil: .*; resolved at ' mail4
	[ "$(wc -l <mail4)" = 1 ]
	[ "$(paste -sd ' ' before)" = 'a 2 b 1' ]
	cmp before after
	cmp before folded
	[ "$(<runs)" = 3 ]
}

@test "if a full disk refuses even in-place writes, alerts repeat at growing intervals" {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers want to be loaded first'
	vigil run a 24h -- true
	check
	run vigil run a 24h -- false
	set_disk_faults store 'full 0'
	with_faulty_disk store check >mail
	grep -q '^a on HOST failed: ' mail
	set_disk_faults store 'full 0' 'wall 10800' # 3 hours later, between 128 and 256 minutes
	[ "$(with_faulty_disk store check)" = '' ]
	set_disk_faults store
	check >mail
	grep -q '^a on HOST failed: ' mail
	[ "$(check)" = '' ]
	# In this case the store cannot even be created.
	export VIGIL_STORE=$PWD/other
	mkdir other
	set_disk_faults other 'full 0'
	run with_faulty_disk other vigil check
	[[ $status -ne 0 && $output == *'No space left'* ]]
	set_disk_faults other 'full 0' 'wall 10800'
	run with_faulty_disk other vigil check
	[[ $status -ne 0 && $output == '' ]]
}

@test "a store gets its retention rules even if the process that created it was killed" {
	mkdir store
	evlog -s store/events init
	vigil check --no-host
	[ -n "$(evlog -s store/events retain)" ]
}

@test "run files and events in existing formats remain readable" {
	local own
	vigil run other -- true
	check
	own=store/runs/$(id -u)
	printf '%s%s\n' >"$own/01a2a766-1102-7c6d-b8d3-954df822937f" \
	    '{"job":"a","begin":"2026-12-24T09:33:33.124684Z","every":"24h",' \
	    '"due":"2026-12-25T09:33:33.124684Z","grace_ms":8640000,"fails":2}' \
	    '{"end":"2026-12-24T09:33:34.128893Z","took_ms":1004,"status":3,"cpu_ms":7,' \
	    '"memory_kb":1960,"output":"hi\n"}'
	printf '%s%s\n' >"$own/01a2a766-1103-7c6d-b8d3-954df822937f" \
	    '{"job":"a","order":"mute","at":"2026-12-24T09:34:00Z",' \
	    '"until":"2199-01-01T00:00:00Z"}'
	echo '{"type":"RunEnded","id":"one","data":{"host":"db9","user":"x","job":"b",
	    "begin":"2026-12-24T09:33:33Z","end":"2026-12-24T09:33:34Z","lost":true}}' |
	    tr -d '\n\t' | evlog -s store/events append -q db9:x:b
	check
	[ "$(vigil log --json a | jq -c '[.every, .fails, .took_ms, .status, .output]')" = \
	    '["24h",2,1004,3,"hi\n"]' ]
	[ "$(vigil ls --json | jq -c 'select(.job != "other") | [.host == "db9", .failed]' |
	    sort | paste -sd ' ')" = '[false,1] [true,1]' ]
}

@test "records that have passed retention are removed once a day" {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers want to be loaded first'
	needs faketime
	for _ in 1 2 3; do vigil ping a; done
	vigil check --no-host
	export EVLOG_STORE=$VIGIL_STORE/events
	[ "$(evlog read --all | grep -c '"type":"RunEnded"')" -eq 3 ]
	evlog retain '*' --max-count 1
	LD_PRELOAD=$(faketime -f +0 printenv LD_PRELOAD) FAKETIME_DONT_FAKE_MONOTONIC=1 \
	    FAKETIME=$(date -u -d '+2 days' '+%F %T') TZ=UTC vigil check --no-host >later
	[ "$(evlog read --all | grep -c '"type":"RunEnded"')" -eq 1 ]
}
