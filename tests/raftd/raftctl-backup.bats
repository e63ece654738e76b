# raftctl snapshot save never replaces or expires the backup of another cluster.
bats_require_minimum_version 1.5.0

load lib/raftd

setup() {
	raftd_setup
	start_raftd
	raftctl put k v
}
teardown() { raftd_teardown; }

@test "the backup of an empty new cluster does not replace that of the old cluster" {
	raftctl snapshot save kv.snap
	cp kv.snap good
	start_raftd
	run -78 raftctl snapshot save kv.snap
	[[ $output == *"'kv.snap' is a backup of cluster"* ]]
	run -78 raftctl snapshot save kv.snap --keep 3
	cmp kv.snap good
	mv kv.snap kv.snap.2
	echo notes >kv.snap
	run -78 raftctl snapshot save kv.snap --keep 3
	[ "$(echo kv.snap*)" = 'kv.snap kv.snap.2' ]
	raftctl snapshot restore kv.snap.2
	[ "$(raftctl get k)" = v ]
}

@test "a backup that names no cluster is kept, and a backup of this cluster is replaced" {
	curl -sSf -o kv.snap "$url/v1/snapshot"
	cp kv.snap good
	raftctl snapshot save kv.snap
	raftctl snapshot save kv.snap
	[ "$(echo kv.snap*)" = 'kv.snap kv.snap.kept-1' ]
	cmp kv.snap.kept-1 good
	tar tzf kv.snap meta.json
}

@test "of two clusters that save to a new file at once, one is refused" {
	local first=$url i saver statuses
	start_raftd
	for i in {1..20}; do
		statuses=0
		raftctl -s "$first" snapshot save "$i.snap" 3>&- &
		saver=$!
		raftctl snapshot save "$i.snap" || statuses=$?
		wait "$saver" || statuses=$((statuses + $?))
		[ "$statuses" = 78 ]
	done
}
