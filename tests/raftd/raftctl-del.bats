# raftctl del removes only the keys that were named.
bats_require_minimum_version 1.5.0

load lib/raftd

setup() {
	local key
	raftd_setup
	start_raftd
	for key in env/pr-1 env/pr-1/a env/pr-1/b/c env/pr-1.bak env/pr-12/a; do
		raftctl put "$key" v
	done
}
teardown() {
	stop_started
	raftd_teardown
}

index() { raftctl get "$1" --json | jq -r .index; }

@test "del --recurse removes a key and the keys below it in one change" {
	local since
	since=$(index env/pr-12/a)
	raftctl del --recurse env/pr-1
	[ "$(raftctl ls | xargs)" = 'env/pr-1.bak env/pr-12/a' ]
	answer GET "/v1/changes/?since=$since" 200 |
	    jq -e 'length == 3 and (map(.ModifyIndex) | unique | length == 1)'
	raftctl put $'\xff/a' v
	raftctl del --recurse $'\xff'
	raftctl del --recurse env
	[ -z "$(raftctl ls)" ]
}

@test "del fails if a name matches only as a part of other keys" {
	run -1 raftctl del --recurse env/pr-
	[[ $output == *"other keys begin with that text"* ]]
	run -1 raftctl del env/
	[[ $output == *"add --recurse"* ]]
	run -1 raftctl del 'env/*'
	[[ $output == *"not a wildcard"* ]]
	run -1 raftctl del --recurse 'env/*'
	run -1 raftctl ls 'env/*'
	[ "$(raftctl ls | wc -l)" = 5 ]
}

@test "del accepts missing keys, and keys that end with a slash or an asterisk" {
	raftctl del --recurse missing
	raftctl del --recurse env/pr-/
	raftctl put env/ v
	raftctl put 'env/*' v
	raftctl del env/ 'env/*' missing/ 'missing*' env/pr-
	[ "$(raftctl ls | wc -l)" = 5 ]
}

@test "Consul's route still deletes every key with the prefix" {
	answer DELETE '/v1/kv/env/pr-1?recurse' 200
	[ -z "$(raftctl ls)" ]
}

@test "a transaction that is repeated with its Idempotency-Key is applied once" {
	local delete=(-H 'Idempotency-Key: 1' -d '[{"KV":{"Verb":"delete","Key":"env/pr-1"}}]')
	answer PUT /v1/txn 200 "${delete[@]}"
	raftctl put env/pr-1 again
	answer PUT /v1/txn 200 "${delete[@]}"
	[ "$(raftctl get env/pr-1)" = again ]
}

@test "del -x refuses a held lock, and --recurse leaves a lock with a longer name" {
	dlock --store "$RAFTD_STORE" --ttl 10m job2 sh -c 'touch held; exec sleep 1000' 3>&- &
	started $!
	wait_for 60 test -e held
	run -1 raftctl del dlock/job2 -x "$(index dlock/job2)"
	[[ $output == *"holds its lock"* ]]
	raftctl put dlock/job v
	raftctl del --recurse dlock/job
	run -75 dlock --store "$RAFTD_STORE" -n job2 true
	raftctl put k v --ttl 1h
	raftctl del k -x "$(index k)"
}
