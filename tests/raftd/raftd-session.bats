# raftd: sessions, locks, transactions and the status endpoints.
bats_require_minimum_version 1.5.0

load lib/raftd

setup() {
	raftd_setup
}

teardown() {
	raftd_teardown
}

# session [JSON]: creates a session with these settings, and prints its id.
session() {
	answer PUT /v1/session/create 200 -d "${1-}" | jq -r .ID
}

# bats test_tags=quick
@test "a session has the given settings, and defaults for the rest" {
	start_raftd --name n1
	id=$(session)
	[[ $id =~ ^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$ ]]
	[ "$(answer GET "/v1/session/info/$id" 200 |
	    jq -c '.[0] | [.ID, .Name, .Node, .LockDelay, .Behavior, .TTL, .NodeChecks]')" = \
	    "[\"$id\",\"\",\"n1\",15000000000,\"release\",\"\",[\"serfHealth\"]]" ]
	id=$(session '{"name":"x","ttl":"15s","behavior":"delete","lockdelay":"1s","checks":[]}')
	[ "$(answer GET "/v1/session/info/$id" 200 |
	    jq -c '.[0] | [.Name, .LockDelay, .Behavior, .TTL]')" = \
	    '["x",1000000000,"delete","15s"]' ]
	[ "$(answer GET /v1/session/list 200 | jq length)" = 2 ]
	[ "$(answer GET /v1/session/node/n1 200 | jq length)" = 2 ]
	[ "$(answer PUT "/v1/session/renew/$id" 200 | jq -r '.[0].ID')" = "$id" ]
	[ "$(answer PUT "/v1/session/destroy/$id" 200)" = true ]
	[ "$(answer PUT "/v1/session/destroy/$id" 200)" = true ]
	[ "$(answer GET "/v1/session/info/$id" 200)" = "[]" ]
	[ "$(answer PUT "/v1/session/renew/$id" 404)" = "Session id '$id' not found" ]
}

@test "invalid session requests are refused with Consul's messages" {
	start_raftd
	[ "$(answer PUT /v1/session/create 500 -d '{"TTL":"1s"}')" = \
	    "Invalid Session TTL '1000000000', must be between [10s=24h0m0s]" ]
	[ "$(answer PUT /v1/session/create 500 -d '{"Behavior":"x"}')" = \
	    "Invalid Behavior setting 'x'" ]
	[[ $(answer PUT /v1/session/create 400 -d '{') == "Request decode failed: "* ]]
	[ "$(answer PUT /v1/session/destroy/ 400)" = "Missing session" ]
	answer POST /v1/session/create 405
}

# bats test_tags=quick
@test "a lock has one holder and an increasing fencing token, and ends with its session" {
	start_raftd
	a=$(session '{"LockDelay":"0s"}')
	b=$(session '{"LockDelay":"0s"}')
	[ "$(answer PUT "/v1/kv/l?acquire=$a" 200 -d a)" = true ]
	first=$(header X-Raftd-Fence)
	[ "$(answer PUT "/v1/kv/l?acquire=$b" 200 -d b)" = false ]
	[ "$(answer PUT "/v1/kv/l?acquire=$a" 200 -d again)" = true ]
	[ "$(header X-Raftd-Fence)" = "$first" ]
	[ "$(answer GET /v1/kv/l 200 | jq -c '.[0] | [.LockIndex, .Session, .Fence]')" = \
	    "[1,\"$a\",$first]" ]
	[ "$(answer PUT "/v1/kv/l?release=$b" 200)" = false ]
	answer PUT "/v1/session/destroy/$a" 200
	[ "$(answer GET /v1/kv/l 200 | jq -r '.[0].Session')" = null ]
	[ "$(answer PUT "/v1/kv/l?acquire=$b" 200)" = true ]
	second=$(header X-Raftd-Fence)
	[ "$second" -gt "$first" ]
	answer DELETE /v1/kv/l 200
	[ "$(answer PUT "/v1/kv/l?acquire=$b" 200)" = true ]
	[ "$(header X-Raftd-Fence)" -gt "$second" ]
	[ "$(answer PUT "/v1/kv/l?acquire=$a" 500)" = "invalid session \"$a\"" ]
}

