# Every long-running verb against every kind of outage.  shoal-postgresql(7) states the policy.
#
# Each test starts all verbs together, injects its fault once, and checks each verb.  The verbs are
# in lib/outage_rows.bash, and the faults in lib/outage_faults.bash.  ROWS='holder waiter' selects
# verbs.  SOAK=1 adds an outage that is longer than the fixed lease of cursors and of `sagarun run`.

# shellcheck disable=SC2034 # The helpers read the variables.
load ../lib/outage_faults
load ../lib/outage_rows

lock_rows=(holder waiter once release restart watch bulkhead bulkhead_waiter)
log_rows=(append tail consume successor stream project wait submit queues work busy run)

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	use_noon_zone
	write_work_script
	ttl=120 outlasts_lease=
}

teardown() {
	[ -n "${BATS_TEST_COMPLETED-}" ] || grep . ./*.err ./*.status ./*.runs
	touch during after
	[ ! -s ratelimit.pid ] || wake "$(<ratelimit.pid)"
	stop_launched
	stop_started
	end_proxy
	stop_standby
	postgres_stop
}

choose_rows() {
	rows=("${lock_rows[@]}")
	[ "$store" != postgres ] || rows+=("${log_rows[@]}")
	[ "$store" = etcd ] || rows+=(ratelimit)
	[ -z "${ROWS-}" ] || read -ra rows <<<"$ROWS"
}

# A fault without a fixed duration lasts until each verb that needs the server has reported it.
await_reports() {
	local row
	for row in "${rows[@]}"; do
		[[ $row == @(holder|bulkhead|work|busy|run) ]] ||
		    wait_for 90 has_reported_or_exited "$row"
	done
}

# survives KIND FAULT: runs all rows on this kind of store against the fault.
survives() {
	local row
	open_store "$1"
	[ "$2" != failover ] || start_standby
	choose_rows
	for row in "${rows[@]}"; do "start_$row"; done
	for row in "${rows[@]}"; do wait_for 60 "ready_$row"; done
	"begin_$2"
	touch during
	for row in "${rows[@]}"; do
		if declare -F "during_$row" >/dev/null; then "during_$row"; fi
	done
	[[ $2 == @(restart|drops) ]] || await_reports
	"end_$2"
	touch after
	for row in "${rows[@]}"; do
		echo "checking $row"
		"check_$row"
		[ "$(count_reports "$row")" -le 1 ]
	done
}

# survives_long_outage KIND SECONDS: runs all verbs with a lease of SECONDS against an outage that
# outlasts the lease.
survives_long_outage() {
	ttl=$2 outlasts_lease=yes
	survives "$1" outage
}

@test "PostgreSQL: commands survive a restart of 2 seconds" { survives postgres restart; }
@test "PostgreSQL: commands handle an outage over the TTL" { survives_long_outage postgres 8; }
@test "PostgreSQL: commands survive dropped packets" { survives postgres drops; }
@test "PostgreSQL: commands survive refused logins" { survives postgres refusal; }
@test "PostgreSQL: commands survive a server at its connection limit" { survives postgres full; }
@test "PostgreSQL: commands survive a failover to a sync standby" { survives postgres failover; }

@test "PostgreSQL: commands handle an outage longer than the fixed lease of 60 seconds" {
	[ -n "${SOAK-}" ] || skip 'by design: takes 90 seconds; SOAK=1'
	survives_long_outage postgres 70
}

@test "PostgreSQL: a running sagarun worker keeps running jobs while new logins are refused" {
	local owner
	open_store postgres
	owner=postgresql://postgres@127.0.0.1:$POSTGRES_PORT/shop
	# Both slots run a job first, so that each has opened its connection.
	seq 2 | sagarun submit -q job --lines >/dev/null
	launch work sagarun work -j 2 --ttl 5 job -- ./work job during
	wait_for 60 has_words job.runs 'run run'
	admin_sql -c 'alter role shoal nologin'
	hold_fault_for 6 # The leases need several renewals.
	touch during
	seq 3 10 | timeout 90 sagarun submit -s "$owner" -q --wait job --lines
	[ "$(wc -l <job.runs)" -eq 10 ]
	is_running work
}

@test "PgBouncer: commands survive a restart of 2 seconds" {
	uses_pooler=yes
	survives postgres restart
}

@test "Redis: commands survive a restart of 2 seconds" { survives redis restart; }
@test "Redis: commands handle an outage longer than the lease" { survives_long_outage redis 8; }
@test "Redis: commands survive dropped packets" { survives redis drops; }
@test "Redis: commands survive refused logins" { survives redis refusal; }
@test "Redis: commands survive a server at its connection limit" { survives redis full; }

@test "etcd: commands survive a restart of 2 seconds" { survives etcd restart; }
@test "etcd: commands handle an outage longer than the lease" { survives_long_outage etcd 8; }
@test "etcd: commands survive dropped packets" { survives etcd drops; }
@test "etcd: commands survive refused logins" { survives etcd refusal; }

@test "raftd: commands survive a restart of 2 seconds" { survives raftd restart; }
@test "raftd: commands handle an outage longer than the lease" { survives_long_outage raftd 8; }
@test "raftd: commands survive dropped packets" { survives raftd drops; }
@test "raftd: commands survive refused logins" { survives raftd refusal; }
