# raftctl: checking, repairing and recovering the directories of stopped nodes, and doctor, which
# recommends these commands.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/raftd
load ../lib/faults

setup() { raftd_setup; }
teardown() {
	end_faults
	raftd_teardown
}

# bats test_tags=quick
@test "wal check reads a log, and changes nothing" {
	start_raftd --data d
	raftctl put k v
	run -75 --separate-stderr raftctl wal check d
	[[ $stderr == *"another raftd uses 'd'"* ]]
	stop_node_of_pid
	find d/log -type f -exec sha256sum {} + | sort >before
	run -0 raftctl wal check d
	jq -e '(.last | tonumber) >= 3 and .torn_bytes == "0"' <<<"$output"
	find d/log -type f -exec sha256sum {} + | sort | cmp - before
}
stop_node_of_pid() {
	kill "$raftd"
	wait "$raftd"
	forget_node "$raftd"
}

# bats test_tags=quick
@test "wal check detects a corrupted byte" {
	start_raftd --data d
	local i segment
	for i in 1 2 3 4 5; do raftctl put k "value $i"; done
	stop_node_of_pid
	segment=$(grep -al 'value 2' d/log/*)
	i=$(grep -abo 'value 2' "$segment" | head -n 1 | cut -d: -f1)
	printf X | dd of="$segment" bs=1 seek="$i" conv=notrunc status=none
	run -8 --separate-stderr raftctl wal check d
	[[ -z $output && $stderr == *"is damaged at offset"*"raftctl wal repair"* ]]
}
# spoil DIR TEXT: corrupts the first byte of TEXT in the log.
spoil() {
	local segment at
	segment=$(grep -al "$2" "$1"/log/*.wal | head -n 1)
	at=$(grep -abo "$2" "$segment" | head -n 1 | cut -d: -f1)
	printf '\001' | dd of="$segment" bs=1 seek="$at" conv=notrunc status=none
}

@test "wal repair: a single node continues with the entries before the damage" {
	start_raftd --data d
	local i
	for i in 1 2 3 4 5; do raftctl put "k$i" "value $i"; done
	stop_node_of_pid
	run -0 raftctl wal repair d
	[ -z "$output" ]
	spoil d 'value 4'
	run -8 raftd --data d --listen 127.0.0.1:0
	run -1 --separate-stderr raftctl wal repair d
	[[ -z $output &&
	    $stderr == *"damaged at offset"*"store has 3 keys"*"nothing was changed"* ]]
	[ "$(echo d*)" = d ]
	# A data directory that is a symlink stays a symlink.
	mkdir disk
	mv d disk/d
	ln -s disk/d d
	run -0 raftctl wal repair --yes d
	[[ -L d && $(echo d* disk/*) == "d disk disk/d disk/d.lost-"* ]]
	start_raftd --data d
	[ "$(raftctl ls | paste -sd' ')" = 'k1 k2 k3' ]
	[ "$(raftctl get k3)" = 'value 3' ]
}

@test "raftd refuses to start until a misnamed copy of a log segment is removed" {
	start_raftd --data d
	raftctl put k v
	stop_node_of_pid
	cp d/log/000000000000000{1,9}.wal
	run -8 raftd --data d --listen 127.0.0.1:0
	[[ $output == *"'0000000000000009.wal'"*"move it out"* ]]
	run -8 raftctl wal repair --yes d
	[[ $output == *"move it out"* ]]
	rm d/log/0000000000000009.wal
	start_raftd --data d
	[ "$(raftctl get k)" = v ]
}

@test "wal repair: a cluster member starts empty, and gets all data from the other members" {
	start_cluster 3
	export RAFTD_STORE=http://${address[a]}
	raftctl put k 'a value' --timeout 60s
	c_has_all() { [ "$(status_of c .Applied)" = "$(status_of a .Commit)" ]; }
	wait_for 60 c_has_all
	stop_node c
	spoil c 'a value'
	run -1 --separate-stderr raftctl wal repair c
	[[ $stderr == *"start it again with "*"--join ${address[a]}"* ]]
	[[ $stderr == *"start it again with "*"--join ${address[b]}"* ]]
	[ "$(echo c*)" = c ]
	run -0 raftctl wal repair c --yes
	[[ $(echo c*) == "c c.damaged-"* ]]
	start_node c --listen "${address[c]}" --join "${address[a]}" --join "${address[b]}"
	whole() {
		[ "$(status_of a '.Members | map(select(.Voter)) | length')" = 3 ] &&
		    [ "$(status_of a '.Members | length')" = 3 ]
	}
	c_has_value() { [ "$(curl -sS "http://$(address_of c)/v1/kv/k?raw&stale")" = 'a value' ]; }
	wait_for 60 c_has_value
	wait_for 60 whole
}

@test "wal check and recover fail on a missing or empty directory" {
	mkdir empty
	run -66 raftctl wal check none
	run -78 raftctl wal check empty
	run -78 raftctl recover empty
	[ -z "$(ls empty)" ]
}

# bats test_tags=quick
@test "recover turns the last surviving node into a cluster, with all its data" {
	start_cluster 3
	export RAFTD_STORE=http://${address[a]}
	local i
	for i in $(seq 20); do raftctl put "k$i" "v$i" --timeout 60s; done
	caught_up() { [ "$(status_of b .Applied)" = "$(status_of a .Commit)" ]; }
	wait_for 60 caught_up
	DLOCK_STORE=$RAFTD_STORE dlock f dlock fence res true
	seen=$(raftctl get --json k20 | jq -r .index)
	for i in a b c; do kill_node $i; done

	run -1 --separate-stderr raftctl recover b
	[[ $stderr == *"store has 21 keys"*"dropped member: ${address[a]} a"* &&
	    $stderr == *"dropped member: "*"nothing was changed"* ]]
	[ "$(echo b*)" = b ]

	run -0 --separate-stderr raftctl recover b --yes
	[[ $(echo b*) == "b b.lost-"* ]]
	start_node b
	export RAFTD_STORE=http://${address[b]}
	[ "$(raftctl get k20 --timeout 60s)" = v20 ]
	# New indexes exceed any index that clients may have seen in the lost entries.
	[ "$(raftctl get --json k20 | jq -r .index)" -gt $((seen + 1000000)) ]
	DLOCK_STORE=$RAFTD_STORE dlock f dlock fence res true
	[ "$(raftctl ls k | wc -l)" = 20 ]
	[ "$(raftctl status --json | jq '.members | length')" = 1 ]
	raftctl put k1 new
	stop_node b
	start_node b
	export RAFTD_STORE=http://${address[b]}
	[ "$(raftctl get k1 --timeout 60s)" = new ]
	raftctl wal check b.lost-*
}

# bats test_tags=quick
@test "doctor is silent on a healthy cluster, and reports problems otherwise" {
	start_cluster 3
	export RAFTD_STORE=http://${address[a]}
	well() { run raftctl doctor; [[ $status -eq 0 && -z $output ]]; }
	wait_for 60 well
	kill_node c
	ill() {
		run raftctl doctor
		[[ $status -eq 1 && $output == *"c at ${address[c]} cannot be reached"* ]] &&
		    [[ $output == *"2 of 3 voters are up: one more failure stops writes"* ]]
	}
	# If c was the leader, the voters are counted only after the election.
	wait_for 60 ill
	kill_node b
	# Until a has noticed that b is down, doctor only advises to wait.
	dead() {
		run raftctl doctor
		[[ $status -eq 1 && $output == *"there is no leader: "*"start the members"* ]]
	}
	wait_for 60 dead
	# Without a majority, no member can be removed.
	[[ $output != *"member rm"* && $output == *"start the members that are missing"* ]]
	run -75 --separate-stderr raftctl get k
	[[ $stderr == *"No cluster leader"*"1 of 3 voters reachable, need 2" ]]
	DLOCK_STORE=$RAFTD_STORE run -75 dlock doctor
	[[ $output == *"check that a majority of the servers is running"* ]]
}

@test "doctor suggests no action that loses data when all members have changed address" {
	start_cluster 3
	local name
	for name in a b c; do stop_node "$name"; done
	for name in a b c; do start_node "$name"; done
	export RAFTD_STORE=http://${address[a]},${address[b]},${address[c]}
	lost() { run -1 raftctl doctor; [[ $output == *"cannot reach each other"* ]]; }
	wait_for 60 lost
	[[ $output == *"--join"* && $output != *recover* ]]
}

@test "doctor exits with status 1 and reports disk writes that took over 250 ms" {
	with_faulty_disk d start_raftd --data d
	raftctl put k v
	run -0 raftctl doctor
	set_disk_faults d 'slow 260'
	raftctl bench -n 12 --for 60s >figures
	run -1 raftctl doctor
	[[ $output == *" writes to the disk of "*" took over 250 ms"* ]]
	set_disk_faults d
}

# bats test_tags=quick
@test "bench prints figures for puts and gets, and leaves no keys behind" {
	start_raftd
	raftctl put k v
	run -0 raftctl bench -n 50 --clients 4 --size 1K --json
	[ "$(jq -r .what <<<"$output" | paste -sd' ')" = 'put get' ]
	jq -se 'all(.[]; .count == 50 and .clients == 4 and .size == 1024 and .per_second > 0 and
	    .p50_ms > 0 and .p50_ms <= .p99_ms and .p99_ms <= .max_ms)' <<<"$output"
	[ "$(raftctl ls)" = k ]
	run -0 raftctl bench -n 3
	[[ ${lines[0]} =~ ^put\ +3\ by\ 1\ of\ 256\ bytes ]]
	run -69 raftctl bench -s "unix:$PWD/nowhere"
}

@test "usage errors of the maintenance verbs exit with status 64" {
	assert_usage_errors raftctl <<-'END'
		wal
		wal check
		wal make x
		wal check x -s y
		wal check x --yes
		wal repair
		recover
		recover a b
		recover a -s x
		doctor x
		bench x
		bench -n 0
		bench -n 2 --clients 3
		bench --size 1
	END
}
