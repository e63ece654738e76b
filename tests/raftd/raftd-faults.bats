# A single raftd node under process, disk and clock faults: acknowledged writes survive, and the
# histories of concurrent clients are linearizable.
bats_require_minimum_version 1.5.0

load lib/raftd
load ../lib/faults

setup() {
	raftd_setup
}

teardown() {
	end_faults
	raftd_teardown
}

# Starts a node with the data directory d.  Clients use the socket n, because the port changes.
start_again() {
	start_raftd --data d --listen unix:n
}

metric() { curl -s --max-time 60 "$url/metrics" | sed -n "s/^$1 //p"; }

# Succeeds if $1 more entries were applied since $applied, which shows that clients make progress.
goes_on_by() {
	local now
	now=$(metric raftd_raft_applied_index)
	[ "$now" -ge $((applied + $1)) ] || return 1
	applied=$now
}

# works [ENTRIES]: waits until the node has applied ENTRIES more entries (default 50).
works() {
	applied=$(metric raftd_raft_applied_index)
	wait_for 60 goes_on_by "${1:-50}" 2>/dev/null || {
		echo "no work is done:"
		tail -n 5 log
		return 1
	}
}

# ends_with STATUS: waits for raftd to exit, and checks its exit status.
ends_with() {
	local code=0
	wait_for 60 gone "$raftd"
	wait "$raftd" || code=$?
	[ "$code" -eq "$1" ] || {
		echo "raftd ended with $code, not with $1"
		tail -n 5 log
		return 1
	}
}

@test "the linearizability checker detects writes lost by rolling back the data directory" {
	start_again
	start_load unix:n
	works
	kill "$raftd"
	ends_with 0
	cp -r --sparse=always d before
	start_again
	works 500
	kill "$raftd"
	ends_with 0
	rm -r d
	mv before d
	start_again
	exits_with 1 end_load >verdict
	grep -q "is not linearizable" verdict
}

@test "a node survives repeated kill -9 under load" {
	start_again
	start_load unix:n
	for ((i = $(rounds 10); i > 0; i--)); do
		works $((RANDOM % 300 + 1))
		kill -9 "$raftd"
		wait "$raftd" || :
		start_again
	done
	end_load
}

@test "a node that is restarted under load exits with status 0" {
	start_again
	start_load unix:n
	for ((i = $(rounds 5); i > 0; i--)); do
		works $((RANDOM % 300 + 1))
		kill "$raftd"
		ends_with 0
		start_again
	done
	end_load
}

@test "a node recovers from a pause longer than its clients' timeout" {
	start_again
	pause=1
	[ -z "${SOAK-}" ] || pause=5
	start_load -t 300 unix:n
	for ((i = $(rounds 2); i > 0; i--)); do
		works
		kill -STOP "$raftd"
		hold_fault_for "$pause"
		kill -CONT "$raftd"
	done
	works
	end_load
}

@test "on a full disk reads are served, and writes resume when there is space" {
	with_faulty_disk d start_again
	start_load unix:n
	works
	set_disk_faults d "full 20000"
	wait_for 60 writes_wait
	answer GET /v1/kv/none 404
	set_disk_faults d
	works
	end_load
	kill "$raftd"
	ends_with 0
}

# Every interface that an operator may check reports the full disk.
@test "a full disk is reported, and writes are refused until there is space" {
	with_faulty_disk d start_again
	answer PUT /v1/kv/a 200 -d 1
	set_disk_faults d "full 20000"
	head -c 400000 /dev/urandom >value
	curl -s -m 60 -X PUT --data-binary @value "$url/v1/kv/b" >waited &
	wait_for 60 is_told_full
	answer PUT /v1/kv/c 503 -d 1 | grep -q 'disk .* full; nothing was done'
	[ "$(header X-Raftd-Outcome)" = none ]
	answer GET /v1/kv/a?raw 200 | grep -qx 1
	answer GET /v1/status/raft 200 | jq -r .DiskFull | grep -q "space in '.*No space left"
	export RAFTD_STORE=unix:n
	raftctl status |
	    grep -q "the disk is full, writes are waiting for free space in '.*No space left"
	exits_with 1 raftctl doctor >found
	grep -q 'the disk is full' found
	grep -q 'free some space on that disk' found
	exits_with 75 raftctl put c 1
	set_disk_faults d
	wait $!
	wait_for 60 is_told_free
	answer PUT /v1/kv/c 200 -d 1
	[ "$(grep -c 'the disk is full' log)" -eq 1 ]
	[ "$(grep -c 'the disk has free space again' log)" -eq 1 ]
}

