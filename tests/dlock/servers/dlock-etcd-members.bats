# dlock switches to another etcd member when its member stops replying.

load ../lib/dlock

teardown() { dlock_teardown; }

# Two proxy links to one server, a and b, simulate two members.  The link b is cut at first, so that
# all clients start on a.
setup() {
	dlock_setup
	start_proxy a="unix:$PWD/client:0" b="unix:$PWD/client:0"
	members=etcd://127.0.0.1:$(link_port a),127.0.0.1:$(link_port b)
	link cut b
}

@test "a holder, a waiter with a long lease and a watch all fail over from a hung member" {
	hold job --store "$members" --ttl 1h
	dlock --store "$members" --ttl 1h job touch ran 3>&- &
	started $!
	dlock watch --store "$members" job >events 3>&- &
	started $!
	wait_for 60 waits 1
	wait_for 60 has_line events taken
	link pass b
	link hold a
	kill "$holder"
	wait_for 60 test -e ran
	wait_for 60 has_line events released
	wait_for 60 gone "$holder"
	[ ! -s job.err ]
}

@test "doctor names a member that is down" {
	run -0 dlock doctor --store "$members" -q --json
	[ "$(jq -r .id <<<"$output" | grep ^member)" = "member/127.0.0.1:$(link_port b)" ]
}
