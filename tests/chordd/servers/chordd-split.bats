# chordd: rings that a network partition has split.  `make soak` prints how long the merges take.
# shellcheck disable=SC2030,SC2031,SC2034,SC2154 # the arrays belong to lib/network.bash
bats_require_minimum_version 1.5.0

load ../lib/network
load ../../lib/faults

setup() { network_setup; }
teardown() { network_teardown; }

# write_before_split N...: writes the names that write_in_parts deletes.
write_before_split() {
	local i
	for i; do put_all 1 "deleted$i" old; done
	ctl 1 check -q -w 60s
}

# write_in_parts N...: writes and deletes names through these nodes, one in each network partition.
write_in_parts() {
	local i
	for i; do
		put_all "$i" "own$i" "$i"
		put_all "$i" shared "$i"
		# The nodes of a partition can delete only names of which they have a copy.
		put_all "$i" "deleted$i" new
		delete_all "$i" "deleted$i"
	done
}

assert_merged_writes() {
	local i
	for i; do all_are 1 "own$i" "$i"; done
	all_are 2 shared "${*: -1}"
	[ "$(ctl 1 ls | wc -l)" = $((20 * ($# + 1))) ]
}

@test "a ring split into three partitions merges, keeping the writes and deletions of each" {
	boot_ring 6
	write_before_split 1 3 5
	move_hosts 2 3 4
	move_hosts 3 5 6
	wait_for_part 1 2
	wait_for_part 3 4
	wait_for_part 5 6
	write_in_parts 1 3 5
	[ -z "${SOAK-}" ] || hold_fault_for 60
	heal
	assert_merged_writes 1 3 5
}

@test "a partitioned node is reported as absent, and gets the new records when it reconnects" {
	boot_ring 3
	wait_for_neighbours
	write_before_split 1
	move_hosts 2 3
	wait_for 60 node_has 1 '.absent[0].node.address == "10.0.0.3:8510"'
	has_metric() { on 1 curl -fs http://127.0.0.1:8510/metrics | grep -qx "$1"; }
	has_metric 'chordd_absent_nodes 1'
	wait_for 60 has_metric 'chordd_links 1'
	wait_for_part 3
	write_in_parts 1
	heal
	assert_merged_writes 1
}

@test "a split ring merges although nodes restarted, joined and left during the split" {
	boot_ring 5
	write_before_split 1 3
	move_hosts 2 3 4 5
	wait_for_part 1 2
	wait_for_part 3 4 5
	add_host 6
	move_hosts 2 6
	boot 6 --join 10.0.0.3:8510
	wait_for_part 3 4 5 6
	halt TERM 5
	wait_for_part 3 4 6
	write_in_parts 1 3
	halt KILL 1 2 3 4 6
	for i in 1 2 3 4 6; do boot "$i"; done
	wait_for_part 1 2
	wait_for_part 3 4 6
	# A new ring at the address of the node that has left must stay separate.
	rm -r d5
	move_hosts 3 5
	boot 5 --bootstrap-expect 1
	wait_for_part 5
	repair_network
	ctl 1 check -q -w 90s --nodes 5
	assert_merged_writes 1 3
	node_has 5 '.successors == [] and .predecessor == null and .records == 0'
}

@test "writes in a two-node partition reach their owners after a ring of 24 nodes merges" {
	[ -n "${SOAK-}" ] || skip 'by design: only in make soak'
	boot_ring 24
	write_before_split 1 23
	move_hosts 2 23 24
	wait_for_part 23 24
	ctl 1 check -q -w 60s --nodes 22
	write_in_parts 1 23
	heal
	assert_merged_writes 1 23
}

has_synced_after() { [ "$(awk '$1 == "synced" { print $2 }' "d$1/ring-history")" -gt "$2" ]; }
is_refused() { node_has "$1" '.waiting // "" | test("split for more than a day")'; }

@test "a ring that was split for two days merges only after one side's records are deleted" {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: libfaketime blocks under sanitizers'
	needs faketime
	echo +0 >clock
	node_env=(LD_PRELOAD="$(faketime -m -f +0 printenv LD_PRELOAD)" DONT_FAKE_MONOTONIC=1
	    FAKETIME_TIMESTAMP_FILE="$PWD/clock" FAKETIME_CACHE_DURATION=1)
	boot_ring 4
	write_before_split 1
	move_hosts 2 3 4
	wait_for_part 1 2
	wait_for_part 3 4
	add_host 5
	move_hosts 2 5
	boot 5 --join 10.0.0.3:8510
	wait_for_part 3 4 5
	write_in_parts 1
	echo +2d >later
	mv later clock
	for i in 1 2 3 4 5; do
		wait_for 60 has_synced_after "$i" $(((EPOCHSECONDS + 86400) * 1000))
	done
	repair_network
	halt KILL 3 4 5
	# The partition of node 1 has never seen node 5.
	for i in 3 5; do
		boot "$i"
		wait_for 60 is_refused "$i"
		halt KILL "$i"
	done
	grep -q 'split for more than a day' log1
	rm -r d{3,4,5}/records
	for i in 3 4 5; do boot "$i"; done
	heal
	assert_merged_writes 1
}
