# raftd with copied data directories: an old copy does not vote until it has caught up, and a copy
# cannot run as a second node beside the original.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/raftd

setup() { raftd_setup; }
teardown() { raftd_teardown; }

# again NAME...: restarts these nodes at their previous addresses.
again() {
	local name
	for name in "$@"; do start_node "$name" --listen "$(address_of "$name")" || return; done
}
# votes NAME [COUNT]: succeeds if NAME has links to COUNT voters (default 3), counting itself.
votes() {
	local up='.Members | map(select(.Voter and .Link == "up")) | length'
	[ "$(status_of "$1" "$up")" = "${2-3}" ]
}
is_whole() { [ "$(status_of "$1" .Applied)" = "$(status_of "$(leader)" .Commit)" ]; }

@test "a copy of a running node's directory is refused, and both sides report it" {
	start_cluster 3
	answer_of a PUT /v1/kv/k 200 -d v
	wait_for 60 votes "$(leader)"
	local n
	for n in a b c; do [ "$n" = "$(leader)" ] || break; done
	cp -r "$n" copy
	run -78 raftd --data copy --listen 127.0.0.1:0
	[[ $output == *"another process with the identity of this node"*"empty 'copy'"* ]]
	grep -q "a copied directory cannot be used as a second node" log.?
	answer_of a PUT /v1/kv/k 200 -d v2
	wait_for 60 votes "$(leader)"
	[ "$(status_of "$(leader)" ".Members[] | select(.Name == \"$n\").Address")" = \
	    "$(address_of "$n")" ]
}

@test "a node whose directory was moved by copying votes again once it has caught up" {
	start_cluster 3
	answer_of a PUT /v1/kv/k 200 -d v
	stop_node c
	cp -r c moved
	rm -r c
	mv moved c
	start_node c
	grep -q 'the data directory is a copy' log.c
	sure() { grep -q 'directory has every entry that this node acknowledged' log.c; }
	wait_for 60 sure
	wait_for 60 votes "$(leader)"
	stop_node c
	: >log.c
	again c
	run ! grep -q 'is a copy' log.c
}

@test "acknowledged writes survive when a node restarts from an old copy of its directory" {
	start_cluster 3
	answer_of a PUT /v1/kv/before 200 -d v
	wait_for 60 is_whole c
	stop_node c
	cp -r c old
	again c
	wait_for 60 is_whole c
	kill_node b
	answer_of c PUT /v1/kv/order-42 200 -d paid
	kill_node a
	kill_node c
	rm -r c
	mv old c
	again b c
	says() { [[ $(status_of c .Why) == *'may be an old copy'*'connection refused'* ]]; }
	wait_for 60 says
	answer_of b GET '/v1/kv/order-42' 500
	answer_of c GET '/v1/kv/order-42' 500
	again a
	wait_for 60 has_leader "$(address_of c)"
	[ "$(answer_of c GET '/v1/kv/order-42?raw' 200)" = paid ]
	wait_for 60 votes "$(leader)"
}

@test "other members detect a directory that was rolled back in place, and tell the node" {
	start_cluster 3
	answer_of a PUT /v1/kv/before 200 -d v
	wait_for 60 is_whole c
	stop_node c
	cp -r c old
	again c
	answer_of a PUT /v1/kv/after 200 -d v
	wait_for 60 is_whole c
	stop_node c
	# Restore in place, so that the node cannot detect that the files are a copy.
	find c -type f -delete
	cp -r old/. c/
	again c
	told() { grep -q 'another member has seen a newer state of this node' log.c; }
	wait_for 60 told
	wait_for 60 votes "$(leader)"
	wait_for 60 is_whole c
	run ! grep -q 'the data directory is a copy' log.c
}

@test "a cluster whose directories are all copies resumes when all nodes are up" {
	start_cluster 3
	answer_of b PUT /v1/kv/k 200 -d v
	local n
	for n in a b c; do
		stop_node $n
		cp -r $n copy
		rm -r $n
		mv copy $n
	done
	again a b c
	wait_for 60 has_leader "$(address_of a)"
	[ "$(answer_of b GET '/v1/kv/k?raw' 200)" = v ]
	wait_for 60 votes "$(leader)"
}

@test "a data directory copied before the cluster was formed starts as a separate node" {
	start_node a --bootstrap-expect 2
	stop_node a
	cp -r a b
	start_node a --bootstrap-expect 2
	start_node b --bootstrap-expect 2 --join "$(address_of a)"
	wait_for 60 has_leader "$(address_of a)"
	[ "$(status_of a '.Members | length')" = 2 ]
}

@test "a node restored from a copy made before the cluster grew rejoins and gets the new data" {
	start_node a
	answer_of a PUT /v1/kv/k 200 -d old
	stop_node a
	cp -r a copy
	again a
	start_node b --join "$(address_of a)"
	wait_for 60 votes a 2
	answer_of a PUT /v1/kv/k 200 -d new
	stop_node a
	rm -r a
	mv copy a
	again a
	wait_for 60 votes a 2
	[ "$(answer_of a GET '/v1/kv/k?raw' 200)" = new ]
}

@test "a node restored from a copy with an outdated member list waits and reports why" {
	start_cluster 3
	wait_for 60 votes b
	stop_node b
	cp -r b old
	again b
	raftctl --store "http://$(address_of a)" member rm c --timeout 60s
	answer_of a PUT /v1/kv/k 200 -d v
	kill_node a
	kill_node b
	rm -r b
	mv old b
	again a
	start_node b --listen "$(address_of b)" --election-timeout 1m
	waits() { [[ $(status_of b .Why) == *'members that the copy does not name'* ]]; }
	wait_for 60 waits
	answer_of a GET /v1/kv/k 500

	stop_node b
	again b
	wait_for 60 has_leader "$(address_of b)"
	[ "$(answer_of b GET '/v1/kv/k?raw' 200)" = v ]
}
