# Tests the behavior that backoff(1) documents.

load lib/guard
load ../lib/examples

setup() { guard_setup; }
teardown() { guard_teardown; }

# again N: prints a command that succeeds from attempt N on.
again() { echo "[ \$BACKOFF_TRY -ge $1 ]"; }

@test "the examples of the man page run as they stand" {
	run_examples "$BATS_TEST_DIRNAME/../../man/backoff.1"
}

# bats test_tags=quick
@test "backoff is silent on eventual success, and otherwise exits with the command's status" {
	run -0 backoff --delay 0 -- sh -c "$(again 5)"
	[ -z "$output" ]
	run -1 backoff --delay 0 -- sh -c "$(again 6)"
	[ "$output" = "backoff: 'sh' has failed 5 times, the last time with exit status 1" ]
	run -7 backoff -n 1 -- sh -c 'exit 7'
	[ -z "$output" ]
}

# bats test_tags=quick
@test "-n limits the attempts; -n 0, or --for without -n, allows any number" {
	for options in '-n 3' '--count=3 --for 1h'; do
		: >tries
		# shellcheck disable=SC2086 # two words
		run -1 backoff $options --delay 0 -- sh -c 'echo >>tries; exit 1'
		[ "$(wc -l <tries)" -eq 3 ]
	done
	for options in '-n 0' '--for 1h'; do
		# shellcheck disable=SC2086 # two words
		backoff $options --delay 0 -- sh -c "$(again 20)"
	done
}

@test "--for: no attempt starts after the time limit" {
	run -3 backoff --for 0 --delay 1h -- sh -c 'exit 3'
	[[ $output == *"with exit status 3 on attempt 1, and there is no time for a retry" ]]
}

@test "no delay is started if it would end after an enclosing deadline" {
	run -3 deadline 30m -- backoff --delay 1000d --cap 1000d -- sh -c 'exit 3'
	[[ $output == *"on attempt 1, and there is no time for a retry" ]]
	run -3 deadline 30m -- sh -c 'backoff --delay 1000d --cap 1000d -- sh -c "exit 3"'
	[[ $output == *"on attempt 1, and there is no time for a retry" ]]
}

# bats test_tags=quick
@test "by default all failures are retried except 125, 126, 127 and a missing command" {
	local status
	for status in 1 64 75 124 128 255; do
		run -0 backoff --delay 0 -- sh -c "$(again 2) || exit $status"
	done
	for status in 125 126 127; do
		run -$status backoff --delay 0 -- sh -c "$(again 2) || exit $status"
		[ -z "$output" ]
	done
	run -127 backoff --status-fd 1 -- nosuch
	[ "${lines[0]}" = "backoff: run 'nosuch': No such file or directory" ]
	[ "${lines[1]}" = '{"event":"ended","outcome":"failed","status":127}' ]
	[ "${#lines[@]}" -eq 2 ]
	: >file
	run -126 backoff -- ./file
}

# bats test_tags=quick
@test "--on: only the listed statuses and the classes temp, timeout and signal are retried" {
	local on
	for on in 7 6,7,8 temp,7; do
		run -0 backoff --on "$on" --delay 0 -- sh -c "$(again 2) || exit 7"
	done
	run -0 backoff --on 7 --on 22 --delay 0 -- \
	    sh -c "$(again 3) || exit \$((BACKOFF_TRY * 15 - 8))"
	run -0 backoff --on temp --delay 0 -- sh -c "$(again 2) || exit 75"
	run -0 backoff --on timeout --delay 0 -- sh -c "$(again 2) || exit 124"
	run -0 backoff --on signal --delay 0 -- sh -c "$(again 2) || kill -9 \$\$"
	run -7 backoff --on temp,timeout,signal --delay 0 -- sh -c "$(again 2) || exit 7"
	run -1 backoff --on signal --delay 0 -- sh -c "$(again 2)"
	run -137 backoff --on 137 --delay 0 -- sh -c "$(again 2) || kill -9 \$\$"
}

@test "--on-output: a failure is retried if a line of stdout or stderr matches the pattern" {
	run -0 backoff --on-output '^429$' --delay 0 -- sh -c "echo a; echo 429; $(again 2)"
	run -0 backoff --on-output 'timed out|429' --delay 0 -- \
	    sh -c "echo timed out >&2; $(again 2)"
	run -1 backoff --on-output '^429$' --delay 0 -- sh -c "echo 4290; $(again 2)"
	run -0 backoff --on-output 429 --status-fd 3 -- echo 429 3>status
	[ "$(wc -l <status)" -eq 1 ]
	run -0 backoff --on-output 429 --on 7 --delay 0 -- sh -c "$(again 2) || exit 7"
	# The match comes after more output than one read returns, in a line without a newline.
	run -0 backoff --on-output 'x429$' --delay 0 -- \
	    sh -c "seq 20000; printf x429; $(again 2)"
	# A NUL is neither the beginning nor the end of a line.
	run -0 backoff --on-output 429 --delay 0 -- sh -c "printf 'a\\0\\0b429\\n'; $(again 2)"
	run -1 backoff --on-output '^429|429$' --delay 0 -- \
	    sh -c "printf 'a\\0429\\0b\\n'; $(again 2)"
	run -64 backoff --on-output '(' -- true
	[[ $output == "backoff: option '--on-output': '(': "* ]]
}

