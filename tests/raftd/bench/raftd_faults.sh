#!/bin/bash
# Measures raftd in four situations: the time from kill -9 of the leader to the next acknowledged
# write, compared with etcd; leader changes while a compiler loads the CPUs; startup with many keys;
# and a single write from a shell.  `make bench` runs it.
#
# FAILOVERS=20     kills of raftd's leader; etcd gets a quarter as many; figures are medians
# NODES=3          size of raftd's cluster
# PART=failover    measure only the kills
# BESIDE=60        seconds of writes while `make -j2` runs
# KEYS=1000000     keys for the startup measurement
# COMMANDS=50      writes from a shell
# QUICK=1          a smoke run: 3 kills, 5 seconds, 100,000 keys
#
# Timings are not checked: the exit status is 0 unless something failed to run.
# shellcheck disable=SC1091,SC2034,SC2154 # the files of tests/lib set and look at more
set -u -o pipefail

[ -z "${QUICK-}" ] || : "${FAILOVERS:=3}" "${BESIDE:=5}" "${KEYS:=100000}"
: "${FAILOVERS:=20}" "${BESIDE:=60}" "${KEYS:=1000000}" "${COMMANDS:=50}" "${NODES:=3}"
: "${TMPDIR:?is set by scripts/with-build}"

scripts/deps servers || exit
root=$PWD lua=$PWD/tests/raftd/bench/raftd.lua
source tests/raftd/lib/raftd.bash && source tests/dlock/lib/etcd.bash || exit
source tests/lib/measure.bash || exit

dir=$TMPDIR/bench-raftd-faults
mkdir -p "$dir" && cd "$dir" || exit
nodes=() etcd_pids=()
declare -A address=() pid_of=()
tidy_up() {
	stop_etcd
	raftd_teardown
	cd / && rm -rf "$dir"
}
trap tidy_up EXIT

die() {
	echo "raftd_faults.sh: $*" >&2
	exit 1
}
now_ms() { echo $((${EPOCHREALTIME/./} / 1000)); }
# spread FILE: prints the median, minimum and maximum of the numbers in the file.
spread() {
	sort -g "$1" | awk '{ v[NR] = $1 }
	    END { printf "%s (%s to %s)", v[int((NR + 1) / 2)], v[1], v[NR] }'
}

# until_written BEGIN COMMAND...: prints the milliseconds from BEGIN until the command succeeds.
until_written() {
	local begin=$1
	shift
	wait_for 60 "$@" || die "no write in 60 s"
	echo $(($(now_ms) - begin))
}

# ---- kill -9 of the leader.

