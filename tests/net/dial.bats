# Clients of stores, with a host that has a dead address, and with a silent name server.
bats_require_minimum_version 1.5.0

load ../raftd/lib/raftd

setup() {
	raftd_setup
	names=$B/tests/programs/resolver_preload.so
	export ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0
}
teardown() { raftd_teardown; }

@test "a host is reached at its second address if the first drops all packets" {
	start_raftd
	local url
	url=http://store.invalid:$(<port)
	FAULT_NAMES=first-dead LD_PRELOAD=$names raftctl -s "$url" --timeout 4s put a 1
	FAULT_NAMES=first-dead LD_PRELOAD=$names dlock --store "$url" -n a touch ran
	[ -e ran ]
	[ "$(raftctl get a)" = 1 ]
}

@test "the time limit of a call includes the lookup of its store's name" {
	local url
	within() { LD_PRELOAD=$names timeout 60 "$@"; }
	# The simulated name server takes two minutes.
	run -69 within raftctl -s http://store.invalid --timeout 1s get a
	[[ $output == *'DNS lookup'* ]]
	SHOAL_TOKEN=raftd-a run -69 within raftctl -s http://a.invalid,b.invalid --timeout 1s get a
	for url in http://store.invalid redis://store.invalid etcd://store.invalid; do
		run -69 within dlock --store $url -w 1s a true
		[[ $output == *'DNS lookup'* ]]
	done
}

@test "a lookup that outlasts an attempt is continued by the next attempt" {
	start_raftd
	DLOCK_STORE=http://store.invalid:$(<port) FAULT_NAMES=slow LD_PRELOAD=$names \
	    dlock -w 30 a true
}