@test "only the stdout and stderr of the last attempt are shown" {
	command='echo "out $BACKOFF_TRY"; echo "err $BACKOFF_TRY" >&2;'
	run --separate-stderr -0 backoff --delay 0 -- sh -c "$command $(again 3)"
	[ "$output" = "out 3" ]
	[ "$stderr" = "err 3" ]
	run --separate-stderr -1 backoff -n 2 --delay 0 -- sh -c "$command $(again 3)"
	[ "$output" = "out 2" ]
	[ "${stderr_lines[0]}" = "err 2" ]
	run --separate-stderr -9 backoff --on 7 -- sh -c "$command exit 9"
	[ "$output" = "out 1" ]
}

@test "if stdout and stderr go to the same file, their order is kept" {
	backoff -- sh -c 'for i in 1 2 3; do echo $i; echo $i >&2; done' >both 2>&1
	[ "$(paste -sd ' ' both)" = "1 1 2 2 3 3" ]
}

@test "--all-output: the output of every attempt is passed on as it arrives" {
	command='echo "out $BACKOFF_TRY";'
	[ "$(backoff --all-output --delay 0 -- sh -c "$command $(again 3)" | wc -l)" -eq 3 ]
	[ "$(backoff --all-output --on-output t --delay 0 -- sh -c "$command $(again 3)" |
	    wc -l)" -eq 3 ]
	# The command waits for a reply from its reader, so it would hang if the output were held.
	mkfifo back
	backoff --all-output -- sh -c 'echo hello; read -r x <back; echo "$x"' |
	    { read -r x; echo "$x, too" >back; cat; } >got
	[ "$(<got)" = "hello, too" ]
}

@test "large output is passed on intact, and a full device gives status 74" {
	backoff -- seq 300000 | cmp - <(seq 300000)
	run -74 bash -c 'backoff -- seq 300000 >/dev/full'
	[[ $output == "backoff: write to standard output: No space left on device" ]]
}

@test "backoff exits on SIGPIPE like any filter when its reader exits" {
	set +o pipefail
	backoff -- seq 300000 | head -n 1 >first
	[ "${PIPESTATUS[0]}" -eq 141 ]
	[ "$(<first)" = 1 ]
}

@test "backoff does not consume the input of an enclosing read loop" {
	seq 3 >list
	while read -r line; do
		backoff --delay 0 -- sh -c "$(again 2)"
		echo "$line"
	done <list >got
	cmp list got
	seq 3 | while read -r line; do
		backoff -- true
		echo "$line"
	done >got
	cmp list got
}

@test "a file on stdin is rewound to where the first attempt began" {
	seq 1000 >list
	{
		head -c 4 >/dev/null # consumes the lines 1 and 2
		backoff --delay 0 -- sh -c "cat; $(again 3)"
	} <list >got
	seq 3 1000 | cmp - got
}

@test "--stdin gives each attempt the whole input from a pipe, whatever its size" {
	[ "$(echo first | backoff --stdin -- cat)" = first ]
	[ "$(echo only | backoff -n 1 --stdin -- cat)" = only ]
	seq 300000 | backoff --stdin --delay 0 -- sh -c "cat; $(again 3)" | cmp - <(seq 300000)
	seq 300000 | backoff --stdin --delay 0 -- sh -c "head -n 1; $(again 3)" >got
	[ "$(<got)" = 1 ]
}

@test "a signal stops backoff while --stdin is reading" {
	mkfifo in
	backoff --stdin -- touch ran <in 3>&- &
	pid=$!
	exec 5>in
	# This exceeds the pipe buffer, so once it is written, backoff is reading and handles TERM.
	head -c 2000000 /dev/zero >&5
	kill "$pid"
	wait_for 60 has_ended "$pid"
	exits_with 143 wait "$pid"
	exec 5>&-
	[ ! -e ran ]
}

@test "the usage error for curl's option --retry recommends -n" {
	run -64 backoff --retry 3 -- true
	[[ $output == *'(use -n)'* && $output != *--retry-after* ]]
}

