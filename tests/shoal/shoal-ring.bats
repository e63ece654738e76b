# shoal doctor and chordctl check --json on a ring that loses a node, and backups of a ring.

load ../chordd/lib/chordd
load lib/backup
load lib/doctor

setup() {
	chordd_setup
	doctor_setup
}
teardown() { chordd_teardown; }

@test "a dead node is reported as the same problem before and after the ring repairs itself" {
	local node
	start_ring 4
	use_node 1
	chordctl put k v
	chordctl check -q -w 60s
	[ "$(chordctl check --json)" = '{"nodes":4,"records":1,"copies":3}' ]
	[ "$(shoal status --json | jq -r .state)" = "$(chordctl check)" ]
	run -1 chordctl check --json --nodes 5
	[ "$output" = \
	    '{"id":"too-few-nodes","text":"the ring has 4 nodes, expected at least 5"}' ]

	node=${address[4]}
	wait_for_neighbours
	kill_nodes 4
	# The neighbours record the node as missing shortly after they have closed the gap.
	is_sent() { sent | tee -a lists | grep -q .; }
	wait_for 60 is_sent
	[ "$(grep . lists)" = "chordd/node/$node" ]
	chordctl check -q -w 60s
	ids_are "chordd/node/$node"
	chordctl check --forget -q -w 60s
	[ -z "$(sent)" ]
}

@test "a backup restores large values, and omits cached results" {
	start_node 1 --dev
	use_all
	head -c 3M /dev/urandom >photo.jpg
	chordctl put photo --timeout 60s <photo.jpg
	dcache -s "chordd://${address[1]}" run 1h -- echo cached
	back_up b
	kill_nodes 1
	start_node 1 --dev
	use_all
	shoal restore --only chordd.jsonl "$made"
	chordctl get photo | cmp - photo.jpg
	[ "$(chordctl ls)" = photo ]
}

@test "the last backup of a ring is kept after a new ring has replaced it" {
	local first
	start_node 1 --dev
	use_all
	chordctl put precious 1 --timeout 60s
	back_up --keep 1 b
	first=$made
	kill_nodes 1
	start_node 1 --dev
	use_all
	chordctl put other 2 --timeout 60s
	back_up --keep 1 b 2>err
	grep "chordd: the store was replaced.*stays in '$first'" err
	shoal restore --only chordd.jsonl "$first"
	[ "$(chordctl get precious)" = 1 ]
}

@test "a ring without a quorum is not saved, and its last backup is kept" {
	local complete
	start_ring 3
	chordctl put k v
	wait_for_neighbours
	back_up --keep 1 b
	complete=$made
	kill_nodes 2 3
	use_node 1
	wait_for 60 chordctl export --partial
	wait_for 10 next_second "$complete"
	run -74 shoal backup --keep 1 b
	[ "$(echo b/*/*/chordd.jsonl)" = "$complete/chordd.jsonl" ]
}

@test "restore refuses the backup of an empty replacement ring unless its path is given" {
	start_ring 1 --dev
	chordctl put precious 1
	back_up b
	kill_nodes 1
	start_ring 1 --dev
	back_up b
	exits_with 66 shoal restore --only chordd b
	shoal restore --only chordd "$made"
}

# nodes_are TEXT: compares the nodes that doctor's problems name.
nodes_are() { [ "$(sent '"\(.id | split("/")[1]):\(.node // "")"')" = "$1" ]; }

@test "a ring names the node that it lacks, unless it has lost its majority" {
	local node url
	start_ring 3
	wait_for_neighbours
	node=${address[3]} url=$CHORDD_STORE
	kill "${pid[3]}"
	wait "${pid[3]}"
	forget_nodes 3
	CHORDD_STORE=$url wait_for 60 nodes_are "too-few-nodes:$node"
	kill "${pid[2]}"
	wait "${pid[2]}"
	forget_nodes 2
	CHORDD_STORE=$url wait_for 60 nodes_are too-few-nodes:
}
