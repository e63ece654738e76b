# chordd: a ring that starts again without some of its members.
bats_require_minimum_version 1.5.0

load lib/chordd

setup() { chordd_setup; }
teardown() { chordd_teardown; }

has_history() { grep -q '^synced [1-9]' "d$1/ring-history"; }

# fill_ring N [OPTION...]: starts a ring with 100 records.  Sets `order`, which starts with node 1.
fill_ring() {
	local i
	start_ring "$@"
	curl -fsS -X PUT -d value "http://${address[1]}/v1/kv/k[1-100]" >/dev/null
	wait_for_ring -q
	for i in "${!pid[@]}"; do wait_for 60 has_history "$i"; done
	mapfile -t order < <(use_node 1 && in_order)
}

is_settled() { node_says "$1" /v1/node | jq -e .settled >/dev/null; }
start_nodes() {
	local i
	for i; do
		start_node "$i"
		wait_for 60 is_settled "$i"
	done
	use_all
}

reports_missing_nodes() { [[ $(chordctl ls --timeout 300ms 2>&1) == *'have not returned'* ]]; }
is_incomplete() {
	wait_for 60 reports_missing_nodes
	run -75 chordctl ls --timeout 300ms
	run -75 chordctl export
	run -1 chordctl check
	[[ $output == *'lost: '* ]]
}
exports_all() { chordctl export >all && [ "$(wc -l <all)" -eq 100 ]; }

@test "after a whole-ring restart, reads and listings fail until a copy of every key is back" {
	local id
	fill_ring 5
	# The id of a node is always in its own arc.
	id=$(node_says "${order[2]}" /v1/node | jq -r .node.id)
	# The second restart must not forget the missing nodes.
	for _ in 1 2; do
		kill_nodes "${!pid[@]}"
		start_nodes 1 "${order[1]}"
		is_incomplete
	done
	run -75 chordctl cat "$id" --timeout 500ms
	start_nodes "${order[3]}"
	wait_for_ring -q
	wait_for 60 exports_all
	run -1 chordctl cat "$id"
}

@test "check reports a node that is still missing after all nodes were stopped and restarted" {
	local gone
	reports_gone() { [[ $(chordctl check 2>&1) == *"$gone has been unreachable"* ]]; }
	is_quiet() { [ -z "$(chordctl check -q 2>&1)" ]; }
	fill_ring 4
	gone=${address[4]}
	kill_nodes "${!pid[@]}"
	start_nodes 1 2 3
	wait_for 60 reports_gone
	start_nodes 4
	wait_for 60 is_quiet
}

@test "if 9 of 12 nodes restart, the ring reports the missing nodes until check --forget" {
	fill_ring 12
	kill_nodes "${order[@]}"
	start_nodes "${order[@]::9}"
	is_incomplete
	wait_for_ring -q --forget
	kill_nodes "${!pid[@]}"
	start_nodes "${order[@]::9}"
	wait_for_ring -q
}

@test "after a ring of three is stopped, one restarted node lists records only with --partial" {
	fill_ring 3
	kill_nodes 1 2 3
	start_nodes 1
	run -75 --separate-stderr chordctl export
	[[ -z $output && $stderr == *'a read needs 2 nodes'*--partial* ]]
	run -75 --separate-stderr chordctl ls --timeout 1s
	[[ -z $output && $stderr == *'a read needs 2 nodes'*--partial* ]]
	[ "$(chordctl export --partial | wc -l),$(chordctl ls --partial | wc -l)" = 100,100 ]
	start_nodes 2
	wait_for 60 exports_all
}

@test "a node that returns to a running ring does not wait for nodes that have left" {
	local i
	fill_ring 5 --replicas 2
	kill_nodes 1
	for i in "${order[@]:1:2}"; do
		wait_for_ring -q
		kill "${pid[i]}"
		wait "${pid[i]}"
		forget_nodes "$i"
	done
	start_node 1 --replicas 2
	wait_for_ring -q
	wait_for 60 exports_all
}
