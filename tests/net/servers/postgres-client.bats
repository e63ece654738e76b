# Tests the connection handling that shoal-postgresql(7) documents, through ratelimit.
# shellcheck disable=SC2030,SC2031 # each test is a process

bats_require_minimum_version 1.5.0
# shellcheck source=tests/lib/postgres.bash
source "$BATS_TEST_DIRNAME/../../lib/postgres.bash"

password='Sec ret:@/?#%&1'
encoded='Sec%20ret%3A%40%2F%3F%23%25%261'

setup_file() {
	needs openssl
	postgres_start max_connections=30
	local data=$POSTGRES_DIR/data
	as_postgres openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 \
	    -subj /CN=localhost -keyout "$data/server.key" -out "$data/server.crt" 2>/dev/null
	echo ssl=on >>"$data/postgresql.conf"
	printf '%s\n' 'host all ann 127.0.0.1/32 scram-sha-256' 'hostnossl all tls all reject' \
	    'host all all 127.0.0.1/32 trust' 'local all all trust' \
	    'local replication all trust' >"$data/pg_hba.conf"
	admin_sql -c "create role ann login password '$password' in role shoal" \
	    -c 'create role tls login in role shoal' -c 'create role guest login'
	postgres_ctl reload
	wait_for 60 sql -d "postgresql://tls@127.0.0.1:$POSTGRES_PORT/shop" -c '' 2>/dev/null
}
teardown_file() { postgres_stop; }

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export HOME=$PWD STATE_DIRECTORY=$PWD/state
	unset DLOCK_STORE
	export SAGARUN_KEYS=$PWD/keys
	host=127.0.0.1:$POSTGRES_PORT
	schema=$(postgres_schema)
	turns=0
}
teardown() {
	stop_started
	[ -z "${has_own_server-}" ] || postgres_stop
}

take() { ratelimit check -N api --burst 1000 1/h; }

# works URL: uses a rate limit once through this URL, and checks that the use was counted in this
# test's schema.
works() {
	local separator='?'
	[[ $1 != *\?* ]] || separator='&'
	SHOAL_STORE=$1${separator}store=$schema take
	[ "$(admin_sql -c "select taken from $schema.rate_limits")" -eq $((++turns)) ]
}

# fails STATUS TEXT URL: the command is not run, and the message has the text but no password.
fails() {
	SHOAL_STORE=$3 run "-$1" ratelimit -N other 1000/s -- touch ran
	[[ $output == *"$2"* && $output != *Sec* ]]
	[ ! -e ran ]
}

# is_busy TEXT URL: the tool retries, and then exits with status 75.  Under a deadline that has
# passed, it retries only briefly, which may be too short for a slow machine to connect.
is_busy() { wait_for 60 is_busy_now "$@"; }
is_busy_now() {
	DEADLINE=${EPOCHSECONDS}000 SHOAL_STORE=$2 run take
	[[ $status == 75 && $output == *"$1"* ]]
}

# before_update STATEMENTS: makes the server run these statements before each update of a rate
# limit.
before_update() {
	sql -c "create function $schema.hook() returns trigger language plpgsql
	    as \$\$ begin $1; return null; end \$\$" -c "create trigger hook before update
	    on $schema.rate_limits execute function $schema.hook()"
}

start_client() {
	mkfifo requests replies
	"$B/tests/programs/pg_client" "$1" <requests >replies 3>&- &
	started $!
	exec {to_client}>requests {from_client}<replies
}

# replies REQUEST PATTERN: sends a line to the client, and sets $reply.
replies() {
	echo "$1" >&"$to_client"
	read -r -t 120 reply <&"$from_client"
	echo "$1: $reply"
	# shellcheck disable=SC2053 # The second argument is a pattern.
	[[ $reply == $2 ]]
}

@test "URLs may use postgres://, a socket directory, only a port, or libpq's variables" {
	works "postgres://shoal@$host/shop"
	works "postgresql://shoal@/shop?host=$POSTGRES_DIR&port=$POSTGRES_PORT"
	works "postgresql://shoal@${POSTGRES_DIR//\//%2F}:$POSTGRES_PORT/shop"
	PGHOST=$POSTGRES_DIR works "postgresql://shoal@:$POSTGRES_PORT/shop"
	export PGHOST=$POSTGRES_DIR PGPORT=$POSTGRES_PORT PGUSER=shoal
	works postgresql:///shop
	PGDATABASE=shop works postgresql://
}

