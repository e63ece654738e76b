# shoal upgrade, starting from schemas that the programs of 0.2.0 have created.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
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
	export STATE_DIRECTORY=$PWD/state SAGARUN_KEYS=$PWD/keys HOME=$PWD
	SHOAL_STORE=$(url_of worker)
	export SHOAL_STORE
	unpack_case schemas
	create_stores "$POSTGRES_BIN/pg_restore" --single-transaction \
	    -d "$POSTGRES_URL" schemas.dump
}

teardown() { stop_started; }

url_of() { echo "${POSTGRES_URL/shoal@/$1@}"; }
sql_as() { POSTGRES_URL=$(url_of "$1") sql "${@:2}"; }

project() {
	evlog project last 'item-*' -s "$POSTGRES_URL" -j last.jq --schema last.sql \
	    --into "$POSTGRES_URL?store=model"
}

create_new_schemas() {
	shoal init "$POSTGRES_URL"
	echo 1 | evlog append item-1 -q -t T -s "$POSTGRES_URL"
	project
}

# create_stores COMMAND...: lets the command fill an empty database, and adds the grants of the
# guide of 0.2.0.
create_stores() {
	admin_sql -d postgres -c 'drop database shop (force)' -c 'create database shop owner shoal'
	"$@"
	sql -f "$BATS_TEST_DIRNAME/grants-0.2.0.sql"
}

# pg_dump writes a random key into its \restrict lines.
print_definitions() {
	"$POSTGRES_BIN/pg_dump" --schema-only "$(url_of postgres)" | grep -vE '^\\(un)?restrict '
}

is_due() { [[ $(shoal status --json | jq -r .state) == *'upgrade due'* ]]; }

