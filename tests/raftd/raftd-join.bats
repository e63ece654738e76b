# What raftd logs, and what raftctl doctor advises, while a node cannot join its cluster.
# shellcheck disable=SC2317 # callbacks of wait_for
bats_require_minimum_version 1.5.0

load lib/raftd

setup() { raftd_setup; }
teardown() { raftd_teardown; }

# has_logged NAME PATTERN: succeeds if the node has logged this reason for not joining.
has_logged() { grep -q "has not joined its cluster yet: .*$2" "log.$1"; }
reasons_of() { grep -c 'has not joined' "log.$1" || :; }

@test "a node that cannot join logs the reason for each address, and again only after a change" {
	local first second name
	first=127.0.0.1:$(free_port) second=unix:$PWD/missing.sock
	for name in changing same; do
		start_node "$name" --join "$second" --cluster one \
		    --join "$([ "$name" = same ] && echo "$second.2" || echo "$first")"
	done
	wait_for 60 has_logged changing "$second: .*; $first: .*connection refused"
	start_node other --listen "$first" --cluster two
	wait_for 60 has_logged changing "$first: its cluster is called 'two', not 'one'"
	stop_node other
	has_three_reasons() { [ "$(reasons_of changing)" -ge 3 ]; }
	wait_for 60 has_three_reasons
	[ "$(reasons_of same)" -eq 1 ]
	[ "$(reasons_of other)" -eq 0 ]
}

@test "a node logs a wrong cluster key, and an address at which the leader cannot reach it" {
	local nowhere=unix:$PWD/missing.sock
	raftctl keygen key
	raftctl keygen wrong
	start_node a --key-file key
	start_node b --key-file wrong --join "${address[a]}"
	start_node c --key-file key --join "${address[a]}" --advertise "$nowhere"
	wait_for 60 has_logged b "${address[a]}: .*cluster key"
	wait_for 60 has_logged c "must be able to reach this node at $nowhere"
	[ "$(reasons_of a)" -eq 0 ]
}

@test "a restarted member logs why it finds no leader" {
	start_cluster 2
	answer_of a PUT /v1/kv/k 200 -d v
	kill_node a
	kill_node b
	start_node a --listen "${address[a]}"
	wait_for 60 has_logged a "1 of 2 voters reachable, need 2; b at ${address[b]}"
}

@test "doctor names recover if most members have restarted with empty directories" {
	local name
	start_cluster 3
	answer_of a PUT /v1/kv/k 200 -d v
	for name in b c; do kill_node "$name"; done
	for name in b c; do
		rm -r "$name"
		start_node "$name" --listen "${address[$name]}" --bootstrap-expect 3 \
		    --join "${address[a]}"
	done
	sees_new_nodes() {
		run raftctl -s "http://${address[a]}" doctor
		[[ $output == *"no leader"* ]] &&
		    [ "$(grep -c 'cannot be reached: another node' <<<"$output")" -eq 2 ]
	}
	wait_for 60 sees_new_nodes
	[[ $output == *"run raftctl recover"* && $output == *"mount its disk"* ]]
	[[ $output != *network* ]]
}

@test "doctor stops reporting a node of another cluster when a healthy member has its address" {
	local name
	start_cluster 3
	export RAFTD_STORE=http://${address[a]},${address[b]},${address[c]}
	# The stray node has a cluster of its own, and contacts the cluster because of --join.
	kill_node c
	rm -r c
	start_node c --listen "${address[c]}"
	stop_node c
	run -78 raftd --data c --name c --listen "${address[c]}" --join "${address[a]}"
	reports_stray() {
		run raftctl -s "http://${address[a]}" doctor --json
		[[ $output == *other-cluster* ]]
	}
	wait_for 60 reports_stray
	rm -r c
	start_node c --listen "${address[c]}" --join "${address[a]}"
	raftctl doctor -w 1m
	# The rejection is still recent, so its age cannot be why doctor is silent.
	[ "$(status_of a .Refused.AgoMs)" -lt 60000 ]
}
