# A change of members is refused if it would stop the cluster, and accepted otherwise.
bats_require_minimum_version 1.5.0

load lib/raftd_load

setup() { raftd_setup; }

teardown() {
	rm -f faults-of-*
	end_faults
	raftd_teardown
}

# use_members N: starts a cluster with the leader a.
use_members() {
	found_cluster "$1"
	export RAFTD_STORE=http://${address[a]},${address[b]}
	raftctl doctor -w 1m
	raftctl transfer a
	raftctl put colour red
}

removal_is_refused() {
	run -1 raftctl member rm "$1" --timeout 1m
	[[ $output == *'would leave no reachable majority'* ]]
	raftctl put colour blue --timeout 1m
}

has_dropped_leader() { [ "$(status_of "$1" .LeaderName)" != "$2" ]; }
has_members() { [ "$(status_of "$1" '[.Members[].Name] | sort | join(" ")')" = "$*" ]; }

@test "right after a member has died, only that member can be removed" {
	use_members 3
	down c KILL
	removal_is_refused b
	removal_is_refused a
	answer_of b DELETE "/v1/operator/raft/peer?address=127.0.0.1:$(link_port b)" 409
	has_members a b c
	raftctl member rm c
	wait_for 60 has_members a b
}

@test "removing a member is refused if the majority would depend on a suspended member" {
	use_members 3
	kill -STOP "${pid_of[c]}"
	answer_of a DELETE '/v1/operator/raft/peer?id=b' 409
	raftctl put colour blue --timeout 1m
}

@test "a new leader refuses to remove a live member while the old leader is dead" {
	use_members 3
	down a KILL
	removal_is_refused c
	raftctl member rm a
	wait_for 60 has_members b c
}

@test "removing a member during a leader election is refused" {
	use_members 3
	# The votes take a while, because they must be synced.
	set_disk_faults b 'slow 200'
	set_disk_faults c 'slow 200'
	down a KILL
	wait_for 60 has_dropped_leader b a
	wait_for 60 has_dropped_leader c a
	RAFTD_STORE=http://${address[b]} removal_is_refused c 3>&- &
	local first=$!
	RAFTD_STORE=http://${address[c]} removal_is_refused b
	wait "$first"
}

@test "removing a member is refused if the majority would depend on a member with a full disk" {
	use_members 3
	set_disk_faults c 'full 0'
	removal_is_refused b
	raftctl member rm c
}

@test "a member can be removed right after an election, although another member's disk is slow" {
	use_members 3
	set_disk_faults c 'slow 2000'
	raftctl transfer b
	raftctl member rm a --timeout 1m
	set_disk_faults c
	wait_for 60 has_members b c
}

@test "live members can be removed for as long as a majority remains" {
	use_members 5
	down e KILL
	raftctl member rm d
	raftctl member rm c
	removal_is_refused b
	raftctl member rm e
	raftctl member rm b
	wait_for 60 has_members a
}

@test "status always uses the leader's reply, whichever host replies first" {
	use_members 3
	for _ in {1..10}; do
		raftctl status --json | jq -e '.answered_by == .leader'
	done
}

@test "doctor -w prints a persistent problem only once" {
	run -69 raftctl -s unix:a.sock doctor -w 10ms
	raftctl -s unix:a.sock doctor -w 1m >found 3>&- &
	local waiting=$!
	use_members 3
	wait "$waiting"
	[ ! -s found ]
	down c KILL
	wait_for 60 exits_with 1 raftctl doctor
	run -1 raftctl doctor -w 500ms
	[ "$(grep -c 'cannot be reached' <<<"$output")" -eq 1 ]
}
