# Tests the behavior that breaker(1) documents for every store.  Under its own name, this file uses
# a directory.  The symbolic links servers/breaker-STORE.bats run it with real servers.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/breaker"
load "$tests/../lib/examples"

setup() { breaker_setup; }
teardown() { guard_teardown; }

@test "the examples of the man page run as they stand" {
	run_examples "$tests/../../man/breaker.1"
}

# bats test_tags=quick
@test "consecutive failures open the breaker, and a success resets the count" {
	fail 4
	breaker -N api -- true
	fail 4
	[ "$(state)" = closed ]
	fail 1
	run -75 breaker -N api -- touch ran
	[[ $output == "breaker: 'touch' was not run: 'api' is open because calls have failed;"* ]]
	[ ! -e ran ]
	# Breakers with another name, or in another store, are independent.
	breaker -N other -- true
	breaker -s other -N api -- true
}

@test "a name with slashes is a breaker of its own" {
	run -1 breaker -N shop/eu/api --in-a-row 1 --open 1h --open-max 1h -- false
	run -75 breaker -N shop/eu/api -- true
	run -75 breaker check shop/eu/api
	breaker -N shop -- true
	[ "$(breaker status --json | jq -r .name | xargs)" = 'shop shop/eu/api' ]
	[ "$(breaker status --all shop/eu/api --json | jq -r .state)" = open ]
	breaker reset shop/eu/api
	breaker -N shop/eu/api -- true
}

@test "a breaker closes after a successful probe call that is nested in the same breaker" {
	fail 1 --in-a-row 1 --open 0.1
	wait_for 60 breaker -N api -- sh -c 'breaker -N api -- touch ran'
	[ -e ran ]
	[ "$(state)" = closed ]
}

# bats test_tags=quick
@test "a high failure rate among recent calls opens the breaker" {
	local i
	for ((i = 0; i < 5; i++)); do
		breaker -N api --in-a-row 0 -- true
	done
	fail 4 --in-a-row 0
	[ "$(state)" = closed ]
	fail 1 --in-a-row 0
	[ "$(state)" = open ]
	breaker reset api
	fail 3 --in-a-row 0 --rate 1 --min-calls 4
	[ "$(state)" = closed ]
	fail 1 --in-a-row 0 --rate 100% --min-calls 4
	[ "$(state)" = open ]
	breaker reset api
	fail 20 --in-a-row 0 --rate 0
	[ "$(state)" = closed ]
}

# bats test_tags=quick
@test "half-open: one successful probe closes the breaker" {
	fail 5 --open 0.01
	wait_for 60 eval '[ "$(state)" = half-open ]'
	breaker -N api --status-fd 3 -- true 3>status
	cmp status - <<-'END'
	{"event":"closed","name":"api"}
	{"event":"ended","outcome":"command","status":0}
	END
	[ "$(state)" = closed ]
}

# bats test_tags=quick
@test "half-open: a failed probe reopens the breaker for longer" {
	fail 1 --in-a-row 1 --open 0.01 --open-max 1h
	wait_for 60 eval '[ "$(state)" = half-open ]'
	fail 1 --open 2h --open-max 2h
	[ "$(breaker status --json api | jq .wait_ms)" -gt 3000000 ]
}

@test "only one probe runs at a time, and a killed probe makes way for the next" {
	fail 5 --open 0.01
	wait_for 60 eval '[ "$(state)" = half-open ]'
	long_command
	breaker -N api -- sh long pid 3>&- &
	wait_for 60 test -e pid
	run -75 breaker -N api -- touch ran
	[[ $output == *": 'api' is half-open, and another call "*"; try again in 1.0 s" ]]
	kill -9 $!
	wait $! || :
	breaker -N api -- true
	[ "$(state)" = closed ]
	wait_for 60 both_ended pid
}

# bats test_tags=quick
@test "outcomes that are not the service's fault, such as a missing command, are not failures" {
	local status
	for status in 125 126 127; do
		run -$status breaker -N api --in-a-row 1 -- sh -c "exit $status"
	done
	run -127 breaker -N api --in-a-row 1 -- nosuch
	breaker trip inner
	run -75 breaker -N api --in-a-row 1 -- breaker -N inner -- true
	breaker -N api --in-a-row 1 -- sh -c 'touch ready; exec sleep 1000' 3>&- &
	wait_for 60 test -e ready
	kill $!
	exits_with 143 wait $!
	[ "$(breaker status --json api | jq -r '.state + .calls')" = closed0 ]
	run -137 breaker -N api --in-a-row 1 -- sh -c 'kill -9 $$'
	[ "$(state)" = open ]
}

