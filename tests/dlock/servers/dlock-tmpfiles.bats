# The real systemd-tmpfiles must not remove locks, fences or the stores of running sagas.

load ../lib/dlock

setup() {
	dlock_setup
	needs systemd-tmpfiles
	mkdir tmp
}
teardown() { dlock_teardown; }

# clean DIR: removes everything in DIR that systemd-tmpfiles would remove once it is old.
clean() {
	touch "$1/stale"
	echo "e $PWD/$1 - - - 0" >rule.conf
	systemd-tmpfiles --clean "$PWD/rule.conf"
	systemd-tmpfiles --clean "$PWD/rule.conf"
	[ ! -e "$1/stale" ]
}

@test "systemd-tmpfiles leaves held locks, bulkheads and the records of --once intact" {
	export DLOCK_STORE=$PWD/tmp/locks
	dlock --once=21000d daily true
	hold job
	bulkhead -s tmp/locks -j 1 --name pool -- sh -c 'echo $$ >pool.pid; exec sleep 1000' 3>&- &
	started $!
	wait_for 60 test -s pool.pid
	clean tmp
	clean tmp/locks
	run -75 dlock -n job true
	run -75 dlock -n pool true
	run -78 dlock --once=21000d daily false
}

@test "systemd-tmpfiles leaves the store of a running saga" {
	export SAGARUN_STORE=$PWD/tmp/store
	echo '{"saga":"s","steps":[{"id":"a",
	    "run":"touch began; until [ -e go ]; do sleep .1; done"}]}' >s.json
	sagarun run s.json -i one 3>&- &
	local saga=$!
	wait_for 60 test -e began
	find tmp/store -name '*lock' | sort >before
	clean tmp
	find tmp/store -name '*lock' | sort >after
	touch go
	wait $saga
	grep -q '^tmp/store/lock$' before
	diff before after
}

@test "systemd-tmpfiles leaves fence files intact, including those of older versions" {
	dlock fence --token 5 tmp/new
	dlock fence --token 5 tmp/old
	chmod -t tmp/old
	run -77 dlock fence --token 4 tmp/old
	clean tmp
	run -77 dlock fence --token 4 tmp/new
	run -77 dlock fence --token 4 tmp/old
	seq 100 >data
	run ! dlock fence --token 5 data
	[ ! -k data ]
}
