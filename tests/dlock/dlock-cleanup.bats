# Cleaning up around a lock directory must not give a lock two holders or destroy other files.

load lib/dlock

setup() { dlock_setup; }
teardown() { dlock_teardown; }

@test "a waiter does not take a lock whose file was removed" {
	hold job
	local first=$holder
	dlock job sh -c 'echo $$ >second.pid; exec sleep 1000' 3>&- &
	started $!
	wait_for 60 waits 1
	rm -r locks
	kill "$first"
	wait_for 60 test -s second.pid
	run -75 dlock -n job true
}

@test "files of the user in the lock directory are not overwritten" {
	mkdir locks
	seq 100 | tee original locks/job.{runs,shares} locks/other.lock >locks/third.note
	dlock --once job true
	dlock --shared job true
	run ! dlock other true
	run ! dlock --once third true
	for file in job.runs job.shares other.lock third.note; do
		cmp original "locks/$file"
		[ ! -k "locks/$file" ]
	done
}

@test "flock on a store's directory succeeds at once while dlock or sagarun uses the store" {
	echo '{"saga":"s","steps":[{"id":"a",
	    "run":"touch began; until [ -e go ]; do sleep .1; done"}]}' >s.json
	SAGARUN_STORE=$PWD/store sagarun run s.json -i one 3>&- &
	local saga=$!
	started $saga
	wait_for 60 test -e began
	hold job
	flock -n locks dlock other true
	flock -n store evlog -s store append -q s -t T <<<1
	touch go
	wait $saga
}
