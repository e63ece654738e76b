# Tests the reports of shoal status and shoal doctor about stores in PostgreSQL.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell

load ../lib/doctor
# shellcheck source=tests/lib/postgres.bash
source "$BATS_TEST_DIRNAME/../../lib/postgres.bash"

setup_file() { postgres_start fsync=off; }
teardown_file() { postgres_stop; }

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	SHOAL_STORE=$(postgres_store all)
	export SHOAL_STORE SAGARUN_STORE=${SHOAL_STORE}_sagas STATE_DIRECTORY=$PWD/state HOME=$PWD
	unset DLOCK_STORE
	export SAGARUN_KEYS=$PWD/keys
}
teardown() { stop_started; }

field_of() { shoal status --json | jq -r --arg part "$1" "select(.part == \$part).$2"; }
server_ids_are() { [ "$(ids | grep -o 'postgresql/[^ ]*' | paste -sd ' ')" = "$*" ]; }

# configure SETTING VALUE: changes a setting of the server.
configure() {
	admin_sql -c "alter system set $1 = '$2'"
	postgres_ctl reload
	wait_for 60 eval "[ \"\$(sql -c 'show $1')\" = '$2' ]"
}

@test "doctor reports a PostgreSQL server that runs with fsync=off" {
	[ "$(field_of postgresql store)" = "$POSTGRES_URL" ]
	[[ $(field_of postgresql state) == 'version '[1-9]*', no standby, not crash-safe' ]]
	server_ids_are postgresql/fsync
	configure fsync on
	run -0 shoal doctor
	[ -z "$output" ]
	configure fsync off
}

@test "a comment on the database accepts fsync=off, for a server whose storage is durable" {
	run -1 dlock doctor
	sql -c "comment on database shop is 'shoal: accept async-standby; shoal: accept fsync'"
	run -0 shoal doctor
	run -0 dlock doctor
	sql -c 'comment on database shop is null'
	server_ids_are postgresql/fsync
}

@test "an asynchronous standby and a missing synchronous standby are problems" {
	mkdir wal
	"$POSTGRES_BIN/pg_receivewal" -h 127.0.0.1 -p "$POSTGRES_PORT" -U postgres -D wal \
	    --synchronous --no-loop 3>&- &
	local standby=$!
	started $standby
	wait_for 60 eval '[ "$(sql -c "select count(*) from pg_stat_replication")" -eq 1 ]'
	server_ids_are postgresql/async-standby postgresql/fsync
	ids_are postgresql/async-standby postgresql/fsync
	configure fsync on
	ids_are postgresql/async-standby
	sql -c "comment on database shop is 'The web shop; shoal: accept async-standby'"
	run -0 shoal doctor
	run -0 dlock doctor
	[[ $(field_of postgresql state) == *', 1 standby, asynchronous' ]]
	sql -c 'comment on database shop is null'
	configure fsync off
	export DLOCK_STORE=$PWD/state EVLOG_STORE=$PWD/events SAGARUN_STORE=$PWD/sagas
	configure synchronous_standby_names '*'
	[[ $(field_of postgresql state) == *', 1 standby, synchronous, '* ]]
	server_ids_are postgresql/fsync
	stop $standby
	wait_for 60 server_ids_are postgresql/fsync postgresql/no-standby
	configure synchronous_standby_names ''
}

@test "only the standbys that synchronous_standby_names lists count as synchronous" {
	local name names
	export DLOCK_STORE=$PWD/state EVLOG_STORE=$PWD/events SAGARUN_STORE=$PWD/sagas
	for name in 15/main DB3 'a, "b" 2 (c)'; do
		PGAPPNAME=$name "$POSTGRES_BIN/pg_receivewal" -h 127.0.0.1 -p "$POSTGRES_PORT" \
		    -U postgres -D "$(mktemp -d wal.XXXXXX)" --synchronous --no-loop 3>&- &
		started $!
	done
	wait_for 60 eval '[ "$(sql -c "select count(*) from pg_stat_replication")" -eq 3 ]'
	for names in db2 main 15 a '2 (db3, db3)' 'ANY 4 (*)' 'first 2(db2,"15/main")'; do
		configure synchronous_standby_names "$names"
		server_ids_are postgresql/fsync postgresql/no-standby
	done
	[[ $(field_of postgresql state) == *', 1 of 2 synchronous standbys connected'* ]]
	for names in '"15/Main"' db2,db3 '"a, ""b"" 2 (c)"' 'ANY 3 (*)' '"*"' \
	    'FIRST 2 ( db2, Db3, "a, ""b"" 2 (c)" )'; do
		configure synchronous_standby_names "$names"
		server_ids_are postgresql/fsync
		# The commit completes, so the server counts that standby as synchronous too.
		echo 1 | timeout 60 evlog append a -q -t T -s "${SHOAL_STORE}_log"
	done
	configure synchronous_standby_names ''
}

@test "status lists the stores that exist in PostgreSQL, and omits stores not yet created" {
	[ "$(shoal status --json | jq -r .part | paste -sd ' ')" = 'dlock postgresql' ]
	evlog init
	echo '{}' | evlog append order-1 -t Paid
	[ "$(field_of evlog state)" = '1 event, 1 stream' ]
	[ "$(field_of evlog store)" = "$SHOAL_STORE" ]
	[ "$(field_of evlog well)" = true ]
	sagarun submit thumb a.jpg
	[[ $(field_of sagarun state) == '1 saga, '*', 1 queued'* ]]
	[ ! -e postgresql: ]
	sql -c "drop table $(postgres_schema all).log cascade"
	[ "$(field_of evlog well)" = false ]
}

