# Gives a cell its own role in PostgreSQL.  The cells of the table share a server, because starting
# a server takes longer than most cells.  A cell that runs alone starts its own server.
# shellcheck disable=SC2153 # tests/lib/postgres.bash sets the POSTGRES_ variables.

role='' owns_postgres=''

use_postgres() {
	[ -z "$role" ] || return 0
	if [ -z "${POSTGRES_DIR-}" ]; then
		owns_postgres=1
		postgres_start || return
	fi
	role=cell$SRANDOM
	export PGHOST=127.0.0.1 PGPORT=$POSTGRES_PORT PGUSER=$role PATH=$POSTGRES_BIN:$PATH
	admin_sql -c "create role $role login createdb in role shoal"
}

store_sagas_in_postgres() {
	use_postgres || return
	export SAGARUN_STORE="postgresql://$role@$PGHOST:$PGPORT/shop?store=$role"
	export SAGARUN_KEYS=$CELL/saga-keys
	evlog init "$SAGARUN_STORE"
}

list_databases() { admin_sql -c "select datname from pg_database where datdba = '$role'::regrole"; }

# Prints the pids of the server's processes for this cell.  A call is not idle while they work.
list_backends() { [ -z "$role" ] || pgrep -f "^postgres: $role "; }

# Each database takes several megabytes, so the databases do not stay until the table has ended.
release_postgres() {
	if [ -n "$owns_postgres" ]; then
		postgres_stop
	elif [ -n "$role" ]; then
		list_databases | xargs -r -d '\n' -n 1 dropdb --force --
	fi
}

# The leases of killed processes would otherwise delay the next call for more than a minute.
expire_leases() {
	[ "$saga_store" = postgres ] || return 0
	await has_no_backends
	admin_sql -c "update $role.lock_holds set until = now() - interval '1 hour'"
}
has_no_backends() { [ -z "$(list_backends)" ]; }
