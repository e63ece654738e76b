#!/bin/bash
# Measures each program's stripped size, its start time compared with true(1), and its memory.  For
# the daemons, and for etcd, Consul and Prometheus, it measures the time from the start to the first
# reply, and the memory at that point.  `make bench BENCH=programs` runs it.
#
# RUNS=100       runs of each program, interleaved
# STARTS=5       starts of each daemon
# QUICK=1        a smoke run: 5 runs, 1 start
#
# No time is asserted: the exit status is 0 unless something did not run.
# shellcheck disable=SC1091 # provides wait_for
set -u -o pipefail

[ -z "${QUICK-}" ] || : "${RUNS:=5}" "${STARTS:=1}"
: "${RUNS:=100}" "${STARTS:=5}" "${TMPDIR:?is set by scripts/with-build}"
source tests/lib/common.bash || exit
PATH=$PATH:$PWD/build/consul/bin
bin=$(cd "$B/bin" && pwd)
dir=$TMPDIR/bench-programs
daemon=
declare -A size_mb start_ms
mkdir -p "$dir" && cd "$dir" || exit
trap '[ -z "$daemon" ] || stop "$daemon"; cd /; rm -rf "$dir"' EXIT

die() {
	echo "programs.sh: $*" >&2
	exit 1
}

# installed FILE: prints the size of the stripped file in MB.
installed() {
	strip -o stripped "$(readlink -f "$1")" || die "strip failed"
	stat -c %s stripped | awk '{ printf "%.2f", $1 / 1e6 }'
}

tools() {
	local tool names=() commands=()
	for tool in "$bin"/*; do
		[[ $tool != */@(breaker|bulkhead|deadline|ratelimit|raftd|chordd) ]] || continue
		names+=("${tool##*/}")
		commands+=(-- "$tool" --version)
	done
	bench_time -n "$RUNS" -o times true "${commands[@]}" >/dev/null || die "a program failed"
	printf '%-24s %9s %9s %9s\n' program MB "ms" "MB memory"
	for tool in "${names[@]}"; do installed "$bin/$tool"; echo; done >sizes
	printf '%s\n' "${names[@]}" | paste - sizes <(tail -n +2 times) |
	    awk -v floor="$(awk 'NR == 1 { print $1 }' times)" '{
		printf "%-24s %9s %9.2f %9.1f\n", $1, $2, ($3 - floor) * 1000, $5 / 1024 }'
}

# Prints a free address on the loopback interface.
free_address() {
	/usr/bin/python3 -c 'import socket
s = socket.socket(); s.bind(("127.0.0.1", 0)); print("127.0.0.1:%d" % s.getsockname()[1])'
}

answers() { curl -s -f -m 5 -o answer "$1"; }

# start_once PATH COMMAND...: starts a daemon, and prints the milliseconds until PATH replies and
# its memory in KiB.  ADDRESS and PORT in the arguments are replaced with a free address and its
# port.
start_once() {
	local path=$1 address from
	local deadline=$((SECONDS + 60))
	shift
	address=$(free_address) || die "no free address"
	set -- "${@//ADDRESS/$address}"
	rm -rf data && mkdir data
	from=${EPOCHREALTIME/[.,]/}
	"${@//PORT/${address#*:}}" >log 2>&1 &
	daemon=$!
	# Poll without a pause, because the start may take less time than the pause.
	until answers "http://$address$path"; do
		[ "$SECONDS" -lt "$deadline" ] || die "$1 does not answer: $(tail -n 3 log)"
	done
	echo $(((${EPOCHREALTIME/[.,]/} - from) / 1000)) \
	    "$(awk '$1 == "VmRSS:" { print $2 }' "/proc/$daemon/status")"
	cp "/proc/$daemon/exe" program
	stop "$daemon"
	daemon=
}

# median COLUMN: prints the median of a column of the file starts.
median() {
	sort -n -k "$1,$1" starts |
	    awk -v column="$1" '{ v[NR] = $column } END { print v[int((NR + 1) / 2)] }'
}

# start NAME PATH COMMAND...: starts a daemon STARTS times, and prints a row with the medians.
start() {
	local name=$1 i
	shift
	command -v "$2" >/dev/null || {
		printf '%-24s is not here: see make deps-servers\n' "$name"
		return
	}
	: >starts
	for ((i = 0; i < STARTS; i++)); do start_once "$@" >>starts; done
	printf '%-24s %9s %9s %9.1f\n' "$name" "$(installed program)" "$(median 1)" \
	    "$(median 2 | awk '{ print $1 / 1024 }')"
	size_mb[$name]=$(installed program) start_ms[$name]=$(median 1)
}

tools
echo
printf '%-24s %9s %9s %9s\n' daemon MB ms "MB memory"
start raftd /readyz raftd --data data --bootstrap-expect 1 --listen ADDRESS
start chordd /readyz chordd --data data --bootstrap-expect 1 --replicas 1 \
    --listen ADDRESS
start "vigil serve" /readyz vigil serve --listen ADDRESS
start etcd /health etcd --data-dir data --listen-client-urls http://ADDRESS \
    --advertise-client-urls http://ADDRESS --listen-peer-urls http://127.0.0.1:0
n=$BASHPID # Consul cannot pick free cluster ports, so it gets a unique loopback address
start "consul agent -dev" /v1/kv/?keys= consul agent -dev -http-port PORT \
    -bind "127.$((n >> 16)).$((n >> 8 & 255)).$((n & 255))" \
    -hcl 'ports { dns = -1, grpc = -1, serf_wan = -1 }' -hcl 'disable_update_check = true'
: >prometheus.yml
start prometheus /-/ready prometheus --config.file prometheus.yml --storage.tsdb.path data \
    --web.listen-address ADDRESS
[ -n "${size_mb[etcd]-}" ] || exit 0
figure raftd 'size of the stripped program' MB "${size_mb[raftd]}" etcd "${size_mb[etcd]}"
figure raftd 'start of a new node' ms "${start_ms[raftd]}" etcd "${start_ms[etcd]}"
