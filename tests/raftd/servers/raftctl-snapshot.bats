# raftd backups and a real Consul server.  A server that accepted such a backup as its newest
# snapshot would never start again, so Consul must refuse it and raftctl must not send it.
bats_require_minimum_version 1.5.0

load ../../dlock/lib/dlock
load ../../lib/faults

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	start_consul -server -bootstrap-expect 1 -data-dir "$PWD/consul"
	wait_for 60 raftctl -s "$DLOCK_STORE" put alive yes
}
teardown() { dlock_teardown; }

# Checks that Consul runs and has its keys, also after a restart.
passes_doctor() {
	[ "$(raftctl -s "$DLOCK_STORE" get alive)" = yes ]
	stop "$server"
	start_consul -server -bootstrap-expect 1 -data-dir "$PWD/consul"
	wait_for 60 eval '[ "$(raftctl -s "$DLOCK_STORE" get alive)" = yes ]'
}

@test "Consul refuses a raftd backup and keeps running" {
	raftd --dev --listen unix:raftd.sock 3>&- &
	started $!
	raftctl -s unix:raftd.sock --timeout 60s put a 1
	raftctl -s unix:raftd.sock snapshot save kv.snap
	consul_call snapshot -X PUT --data-binary @kv.snap -w '%{http_code}' >answer
	grep -q '500$' answer
	passes_doctor
}

@test "raftctl sends no backup to a Consul server, even an old version" {
	local old=$BATS_TEST_DIRNAME/../../released/cc249fb.snap consul store url
	start_proxy "store=unix:$PWD/consul.sock"
	consul=127.0.0.1:$(link_port store)
	raftd --dev --listen 127.0.0.1:0 --port-file port 3>&- &
	started $!
	wait_for 60 test -e port
	store=http://127.0.0.1:$(<port)
	raftctl -s "$store" --timeout 60s put a 1
	for url in "$DLOCK_STORE" "http://$consul" "$store,$consul" "http://$consul,${store#*//}"
	do
		run -78 --separate-stderr raftctl -s "$url" snapshot restore "$old"
		[[ $stderr == *"is not a raftd server"*"nothing was sent"* ]]
	done
	# An unreachable second host does not prevent the restore.
	raftctl -s "$store,127.0.0.1:1" snapshot restore "$old"
	[ "$(raftctl -s "$store" get a)" = 40 ]
	passes_doctor
}