# bats test_tags=quick
@test "--ok: the listed statuses count as successes, and are still the exit status" {
	echo hay >stack
	fail 1 --in-a-row 2
	run -1 breaker -N api --in-a-row 1 --ok 0,1 -- grep needle stack
	fail 1 --in-a-row 2 --ok 1
	run -126 breaker -N api --ok 1,126 --on 126 -- sh -c 'exit 126'
	[ "$(counts)" = 'closed 4 2 0' ]
	run -2 breaker -N api --in-a-row 1 --open 0.01 --ok 1 -- grep needle nosuch
	wait_for 60 is half-open
	run -1 breaker -N api --ok 1 -- grep needle stack
	is closed
}

@test "--on: only the listed results are failures, and a killed command is not a success" {
	fail 1 --on 6,8
	[ "$(counts)" = 'closed 1 0 0' ]
	run -137 breaker -N api --on 7 -- sh -c 'kill -9 $$'
	run -124 breaker -N api --on 7 -- sh -c 'exit 124'
	run -127 breaker -N api --on 7 -- sh -c 'exit 127'
	run -127 breaker -N api --on 127 -- nosuch
	[ "$(counts)" = 'closed 1 0 0' ]
	fail 1 --on 6,7
	run -75 breaker -N api --on temp -- sh -c 'exit 75'
	run -137 breaker -N api --on signal -- sh -c 'kill -9 $$'
	run -127 breaker -N api --on 127 -- sh -c 'exit 127'
	[ "$(counts)" = 'closed 5 4 0' ]
	run -124 breaker -N api --on timeout -- sh -c 'exit 124'
	is open
	run -7 breaker -N slow --on 6 --slow 0.01 --in-a-row 1 -- sh -c 'sleep 0.02; exit 7'
	[ "$(state slow)" = open ]
}

@test "a repeated --on or --ok adds to the list, and a repeated --else is refused" {
	fail 1 --on 7 --on 28
	fail 1 --ok 7 --ok 28
	fail 1 --on 28 --on 7
	[ "$(counts)" = 'closed 3 2 0' ]
	run -64 breaker -N api --else 'echo a' --else 'echo b' -- true
}

@test "the status 128+N of a script matches the class signal in --on and --ok" {
	run -139 breaker -N api --on signal -- sh -c 'exit 139'
	run -139 breaker -N api --on 7 -- sh -c 'exit 139'
	[ "$(counts)" = 'closed 1 1 0' ]
	run -255 breaker -N api --on signal -- sh -c 'exit 255'
	run -139 breaker -N api --ok signal -- sh -c 'exit 139'
	[ "$(counts)" = 'closed 3 1 0' ]
}

@test "a probe call whose command is not found lets the next call probe and close the breaker" {
	fail 1 --in-a-row 1 --open 0.01
	wait_for 60 is half-open
	on_host a run -127 breaker -N api -- nosuch
	on_host b breaker -N api -- true
	is closed
}

@test "of many concurrent callers only one becomes the probe, and all refusals are counted" {
	local i
	fail 1 --in-a-row 1 --open 0.01
	wait_for 60 is half-open
	mkfifo go
	for i in {1..8}; do
		on_host "$i" breaker -N api -- sh -c 'echo >>probes; read -r _ <go' \
		    2>/dev/null 3>&- &
	done
	wait_for 60 eval '[ "$(counts)" = "half-open 1 1 7" ]'
	echo >go
	wait_for 60 is closed
	[ "$(wc -l <probes)" -eq 1 ]
}

@test "the command inherits no file or connection of the store" {
	sh -c 'ls /proc/$$/fd' >bare
	breaker -N api -- sh -c 'ls /proc/$$/fd' >wrapped
	diff bare wrapped
}

@test "a successful call that began before the breaker opened does not close it" {
	mkfifo go
	breaker -N api -- sh -c 'touch ready; read -r _ <go' 3>&- &
	wait_for 60 test -e ready
	fail 5 --open 1h
	echo >go
	wait $!
	[ "$(state)" = open ]
	[ "$(breaker status --json api | jq -r .calls)" = 6 ]
}

@test "--slow: a slow call counts as a failure while it is still running" {
	mkfifo go
	breaker -N api --in-a-row 1 --slow 0.05 -- sh -c 'read -r _ <go' 3>&- &
	wait_for 60 eval '[ "$(state)" = open ]'
	echo >go
	wait $!
	[ "$(breaker status --json api | jq -r '.calls + .failures')" = 11 ]
	breaker -N other --in-a-row 1 --slow 1h -- true
	[ "$(state other)" = closed ]
}

