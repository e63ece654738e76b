# shoal init, and the dumps that shoal-postgresql(7) describes.
# shellcheck disable=SC2030,SC2031 # Each test is a process.
bats_require_minimum_version 1.5.0

load ../../lib/common
load ../../lib/postgres
load ../../lib/released_stores

setup_file() {
	postgres_start fsync=on
	admin_sql -c 'create role worker login; create role app login; create role reader login'
}
teardown_file() { postgres_stop; }

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	unset EVLOG_STORE SAGARUN_STORE DLOCK_STORE RATELIMIT_STORE
	export STATE_DIRECTORY=$PWD/state SAGARUN_KEYS=$PWD/keys HOME=$PWD SHOAL_STORE=$POSTGRES_URL
	PATH=$PATH:$POSTGRES_BIN
	echo 'create table sales (k text primary key, n bigint)' >n.sql
	echo '{upsert: "sales", key: {k: "all"}, add: {n: .data}}' >n.jq
	recreate_database
}

teardown() { stop_started; }

recreate_database() {
	admin_sql -d postgres -c 'drop database shop (force)' -c 'create database shop owner shoal'
}

# as_role ROLE COMMAND...: runs the command with store URLs that log in as this role.
as_role() {
	local url=${POSTGRES_URL/shoal@/$1@}
	SHOAL_STORE=$url POSTGRES_URL=$url "${@:2}"
}

project() { evlog project n -j n.jq --schema n.sql --into "$POSTGRES_URL"; }
has_total() { [ "$(admin_sql -c 'select n from sales')" = "$1" ]; }
grant_rights() { for role in worker app reader; do shoal grants $role | sql; done; }

# pg_dump writes a random key into its \restrict lines.
dump() { pg_dump "$@" "$POSTGRES_URL" | grep -vE '^\\(un)?restrict '; }

use_stores() {
	seq 100 | evlog append -q till-1 -t Sold
	sagarun submit -q greet world
	sagarun work --drain greet -- true
	dlock job true
	ratelimit -N api 100/s -- true
}

reload_without_data() {
	dump --schema-only "$@" >structure.sql
	recreate_database
	sql -f structure.sql
}

# truncate_tables [EXCEPTION]: empties all tables, except for the table named EXCEPTION.
truncate_tables() {
	sql -c "truncate $(sql -c "select string_agg(relid::regclass::text, ',')
	    from pg_stat_user_tables where relname <> '${1-}'")"
}

init_concurrently() {
	local pids=() pid
	for _ in 1 2 3 4; do
		shoal init "$POSTGRES_URL" 3>&- &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do wait "$pid"; done
	[ "$(sql -c 'select count(*) from shoal_evlog.store, shoal_dlock.lock_floor')" = 1 ]
}

@test "init creates all schemas, also concurrently and through a pooler" {
	pgbouncer_start
	init_concurrently
	grant_rights
	use_stores
}

@test "init neither changes a store in use nor waits for its writers" {
	use_stores
	dump >before
	sql -c 'begin; lock shoal_evlog.turn, shoal_evlog.log in exclusive mode' \
	    -c '\! timeout 30 shoal init && touch finished'
	[ -e finished ]
	as_role postgres shoal init
	dump | diff before -
}

# Checks that the stores work after a dump without data is reloaded.
check_dump() {
	use_stores
	project
	sql -f "$BATS_TEST_DIRNAME/grants-0.2.0.sql" -c 'grant select on sales to app'
	reload_without_data
	as_role app sql -c "select shoal_sagarun.submit('greet', id => 'early')"
	dump --schema-only >before
	init_concurrently
	as_role worker use_stores
	sagarun wait -w 60 early
	evlog project n -j n.jq --into "$POSTGRES_URL"
	has_total 5050
	dump --schema-only | diff before -
	evlog project n -j n.jq --into "$POSTGRES_URL" --rebuild
	has_total 5050
	shoal upgrade
}

check_released_dump() {
	recreate_database
	pg_restore --schema-only -d "$POSTGRES_URL" postgres/shoal.dump
	shoal init
	cp ../n.* .
	check_dump
}

@test "init makes a schema-only dump usable, with its grants and read models" { check_dump; }

@test "init makes a schema-only dump of each release usable" {
	each_release check_released_dump postgres
}

@test "the tools suggest shoal init if the database was restored without its data" {
	local command
	shoal init
	grant_rights
	reload_without_data
	for command in 'evlog read a' 'evlog init' 'evlog append a -t T' 'sagarun list' \
	    'sagarun work a -- true' 'dlock a true' 'ratelimit -N a 1/s -- true'; do
		run -78 as_role worker timeout 60 sh -c "$command" <<<1
		[[ $output == *"run 'shoal init'"* ]]
	done
	run -1 shoal doctor
	[[ $output == *"run 'shoal init'"* ]]
	run -77 as_role worker shoal init
}