@test "a server that cannot be used is a problem" {
	export DLOCK_STORE=$PWD/state EVLOG_STORE=$PWD/events SAGARUN_STORE=$PWD/sagas
	SHOAL_STORE="postgresql:///shop?host=$PWD" ids_are postgresql/unavailable
	SHOAL_STORE=${POSTGRES_URL/shoal@/nobody@} ids_are postgresql/denied
	SHOAL_STORE=${POSTGRES_URL%shop}missing ids_are postgresql/config
}

@test "a server outage raises one alert, and the open alerts of its stores stay open" {
	unset DLOCK_STORE EVLOG_STORE SAGARUN_STORE
	export VIGIL_HOST=db1
	stuck_saga x
	alerts | grep 'saga x is stuck'
	SHOAL_STORE="postgresql:///shop?host=$PWD" alerts >mail
	cat mail
	[[ $(grep -v 'resolved: postgresql' mail) == 'db1: postgresql: '* ]]
	[ "$(grep -c 'evlog:\|sagarun:\|dlock:' mail)" -eq 0 ]
}

@test "a transaction that blocks appends is a problem, and doctor names its process" {
	evlog init
	mkfifo statements
	sql <statements >pid 3>&- &
	started $!
	exec 7>statements
	echo "begin; select $(postgres_schema all).append('a', 'T', '1') \g /dev/null" >&7
	server_ids_are postgresql/fsync
	echo 'set constraints all immediate; select pg_backend_pid();' >&7
	wait_for 60 test -s pid
	run -1 shoal doctor
	[[ $output == *"blocks all appends"*"pg_terminate_backend($(<pid))"* ]]
	exec 7>&-
	echo 2 | evlog append a -q -t T
	server_ids_are postgresql/fsync
}

@test "routines of the log that PUBLIC can execute are a problem until they are revoked" {
	evlog init
	sql -c "grant execute on all routines in schema $(postgres_schema all) to public"
	server_ids_are postgresql/fsync postgresql/public-execute
	sql -c "comment on database shop is 'shoal: accept public-execute'"
	server_ids_are postgresql/fsync
	sql -c 'comment on database shop is null'
	sql -c "$(shoal doctor | grep -o 'revoke execute .* from public')"
	server_ids_are postgresql/fsync
	[ "$(sql -c "select count(*) from pg_proc
	    where prosecdef and has_function_privilege('public', oid, 'execute')")" -eq 0 ]
}

@test "doctor reports a problem if events and sagas share one schema" {
	unset SAGARUN_STORE
	server_ids_are postgresql/fsync postgresql/shared-log
	SHOAL_STORE=$POSTGRES_URL server_ids_are postgresql/fsync
}

@test "doctor reports an old local store that is no longer used because SHOAL_STORE is set" {
	echo 1 | env -u EVLOG_STORE -u SHOAL_STORE SHOAL_ENV=/dev/null evlog append a -q -t T
	run -1 shoal doctor
	[[ $output == *"SHOAL_STORE hides the store of evlog in '$PWD/state"* ]]
	EVLOG_STORE=${SHOAL_STORE}_events server_ids_are postgresql/fsync
	echo SAGARUN_STORE= >settings
	(unset SAGARUN_STORE && SHOAL_ENV=$PWD/settings server_ids_are postgresql/fsync)
	mv state state.old
	server_ids_are postgresql/fsync
}

@test "doctor reports a problem if FLEET=1 and SHOAL_STORE are set without DLOCK_STORE" {
	export SHOAL_ENV=$PWD/settings
	echo FLEET=1 >settings
	server_ids_are postgresql/fleet-locks postgresql/fsync
	echo "DLOCK_STORE=$PWD/locks" >>settings
	server_ids_are postgresql/fsync
}

@test "metrics exports the consumer lag, stuck sagas and problems of stores in PostgreSQL" {
	local store="db1:${SHOAL_STORE/shoal@/}"
	seq 3 | evlog append a -q -t T
	evlog cursor set slow 1
	stuck_saga x
	VIGIL_HOST=db1 shoal metrics >seen
	lint_metrics seen
	grep -Fx "evlog_consumer_lag_events{store=\"$store\",consumer=\"slow\"} 2" seen
	grep -Fx "sagarun_sagas{store=\"${store}_sagas\",saga=\"s\",state=\"stuck\"} 1" seen
	grep -Fx "shoal_problems{store=\"${store%\?*}\",part=\"postgresql\"} 1" seen
	grep -F "shoal_problems{store=\"$store\",part=\"dlock\"} " seen
	grep -F 'part="sagarun",id="sagarun/stuck/x"} 1' seen
	grep -F 'part="postgresql",id="postgresql/fsync"} 1' seen
}

@test "doctor reports failed jobs and stalled consumers in PostgreSQL stores" {
	sagarun submit -q mail
	exits_with 1 sagarun work --drain mail -- false
	[[ $(ids) == *sagarun/failed-jobs/mail* ]]
	sagarun gc --older 0s
	sagarun submit -q mail
	exits_with 1 sagarun work --drain mail -- false
	[[ $(field_of sagarun state) == '1 saga, '*', 2 failed' ]]
	sagarun abort --failed mail --why seen
	[[ $(ids) != *sagarun/* ]]
	seq 2 | evlog append -q orders -t T
	run -1 evlog consume slow -n 1 -- mkdir first
	[[ $(ids) != *evlog/* ]]
	run -1 shoal doctor --max-age 0s
	[[ $output == *'consumer slow is stalled'* ]]
}
