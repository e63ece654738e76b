#!/bin/bash
# Compares raftd's throughput with that of a release, in clusters of three nodes.  Each round starts
# new clusters, and the two programs take turns at going first.  A ratio is the median of the
# rounds' ratios, and is above 1 if the current program is faster.
#
# RELEASE=REVISION    the release to compare with; default: the last in tests/released/RELEASES
# ROUNDS=9            the number of rounds
# SECONDS_EACH=2      the duration of each measurement
# CONNECTIONS="64 1"  the numbers of client connections
# QUICK=1             a smoke run of one round
# shellcheck disable=SC1091,SC2034 # The helpers use the variables.
set -eu -o pipefail

[ -z "${QUICK-}" ] || : "${ROUNDS:=1}" "${SECONDS_EACH:=1}"
: "${RELEASE:=$(tail -n 1 tests/released/RELEASES | cut -d ' ' -f 1)}"
: "${ROUNDS:=9}" "${SECONDS_EACH:=2}" "${CONNECTIONS:=64 1}"
scripts/released --optimized "$RELEASE"
declare -A programs=([current]=$B/bin [released]=$PWD/build-released-optimized/$RELEASE/bin)
"${programs[released]}/raftd" --version
lua=$PWD/tests/raftd/bench/raftd.lua
source tests/raftd/lib/raftd.bash

dir=$(mktemp -d)
cd "$dir"
nodes=()
trap 'raftd_teardown; rm -rf "$dir"' EXIT

# measure SIDE: measures puts and gets on a new cluster of the programs in ${programs[SIDE]}.
measure() {
	local -A address=() pid_of=()
	local url c op run=0
	PATH=${programs[$1]}:$PATH start_cluster 3
	url=http://${address[$(leader)]}
	for c in $CONNECTIONS; do
		for op in put get; do
			run=$((run + 1))
			wrk -t 1 -c "$c" -d "${SECONDS_EACH}s" -s "$lua" "$url" -- raftd $op $run |
			    tail -n 1 >>"$1-$c-$op"
		done
	done
	raftd_teardown
	nodes=()
	rm -r a b c
}

# median EXPRESSION: evaluates an awk expression for each line of the file rounds.
median() { awk "{ print $1 }" rounds | sort -g | sed -n "$(((ROUNDS + 1) / 2))p"; }

sides=(current released)
for ((round = 0; round < ROUNDS; round++)); do
	measure "${sides[round % 2]}"
	measure "${sides[1 - round % 2]}"
done
printf '%5s %4s %10s %10s %6s %6s\n' conns op current/s released/s ratio failed
for c in $CONNECTIONS; do
	for op in put get; do
		paste {current,released}-"$c-$op" >rounds
		printf '%5s %4s %10.0f %10.0f %6.3f %6d\n' "$c" $op "$(median "\$1")" \
		    "$(median "\$5")" "$(median "\$1 / \$5")" \
		    "$(awk '{ n += $4 + $8 } END { print n }' rounds)"
	done
done