@test "init does not let PUBLIC write after a dump without grants" {
	shoal init
	reload_without_data --no-acl --no-owner
	shoal init
	run shoal doctor
	[[ $output != *'can write to the log'* ]]
}

@test "init makes the stores usable again after all or most of their tables were truncated" {
	local exception
	use_stores
	project
	for exception in '' parts store marks; do
		truncate_tables "$exception"
		run ! evlog read till-1
		[[ $output == *"'shoal init'"* ]]
		shoal init
		[ "$(sql -c 'select count(*) from shoal_dlock.lock_floor')" = 1 ]
		use_stores
		sql -c "drop table sales"
		project
		has_total 5050
	done
}

@test "init repairs stores with custom schema names, or only the store that ?store= names" {
	evlog init -s "$POSTGRES_URL?store=one"
	evlog init -s "$POSTGRES_URL?store=two"
	truncate_tables
	shoal init "$POSTGRES_URL?store=one"
	evlog stat -s "$POSTGRES_URL?store=one"
	run -78 evlog stat -s "$POSTGRES_URL?store=two"
	shoal init
	evlog stat -s "$POSTGRES_URL?store=two"
	run -66 shoal init "$POSTGRES_URL?store=three"
	run -64 shoal init directory
	run -65 shoal init "${POSTGRES_URL/@/:secret@}"
	[[ $output != *secret* ]]
}

@test "init refuses tables with rows, changed columns and a newer revision" {
	use_stores
	truncate_tables log
	sql -c 'alter table shoal_dlock.lock_holds add extra int' -c "create or replace function
	    shoal_ratelimit.ratelimit_revision() returns int language sql as 'select 99'"
	run -78 shoal init
	[[ ${lines[0]} == *shoal_dlock*'unknown format'* ]]
	[[ ${lines[1]} == *shoal_evlog*"table 'log' has rows"* ]]
	[[ ${lines[2]} == *shoal_ratelimit*'unknown format'* ]]
	[ "$(sql -c 'select count(*) from shoal_evlog.log')" = 100 ]
	run -78 evlog read till-1
}

@test "init refuses tables that were copied without their functions" {
	sql -c 'create schema shoal_evlog; create table shoal_evlog.log (seq bigint)'
	run -74 shoal init
	[[ $output == *'unknown format'* ]]
}

# manual_command PREFIX: prints a command of the manual, with the address of the test's server.
manual_command() {
	sed -n "s/\\\\-/-/g; s/@db/@127.0.0.1:$POSTGRES_PORT/; s/^\.Dl \($1\)/\1/p" \
	    "$BATS_TEST_DIRNAME/../../../man/shoal-postgresql.7"
}

@test "a projection continues after the database is dumped and restored as the manual describes" {
	manual_command 'shoal init' | sh -e
	grant_rights
	sql -c 'grant create on schema public to worker'
	use_stores
	as_role worker project
	evlog retain 'till-*' --max-count 10
	evlog compact
	manual_command GRANT | admin_sql
	manual_command pg_dump | sh -e
	recreate_database
	manual_command pg_restore | PGHOST=$POSTGRES_DIR PGPORT=$POSTGRES_PORT PGUSER=postgres sh -e
	as_role worker project
	has_total 5050
	evlog append -q till-1 -t Sold <<<7
	as_role worker project
	has_total 5057

	recreate_database
	pg_restore --single-transaction --no-owner -d "$POSTGRES_URL" shoal.dump
	project
	has_total 5050
}

@test "a reader can list cursors and query a read model" {
	use_stores
	project
	grant_rights
	sql -c 'grant select on sales, evlog_projection to reader'
	as_role reader evlog cursor ls | grep -w n
	as_role reader evlog query n sales/all | grep 5050
}

@test "doctor reports a missing grant on a schema only after init has created that schema" {
	sagarun work --drain greet -- true
	EVLOG_STORE=$PWD/events DLOCK_STORE=$PWD/state RATELIMIT_STORE=$PWD/state grant_rights
	run as_role worker shoal doctor
	[[ $output != *dlock* ]]
	shoal init
	run -1 as_role worker shoal doctor
	[[ $output == *dlock*denied* ]]
	grant_rights
}

@test "a worker reports a refused login as the cause of an outage" {
	shoal init
	admin_sql -c 'create role leaver login in role shoal'
	sagarun work -s "${POSTGRES_URL/shoal@/leaver@}" greet -- true 2>errors 3>&- &
	started $!
	timeout 60 sagarun submit greet world --wait
	admin_sql -c 'alter role leaver nologin' \
	    -c "select pg_terminate_backend(pid) from pg_stat_activity where usename = 'leaver'"
	wait_for 60 grep -q 'the worker waits for it' errors
	grep 'not permitted to log in.*the worker waits for it' errors
}