@test "SHOAL_STORE selects the default schema, also from the settings file" {
	echo "SHOAL_STORE=$POSTGRES_URL" >settings
	SHOAL_ENV=$PWD/settings take
	SHOAL_STORE=$POSTGRES_URL take
	[ "$(sql -c 'select taken from shoal_ratelimit.rate_limits')" -eq 2 ]
	[ ! -e state ]
}

@test "hosts that are down, silent or read-only are skipped" {
	local primary=$host dead standby
	dead=127.0.0.1:$(free_port)
	standby=$(free_port)
	local copy=$POSTGRES_DIR/standby
	as_postgres mkdir "$copy"
	as_postgres "$POSTGRES_BIN/pg_basebackup" -p "$POSTGRES_PORT" -U postgres \
	    -h "$POSTGRES_DIR" -D "$copy/data" -R -N -c fast
	echo "port=$standby" >>"$copy/data/postgresql.conf"
	POSTGRES_DIR=$copy postgres_ctl start
	started "$(head -n 1 "$copy/data/postmaster.pid")"
	works "postgresql://shoal@$dead,127.0.0.1:$standby,$primary/shop"
	is_busy read-only "postgresql://shoal@127.0.0.1:$standby,$dead/shop"
	is_busy standby "postgresql://shoal@127.0.0.1:$standby/shop?target_session_attrs=primary"
	fails 69 'Connection refused' "postgresql://shoal@$dead/shop"

	# The kernel still accepts connections for a stopped server.
	kill -STOP "$(head -n 1 "$copy/data/postmaster.pid")"
	works "postgresql://shoal@127.0.0.1:$standby,$primary/shop?connect_timeout=2"
	PGCONNECT_TIMEOUT=1 fails 69 "to '127.0.0.1' timed out" \
	    "postgresql://shoal@127.0.0.1:$standby/shop"
	kill -CONT "$(head -n 1 "$copy/data/postmaster.pid")"
	POSTGRES_DIR=$copy postgres_ctl stop
}

@test "sslmode encrypts the connection and verifies the server" {
	local url="postgresql://tls@localhost:$POSTGRES_PORT/shop?hostaddr=127.0.0.1"
	cp "$POSTGRES_DIR/data/server.crt" ca.crt
	works "$url&sslmode=require"
	works "$url&ssl=true"
	works "$url&sslmode=verify-full&sslrootcert=ca.crt"
	fails 77 pg_hba.conf "$url&sslmode=disable"
	fails 78 'does not exist' "$url&sslmode=verify-full&sslrootcert=missing.crt"
	fails 78 'does not match' \
	    "postgresql://tls@$host/shop?sslmode=verify-full&sslrootcert=ca.crt"
	fails 78 sslmode "$url&sslmode=always"
	fails 78 'version range' \
	    "$url&ssl_min_protocol_version=TLSv1.3&ssl_max_protocol_version=TLSv1.2"
}

@test "relative TLS paths in the URL become absolute, except for sslrootcert=system" {
	touch system
	mkdir crls
	start_client "$POSTGRES_URL?sslrootcert=system&sslcrldir=crls"
	replies url '*sslrootcert=system&sslcrldir=?*crls&*'
}

@test "a password comes from PGPASSWORD, .pgpass, a file, or a URL in the environment" {
	local url=postgresql://ann@$host/shop
	fails 77 'needs a password' "$url"
	PGPASSWORD=$password works "$url"
	PGPASSWORD=Secret fails 77 'password authentication failed' "$url"
	works "postgresql://ann:$encoded@$host/shop"
	works "$url?password=$encoded"
	fails 77 'password authentication failed' "postgresql://ann:Secret@$host/shop"
	echo "$password" >password
	chmod 644 password
	fails 77 'chmod o-r' "$url?password-file=password"
	chmod 600 password
	PGPASSWORD=wrong works "$url?password-file=password"
	fails 77 'read the password' "$url?password-file=missing"
	echo "*:*:shop:ann:${password/:/\\:}" >.pgpass
	chmod 600 .pgpass
	works "$url"
}

