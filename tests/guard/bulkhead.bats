# Tests the behavior that bulkhead(1) documents.

load lib/guard
load lib/places
load ../lib/examples

setup() {
	guard_setup
	export DLOCK_STORE=$PWD/places
}
teardown() { guard_teardown; }

# hold NAME N FILE: occupies one of N places until the test writes to the FIFO FILE.
hold() {
	mkfifo "$3"
	bulkhead -N "$1" -j "$2" -- sh -c 'touch "$1.ready"; read -r _ <"$1"' - "$3" 3>&- &
	started $!
	wait_for 60 test -e "$3.ready"
}

waiting() { [ "$(dlock who "$1" | grep -c ^waits)" -eq "$2" ]; }

@test "the examples of the man page run as they stand" {
	run_examples "$BATS_TEST_DIRNAME/../../man/bulkhead.1"
}

# bats test_tags=quick
@test "at most N commands run at once, and all of them run" {
	local i pids=()
	cat >work <<-'END'
	mkdir "run.$$"
	set -- run.*
	[ $# -le 3 ] || echo "$#" >>wrong
	echo >>ended
	rmdir "run.$$"
	END
	for ((i = 0; i < 30; i++)); do
		bulkhead -N disk -j 3 -- sh work 3>&- &
		pids+=($!)
	done
	wait "${pids[@]}"
	[ "$(wc -l <ended)" -eq 30 ]
	[ ! -e wrong ]
}

# bats test_tags=quick
@test "if no place is free within -w, the status is 75 and the command does not run" {
	hold disk 2 one
	bulkhead -N disk -j 2 -w 0 -- true
	hold disk 2 two
	for wait in 0 0.05; do
		run -75 bulkhead -N disk -j 2 -w $wait --status-fd 3 -- touch ran 3>status
		[[ $output == *": no place was free in 'disk' (limit: 2); try again when "* ]]
		grep -q '^{"event":"refused","name":"disk","why":"no place was free' status
	done
	[ ! -e ran ]
	bulkhead -N other -j 2 -w 0 -- true
}

# bats test_tags=quick
@test "--queue limits the number of waiters" {
	hold disk 1 one
	bulkhead -N disk -j 1 --queue 1 -- touch ran 3>&- &
	waiter=$!
	wait_for 60 waiting disk 1
	run -75 bulkhead -N disk -j 1 --queue 1 -- true
	[[ $output == *"too many commands are waiting for a place in 'disk' (limit: 1); "* ]]
	echo >one
	wait "$waiter"
	[ -e ran ]
}

# bats test_tags=quick
@test "waiters are served in arrival order" {
	local i
	hold disk 1 one
	for i in 1 2 3; do
		bulkhead -N disk -j 1 -- sh -c "echo $i >>order" 3>&- &
		started $!
		wait_for 60 waiting disk $i
	done
	echo >one
	wait_for 60 has_line order 3
	[ "$(paste -sd ' ' order)" = "1 2 3" ]
}

@test "a waiter joins a long queue without checking every other waiter" {
	local i pids=()
	strace -o /dev/null true || skip "by design: strace cannot be used here"
	hold disk 1 gate
	for ((i = 0; i < 100; i++)); do
		bulkhead -N disk -j 1 -- true 3>&- &
		started $!
		pids+=($!)
	done
	wait_for 120 waiting disk 100
	# LeakSanitizer does not work in a traced process.
	ASAN_OPTIONS=detect_leaks=0 strace -o calls -e fcntl \
	    bulkhead -N disk -j 1 --queue 200 -- true 3>&- &
	started $!
	pids+=($!)
	wait_for 60 waiting disk 101
	[ "$(grep -c F_OFD_ calls)" -lt 100 ]
	run -75 bulkhead -N disk -j 1 --queue 101 -- true
	echo >gate
	wait "${pids[@]}"
}

@test "the order is kept when waiters are killed or stopped" {
	local i pids=()
	hold disk 1 gate
	for i in 1 2 3 4 5 6; do
		bulkhead -N disk -j 1 -- sh -c "echo $i >>order" 3>&- &
		started $!
		pids[i]=$!
		wait_for 60 waiting disk $i
	done
	kill -KILL "${pids[1]}" "${pids[3]}"
	kill -STOP "${pids[4]}" "${pids[5]}"
	echo >gate
	wait "${pids[2]}"
	kill -KILL "${pids[4]}"
	kill -CONT "${pids[5]}"
	wait "${pids[5]}" "${pids[6]}"
	[ "$(xargs <order)" = '2 5 6' ]
}

@test "a place is free when the last descendant has ended, also when bulkhead was killed" {
	mkfifo go
	bulkhead -N disk -j 1 -- sh -c 'sh -c "touch ready; read -r _ <go" &' 3>&-
	wait_for 60 test -e ready
	run -75 bulkhead -N disk -j 1 -w 0 -- true
	echo >go
	bulkhead -N disk -j 1 -w 60 -- true
	long_command
	bulkhead -N disk -j 1 -- sh long pid 3>&- &
	wait_for 60 test -e pid
	kill -9 $!
	bulkhead -N disk -j 1 -w 60 -- true
	both_ended pid
}

@test "a daemon keeps no place, and a refusal names the leftovers that do" {
	mkfifo go
	bulkhead -N disk -j 1 -- sh -c 'setsid sh -c "echo \$\$ >daemon; exec cat go" 2>/dev/null &
	    until [ -s daemon ]; do sleep 0.01; done' >/dev/null 3>&-
	started "$(<daemon)"
	bulkhead -N disk -j 1 -w 0 -- python3 -c 'import subprocess
print(subprocess.Popen(["cat", "go"], start_new_session=True).pid)' >worker 2>err 3>&-
	started "$(<worker)"
	run -75 bulkhead -N disk -j 1 -w 0 -- true
	[[ $output == *"process $(<worker) (cat)" ]]
	kill "$(<worker)"
	bulkhead -N disk -j 1 -w 60 -- kill "$(<daemon)"
}

@test "a name that is a path locks that file, as in dlock" {
	run -75 flock file bulkhead -N ./file -j 1 -w 0 -- true
	run -75 bulkhead -N ./file -j 1 -- flock -n -E 75 file true
	run -75 dlock "$PWD/file" env -u DLOCK_HELD bulkhead -N ./file -j 1 -w 0 -- true
	bulkhead -N ./file -j 1 -- bulkhead -N "$PWD/file" -j 1 -w 60 -- true
}

@test "a nested bulkhead with the same name runs without waiting, even at a limit of 1" {
	[ "$(bulkhead -N disk -j 1 -- sh -c 'bulkhead -N disk -j 1 -- echo in')" = in ]
	[ "$(bulkhead -N disk -j 1 -- bulkhead -N other -j 1 -- echo in)" = in ]
	[ "$(bulkhead -N disk -j 1 -- bulkhead -N disk -j 1 -w 60 -- echo in)" = in ]
}

@test "nested commands stay within the outer limit" { nested_calls_keep_the_limit; }

@test "--close frees the place although a daemon still runs" { close_frees_the_place; }

@test "--slow of a breaker does not count the wait for a place" { slow_ignores_the_wait; }

@test "--on-away run runs the command if the directory cannot be used" {
	touch file
	run ! bulkhead -s file/places -N disk -j 1 -- touch ran
	[ ! -e ran ]
	run -0 bulkhead -s file/places -N disk -j 1 --on-away run -- echo ran
	[[ $output == "bulkhead: continuing without the bulkhead 'disk': "*ran ]]
}

@test "bulkhead shares one concurrency limit with dlock --holders of the same name" {
	hold disk 2 one
	dlock --holders 2 -n disk true
	mkfifo two
	dlock --holders 2 disk sh -c 'touch two.ready; read -r _ <two' 3>&- &
	started $!
	wait_for 60 test -e two.ready
	run -75 bulkhead -N disk -j 2 -w 0 -- true
	[ "$(dlock who disk | grep -c ^holds)" -eq 2 ]
	[[ $(dlock who disk) == *" sh"* ]]
}

@test "a breaker does not count a refusal by a full bulkhead as a failure" {
	export BREAKER_STORE=$PWD/breakers
	hold disk 1 one
	run -75 backoff -n 3 --delay 0 -- breaker -N api --in-a-row 1 -- \
	    bulkhead -N disk -j 1 -w 0 -- true
	[ "$(breaker status --json api | jq -r '.state + .calls')" = closed0 ]
}

@test "a signal or a deadline ends the wait" {
	hold disk 1 one
	bulkhead -N disk -j 1 -- touch ran 3>&- &
	waiter=$!
	wait_for 60 waiting disk 1
	kill "$waiter"
	exits_with 143 wait "$waiter"
	run -75 deadline 0.1 -- bulkhead -N disk -j 1 -- touch ran
	[ ! -e ran ]
}

@test "a deadline is enforced while another process has locked the bulkhead's file" {
	needs perl
	bulkhead -N disk -j 1 -- true
	mkfifo go
	# This write lock on the whole file stands for a suspended dlock that has locked a part of
	# it.
	perl -MFcntl -e 'open F, "+<", $ARGV[0] or die; $l = pack "s x62", F_WRLCK;
	    fcntl F, F_SETLK, $l or die; open R, ">ready"; open G, "<go"' places/disk.lock 3>&- &
	started $!
	wait_for 60 test -e ready
	run -75 timeout 60 deadline 0.2 -- bulkhead -N disk -j 1 -- touch ran
	: >go
	[ ! -e ran ]
}

@test "a store that does not support locks, such as memcached, is refused with status 78" {
	DLOCK_STORE=memcached://127.0.0.1:1 run -78 bulkhead -N disk -j 1 -- true
	[[ $output == "dlock: 'memcached:' is not a store for locks"* ]]
}

@test "invalid arguments are usage errors" {
	assert_usage_errors bulkhead <<-'END'

	-N disk -- true
	-j 1 -- true
	-N disk -j 1
	-N disk -j 1 true
	-N disk -j 0 -- true
	-N disk -j 1001 -- true
	-N a,b -j 1 -- true
	-N disk -j 1 -w x -- true
	-N disk -j 1 --queue x -- true
	-N disk -j 1 --on-away x -- true
	-N disk -j 1 --metrics-file / -- true
	END
}
