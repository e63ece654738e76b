#!/bin/bash
# Compares chordd with Debian's dhtnode (OpenDHT), with 20 nodes of each on this machine.
#
# RUNS=200       puts and gets of each
# QUICK=1        a smoke run: 20
#
# Puts go to one node, and gets to another.  chordd acknowledges a write when it is on two of three
# disks; dhtnode keeps values in memory.  curl measures the times of chordd on one connection, and
# dhtnode reports its own.  No time is asserted: the exit status is 0 unless a command failed.
set -u -o pipefail

[ -z "${QUICK-}" ] || : "${RUNS:=20}"
: "${RUNS:=200}" "${TMPDIR:?is set by scripts/with-build}"
dir=$TMPDIR/bench-chordd
mkdir -p "$dir" && cd "$dir" || exit
pids=()
tidy_up() {
	[ ${#pids[@]} -eq 0 ] || kill "${pids[@]}" 2>/dev/null
	wait
	rm -rf "$dir"
}
trap tidy_up EXIT

# up COMMAND...: retries the command until it succeeds, and exits the script after a minute.
up() {
	local end=$((SECONDS + 60))
	until "$@" >/dev/null 2>&1; do
		[ "$SECONDS" -lt "$end" ] || { echo "in vain: $*" >&2 && exit 1; }
		sleep 0.05
	done
}
kill_now() { kill -9 "$1" && wait "$1" 2>/dev/null; }
median() { sort -g "$@" | awk '{ v[NR] = $1 } END { printf "%.2f", v[int((NR + 1) / 2)] }'; }
head -c 1048576 /dev/zero | tr '\0' x >mib
hundred=$(printf 'v%.0s' {1..100})

# ---- chordd

at=()
for i in {0..19}; do
	chordd --data "c$i" --listen "127.0.0.$((i + 1)):0" --port-file "port$i" \
	    ${at[0]:+--join "${at[0]}"} 2>"log$i" &
	pids+=($!)
	up test -s "port$i"
	at+=("127.0.0.$((i + 1)):$(<"port$i")")
done
export CHORDD_STORE="http://${at[1]}"
up chordctl check --nodes 20

# by_curl NODE [LINE]: sends RUNS requests on one connection, and prints their times in ms.
by_curl() {
	local i
	for ((i = 1; i <= RUNS; i++)); do
		printf 'url = "http://%s/v1/kv/key%d"\n%s\n' "${at[$1]}" "$i" "${2-}"
		printf 'output = /dev/null\n'
		printf 'write-out = "%%{http_code} %%{time_total}\\n"\nsilent\nnext\n'
	done | sed '$d' >requests
	curl -K requests | awk '$1 != 200 { exit 1 } { print $2 * 1000 }'
}
by_curl 0 "$(printf 'request = PUT\ndata = "%s"' "$hundred")" >c.put || exit
by_curl 1 >c.get || exit
curl -fsS -w '%{stderr}%{time_total}\n' "http://${at[1]}/healthz?[1-$RUNS]" 2>&1 >/dev/null |
    awk '{ print $1 * 1000 }' >c.ping || exit
c_mib=$(curl -sS -T mib -o mib.answer -w '%{time_total}' "http://${at[0]}/v1/kv/mib") || exit
chordctl get mib | cmp - mib || exit
kill_now "${pids[0]}"
c_alive=0
for ((i = 1; i <= RUNS; i++)); do
	[ "$(chordctl get "key$i")" != "$hundred" ] || c_alive=$((c_alive + 1))
done

# ---- dhtnode, driven through its interactive prompt

if ! command -v dhtnode >/dev/null; then
	echo "dhtnode is not installed; chordd: put $(median c.put) ms, get $(median c.get) ms"
	exit 0
fi
declare -A in # maps a node's name to the file descriptor that takes its commands
# start_dht NAME [OPTION...]: starts a dhtnode that writes to NAME.out, and sets $port to its port.
start_dht() {
	local fd
	mkfifo "$1.in"
	dhtnode -p 0 "${@:2}" <"$1.in" >"$1.out" 2>&1 &
	pids+=($!)
	exec {fd}>"$1.in"
	in[$1]=$fd
	up grep -q 'running on port' "$1.out"
	port=$(sed -n 's/.*running on port \([0-9]*\).*/\1/p' "$1.out")
}
knows_others() {
	echo ll >&"${in[$1]}"
	grep -q 'Known nodes: \([89]\|1[0-9]\) good' "$1.out"
}
# asks NAME COMMAND PATTERN: sends the command, and prints the time in ms from the next reply that
# matches PATTERN.  Prints nothing if there is no such reply within 20 s.
asks() {
	local before end=$((SECONDS + 20))
	before=$(grep -c "$3" "$1.out")
	printf '%s\n' "$2" >&"${in[$1]}"
	until [ "$(grep -c "$3" "$1.out")" -gt "$before" ]; do
		[ "$SECONDS" -lt "$end" ] || return
		sleep 0.002
	done
	grep "$3" "$1.out" | tail -n 1 | sed -E 's/.*(took|after) ([0-9.]+) (us|ms|s).*/\2 \3/' |
	    awk '{ print $1 * ($2 == "s" ? 1000 : $2 == "us" ? 0.001 : 1) }'
}
key() { printf 'key%d' "$1" | sha1sum | cut -d' ' -f1; }

start_dht first
seed=127.0.0.1:$port
for i in second {3..19} putter; do start_dht "$i" -b "$seed"; done
up knows_others putter
up knows_others second
for ((i = 1; i <= RUNS; i++)); do
	asks putter "p $(key "$i") $hundred" 'Put: success'
done >d.put
for ((i = 1; i <= RUNS; i++)); do asks second "g $(key "$i")" 'Get: found'; done >d.get
d_mib=$(asks putter "p $(key 0) $(<mib)" 'Put: success')
kill_now "${pids[-1]}"
start_dht late -b "$seed"
up knows_others late
for ((i = 1; i <= RUNS; i++)); do
	asks late "g $(key "$i")" 'Get: \(completed\|failure\)' >/dev/null
done
d_alive=$(grep -c 'Get: found' late.out)

row() { printf '%-44s %10s %12s\n' "$@"; }
row "20 nodes; $RUNS values of 100 bytes" chordd dhtnode
row "put, median ms (two disks; memory)" "$(median c.put)" "$(median d.put)"
row "get at another node, median ms" "$(median c.get)" "$(median d.get)"
row "of them there after the putter was killed" "$c_alive" "$d_alive"
row "put of 1 MiB, ms" "$(awk -v s="$c_mib" 'BEGIN { print s * 1000 }')" "${d_mib:-not in 20 s}"
figure chordd put ms "$(median c.put)" dhtnode "$(median d.put)" 'one request' "$(median c.ping)"
figure chordd 'get from another node' ms "$(median c.get)" dhtnode "$(median d.get)" \
    'one request' "$(median c.ping)"
