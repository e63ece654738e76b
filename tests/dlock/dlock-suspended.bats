# A suspended waiter does not block the other waiters for a lock or a bulkhead in a directory.

load lib/dlock

setup() { dlock_setup; }
teardown() { dlock_teardown; }

# enqueue N WRAPPER...: starts waiter number N, which appends N to the file "order".
enqueue() {
	"${@:2}" sh -c "echo $1 >>order" 3>&- &
	started $!
	waiter[$1]=$!
	wait_for 60 waits "$1"
}

suspend_waiter() {
	kill -STOP "${waiter[$1]}"
	wait_for 60 has_line "/proc/${waiter[$1]}/status" '^State:.T'
}

# passes_suspended_waiters WRAPPER...: queues five waiters and suspends three of them.  Asserts that
# the other two run first when $holder, which must hold the lock "job", is stopped.
passes_suspended_waiters() {
	local i
	for i in 1 2 3 4 5; do enqueue "$i" "$@"; done
	for i in 1 2 4; do suspend_waiter "$i"; done
	kill "$holder"
	wait_for 60 has_line order 5
	[ "$(paste -sd '' order)" = 35 ]
	for i in 1 2 4; do
		wake "${waiter[i]}"
		wait "${waiter[i]}"
	done
	[ "$(paste -sd '' order)" = 35124 ]
}

@test "--fair passes over suspended waiters, which get the lock when they are resumed" {
	hold job --fair
	passes_suspended_waiters dlock --fair job
}

@test "bulkhead passes over suspended waiters, which run when they are resumed" {
	hold job --fair --holders 1
	passes_suspended_waiters bulkhead -s "$DLOCK_STORE" -N job -j 1 --
}

@test "--fair -n gets a free lock whose only waiter is suspended" {
	hold job --fair
	enqueue 1 dlock --fair job
	suspend_waiter 1
	kill "$holder"
	wait "$holder" || :
	wait_for 60 dlock --fair -n job true
	[ ! -e order ]
}

@test "a suspended waiter with -w does not block a free lock, and runs when it is resumed" {
	hold job
	enqueue 1 dlock -w 10m job
	wait_for 60 grep -q -- "-> .*:$(stat -c %i "$DLOCK_STORE/job.lock") " /proc/locks
	suspend_waiter 1
	kill "$holder"
	wait "$holder" || :
	dlock -w 60 job true
	wake "${waiter[1]}"
	wait "${waiter[1]}"
	has_line order 1
}
