# evlog project --into postgresql://: read models in the tables of a PostgreSQL database.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell

bats_require_minimum_version 1.5.0
load ../lib/evlog
load ../../lib/postgres

setup_file() {
	postgres_start
	export DIRECT_URL=$POSTGRES_URL
	pgbouncer_start
	export POOLED_URL=$POSTGRES_URL POSTGRES_URL=$DIRECT_URL
}

teardown_file() { postgres_stop; }

setup() {
	evlog_setup
	schema=$(postgres_schema)
	into=$(postgres_store)
	cat >p.jq <<-'END'
	if .type == "Gone" then {delete: "t", key: {id: .subject}}
	else {upsert: "t", key: {id: .subject}, set: {last: .data.n}, add: {n: 1}} end
	END
	echo 'CREATE TABLE t(id TEXT PRIMARY KEY, last INTEGER, n INTEGER);' >t.sql
}

teardown() {
	release_locks
	evlog_teardown
}

project() { evlog project m -j p.jq --into "$into" --schema t.sql "$@"; }
model() { PGOPTIONS="-c search_path=$schema" sql -F ' ' -c "$1"; }
rows() { model 'select * from t order by id' | paste -sd ,; }
is_at() { [ "$(model 'select sequence from evlog_projection' 2>/dev/null)" = "$1" ]; }
is_idle() {
	[ "$(admin_sql -c "select count(*) from pg_stat_activity
	    where usename = 'shoal' and state <> 'idle'")" = 0 ]
}
is_waiting_for() {
	[ "$(admin_sql -c "select count(*) from pg_stat_activity
	    where '$1' in (wait_event, wait_event_type)")" -ge "${2-1}" ]
}

# start_project [OPTION]...: runs the projection in the background, and sets $pid.
start_project() {
	evlog project m -j p.jq --into "$into" --schema t.sql "$@" 2>>errors 3>&- &
	pid=$!
	started $pid
}

# hold_locks SQL: runs the SQL in a transaction that stays open until release_locks.
hold_locks() {
	rm -f held
	{
		echo "begin; set local search_path = $schema; $1;"
		echo "\\! touch held; while [ -e held ]; do sleep 0.05; done"
	} >hold.sql
	"$POSTGRES_BIN/psql" -Xq "$DIRECT_URL" -f hold.sql >/dev/null 3>&- &
	started $!
	wait_for 60 test -e held
}
release_locks() { rm -f held; }

@test "a projection gives the same rows in PostgreSQL as in SQLite, and applies each event once" {
	needs sqlite3
	echo 'CREATE TABLE log(n INTEGER PRIMARY KEY, odd INTEGER, note TEXT);' >>t.sql
	echo ', (.data.n // empty | {sql: "INSERT INTO log VALUES (?, ?, '"'?;'"' || ?);",
	    args: [., . % 2 == 1, {n: .}]})' >>p.jq
	fill a 1 30
	fill b 31 40
	project -n 7 --status-fd 4 4>status
	[ "$(jq -s -c 'map(.count // empty)' status)" = '[7,7,7,7,7,5]' ]
	evlog append b -q <<<'{"type":"Gone"}'
	fill c 41 42
	project
	[ "$(rows)" = 'a 30 30,c 42 2' ]
	evlog project lite -j p.jq --into sqlite:m.db --schema t.sql
	[ "$(model 'select * from log order by n')" = \
	    "$(sqlite3 -separator ' ' m.db 'select * from log')" ]

	[ "$(evlog query m t/a --min-seq 43)" = '{"id":"a","last":30,"n":30}' ]
	run -1 evlog query m t/b
	run -1 evlog query m log/text
	run -64 evlog query m a
	run -64 evlog query m t/a b
	run -78 evlog query m missing/a
	run -75 evlog query m --min-seq 44 --timeout 1ms
}

@test "without ?store= in the target URL, project uses the tables of the role's default schema" {
	admin_sql -c 'create role "App" login' -c 'create schema "App" authorization "App"'
	into=${DIRECT_URL/shoal@/App@}
	fill a 1 3
	run -78 evlog project m -j p.jq --into "$into" --park
	[[ $output == *'use --schema FILE'* ]]
	POSTGRES_URL=$into sql -f t.sql
	evlog project m -j p.jq --into "$into"
	evlog project m -j p.jq --into "$into" --rebuild
	[ "$(admin_sql -c 'select * from "App".t')" = 'a|3|3' ]
	[ "$(evlog query m a)" = '{"id":"a","last":3,"n":3}' ]

	# A missing privilege is not the fault of the event, so the event is not parked.
	admin_sql -c 'revoke update on "App".t from "App"'
	fill a 4 4
	run -77 evlog project m -j p.jq --into "$into" --park
	[ "$(evlog version '$parked-m')" = none ]
}