@test "a nested tool inherits the password only for the same server" {
	local url="postgresql://ann@$host/shop?store=$schema"
	export SHOAL_STORE="postgresql://ann:$encoded@$host/shop?store=$schema"
	ratelimit -N outer 1000/s -- env -u SHOAL_STORE ratelimit check -s "$url" -N inner 1/h
	run -77 ratelimit -N outer 1000/s -- \
	    ratelimit check -s "$url&hostaddr=127.0.0.1" -N other 1/h
}

@test "tools that record their runs store no password" {
	export SHOAL_STORE="postgresql://ann:$encoded@$host/shop?store=$schema" SHOAL_TRACE=1
	export SAGARUN_STORE=$PWD/sagas DCACHE_STORE=$PWD/cache VIGIL_STORE=$PWD/jobs
	echo '{"saga":"s","steps":[{"id":"a","ratelimit":"step:1/h","run":"true"}]}' >s.json
	ratelimit -N api 1/h -- vigil run job -- span run work -- dcache run 1m -- \
	    sagarun run s.json >out 2>&1
	[ "$(admin_sql -c "select count(*) from $schema.rate_limits")" -eq 2 ]
	grep -rq work state
	run -1 grep -r -e "$encoded" -e "$password" .
}

@test "a saga in PostgreSQL puts no password into arguments, events or files" {
	export SHOAL_STORE="postgresql://ann:$encoded@$host/shop?store=$schema"
	echo '{"saga":"inner","steps":[{"id":"a","run":"sh ancestors"}]}' >inner.json
	echo '{"saga":"outer","steps":[{"id":"a","saga":"inner.json"}]}' >outer.json
	cat >ancestors <<-'END'
	pid=$$
	while [ "$pid" -gt 1 ]; do
		tr '\0' ' ' <"/proc/$pid/cmdline" >>arguments || break
		pid=$(awk '$1 == "PPid:" { print $2 }' "/proc/$pid/status") || break
	done
	END
	sagarun run outer.json >out 2>&1
	grep -q sagarun arguments
	evlog read --all >events
	grep -q SagaBegun events
	run -1 grep -r -e "$encoded" -e "$password" .
}

@test "configuration errors exit with status 66, 77 or 78 and run no command" {
	local url="$POSTGRES_URL?store=$schema"
	fails 66 '"missing" does not exist' "postgresql://shoal@$host/missing"
	SHOAL_STORE=postgresql://shoal@$host/missing run -66 ratelimit reset api
	fails 77 '"nobody" does not exist' "postgresql://nobody@$host/shop"
	fails 77 'needs the right CREATE' "postgresql://guest@$host/shop?store=$schema"
	fails 78 'invalid connection option "schema"' "$url&schema=x"
	fails 78 'unrecognized configuration parameter' "$url&options=-cmissing%3D1"
	fails 78 'could not parse network address' "$url&hostaddr=x"
	fails 78 requirepeer \
	    "postgresql://shoal@:$POSTGRES_PORT/shop?host=$POSTGRES_DIR&requirepeer=missing"
	fails 78 'not a valid name for ?store=' "$POSTGRES_URL?store=a%22b"
	admin_sql -c "create database latin owner shoal encoding 'LATIN1' template template0"
	fails 78 'encoding LATIN1' "postgresql://shoal@$host/latin"
	sql -c "create schema ${schema}_app" -c "create table ${schema}_app.parts (id int)"
	fails 78 'of another application' "${url}_app"
}

@test "a client refuses a newer schema only if the schema requires a newer client" {
	works "$POSTGRES_URL"
	sql -c "update $schema.parts set format = 2"
	works "$POSTGRES_URL"
	sql -c "update $schema.parts set oldest_client = 2"
	fails 78 'has format 2, which needs a newer version' "$POSTGRES_URL?store=$schema"
}

@test "a role can use rate limits with only the grants on their tables and functions" {
	local url=postgresql://guest@$host/shop
	works "$POSTGRES_URL"
	fails 77 'permission denied' "$url?store=$schema"
	sql -c "grant usage on schema $schema to guest" \
	    -c "grant select on $schema.parts to guest" \
	    -c "grant select, insert, update, delete on $schema.rate_limits to guest"
	fails 77 'permission denied for function' "$url?store=$schema"
	sql -c "grant execute on all functions in schema $schema to guest"
	works "$url"
	ratelimit reset -s "$url?store=$schema" api
}

