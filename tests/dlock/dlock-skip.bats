# Tests how dlock reports that it has not run its command, and --rerun-failed.  This file runs once
# for each store, like dlock-conformance.bats.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/dlock"
load "$tests/../lib/verdict"

setup() {
	dlock_setup
	export BREAKER_STORE=$PWD/breakers
}
teardown() { dlock_teardown; }

once=--once=365d

@test "a lock that is held on this host is reported as locked-here with -n, -w, -E and hold" {
	hold job
	verdict_is '75 locked-here' dlock -n job touch ran
	[[ $(jq -r .skip_detail record) == "'job' is held by process $holder on $(uname -n) "* ]]
	verdict_is '75 locked-here' dlock -w 50ms job touch ran
	verdict_is '0 locked-here' dlock -n -E 0 free,job touch ran
	verdict_is '9 locked-here' dlock -n -E 9 job touch ran
	verdict_is '0 locked-here' sh -c 'eval "$(dlock hold -n -E 0 job --pid $$)"; touch ran'
	[ ! -e ran ]
}

@test "a lock that is held on another host is reported as locked-elsewhere" {
	needs_host_names
	hold job
	verdict_is '75 locked-elsewhere' ./on other dlock -n job touch ran
	verdict_is '0 locked-elsewhere' ./on other dlock -w 50ms -E 0 job touch ran
	[ ! -e ran ]
}

@test "a run that got at least one of its locks is not reported as skipped" {
	hold job
	verdict_is '0 -' sh -c 'for name in free job; do dlock -n -E 0 $name true; done'
	verdict_is '0 -' sh -c 'dlock -n job true; eval "$(dlock hold free --pid $$)"'
	verdict_is '0 locked-here' dlock free dlock -n -E 0 job true
}

@test "a store outage is reported to vigil as a failure, or as refused if the script exits 0" {
	needs_server
	kill -9 -- "$server"
	wait_for 60 exits_with 69 dlock -n job true
	verdict_is '69 -' dlock -n -E 0 job touch ran
	verdict_is '0 refused' sh -c 'dlock -n job touch ran || true'
	[ ! -e ran ]
}

@test "--once reports the earlier run's outcome when it skips a time slot that has already run" {
	has_notes || return 0
	verdict_is '0 -' dlock $once good true
	verdict_is '0 slot-done' dlock $once good true
	verdict_is '3 -' dlock $once bad sh -c 'exit 3'
	verdict_is '3 slot-failed' dlock $once bad touch ran
	[[ $(jq -r .skip_detail record) == \
	    "'bad' was run already on "*', and ended with status 3' ]]
	verdict_is '75 tempfail' dlock $once temp sh -c 'exit 75'
	verdict_is '75 tempfail' dlock $once temp touch ran
	verdict_is '124 -' dlock $once --max-hold 100ms slow sleep 1000
	verdict_is '124 slot-failed' dlock $once slow touch ran
	[ ! -e ran ]
}

@test "a slot of --once whose command an open breaker refused is not reported as done later" {
	has_notes || return 0
	breaker -N api -- true
	breaker trip api
	verdict_is '75 breaker-open' dlock $once open sh -c 'exec breaker -N api -- true'
	verdict_is '75 refused' dlock $once open touch ran
	dlock $once hidden breaker -N api --else true -- true
	verdict_is '0 refused' dlock $once hidden breaker -N api --else true -- true
	[ "$(dlock jobs --json --name hidden | jq -r .skipped)" = breaker-open ]
	# The earlier run exited with status 0, so it is not repeated.
	run -78 dlock $once --rerun-failed hidden touch ran
	[ ! -e ran ]
	dlock $once --rerun-failed open touch ran
	[ -e ran ]
}

@test "a guard that refuses to start a --once job leaves the time slot free for another run" {
	has_notes || return 0
	breaker -N api -- true
	breaker trip api
	hold busy --holders 1
	verdict_is '75 breaker-open' dlock $once job breaker -N api -- touch ran
	run -75 dlock $once job tally time t -- jlog run -- backoff -n 1 -- span run s -- \
	    "$(command -v breaker)" -N api -- touch ran
	run -127 dlock $once job env A=1 nice -n 5 timeout 1h deadline 1h -- ./missing
	run -64 dlock $once job vigil -s jobs run job -- deadline never -- touch ran
	run -75 dlock $once job dlock -n busy touch ran
	run -75 dlock $once job bulkhead -N busy -j 1 -w 10ms -- touch ran
	run -75 dlock $once job bulkhead -N free -j 1 -- breaker -N api -- touch ran
	[ ! -e ran ]
	[ "$(dlock jobs --json --name job | wc -l)" = 7 ]
	dlock $once job touch ran
	[ -e ran ]
}

