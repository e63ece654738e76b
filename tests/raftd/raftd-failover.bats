# Followers replace a leader whose connections have closed, without waiting for a timeout.
bats_require_minimum_version 1.5.0

load lib/raftd_load

setup() {
	raftd_setup
}

teardown() {
	end_faults
	raftd_teardown
}

# all_follow LEADER: succeeds if every node reports this leader.
all_follow() {
	local name
	for name in "${!address[@]}"; do
		[ "$(status_of "$name" .LeaderName)" = "$1" ] || return
	done
}

has_voters() { [ "$(status_of a '[.Members[] | select(.Voter)] | length')" = "$1" ]; }

# The followers would wait for at least a minute, which is longer than the write waits.
@test "a killed leader is replaced without an election timeout" {
	start_node a --election-timeout 5s
	for name in b c; do start_node "$name" --join "${address[a]}" --election-timeout 1m; done
	wait_for 60 has_voters 3
	for name in b c; do raftctl -s "http://${address[$name]}" put k before --timeout 60s; done
	kill_node a
	raftctl -s "http://${address[a]},${address[b]},${address[c]}" put k after --timeout 45s
}

leader_changes() {
	curl -sS -m 60 "http://${address[$1]}/metrics" | grep '^raftd_raft_leader_changes_total'
}

@test "a flapping link neither deposes the leader nor counts as a change of leader" {
	start_proxy a=unix:a.sock b=unix:b.sock c=unix:c.sock
	up a --election-timeout 5s
	for name in b c; do up "$name" --join "127.0.0.1:$(link_port a)" --election-timeout 5s; done
	wait_for 60 has_voters 3
	start_load -t 1000 unix:a.sock unix:b.sock unix:c.sock
	wait_for 60 all_follow a
	term=$(status_of a .Term)
	changes=$(leader_changes b)
	has_campaigned() { [ "$(status_of "$1" .State)" != "$following" ]; }
	following=$(status_of b .State)
	for name in b c b; do
		link cut "$name" from "X-Raftd-Name: a"
		wait_for 60 has_campaigned "$name"
		link pass "*"
		wait_for 60 all_follow a
	done
	[ "$(status_of a .Term)" = "$term" ]
	[ "$(leader_changes b)" = "$changes" ]
	end_cluster a b c
}