@test "a server without a free connection gives status 75, and other errors give status 74" {
	admin_sql -c 'create role busy login connection limit 0'
	is_busy 'too many connections' "postgresql://busy@$host/shop"
	works "$POSTGRES_URL"
	before_update 'raise disk_full'
	fails 74 disk_full "$POSTGRES_URL?store=$schema"
	ratelimit -N other -s "$POSTGRES_URL?store=$schema" --on-away run 1/h -- touch ran
	[ -e ran ]
}

@test "concurrent first uses create the schema once, even if the default is serializable" {
	local i pids=()
	export SHOAL_STORE="$POSTGRES_URL?store=$schema"
	for i in {1..8}; do
		PGOPTIONS='-c default_transaction_isolation=serializable' take 3>&- &
		pids+=($!)
	done
	for i in "${pids[@]}"; do wait "$i"; done
	[ "$(sql -c "select taken from $schema.rate_limits")" -eq 8 ]
}

@test "ratelimit status creates no schema, and can list 1,500 limits" {
	export RATELIMIT_STORE="$POSTGRES_URL?store=$schema"
	run -0 ratelimit status --json
	[ -z "$output" ]
	run -1 ratelimit reset api
	[ -z "$(sql -c "select nspname from pg_namespace where nspname = '$schema'")" ]
	take
	sql -c "insert into $schema.rate_limits
	    select 'n' || i, 1000, 1, 1e30, 0 from generate_series(1, 1500) i"
	[ "$(ratelimit status --json | jq -r .name | sort -u | wc -l)" -eq 1501 ]
}

@test "a connection that the server ends during a query gives status 69 and its reason" {
	works "$POSTGRES_URL"
	before_update 'perform pg_terminate_backend(pg_backend_pid()); perform pg_sleep(60)'
	fails 69 'terminating connection due to administrator command' "$POSTGRES_URL?store=$schema"
}

@test "a request that fails with lock_not_available is retried" {
	works "$POSTGRES_URL"
	sql -c "create sequence $schema.tries"
	before_update "if nextval('$schema.tries') < 3 then raise lock_not_available; end if"
	works "$POSTGRES_URL"
	[ "$(sql -c "select last_value from $schema.tries")" -eq 3 ]
}

@test "a client reconnects after a restart, but not within a transaction" {
	start_client "$POSTGRES_URL"
	replies 'select 1' 1
	postgres_ctl restart
	replies 'select 2' 2
	replies 'begin; select 3' 3
	postgres_ctl restart
	replies 'select 4' 'error *'
	replies 'select 1 / 0' 'error known PostgreSQL: division by zero'
	replies 'hurry select pg_sleep(5)' 'error unknown *not replied in time'
	replies 'select 5' 5
}

@test "a warning at login is not reported as a warning of the first query" {
	admin_sql -c 'create role warned login' \
	    -c "alter role warned set default_text_search_config = 'missing'"
	run -0 sql -d "postgresql://warned@$host/shop" -c ''
	[[ $output == *WARNING* ]]
	start_client "postgresql://warned@$host/shop"
	replies 'select 1' 1
	replies 'commit; select 2' 'warning 2'
}

@test "PgBouncer: the client finds the primary even if the pooler reports an outdated role" {
	local primary=$host pooler
	has_own_server=1 POSTGRES_DIR=
	postgres_start
	pgbouncer_start
	pooler=${POSTGRES_URL%/shop}
	# PgBouncer keeps reporting a primary while its server is down, and after that server has
	# restarted as a standby.
	postgres_ctl stop
	SHOAL_STORE="$pooler,$primary/shop?store=$schema&connect_timeout=2" take
	touch "$POSTGRES_DIR/data/standby.signal"
	postgres_ctl start
	wait_for 60 sql -c 'select 1'
	SHOAL_STORE="$pooler,$primary/shop?store=$schema" take
	[ "$(POSTGRES_URL=postgresql://shoal@$primary/shop \
	    sql -c "select taken from $schema.rate_limits")" -eq 2 ]

	# A new PgBouncer reports a standby, also after the promotion.
	kill "$(<"$POSTGRES_DIR/pgbouncer.pid")"
	wait_for 60 test ! -e "$POSTGRES_DIR/pgbouncer.pid"
	pgbouncer_start
	is_busy read-only "$POSTGRES_URL"
	postgres_ctl promote
	works "$POSTGRES_URL"
}