@test "--else runs only when the command is refused, and sets the exit status" {
	run -0 breaker -N api --else 'touch ran' -- echo one
	[ "$output" = one ]
	[ ! -e ran ]
	breaker trip api
	run -3 --separate-stderr breaker -N api --else 'echo two; exit 3' -- echo one
	[ "$output" = two ]
	[ "$stderr" = \
	    "breaker: 'echo' was not run: 'api' is open until you run 'breaker reset api'" ]
	run -127 breaker -N api --else nosuch -- echo one
}

@test "--else-last shows the last good output when the command is not run" {
	breaker trip api
	run -75 breaker -N api --else-last last -- echo one
	run -0 --separate-stderr breaker -N api --else-last last --else 'echo none' -- echo one
	[ "$output" = none ]
	breaker reset api
	[ "$(breaker -N api --else-last last -- echo one)" = one ]
	run -7 breaker -N api --else-last last -- sh -c 'echo two; exit 7'
	[ "$output" = two ]
	breaker trip api
	run -0 --separate-stderr breaker -N api --else-last last --else 'echo none' -- echo one
	[ "$output" = one ]
	[ "$stderr" = \
	    "breaker: 'echo' was not run: 'api' is open until you run 'breaker reset api'" ]
	[ "$(stat -c %a last)" = 600 ]
	breaker reset api
	run -0 breaker -N api --else-last nosuch/last -- echo four
	[[ $output == four*"breaker: the output is not saved for --else-last: "* ]]
	[ "$(echo last*)" = 'last last.command' ]
}

@test "--else-last prints a file that no call has replaced yet" {
	echo initial >last
	breaker trip api
	[ "$(breaker -N api --else-last last -- echo one)" = initial ]
}

@test "--else-last prints no output of another command" {
	breaker -N api --else-last last -- echo one
	breaker -N api --else-last last -- echo two
	breaker trip api
	run -75 --separate-stderr breaker -N api --else-last last -- echo one
	[ -z "$output" ]
	[ "$(breaker -N api --else-last last --else 'echo none' -- echo t wo)" = none ]
	[ "$(breaker -N api --else-last last -- deadline 1h -- echo two)" = two ]
	breaker reset api
	breaker -N api --else-last last -- echo one
	breaker trip api
	[ "$(breaker -N api --else-last last -- echo one)" = one ]
}

@test "backoff waits for an open breaker, but gives up if it was opened by breaker trip" {
	fail 5 --open 0.3
	run -0 backoff --delay 0 --status-fd 3 -- breaker -N api -- echo well 3>status
	[ "$output" = well ]
	breaker trip api
	run -75 backoff -- breaker -N api -- true
	[ "$output" = \
	    "breaker: 'true' was not run: 'api' is open until you run 'breaker reset api'" ]
}

# bats test_tags=quick
@test "trip opens a breaker, reset closes it, and check reports its state" {
	breaker check api
	breaker trip api
	run -75 breaker check api
	[ "$output" = "breaker: 'api' is open until you run 'breaker reset api'" ]
	[ "$(state)" = tripped ]
	run -75 breaker -N api -- true
	breaker reset api
	breaker check api
	fail 5
	run -75 breaker check api
	[[ $output == "breaker: 'api' is open because calls have failed; try again in "*" s" ]]
	run -1 breaker reset nosuch
	[ "$output" = "breaker: there is no breaker 'nosuch'" ]
}

# bats test_tags=quick
@test "record: calls that ran without the breaker are counted" {
	local i
	for i in 1 2; do
		breaker record --in-a-row 3 api failed
	done
	breaker record api ok
	for i in 1 2 3; do
		[ "$(state)" = closed ]
		breaker record --in-a-row 3 --open 0.01 api failed
	done
	wait_for 60 eval '[ "$(state)" = half-open ]'
	breaker record api ok
	[ "$(state)" = closed ]
}

@test "status lists all breakers or the named breakers, and fails for an unknown name" {
	breaker -N b -- true
	breaker trip a
	run -0 breaker status
	[ "${lines[0]}" = "NAME  STATE    AGAIN  CALLS  FAILED  REFUSED" ]
	[ "${lines[1]}" = "a     tripped  -      0      0       0" ]
	[ "${lines[2]}" = "b     closed   -      1      0       0" ]
	[ "$(breaker status --json b)" = \
	    '{"name":"b","state":"closed","calls":"1","failures":"0","refused":"0"}' ]
	run -1 breaker status c
	[ -z "$output" ]
}