# put_raftd ADDRESS...: tries a write on each node until a write succeeds.  Some servers never reply
# to a write that was in flight, so each attempt times out after 0.3 s.
put_raftd() {
	local a
	for a; do
		[ "$(curl -s -m 0.3 -X PUT -d "$EPOCHREALTIME" "http://$a/v1/kv/k")" != true ] ||
		    return 0
	done
	return 1
}
# has KEY VALUE ADDRESS: succeeds if the node's local state has this value (a stale read).
has() { [ "$(curl -s -m 5 "http://$3/v1/kv/$1?raw&stale")" = "$2" ]; }

# write_after_kill LEADER ADDRESS...: times a write that starts after the kill.
write_after_kill() {
	local begin
	begin=$(now_ms)
	kill_node "$1" 2>/dev/null
	until_written "$begin" put_raftd "${@:2}"
}

# request_during_kill LEADER ADDRESS...: times the command in the array `client`.  The leader is
# stopped first, so that it dies while the command's first request is in progress.
request_during_kill() {
	local begin pid store=http://$2,$3
	kill -STOP "${pid_of[$1]}"
	RAFTD_STORE=$store DLOCK_STORE=$store "${client[@]}" >/dev/null &
	pid=$!
	sleep 0.02
	begin=$(now_ms)
	kill_node "$1" 2>/dev/null
	wait "$pid" || die "${client[0]} failed"
	echo $(($(now_ms) - begin))
}

# kill_raftd FUNCTION: runs a function that kills the leader and times the failover, and then
# restarts the killed node.
kill_raftd() {
	local old n others
	old=$(leader) || die "raftd has no leader"
	others=()
	for n in "${!address[@]}"; do [ "$n" = "$old" ] || others+=("${address[$n]}"); done
	"$1" "$old" "${others[@]}"
	wait_for 60 put_raftd "${others[@]}" || die "no write in 60 s"
	start_node "$old" --listen "${address[$old]}" >&2 || die "a node did not come back"
	n=$(curl -s -m 5 "http://${others[0]}/v1/kv/k?raw")
	wait_for 60 has k "$n" "${address[$old]}" || die "a node did not catch up"
}

# put_etcd MEMBER...: tries a write on each of these etcd members until a write succeeds.
put_etcd() {
	local i
	for i; do
		[[ $(curl -s -m 0.3 "http://${etcd_addresses[i]}/v3/kv/put" \
		    -d '{"key":"aw==","value":"aw=="}') != *revision* ]] || return 0
	done
	return 1
}
kill_etcd() {
	local old i others=() command begin
	old=$(etcd_leader) || die "etcd has no leader"
	for i in 0 1 2; do [ "$i" = "$old" ] || others+=("$i"); done
	mapfile -d '' command <"/proc/${etcd_pids[old]}/cmdline"
	begin=$(now_ms)
	kill -9 "${etcd_pids[old]}"
	wait "${etcd_pids[old]}" 2>/dev/null
	until_written "$begin" put_etcd "${others[@]}"
	"${command[@]}" 2>>etcd.log &
	etcd_pids[old]=$!
	wait_for 60 put_etcd "$old" || die "a member of etcd did not come back"
}

# repeat N FILE COMMAND...: runs the command N times, and appends its output to FILE.  The command
# updates the variables that track the nodes, so it must not run in a subshell.
repeat() {
	local i
	for ((i = 0; i < $1; i++)); do "${@:3}" >>"$2"; done
}

failover() {
	start_cluster "$NODES" || die "raftd did not start"
	start_etcd 3 || die "etcd did not start"
	repeat "$FAILOVERS" raftd.ms kill_raftd write_after_kill
	repeat $(((FAILOVERS + 3) / 4)) etcd.ms kill_etcd
	echo "kill -9 of the leader to the next write, ms:" \
	    "raftd $(spread raftd.ms), etcd $(spread etcd.ms)"
	figure raftd 'from kill -9 of the leader to the next write' ms "$(median raftd.ms)" \
	    etcd "$(median etcd.ms)"
	stop_etcd
	client=(raftctl put k v)
	repeat "$FAILOVERS" raftctl.ms kill_raftd request_during_kill
	client=(dlock -w 60s job true)
	repeat "$FAILOVERS" dlock.ms kill_raftd request_during_kill
	echo "kill -9 of the leader to the end of an interrupted command, ms:" \
	    "raftctl put $(spread raftctl.ms), dlock $(spread dlock.ms)"
}

# ---- While a compiler runs.

metric() { curl -sS "http://$1/metrics" | awk -v n="raftd_$2" '$1 == n { print $2 }'; }

beside_make() {
	local at before after line compiler
	at=${address[$(leader)]}
	before=$(metric "$at" raft_leader_changes_total)
	CCACHE_DISABLE=1 timeout "$BESIDE" bash -c "while make -C '$root' -j2 B='$dir/build' all; do
	    rm -rf '$dir/build'; done" >/dev/null 2>&1 &
	compiler=$!
	line=$(wrk -t 1 -c 16 -d "${BESIDE}s" -s "$lua" "http://$at" -- raftd put 1 | tail -n 1)
	wait "$compiler"
	after=$(metric "$at" raft_leader_changes_total)
	echo "$BESIDE s beside make -j2: changes of leader $((after - before));" \
	    "writes/s, p50 ms, p99 ms, errors: $line"
	[ "$after" = "$before" ] || grep -hE 'stall|leading|leader' log.* | tail -n 20
}

# ---- One node with many keys.

many_keys() {
	local n begin
	start_raftd --data many || die "raftd did not start"
	for ((n = 1; $(metric "${url#http://}" kv_keys) < KEYS; n++)); do
		wrk -t 1 -c 16 -d 1s -s "$lua" "$url" -- raftd fill "$n" >/dev/null ||
		    die "wrk failed"
	done
	n=$(metric "${url#http://}" kv_keys)
	kill -9 "$raftd"
	wait "$raftd" 2>/dev/null
	nodes=()
	begin=$(now_ms)
	start_raftd --data many || die "raftd did not start again"
	curl -sS "$url/v1/kv/bench/000?raw" >/dev/null
	echo "restart after kill -9 with $n keys of 64 bytes: $(($(now_ms) - begin)) ms," \
	    "$(awk '$1 == "VmRSS:" { printf "%.0f", $2 / 1024 }' "/proc/$raftd/status") MiB"
}

# ---- From a shell.

from_a_shell() {
	local i begin
	start_etcd 1 || die "etcd did not start"
	for ((i = 0; i < COMMANDS; i++)); do
		begin=${EPOCHREALTIME/./}
		raftctl put k "$i" >/dev/null || die "raftctl put failed"
		echo $((${EPOCHREALTIME/./} - begin)) >>raftctl.us
		begin=${EPOCHREALTIME/./}
		ETCDCTL_API=3 etcdctl --endpoints "${etcd_addresses[0]}" put k "$i" >/dev/null ||
		    die "etcdctl put failed"
		echo $((${EPOCHREALTIME/./} - begin)) >>etcdctl.us
	done
	echo "one write from a shell, us: raftctl put $(spread raftctl.us)," \
	    "etcdctl put $(spread etcdctl.us)"
	figure raftd 'one write from a shell, one node' ms "$(median raftctl.us) / 1e3" \
	    etcdctl "$(median etcdctl.us) / 1e3"
	stop_etcd
}

echo "# load of the machine by others: $(cut -d ' ' -f 1-3 /proc/loadavg)"
failover
[ "${PART-}" != failover ] || exit 0
beside_make
raftd_teardown
nodes=()
many_keys
! command -v raftctl >/dev/null || from_a_shell
