# Tests a restart of PostgreSQL behind a PgBouncer with its default server_login_retry.

load ../lib/dlock

setup() { dlock_setup; }
teardown() { dlock_teardown; }

@test "a holder with the default --ttl survives a restart that PgBouncer prolongs" {
	local status=0
	sed -i '/^server_login_retry=/s/1$/15/; /^log_disconnections=/s/0$/1/' \
	    "$POSTGRES_DIR/pgbouncer.ini"
	kill -HUP "$(<"$POSTGRES_DIR/pgbouncer.pid")"
	hold job
	postgres_ctl stop
	wait_for 60 has_line "$POSTGRES_DIR/pgbouncer.log" 'connect failed'
	postgres_ctl start
	wait_for 60 sql -c '' 2>/dev/null
	run -75 dlock -n job true
	kill "$holder"
	wait "$holder" || status=$?
	[ "$status" -eq 143 ]
}
