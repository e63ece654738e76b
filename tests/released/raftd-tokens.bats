# Replicated tokens in a cluster that still has members of version 0.5.0, which would ignore them.
# shellcheck disable=SC2154 # The helpers set the variables.
bats_require_minimum_version 1.5.0

load ../raftd/lib/raftd_load
load ../lib/released

setup() {
	use_version_0_5
	raftd_setup
}

teardown() {
	end_faults
	raftd_teardown
}

upgrade_node() {
	down "$1" TERM
	up "$1"
}

add_token_through() {
	(umask 077 && raftctl -s "http://${address[$1]}" --timeout 60s token add ci --write shop/ \
	    >ci.token 2>error)
}

# is_refused_through NAME TEXT: a node that has just started may not have heard from all members.
is_refused_through() {
	! add_token_through "$1" || touch was-added
	grep "$2" error
}

@test "token add is refused until the last member of version 0.5.0 has been upgraded" {
	local name
	with_old found_cluster 3
	is_refused_through a 'upgrade raftd'
	upgrade_node a
	upgrade_node b
	for name in a b; do
		wait_for 60 is_refused_through "$name" "member 'c'.*too old"
	done
	down c TERM
	run ! raftctl -s "http://${address[a]}" --timeout 5s token add ci --write shop/
	[ ! -e was-added ]
	[ -z "$(raftctl -s "http://${address[a]}" --timeout 60s token ls)" ]
	up c
	wait_for 60 add_token_through a
	for name in a b c; do
		export RAFTD_STORE=http://${address[$name]}
		SHOAL_TOKEN_FILE=ci.token raftctl put shop/a x --timeout 60s
		SHOAL_TOKEN_FILE=ci.token run -77 raftctl put bank/a x --timeout 60s
	done
}
