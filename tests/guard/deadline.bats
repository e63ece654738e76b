# Tests the behavior that deadline(1) documents.
# shellcheck disable=SC2030,SC2031 # each test has its own environment
# shellcheck disable=SC2317 # with_enough_time calls the scenarios

load lib/guard
load ../lib/examples

setup() { guard_setup; }
teardown() { guard_teardown; }

# Prints $limit_ms, which with_enough_time sets, as seconds without a unit.  The tests can then
# check that deadline adds the unit in its message.
limit_in_seconds() { echo "$((limit_ms / 1000)).$((limit_ms % 1000 / 100))"; }

@test "the examples of the man page run as they stand" {
	run_examples "$BATS_TEST_DIRNAME/../../man/deadline.1"
}

# bats test_tags=quick
@test "a command that finishes in time keeps its status, stdout and stderr" {
	run --separate-stderr -7 deadline 1h -- sh -c 'echo out; echo err >&2; exit 7'
	[ "$output $stderr" = "out err" ]
	run -137 deadline 1h -- sh -c 'kill -9 $$'
	run -127 deadline 1h -- nosuch
	[ "$output" = "deadline: run 'nosuch': No such file or directory" ]
	: >file
	run -126 deadline 1h -- ./file
}

# bats test_tags=quick
@test "a late command is stopped with its descendants, and the status is 124" {
	long_command
	scenario() {
		run -124 deadline --status-fd 3 "$(limit_in_seconds)" -- sh long pid 3>status
	}
	with_enough_time 300 scenario test -e pid
	[ "$output" = "deadline: 'sh' was ended after $(limit_in_seconds) s" ]
	[ "$(<status)" = '{"event":"ended","outcome":"late","status":124}' ]
	both_ended pid
}

@test "a late command gets TERM once, and KILL after -k" {
	cat >stubborn <<-'END'
	trap 'echo term >>got' TERM
	while :; do sleep 0.01; done
	END
	run -124 deadline -k 0.5 1 -- bash stubborn
	[ ! -e got ] || [ "$(grep -c term got)" -eq 1 ]
	# A command that exits with status 0 after TERM still counts as timed out.
	run -124 deadline -k 1h 0.2 -- bash -c 'trap "exit 0" TERM; while :; do sleep 0.01; done'
}

# bats test_tags=quick
@test "the command gets its deadline in DEADLINE, and an inner deadline cannot extend it" {
	before=$(date +%s)
	due=$(deadline 1h -- printenv DEADLINE)
	after=$(date +%s)
	[ "$due" -ge $(((before + 3600) * 1000)) ]
	[ "$due" -le $(((after + 3601) * 1000)) ]
	[ "$(DEADLINE=$due deadline 2h -- printenv DEADLINE)" = "$due" ]
	[ "$(DEADLINE=$due deadline 10m -- printenv DEADLINE)" -lt "$due" ]
	[ "$(DEADLINE=$due backoff -- printenv DEADLINE)" = "$due" ]
	deadline 1h -- deadline 2h -- deadline 3h -- sh -c \
	    '[ "$(deadline left | cut -d. -f1)" -lt 3600 ]'
}

# bats test_tags=quick
@test "left: prints seconds, or exits with status 1 without a deadline and 124 after it" {
	[[ $(deadline 1h -- deadline left) =~ ^3[0-9]{3}\.[0-9]{3}$ ]]
	run -1 deadline left
	[ -z "$output" ]
	DEADLINE=1000000000000 run -124 deadline left
	[ -z "$output" ]
	DEADLINE=friday run -78 deadline left
	[[ $output == "deadline: DEADLINE: 'friday'"* ]]
}

@test "left: an option before the verb is refused" {
	run -64 deadline -k 5s left 30
	[[ $output == *"'left' is a verb: put its options after it"* ]]
}

# bats test_tags=quick
@test "no command is started after the deadline has passed" {
	for guard in 'deadline 1h' backoff; do
		# shellcheck disable=SC2086 # two words
		DEADLINE=1000000000000 run -124 $guard -- touch ran
		[[ $output == "${guard% *}: 'touch' was not started: the deadline has passed"* ]]
		[[ $output == *'comes from the variable DEADLINE'* ]]
	done
	[ ! -e ran ]
	DEADLINE=friday run -0 backoff -- touch ran
	[[ $output == "backoff: DEADLINE is ignored: 'friday'"* ]]
	[ -e ran ]
}