@test "quotes and SQL in keys, values and names stay text" {
	cat >t.sql <<-'END'
	CREATE TABLE "a""; @s ? $1"("k'?" text PRIMARY KEY, v text, j jsonb, b boolean, f jsonb);
	END
	cat >p.jq <<-'END'
	{upsert: "a\"; @s ? $1", key: {"k'?": .data}, set: {v: .data, j: .data, b: true, f: false}}
	END
	cat >texts <<-'END'
	"'); DROP TABLE evlog_projection; --"
	"\\'\\\" %L %s $1 $$ ? @s @m"
	"NULL"
	""
	" {a,\"b\"}\n\té😀 "
	END
	jq -c '{type: "T", data: .}' texts | evlog append a -q
	project
	[ "$(model 'select j from "a""; @s ? $1" where j = to_jsonb(v) and v = "k'\''?" and b' |
	    jq -sc sort)" = "$(jq -sc sort texts)" ]
	[ "$(evlog query m "$(head -n 1 texts | jq -r .)" | jq -c '[.b, .f]')" = '[true,false]' ]
}

@test "a poison event stops the projection after the events before it, or is parked" {
	fill a 1 2
	evlog append b -q <<<'{"type":"T","data":{"n":"x"}}'
	fill a 4 4
	evlog append b -q <<<'{"type":"T","data":{"n":"\u0000"}}'
	fill a 6 6
	run -65 project
	[[ $output == *"sequence 3 of stream 'b': p.jq: output 1: invalid input syntax"* ]]
	[ "$(rows)" = 'a 2 2' ]
	is_at 2
	run -65 project --rebuild
	is_at 2
	project --park
	[ "$(rows)" = 'a 6 4' ]
	[ "$(evlog version '$parked-m')" = 1 ]
	project --park --rebuild -n 2
	[ "$(rows)" = 'a 6 4' ]
}

@test "a projection's output cannot end the transaction or change the saved position" {
	echo '.data[]' >p.jq
	jq -c '{type: "T", data: [{upsert: "t", key: {id: "undone"}}, .]}' >lines <<-'END'
	{"sql": "COMMIT"}
	{"sql": "SELECT 1; DROP TABLE t"}
	{"sql": "UPDATE evlog_projection SET sequence = 0"}
	{"delete": "evlog_projection", "key": {"name": "m"}}
	{"sql": "SELECT 1", "args": [1]}
	{"upsert": "t", "key": {"last": 1}, "set": {"id": "x"}}
	{"upsert": "t; DROP TABLE t", "key": {"id": "x"}}
	END
	evlog append a -q <lines
	# These are more distinct statements than the server keeps prepared.
	jq -nc '{type: "T", data: [{sql: "CREATE TABLE u(n int)"},
	    (range(140) | {sql: "INSERT INTO u VALUES (\(. % 70) + $1)", args: [1]})]}' |
	    evlog append a -q
	project --park
	[ "$(evlog version '$parked-m')" = 6 ]
	[ "$(rows)" = '' ]
	[ "$(model 'select sum(n) from u')" = 4970 ]
}

@test "project exits with status 78 if its program, event store or target has changed" {
	fill a 1 2
	project
	echo '# changed' >>p.jq
	run -78 project
	fill a 3 3
	project --accept
	project
	[ "$(rows)" = 'a 3 3' ]
	run -78 project --into "$(postgres_store typo)"
	[[ $output == *"its model is $into"* ]]
	EVLOG_STORE=other fill a 1 1
	run -78 project -s other --rebuild
	[[ $output == *'of another store'* ]]
}

@test "query reports that the model has no tables after a failed first run" {
	evlog init
	project
	run -1 evlog query m a
	fill a 1 2
	echo 'CREATE TABEL x;' >bad.sql
	run -65 project --schema bad.sql
	run -78 evlog query m a
	[[ $output == *'has no tables yet'* ]]
	run -75 evlog query m a --min-seq 2 --timeout 1ms
	project
	[ "$(evlog query m a | jq .n)" = 2 ]
	run -1 evlog query m b
}

@test "after a permission error, project accepts a URL with another user for the same target" {
	admin_sql -c 'create role visitor login'
	visitor=${into/shoal@/visitor@}
	export EVLOG_STORE=${into}_events
	fill a 1 2
	run -77 project --into "$visitor"
	run -78 evlog query m a
	[[ $output == *'has no tables yet'* ]]
	for url in "${into}_typo" "${into/\/shop/\/postgres}" "$POOLED_URL?store=$schema"; do
		run -78 project --into "$url"
		[[ $output == *'target has changed'* ]]
	done
	run -77 project --into "$visitor&sslmode=disable"
	run -77 project --into "${into/shoal@/}&user=visitor"
	(umask 077 && echo unused >password)
	project --into "$into&password-file=password"
	[ "$(evlog query m a | jq .n)" = 2 ]
}

