# Tests a lock in etcd that has more holders than fit into one transaction.

load ../lib/dlock

setup() { dlock_setup; }
teardown() { dlock_teardown; }

# On a busy machine, the release of a holder can time out, and its lease must then expire.
@test "who lists, and release --force stops, all of 160 shared holders" {
	for _ in {1..160}; do
		dlock -s --ttl 90s job sh -c 'echo >>running; exec sleep 1000' 2>>err 3>&- &
		started $!
	done
	wait_for 60 eval '[ "$(wc -l <running)" -eq 160 ]'
	[ "$(dlock who job --json | wc -l)" -eq 160 ]
	timeout 200 dlock release --force job --why test
	dlock -n job true
	[ "$(grep -c "lost 'job'" err)" -eq 160 ]
}