@test "a deadline after backoff limits each attempt; before backoff it limits all attempts" {
	# On a busy machine any attempt can time out, so the number of attempts is not limited.
	run -0 timeout 120 backoff -n 0 --delay 0 --on timeout -- deadline 0.5 -- \
	    sh -c '[ $BACKOFF_TRY -ge 2 ] || exec sleep 1000'
	scenario() {
		run -124 deadline "$limit" -- backoff --delay 0 -- sh -c ': >ran; exec sleep 1000'
	}
	with_enough_time 500 scenario test -e ran
	[ "$output" = "deadline: 'sh' was ended after $limit" ]
}

@test "a suspended guard still enforces the deadline, and a killed guard stops the command" {
	long_command
	runs_or_ended() { [ -e pid ] || has_ended "$wrapper"; }
	scenario() {
		rm -f pid
		deadline -k 1 "$limit" -- sh long pid 3>&- &
		wrapper=$!
		started "$wrapper"
		wait_for 60 runs_or_ended
		if [ -e pid ] && kill -STOP "$wrapper"; then
			wait_for 60 both_ended pid
			! kill -CONT "$wrapper" || touch stopped
		fi
		exits_with 124 wait "$wrapper"
	}
	with_enough_time 2000 scenario test -e stopped
	rm pid
	deadline 1h -- sh long pid 3>&- &
	wait_for 60 test -e pid
	kill -9 $!
	wait_for 60 both_ended pid
}

@test "signals reach the command" {
	deadline 1h -- bash -c 'trap "echo usr1 >got" USR1; trap "exit 5" TERM; touch ready
	    while :; do sleep 0.01; done' 3>&- &
	wait_for 60 test -e ready
	kill -USR1 $!
	wait_for 60 has_line got usr1
	kill $!
	exits_with 5 wait $!
}

@test "a DEADLINE that is meant for another program is ignored" {
	for value in 30 "$(date +%s)"; do
		DEADLINE=$value run -0 backoff -- echo ran
		[[ $output == *"'$value' is not a recent time in milliseconds"*ran ]]
	done
}

@test "left DEFAULT prints the default only if there is no deadline" {
	[ "$(deadline left 30)" = 30.000 ]
	[[ $(deadline 1h -- deadline left 30) == 3???.??? ]]
	DEADLINE=1000000000000 run -124 deadline left 30
	[ "$output" = 0.001 ]
}

@test "0 and inf mean no limit, and --no-export does not set DEADLINE" {
	run -1 deadline 0 -- printenv DEADLINE
	run -1 deadline inf -- printenv DEADLINE
	run -124 deadline 0.1 -- deadline 0 -- sleep 1000
	run -1 deadline --no-export 1h -- printenv DEADLINE
	run -124 deadline --no-export 0.1 -- sleep 1000
}

@test "a deadline is enforced while nothing reads --status-fd" {
	mkfifo stalled
	exec 6<>stalled
	dd if=/dev/zero of=stalled oflag=nonblock 2>/dev/null || :
	run timeout -s KILL 60 deadline --status-fd 6 0.5 -- backoff -n 0 --delay 0 -- sleep 1000
	[[ $status == 124 && $output == *'status lines are lost'* ]]
	# The deadline is also enforced while a warning blocks on stderr, and if it is only
	# inherited through DEADLINE.
	exits_with 124 timeout -s KILL 60 deadline 0.2 -- breaker -s /proc/none -N a -- true 2>&6
	mkfifo idle
	DEADLINE=$(($(date +%s%3N) + 200)) exits_with 124 \
	    timeout -s KILL 60 backoff --stdin -- true <>idle
}

