#!/bin/bash
# Times each wrapper around `true`, and the same wrapper of the previous release for comparison.
# The two programs alternate, so both see the same load.  `make bench BENCH=wrappers` runs it.
#
# RUNS=400         runs of each program
# QUICK=1          a smoke run: 10 runs
#
# Times are only printed.  The exit status is 0 unless a command could not run.
set -u -o pipefail

[ -z "${QUICK-}" ] || : "${RUNS:=10}"
: "${RUNS:=400}"
RELEASE=$(sed -n '$s/ .*//p' tests/released/RELEASES)
RELEASED=build-released-optimized
: "${TMPDIR:?is set by scripts/with-build}"
[ -d "$RELEASED/$RELEASE/bin" ] || scripts/released --optimized "$RELEASE" || exit
if [ ! -d "$RELEASED/$RELEASE/bin" ]; then
	echo "skipped: this clone has no history to build $RELEASE from"
	exit 0
fi
old=$(realpath "$RELEASED/$RELEASE/bin")
new=$(dirname "$(command -v dlock)")
dir=$TMPDIR/bench-wrappers
mkdir -p "$dir" && cd "$dir" || exit
trap 'rm -rf "$dir"' EXIT
unset SHOAL_TRACE TRACEPARENT
for tool in DLOCK BACKOFF BREAKER RATELIMIT DCACHE VIGIL SPAN TALLY SAGARUN; do
	export "${tool}_STORE=$dir/$tool"
done

# compare_wrapper NAME WORD...: times the command in the old and the new build, and prints a table
# row.  The word {} is replaced with a value unique to each run.  INPUT names a file for stdin.
compare_wrapper() {
	local name=$1
	shift
	rm -f times
	bench_time -n "$RUNS" -o times -p -s :: -u '{}' ${INPUT:+-i "$INPUT"} \
	    "$old/$1" "${@:2}" :: "$new/$1" "${@:2}" \
	    >/dev/null 2>errors || { cat errors >&2 && return 1; }
	awk -v name="$name" '{ ms[NR] = $1 * 1000 } END {
		printf "%-14s %9.3f %9.3f %+11.3f %7.2f\n", name, ms[1], ms[2], ms[3],
		    ms[2] / ms[1] }' times
}

echo "each wrapper around true: medians of $RUNS runs by turns and of their differences, in ms"
printf '%-14s %9s %9s %11s %7s\n' wrapper "$RELEASE" now difference ratio
failed=0
while IFS='|' read -r name line; do
	read -ra words <<<"$line"
	compare_wrapper "$name" "${words[@]}" </dev/null || failed=1
done <<'END'
dlock|dlock job true
backoff|backoff -- true
breaker|breaker -N job -- true
bulkhead|bulkhead -N job -j 4 -- true
deadline|deadline 1h -- true
ratelimit|ratelimit -N job 1000000/s -- true
dcache run|dcache run 1h -- true {}
vigil run|vigil run job -- true
span run|span run job -- true
jlog run|jlog run -- true
tally time|tally time job_seconds -- true
END
seq 100 >input
INPUT=input compare_wrapper 'dcache <file' dcache run 1h -- true input {} </dev/null || failed=1

# A step needs the wrapper of its own release, so each measurement has a run in a new store.
# shellcheck disable=SC2016 # for the inner shell
compare_wrapper 'sagarun run' sagarun -s {} run bench -- \
    sh -c '"$(readlink /proc/$PPID/exe)" step a -- true' || failed=1
exit $failed