@test "readers see the old rows until a rebuild commits" {
	fill a 1 3
	fill secret 4 4
	project
	model 'create view v as select id, n from t'
	evlog rm --hard secret
	echo 'select(.data.n) | {upsert: "t", key: {id: .subject}, add: {n: 10}},
	    (select(.data.n == 3) | {sql: "SELECT pg_advisory_xact_lock(1)"})' >p.jq
	hold_locks 'select pg_advisory_xact_lock(1)'
	start_project --rebuild -n 1
	wait_for 60 is_waiting_for advisory
	[ "$(model 'select sum(n) from v')" = 4 ]
	admin_sql -c "select pg_terminate_backend(pid) from pg_stat_activity
	    where wait_event = 'advisory'"
	exits_with 69 wait $pid
	release_locks
	[ "$(rows)" = 'a 3 3,secret 4 1' ]
	project --rebuild -n 1
	[ "$(model 'select * from v')" = 'a 30' ]

	cat >t.sql <<-'END'
	CREATE TYPE mood AS ENUM ('ok');
	CREATE TABLE t(id text PRIMARY KEY, n int, m mood DEFAULT 'ok', s serial);
	CREATE VIEW w AS SELECT * FROM t;
	INSERT INTO t(id) VALUES ('seed');
	END
	run -78 project --rebuild
	[[ $output == *'view v depends on table t'* ]]
	model 'drop view v'
	project --rebuild
	project --rebuild
	[ "$(rows)" = 'a 30 ok 2,seed  ok 1' ]
	run -78 evlog project m -j p.jq --into "$into" --rebuild
}

@test "a rebuild deletes no rows of the application or of another projection" {
	sql -c "create schema $schema"
	model "$(<t.sql) insert into t values ('own', 0, 0)"
	fill a 1 2
	run -65 project
	[[ $output == *'--schema: '*'already exists'* ]]
	evlog project m -j p.jq --into "$into"
	run -78 evlog project m -j p.jq --into "$into" --rebuild
	[ "$(rows)" = 'a 2 2,own 0 0' ]

	model 'delete from t'
	evlog project m -j p.jq --into "$into" --rebuild
	model 'create table notes(id text references t on delete cascade)'
	run -78 evlog project m -j p.jq --into "$into" --rebuild
	[[ $output == *'foreign key'* ]]
	model 'drop table notes'
	evlog project second -j p.jq --into "$into"
	run -78 evlog project m -j p.jq --into "$into" --rebuild
	[[ $output == *"'second' also writes"* ]]
}

@test "of two projectors with copies of the store, only one applies a batch" {
	fill a 1 1
	project
	fill a 2 9
	cp -a s copy
	cp -a s third
	hold_locks 'select from evlog_projection for update'
	run -75 project -w 1ms
	start_project
	first=$pid
	start_project -s copy
	wait_for 60 is_waiting_for Lock 2
	EVLOG_STORE=third run -124 project --timeout 200ms
	release_locks
	wait $first || [ $? = 75 ]
	wait $pid || [ $? = 75 ]
	grep -q 'another process' errors
	[ "$(rows)" = 'a 9 9' ]
}

@test "through PgBouncer, kills of the projector neither lose nor repeat an event" {
	into="$POOLED_URL?store=$schema"
	fill a 1 600 600
	for ((i = 0; i < 6; i++)); do
		: >status
		start_project -f -n 2 --status-fd 4 4>status
		wait_for 60 has_lines 2 status
		kill -KILL $pid
		wait $pid || :
		[ "$(model 'select n = sequence from t, evlog_projection')" = t ]
		fill a $((601 + i)) $((601 + i))
		wait_for 60 is_idle
	done
	project
	[ "$(rows)" = 'a 606 606' ]
	project --rebuild -n 100
	[ "$(evlog query m a)" = '{"id":"a","last":606,"n":606}' ]
	[ "$(POSTGRES_URL=$POOLED_URL sql -c 'select count(*) from pg_prepared_statements' \
	    -c 'show search_path' -c 'show lock_timeout' | paste -sd ,)" = '0,"$user", public,0' ]
}

