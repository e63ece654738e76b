# A ring with released and current chordd nodes.  It is upgraded and downgraded node by node while
# clients write, and no acknowledged write may be lost.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../chordd/lib/chordd
load ../lib/released

setup() {
	chordd_setup
	writers=()
}

# A test that fails stays in the directory of its release, where the writers look for "stop".
teardown() {
	stop_writers || :
	chordd_teardown
}

stop_writers() {
	local running=("${writers[@]}")
	writers=()
	touch stop
	[ ${#running[@]} -eq 0 ] || wait "${running[@]}"
}

# Stops the nodes, so that the next release starts with a new ring.
stop_ring() {
	chordd_teardown
	# shellcheck disable=SC2034 # used by start_node
	pid=() address=()
}

# change N [with_old]: restarts node N with the current or the released program, and waits until it
# is a member again.  Without --nodes, the check would pass as soon as the other three nodes form a
# ring.
change() {
	local i=$1
	shift
	kill "${pid[i]}"
	wait "${pid[i]}"
	"$@" start_node "$i"
	chordctl check -q -w 60s --nodes 4
}

upgrade_and_back() {
	local i
	with_old start_ring 4
	write_until_stopped new 3>&- &
	writers[0]=$!
	with_old write_until_stopped old 3>&- &
	writers[1]=$!
	wait_for 60 acked_at_least 30
	# Node 1 has no other node to join, and old releases save their peers with a delay.
	wait_for 60 test -s d1/peers
	for i in 1 2 3 4; do change "$i"; done
	with_old nothing_lost
	printf 'chordd-lost 1\n' >d1/lost # the old program must ignore this file
	for i in 1 2 3 4; do change "$i" with_old; done
	stop_writers
	nothing_lost
	stop_ring
}

@test "a ring is upgraded and downgraded node by node while clients write" {
	each_old_in_soak upgrade_and_back
}

upgrade_without_saved_peers() {
	with_old start_ring 4
	chordctl put k v
	kill "${pid[1]}"
	wait "${pid[1]}"
	rm -f d1/peers # as if the node had stopped before it first saved them
	use_node 2 3 4
	chordctl check -q -w 60s
	run -1 chordctl check --nodes 4
	[[ $output == *"3 nodes"* ]]
	start_node 1 --join "${address[2]}"
	chordctl check -q -w 60s --nodes 4
	use_node 1
	[ "$(chordctl get k)" = v ]
	stop_ring
}

@test "a node that is upgraded before it has saved its peers rejoins with --join" {
	each_old_in_soak upgrade_without_saved_peers
}

# Old nodes do not present a token to their peers, but must remain neighbours during the upgrade.
tokens_in_between() {
	local i
	printf 'write %s x\n' "$(printf secret | b2sum -l 256 | cut -d ' ' -f 1)" >tokens
	(umask 077 && printf secret >token)
	export SHOAL_TOKEN_FILE=$PWD/token
	with_old start_ring 3 --token-file tokens
	chordctl put k v
	for i in 1 2 3; do
		kill "${pid[i]}"
		wait "${pid[i]}"
		start_node "$i" --token-file tokens --join "${address[i % 3 + 1]}"
		chordctl check -q -w 60s --nodes 3
		[ "$(chordctl get k)" = v ]
		chordctl put k v
	done
	grep -q 'it is already known' log1
	stop_ring
}

@test "a ring with tokens is upgraded node by node" {
	with_release cc249fb tokens_in_between
}
