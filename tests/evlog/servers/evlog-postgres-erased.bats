# The view `events` does not show erased data, even before compaction.
bats_require_minimum_version 1.5.0

load ../../lib/common
load ../../lib/postgres

setup_file() { postgres_start; }
teardown_file() { postgres_stop; }

@test "the view events omits an erased stream and its parked records, except for the deletion" {
	cd "$BATS_TEST_TMPDIR"
	s=$(postgres_schema)
	EVLOG_STORE=$(postgres_store)
	export EVLOG_STORE
	evlog init
	evlog append -q 'user-"1' -t T -d name=secret
	evlog append -q user-2 -t T -d name=public
	run evlog consume c 'user-*' -n 1 -- sh -c 'cat >&2; exit 65'
	evlog rm -q --hard 'user-"1'
	run -0 sql -c "select stream, deletion, data from $s.events order by seq"
	[[ ${#lines[@]} -eq 3 && $output == *public*public*hard* && $output != *secret* ]]
}

@test "a running consumer does not get the events of a stream that was erased meanwhile" {
	cd "$BATS_TEST_TMPDIR"
	EVLOG_STORE=$(postgres_store)
	export EVLOG_STORE
	evlog init
	evlog append -q user-1 -t T -d name=public
	evlog append -q user-2 -t T -d name=secret
	run -0 evlog consume c 'user-*' -- sh -c 'cat; evlog rm -q --hard user-2'
	[[ $output == *public* && $output != *secret* ]]
}
