# The stores in PostgreSQL work after pg_dump and pg_restore have copied them to a new server.
bats_require_minimum_version 1.5.0

load ../../lib/postgres
load ../../lib/released_stores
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
	# Writing and checking the sample have used both calls that the rate limit allows per day.
	run -75 ratelimit -N mail --burst 2 -w 0 1/24h -- true
}

empty_database() {
	admin_sql -d postgres -c 'drop database shop (force)' -c 'create database shop owner shoal'
}

# pg_dump writes a random key into its \restrict lines.
print_definitions() {
	"$POSTGRES_BIN/pg_dump" --schema-only -n 'shoal_*' "$POSTGRES_URL" |
	    grep -vE '^( *--|\\(un)?restrict )'
}

# The delayed job in a dump is due on a fixed date, by the clock of the server.  This function
# restarts the server with its clock set to a minute after the dump was written.
restart_soon_after_writing() {
	local offset
	printf -v offset %+d $(($(<written) + 60 - EPOCHSECONDS))
	postgres_ctl stop
	as_postgres env LD_PRELOAD="$(faketime -f +0 printenv LD_PRELOAD)" FAKETIME="$offset" \
	    "$POSTGRES_BIN/pg_ctl" -s -w -t 120 -D "$POSTGRES_DIR/data" -l "$POSTGRES_DIR/log" \
	    start </dev/null >/dev/null 3>&-
}

restores_released_dump() {
	restart_soon_after_writing
	cd postgres || return
	empty_database
	check_sample_database
	shoal upgrade "$POSTGRES_URL"
	print_definitions | diff -u - "$BATS_TEST_TMPDIR/definitions"
}

# A difference means that a change to an SQL file in lib does not reach existing databases.
@test "schemas written by a release still work, and equal new schemas after an upgrade" {
	needs faketime
	write_sample_database
	empty_database
	check_sample_database
	print_definitions >definitions
	each_release restores_released_dump postgres
}
