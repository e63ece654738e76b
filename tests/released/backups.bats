# Hosts with the previous release and with the current one back up the same cluster.

load ../shoal/lib/backup
load ../lib/released
load ../lib/verdict

setup() {
	use_previous_release
	cd "$BATS_TEST_TMPDIR" || return
	needs_host_names
	export STATE_DIRECTORY=$PWD/state RAFTD_STORE=unix:raftd.sock
}
teardown() { stop_started; }

@test "hosts of both releases agree on which of them backs up the cluster" {
	wait_for 90 eval '((EPOCHSECONDS % 3600 < 3540))'
	raftd --dev --listen "$RAFTD_STORE" 2>log 3>&- &
	started $!
	raftctl put key 1 --timeout 60s
	tally inc runs_total
	[ -e "$(./on h1 shoal backup a)/raftd.snap" ]
	with_old ./on h2 shoal backup b
	raftctl del dlock,backup
	[ -e "$(with_old ./on h3 shoal backup c)/raftd.snap" ]
	./on h4 shoal backup d
	run ! compgen -G '[bd]/*/*/raftd.snap'
}
