# Clusters of raftd: forming a cluster, serving from any node, and adding and removing members.
# shellcheck disable=SC2030,SC2031,SC2317 # each test is a subshell; what wait_for calls
bats_require_minimum_version 1.5.0

load lib/raftd

setup() { raftd_setup; }
teardown() { raftd_teardown; }

# bats test_tags=quick
@test "nodes that know one address form one cluster, and each node serves all requests" {
	start_cluster 3
	for n in a b c; do
		[ "$(answer_of "$n" PUT "/v1/kv/from-$n" 200 -d "$n")" = true ]
	done
	for n in a b c; do
		[ "$(answer_of "$n" GET '/v1/kv/?keys' 200)" = '["from-a","from-b","from-c"]' ]
		[ "$(answer_of "$n" GET '/v1/status/leader' 200)" = \
		    "\"$(address_of "$(leader)")\"" ]
		[ "$(answer_of "$n" GET '/v1/status/peers' 200 | jq length)" = 3 ]
		[ "$(answer_of "$n" GET '/v1/status/raft' 200 | jq -r .Cluster)" = \
		    "$(answer_of a GET '/v1/status/raft' 200 | jq -r .Cluster)" ]
	done
}

@test "nodes that are all given the same addresses form one cluster" {
	# Unix sockets are used because their addresses are known before the nodes start.
	for n in a b c; do
		start_node "$n" --bootstrap-expect 3 --listen "unix:$n.sock" --join unix:a.sock \
		    --join unix:b.sock --join unix:c.sock
	done
	wait_for 60 has_leader unix:a.sock
	run -0 curl -sS --unix-socket b.sock http://x/v1/status/peers
	[ "$(jq length <<<"$output")" = 3 ]
}

@test "with fewer nodes than expected, the nodes wait, report why, and serve nothing" {
	start_node a --bootstrap-expect 3
	[ "$(answer_of a GET /v1/kv/k 500)" = 'No cluster leader' ]
	[ "$(answer_of a GET /v1/status/leader 200)" = '""' ]
	answer_of a GET /readyz 503
	answer_of a GET /healthz 200
	start_node b --bootstrap-expect 3 --join "$(address_of a)"
	says() { [[ "$(status_of "$1" .Why)" == "$2"* ]]; }
	# The node with the lower id, which is random, creates the cluster once the nodes have met.
	have_met() {
		read -r first second <<<"$second $first"
		says "$first" 'waiting for 1 more of 3 nodes to create a cluster'
	}
	first=a second=b
	wait_for 60 have_met
	wait_for 60 says "$second" "waiting for $(address_of "$first") to add this node"
	[ "$(status_of a .State)" = waiting ]
}

@test "a node joins a cluster through any member, and becomes a voter" {
	start_cluster 3
	for n in a b c; do
		[ "$n" = "$(leader)" ] || break
	done
	start_node d --join "$(address_of "$n")"
	votes() { [ "$(status_of d '.Members | map(select(.Voter)) | length')" = 4 ]; }
	wait_for 60 votes
	answer_of a PUT /v1/kv/k 200 -d v
	[ "$(answer_of d GET '/v1/kv/k?raw' 200)" = v ]
}

# bats test_tags=quick
@test "after kill -9 of the leader the other nodes continue, and it rejoins" {
	start_cluster 3
	old=$(leader)
	answer_of "$old" PUT /v1/kv/before 200 -d x
	kill_node "$old"
	for n in a b c; do
		[ "$n" = "$old" ] || break
	done
	# A request sent in the meantime waits for the election.
	[ "$(answer_of "$n" PUT /v1/kv/after 200 -d x)" = true ]
	start_node "$old"
	holds() { [ "$(answer_of "$old" GET '/v1/kv/?keys&stale' 200)" = '["after","before"]' ]; }
	wait_for 60 holds
}

