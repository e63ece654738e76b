# chordd: nodes that cannot join, and nodes that leave while they have the only copy of a record.
bats_require_minimum_version 1.5.0

load lib/chordd

setup() { chordd_setup; }
teardown() { chordd_teardown; }

fill_ring() { seq "$1" | jq -c '{name: tostring, value: ("x" * 2000)}' | chordctl import; }
has_names() { [ "$(chordctl ls | wc -l)" = "$1" ]; }

# leave_node N: lets the node leave, and waits until it has exited with status 0.
leave_node() {
	chordctl leave "${address[$1]}"
	wait "${pid[$1]}"
	forget_nodes "$1"
}

@test "a node that cannot join logs the reason once, and again when the reason changes" {
	set_address 1 "127.0.0.1:$(free_port)"
	start_node 2
	wait_for 60 grep -i "has not joined a ring.*${address[1]}.*refused" log2
	start_node 1 --replicas 1 --bootstrap-expect 1
	wait_for 60 grep 'has not joined a ring.*replicas' log2
	# The new node's first message comes after many more attempts of node 2.
	start_node 3 --join "${address[2]}"
	wait_for 60 grep 'has not joined a ring.*no member of a ring' log3
	[ "$(grep -c 'has not joined a ring' log2)" = 2 ]
}

@test "a node with the wrong cluster key logs the reason" {
	chordctl keygen key1
	chordctl keygen key2
	start_node 1 --key-file key1
	start_node 2 --key-file key2
	wait_for 60 grep "has not joined a ring.*${address[1]}.*key" log2
}

@test "nodes that leave right after each other pass on all records" {
	local order i
	start_ring 8 --replicas 1
	fill_ring 500
	mapfile -t order < <(in_order)
	# Each of these nodes has just taken over the records of its predecessor.
	for i in "${order[@]:1}"; do chordctl leave "${address[i]}"; done
	for i in "${order[@]:1}"; do wait "${pid[i]}"; done
	forget_nodes "${order[@]:1}"
	wait_for 60 has_names 500
}

@test "a node that leaves also hands over the records that a new node is still fetching" {
	start_ring 1 --replicas 1
	fill_ring 10000
	start_node 2 --replicas 1
	has_two_nodes() { [ "$(chordctl ring -o json | wc -l)" = 2 ]; }
	wait_for 60 has_two_nodes
	leave_node 1
	wait_for_ring -q
	has_names 10000
}

@test "leave succeeds for every node of a ring, including the last" {
	start_ring 3 --replicas 1
	fill_ring 50
	CI=true leave_node 1 2>err
	CI=true leave_node 2 2>>err
	CI=true leave_node 3 2>>err
	[ ! -s err ]
}

@test "leave fails if a node with the only copies has lost contact with its ring" {
	start_ring 2 --replicas 1
	fill_ring 50
	kill_nodes 2
	run -75 chordctl leave "${address[1]}"
	[[ $output == *'keep its directory'* ]]
	wait "${pid[1]}"
	# The restarted node waits for the other node, and is not a member meanwhile.
	start_node 1 --replicas 1 --join "${address[1]}"
	run -75 chordctl leave "${address[1]}"
	[[ $output == *'keep its directory'* ]]
	wait "${pid[1]}"
	forget_nodes 1
}

@test "leave succeeds without contact with the ring if each write has reached a second disk" {
	start_ring 3
	fill_ring 50
	kill_nodes 2 3
	leave_node 1
}
