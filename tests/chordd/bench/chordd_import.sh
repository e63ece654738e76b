#!/bin/bash
# Imports records into a ring of three nodes, with version 0.3.0 and with the current programs.
# `make bench BENCH=chordd_import` runs it.
#
# RECORDS=20000   records of 100 bytes
# QUICK=1         a smoke run: 300 records
#
# No time is asserted: the exit status is 0 unless a command failed.
set -eu -o pipefail

[ -z "${QUICK-}" ] || : "${RECORDS:=300}"
: "${RECORDS:=20000}" "${TMPDIR:?is set by scripts/with-build}"
old=$PWD/build-released-optimized/4507114/bin
[ -d "$old" ] || scripts/released --optimized
if [ ! -d "$old" ]; then
	echo "skipped: this clone has no history to build 0.3.0 from"
	exit 0
fi
# shellcheck source=tests/chordd/lib/chordd.bash
source tests/chordd/lib/chordd.bash
mkdir -p "$TMPDIR/bench-chordd-import"
cd "$TMPDIR/bench-chordd-import"
seq "$RECORDS" | jq -c '{name: "k/\(.)", value: ("v" * 100)}' >records

# time_import DIR: writes the duration of an import into a new ring to DIR/ms.
time_import() (
	mkdir "$1"
	BATS_TEST_TMPDIR=$1 chordd_setup
	trap chordd_teardown EXIT
	start_ring 3
	start=$(date +%s%3N)
	chordctl import ../records
	echo $(($(date +%s%3N) - start)) >ms
	[ "$(chordctl export | wc -l)" -eq "$RECORDS" ]
)

PATH=$old:$PATH time_import old
time_import new
old_ms=$(<old/ms) new_ms=$(<new/ms)
echo "import of $RECORDS records: $new_ms ms, and $old_ms ms with 0.3.0:" \
    "$(awk "BEGIN { printf \"%.1f\", $old_ms / $new_ms }") times as fast"