@test "invalid arguments are usage errors, and a missing -- shows the corrected command" {
	assert_usage_errors deadline <<-'END'

	10m
	-- true
	-1 -- true
	10x -- true
	10m --
	left x
	left 5 5
	-k x 10m -- true
	10m -k 5 -- true
	--status-fd 77 10m -- true
	END
	run -64 deadline 10m make -j4 test
	[[ $output == *"'--' belongs before the command: deadline 10m -- make -j4 test; see "* ]]
}

# Writes the script `record`, which logs the signals that it gets and runs until KILL.
recording_command() {
	cat >record <<-'END'
	for signal in INT TERM USR1; do trap "echo $signal >>got" $signal; done
	: >ready
	while :; do sleep 0.01; done
	END
}

@test "--signal replaces TERM, and arrives once, also through another wrapper" {
	recording_command
	scenario() {
		rm -f got ready
		run -124 deadline -k 0.3 -S "$signal" "$(limit_in_seconds)" -- "${command[@]}"
	}
	command=(bash record) signal=SIGUSR1
	with_enough_time 300 scenario test -s got
	[ "$(<got)" = USR1 ]
	# A shell starts background jobs with INT ignored.
	trap '' INT
	command=(env backoff -- deadline -S USR1 1h -- bash record) signal=2
	with_enough_time 300 scenario test -s got
	trap - INT
	[ "$(grep -c INT got)" -eq 1 ]
}

@test "--signal: the command gets the signal of the nested deadline that expires first" {
	recording_command
	scenario() {
		rm -f got
		run -124 deadline -k 0.3 -S USR1 "$(limit_in_seconds)" -- deadline -S INT 1h -- \
		    bash record
	}
	with_enough_time 300 scenario test -s got
	[ "$(<got)" = USR1 ]
	rm got
	run -124 deadline -k 1h --signal KILL 0.1 -- bash record
	[ ! -e got ]
	for signal in NOSUCH 0 999; do run -64 deadline --signal $signal 1 -- true; done
}

@test "--signal is also sent when deadline is killed" {
	recording_command
	deadline -k 1 -S USR1 1h -- bash record 3>&- &
	started $!
	wait_for 60 test -e ready
	kill -KILL $!
	wait_for 60 has_line got USR1
}

@test "--signal is also the signal that a nested dcache sends to stop its command" {
	recording_command
	export DCACHE_STORE=$PWD/cache
	dcache run 0 --key k -- echo old
	scenario() {
		rm -f got
		run deadline "${outer[@]}" "$(limit_in_seconds)" -- \
		    dcache run 0 --stale 1h --key k -- bash record
	}
	outer=(-S sigusr1)
	with_enough_time 600 scenario test -s got
	[ "$(head -n 1 got)" = USR1 ]
	outer=(-S USR1 1h -- env deadline)
	with_enough_time 600 scenario test -s got
	[ "$(head -n 1 got)" = TERM ]
}

@test "guards run normally in a cleanup handler between the deadline's signal and KILL" {
	export {BREAKER,RATELIMIT,DLOCK}_STORE="$PWD/store"
	cat >job <<-'END'
	clean_up() {
		backoff --delay 0 -- breaker -N a -- bulkhead -N a -j 1 -- ratelimit -N a 99/s -- \
		    sh -c '[ $BACKOFF_TRY = 2 ] && backoff -- echo guards'
		DCACHE_STORE=$PWD/cache dcache run 1h -- backoff -- echo dcache
	}
	trap 'clean_up >cleaned' TERM
	sleep 1000 &
	: >ready
	wait
	END
	scenario() { run -124 setsid -w deadline -k 60 "$limit" -- bash job; }
	with_enough_time 300 scenario test -e ready
	[ "$(paste -sd ' ' cleaned)" = 'guards dcache' ]
	DEADLINE=1000000000000 SHOAL_TIMEOUT=1000000000000:5000 run -0 backoff -- true
	DEADLINE=1000000000000 SHOAL_TIMEOUT=1000000000001:5000000000000 run -124 backoff -- true
}

