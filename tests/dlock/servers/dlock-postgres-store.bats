# Tests of locks in PostgreSQL: crashes, failover, privileges, moving locks, and the lease keeper.

# shellcheck disable=SC2030,SC2031 # each test sets its own DLOCK_STORE

load ../lib/dlock

setup() {
	dlock_setup
	keep_lease=$B/tests/programs/keep_lease
}
teardown() {
	[ -z "${group-}" ] || kill -9 -- "-$group" 2>/dev/null || :
	dlock_teardown
	[ -z "${standby-}" ] || POSTGRES_DIR=$standby postgres_stop
	[ -z "${is_reconfigured-}" ] || {
		admin_sql -c '' 2>/dev/null || postgres_ctl start
		admin_sql -c 'alter system reset all'
		postgres_ctl reload
	}
}

once=--once=365d

has_setting() { [ "$(admin_sql -c "show $1")" = "$2" ]; }
# configure SETTING VALUE: changes a server setting, and waits until it has taken effect.
configure() {
	is_reconfigured=1
	admin_sql -c "alter system set $1 = '$2'"
	postgres_ctl reload
	wait_for 60 has_setting "$1" "$2"
}
# has_rows COUNT TABLE: succeeds if the table has exactly COUNT rows.
has_rows() { [ "$(sql -c "select count(*) from $schema.$2")" -eq "$1" ]; }

# acquire NAME OWNER REQUEST: calls the procedure as dlock does, and prints the token.
acquire() {
	sql -c "call $schema.lock_acquire('$1', '$2', $3, 'x', 0, false, true, 600000, '{}')" |
	    cut -d '|' -f 1
}
expire_leases() { sql -c "update $schema.lock_holds set until = clock_timestamp()"; }

# --- the store ---

# While an old snapshot is open, the owner index keeps an entry for each job that a worker has run.
@test "a single lock is looked up by the primary key, not by the index of owners" {
	dlock job true
	acquire job worker 1
	run -0 sql -c "analyze $schema.lock_holds" -c 'set enable_seqscan = off' \
	    -c "explain select * from $schema.lock_holds where name = 'job' and owner = 'worker'"
	[[ $output == *lock_holds_pkey* ]]
}

@test "concurrent first users create the schema, and get the lock one at a time" {
	local i pids=()
	for i in 1 2 3 4 5 6; do
		dlock job sh -c 'mkdir inside && echo $DLOCK_TOKEN >>tokens && rmdir inside' 3>&- &
		pids+=($!)
	done
	for i in "${pids[@]}"; do wait "$i"; done
	[ "$(wc -l <tokens)" -eq 6 ]
	sort -n -u tokens | cmp - tokens
}

@test "a crash loses no grant and no --once record, although synchronous_commit is off" {
	local token
	configure wal_writer_delay 10s
	dlock $once daily touch ran
	rm ran
	postgres_ctl restart
	dlock $once daily touch ran
	[ ! -e ran ]
	hold job --ttl 600
	token=$(jq -r '.token // empty' job.status)
	postgres_ctl restart
	run -75 dlock -n job true
	[ "$(dlock who job --json | jq -r .token)" = "$token" ]
	kill "$holder"
	[ "$(dlock job printenv DLOCK_TOKEN)" -gt "$token" ]
}

@test "the duration recorded for a --once job excludes a database outage that delays the record" {
	local job
	dlock $once --ttl 600 daily sh -c 'touch began; until [ -e go ]; do sleep 0.05; done' \
	    2>err 3>&- &
	job=$!
	started $job
	wait_for 60 test -e began
	is_reconfigured=1
	postgres_ctl stop
	touch go
	wait_for 60 test -s err
	date -u +%FT%T.%3NZ >before_return
	postgres_ctl start
	wait $job
	dlock jobs --json | jq -e --arg time "$(cat before_return)" '.ended <= $time'
}

@test "doctor gives the advice to check that the server accepts writes if it is read-only" {
	dlock job true
	configure default_transaction_read_only on
	run dlock doctor
	PGOPTIONS='-c default_transaction_read_only=off' \
	    admin_sql -c 'alter system reset default_transaction_read_only'
	[[ $status -ne 0 && $output == *'check that the server accepts writes'* ]]
}