@test "a child process has its own connection, and leaves that of its parent open" {
	local pid
	start_client "$POSTGRES_URL?sslmode=require"
	replies 'select pg_backend_pid()' '[1-9]*'
	pid=$reply
	replies "fork select pg_backend_pid() <> $pid" t
	replies 'select pg_backend_pid()' "$pid"
}

@test "a waiting client is woken by a notification for its topic, but not for another topic" {
	works "$POSTGRES_URL"
	start_client "$POSTGRES_URL?store=$schema"
	[ "$(sql -c "select $schema.has_listeners()")" = f ]
	replies listen 1
	[ "$(sql -c "select $schema.has_listeners()")" = t ]
	replies 'notify other' sent
	replies 'check mine' 0
	sql -c "notify $schema, 'mine'"
	replies 'wait mine' 1
	postgres_ctl restart
	replies 'wait mine' 1
	replies listen 1
	[ "$(sql -c "select $schema.has_listeners()")" = t ]
}

@test "a used-up rate limit still refuses calls after a crash of the server" {
	export SHOAL_STORE="$POSTGRES_URL?store=$schema"
	ratelimit check -N api 1/h
	postgres_ctl stop
	run -69 ratelimit check -N api 1/h
	postgres_ctl start
	run -75 ratelimit check -N api 1/h
	[[ $output == *'allows the next call in 3'* ]]
}

# bats test_tags=quick
@test "PgBouncer: rate limits work through it, and its errors exit with status 66, 77 or 78" {
	pgbouncer_start
	works "$POSTGRES_URL"
	works "$POSTGRES_URL"
	fails 66 'no such database' "${POSTGRES_URL%shop}missing"
	fails 77 'authentication failed' "${POSTGRES_URL/shoal@/nobody@}"
	fails 78 'unsupported startup parameter' "$POSTGRES_URL?options=-cwork_mem%3D1MB"
	fails 78 'does not support SSL' "$POSTGRES_URL?sslmode=require"
	start_client "$POSTGRES_URL"
	replies listen 0
	replies 'select 1' 1
	echo query_wait_timeout=1 >>"$POSTGRES_DIR/pgbouncer.ini"
	kill -HUP "$(<"$POSTGRES_DIR/pgbouncer.pid")"
	postgres_ctl stop
	# The first query may still get a pooled connection to the stopped server.
	wait_for 60 replies 'select 2' 'error known *'
	postgres_ctl start
	wait_for 60 replies 'select 3' 3
}

# repeats QUERY REPLY: runs a query often enough for the client to prepare it.
repeats() { for _ in {1..6}; do replies "repeat $1" "$2"; done; }

@test "a repeated query becomes a prepared statement, and still works after DEALLOCATE ALL" {
	local create="create procedure $schema.p(inout n int) language sql as 'select n + 1'"
	local count='select count(*) from pg_prepared_statements'
	sql -c "create schema $schema" -c "$create"
	start_client "postgresql://shoal@$host/shop"
	replies "repeat call $schema.p(1)" 2
	replies "$count" 0
	repeats "call $schema.p(1)" 2
	replies "$count" 1
	sql -c "drop procedure $schema.p" -c "${create/n + 1/n + 2}"
	repeats "call $schema.p(1)" 3
	replies 'deallocate all' ''
	repeats "call $schema.p(1)" 3
	repeats 'call missing()' 'error known *does not exist*'
	repeats 'select 7' 7
	replies 'select pg_terminate_backend(pg_backend_pid())' 'error unknown *'
	repeats 'select 7' 7
	replies "$count" 1
}

@test "a pooled session gets no prepared statements" {
	has_own_server=1 POSTGRES_DIR=
	postgres_start
	pgbouncer_start
	start_client "$POSTGRES_URL"
	repeats 'select count(*) from pg_prepared_statements' 0
}
