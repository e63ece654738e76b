# A container ends with its command, so a tool may leave no work to a background process.
bats_require_minimum_version 1.5.0
load ../../lib/postgres
load ../../lib/redis

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	export STATE_DIRECTORY=$PWD/state SAGARUN_KEYS=$PWD/keys
	export DLOCK_STORE=$STATE_DIRECTORY
}
teardown() {
	stop_started
	postgres_stop
}

pod() { KUBERNETES_SERVICE_HOST=10.0.0.1 unshare -pf --mount-proc "$@"; }

@test "in a container, dcache waits for a slow upload to finish before it exits" {
	needs_pid_namespace
	redis_node data r
	DCACHE_STORE=$(redis_url '' '' r)
	export DCACHE_STORE
	mkfifo gate
	pod dcache run 1h --key k -- sh -c ': >started; cat gate' >result 3>&- &
	wait_for 60 test -e started
	# Redis delays writes until the pause ends.
	redis_cli r client pause 60000 write
	echo value >gate
	wait_for 60 test -s result
	# Outside a pod, dcache gives up waiting for Redis.  These two calls take long enough that
	# the dcache in the pod would have exited if it gave up too.
	dcache run 1h --key other -- true
	dcache run 1h --key other -- true
	run ! gone $!
	redis_cli r client unpause
	wait $!
	[ "$(dcache run 1h --key k -- false)" = value ]
}

@test "a failed sagarun undo in a container releases its lease before the container exits" {
	needs_pid_namespace
	postgres_start
	export SAGARUN_STORE=$POSTGRES_URL
	echo '{"saga":"s","steps":[{"id":"a","run":"true","undo":"true"}]}' >s.json
	sagarun run -q -i 1 s.json
	for _ in 1 2 3 4 5; do
		# A new host lacks the key that has signed the saga.
		SAGARUN_KEYS=$PWD/other run -77 pod sagarun undo 1 --why test
	done
	pod sagarun undo 1 --why test --trust-store
}

@test "dlock assert finds the password of a lock that dlock hold has taken" {
	redis_node data r --requirepass secret
	# shellcheck disable=SC2016 # The inner shell expands this.
	DLOCK_STORE=redis://:secret@127.0.0.1:$(redis_port r) sh -ec \
	    'eval "$(dlock hold x --pid $$ || echo exit 75)"; dlock assert; dlock release x'
}
