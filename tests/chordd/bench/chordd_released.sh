#!/bin/bash
# Compares chordd's throughput for values of 100 bytes with that of the last release, in rings of
# three nodes.  A ratio is the median of the rounds' ratios, and is above 1 if the current program
# is faster.
#
# ROUNDS=9   the number of rounds, each with new rings
# QUICK=1    a smoke run of one round
set -eu -o pipefail

[ -z "${QUICK-}" ] || : "${ROUNDS:=1}"
: "${ROUNDS:=9}" "${TMPDIR:?is set by scripts/with-build}"
release=$(tail -n 1 tests/released/RELEASES | cut -d ' ' -f 1)
scripts/released --optimized "$release"
declare -A programs=([current]=$B/bin [released]=$PWD/build-released-optimized/$release/bin)
# shellcheck source=tests/chordd/lib/chordd.bash
source tests/chordd/lib/chordd.bash
dir=$(mktemp -d)
BATS_TEST_TMPDIR=$dir chordd_setup
trap 'chordd_teardown; rm -rf "$dir"' EXIT
cat >keys.lua <<'END'
n = 0
function init(args) method = args[1]; body = method == "PUT" and string.rep("v", 100) or nil end
function request() n = n + 1; return wrk.format(method, "/v1/kv/k" .. n % 1000, nil, body) end
END

measure() {
	local method PATH=${programs[$1]}:$PATH
	start_ring 3 3>&1
	for method in PUT GET; do
		wrk -t 1 -c 32 -d 2s -s keys.lua "http://$(first_address)" -- "$method" |
		    awk '/^Non-2xx/ { exit 1 } /^Requests.sec/ { print $2 }' >>"$1.$method"
	done
	kill_nodes 1 2 3 2>/dev/null
	rm -r d?
}

sides=(current released)
for ((round = 0; round < ROUNDS; round++)); do
	measure "${sides[round % 2]}"
	measure "${sides[1 - round % 2]}"
done
for method in PUT GET; do
	paste "current.$method" "released.$method" | awk '{ print $1 / $2, $1, $2 }' | sort -g |
	    awk -v method="$method" -v mid=$(((ROUNDS + 1) / 2)) \
	    'NR == mid { printf "%s: ratio %.2f (%d/s, release %d/s)\n", method, $1, $2, $3 }'
done