is_told_full() {
	curl -s --unix-socket n http://x/readyz | grep -q "the disk is full.* free space in '"
}
is_told_free() { ! is_told_full && grep -q 'the disk has free space again' log; }

writes_wait() { [ "$(metric raftd_disk_stall_seconds | cut -d. -f1)" -ge 1 ]; }

@test "reaching the file size limit is treated as a full disk" {
	start_again
	start_load unix:n
	works
	prlimit --pid "$raftd" --fsize=4096:unlimited
	wait_for 60 writes_wait
	prlimit --pid "$raftd" --fsize=unlimited:unlimited
	works
	end_load
}

@test "a failed sync ends the process with status 74, and is never retried" {
	with_faulty_disk d start_again
	start_load unix:n
	for ((i = $(rounds 3); i > 0; i--)); do
		works
		set_disk_faults d fail
		ends_with 74
		set_disk_faults d
		with_faulty_disk d start_again
	done
	end_load
}

@test "a disk that hangs: reads are served, writes wait and are not lost" {
	with_faulty_disk d start_again
	start_load unix:n
	works
	set_disk_faults d hang
	wait_for 60 writes_wait
	answer GET /v1/kv/none 404
	set_disk_faults d
	works
	set_disk_faults d "slow 20"
	works
	set_disk_faults d
	end_load
}

@test "a jump of the wall clock does not affect sessions or blocking queries" {
	with_faulty_disk d start_again
	session=$(answer PUT /v1/session/create 200 -d '{"TTL":"1h","LockDelay":"0s"}' | jq -r .ID)
	[ "$(answer PUT "/v1/kv/lock?acquire=$session" 200)" = true ]
	index=$(answer GET /v1/kv/lock 200 | jq '.[0].ModifyIndex')
	curl -s --max-time 60 "$url/v1/kv/lock?index=$index&wait=1h" >waited 3>&- &
	waiter=$!
	for wall in 100000 -100000; do
		set_disk_faults d "wall $wall"
		answer PUT /v1/kv/other 200 -d "$wall"
		[ "$(answer GET /v1/kv/lock 200 | jq -r '.[0].Session')" = "$session" ]
		! gone "$waiter" || false
	done
	[ "$(answer PUT /v1/kv/lock 200 -d woken)" = true ]
	exits_with 0 wait "$waiter"
	[ "$(jq -r '.[0].Value' waited)" = d29rZW4= ]
	before=$EPOCHSECONDS
	kill "$raftd"
	ends_with 0
	# The time of the last log line shows that the clock did jump.
	logged=$(date -d "$(sed -n '$s/^ts=\([^ ]*\).*/\1/p' log)" +%s)
	[ "$logged" -ge $((before - 100000)) ]
	[ "$logged" -le $(($(date +%s) - 100000)) ]
}

@test "a node starts from a directory copied under load, and has the earlier writes" {
	start_again
	start_load unix:n
	works 500
	answer PUT /v1/kv/before 200 -d copied
	cp -r --sparse=always d copy
	works
	end_load
	start_raftd --data copy
	[ "$(answer GET '/v1/kv/before?raw' 200)" = copied ]
}

# A clean shutdown marks the whole log as durable, so damage is never mistaken for a torn tail.
@test "raftd exits with status 8 if any byte of its log is corrupted" {
	local at was left
	left=$(rounds 10)
	start_again
	start_load -n 300 unix:n
	wait "$load"
	load=
	answer PUT /v1/kv/last 200 -d value
	kill "$raftd"
	ends_with 0
	used=$(grep -abo value "$wal" | tail -n 1 | cut -d: -f 1)
	while ((left-- > 0)); do
		at=$(((RANDOM * 32768 + RANDOM) % used))
		was=$(byte_at "$at")
		set_byte "$at" $(((was + 1 + RANDOM % 255) % 256))
		run -8 --separate-stderr raftd --data d --listen unix:s
		[[ $stderr == *"'0000000000000001.wal'"* ]]
		set_byte "$at" "$was"
	done
	start_again
	[ "$(answer GET '/v1/kv/last?raw' 200)" = value ]
}

wal=d/log/0000000000000001.wal

byte_at() { od -An -tu1 -j "$1" -N 1 "$wal" | tr -d ' '; }

set_byte() {
	printf '%b' "\\x$(printf %x "$2")" |
	    dd of="$wal" bs=1 seek="$1" conv=notrunc status=none
}
