#!/bin/bash
# Compares a registration by `sagarun on-rollback` with a step that has an undo, and measures
# scripts with many registrations.  `make bench BENCH=on_rollback` runs it.
#
# CALLS=500                    calls of each verb, alternating
# REGISTRATIONS="1000 10000"   registrations in each long script
# QUICK=1                      a smoke run
#
# No time is asserted: the exit status is 0 unless a command failed, or a registration was lost.
# shellcheck disable=SC2016 # The inner shells expand the variables.
set -eu -o pipefail

[ -z "${QUICK-}" ] || : "${CALLS:=10}" "${REGISTRATIONS:=10 100}"
: "${CALLS:=500}" "${REGISTRATIONS:=1000 10000}" "${TMPDIR:?is set by scripts/with-build}"
dir=$TMPDIR/bench-on-rollback
mkdir -p "$dir"
cd "$dir"
trap 'rm -rf "$dir"' EXIT
export SAGARUN_STORE=$dir/sagas
evlog init "$SAGARUN_STORE"

# compare TITLE SETUP [PREFIX...]: measures both verbs in a script that begins with the code SETUP.
# bench_time replaces the word UNIQUE in each call.
compare() {
	rm -f times
	sagarun run compare -- sh -ec "$2"'; exec "$@"' sh \
	    bench_time -n "$CALLS" -o times -s , -u UNIQUE \
	    "${@:3}" sagarun on-rollback rm -f UNIQUE , \
	    "${@:3}" sagarun step UNIQUE --undo 'rm -f file' -- true
	awk -v title="$1" -v registration="$(median_ms 1)" -v step="$(median_ms 2)" 'BEGIN {
		printf "%-38s %9.2f ms %7.2f ms %6.2f\n", title, registration, step,
		    registration / step
	}'
}

printf '%-38s %12s %10s %6s\n' "median of $CALLS alternating calls" on-rollback step ratio
compare 'no exported variable' :
compare 'an exported variable' 'export STAMP=1'
compare 'a new value in each call, through sh' : sh -c 'STAMP=$0 exec "$@"' UNIQUE
compare 'a file in $SAGA_UNDO_DIR' 'echo old >"$SAGA_UNDO_DIR/file"'

# measure_long_script different|equal COUNT: the time includes the start and commit of the saga.
measure_long_script() {
	local format=file-% start elapsed_us
	[ "$1" = different ] || format='file'
	seq "$2" >numbers
	start=${EPOCHREALTIME/[.,]/}
	sagarun run long -i "$1-$2" -- xargs -a numbers -I % sagarun on-rollback rm -f "$format"
	elapsed_us=$((${EPOCHREALTIME/[.,]/} - start))
	printf '%6d %-9s registrations: %6d us per call\n' "$2" "$1" $((elapsed_us / $2))
	[ "$(sagarun status "$1-$2" --json | wc -l)" -eq "$2" ] || {
		echo "the saga does not have $2 steps" >&2
		exit 1
	}
}

for kind in different equal; do
	for count in $REGISTRATIONS; do measure_long_script "$kind" "$count"; done
done