@test "--budget: callers that share a budget retry only a fraction of their calls" {
	local i
	export BACKOFF_STORE=$PWD/budgets
	# A new budget has 10 retries, and each call adds half a retry.
	for ((i = 0; i < 20; i++)); do
		exits_with 1 backoff --delay 0 --budget api:50% -- \
		    sh -c 'echo >>tries; exit 1' 2>>err
	done
	[ "$(wc -l <tries)" -eq $((20 + 10 + 9)) ]
	run -1 backoff --delay 0 --budget api:0 -- false
	[[ $output == *"on attempt 1, and the budget 'api' has no retries left" ]]
	run -0 backoff --delay 0 --budget other:0.2 -- sh -c "$(again 2)"
	flip_bit budgets/api.budget 5
	run -0 backoff --delay 0 --budget api:0.2 -- sh -c "$(again 2)"
}

@test "--status-fd reports each retry and the outcome" {
	run -0 backoff --status-fd 3 --delay 0 -- sh -c "$(again 3) || exit 9" 3>status
	cmp status - <<-'END'
	{"event":"again","try":1,"status":9,"pause_ms":0}
	{"event":"again","try":2,"status":9,"pause_ms":0}
	{"event":"ended","outcome":"command","status":0}
	END
}

@test "invalid arguments are usage errors" {
	assert_usage_errors backoff <<-'END'

	--
	true
	-n -1 -- true
	-n x -- true
	--for -- true
	--delay x -- true
	--on '' -- true
	--on 0 -- true
	--on 256 -- true
	--on 7,,8 -- true
	--on 7, -- true
	--on conn -- true
	--status-fd 77 -- true
	--budget api -- true
	--budget :0.2 -- true
	--budget a/../b:0.2 -- true
	--budget api:2 -- true
	END
	run -64 backoff -n 3 curl -fsS 'a b' "it's"
	[[ $output == *": backoff -n 3 -- curl -fsS 'a b' 'it'\\''s'; see"* ]]
}

@test "a signal stops the retries, also during a delay" {
	backoff -n 0 --delay 0 -- sh -c 'echo $$ >pid.new; mv pid.new pid; exec sleep 1000' 3>&- &
	backoff=$!
	wait_for 60 test -e pid
	kill "$backoff"
	exits_with 143 wait "$backoff"
	gone "$(<pid)"
	backoff --delay 1000d --cap 1000d --status-fd 4 -- sh -c 'echo out; exit 1' \
	    4>status >got 3>&- &
	backoff=$!
	wait_for 60 test -s status
	kill -INT "$backoff" # The shell starts background jobs with INT ignored.
	kill -HUP "$backoff"
	exits_with 129 wait "$backoff"
	[ "$(<got)" = out ]
	[ "$(tail -n 1 status)" = '{"event":"ended","outcome":"stopped","status":129}' ]
}

@test "kill -9 of backoff stops the command and its descendants" {
	long_command
	backoff -- sh long pid 3>&- &
	backoff=$!
	wait_for 60 test -e pid
	kill -9 "$backoff"
	wait_for 60 both_ended pid
}

@test "on a terminal, the command can read, and Ctrl-C reaches it once and stops the script" {
	needs_terminal
	cat >ask <<-'END'
	stty -echo
	backoff -n 0 --delay 0 -- sh -c 'trap "echo int >>got; trap - INT; kill -INT \$\$" INT
	    echo ready >>got; read -r x; echo "$x" >>got; while :; do sleep 0.01; done'
	echo "goes on" >>got
	END
	mkfifo in
	env --default-signal script -qc 'bash ask' /dev/null <in >/dev/null 3>&- &
	started $!
	exec 5>in
	wait_for 60 has_line got ready
	echo hello >&5
	wait_for 60 has_line got hello
	printf '\003' >&5
	wait_for 60 gone $!
	exec 5>&-
	[ "$(paste -sd ' ' got)" = "ready hello int" ]
}

@test "on a terminal, Ctrl-Z suspends backoff and the command, and fg resumes both" {
	needs_terminal
	cat >job <<-'END'
	set -m
	stty -echo
	backoff -- sh -c 'echo $$ >pid.new; mv pid.new pid; read -r x; echo "$x" >got'
	echo "stopped $?" >stopped
	fg
	echo "ended $?" >ended
	END
	mkfifo in
	env --default-signal script -qc 'bash job' /dev/null <in >/dev/null 3>&- &
	started $!
	exec 5>in
	wait_for 60 test -e pid
	printf '\032' >&5
	wait_for 60 test -s stopped
	[ "$(<stopped)" = "stopped 148" ]
	echo hello >&5
	wait_for 60 test -s ended
	exec 5>&-
	[ "$(<got) $(<ended)" = "hello ended 0" ]
}

@test "on a terminal, stdout and stderr are shown as they arrive" {
	needs_terminal
	cat >ask <<-'END'
	backoff --delay 0 -- sh -c 'echo "err $BACKOFF_TRY" >&2; echo "out $BACKOFF_TRY"
	    [ $BACKOFF_TRY = 2 ]'
	END
	script -qec 'sh ask' /dev/null </dev/null | tr -d '\r' >got
	[ "$(paste -sd , got)" = "err 1,out 1,err 2,out 2" ]
}