@test "an upgraded database has the definitions, owners and grants of a new database" {
	run -0 shoal upgrade "$(url_of postgres)"
	[ "$output" = "model: evlog_projection upgraded to revision 5
shoal_dlock: locks upgraded to revision 5
shoal_evlog: locks upgraded to revision 5
shoal_evlog: log upgraded to revision 5
shoal_ratelimit: ratelimit upgraded to revision 5
shoal_sagarun: locks upgraded to revision 5
shoal_sagarun: log upgraded to revision 5" ]
	print_definitions >upgraded
	echo 2 | evlog append item-1 -q -t T
	project
	[ "$(sql -c 'select value from model.last')" = 2 ]
	create_stores create_new_schemas
	print_definitions | diff -u - upgraded
	run -0 shoal upgrade
	[ "$(grep -c 'already has revision' <<<"$output")" -eq 7 ]
}

@test "the script from upgrade --sql can run inside a transaction, and can be run again" {
	shoal upgrade --sql >upgrade.sql
	is_due
	run -0 admin_sql -1 -c 'set lock_timeout = 7; set search_path = model' -f upgrade.sql \
	    -c 'select current_user' -c 'show lock_timeout' -c 'show search_path'
	[ "$output" = $'postgres\n7ms\nmodel' ]
	print_definitions >upgraded
	sql -f upgrade.sql
	shoal upgrade --sql | cmp - upgrade.sql
	# A later revision runs the same files again on this revision.
	sql -c 'drop function shoal_evlog.log_revision, shoal_evlog.locks_revision' -f upgrade.sql
	print_definitions | diff -u - upgraded
	create_stores create_new_schemas
	print_definitions | diff -u - upgraded
	sql -c 'drop schema shoal_evlog cascade' -f upgrade.sql 2>/dev/null
}

@test "upgrade without a URL upgrades the stores that the environment names" {
	unset SHOAL_STORE
	run -66 shoal upgrade
	run -0 env DLOCK_STORE="$POSTGRES_URL?store=shoal_dlock" \
	    EVLOG_STORE="$POSTGRES_URL?store=not_created" shoal upgrade
	[ "$output" = 'shoal_dlock: locks upgraded to revision 5' ]
	run -0 shoal upgrade "$POSTGRES_URL?store=model"
	[ "$output" = 'model: evlog_projection upgraded to revision 5' ]
	run -66 shoal upgrade "$POSTGRES_URL?store=not_created"
	run -64 shoal upgrade ./events
	run -69 shoal upgrade "postgresql:///shop?host=$PWD"
	run ! shoal upgrade "${POSTGRES_URL/shoal@/shoal:secret@}"
	[[ $output != *secret* ]]
}

@test "saving job output is refused until shoal upgrade has run, and needs no new grant" {
	sagarun submit -q t -i a
	run -78 sagarun work --drain --log-size 1M t -- echo kept
	[[ $output == *"run 'shoal upgrade'"* ]]
	sagarun log a --output
	evlog compact -s "$POSTGRES_URL?store=shoal_sagarun"
	shoal upgrade "$POSTGRES_URL"
	sagarun work --drain --log-size 1M t -- echo kept
	[ "$(sagarun log a --output)" = kept ]
	run -1 sql_as app -c 'table shoal_sagarun.attachments'
	sagarun gc --older 0
	[ -z "$(sql -c 'table shoal_sagarun.attachments')" ]
}

@test "before shoal upgrade, only the owner's gc can erase removed jobs" {
	sagarun submit -q t -i a erased-text
	sagarun work --drain t -- true
	run -77 sagarun gc --older 0
	[[ $output == *"run 'shoal upgrade'"* ]]
	sagarun gc -s "$POSTGRES_URL"
	[ -z "$(sql -c "select seq from shoal_sagarun.log where data ~ 'erased-text'")" ]
}

@test "only the owner can upgrade, and a newer revision is not downgraded" {
	print_definitions >before
	run -77 shoal upgrade
	[[ $output == *'use a URL with the role shoal'* ]]
	print_definitions | diff -u before -
	sql -c "create function shoal_dlock.locks_revision() returns int language sql
	    as 'select 99'"
	run -78 shoal upgrade "$POSTGRES_URL"
	[[ $output == *"'shoal_dlock'"*'it has revision 99'*'shoal_sagarun: log upgraded'* ]]
	[ "$(sql -c 'select shoal_dlock.locks_revision()')" = 99 ]
	run ! is_due
	dlock still-works true
}

@test "roles keep their access after an upgrade, even with restrictive default privileges" {
	sql -c 'grant execute on function shoal_sagarun.submit to public' \
	    -c 'revoke execute on function shoal_sagarun.submit from app' \
	    -c 'alter default privileges revoke execute on routines from public'
	shoal upgrade "$POSTGRES_URL"
	sql_as app -c "select shoal_sagarun.submit('job', id => 'one')"
	sagarun work --drain job -- true
	sagarun wait one
	echo 2 | evlog append item-1 -q -t T
	[ "$(SHOAL_STORE=$(url_of reader) evlog read item-1 -o data | xargs)" = '1 2' ]
	SHOAL_STORE=$(url_of reader) evlog streams | grep item-1
}

@test "default privileges do not let a role that may only submit jobs write records" {
	sql -c 'alter default privileges grant execute on routines to app'
	shoal upgrade "$POSTGRES_URL"
	[ "$(sql -c "select has_function_privilege(name, 'shoal_sagarun.write_stream'::regproc,
	    'execute') from unnest('{app,worker}'::text[]) name" | xargs)" = 'f t' ]
	sql_as app -c "select shoal_sagarun.submit('job', id => 'one')"
	sagarun work --drain job -- true
	sagarun wait one
}

@test "doctor reports a due upgrade as a problem only if it blocks sagas" {
	run -1 shoal doctor
	[[ $output == *'new sagas and commands are refused'*"'shoal upgrade URL'"* ]]
	shoal upgrade "$POSTGRES_URL?store=shoal_sagarun"
	is_due
	run -0 shoal doctor
	[ -z "$output" ]
	shoal upgrade "$POSTGRES_URL"
	run ! is_due
}

print_formats() {
	sql -c 'select name, format, oldest_client from shoal_sagarun.parts order by 1' | xargs
}

@test "a new saga is refused until shoal upgrade has raised the format of the log" {
	run -78 sagarun run site -- touch ran
	[[ $output == *"run 'shoal upgrade'"* && ! -e ran && -z $(sagarun list) ]]
	shoal init "$POSTGRES_URL"
	[ "$(print_formats)" = 'locks|1|1 log|1|1' ]
	shoal upgrade "$POSTGRES_URL"
	[ "$(print_formats)" = 'locks|1|1 log|2|2' ]
	sagarun run site -- touch ran
	[ -e ran ]
}

@test "a job that begins a saga is retried until the format has been raised" {
	sagarun submit -q deploy -i one
	sagarun work deploy -- sh -c 'sagarun run site -- touch ran; echo $? >>statuses
	    test -e ran || exit 75' 3>&- &
	started $!
	wait_for 60 grep -qsx 75 statuses
	shoal upgrade "$POSTGRES_URL"
	sagarun wait -w 60s one
	[ -e ran ]
}

@test "the import of a journal is refused until the format has been raised" {
	sagarun -s local run site -i one -- true
	evlog -s local export >journal
	run -78 evlog -s "$POSTGRES_URL?store=shoal_sagarun" import <journal
	[[ $output == *"run 'shoal upgrade'"* && -z $(sagarun list) ]]
	shoal upgrade "$POSTGRES_URL"
	evlog -s "$POSTGRES_URL?store=shoal_sagarun" import <journal
	sagarun status one
}

@test "a new log has format 2, and upgrade raises an older format that a dump has brought" {
	create_stores create_new_schemas
	[ "$(print_formats)" = 'locks|1|1 log|2|2' ]
	sql -c 'update shoal_sagarun.parts set format = 1, oldest_client = 1'
	run -78 sagarun run site -- true
	run -0 shoal upgrade "$POSTGRES_URL"
	[[ $output == *'shoal_sagarun: log upgraded'* ]]
	sagarun run site -- true
}

# open_session ROLE SQL: runs the SQL in a session that then reads descriptor 7.
open_session() {
	mkfifo statements
	sql_as "$1" <statements >session 3>&- &
	session=$!
	started $session
	exec 7>statements
	echo "$2; select 'ready';" >&7
	wait_for 60 grep -q ready session
}

@test "a long transaction delays the upgrade, which changes nothing and lets writers continue" {
	local store="$POSTGRES_URL?store=shoal_evlog"
	open_session reader 'begin; select count(*) from shoal_evlog.events'
	run -75 shoal upgrade -w 0 "$store"
	[[ $output == *'keeps its tables locked'* ]]
	[ "$(sql -c "select to_regproc('shoal_evlog.log_revision')")" = '' ]
	shoal upgrade "$store" >upgraded 2>messages 3>&- 7>&- &
	local upgrade=$!
	started $upgrade
	wait_for 60 grep -q retrying messages
	echo 2 | evlog append item-1 -q -t T
	sql_as app -c "select shoal_evlog.append('item-1', 'T', '3')"
	exec 7>&-
	wait $upgrade
	grep 'log upgraded' upgraded
}

@test "an application's transaction that spans the upgrade keeps its events in order" {
	open_session app "begin; select shoal_evlog.append('a', 'T', '1', expect => -1)"
	shoal upgrade "$POSTGRES_URL" 7>&-
	echo "select shoal_evlog.append('a', 'T', '2', expect => 0); commit;" >&7
	exec 7>&-
	wait "$session"
	[ "$(evlog read a -o data | xargs)" = '1 2' ]
}

# repeat_until_stopped NAME COMMAND...: runs the command with 1, 2, ... and logs the numbers.
repeat_until_stopped() {
	for ((n = 1; ; n++)); do
		"${@:2}" $n >/dev/null || return
		echo $n >>"$1.done"
		[ ! -e stop ] || return 0
	done
}
append_event() { echo "$1" | evlog append tool -q -t T; }
take_lock() { dlock busy ratelimit -N busy 1000/s -- true; }
submit_sql() {
	sql_as app -c "select shoal_evlog.append('sql', 'T', '$1'),
	    shoal_sagarun.submit('job', '{\"arg\": $1}')"
}
# all_reach COUNT: succeeds if each of the three writers has completed COUNT writes.
all_reach() {
	local name
	for name in append_event take_lock submit_sql; do
		[ "$(wc -l <$name.done)" -ge "$1" ] || return
	done
}

@test "workers and writers continue during an upgrade" {
	local name pids=() command=(sh -c 'echo "$1" >>ran' sh)
	touch {append_event,take_lock,submit_sql}.done ran
	sagarun work -j 2 job -- "${command[@]}" 2>worker.log 3>&- &
	started $!
	for name in append_event take_lock submit_sql; do
		repeat_until_stopped $name $name 3>&- &
		pids+=($!)
		started $!
	done
	wait_for 120 all_reach 5
	shoal upgrade "$POSTGRES_URL"
	wait_for 120 all_reach $(($(wc -l <submit_sql.done) + 5))
	touch stop
	for name in "${pids[@]}"; do wait "$name"; done
	evlog read tool -o data | diff - append_event.done
	evlog read sql -o data | diff - submit_sql.done
	wait_for 120 eval 'sort -n ran | cmp -s - submit_sql.done'
	run ! grep PostgreSQL worker.log
}

@test "the upgrade works through PgBouncer" {
	pgbouncer_start
	shoal upgrade "$POSTGRES_URL"
	run ! is_due
	kill "$(<"$POSTGRES_DIR/pgbouncer.pid")"
}
