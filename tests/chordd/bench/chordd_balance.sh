#!/bin/bash
# Measures the records of the fullest node, divided by the mean.  Three nodes found each ring, and
# the others join one by one or all together.
# `make bench BENCH=chordd_balance` runs it.
#
# RINGS=9        rings for each figure, which is their median
# SIZES='4 10 32'
# QUICK=1        a smoke run: one ring of four nodes
#
# No time is asserted: the exit status is 0 unless a command failed.
# shellcheck disable=SC2154 # The arrays belong to lib/chordd.bash.
set -eu -o pipefail

[ -z "${QUICK-}" ] || : "${RINGS:=1}" "${SIZES:=4}"
: "${RINGS:=9}" "${SIZES:=4 10 32}" "${TMPDIR:?is set by scripts/with-build}"
# shellcheck source=tests/chordd/lib/chordd.bash
source tests/chordd/lib/chordd.bash
BATS_TEST_TMPDIR=$(mktemp -d)
trap 'kill -9 "${pid[@]}" 2>/dev/null || :' EXIT

# measure_ring SIZE ORDER: prints the balance, and the slowest join in milliseconds.
measure_ring() {
	local i began took slowest=0
	chordd_setup
	rm -rf d[0-9]* log*
	start_ring 3 --bootstrap-expect 3
	for ((i = 4; i <= $1; i++)); do
		began=${EPOCHREALTIME/./}
		chordd --data "d$i" --listen "127.0.0.$i:0" --join "${address[1]}" 2>"log$i" &
		pid[i]=$!
		[ "$2" = together ] || wait_for 60 grep -qsw serving "log$i"
		took=$(((${EPOCHREALTIME/./} - began) / 1000))
		slowest=$((took > slowest ? took : slowest))
	done
	wait_for_ring -q
	curl -fsZ --no-progress-meter --retry 5 -X PUT -d v \
	    "http://${address[1]}/v1/kv/[1-$(($1 * 200))]" >/dev/null
	wait_for_ring -q
	echo "$(chordctl ring --json | jq -s 'map(.records) | max * length / add') $slowest"
	kill_nodes "${!pid[@]}" 2>/dev/null
}

summarize() {
	sort -g "$1" | awk '{ v[NR] = $1; if ($2 > ms) ms = $2 }
	    END { printf "%.2f %d\n", v[int((NR + 1) / 2)], ms }'
}

chordd_setup
for size in $SIZES; do
	for order in one-by-one together; do
		[ "$size $order" != '4 together' ] || continue
		for _ in $(seq "$RINGS"); do measure_ring "$size" "$order"; done >rings
		read -r balance slowest_ms < <(summarize rings)
		echo "$size nodes, $order: $balance"
		figure balance "$size nodes that join ${order//-/ }" times "$balance"
		[ "$order" = together ] || echo "  slowest join: $slowest_ms ms"
	done
done
