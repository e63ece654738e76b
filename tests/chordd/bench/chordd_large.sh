#!/bin/bash
# Compares a ring of three nodes with MinIO on the same disk, for one large value.
#
# MIB=512    the size of the value
# ROUNDS=5   the number of rounds, in which the two take turns
# QUICK=1    a smoke run: one round with 8 MiB
#
# The ring keeps three copies, and encrypts the links between its nodes.  MinIO keeps one copy.
# Neither client encrypts, except in the last case.  No time is asserted: the exit status is 0
# unless a command failed.
set -eu -o pipefail

[ -z "${QUICK-}" ] || : "${MIB:=8}" "${ROUNDS:=1}"
: "${MIB:=512}" "${ROUNDS:=5}" "${TMPDIR:?is set by scripts/with-build}"
# shellcheck source=tests/chordd/lib/chordd.bash
source tests/chordd/lib/chordd.bash
# shellcheck source=tests/lib/s3.bash
source tests/lib/s3.bash
if ! command -v minio >/dev/null; then
	echo 'minio is not installed; run make deps-servers'
	exit 0
fi
dir=$(mktemp -d)
BATS_TEST_TMPDIR=$dir chordd_setup
trap 'stop_started; kill_nodes 1 2 3 2>/dev/null; rm -rf "$dir"' EXIT
head -c "${MIB}M" /dev/urandom >value
chordctl keygen key 2>/dev/null
start_ring 3 --key-file key 3>&1
start_minio 3>&1

# measure NAME COMMAND...: appends the command's rate in MiB/s to the file NAME.
measure() {
	local start
	sync
	start=${EPOCHREALTIME/./}
	"${@:2}" <value >/dev/null
	echo $((MIB * 1000000 / (${EPOCHREALTIME/./} - start))) >>"$1"
}
median() { sort -n "$1" | awk '{ v[NR] = $1 } END { print v[int((NR + 1) / 2)] }'; }

for ((round = 1; round <= ROUNDS; round++)); do
	measure ring.put chordctl put "v$round"
	measure minio.put s3_curl "v$round" -T value
	measure ring.get chordctl get "v$round"
	measure minio.get s3_curl "v$round"
	SHOAL_KEY_FILE=$PWD/key measure ring.encrypted-get chordctl get "v$round"
done
chordctl get v1 | cmp - value
for verb in put get encrypted-get; do
	echo "$verb $(median "ring.$verb") $(median "minio.${verb#*-}")" |
	    awk '{ printf "%s: chordd %d MiB/s, MinIO %d MiB/s, ratio %.2f\n", $1, $2, $3, $2/$3 }'
	figure chordd "${verb/-/ } of $MIB MiB" MiB/s "$(median "ring.$verb")" \
	    MinIO "$(median "minio.${verb#*-}")"
done
