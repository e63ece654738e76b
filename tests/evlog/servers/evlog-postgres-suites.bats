# Runs the suites of evlog with a store in PostgreSQL.  lib/directory_only.txt lists the exceptions.
#
# Without SOAK, only the tests with the tag "quick" run.  The suites share one server, which they
# could not do as separate files.  To run all tests, directly and through PgBouncer:
#
#	make soak TEST=servers/evlog-postgres-suites

load ../lib/evlog
load ../../lib/postgres

setup_file() { postgres_start; }
teardown_file() { postgres_stop; }
# After a timeout, the last finished test of each lane shows which test hangs.
teardown() { tail -n 3 "$BATS_TEST_TMPDIR"/log.? 2>/dev/null || :; }

# Suites are omitted if they test files, use no store, or fake the clock (the server has its own).
suites=(admin append array cleanup consume consume-defaults consume-parked consume-saga
    consume-stream cursor data decide erased fold handle history input project project-trouble query
    read removed-sagas shrink skipped spellings tail)

# run_suite PREFIX TAGS SUITE: runs the tests of a suite that have these tags, in schemas whose
# names begin with PREFIX.
run_suite() {
	local file=$BATS_TEST_DIRNAME/../evlog-$3.bats
	[ "$2" != quick ] || grep -q _tags=quick "$file" || return 0
	SUITE_ON_POSTGRES=$1_${3//-/_} "$BATS_ROOT/bin/bats" --formatter tap \
	    ${2:+--filter-tags "$2"} "$file" || echo "not ok: evlog-$3.bats"
}

# run_suites PREFIX [TAGS]: runs the suites, three at a time.
run_suites() {
	local lane i lanes=() log=$BATS_TEST_TMPDIR/log
	for lane in 0 1 2; do
		for ((i = lane; i < ${#suites[@]}; i += 3)); do
			run_suite "$1" "${2-}" "${suites[i]}"
		done >"$log.$lane" 2>&1 3>&- &
		lanes+=($!)
	done
	wait "${lanes[@]}"
	cat "$log".? >"$log"
	grep -q '^ok ' "$log"
	if grep -Ev '^(ok |1\.\.)' "$log"; then return 1; fi
	[ -z "${FAILS_ON_SKIP-}" ] || run -1 grep -P '# skip (?!by design)' "$log"
}

@test "each test that is listed in directory_only.txt exists" {
	cd "$BATS_TEST_DIRNAME/.."
	sed -n 's/^@test "\(.*\)" {$/\1/p' evlog-*.bats >"$BATS_TEST_TMPDIR/names"
	run -1 grep -vxFf "$BATS_TEST_TMPDIR/names" < <(sed -n 's/^\t//p' lib/directory_only.txt)
}

@test "the evlog tests with the tag quick pass with a store in PostgreSQL" {
	run_suites quick quick
}

@test "the evlog tests without the tag quick pass with a store in PostgreSQL" {
	[ -n "${SOAK-}" ] || skip 'by design: only with SOAK'
	run_suites rest '!quick'
}

@test "the evlog suites pass with a store in PostgreSQL through PgBouncer" {
	[ -n "${SOAK-}" ] || skip 'by design: only with SOAK'
	pgbouncer_start
	run_suites pooled
}