@test "a chain of guards runs as one process, plus the command and its watchdog" {
	deadline 2h -- backoff -n 2 -- deadline 1h -- \
	    sh -c 'ps -o pid= --ppid $PPID >children; echo $PPID >parent' 2>/dev/null 3>&- &
	pid=$!
	wait "$pid"
	[ "$(<parent)" -eq "$pid" ]
	[ "$(wc -l <children)" -eq 2 ]
}

@test "nested backoffs both retry" {
	run -1 backoff -n 2 --delay 0 -- backoff -n 3 --delay 0 -- sh -c 'echo >>tries; exit 1'
	[ "$(wc -l <tries)" -eq 6 ]
}

@test "a retry in the background does not rewind the input of the enclosing loop" {
	seq 3 >list
	mkfifo go
	{
		read -r _ <&4
		backoff -n 2 --delay 0 -- sh -c \
		    '[ $BACKOFF_TRY = 2 ] || { touch started; read -r _ <go; false; }' 3>&- &
		wait_for 60 test -e started
		read -r _ <&4
		echo >go
		wait $!
		cat <&4 >rest
	} 4<list
	[ "$(<rest)" = 3 ]
}

@test "after giving up, backoff shows the first error if the retries failed differently" {
	for count in 2 5; do
		run -1 backoff -n $count --delay 0 -- sh -c "mkdir d$count && echo cause >&2; false"
		[[ ${lines[0]} == *'File exists' && ${lines[1]} == 'backoff: attempt 1: cause' ]]
	done
	run -1 backoff --delay 0 -- sh -c 'echo same >&2; false'
	[ "${#lines[@]}" -eq 2 ]
}

@test "an exit after EPIPE is neither retried nor counted as a failure" {
	set +o pipefail
	backoff --all-output --delay 0 -- breaker -s b -N api --in-a-row 1 -- \
	    sh -c 'trap "" PIPE; echo >>starts; seq 300000' | head -n 1
	[ "$(wc -l <starts)" -eq 1 ]
	breaker check -s b api
}

@test "the processes that a failed attempt has left are stopped before the retry, except daemons" {
	cat >job <<-'END'
	[ "$BACKOFF_TRY" = 1 ] || exec flock -n busy true
	setsid sh -c 'echo $$ >daemon; exec sleep 100' >/dev/null 2>&1 3>&- &
	until [ -s daemon ]; do sleep 0.01; done
	exec 9>busy
	flock 9
	env -i setsid sleep 100 3>&- &
	sleep 100 >/dev/null 2>&1 3>&- &
	exit 1
	END
	backoff -n 2 --delay 0 -- sh job
	kill "$(<daemon)"
	rm daemon
	backoff -n 2 --delay 0 --between 'flock -n busy true' -- sh job
	kill "$(<daemon)"
}

@test "a service that --between has started is not stopped with the leftovers of an attempt" {
	backoff -n 3 --delay 0 --between '[ -e service ] ||
	    { sleep 100 >/dev/null 2>&1 3>&- & echo $! >service; }' -- \
	    sh -c '[ "$BACKOFF_TRY" != 3 ] || exit 0; sleep 100 >/dev/null 2>&1 3>&- & exit 1'
	run ! gone "$(<service)"
	kill "$(<service)"
}

@test "the last attempt keeps its background process" {
	run -1 backoff -n 2 --delay 0 -- \
	    sh -c 'sleep 100 >/dev/null 2>&1 3>&- & echo $! >left; exit 1'
	kill "$(<left)"
}

@test "with two attempts that fail with the same error message, the message is shown once" {
	run -1 backoff -n 2 --delay 0 -- sh -c 'echo same >&2; false'
	[[ ${lines[0]} == same && ${#lines[@]} == 2 ]]
	run -1 --separate-stderr backoff -n 2 --delay 0 -- sh -c 'echo out; echo same >&2; false'
	[[ $output == out && $stderr == same* && $stderr != *'attempt 1'* ]]
	run -1 backoff -n 2 --delay 0 -- sh -c 'printf "error $BACKOFF_TRY\r\n" >&2; false'
	[ "${lines[1]}" = 'backoff: attempt 1: error 1' ]
	exits_with 1 backoff -n 2 --delay 0 -- sh -c 'seq 400000; false' >got 2>&1
	grep -v ^backoff: got | cmp - <(seq 400000)
}

@test "a retry that succeeds prints no message, in CI as under cron" {
	run -0 env CI=true backoff --delay 1ms -- sh -c 'rm flaky 2>/dev/null || ! touch flaky'
	[ -z "$output" ]
}
