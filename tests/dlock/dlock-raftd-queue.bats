# Tests of the queue of waiters for a lock in raftd.

load "$(dirname "$(realpath "$BATS_TEST_FILENAME")")/lib/dlock"

setup() { dlock_setup; }
teardown() { dlock_teardown; }

entries() { curl -sS "$DLOCK_STORE/metrics" | sed -n 's/^raftd_raft_last_index //p'; }
places() { raftctl -s "$DLOCK_STORE" ls dlock,queue/ | wc -l; }
has_waiting() { [ "$(places)" -eq "$1" ]; }

# wait_behind OPTION... -- COMMAND...: adds a waiter to the queue, and sets $waiter to its pid.
wait_behind() {
	local options=() before
	before=$(places)
	while [ "$1" != -- ]; do options+=("$1"); shift; done
	shift
	dlock --ttl 300 "${options[@]}" job "$@" 3>&- 2>>err &
	waiter=$!
	started $waiter
	wait_for 60 has_waiting $((before + 1))
}

@test "the server's work per waiter does not grow with the number of waiters" {
	local i before all=()
	hold job --ttl 300
	for ((i = 0; i < 30; i++)); do
		dlock --ttl 300 job true 3>&- &
		all+=($!)
	done
	wait_for 60 has_waiting 30
	before=$(entries)
	kill "$holder"
	wait "${all[@]}"
	[ $(($(entries) - before)) -lt $((30 * 6)) ]
	has_waiting 0
}

@test "a suspended or killed waiter does not block other waiters" {
	local stopped
	hold job --ttl 300
	wait_behind -- true
	stopped=$waiter
	kill -STOP "$stopped"
	wait_behind -- true
	kill -9 "$waiter"
	wait_behind -- touch ran
	kill "$holder"
	wait_for 60 test -e ran
	kill -CONT "$stopped"
	wait "$stopped"
}

@test "a waiter that times out or is killed leaves no queue entry once the queue has drained" {
	hold job
	run -75 dlock -w 0.1 job true
	[ "$(places)" -eq 0 ]
	# The queue entry has to outlast the start of the next waiter, even on a busy machine.
	dlock --ttl 8 job true 3>&- 2>/dev/null &
	started $!
	wait_for 60 has_waiting 1
	kill -9 $!
	wait_behind -- true
	wait_for 60 has_waiting 1
	kill "$holder"
	wait "$waiter"
	[ "$(places)" -eq 0 ]
}

@test "--fair: the queue entry of a dead waiter does not block other callers" {
	hold job
	wait_behind --fair -- true
	kill -9 "$waiter"
	wait_for 60 waits 0
	kill "$holder"
	wait "$holder" || :
	dlock -n --fair job touch ran
	[ -e ran ]
}

@test "--fair: shared and exclusive waiters get the lock in arrival order" {
	local i
	hold job
	wait_behind --fair -- sh -c 'echo 1 >>order'
	wait_behind --fair -s -- sh -c 'echo 2 >>order'
	wait_behind --fair -- sh -c 'echo 3 >>order'
	kill "$holder"
	wait_for 60 has_line order 3
	[ "$(paste -sd '' order)" = 123 ]
}

# Sessions disappear after a restore, or when a raftd with --dev restarts.
@test "a waiter whose session was destroyed gets the lock, however long its --ttl is" {
	hold job
	wait_behind --ttl 1d -- touch first
	wait_behind --ttl 1d -- touch second
	curl -sS "$DLOCK_STORE/v1/session/list" | jq -r '.[] | select(.TTL != "10s").ID' >sessions
	[ "$(wc -l <sessions)" -eq 2 ]
	while read -r id; do curl -sS -X PUT "$DLOCK_STORE/v1/session/destroy/$id"; done <sessions
	kill "$holder"
	wait_for 60 test -e first -a -e second
}
