# raftctl: every write without --ttl makes its key permanent.
bats_require_minimum_version 1.5.0

load lib/raftd

setup() {
	raftd_setup
	start_raftd
}
teardown() { raftd_teardown; }

index() { raftctl get "$1" --json | jq -r .index; }
expire_sessions() { raftctl session ls | xargs -rn1 raftctl session destroy; }
set_op() {
	printf '{"KV":{"Verb":"set","Key":"%s","Value":"%s"}}' "$1" "$(printf %s "$2" | base64)"
}

@test "put, cas, txn and import remove a time to live" {
	local key
	for key in put cas $'cas\xff' set txn-cas import; do raftctl put "$key" old --ttl 1h; done
	raftctl put put new
	raftctl cas cas "$(index cas)" new
	raftctl cas $'cas\xff' "$(index $'cas\xff')" new
	raftctl txn <<<"[$(set_op set first), $(set_op set new),
	    {\"KV\":{\"Verb\":\"cas\",\"Key\":\"txn-cas\",\"Value\":\"bmV3\",
	    \"Index\":$(index txn-cas)}}]"
	raftctl import <<<'{"key":"import","value":"new"}'
	expire_sessions
	[ "$(raftctl export | jq -r .value | xargs)" = 'new new new new new new' ]
}

@test "a write that fails keeps the time to live" {
	raftctl put k old --ttl 1h
	run -1 raftctl cas k 1 new
	run -1 raftctl txn <<<"[$(set_op k new), {\"KV\":{\"Verb\":\"get\",\"Key\":\"missing\"}}]"
	[ "$(jq .operation <<<"$output")" = 1 ]
	expire_sessions
	run -1 raftctl get k
}

@test "txn prints one result for a key that it makes permanent, with the key's new index" {
	raftctl put k same --ttl 1h
	run -0 raftctl txn <<<"[$(set_op k same)]"
	[ "$(jq -r '"\(.index) \(.session)"' <<<"$output")" = "$(index k) null" ]
	raftctl put k old --ttl 1h
	raftctl txn <<<"[{\"KV\":{\"Verb\":\"delete\",\"Key\":\"k\"}}, $(set_op k new)]"
	expire_sessions
	[ "$(raftctl get k)" = new ]
}

@test "a write leaves the lock of a client's own session" {
	local id
	id=$(raftctl session create --ttl 1h --behavior delete)
	answer PUT "/v1/kv/k?acquire=$id" 200 -d 1
	raftctl put k 2
	raftctl cas k "$(index k)" 3
	raftctl txn <<<"[$(set_op k 4)]"
	[ "$(raftctl get k --json | jq -r '"\(.value) \(.session)"')" = "4 $id" ]
}

@test "a write that races with put --ttl never leaves its value with a time to live" {
	local i other
	for i in $(seq 40); do
		raftctl put "put/$i" expiring --ttl 1h 3>&- &
		other=$!
		raftctl put "put/$i" permanent
		wait "$other"
		raftctl put "txn/$i" expiring --ttl 1h 3>&- &
		other=$!
		raftctl txn <<<"[$(set_op "txn/$i" permanent)]"
		wait "$other"
	done
	raftctl export | jq -se 'all((.value == "expiring") == (.temporary == true))'
}

@test "txn refuses a delete-tree with an empty key" {
	raftctl put k v
	run -65 raftctl txn <<<'[{"KV":{"Verb":"delete-tree","Key":""}}]'
	[ "$(raftctl get k)" = v ]
}
