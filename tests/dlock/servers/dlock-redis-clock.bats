# Redis has only a wall clock, so its locks appear to have expired when that clock jumps forward.

load ../lib/dlock
load ../lib/chaos

setup() {
	dlock_setup
	set_disk_faults here
	with_faulty_disk here restart_store
}
teardown() { dlock_teardown; }

# Prints how many scripts the server has run.
scripts_run() { redis info commandstats | sed -n 's/^cmdstat_eval:calls=\([0-9]*\),.*/\1/p'; }
one_more() { [ "$(scripts_run)" -gt "$1" ]; }

@test "a waiter does not take the lock when the server's clock jumps forward" {
	local before
	hold job --ttl 1000
	dlock job touch ran 3>&- &
	started $!
	wait_for 60 waits 1
	set_disk_faults here "wall 3600"
	before=$(scripts_run)
	wake_redis_waiters
	wait_for 60 one_more "$before"
	[ "$(redis hexists dlock:job "$(jq -r .owner job.status)")" -eq 1 ]
	[ ! -e ran ]
	kill "$holder"
	wait_for 60 test -e ran
}

@test "the lock of a dead holder still expires if the server's clock is changed" {
	use_short_ttl
	hold job --ttl "$ttl"
	dlock job touch ran 3>&- &
	started $!
	wait_for 60 waits 1
	kill -9 "$holder"
	set_disk_faults here "wall 3600"
	wake_redis_waiters
	wait_for 60 test -e ran
}
