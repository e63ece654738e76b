# docs/troubleshooting-servers.md: the repairs of PostgreSQL, with the roles of docs/postgresql.md.
# shellcheck disable=SC2030,SC2031,SC2034,SC2154 # The libraries share the variables.
bats_require_minimum_version 1.5.0

load ../../raftd/lib/raftd
load ../../lib/postgres
load ../../shoal/lib/doctor
load ../lib/troubleshooting
load ../lib/repair

setup_file() {
	postgres_start fsync=on
	admin_sql -c 'create role worker login; create role app login'
}
teardown_file() { postgres_stop; }

setup() {
	raftd_setup
	use_section 'PostgreSQL has a problem'
	use_ordinary_user
	unset EVLOG_STORE SAGARUN_STORE DLOCK_STORE
	export SHOAL_STORE=${POSTGRES_URL/shoal@/worker@} SHOAL_ENV=$PWD/settings
	: >settings
	admin_sql -d postgres -c 'drop database shop (force)' -c 'create database shop owner shoal'
}

teardown() {
	admin_sql -c 'alter system reset all' -c 'select pg_reload_conf()'
	stop_started
	raftd_teardown
	remove_user
}

# Creates the schemas as their owner.
create_stores() {
	local -x SHOAL_STORE=$POSTGRES_URL HOME=$BATS_TEST_TMPDIR SHOAL_ENV=/dev/null
	evlog init
	evlog init -s "$POSTGRES_URL?store=shoal_sagarun"
	dlock setup true
	ratelimit -N setup 1/s -- true
}

use_database() {
	create_stores
	shoal grants worker | sql
	add_other_data
}

app_sql() { POSTGRES_URL=${POSTGRES_URL/shoal@/app@} sql "$@"; }
misconfigure() { admin_sql -c "alter system set $1" -c 'select pg_reload_conf()'; }
use_moving_section() { use_section "$1" evlog/moving.md; }

# set_from_page PREFIX: changes a setting of the server with the page's statements.
set_from_page() {
	admin_sql -c "$(page_text "alter system set $1")" -c "$(page_text 'select pg_reload')"
}

# The standby has Debian's default name, which is valid in the setting only in quotes.
start_standby() {
	mkdir -p wal
	PGAPPNAME=15/main "$POSTGRES_BIN/pg_receivewal" -h 127.0.0.1 -p "$POSTGRES_PORT" \
	    -U postgres -D wal --synchronous --no-loop 3>&- &
	standby=$!
	started $standby
}

# Doctor's test of a lock would wait for the standby until its timeout.
reports_missing_standby() {
	DLOCK_STORE=$PWD/locks wait_for 60 doctor_reports postgresql/no-standby "$1"
}

@test "doctor reports that fsync and full_page_writes are off, and the documented fix works" {
	use_database
	misconfigure 'fsync = off'
	misconfigure 'full_page_writes = off'
	wait_for 60 doctor_reports postgresql/fsync 'fsync or full_page_writes is off'
	set_from_page fsync
	set_from_page full_page_writes
	is_repaired
}

@test "doctor reports an asynchronous, misnamed, stopped or lost standby, and each fix works" {
	use_database
	start_standby
	wait_for 60 doctor_reports postgresql/async-standby 'replication is asynchronous'
	the_NAME=$(page_text 'select application_name' | admin_sql)
	set_from_page synchronous_standby_names
	is_repaired

	misconfigure 'synchronous_standby_names = db2'
	reports_missing_standby 'too few synchronous standbys'
	dlock doctor | grep 'a synchronous standby is missing'
	set_from_page synchronous_standby_names
	is_repaired

	stop "$standby"
	reports_missing_standby 'no synchronous standby is connected'
	start_standby
	is_repaired

	stop "$standby"
	reports_missing_standby 'no synchronous standby is connected'
	set_from_page "synchronous_standby_names = ''"
	is_repaired
}

@test "doctor reports a transaction that blocks all appends, and the documented fix works" {
	use_database
	shoal grants app | sql
	app_sql -c begin -c "select shoal_evlog.append('kept', 'T', '1')" \
	    -c 'set constraints all immediate' -c '\! touch blocked' \
	    -c 'select pg_sleep(600)' 3>&- &
	started $!
	wait_for 60 test -e blocked
	[[ $(shoal doctor) =~ 'blocks all appends'.*pg_terminate_backend.([0-9]+) ]]
	the_PID=${BASH_REMATCH[1]} page_text 'select pg_terminate' | admin_sql
	echo 1 | evlog append orders -q -t T
	is_repaired
}