@test "a breaker counts a call as a failure if an enclosing timeout stops the calling script" {
	export BREAKER_STORE=$PWD/breakers VIGIL_STORE=$PWD/jobs
	echo 'breaker -N "$@" --in-a-row 1 --open 1h -- sh -c ": >$1.ran; exec sleep 1000"; :' >job
	scenario() { run -124 "${limiter[@]}" "$limit" -- sh job "${arguments[@]}"; }
	limiter=(deadline) arguments=(a)
	with_enough_time 300 scenario test -e a.ran
	run -75 breaker check a
	limiter=(vigil run job --timeout) arguments=(b --on timeout)
	with_enough_time 300 scenario test -e b.ran
	run -75 breaker check b
	limiter=(dlock --store locks --lock job --max-hold) arguments=(e)
	with_enough_time 300 scenario test -e e.ran
	run -75 breaker check e
	limiter=(sh -c 'timeout "${0%ms}e-3" breaker -N f --in-a-row 1 --open 1h -- \
	    sh -c ": >f.ran; exec sleep 1000"')
	with_enough_time 300 scenario test -e f.ran
	run -75 breaker check f
	limiter=(deadline) arguments=(c --on 7)
	with_enough_time 300 scenario test -e c.ran
	breaker check c
	run -143 deadline 1h -- env breaker -N d --in-a-row 1 -- sh -c 'kill $PPID; exec sleep 1000'
	breaker check d
}

@test "a breaker counts a hang as a failure even if dcache replaces it with a stale result" {
	export BREAKER_STORE=$PWD/breakers DCACHE_STORE=$PWD/cache
	cached=(dcache run 0 --stale 1h -- breaker -N a --in-a-row 1 --open 1h -- sh job)
	echo 'echo old' >job
	"${cached[@]}"
	echo ': >ran; exec sleep 1000' >job
	scenario() { rm -rf ran breakers && run deadline "$limit" -- "${cached[@]}"; }
	counted_the_hang() { [ -e ran ] && exits_with 75 breaker check a; }
	# The breaker must record before dcache kills it, and that time grows with the limit.
	with_enough_time 1000 scenario counted_the_hang
}

@test "after the deadline, deadline left with a default prints the remaining grace period" {
	DEADLINE=1000000000000 SHOAL_TIMEOUT=1000000000000:5000000000000 run -124 deadline left 30
	[ "${output%.*}" -gt 0 ]
	DEADLINE=1000000000000 SHOAL_TIMEOUT=1000000000000:5000 run -0 deadline left 30
	[ "$output" = 30.000 ]
}

@test "the options --foreground, --preserve-status, -v and -k work as in timeout(1)" {
	scenario() {
		run deadline -v --foreground -k inf --preserve-status "$limit" -- \
		    sh -c 'trap "exit 7" TERM; sleep 1000 & : >ready; wait'
	}
	with_enough_time 300 scenario test -e ready
	[[ $status == 7 && $output == *'was ended after'* ]]
	run -64 deadline -s INT 1 -- true
	[[ $output == *'use -S or --signal'* ]]
}

@test "a daemon's commands ignore an inherited deadline after its grace period has ended" {
	local inherited line
	export STATE_DIRECTORY=$PWD/state
	export DLOCK_STORE=$STATE_DIRECTORY
	wait_for 60 eval 'deadline -k 10ms 200ms -- env >variables'
	mapfile -t inherited < <(grep -E '^(DEADLINE|SHOAL_TIMEOUT)=' variables)
	wait_for 60 exits_with 1 env "${inherited[@]}" deadline left
	for line in 'backoff --' 'dcache run 1h --' 'dlock --max-hold 1h job backoff --' \
	    'vigil run --timeout 1h job -- backoff --' \
	    'deadline --no-export 1h -- env backoff --'; do
		# shellcheck disable=SC2086 # The line has several words.
		env "${inherited[@]}" $line touch ran
		rm ran
	done
	run -124 env "$(grep ^DEADLINE= variables)" backoff -- touch ran
}

@test "a child with a new session and a new environment is ended too" {
	scenario() {
		rm -f pid
		exits_with 124 deadline "$limit" -- sh -c \
		    '(env -i setsid sh -c "echo \$\$ >pid; exec sleep 100" 2>/dev/null 3>&- &)
		    sleep 100'
	}
	with_enough_time 300 scenario test -s pid
	gone "$(<pid)"
}
