# Tests connections to PostgreSQL that stay open, but get no replies.

load ../../../dlock/lib/dlock
load ../../../lib/postgres

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	postgres_start
}
teardown() {
	[ ! -s backends ] || xargs kill -CONT <backends || :
	stop_started
	postgres_stop
}

@test "an idle worker reconnects and runs new jobs if its database connections stop replying" {
	has_polled_for_a_while() {
		sql -c "select pid from pg_stat_activity where query like '%log_end()'
		    and query_start > backend_start + '3s'" | grep -q .
	}
	export SAGARUN_STORE=$POSTGRES_URL SAGARUN_KEYS=$PWD/keys
	sagarun submit -- touch first
	sagarun work --trust-store 3>&- &
	started $!
	wait_for 60 test -e first
	wait_for 60 has_polled_for_a_while
	sql -c "select pid from pg_stat_activity where state = 'idle'" >backends
	xargs kill -STOP <backends
	sagarun submit -- touch second
	wait_for 150 test -e second
}
