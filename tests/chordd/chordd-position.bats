# chordd: a node that joins chooses its position.  unit/t_chord_placement.c checks the balance.
# shellcheck disable=SC2154 # The arrays belong to lib/chordd.bash.
bats_require_minimum_version 1.5.0

load lib/chordd

setup() { chordd_setup; }
teardown() { chordd_teardown; }

id_of() { node_says "$1" /v1/node | jq -r .node.id; }

retire() {
	chordctl leave "${address[$1]}"
	wait "${pid[$1]}"
	unset "pid[$1]"
	wait_for_ring -q
}

# join_as_new_node N: starts node N without data, and succeeds if it has surveyed all other nodes.
# Callers repeat it, because a survey may time out on a busy machine.
join_as_new_node() {
	[ -z "${pid[$1]-}" ] || retire "$1" || return
	rm -rf "d$1" "log$1"
	start_node "$1"
	wait_for_ring -q || return
	grep -qw "chose a position.* nodes=$((${#pid[@]} - 1))" "log$1"
}

# bats test_tags=quick
@test "a joining node chooses its ring position once, and keeps it after a restart" {
	start_ring 3 --bootstrap-expect 3
	run -1 grep position log1 log2 log3
	chordctl put name value
	wait_for 60 join_as_new_node 4
	id=$(id_of 4)
	wait_for 60 grep -q "node=$id" log4
	retire 4
	rm -r d4/records
	start_node 4
	wait_for_ring -q
	[ "$(id_of 4)" = "$id" ]
	[ "$(chordctl -s "http://${address[4]}" get name)" = value ]
}

@test "new nodes with --bootstrap-expect join the existing ring, and do not found a second ring" {
	start_ring 3
	start_node 4 --bootstrap-expect 2
	wait_for 60 exits_with 1 grep -qx 'ring 0*' d4/identity
	start_node 5 --bootstrap-expect 2 --join "${address[4]}"
	wait_for_ring -q
	run -1 grep 'starting a new ring' log4 log5
}

@test "a new node joins even if the node that it contacted is suspended during the join" {
	start_ring 4
	start_node 5
	wait_for 60 exits_with 1 grep -qx 'ring 0*' d5/identity
	kill -STOP "${pid[1]}"
	wait_for 60 grep -q position log5
	kill -CONT "${pid[1]}"
	wait_for_ring -q
}

@test "replacing nodes at their addresses loses no write, and check then reports a healthy ring" {
	start_ring 5 --bootstrap-expect 5
	use_node 1
	write_until_stopped w 3>&- &
	writer=$!
	wait_for 60 acked_at_least 20
	for node in 2 3 4; do wait_for 60 join_as_new_node $node; done
	touch stop
	wait $writer
	nothing_lost
	run -0 wait_for_ring
	[ "${#lines[@]}" -eq 1 ]
}

# Computes the finger table of the first listed node from the ids of the whole ring.
expected_fingers() {
	chordctl ring --json | python3 -c '
import json, sys
first, *others = map(json.loads, sys.stdin)
table = {}
for node in others:
    distance = (int(node["id"], 16) - int(first["id"], 16)) % 2**256
    table.setdefault(distance.bit_length() - 1, node)
for exponent, node in table.items():
    print(f"2^{exponent}    ", node["id"][:8], "", node["address"])'
}

has_correct_fingers() {
	chordctl ring --fingers "${address[1]}" | tail -n +2 | diff - <(expected_fingers)
}

@test "ring --fingers prints the correct finger table of a node" {
	needs python3
	start_ring 20
	use_node 1
	wait_for 60 has_correct_fingers
	chordctl ring --fingers "${address[2]}" --json | jq -se 'last.exponent == 255'
	run -1 chordctl ring --fingers 127.0.0.99:1
	kill_nodes "${!pid[@]}"
}
