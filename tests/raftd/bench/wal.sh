#!/bin/bash
# Compares the write-ahead log with the raw disk: batches appended per second, against fdatasyncs
# per second of the same bytes in a zero-filled file and in a growing file.  The three run in turn,
# and figures are medians over ROUNDS.  `make bench` runs it.
#
# ROUNDS=3      the number of rounds
# BATCHES=1000  batches per round, of 1 and of 64 entries; a quarter as many of 1024 entries
# SIZE=100      bytes per entry
# QUICK=1       a smoke run: 200 batches, one round
#
# Timings are not checked: the exit status is 0 unless something failed to run.
set -u -o pipefail

[ -z "${QUICK-}" ] || : "${ROUNDS:=1}" "${BATCHES:=200}"
: "${ROUNDS:=3}" "${BATCHES:=1000}" "${SIZE:=100}"
: "${TMPDIR:?is set by scripts/with-build}"

dir=$TMPDIR/bench-wal
mkdir -p "$dir/result" && cd "$dir" || exit
trap 'rm -rf "$dir"' EXIT

die() {
	echo "wal.sh: $*" >&2
	exit 1
}
calc() { awk "BEGIN { printf \"$1\", $2 }"; }
# median FILE COLUMN: prints the median of a column of a result file.
median() {
	sort -g -k "$2,$2" "result/$1" |
	    awk '{ v[NR] = $'"$2"' } END { print v[int((NR + 1) / 2)] }'
}

# one SIDE BATCHES BATCH: runs one measurement in an empty directory.
one() {
	rm -rf run
	mkdir run
	sync -f .
	wal_append "$1" run "$2" "$3" "$SIZE" >>"result/$1-$3" || die "wal_append $1 failed"
}

printf '# entries of %s bytes, segments of 64 MiB, medians of %s rounds\n' "$SIZE" "$ROUNDS"
printf '# log / filled <= 1.3 in time is the target at batches of 1\n'
printf '%-6s %12s %10s %10s %10s %12s %13s %14s\n' batch 'entries/s' 'log' 'filled' 'growing' \
    'filled/log' 'growing/log' 'p50, p99 us'
for batch in 1 64 1024; do
	n=$BATCHES
	[ "$batch" -lt 1024 ] || n=$((BATCHES / 4))
	for ((round = 0; round < ROUNDS; round++)); do
		one filled "$n" "$batch"
		one log "$n" "$batch"
		one growing "$n" "$batch"
	done
	log=$(median log-$batch 1) filled=$(median filled-$batch 1)
	growing=$(median growing-$batch 1)
	printf '%-6s %12s %8s/s %8s/s %8s/s %12s %13s %14s\n' "$batch" \
	    "$(calc '%.0f' "$log * $batch")" "$log" "$filled" "$growing" \
	    "$(calc '%.2f' "$filled / $log")" "$(calc '%.2f' "$growing / $log")" \
	    "$(median log-$batch 2), $(median log-$batch 3)"
done
