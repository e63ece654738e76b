# The stores in PostgreSQL work after pg_dump and pg_restore have copied them to a new server.
bats_require_minimum_version 1.5.0

load ../../lib/postgres
load ../../lib/sample_stores

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	postgres_start
}

teardown() { postgres_stop; }

@test "events, read models, jobs, locks and rate limits work after a restore on a new server" {
	write_sample_database
	postgres_stop
	postgres_start
	check_sample_database
	# The sample and its check have each used one of the day's two turns.
	run -75 ratelimit -N mail --burst 2 -w 0 1/24h -- true
}