has_standby() { [ "$(admin_sql -c 'select count(*) from pg_stat_replication')" -eq 1 ]; }

@test "doctor reports an asynchronous standby, and tokens increase across a failover to it" {
	local port last
	run -1 dlock doctor --json
	[[ $output == *'"id":"fsync"'* ]]
	dlock job true
	port=$(free_port)
	standby=$POSTGRES_DIR/standby
	as_postgres "$POSTGRES_BIN/pg_basebackup" -h 127.0.0.1 -p "$POSTGRES_PORT" -U postgres \
	    -D "$standby/data" -R -c fast --no-sync
	echo "port=$port" >>"$standby/data/postgresql.conf"
	POSTGRES_DIR=$standby postgres_ctl start
	wait_for 60 has_standby
	configure fsync on
	run -1 dlock doctor --json
	[[ $output == *'"id":"standby"'* ]]

	# The standby misses the last grants.
	POSTGRES_DIR=$standby postgres_ctl stop
	DLOCK_STORE="postgresql://shoal@127.0.0.1:$POSTGRES_PORT,127.0.0.1:$port/shop?store=$schema"
	dlock job true
	last=$(dlock job printenv DLOCK_TOKEN)
	postgres_ctl stop
	POSTGRES_DIR=$standby postgres_ctl start
	POSTGRES_DIR=$standby postgres_ctl promote
	[ "$(POSTGRES_PORT=$port admin_sql -c "select max(token) from $schema.lock_names")" \
	    -lt "$last" ]
	[ "$(dlock job printenv DLOCK_TOKEN)" -gt "$last" ]
}

@test "a repeated lock request from the same owner gets the same token" {
	local token
	dlock job true
	token=$(acquire job me 1)
	[ "$token" -gt 0 ]
	[ "$(acquire job me 3)" = "$token" ]
	sql -c "call $schema.lock_release('job', 'me', 2)"
	run -75 dlock -n job true
	[ "$(sql -c "call $schema.lock_release('job', 'me', 4)")" = t ]
	dlock -n job true
}

@test "an expired lease can neither be renewed nor write data, and its row is deleted" {
	local token
	dlock job true
	token=$(acquire job me 1)
	acquire abandoned me 1
	expire_leases
	[ "$(sql -c "call $schema.lock_renew('job', 'me', 600000)")" = f ]
	[ "$(sql -c "call $schema.lock_renew_all('me', 600000)")" = f ]
	[ "$(sql -c "call $schema.lock_write('job', 'me', '1', null)")" = f ]
	[ "$(sql -c "select $schema.holds_lock('job', 'me')")" = f ]
	sql -c "select setval('$schema.lock_cleaned_at', 1)"
	[ "$(acquire job me 2)" -gt "$token" ]
	has_rows 1 lock_holds
}

@test "a command line that is not UTF-8 can be stored" {
	dlock --show-command job sh -c 'dlock who job' $'\xff\'); --' >holders
	has_line holders "'); --"
}

@test "bulkhead limits its commands through SHOAL_STORE" {
	export SHOAL_STORE=$DLOCK_STORE
	unset DLOCK_STORE
	bulkhead -N pool -j 1 -- sh -c 'touch inside; exec sleep 1000' 3>&- &
	started $!
	wait_for 60 test -e inside
	has_rows 1 lock_holds
	run -75 bulkhead -w 0 -N pool -j 1 -- touch ran
	[ ! -e ran ]
	bulkhead -w 0 -N pool -j 2 -- true
}

@test "another role can use the store with the rights that shoal grants prints" {
	dlock job true
	admin_sql -c "create role worker_$schema login"
	DLOCK_STORE=${DLOCK_STORE/shoal@/worker_$schema@}
	run -77 dlock job true
	shoal grants worker "worker_$schema" | sql
	sql -c "select setval('$schema.lock_cleaned_at', 1)"
	dlock $once job true
	hold job
	run -75 dlock --fair -w 0.1 job true
	dlock release --force job --why test
	[ "$(dlock audit --json | wc -l)" -eq 1 ]
	dlock export | dlock import
}

