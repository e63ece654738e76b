#!/bin/bash
# Measures, on each store, how long many concurrent callers take to get the same lock in turn, and
# how much CPU time the server and the waiters use.  `make bench BENCH=dlock_crowd` runs it with the
# servers of `make deps-servers`, and skips those not installed.
#
# CROWDS="5 50 500"   numbers of concurrent callers
# STORES="raftd"      only these stores, in addition to the directory
# OPTIONS="--fair"    options for each dlock
# QUICK=1             a smoke run
#
# Times are only printed.  The exit status is 0 unless a command could not run.
set -u -o pipefail

[ -z "${QUICK-}" ] || : "${CROWDS:=5 20}"
: "${CROWDS:=5 50 500}" "${STORES:=raftd etcd redis}" "${OPTIONS=}"
: "${TMPDIR:?is set by scripts/with-build}"
dir=$TMPDIR/bench-dlock-crowd
mkdir -p "$dir" && cd "$dir" || exit
servers=()
tidy_up() {
	[ ${#servers[@]} -eq 0 ] || kill "${servers[@]}"
	wait
	rm -rf "$dir"
}
trap tidy_up EXIT

# up COMMAND...: retries the command until it succeeds, and exits after a minute of failures.
up() {
	local end=$((SECONDS + 60))
	until "$@" >/dev/null 2>&1; do
		[ "$SECONDS" -lt "$end" ] || { echo "in vain: $*" >&2 && exit 1; }
		sleep 0.05
	done
}

# ticks PID: prints the CPU time that the server has used so far, or 0 if there is no server.
ticks() {
	[ "$1" -gt 0 ] || { echo 0 && return; }
	local stat
	stat=$(<"/proc/$1/stat")
	read -r -a stat <<<"${stat##*) }"
	echo $((stat[11] + stat[12]))
}

# crowd N STORE: starts N callers at once.  Run it in a subshell, so that `times` counts only them.
crowd() {
	local i all=()
	for ((i = 0; i < $1; i++)); do
		# shellcheck disable=SC2086 # OPTIONS is split into words.
		dlock --store "$2" $OPTIONS crowd true &
		all+=($!)
	done
	for i in "${all[@]}"; do wait "$i" || echo "a waiter ended with $?" >&2; done
	times
}

# row LABEL STORE PID: prints a table row for each number of callers in CROWDS.
row() {
	local n from before
	for n in $CROWDS; do
		before=$(ticks "$3")
		from=$EPOCHREALTIME
		(crowd "$n" "$2") >used || exit
		awk -v label="$1" -v n="$n" -v from="$from" -v to="$EPOCHREALTIME" \
		    -v ticks="$(($(ticks "$3") - before))" -v hz="$(getconf CLK_TCK)" '
		function s(t) { split(t, p, /[ms]/); return p[1] * 60 + p[2] }
		NR == 2 { printf "%-10s %6d %9.2f %9.2f %9.2f %9.2f\n", label, n, to - from,
		    (to - from) * 1000 / n, ticks / hz, s($1) + s($2) }' used
	done
}

echo "$CROWDS processes want one lock at once for 'true'; s until all have had it, ms for each of"
echo "them, and s of processor time; raftd and etcd as they come: synced; redis without appendfsync"
printf '%-10s %6s %9s %9s %9s %9s\n' store many "all done" "ms each" server dlocks
row directory "$dir/locks" 0
for store in $STORES; do
	case $store in
	raftd)
		raftd --data raftd --listen 127.0.0.1:0 --port-file port 2>raftd.log &
		servers+=($!)
		up test -s port
		row raftd "http://127.0.0.1:$(<port)" $!
		;;
	redis)
		command -v redis-server >/dev/null || continue
		redis-server --port 0 --unixsocket "$dir/redis.sock" --save '' >redis.log &
		servers+=($!)
		up redis-cli -s redis.sock ping
		row redis "redis://localhost?socket=$dir/redis.sock" $!
		;;
	etcd)
		command -v etcd >/dev/null || continue
		# etcd does not report a port that it has chosen, so it listens on Unix sockets.
		etcd --data-dir etcd --listen-client-urls unix://client:0 \
		    --advertise-client-urls unix://client:0 \
		    --listen-peer-urls unix://peer:0 --initial-advertise-peer-urls unix://peer:0 \
		    --initial-cluster default=unix://peer:0 2>etcd.log >&2 &
		servers+=($!)
		up curl -sS --unix-socket client:0 -d '{}' http://localhost/v3/maintenance/status
		row etcd "etcd://localhost?socket=$dir/client:0" $!
		;;
	esac
done
