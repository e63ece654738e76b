# Runs PostgreSQL and PgBouncer for tests, on loopback: source tests/lib/postgres.bash
#
# Call postgres_start in setup_file, and postgres_stop in teardown_file.  Each test then takes a
# store of its own from postgres_store.  A test that crashes or reconfigures a server starts that
# server itself.  The role "shoal" owns the database "shop", and is not a superuser.
#
# POSTGRES_BIN is the directory of the server programs; the default is Debian's newest version.
# POSTGRES_NETNS names the file of a network namespace for the server and for admin_sql.

# shellcheck source=tests/lib/common.bash
declare -F wait_for >/dev/null || source "${BASH_SOURCE[0]%/*}/common.bash"

: "${POSTGRES_BIN:=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)}"
export POSTGRES_BIN

# as_postgres COMMAND...: runs the command unprivileged, because the servers refuse to run as root.
as_postgres() (
	cd / || exit
	unset LD_PRELOAD
	[ "$(id -u)" -ne 0 ] || set -- setpriv --reuid nobody --regid nogroup --clear-groups "$@"
	exec ${POSTGRES_NETNS:+nsenter "--net=$POSTGRES_NETNS"} "$@"
)

# postgres_start [SETTING=VALUE]...: creates and starts a server.  Exports POSTGRES_DIR,
# POSTGRES_PORT and POSTGRES_URL.  Writes are not synced unless fsync=on is given.
# shellcheck disable=SC2120 # The arguments are optional.
postgres_start() {
	needs "$POSTGRES_BIN/initdb"
	# The server's user may not have access to the test directory.
	POSTGRES_DIR=$(mktemp -d /tmp/shoal-pg.XXXXXX)
	POSTGRES_PORT=$(free_port)
	export POSTGRES_DIR POSTGRES_PORT
	export POSTGRES_URL=postgresql://shoal@127.0.0.1:$POSTGRES_PORT/shop
	[ "$(id -u)" -ne 0 ] || chown nobody "$POSTGRES_DIR"
	as_postgres "$POSTGRES_BIN/initdb" -U postgres -A trust -E UTF8 --locale=C --no-sync \
	    "$POSTGRES_DIR/data" >/dev/null
	printf '%s\n' "port=$POSTGRES_PORT" "listen_addresses='127.0.0.1'" \
	    "unix_socket_directories='$POSTGRES_DIR'" fsync=off shared_buffers=32MB \
	    max_connections=200 "$@" >>"$POSTGRES_DIR/data/postgresql.conf"
	postgres_ctl start
	admin_sql -d postgres -c 'create role shoal login' -c 'create database shop owner shoal'
}

# postgres_ctl start|stop|restart|reload|promote: stop and restart act like a crash of the server.
postgres_ctl() {
	as_postgres "$POSTGRES_BIN/pg_ctl" -s -w -t 120 -m immediate -D "$POSTGRES_DIR/data" \
	    -l "$POSTGRES_DIR/log" "$1" </dev/null >/dev/null 3>&-
}

postgres_stop() {
	[ -n "${POSTGRES_DIR-}" ] || return 0
	[ ! -s "$POSTGRES_DIR/pgbouncer.pid" ] || kill "$(<"$POSTGRES_DIR/pgbouncer.pid")" || :
	postgres_ctl stop 2>/dev/null || :
	rm -rf "$POSTGRES_DIR"
}

# pgbouncer_start: puts PgBouncer in transaction mode in front of the server, and makes
# POSTGRES_URL point to it.
pgbouncer_start() {
	local port program
	program=$(PATH=$PATH:/usr/sbin type -P pgbouncer) || skip 'pgbouncer is not installed'
	port=$(free_port)
	echo '"shoal" ""' >"$POSTGRES_DIR/users"
	printf '%s\n' '[databases]' "shop = host=127.0.0.1 port=$POSTGRES_PORT" '[pgbouncer]' \
	    listen_addr=127.0.0.1 "listen_port=$port" unix_socket_dir= pool_mode=transaction \
	    auth_type=trust "auth_file=$POSTGRES_DIR/users" max_client_conn=500 \
	    server_login_retry=1 log_connections=0 log_disconnections=0 \
	    "logfile=$POSTGRES_DIR/pgbouncer.log" "pidfile=$POSTGRES_DIR/pgbouncer.pid" \
	    >"$POSTGRES_DIR/pgbouncer.ini"
	chmod a+r "$POSTGRES_DIR/users" "$POSTGRES_DIR/pgbouncer.ini"
	as_postgres "$program" -d -q "$POSTGRES_DIR/pgbouncer.ini" </dev/null >/dev/null 3>&-
	export POSTGRES_URL=postgresql://shoal@127.0.0.1:$port/shop
	wait_for 60 sql -c '' 2>/dev/null
}

# postgres_store [NAME]: prints the URL of a store in a schema that no other test uses.
postgres_store() { echo "$POSTGRES_URL?store=$(postgres_schema "$@")"; }
postgres_schema() { echo "t${BATS_SUITE_TEST_NUMBER-0}${1:+_$1}"; }

# sql ARGUMENT...: runs psql as the role shoal, and prints bare values.
sql() { "$POSTGRES_BIN/psql" -XqAt -v ON_ERROR_STOP=1 "$POSTGRES_URL" "$@"; }

# admin_sql ARGUMENT...: like sql, but connects as the superuser and bypasses PgBouncer.
admin_sql() {
	${POSTGRES_NETNS:+nsenter "--net=$POSTGRES_NETNS"} "$POSTGRES_BIN/psql" -XqAt \
	    -v ON_ERROR_STOP=1 -h 127.0.0.1 -p "$POSTGRES_PORT" -U postgres -d shop "$@"
}