@test "a node that restarts on another port is reached at its new address" {
	start_cluster 3
	for n in a b c; do
		[ "$n" = "$(leader)" ] || break
	done
	was=$(address_of "$n")
	stop_node "$n"
	start_node "$n"
	[ "$(address_of "$n")" != "$was" ]
	knows() {
		[ "$(status_of "$(leader)" ".Members[] | select(.Name == \"$n\") | .Address")" = \
		    "$(address_of "$n")" ]
	}
	wait_for 60 knows
	[ "$(answer_of "$n" PUT /v1/kv/k 200 -d v)" = true ]
}

@test "a cluster whose nodes all restart on new ports recovers with one --join address" {
	start_cluster 3
	answer_of a PUT /v1/kv/k 200 -d v
	for n in a b c; do
		stop_node "$n"
	done
	start_node a
	for n in b c; do
		start_node "$n" --join "$(address_of a)"
	done
	[ "$(answer_of c GET '/v1/kv/k?raw' 200)" = v ]
}

@test "a leader that is stopped transfers leadership before it exits" {
	start_cluster 3
	old=$(leader)
	for n in a b c; do
		[ "$n" = "$old" ] || break
	done
	stop_node "$old"
	wait_for 60 has_leader "$(address_of "$n")"
	grep -q 'msg=stopping' "log.$old"
	# The term has risen by exactly one, as it does in a leadership transfer.
	[ "$(status_of "$n" '.Term | tonumber')" = \
	    "$(($(sed -n 's/.*term=\([0-9]*\).*/\1/p' "log.$old" | head -n 1) + 1))" ]
}

@test "leadership can be transferred, and the leader can be removed" {
	start_cluster 3
	old=$(leader)
	for n in a b c; do
		[ "$n" = "$old" ] || break
	done
	[ "$(answer_of "$n" PUT "/v1/operator/raft/transfer-leader?id=$n" 200)" = \
	    '{"Success":true}' ]
	leads() { [ "$(leader)" = "$1" ]; }
	wait_for 60 leads "$n"
	answer_of "$old" DELETE "/v1/operator/raft/peer?id=$(status_of "$n" .ID)" 200
	left() { [ "$(status_of "$old" '.Members | length')" = 2 ]; }
	wait_for 60 left
	# A write that is forwarded to the leader while it steps down has an unknown outcome.
	has_new_leader() { [[ $(status_of "$old" .LeaderName) == [!$n] ]]; }
	wait_for 60 has_new_leader
	[ "$(answer_of "$old" PUT /v1/kv/k 200 -d v)" = true ]
	knows() { [ "$(status_of "$n" .Why)" = 'this node was removed from the cluster' ] ||
	    [ "$(status_of "$n" .State)" = follower ]; }
	wait_for 60 knows
	wait_for 60 grep 'this node was removed' "log.$n"
}

@test "a node whose disk was wiped rejoins and replaces its old entry in the member list" {
	start_cluster 3
	for n in a b c; do
		[ "$n" = "$(leader)" ] || break
	done
	answer_of a PUT /v1/kv/k 200 -d v
	address=$(address_of "$n")
	kill_node "$n"
	rm -r "$n"
	start_node "$n" --listen "$address" --join "$(address_of "$(leader)")"
	whole() {
		[ "$(status_of "$(leader)" '.Members | map(select(.Voter)) | length')" = 3 ] &&
		    [ "$(status_of "$(leader)" '.Members | length')" = 3 ]
	}
	wait_for 60 whole
	[ "$(answer_of "$n" GET '/v1/kv/k?raw' 200)" = v ]
	run ! grep 'was removed' "log.$n"
}

@test "a node of another cluster is refused with the reason, and exits 78" {
	start_node a
	start_node b
	stop_node b
	run -78 raftd --data b --listen 127.0.0.1:0 --join "$(address_of a)"
	[[ "$output" == *"that node belongs to another cluster"* ]]
}

@test "without a majority the status names the missing members" {
	start_cluster 3
	answer_of a GET '/v1/kv/?keys' 200
	for n in b c; do
		kill_node "$n"
	done
	says() {
		[[ "$(status_of a .Why)" == \
		    '1 of 3 voters reachable, need 2; '*'connection refused'* ]]
	}
	wait_for 60 says
	[ "$(answer_of a GET '/v1/kv/?keys&stale' 200)" = '[]' ]
	[ "$(answer_of a PUT /v1/kv/k 500 -d v)" = 'No cluster leader' ]
	grep -qi '^X-Raftd-Outcome: none' head
}

@test "without a leader the catalog and member requests fail, as in Consul" {
	start_cluster 3
	answer_of a GET /v1/catalog/nodes 200
	[ "$(header X-Consul-KnownLeader)" = true ]
	kill_node b
	kill_node c
	wait_for 60 lacks_leader a
	local path
	for path in /v1/catalog/nodes /v1/operator/raft/configuration; do
		[ "$(answer_of a GET "$path" 500)" = "No cluster leader" ]
		[ "$(header X-Consul-KnownLeader)" = false ]
	done
	answer_of a GET '/v1/catalog/nodes?stale' 200
	[ "$(header X-Consul-KnownLeader)" = false ]
}
lacks_leader() { [ "$(status_of "$1" .Leader)" = "" ]; }

# lose_majority: stops the followers and sends a write and a read to the leader.  Fails if the
# leader has stepped down before the write arrived, as it may on a busy machine.
lose_majority() {
	local name
	for name in a b c; do wake "${pid_of[$name]}"; done
	leads=$(leader) || return
	for name in a b c; do [ "$name" = "$leads" ] || kill -STOP "${pid_of[$name]}"; done
	curl -s -m 60 -X PUT -d 5 "http://${address[$leads]}/v1/kv/x" >written 3>&- &
	curl -s -m 60 "http://${address[$leads]}/v1/kv/x" >answer 3>&- &
	wait_for 60 lacks_leader "$leads" || return
	# The second request begins after the time limit of the first two has passed.
	answer_of "$leads" GET /v1/kv/y 500 && answer_of "$leads" GET /v1/kv/y 500 &&
	    [ "$(<written)" != "No cluster leader" ]
}

@test "pending requests fail promptly when the cluster loses its majority" {
	local leads
	start_cluster 3
	wait_for 120 lose_majority
	[ "$(<written)" = "The request may or may not have taken effect" ]
	[ "$(<answer)" = "No cluster leader" ]
}

@test "an invalid address or name is a usage error" {
	run -64 raftd --data a --listen 127.0.0.1:0 --name "$(printf 'two\nlines')"
	run -64 raftd --data a --listen 127.0.0.1:0 --advertise 'a b:1'
	run -64 raftd --data a --listen 127.0.0.1:0 --bootstrap-expect 17
	run ! raftd --data a --listen 127.0.0.1:0 --join nowhere
	[[ "$output" == *"'nowhere' is not HOST:PORT"* ]]
}

@test "PUT /v1/operator/raft/join makes a waiting new node join the given cluster" {
	start_node a
	start_node b --bootstrap-expect 5
	answer_of b PUT "/v1/operator/raft/join?address=$(address_of a)" 200
	votes() { [ "$(status_of b '.Members | map(select(.Voter)) | length')" = 2 ]; }
	wait_for 60 votes
	answer_of b PUT "/v1/operator/raft/join?address=$(address_of a)" 409 |
	    grep -q '^this node belongs to a cluster already'
}

@test "junk and unknown peers on the node port change nothing" {
	start_node a
	answer_of a GET /v1/raft/link 400
	[ "$(answer_of a GET /v1/raft/link 409 -H 'Connection: Upgrade' -H 'Upgrade: raftd/1' \
	    -H 'X-Raftd-Cluster: 00000000000000ff' -H 'X-Raftd-From: 0000000000000001' \
	    -H 'X-Raftd-Address: 127.0.0.1:1' -H 'X-Raftd-Name: x' -H 'X-Raftd-Expect: 0')" = \
	    'the node belongs to another cluster' ]
	answer_of a PUT /v1/kv/k 200 -d v
}

@test "a joining node that cannot create its log reports the error and exits" {
	start_node a
	start_node b --bootstrap-expect 5
	touch b/log
	answer_of b PUT "/v1/operator/raft/join?address=$(address_of a)" 200
	wait_for 60 gone "${pid_of[b]}"
	run wait "${pid_of[b]}"
	[ "$status" -ge 64 ] && [ "$status" -lt 79 ] || false
	grep -q 'the node is stopping after a fatal error' log.b
	forget_node "${pid_of[b]}"
	answer_of a PUT /v1/kv/k 200 -d v
}

# header_of NAME HEADER [CURL-ARGUMENT...]: prints a header of a reply from this node.
header_of() { curl -sS -m 60 -D - -o /dev/null "http://${address[$1]}/v1/status/leader" "${@:3}" |
    sed -n "s/^$2: *//Ip" | tr -d '\r'; }

@test "each reply names its cluster, and a request for another cluster is refused" {
	local id
	start_cluster 3
	start_node d --bootstrap-expect 2
	id=$(status_of a .Cluster)
	for n in a b c; do
		[ "$(header_of "$n" X-Raftd-Cluster)" = "$id" ]
		answer_of "$n" PUT /v1/kv/k 200 -d v -H "X-Raftd-Cluster: $id"
	done
	[ "$(header_of d X-Raftd-Cluster)" = none ]
	answer_of a GET /nowhere 404
	[ "$(header X-Raftd-Cluster)" = "$id" ]
	answer_of a PUT /v1/kv/other 421 -d v -H 'X-Raftd-Cluster: 0123456789abcdef'
	[ "$(header X-Raftd-Outcome)" = none ]
	answer_of a GET /v1/kv/other 404
}

@test "a wiped node that restarts without --join creates a new store and refuses its old peers" {
	start_cluster 3
	[ "$(cat log.? | grep -c 'a new store begins')" = 1 ]
	stop_node b
	start_node b --listen "${address[b]}"
	[ "$(cat log.? | grep -c 'a new store begins')" = 1 ]
	kill_node b
	rm -r b
	start_node b --listen "${address[b]}"
	grep "a new store begins in 'b'" log.b
	wait_for 60 grep 'a node of another cluster was refused' log.b
	[ "$(status_of b .Refused.Cluster)" = "$(status_of a .Cluster)" ]
	says() { [[ $(status_of a .Members) == *"a node of another cluster replies there"* ]]; }
	wait_for 60 says
}

@test "a node cannot join a cluster that has a different --cluster name" {
	start_cluster 3
	for n in a b c; do
		[ -z "$(header_of "$n" X-Raftd-Cluster-Name)" ]
		stop_node "$n"
		start_node "$n" --listen "${address[$n]}" --cluster prod
		wait_for 60 has_leader "${address[$n]}"
		[ "$(header_of "$n" X-Raftd-Cluster-Name)" = prod ]
	done
	answer_of a PUT /v1/kv/k 200 -d v -H 'X-Raftd-Cluster: prod'
	answer_of a PUT /v1/kv/k 421 -d v -H 'X-Raftd-Cluster: test'
	start_node d --join "${address[a]}" --cluster test
	refused() { [[ $(status_of d .Why) == *"its cluster is called 'prod', not 'test'" ]]; }
	wait_for 60 refused
	grep -q 'was refused.*cluster_name=test' log.a
	stop_node c
	start_node c --listen "${address[c]}" --cluster test
	refused() { [[ $(status_of a .Members) == *"its cluster is called 'test', not 'prod'"* ]]; }
	wait_for 60 refused
	[ "$(status_of a '.Members | length')" = 3 ]
	run -64 raftd --cluster 'a b' --check
	run -64 raftd --cluster 0123456789abcdef --check
}
