# raftd refuses a request if ignoring a part of it would change other keys than were meant.
bats_require_minimum_version 1.5.0

load lib/raftd

setup() {
	raftd_setup
	start_raftd
	raftctl put a good
}
teardown() { raftd_teardown; }

@test "a transaction with a field that would be ignored is refused" {
	local fields
	for fields in '"Verb":"delete-tree","Prefix":"env/"' '"Verb":"delete-tree"' \
	    '"Verb":"set","Key":"a","Vaule":"eA=="' '"Verb":"set","Key":"a","TTL":"10s"' \
	    '"Verb":"set","Key":"a","Index":1' '"Verb":"delete","Key":"a","Index":1' \
	    '"Verb":"delete","Key":"a","Namespace":"team"' \
	    '"Verb":"delete","Key":"a","Partition":"team"' '"Verb":"set","Key":"a"},"Index":{'; do
		answer PUT /v1/txn 400 -d "[{\"KV\":{$fields}}]"
	done
	answer PUT '/v1/txn?ttl=10s' 400 -d '[{"KV":{"Verb":"set","Key":"a"}}]'
	[ "$(raftctl get a)" = good ]
}

@test "a transaction may have the empty fields that Consul's Go client sends" {
	answer PUT /v1/txn 200 -d '[{"KV":{"Verb":"delete-tree","Key":"","Value":null,"Flags":0,
	    "Index":0,"Session":"","Namespace":"default"},"Node":null,"Service":null,"Check":null}]'
	[ -z "$(raftctl ls)" ]
}

@test "a request for another namespace, partition or datacenter is refused" {
	answer PUT '/v1/kv/a?ns=team' 400 -d other
	answer DELETE '/v1/kv/a?partition=team' 400
	answer GET /v1/kv/a 400 -H 'X-Consul-Namespace: team'
	answer PUT /v1/session/create 400 -H 'X-Consul-Partition: team'
	answer PUT '/v1/kv/a?datacenter=dc2' 500 -d other
	[ "$(answer GET '/v1/kv/a?raw&ns=default&partition=' 200)" = good ]
}

@test "a request with a filter expression is refused" {
	[[ $(answer GET '/v1/catalog/nodes?filter=Node==none' 400) == *"not support ?filter"* ]]
	answer GET '/v1/agent/members?filter=Name==none' 400
	answer GET '/v1/catalog/nodes?filter=' 200
}
