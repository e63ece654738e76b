#!/bin/bash
# Compares the rebuild of a counter in PostgreSQL with its first build.  `make bench BENCH=rebuild`
# runs it.
#
# COUNTED=100000  events, whose three types alternate
# RUNS=3          measurements of each variant, alternating
# QUICK=1         a smoke run
#
# No time is asserted: the exit status is 0 unless a command failed.
set -eu -o pipefail

[ -z "${QUICK-}" ] || : "${COUNTED:=3000}" "${RUNS:=1}"
: "${COUNTED:=100000}" "${RUNS:=3}" "${TMPDIR:?is set by scripts/with-build}"
export LC_ALL=C

skip() {
	echo "rebuild.sh: $1; scripts/deps bench installs it" >&2
	exit 69
}
# shellcheck source=tests/lib/postgres.bash
source "${0%/*}/../../lib/postgres.bash"
# shellcheck source=tests/lib/measure.bash
source "${0%/*}/../../lib/measure.bash"
mkdir -p "$TMPDIR/bench-rebuild"
cd "$TMPDIR/bench-rebuild"
trap postgres_stop EXIT
postgres_start fsync=on shared_buffers=256MB
export EVLOG_STORE=$POSTGRES_URL

echo 'create table types (type text primary key, n bigint)' >count.sql
echo '{upsert: "types", key: {type: .type}, add: {n: 1}}' >count.jq
seq "$COUNTED" | jq -c '{type: "T\(. % 3)"}' | evlog append -q counted --commit 1000
for ((run = 0; run < RUNS; run++)); do
	model=("m$run" -j count.jq --schema count.sql --into "$POSTGRES_URL?store=m$run")
	timed first.us evlog project "${model[@]}"
	timed rebuild.us evlog project "${model[@]}" --rebuild
	[ "$(sql -c "select sum(n) from m$run.types")" -eq "$COUNTED" ]
done

title="rebuilding a counter from $COUNTED events"
first="$COUNTED * 1e6 / $(median first.us)" rebuild="$COUNTED * 1e6 / $(median rebuild.us)"
report "$title: %.0f events/s; its first build: %.0f; ratio %.2f (target 0.8)" \
    "$rebuild, $first, ($rebuild) / ($first)"
figure PostgreSQL "$title" events/s "$rebuild" 'its first build' "$first"
