# Runs examples/sagas/migrate.json against a real PostgreSQL server.

load ../lib/sagarun

setup() {
	sagarun_setup
	PATH=$PATH:$(find /usr/lib/postgresql -maxdepth 2 -name bin 2>/dev/null | sort -V |
	    tail -n 1)
	needs initdb postgres psql pg_dump
	# The server runs as a user other than root and needs a short socket path, so it uses /tmp.
	sockets=$(mktemp -d /tmp/saga-pg.XXXXXX)
	export PGHOST=$sockets PGDATA=$sockets/data PGUSER=postgres PGDATABASE=postgres
	[ "$(id -u)" -ne 0 ] || chown nobody "$sockets"
	cd /
	as_server initdb -U postgres -A trust --no-sync >/dev/null
	cd "$BATS_TEST_TMPDIR" || exit
	server start
	psql -q <<-'END'
	CREATE TABLE people(first text, last text);
	INSERT INTO people VALUES ('Ada', 'Lovelace'), ('Alan', 'Turing');
	END
	migrate=$BATS_TEST_DIRNAME/../../../examples/sagas/migrate.json
}

teardown() {
	[ -z "${sockets-}" ] || {
		server stop
		rm -rf "$sockets"
	}
	sagarun_teardown
}

# server start|stop: starts or stops the test's PostgreSQL server, and ignores errors.
server() {
	(cd / && as_server pg_ctl -w -m immediate -l "$sockets/log" \
	    -o "-k $sockets -c listen_addresses= -F" "$1" >/dev/null 3>&-) || :
}

as_server() {
	if [ "$(id -u)" -eq 0 ]; then
		setpriv --reuid nobody --regid nogroup --clear-groups "$@"
	else
		"$@"
	fi
}

columns() { psql -Atc 'SELECT * FROM people LIMIT 0' -P format=csv -P tuples_only=off; }

@test "a successful migration leaves the table with the new column" {
	sagarun run "$migrate" -i one -p dump="$PWD/people.dump"
	[ "$(columns)" = name ]
	[ "$(psql -Atc 'SELECT name FROM people ORDER BY name' | paste -sd,)" = \
	    "Ada Lovelace,Alan Turing" ]
	[ -s people.dump ]
}

@test "a migration that finds invalid data leaves the table unchanged" {
	psql -qc "INSERT INTO people VALUES ('Plato', NULL)"
	run -1 sagarun run "$migrate" -i one -p dump="$PWD/people.dump"
	[ "$(columns)" = first,last ]
}

@test "a migration retries until a stopped server is back" {
	sed 's/"id": "dump"/&, "retry": {"max": 0, "delay": "100ms", "on": [1]}/' \
	    "$migrate" >saga.json
	server stop
	sagarun run saga.json -i one -p dump="$PWD/people.dump" 2>log 3>&- &
	wait_for 60 grep -q "step 'dump' .* will be retried" log
	server start
	wait $!
	[ "$(columns)" = name ]
}