@test "a guard that has started any command prevents a second --once run in the same slot" {
	local name
	has_notes || return 0
	run ! dlock $once retried backoff -n 2 --delay 1ms --for 5s -- breaker -N api -- \
	    sh -c 'breaker trip api; exit 75'
	run -1 dlock $once fallback breaker -N api --else false -- true
	run -75 dlock $once script deadline 1h -- sh -c 'exec breaker -N api -- true'
	run -127 dlock $once status deadline 1h -- sh -c ./missing
	for name in retried fallback script status; do run ! dlock $once $name touch ran; done
	[ ! -e ran ]
}

@test "a retry by backoff of a failed --once job still fails, and does not rerun the job" {
	has_notes || return 0
	run -3 backoff -n 3 --delay 0 -- dlock $once job \
	    sh -c 'echo 1 >>runs; echo broken >&2; exit 3'
	[[ $output == *--rerun-failed*broken* && $(<runs) == 1 ]]
}

@test "a retried --once job that exits with status 75 counts as one failure" {
	local retry=(backoff -n 3 --delay 0 --) job=(sh -c 'exit 75')
	has_notes || return 0
	verdict_is '75 failed' "${retry[@]}" dlock $once inner "${job[@]}"
	verdict_is '75 tempfail' "${retry[@]}" dlock $once inner "${job[@]}"
	verdict_is '75 failed' dlock $once outer "${retry[@]}" "${job[@]}"
	verdict_is '75 slot-failed' dlock $once outer "${retry[@]}" "${job[@]}"
}

@test "--rerun-failed runs a failed slot again until it has succeeded" {
	has_notes || return 0
	run -3 dlock $once --rerun-failed job sh -c 'echo 1 >>runs; exit 3'
	run -4 dlock $once --rerun-failed job sh -c 'echo 2 >>runs; exit 4'
	run -4 dlock $once job sh -c 'echo never >>runs'
	verdict_is '0 -' dlock $once --rerun-failed job sh -c 'echo 3 >>runs'
	verdict_is '0 slot-done' dlock $once --rerun-failed job sh -c 'echo 3 >>runs'
	[ "$(paste -sd '' runs)" = 123 ]
	[ "$(dlock jobs --json --name job | jq .status | paste -sd '')" = 340 ]
	run -64 dlock --rerun-failed job true
	run -64 dlock $once --rerun-failed -s job true
}

@test "only one of many concurrent callers reruns a failed slot" {
	local i all=()
	has_notes || return 0
	run -1 dlock $once job false
	hold job
	for i in 1 2 3 4; do
		dlock $once --rerun-failed --status-fd 4 job sh -c 'echo ran >>runs' \
		    4>"status$i" 3>&- &
		all+=($!)
		started $!
		wait_for 60 has_line "status$i" '"event":"held"'
	done
	kill "$holder"
	wait "${all[@]}"
	[ "$(cat runs)" = ran ]
}

@test "a skip after a failed run exits with that run's status and one message, even with -E 0" {
	has_notes || return 0
	run -3 dlock $once job sh -c 'echo ran; exit 3'
	run -3 dlock $once -n -E 0 job sh -c 'echo ran; exit 3'
	[[ $output == "dlock: 'job' was run already on $(uname -n) at "*' 3; '*--rerun-failed ]]
	[ "${#lines[@]}" -eq 1 ]
	# The failure belongs to the first run, even if this script has done other work.
	verdict_is '3 slot-failed' sh -ec "dlock other true; dlock $once job true"
	verdict_is '3 slot-failed' backoff -n 2 --delay 0 -- dlock $once job true
}

@test "all concurrent callers of a failing --once job exit with its status" {
	has_notes || return 0
	seq 8 | xargs -P 8 -I % sh -c \
	    'dlock "$0" job sh -c "echo >>runs; exit 3"; echo $? >>statuses' $once
	[ "$(paste -sd '' statuses) $(wc -l <runs)" = '33333333 1' ]
}

@test "a different command in a slot that has succeeded fails only for the same host" {
	has_notes || return 0
	dlock $once backup touch shop
	run -78 dlock $once backup touch crm
	[[ $output == *'different command; give each job its own name'* ]]
	run -78 dlock $once backup touch sh op
	verdict_is '78 -' dlock $once -n -E 0 backup touch crm
	dlock $once -w 1m backup touch shop
	needs_host_names
	./on other dlock $once backup touch crm
	[ ! -e crm ]
}
