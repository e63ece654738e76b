# docs/troubleshooting-servers.md: the repairs of a chordd ring work, and change no other records.
# shellcheck disable=SC2034,SC2154 # The libraries share the variables.
bats_require_minimum_version 1.5.0

load ../chordd/lib/chordd
load ../shoal/lib/doctor
load lib/troubleshooting

setup() {
	chordd_setup
	doctor_setup
	use_section 'A node has a problem'
}

teardown() { chordd_teardown; }

# use_ring N: starts a ring whose 200 names were all updated or deleted after a backup.
use_ring() {
	start_ring "$1"
	seq 200 | jq -c '{name: tostring, value: "old"}' | chordctl import
	chordctl export >backup
	sed s/old/new/ backup | chordctl import
	curl -fsS -X DELETE "http://${address[1]}/v1/kv/[1-20]"
	wait_for_ring -q
	wait_for_neighbours
	chordctl export | sort >expected
}

# Names that begin with "extra" are written by the tests themselves.
is_repaired() {
	use_all
	wait_for_ring -q
	wait_for 60 doctor_is_silent
	chordctl export | grep -v '^{"name":"extra' | sort | diff expected -
}

# Kills the three nodes that store the record "100".  Writes the names of all records with the same
# owner to the file `lost`.
lose_records() {
	local owner name
	for name in {1..200}; do chordctl trace "$name" --json; done | jq -r .owner.address >owners
	owner=$(sed -n 100p owners)
	grep -nxF "$owner" owners | sed 's/\([0-9]*\).*/"name":"\1"/' >lost
	mapfile -t holders < <(curl -fsS "http://$owner/v1/node" |
	    jq -r '(.node, .holders[]).address | split(":")[0] | split(".")[3]')
	kill_nodes "${holders[@]}"
	wait_for 60 doctor_reports chordd/lost 'all nodes that held the records'
}

# A file size limit has the effect of a full disk, and needs no mount.  The log stays below it.
fill_disk() {
	local i
	head -c 400000 /dev/zero | chordctl put extra --w 3
	for i; do prlimit --pid "${pid[i]}" --fsize=400000:; done
}
free_disk() { prlimit --pid "${pid[$1]}" --fsize=unlimited:; }

# owned_name N: prints a new name that node N owns.
owned_name() {
	curl -fsS "http://${address[$1]}/v1/trace?name=extra[0-9999]" |
	    jq -rs --arg node "${address[$1]}" '"extra\(map(.owner.address) | index($node))"'
}

@test "chordd/node: doctor reports an unreachable node, until it is started" {
	use_ring 4
	kill_nodes 4
	wait_for 60 doctor_reports chordd/node 'has been unreachable'
	start_node 4
	is_repaired
}

@test "chordd/node: doctor reports a retired node, until chordctl check --forget is run" {
	use_ring 4
	kill_nodes 4
	wait_for 60 doctor_reports chordd/node 'has been unreachable'
	wait_for_ring -q
	from_page 'chordctl check --forget'
	is_repaired
}

@test "chordd/too-few-nodes and chordd/inconsistent: adding a node repairs the ring" {
	use_ring 3
	chordctl leave "${address[3]}" --timeout 60s
	wait "${pid[3]}"
	forget_nodes 3
	wait_for 60 doctor_reports chordd/too-few-nodes 'too few nodes'
	start_node 4 --join "${address[1]}"
	from_page 'chordctl check -w 5m'
	is_repaired
}

@test "chordd/disk: a full disk is reported and refuses writes, until space is freed" {
	local name
	use_ring 3
	name=$(owned_name 1)
	fill_disk 1
	use_node 2
	run -75 chordctl put "$name" value --timeout 2s
	[[ $output == *"is full; free some space on ${address[1]}"* ]]
	run -76 chordctl put "$(owned_name 2)" value --w 3 --timeout 2s
	[[ $output == *"disk is full"* ]]
	run -1 chordctl check
	[[ $output == *"${address[1]}: the disk is full"* && $output == *differ* ]]
	doctor_reports chordd/disk 'the disk is full'
	ids_are "chordd/disk/${address[1]}"
	http GET /readyz 503 | grep 'the disk is full'
	[ "$(grep -c 'the disk is full' log1)" -eq 1 ]
	free_disk 1
	is_repaired
	http GET /readyz 200
	chordctl put "$name" value
}

@test "chordd/disk: stopping the node with the full disk lets writes succeed again" {
	local name
	use_ring 4
	name=$(owned_name 4)
	head -c 400000 /dev/zero | chordctl put "$name"
	fill_disk 4
	run -75 chordctl put "$name" value --timeout 2s
	doctor_reports chordd/disk 'the disk is full'
	kill "${pid[4]}"
	wait "${pid[4]}"
	forget_nodes 4
	is_repaired
	chordctl put "$name" value
}

@test "chordd/same-id: doctor reports a copied node, until its directory is emptied" {
	use_ring 3
	cp -a d3 d4
	start_node 4
	for node in 1 2 3 4; do
		use_node "$node"
		wait_for 60 doctor_reports chordd/same-id 'have the same id'
	done
	kill "${pid[4]}"
	wait "${pid[4]}"
	rm -r d4/*
	start_node 4
	is_repaired
}

@test "chordd/lost: starting one of the dead nodes brings the lost records back" {
	use_ring 6
	lose_records
	start_node "${holders[1]}"
	wait_for 60 chordctl get 100
	from_page 'chordctl check -w 1m --forget'
	is_repaired
}

@test "chordd/lost: importing a backup restores only the lost records" {
	use_ring 6
	lose_records
	the_FILE=backup
	from_page 'chordctl import'
	from_page 'chordctl check -w 1m --forget'
	{ grep -Ff lost backup; grep -vFf lost expected; } | sort >restored
	mv restored expected
	is_repaired
}

@test "chordd/lost: importing a backup restores the records after the dead nodes are replaced" {
	local node
	use_ring 6
	lose_records
	for node in 7 8 9 10; do start_node $node --join "${address[$(in_order | head -n 1)]}"; done
	for node in 7 8 9 10; do wait_for 60 grep -qw serving "log$node"; done
	run -75 chordctl get 100 --timeout 1s
	the_FILE=backup
	wait_for 60 from_page 'chordctl import'
	from_page 'chordctl check -w 1m --forget'
	{ grep -Ff lost backup; grep -vFf lost expected; } | sort >restored
	mv restored expected
	is_repaired
}