@test "doctor reports that every role can append events, and the documented fix works" {
	use_database
	sql -c 'grant usage on schema shoal_evlog to app' \
	    -c 'grant execute on all routines in schema shoal_evlog to public'
	doctor_reports postgresql/public-execute 'can write to the log'
	shoal grants app | sql
	shoal doctor | grep -o 'revoke execute .* from public' | sql
	app_sql -c "select shoal_evlog.append('orders', 'T', '1')"
	echo 2 | evlog append orders -q -t T
	is_repaired
}

@test "doctor reports that evlog and sagarun share a log, and separating them loses no job" {
	SHOAL_STORE="$POSTGRES_URL?store=shop" the_URL="$POSTGRES_URL?store=shoal_sagarun"
	add_other_data
	ratelimit -N setup 1/s -- true
	sagarun submit mail before
	doctor_reports postgresql/shared-log 'gives evlog and sagarun one log'
	use_moving_section 'Separate sagas from events'
	from_page 'sagarun list' | grep queued
	sagarun work --drain mail -- touch
	[[ $(from_page 'sagarun list') != *queued* ]]
	from_page 'evlog init'
	SAGARUN_STORE=$the_URL shoal grants worker | sql
	the_URL=${the_URL/shoal@/worker@} page_text SAGARUN_STORE= >>settings
	sagarun submit mail after
	sagarun work --drain mail -- touch
	[[ -e before && -e after ]]
	wait_for 60 doctor_is_silent
	SAGARUN_STORE=$SHOAL_STORE other_data | diff other.before -
}

@test "doctor reports a local store hidden by SHOAL_STORE, and the documented merge works" {
	local old=$HOME/.local/state/shoal/evlog new=$POSTGRES_URL name
	use_database
	mkdir -p "${old%/*}"
	echo '{"subject":"order-2"}' | EVLOG_STORE=$old evlog append mail -q -t T
	echo 0 | EVLOG_STORE=$old evlog append order-2 -q -t T
	EVLOG_STORE=$old evlog rm order-2
	for name in order-{1,2,3}; do seq 2 | EVLOG_STORE=$old evlog append "$name" -q -t T; done
	EVLOG_STORE=$old evlog consume ship 'order-*' -- true
	echo 3 | evlog append order-2 -q -t T
	evlog consume ship 'order-*' -- true
	doctor_reports postgresql/unused-store 'SHOAL_STORE hides the store'
	use_moving_section 'Merge into a store that has events'
	run -10 from_page 'evlog export'
	for _ in 1 2; do eval "$(grep '| sed' <<<"$section")"; done
	the_NAME=ship from_page 'evlog cursor set'
	from_page mv
	for name in order-{1,2-old,3}; do evlog read "$name" -o data | diff - <(seq 2); done
	[ "$(evlog read mail -o data)" = '{"subject":"order-2"}' ]
	echo 4 | evlog append order-2 -q -t T
	[ "$(evlog read order-2 -o data | xargs)" = '3 4' ]
	[ "$(evlog consume ship 'order-*' -- cat | jq .data)" = 4 ]
	is_repaired
}

@test "doctor reports that SHOAL_STORE overrides FLEET=1, and the fix restores raftd's locks" {
	start_cluster 1
	the_URL=http://${address[a]}
	export SHOAL_TOKEN
	SHOAL_TOKEN=$("$B/bin/raftctl" -s "$the_URL" token add user write)
	create_stores
	shoal grants worker | sql
	DLOCK_STORE=$the_URL add_other_data
	printf '%s\n' FLEET=1 "RAFTD_STORE=$the_URL" >settings
	doctor_reports postgresql/fleet-locks 'SHOAL_STORE overrides FLEET=1'
	run -78 dlock -n kept true
	page_text DLOCK_STORE= >>settings
	run -75 dlock -n kept true
	is_repaired
}

@test "shoal status reports that a schema upgrade is due, and shoal upgrade applies it" {
	use_database
	sql -c 'drop function shoal_evlog.log_revision'
	[[ $(shoal status) == *'upgrade due'* ]]
	the_URL=$POSTGRES_URL from_page 'shoal upgrade'
	[[ $(shoal status) != *'upgrade due'* ]]
	is_repaired
}

@test "doctor distinguishes a refused role, a wrong URL and a server that is down" {
	use_database
	admin_sql -c 'alter role worker nologin'
	[[ $(ids) == *postgresql/denied* ]]
	admin_sql -c 'alter role worker login'
	[[ $(SHOAL_STORE=${SHOAL_STORE}_typo ids) == *postgresql/config* ]]
	postgres_ctl stop
	[[ $(ids) == *postgresql/unavailable* ]]
	postgres_ctl start
	is_repaired
}