@test "the lock-delay after the end of a session is enforced across a restart" {
	start_raftd --data d
	a=$(session '{"LockDelay":"60s"}')
	b=$(session)
	answer PUT "/v1/kv/l?acquire=$a" 200
	answer PUT "/v1/session/destroy/$a" 200
	[ "$(answer PUT "/v1/kv/l?acquire=$b" 200)" = false ]
	kill -9 "$raftd"
	wait "$raftd" || :
	start_raftd --data d
	[ "$(answer PUT "/v1/kv/l?acquire=$b" 200)" = false ]
	[ "$(answer PUT "/v1/kv/other?acquire=$b" 200)" = true ]
}

@test "a session that is not renewed expires at its TTL, and wakes a blocking query" {
	start_raftd --session-ttl-min 100ms
	scenario() {
		a=$(session "{\"TTL\":\"$limit\",\"Behavior\":\"delete\",\"LockDelay\":\"0s\"}")
		http PUT "/v1/kv/l?acquire=$a" -d v
		http GET /v1/kv/l
	}
	with_enough_time 1500 scenario grep -qx 200 status
	index=$(header X-Consul-Index)
	answer GET "/v1/kv/l?index=$index&wait=60s" 404
	[ "$(answer GET /v1/session/list 200)" = "[]" ]
}

# bats test_tags=quick
@test "a transaction is atomic" {
	start_raftd
	got=$(answer PUT /v1/txn 200 -d '[{"KV":{"Verb":"set","Key":"a","Value":"dg=="}},
	    {"KV":{"Verb":"get","Key":"a"}}]')
	[ "$(jq -c '[.Results[].KV.Value]' <<<"$got")" = '[null,"dg=="]' ]
	got=$(answer PUT /v1/txn 409 -d '[{"KV":{"Verb":"set","Key":"b","Value":""}},
	    {"KV":{"Verb":"cas","Key":"a","Value":"","Index":1}},{"KV":{"Verb":"get","Key":"z"}}]')
	[ "$(jq -c '[.Results, .Errors[].OpIndex]' <<<"$got")" = '[null,1,2]' ]
	[ "$(jq -r '.Errors[].What' <<<"$got")" = \
	    'failed to set key "a", index is stale'$'\n'"key \"z\" doesn't exist" ]
	answer GET /v1/kv/b 404
	[[ $(answer PUT /v1/txn 409 -d '[{"KV":{"Verb":"bad","Key":"a"}}]') == \
	    *'unknown KV verb \"bad\"'* ]]
	[[ $(answer PUT /v1/txn 400 -d 'x') == "Failed to parse body: "* ]]
	many=$(jq -nc '[range(129) | {KV: {Verb: "get-or-empty", Key: "a"}}]')
	[ "$(answer PUT /v1/txn 413 -d "$many")" = \
	    "Transaction contains too many operations (129 > 128)" ]
	answer PUT /v1/txn 200 -d '[{"KV":{"Verb":"get","Key":"a"}}]'
	[ "$(header X-Consul-KnownLeader)" = true ]
}

@test "a transaction that only reads is not logged" {
	start_raftd
	last() { answer GET /v1/operator/raft/configuration 200 | jq '.Servers[0].LastIndex'; }
	before=$(last)
	answer PUT /v1/txn 200 -d '[{"KV":{"Verb":"get-or-empty","Key":"a"}}]'
	[ "$(last)" = "$before" ]
	answer PUT /v1/kv/a 200 -d v
	[ "$(last)" -gt "$before" ]
}

