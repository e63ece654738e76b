# raftd with a data directory that is incomplete, damaged or from another node: the node never
# silently recreates state that it had acknowledged.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/raftd
load ../lib/faults

setup() { raftd_setup; }
teardown() {
	end_faults
	raftd_teardown
}

# end_raftd: stops the node of start_raftd, so that the test can modify its directory.
end_raftd() {
	kill "$raftd"
	exits_with 0 wait "$raftd"
	forget_node "$raftd"
}

# refuses STATUS DIR TEXT: checks that raftd does not start, changes nothing, and suggests a fix.
refuses() {
	files_of "$2" >before
	run "-$1" --separate-stderr raftd --data "$2" --listen unix:s
	[[ $stderr == *"$3"*"raftctl wal repair '$2'"* ]]
	files_of "$2" | cmp - before
}
# The lock file is ignored, because any process that opens the directory creates it.
files_of() { find "$1" -type f ! -name lock -exec sha256sum {} + | sort; }

@test "a member that lost its log does not start, and acknowledged writes survive" {
	start_cluster 3
	local l other lost
	l=$(leader)
	for lost in a b c; do [ "$lost" = "$l" ] || break; done
	for other in a b c; do [[ $other = "$l" || $other = "$lost" ]] || break; done
	answer_of "$l" PUT /v1/kv/before 200 -d v
	stop_node "$other"
	answer_of "$l" PUT /v1/kv/order-42 200 -d paid
	kill_node "$l"
	kill_node "$lost"
	rm -r "$lost/log"
	refuses 8 "$lost" "'$lost/log' is missing"
	mkdir "$lost/log"
	refuses 8 "$lost" 'the log is missing'
	start_node "$other" --listen "$(address_of "$other")"
	start_node "$l" --listen "$(address_of "$l")"
	wait_for 60 has_leader "$(address_of "$l")"
	[ "$(answer_of "$other" GET '/v1/kv/order-42?raw' 200)" = paid ]

	# The member can rejoin as a new node.
	run -8 --separate-stderr raftctl wal repair "$lost" --yes
	[[ $stderr == *"empty '$lost' and let the node join again"* ]]
	rm -r "$lost"
	start_node "$lost" --listen "$(address_of "$lost")" --join "$(address_of "$l")"
	votes() { [ "$(status_of "$l" '.Members | map(select(.Voter)) | length')" = 3 ]; }
	wait_for 60 votes
}

@test "wal repair recreates a missing identity file from the log" {
	start_raftd --data d
	raftctl put a b
	end_raftd
	cp d/identity id
	rm d/identity
	refuses 78 d "'d' has a log, but no 'identity' file that names its node"
	run -8 raftctl wal check d
	run -8 raftctl recover d
	run -1 --separate-stderr raftctl wal repair d
	[[ $stderr == *"nothing was changed"* ]]
	[ ! -e d/identity ]
	: >d/identity
	refuses 78 d "'d/identity' is damaged"
	run -0 raftctl wal repair --yes d
	head -n 3 d/identity | cmp - <(head -n 3 id)
	start_raftd --data d
	[ "$(raftctl get a)" = b ]
}

@test "raftd refuses to start with an outdated identity file or that of another node" {
	start_node w --bootstrap-expect 2
	stop_node w
	start_raftd --data d
	raftctl put a b
	end_raftd
	cp d/identity id
	cp w/identity d/identity
	run -78 raftd --data d --listen unix:s
	sed 's/^cluster.*/cluster 0000000000000000/' id >d/identity
	refuses 8 d "'d/identity' is older than the log beside it"
	run -0 raftctl wal repair --yes d
	start_raftd --data d
	[ "$(raftctl get a)" = b ]
}

@test "if log files are missing, raftd exits with status 8 unless it still has all data" {
	local i kept left lost
	start_raftd --data d --snapshot-entries 20
	head -c 400000 /dev/zero >value
	for i in $(seq 30); do raftctl put "k$((i % 3))" - --timeout 60s <value; done
	raftctl put last value --timeout 60s
	end_raftd
	mapfile -t files < <(cd d && find log -type f ! -name lock)
	[ "${#files[@]}" -ge 3 ]
	left=$(rounds 8)
	while ((left-- > 0)); do
		rm -rf x
		cp -r --sparse=always d x
		lost=()
		for i in "${files[@]}"; do ((RANDOM % 2)) || lost+=("x/$i"); done
		echo "lost: ${lost[*]}"
		[ "${#lost[@]}" -gt 0 ] || continue
		rm "${lost[@]}"
		kept=0
		raftctl wal check x || kept=$?
		if [ "$kept" -ne 0 ]; then
			[ "$kept" -eq 8 ]
			run -8 raftd --data x --listen unix:s
			continue
		fi
		start_raftd --data x
		[ "$(raftctl get last --timeout 60s)" = value ]
		[ "$(raftctl get k1 --timeout 60s | wc -c)" = 400000 ]
		end_raftd
	done
}

@test "a node starts on a full disk" {
	unshare -m true 2>/dev/null || skip 'by design: nothing may be mounted here'
	mkdir disk
	unshare -m bash -eu -c '
		mount -t tmpfs -o size=12m none disk
		begin() {
			rm -f port
			raftd --data disk/d --listen 127.0.0.1:0 --port-file port 2>>log & pid=$!
			until [ -e port ]; do kill -0 $pid; done
			export RAFTD_STORE=http://127.0.0.1:$(<port)
		}
		begin
		raftctl put a b --timeout 60s
		kill $pid && wait $pid
		dd if=/dev/zero of=disk/fill bs=4k 2>/dev/null || true
		begin
		[ "$(raftctl get a --timeout 60s)" = b ]
		kill $pid && wait $pid' 3>&-
}

@test "an interrupted cluster bootstrap resumes" {
	local left
	left=$(rounds 6)
	while ((left-- > 0)); do
		rm -rf d
		set_disk_faults d "slow $((RANDOM % 30))"
		with_faulty_disk d begin_founding
		started() { [ -e d/log ] || [ -e d/identity ]; }
		wait_for 60 started
		hold_fault_for "0.0$((RANDOM % 10))"
		kill -9 "$founder"
		wait "$founder" || true
		start_raftd --data d
		raftctl put a b --timeout 60s
		end_raftd
	done
}
begin_founding() {
	raftd --data d --listen unix:f 2>>log 3>&- &
	founder=$!
}

@test "raftd refuses a chordd data directory, and does not suggest a repair" {
	local chordd
	chordd --data y --listen 127.0.0.1:0 --port-file y.port 2>y.log 3>&- &
	chordd=$!
	wait_for 60 test -e y.port
	kill "$chordd"
	wait "$chordd"
	run -78 raftd --data y --listen 127.0.0.1:0
	[[ $output == *"'y' is a data directory of chordd"* && $output != *repair* ]]
	run ! raftctl wal repair y
	[[ $output == *"'y' is a data directory of chordd"* && $output != *empty* ]]
}
