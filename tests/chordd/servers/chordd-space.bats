# chordd: nodes on small disks, which fill up.
# shellcheck disable=SC2154 # The arrays belong to lib/chordd.bash.
bats_require_minimum_version 1.5.0

load ../lib/chordd
load ../../lib/faults

setup() {
	chordd_setup
	unshare -m true 2>/dev/null || skip 'by design: only root can mount a disk'
	head -c 100000 /dev/urandom >value
	mkdir small disk
	cat >small/chordd <<-END
		#!/bin/sh
		exec unshare -m sh -c 'mount -t tmpfs -o size=48m none disk && exec "\$@"' sh \
		    $(type -P chordd) "\$@"
	END
	chmod +x small/chordd
}

teardown() { [ ${#pid[@]} -eq 0 ] || kill_nodes "${!pid[@]}"; }

start_small_node() { PATH=$PWD/small:$PATH start_node "$@" --data disk/d --compare-every 1s; }

# put_values PREFIX COUNT [CURL-OPTION...]: stores the file "value" under PREFIX1 to PREFIX<COUNT>.
put_values() {
	curl -fs -X PUT --data-binary @value "${@:3}" \
	    "http://${address[1]}/v1/kv/$1[1-$2]" >/dev/null
}

fill_ring() {
	run ! put_values old 480 -Z
	grep 'the disk is full.*ten minutes.*stop that node' log*
}

has_room_for() { put_values new "$1" --fail-early --retry 60 --retry-delay 1 --retry-all-errors; }
old_values_exist() { [ "$(chordctl ls old | wc -l)" -ge 350 ]; }

@test "a full ring accepts writes again after nodes have joined" {
	for node in 1 2 3; do start_small_node "$node"; done
	use_all
	wait_for_ring -q
	fill_ring
	for node in {4..10}; do start_small_node "$node"; done
	wait_for_ring -q
	has_room_for 100
	wait_for 60 old_values_exist
	chordctl get old1 | cmp - value
}

@test "deleting a third of the records makes room on a full node" {
	start_small_node 1 --replicas 1
	use_all
	wait_for_ring -q
	fill_ring
	curl -fsS --fail-early -X DELETE "http://${address[1]}/v1/kv/old[1-350:3]"
	has_room_for 50
	wait_for_ring -q
}

@test "leave fails if the remaining node has no room for the records" {
	start_node 1 --replicas 1 --leave-timeout 2s
	use_all
	wait_for_ring -q
	start_small_node 2 --replicas 1
	wait_for_ring -q
	exits_with 1 head -c 50M /dev/zero >"/proc/${pid[2]}/cwd/disk/filler"
	run put_values new 1000
	run -75 chordctl leave "${address[1]}"
	[[ $output == *'keep its directory'* ]]
	exits_with 75 wait "${pid[1]}"
	forget_nodes 1
}

is_leaving() { curl -s "http://${address[1]}/readyz" | grep -q leaving; }

@test "leave fails if another leave is waiting, or if the node is killed during the handover" {
	local client
	start_node 1 --replicas 1
	use_all
	wait_for_ring -q
	start_small_node 2 --replicas 1
	wait_for_ring -q
	exits_with 1 head -c 50M /dev/zero >"/proc/${pid[2]}/cwd/disk/filler"
	run put_values new 1000
	chordctl leave "${address[1]}" 2>err 3>&- &
	client=$!
	wait_for 20 is_leaving
	run -75 chordctl leave "${address[1]}"
	[[ $output == *'is still handing over its records' ]]
	kill_nodes 1
	exits_with 75 wait "$client"
	grep 'keep its directory' err
}

@test "replicas keep their copies of records that the owner cannot store on its full disk" {
	for node in 1 2 3; do start_small_node "$node"; done
	use_node 1
	wait_for_ring -q
	truncate -s 10000 value
	put_values old 300
	wait_for_ring -q
	exits_with 1 head -c 50M /dev/zero >"/proc/${pid[3]}/cwd/disk/filler"
	kill -STOP "${pid[3]}"
	put_values new 300 --retry 9
	kill -CONT "${pid[3]}"
	wait_for 60 grep -q 'the disk is full' log3
	# Wait longer than five comparison periods, after which a node drops copies that no owner
	# claims.
	hold_fault_for 9
	for node in 1 2; do node_says "$node" /v1/node | jq -e '.records == 600'; done
}

@test "cached results make room for other values, and a full ring only costs a miss" {
	local i
	start_small_node 1 --replicas 1
	use_all
	wait_for_ring -q
	export DCACHE_STORE=chordd://${address[1]}
	for i in {1..20}; do
		[ "$(dcache run 1h --key "$i" -- head -c 3M /dev/zero | wc -c)" = 3145728 ]
	done
	is_new_result_kept() {
		dcache run 1h --key new -- head -c 3M /dev/zero >/dev/null
		[ "$(dcache run 1h --key new -- false | wc -c)" = 3145728 ]
	}
	wait_for 60 is_new_result_kept
	head -c 30M /dev/urandom >file
	chordctl put name <file
	chordctl get name | cmp - file
	is_miss() { [ "$(dcache run 1h --key new -- echo miss | wc -c)" = 5 ]; }
	wait_for 60 is_miss
	run -75 sh -c 'head -c 100M /dev/zero | chordctl put name --timeout 3s'
	chordctl get name | cmp - file
	head -c 3M file | chordctl put other
}
