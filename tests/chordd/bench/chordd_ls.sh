#!/bin/bash
# Lists 20 names by their prefix on a node with many names, and on a node with a hundredth of them.
# `make bench BENCH=chordd_ls` runs it.
#
# NAMES=200000   names on the large node
# QUICK=1        a smoke run: 2,000 names
#
# No time is asserted: the exit status is 0 unless a command failed.
set -eu -o pipefail

[ -z "${QUICK-}" ] || : "${NAMES:=2000}"
: "${NAMES:=200000}" "${TMPDIR:?is set by scripts/with-build}"
# shellcheck source=tests/lib/common.bash
source tests/lib/common.bash
mkdir -p "$TMPDIR/bench-chordd-ls"
cd "$TMPDIR/bench-chordd-ls"
trap stop_started EXIT

commands=(true)
for count in "$NAMES" $((NAMES / 100)); do
	chordd --data "$count" --listen 127.0.0.1:0 --port-file "$count.port" --replicas 1 2>>log &
	started $!
	wait_for 60 test -s "$count.port"
	url=http://127.0.0.1:$(<"$count.port")
	chordctl -s "$url" check -w 60s
	curl -fZ --no-progress-meter -X PUT -d value "$url/v1/kv/many/[1-$count]" \
	    "$url/v1/kv/few/[1-20]" >/dev/null
	[ "$(chordctl -s "$url" ls few/ | wc -l)" -eq 20 ]
	commands+=(-- chordctl -s "$url" ls few/)
done
bench_time -n 21 -o times "${commands[@]}" >/dev/null
echo "ls of 20 names: $(median_ms 2) ms among $NAMES, $(median_ms 3) ms among $((NAMES / 100))"
command_figure chordd "ls of 20 names among $NAMES" 2 "shoal, among $((NAMES / 100))" 3