@test "a password is taken from a file, and is neither shown nor recorded" {
	admin_sql -c "create role guarded login password 'hunter2' in role shoal"
	sed -i '1i host all guarded 127.0.0.1/32 scram-sha-256' "$POSTGRES_DIR/data/pg_hba.conf"
	postgres_ctl reload
	fill a 1 1
	for url in "${into/shoal@/guarded:hunter2@}" "$into&password=hunter2" \
	    "postgresq://guarded:hunter2@127.0.0.1/shop"; do
		run -64 project --into "$url"
		[[ $output != *hunter2* ]]
	done
	into=${into/shoal@/guarded@}
	wait_for 60 exits_with 2 "$POSTGRES_BIN/psql" -Xw "${into%\?*}" -c ''
	run -77 project
	(umask 077 && echo hunter2 >password && echo '127.0.0.1:*:*:*:hunter2' >pgpass)
	project --into "$into&password-file=password"
	run -1 grep -r -e hunter2 -e password s
	PGPASSWORD=hunter2 run -77 evlog query m a
	PGPASSFILE=pgpass evlog query m a

	# On the store's own server, query connects with the settings of the store.
	export EVLOG_STORE="${into}_events&password-file=password"
	fill a 1 2
	project --into "${into}_new&password-file=password"
	[ "$(evlog query m a | jq .n)" = 2 ]
}

@test "with events in PostgreSQL, a model in SQLite or files is refused on another host" {
	unshare -Uru true || skip 'by design: user namespaces are not permitted here'
	elsewhere() { unshare -Uru sh -c 'hostname elsewhere && exec "$@"' - "$@"; }
	export EVLOG_STORE=${into}_events
	fill a 1 3
	project
	evlog project lite -j p.jq --into sqlite:m.db --schema t.sql
	evlog project files -j p.jq --into file:files
	evlog project command -j p.jq --into 'cmd:cat >>lines'
	[ "$(evlog query lite a)" = '{"id":"a","last":3,"n":3}' ]

	fill a 4 4
	run -78 elsewhere evlog project lite -j p.jq --into sqlite:m.db
	[[ $output == *"is on the host '$HOSTNAME'"* ]]
	run -78 elsewhere evlog project files -j p.jq --into file:files
	run -78 elsewhere evlog query files a
	elsewhere evlog project command -j p.jq --into 'cmd:cat >>lines'
	[ "$(lines_in lines)" = 4 ]
	elsewhere evlog project m -j p.jq --into "$into"
	[ "$(evlog query m a --min-seq 4)" = '{"id":"a","last":4,"n":4}' ]

	elsewhere evlog project files -j p.jq --into file:files --rebuild
	run -78 evlog query files a
	evlog project files -j p.jq --into file:files --rebuild
	[ "$(evlog query files a | jq .n)" = 4 ]
}

@test "project -f continues after a crash of the server that has both its events and its model" {
	export EVLOG_STORE=${into}_events
	fill a 1 300 300
	start_project -f -n 5 --status-fd 4 4>status
	wait_for 60 has_lines 2 status
	postgres_ctl restart
	fill a 301 301
	wait_for 120 is_at 301
	[ "$(rows)" = 'a 301 301' ]
}

@test "project -f continues after a crash of the PostgreSQL server that has its model" {
	fill a 1 300 300
	start_project -f -n 5 --status-fd 4 4>status
	wait_for 60 has_lines 2 status
	postgres_ctl stop
	fill a 301 301
	run -69 evlog project other -j p.jq --into "$into"
	wait_for 60 grep -q retrying errors
	postgres_ctl start
	wait_for 120 is_at 301
	[ "$(rows)" = 'a 301 301' ]
	kill $pid
	exits_with 143 wait $pid
}

# A commit that waits for a missing standby is on disk, but its client has no reply.
@test "project applies no event twice if the reply to its commit is lost" {
	fill a 1 1
	project
	evlog project r -j p.jq --into "$(postgres_store r)" --schema t.sql
	fill a 2 3
	admin_sql -c "alter system set synchronous_standby_names = 'missing'"
	postgres_ctl restart
	admin_sql -c 'alter system reset synchronous_standby_names'
	evlog project r -j p.jq --into "$(postgres_store r)" --rebuild -w 10m 3>&- &
	rebuild=$!
	started $rebuild
	start_project -w 10m
	wait_for 60 is_waiting_for SyncRep 2
	postgres_ctl restart
	wait $pid
	wait $rebuild
	[ "$(rows)" = 'a 3 3' ]
	[ "$(schema=$(postgres_schema r) rows)" = 'a 3 3' ]
}

@test "a rebuild replaces the old rows if a restore has lost events" {
	export EVLOG_STORE=$PWD/original
	fill a 1 2
	evlog backup copy
	fill a 3 7
	project
	rm -r original
	evlog restore copy
	fill a 11 19
	run -0 project --rebuild
	[ "$(evlog query m a | jq .n)" = 11 ]
	[ -z "$(model "select 1 from pg_tables where tablename like 'evlog_kept%'")" ]
	EVLOG_STORE=other fill a 1 1
	run -78 project -s other --rebuild
}

@test "a program that does not compile leaves no cursor" {
	fill a 1 3
	echo '{upsert: ' >p.jq
	run -65 project
	[ -z "$(evlog cursor ls)" ]
}