@test "a damaged state file is reset, and a file from a newer version is refused" {
	[ "$store" = directory ] || skip "by design: a server has no state file"
	fail 5
	flip_bit breakers/api.breaker 100
	run -0 breaker -N api -- true
	[ "$output" = "breaker: 'api' was reset because its file was damaged" ]
	run -0 breaker -N api -- true
	[ -z "$output" ]
	truncate -s 5 breakers/api.breaker
	run -0 breaker -N api -- true
	[ "$output" = "breaker: 'api' was reset because its file was damaged" ]
	printf 2 | dd of=breakers/api.breaker bs=1 seek=3 conv=notrunc status=none
	run -78 breaker -N api -- touch ran
	[ "$output" = "breaker: 'api': the breaker's file was written by a newer version" ]
	[ ! -e ran ]
	run -0 --separate-stderr breaker status --json
	[[ -z $output &&
	    $stderr == "breaker: 'api': the breaker's file was written by a newer version" ]]
}

@test "all concurrent calls are included in the call count of breaker status" {
	local i pids=()
	for i in 1 2 3 4; do
		(for ((n = 0; n < 25; n++)); do breaker -N api -- true; done) 3>&- &
		pids+=($!)
	done
	wait "${pids[@]}"
	[ "$(breaker status --json api | jq -r .calls)" = 100 ]
}

# call_with_curl: calls the server in the file "port" with the options that breaker(1) recommends.
call_with_curl() {
	breaker -N api --in-a-row 2 --on 6,7,28,35,52,56,timeout --on-output 'error: (429|5)' \
	    "$@" -- curl -fsS "http://127.0.0.1:$(<port)/"
}

@test "--on-output: with curl, 404 is a success of the service, and 503 is a failure" {
	needs curl
	printf '%s\n' '404 no' '404 no' '503 down' '429 slow' '503 down' '404 no' >script
	"$B/tests/programs/answers" port script asked 3>&- &
	started $!
	wait_for 60 test -s port
	run -22 call_with_curl
	[[ $output == 'curl: (22) '*'error: 404' ]]
	run -22 call_with_curl
	[ "$(counts)" = 'closed 2 0 0' ]
	run -22 call_with_curl
	run -22 call_with_curl --open 0.1 --open-max 0.1
	wait_for 60 is half-open
	run -22 call_with_curl --open 0.1 --open-max 0.1
	[[ $output == *'error: 503' && $(state) != closed ]]
	wait_for 60 is half-open
	run -22 call_with_curl
	is closed
}

@test "--on-output counts a matching failure even if the reader of the output has exited" {
	mkfifo gate
	breaker -N api --in-a-row 1 --on-output refused -- \
	    sh -c 'echo refused; read -r _ <gate; exit 2' |
	    { grep -q refused; exec <&-; echo >gate; }
	is open
}

# bats test_tags=quick
@test "--on-output searches both streams of a failed call, and combines with --on and --ok" {
	call() { breaker -N api --in-a-row 0 --rate 0 --on-output '^down$' "${@:2}" -- sh -c "$1"; }
	run -0 call 'echo down'
	run -1 call 'echo not down; exit 1'
	run -1 call 'echo down; exit 1' --ok 1
	[ "$(counts)" = 'closed 3 0 0' ]
	run -143 call 'kill $$'
	run -124 call 'exit 124'
	[ "$(counts)" = 'closed 3 0 0' ]
	run -1 --separate-stderr call 'echo down; echo other >&2; exit 1'
	[[ $output == down && $stderr == other ]]
	run -1 --separate-stderr call 'seq 100000 >&2; echo down >&2; exit 1' --on 7
	run -7 call 'exit 7' --on 7
	[ "$(counts)" = 'closed 6 3 0' ]
}

@test "--on-output does not hold output back, and keeps errors out of the file of --else-last" {
	mkfifo go
	breaker -N api --on-output down --else-last last -- \
	    sh -c 'echo note >&2; echo data; read -r _ <go' >out 2>&1 3>&- &
	started $!
	wait_for 60 has_line out data
	echo >go
	wait $!
	[ "$(<last)" = data ]
	has_line out note
}

@test "--on-output ignores a call whose output could not be searched" {
	breaker -N api -- true
	TMPDIR=$PWD/missing exits_with 1 breaker -N api --on-output down -- \
	    sh -c 'seq 1000000; exit 1' >out 2>err
	seq 1000000 | cmp - out
	grep -q 'could not search all of the output' err
	[ "$(counts)" = 'closed 1 0 0' ]
}

@test "invalid arguments are usage errors" {
	assert_usage_errors breaker <<-'END'

	-N api
	-N api true
	-- true
	-N '' -- true
	-N a/../b -- true
	-N a/ -- true
	-N a+b -- true
	-N .a -- true
	-N api --rate 101% -- true
	-N api --rate x -- true
	-N api --last 481 -- true
	-N api --open 0 -- true
	-N api --on 0 -- true
	-N api --ok 1,x -- true
	-N api --on-output '(' -- true
	-N api status
	trip
	trip a b
	trip a/../b
	record api
	record api maybe
	nosuch
	END
	[ ! -e breakers ]
}