@test "a missing database and an unknown host are not retried" {
	run -66 dlock --store "${DLOCK_STORE/shop/missing}" -w 600 job true
	run -66 dlock export
	FAULT_NAMES=none LD_PRELOAD=$B/tests/programs/resolver_preload.so \
	    ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0 \
	    run -69 dlock --store postgresql://db.invalid/shop -w 600 job true
	[[ $output != *'trying again'* ]]
}

@test "locks move from a directory to PostgreSQL and back, and their tokens keep rising" {
	local name
	dlock --store dir $once "it's done" touch ran
	rm ran
	run -3 dlock --store dir $once failed sh -c 'exit 3'
	# The minimum makes these tokens greater than the current time in microseconds.
	echo 5000000000000000 >dir/.floor
	dlock --store dir job dlock fence state true

	dlock export --store dir | dlock import
	diff <(dlock jobs --json --store dir) <(dlock jobs --json)
	dlock $once "it's done" touch ran
	[ ! -e ran ]
	dlock $once --rerun-failed failed touch ran
	dlock $once new touch ran
	rm ran
	dlock job dlock fence state true
	dlock job dlock fence state true

	dlock export | dlock import --store dir
	diff <(dlock jobs --json --store dir) <(dlock jobs --json)
	[ "$(dlock jobs --store dir --name failed --json | jq -r .status | paste -sd ,)" = 3,0 ]
	for name in "it's done" failed new; do
		dlock --store dir $once --rerun-failed "$name" touch ran
	done
	[ ! -e ran ]
	dlock --store dir job dlock fence state true
}

# --- the keeper ---

lease_end() { sql -c "select until from $schema.lock_holds"; }
is_renewed_since() { [[ $(lease_end) > $1 ]]; }

# keep: starts a process that holds a lock until its lease keeper gives up the lease, and sets $user
# to its pid.
keep() {
	use_short_ttl
	"$keep_lease" "$DLOCK_STORE" "${ttl}000" ,claim watch >events 3>&- &
	user=$!
	started $user
	wait_for 60 test -s events
	has_line events held || suspect_expiry
}

@test "a keeper (lease renewal) process holds its lock until the last user of the lock has exited" {
	use_short_ttl
	# The command substitution returns only if the keeper has closed its copy of stdout.
	group=$(setsid "$keep_lease" "$DLOCK_STORE" "${ttl}000" ,claim exec sh -c \
	    'trap "" HUP INT TERM; sleep 1000 >/dev/null 2>&1 & echo $$' 3>&-)
	kill -HUP -- "-$group"
	kill -TERM -- "-$group"
	wait_for 60 is_renewed_since "$(lease_end)" || {
		suspect_expiry
		false
	}
	run -1 "$keep_lease" "$DLOCK_STORE" 600000 ,claim release
	[ -z "$(dlock ls)" ]
	kill -9 -- "-$group"
	wait_for 60 has_rows 0 lock_holds
}

@test "a claim lock, which has no token, leaves no row or child process once it is unlocked" {
	"$keep_lease" "$DLOCK_STORE" 600000 ,claim release
	has_rows 0 lock_holds
	has_rows 0 lock_names
}

@test "removing a lock deletes its token and records" {
	dlock $once job true
	has_rows 1 lock_names
	"$keep_lease" "$DLOCK_STORE" 600000 job remove
	has_rows 0 lock_names
}

@test "a keeper (lease renewal) process tells the lock holder to stop if the server hangs" {
	keep
	kill -STOP "$server"
	wait "$user"
	[ "$(paste -sd , events)" = held,stop,kill ]
}

@test "a keeper (lease renewal) process tells the lock holder to stop if the lease has expired" {
	keep
	expire_leases
	wait "$user"
	[ "$(paste -sd , events)" = held,stop,kill ]
	[ "$(sql -c "select $schema.lock_is_held(',claim')")" = f ]
}
