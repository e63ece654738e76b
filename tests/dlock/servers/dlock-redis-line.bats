# With Redis, the cost of a release does not grow with the number of waiters, because each waiter
# waits for its predecessor in the queue.

load ../lib/dlock

setup() { dlock_setup; }
teardown() { dlock_teardown; }

# listens N: succeeds if N waiters are subscribed to their channels.
listens() { [ "$(redis pubsub channels 'dlock:job,*' | grep -c .)" = "$1" ]; }

# wait_in_line I [OPTION...]: adds waiter number I to the end of the queue.
wait_in_line() {
	dlock "${@:2}" job sh -c "echo $1 >>ran" 3>&- &
	started $!
	wait_for 60 is_waiting $!
}
is_waiting() {
	dlock who job --json | jq -e --argjson pid "$1" \
	    'select(.state == "waits" and .pid == $pid)' >/dev/null
}
have_run() { [ "$(sort -u ran 2>/dev/null | wc -l)" -eq "$1" ]; }

@test "a release wakes only the first waiter, and every waiter gets its turn" {
	local i n
	n=$(rounds 20)
	hold job
	for ((i = 1; i <= n; i++)); do wait_in_line $i; done
	listens "$n"
	[ -z "$(redis pubsub channels dlock:job)" ]
	kill "$holder"
	wait_for 60 have_run "$n"
	wait_for 60 listens 0
	[ "$(wc -l <ran)" -eq "$n" ]
	[ -z "$(redis keys 'dlock:job,*')" ]
}

@test "if the first waiter times out or is killed, the next waiter takes its place" {
	local first second='' queued=''
	hold job
	first_waits_or_ended() { is_waiting "$first" || gone "$first"; }
	scenario() {
		[ -z "$second" ] || stop "$second"
		dlock -w "$limit" job true 3>&- &
		first=$!
		started $first
		wait_for 60 first_waits_or_ended
		wait_in_line 2
		second=$!
		! is_waiting "$first" || queued=yes
		exits_with 75 wait $first
	}
	both_were_queued() { [ -n "$queued" ]; }
	with_enough_time 2000 scenario both_were_queued
	wait_for 60 listens 1
	wait_in_line 3
	kill -9 "${children[-2]}"
	wait_for 60 listens 1
	kill "$holder"
	wait_for 60 have_run 1
	[ "$(<ran)" = 3 ]
}

@test "shared waiters do not wait behind an exclusive waiter" {
	hold job
	wait_in_line 1 -s
	wait_in_line 2
	dlock -s job sh -c 'echo $$ >shared.pid; exec sleep 1000' 3>&- &
	started $!
	wait_for 60 waits 3
	dlock -s job sh -c 'echo $$ >other.pid; exec sleep 1000' 3>&- &
	started $!
	wait_for 60 waits 4
	kill "$holder"
	pid_in shared.pid >/dev/null
	pid_in other.pid >/dev/null
}

@test "a key that is not a lock gives status 74 immediately, also for a waiter" {
	local status=0
	redis set dlock:other text
	run -74 --separate-stderr dlock other touch ran
	[[ $stderr == *"the key 'dlock:other' is not a lock: WRONGTYPE"* ]]
	hold job
	dlock job touch ran 3>&- &
	started $!
	wait_for 60 is_waiting $!
	redis set dlock:job text
	wake_redis_waiters
	wait $! || status=$?
	[[ $status -eq 74 && ! -e ran ]]
}
