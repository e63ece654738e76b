# A node serves ?stale reads only after it has caught up with a leader since it started.
# shellcheck disable=SC2317 # callbacks of wait_for
bats_require_minimum_version 1.5.0

load lib/raftd_load

setup() { raftd_setup; }
teardown() {
	end_faults
	raftd_teardown
}

has_value() { [ "$(answer_of "$1" GET '/v1/kv/k?raw&stale' 200)" = "$2" ]; }

@test "a restarted node without a leader refuses stale reads of keys, sessions and snapshots" {
	local name path session readers=()
	start_cluster 3
	answer_of a PUT /v1/kv/k 200 -d v
	session=$(answer_of a PUT /v1/session/create 200 | jq -r .ID)
	for name in a b c; do kill_node "$name"; done
	# The requests must fail in time although no election is due.
	start_node a --listen "${address[a]}" --election-timeout 1m
	# Each request waits for a leader, so they run in parallel.
	read_stale() {
		curl -sS -m 50 -w ' %{http_code}\n' "http://${address[a]}/v1/$1" "${@:2}" \
		    >"reply.${#readers[@]}" 3>&- &
		readers+=("$!")
	}
	for path in 'kv/k?' 'kv/?recurse&' 'kv/?keys&' 'kv/k?index=1&wait=1s&' 'snapshot?' \
	    'changes/?since=0&' 'session/list?' "session/info/$session?" 'session/node/a?'; do
		read_stale "${path}stale"
	done
	read_stale 'txn?stale' -X PUT -d '[{"KV":{"Verb":"get-tree","Key":"k"}}]'
	wait "${readers[@]}"
	[ "$(cat reply.* | sort | uniq -c | xargs)" = '10 No cluster leader 500' ]

	for path in status/raft 'operator/raft/configuration?stale' 'catalog/nodes?stale'; do
		answer_of a GET "/v1/$path" 200
	done
	for name in b c; do start_node "$name" --listen "${address[$name]}"; done
	wait_for 60 has_value a v
}

@test "a node that has caught up serves stale reads without a leader, though it has had no read" {
	local name from
	start_cluster 3
	answer_of a PUT /v1/kv/k 200 -d v
	kill_node c
	start_node c --listen "${address[c]}"
	# The node catches up within the round trips that these writes need.
	for name in $(seq 20); do wait_for 60 answer_of c PUT "/v1/kv/other$name" 200 -d v; done
	from=$(applied a)
	wait_for 60 has_applied c "$from"
	for name in a b; do kill_node "$name"; done
	has_value c v
	answer_of c GET '/v1/snapshot?stale' 200 >kv.snap
	raftctl snapshot verify kv.snap
}

@test "a new node that is still fetching a snapshot does not report keys as missing" {
	local i
	start_proxy a=unix:a.sock b=unix:b.sock
	up a --snapshot-entries 10
	head -c 500000 /dev/urandom >value
	answer_of a PUT /v1/kv/large 200 --data-binary @value
	for i in $(seq 30); do answer_of a PUT /v1/kv/k 200 -d "$i"; done
	has_snapshot() { [ "$(status_of a .Snapshot)" -gt 10 ]; }
	wait_for 60 has_snapshot
	link slow=4000 b up
	up b --join "127.0.0.1:$(link_port a)" --election-timeout 1m
	knows_leader() { [ "$(status_of b .Term)" -gt 0 ]; }
	wait_for 60 knows_leader
	# The request waits for the snapshot, so curl gives up.
	run -28 curl -s -m 1 "http://${address[b]}/v1/kv/k?stale"
	link pass b
	wait_for 60 has_value b 30
}
