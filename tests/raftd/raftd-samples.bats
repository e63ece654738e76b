# raftd: directories and backups that past releases wrote (tests/released/cases).
bats_require_minimum_version 1.5.0

load lib/raftd
load ../lib/released_stores

setup() { raftd_setup; }
teardown() { raftd_teardown; }

has_all_keys() {
	seq -f value-%.0f 200 | sort >wanted
	raftctl -s "unix:$1.sock" export k/ --timeout 60s | jq -r .value | sort | diff wanted -
}

@test "a cluster of version 0.1.0 restarts, and a member that was behind catches up" {
	unpack_case raftd-cluster
	for name in a b c; do start_node "$name" --listen "unix:$name.sock"; done
	for name in a b c; do has_all_keys "$name"; done
	stop_node a
	raftctl -s unix:c.sock put new v --timeout 60s
}

@test "indexes that version 0.1.0 has raised survive in its directory and in its backup" {
	unpack_case raftd-restored
	start_raftd --data raftd --name r
	[ "$(raftctl get --json k --timeout 60s | jq -r .index)" = "$(<index)" ]
	start_raftd
	raftctl snapshot restore backup.snap
	[ "$(raftctl get k)" = v ]
	[ "$(raftctl get --json k | jq -r .index)" -gt "$(<index)" ]
}
