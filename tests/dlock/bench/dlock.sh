#!/bin/bash
# Times `dlock NAME true` on each store, and the usual lock program of that store for comparison.
# `make bench` runs it with the servers of `make deps-servers`, and skips those not installed.
#
# RUNS=300       runs of each command; the commands alternate
# QUICK=1        a smoke run: 10 runs
#
# Times are only printed.  The exit status is 0 unless a command could not run.
set -u -o pipefail

[ -z "${QUICK-}" ] || : "${RUNS:=10}"
: "${RUNS:=300}" "${TMPDIR:?is set by scripts/with-build}"
dir=$TMPDIR/bench-dlock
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

# beside LABEL PEER-COMMAND... -- STORE: prints a table row that compares dlock with the peer.
beside() {
	local label=$1 peer=()
	shift
	while [ "$1" != -- ]; do peer+=("$1") && shift; done
	rm -f times
	bench_time -n "$RUNS" -o times "${peer[@]}" -- \
	    dlock --store "$2" job true -- true >/dev/null || exit
	figure dlock "${label%%;*}" ms "$(median_ms 2)" "${label#*; }" "$(median_ms 1)" \
	    true "$(median_ms 3)"
	awk -v label="$label" '
	{ ms[NR] = $1 * 1000; kib[NR] = $3 }
	END { printf "%-34s %7.2f %7.2f %7.2f %8.1f %8.1f\n", label, ms[2], ms[1], ms[1] / ms[2],
	    kib[2] / 1024, kib[1] / 1024 }' times
}

# kib PID FIELD: prints Rss or Pss in KiB.  Pss divides a shared page among its processes.
kib() { awk -v field="$2:" '$1 == field { print $2 }' "/proc/$1/smaps_rollup"; }

# holding LABEL STORE: prints the memory that dlock and its watchdog use while the command runs.
holding() {
	local dlock guard
	rm -f taken
	dlock --store "$2" memory sh -c 'echo >taken; exec sleep 1000' &
	dlock=$!
	up test -s taken
	guard=$(pgrep -P $dlock -x shoal-guard) || exit
	awk -v label="$1" -v rss="$(kib $dlock Rss) $(kib "$guard" Rss)" \
	    -v pss="$(kib $dlock Pss) $(kib "$guard" Pss)" 'BEGIN {
		split(rss, r, " "); split(pss, p, " ")
		printf "%-34s %7.2f %7.2f %7.2f\n", label, r[1] / 1024, r[2] / 1024,
		    (p[1] + p[2]) / 1024 }' >>memory
	kill $dlock
	wait $dlock
}

echo "median of $RUNS runs by turns; every dlock with its guard, and a durable token;"
echo "redis without appendfsync, raftd and etcd as they come: synced"
# A directory store pays for this sync with every token if it cannot reserve ranges of tokens.
write=(dd if=/dev/zero of=synced bs=4096 count=1 status=none)
"${write[@]}" conv=fsync || exit
bench_time -n "$RUNS" -o times true -- "${write[@]}" conv=notrunc -- \
    "${write[@]}" conv=notrunc,fdatasync || exit
awk '{ ms[NR] = $1 * 1000 }
    END { printf "true alone: %.2f ms; to sync a write: %.2f ms\n", ms[1], ms[3] - ms[2] }' times
printf '%-34s %7s %7s %7s %8s %8s\n' "" dlock peer ratio "MB" "peer MB"
touch file
beside "directory; flock FILE true" flock file true -- "$dir/locks"
holding "directory" "$dir/locks"
if command -v redis-server >/dev/null; then
	redis-server --port 0 --unixsocket "$dir/redis.sock" --save '' >redis.log &
	servers+=($!)
	up redis-cli -s redis.sock ping
	beside "redis; redis-cli SET" redis-cli -s redis.sock set a b -- \
	    "redis://localhost?socket=$dir/redis.sock"
	holding "redis" "redis://localhost?socket=$dir/redis.sock"
fi
if command -v etcd >/dev/null && command -v etcdctl >/dev/null; then
	raftd --data raftd --listen 127.0.0.1:0 --port-file port 2>raftd.log &
	servers+=($!)
	up test -s port
	# etcd does not report a port that it has chosen, so it listens on Unix sockets.
	etcd --data-dir etcd --listen-client-urls unix://client:0 \
	    --advertise-client-urls unix://client:0 \
	    --listen-peer-urls unix://peer:0 --initial-advertise-peer-urls unix://peer:0 \
	    --initial-cluster default=unix://peer:0 2>etcd.log >&2 &
	servers+=($!)
	export ETCDCTL_API=3 ETCDCTL_ENDPOINTS=unix://client:0
	up etcdctl endpoint health
	beside "raftd; etcdctl lock NAME true" etcdctl lock job true -- "http://127.0.0.1:$(<port)"
	beside "etcd; etcdctl lock NAME true" etcdctl lock job true -- \
	    "etcd://localhost?socket=$dir/client:0"
	holding "raftd" "http://127.0.0.1:$(<port)"
	holding "etcd" "etcd://localhost?socket=$dir/client:0"
fi
echo
echo "memory in MB while the command runs: dlock, its guard, and what both use together (PSS)"
printf '%-34s %7s %7s %7s\n' "" dlock guard both
cat memory
