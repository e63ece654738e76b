#!/bin/bash
# Imports records into a ring of three nodes.
# `make bench BENCH=chordd_import` runs it.
#
# RECORDS=20000   records of 100 bytes
# QUICK=1         a smoke run: 300 records
#
# No time is asserted: the exit status is 0 unless a command failed.
set -eu -o pipefail

[ -z "${QUICK-}" ] || : "${RECORDS:=300}"
: "${RECORDS:=20000}" "${TMPDIR:?is set by scripts/with-build}"
# shellcheck source=tests/chordd/lib/chordd.bash
source tests/chordd/lib/chordd.bash
BATS_TEST_TMPDIR=$(mktemp -d) chordd_setup
trap chordd_teardown EXIT
seq "$RECORDS" | jq -c '{name: "k/\(.)", value: ("v" * 100)}' >records

start_ring 3
start=$(date +%s%3N)
chordctl import records
echo "import of $RECORDS records: $(($(date +%s%3N) - start)) ms"
[ "$(chordctl export | wc -l)" -eq "$RECORDS" ]