@test "the status, operator, agent and catalog endpoints describe the single node" {
	start_raftd --name n1
	at=${url#http://}
	[ "$(answer GET /v1/status/leader 200)" = "\"$at\"" ]
	[ "$(answer GET /v1/status/peers 200)" = "[\"$at\"]" ]
	[ "$(answer GET /v1/operator/raft/configuration 200 |
	    jq -c '.Servers[0] | [.Node, .Address, .Leader, .Voter]')" = \
	    "[\"n1\",\"$at\",true,true]" ]
	[ "$(answer GET /v1/operator/autopilot/health 200 |
	    jq -c '[.Healthy, .FailureTolerance]')" = '[true,0]' ]
	[ "$(answer GET /v1/agent/self 200 | jq -c '.Config | [.NodeName, .SessionTTLMin]')" = \
	    '["n1",10000000000]' ]
	[ "$(answer GET /v1/agent/members 200 | jq -r '.[0].Name')" = n1 ]
	[ "$(answer GET /v1/catalog/nodes 200 | jq -r '.[0].Node')" = n1 ]
	[ "$(answer GET /v1/catalog/datacenters 200)" = '["dc1"]' ]
	[[ $(answer GET /v1/health/service/x 404) == *"not services"*"see raftd(8)" ]]
	[ "$(answer GET '/v1/agent/members?wan=1' 200 | jq -r '.[0].Name')" = n1.dc1 ]
	answer GET /v1/agent/metrics 200 |
	    jq -e '.Gauges[] | select(.Name == "consul.runtime.alloc_bytes")' >/dev/null
	answer PUT /v1/operator/raft/transfer-leader 404
	answer DELETE /v1/operator/raft/peer 400
}

@test "a blocking query of /v1/catalog/nodes returns the same nodes when its wait time ends" {
	start_raftd --name n1
	local index
	answer GET /v1/catalog/nodes 200 >before
	index=$(header X-Consul-Index)
	answer GET "/v1/catalog/nodes?index=$index&wait=10ms" 200 >after
	[ "$(header X-Consul-Index)" = "$index" ]
	[ "$(jq -r '.[].Node' after)" = n1 ]
	cmp before after
}

@test "/v1/catalog/nodes filters nodes by the node-meta parameter" {
	start_raftd --name n1
	[ "$(answer GET /v1/catalog/nodes 200 | jq -c '.[0].TaggedAddresses | [.lan, .wan]')" = \
	    '["127.0.0.1","127.0.0.1"]' ]
	[ "$(answer GET '/v1/catalog/nodes?node-meta=a:b' 200)" = '[]' ]
}

@test "a session cannot depend on a health check that does not exist" {
	start_raftd
	local body
	for body in '{"Checks":["nope"]}' '{"NodeChecks":["serfHealth","nope"]}' \
	    '{"ServiceChecks":[{"ID":"nope"}]}'; do
		[ "$(answer PUT /v1/session/create 500 -d "$body")" = \
		    "Missing check 'nope' registration" ]
	done
	answer PUT /v1/session/create 200 -d '{"Checks":["serfHealth"]}'
}

@test "metrics are in Prometheus format; healthz and readyz reply ok" {
	start_raftd
	answer PUT /v1/kv/a 200 -d v
	answer GET /metrics 200 >metrics
	grep -q '^# TYPE raftd_waiting_watches gauge$' metrics
	# Each metric follows its TYPE line, and no series appears twice.
	awk '/^# TYPE/ { type[$3] = 1; next } /^#/ { next }
	    { name = $1; sub(/{.*/, "", name); sub(/_(bucket|sum|count)$/, "", name) }
	    !(name in type) { print "no type:", $1; bad = 1 }
	    seen[$1]++ { print "twice:", $1; bad = 1 }
	    END { exit bad }' metrics
	answer GET /healthz 200
	answer GET /readyz 200
	answer GET /v1/agent/metrics 200 | jq -e .Gauges >/dev/null
}

@test "a session created by Patroni lasts twice its TTL, unlike other clients' sessions" {
	start_raftd
	for client in 'Patroni/3.0.2 Python/3.11.2 Linux=48' 'Go-http-client/1.1=24' =24; do
		answer PUT /v1/session/create 200 -A "${client%=*}" -d '{"TTL":"24h0m0s"}'
		answer PUT "/v1/session/renew/$(jq -r .ID body)" 200
		[ "$(jq '.[0].LeftMs / 3600000 | round' body)" = "${client#*=}" ]
		[ "$(jq -r '.[0].TTL' body)" = 24h0m0s ]
	done
}
