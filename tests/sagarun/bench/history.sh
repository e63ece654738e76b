#!/bin/bash
# Measures the verbs that monitor a store, comparing a store with many finished jobs to a store with
# few.  Each store also has 20 queued jobs. `make bench BENCH=history` runs it.
#
# HISTORY=200000 finished jobs in the large store; the small store has a hundredth of them
# RUNS=15        measurements of each variant, alternating
# QUICK=1        a smoke run
#
# No time is asserted: the exit status is 0 unless a command failed.
set -eu -o pipefail

[ -z "${QUICK-}" ] || : "${HISTORY:=3000}" "${RUNS:=1}"
: "${HISTORY:=200000}" "${RUNS:=15}" "${TMPDIR:?is set by scripts/with-build}"
few=$((HISTORY / 100))
export LC_ALL=C

skip() {
	echo "history.sh: $1; scripts/deps bench installs it" >&2
	exit 69
}
# shellcheck source=tests/lib/postgres.bash
source "${0%/*}/../../lib/postgres.bash"
# shellcheck source=tests/lib/measure.bash
source "${0%/*}/../../lib/measure.bash"
# shellcheck source=tests/sagarun/lib/history.bash
source "${0%/*}/../lib/history.bash"
mkdir -p "$TMPDIR/bench-history"
cd "$TMPDIR/bench-history"
trap postgres_stop EXIT
export SAGARUN_STORE SAGARUN_KEYS=$PWD/keys XDG_STATE_HOME=$PWD/state

# measure TITLE PREFIX: times the monitoring commands on a small and a large store.  The name of
# each store is PREFIX followed by its number of jobs.
measure() {
	local size run command
	echo "$1, with $HISTORY and with $few finished jobs"
	for size in "$few" "$HISTORY"; do
		SAGARUN_STORE=$2$size
		evlog init "$SAGARUN_STORE"
		import_jobs mail "$size"
		seq 20 | sagarun submit -q mail --lines --in 1d >/dev/null 2>&1
		rm -f first.us
		timed first.us sagarun list --state stuck
	done
	report "  the first command saves a summary of $HISTORY jobs in %.1f s" "$(<first.us) / 1e6"
	for command in 'shoal doctor' 'shoal metrics' 'sagarun list --state stuck' \
	    'sagarun resume --due'; do
		rm -f "$few.us" "$HISTORY.us"
		for ((run = 0; run < RUNS; run++)); do
			for size in "$few" "$HISTORY"; do
				# shellcheck disable=SC2086 # The command has several words.
				SAGARUN_STORE=$2$size timed "$size.us" $command
			done
		done
		report "  %-27s %7.1f ms and %7.1f ms: %.2f times as long" \
		    "\"$command\", $(median "$HISTORY.us") / 1e3, $(median "$few.us") / 1e3,
		    $(median "$HISTORY.us") / $(median "$few.us")"
	done
}

measure 'A directory' "$PWD/jobs"
postgres_start fsync=on shared_buffers=256MB max_wal_size=4GB
measure PostgreSQL "$POSTGRES_URL?store=jobs"
