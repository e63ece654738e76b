# A chordd ring of the previous release is upgraded one node at a time, while the clients of both
# releases write.  No acknowledged write may be lost.
# shellcheck disable=SC2154 # The arrays belong to lib/chordd.bash.
bats_require_minimum_version 1.5.0

load ../chordd/lib/chordd
load ../lib/released

setup() {
	use_previous_release
	chordd_setup
}

teardown() {
	touch stop
	stop_started
	chordd_teardown
}

# upgrade_ring [OPTION...]: starts four nodes with these options, and upgrades them.
upgrade_ring() {
	local i writers=()
	with_old start_ring 4 "$@"
	write_until_stopped new 3>&- &
	writers+=($!)
	with_old write_until_stopped old 3>&- &
	writers+=($!)
	for i in "${writers[@]}"; do started "$i"; done
	for i in 1 2 3 4; do
		wait_for 60 acked_at_least $(($(count_acked) + 20))
		kill "${pid[i]}"
		wait "${pid[i]}"
		start_node "$i" "$@"
		wait_for_ring -q
	done
	touch stop
	wait "${writers[@]}"
	nothing_lost
	run -1 grep 'presented no shared access token' log?
}

@test "a ring is upgraded under load, and serves the clients of both releases" {
	upgrade_ring
	with_old nothing_lost
	# Status 1 means that nothing is lost.  A node that lacks the feature would cause status 78.
	with_old exits_with 1 chordctl import --lost /dev/null
}

@test "a large put is refused until the last node is upgraded, and an old node refuses its data" {
	local node
	use_version_0_5
	head -c 3M /dev/urandom >file
	with_old start_ring 4
	chordctl put name small
	for node in 1 2 3 4; do
		run -78 chordctl put name <file
		[[ $output == *"upgrade all nodes"* && $(chordctl get name) == small ]]
		[ "$(chordctl export | wc -l)" = 1 ]
		kill "${pid[node]}"
		wait "${pid[node]}"
		start_node "$node"
		wait_for_ring -q
	done
	chordctl put name <file
	with_old chordctl get name | cmp - file || [ "${PIPESTATUS[0]}" != 0 ]
	run -65 with_old chordctl export
	chordctl export >backup
	run -65 with_old chordctl import backup
	node=$(chordctl trace name --json | jq -r '.owner.address | split(":")[0] | split(".")[3]')
	kill_nodes "$node"
	run ! with_old chordd --data "d$node" --listen "127.0.0.$node:0"
	wait_for_ring -q
	chordctl get name | cmp - file
}

@test "an old node that was away during a large put cannot rejoin" {
	local node
	use_version_0_5
	head -c 3M /dev/urandom >file
	with_old start_ring 3
	for node in 1 2 3; do
		kill "${pid[node]}"
		wait "${pid[node]}"
		[ "$node" != 3 ] || break
		start_node "$node"
		wait_for_ring -q
	done
	use_node 1 2
	wait_for 60 eval 'chordctl put name <file'
	with_old start_node 3
	wait_for 60 grep 'upgrade this node' log3
	wait_for 60 chordctl ls
	chordctl get name | cmp - file
	kill -9 "${pid[3]}"
	wait "${pid[3]}" || :
	start_node 3
	wait_for_ring -q
}

@test "a ring with tokens is upgraded under load" {
	printf 'write %s x\n' "$(printf secret | b2sum -l 256 | cut -d ' ' -f 1)" >tokens
	(umask 077 && printf secret >token)
	SHOAL_TOKEN_FILE=$PWD/token upgrade_ring --token-file tokens
}

@test "a ring with a key is upgraded under load" {
	chordctl keygen key
	SHOAL_KEY_FILE=$PWD/key upgrade_ring --key-file key
}
