# The rows of a ring in the overview of shoal doctor.

load ../chordd/lib/chordd
load lib/doctor

setup() {
	chordd_setup
	doctor_setup
}
teardown() { chordd_teardown; }

ring_states_are() {
	vigil run d -- shoal doctor || :
	vigil log -n 1 --json d | jq '.overview.parts[0].rows' >rows
	[ "$(jq -r '.[].state' rows | xargs)" = "$*" ]
}

@test "the overview lists the nodes of a ring, with a dead node first" {
	local node
	start_ring 4
	use_node 1
	chordctl put k v
	chordctl check -q -w 60s
	ring_states_are up up up up
	jq -e 'map(.records) | add == 3' rows
	wait_for_neighbours
	node=${address[4]}
	kill_nodes 4
	wait_for 60 ring_states_are down up up up
	jq -e --arg node "$node" '.[0] | .name == $node and .bad' rows
}
