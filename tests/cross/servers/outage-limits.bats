# The cases in which a tool does not wait for PostgreSQL.  outages.bats has those in which it waits.

load ../lib/outage_faults
load ../lib/outage_rows

setup_file() { postgres_start; }

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	write_work_script
	DLOCK_STORE=$(postgres_store locks)
	EVLOG_STORE=$(postgres_store events)
	SAGARUN_STORE=$(postgres_store jobs)
	export DLOCK_STORE EVLOG_STORE SAGARUN_STORE
	# shellcheck disable=SC2034 # The helpers read it.
	store=postgres
}

teardown() {
	stop_launched
	admin_sql -c '' 2>/dev/null || start_server
	admin_sql -c 'alter role shoal login' -c 'alter role shoal reset all'
}

@test "sagarun wait -w exits with status 69 during an outage, with and without -q" {
	local name
	sagarun submit -q -i first late
	launch plain sagarun wait --json -w 6s first
	launch quiet sagarun wait --json -w 6s -q first
	wait_for 60 is_waiting_for_job plain
	stop_server
	for name in plain quiet; do
		exited $name 69
		[ ! -s $name.out ]
	done
}

@test "dlock --restart exits with status 77 if its first login is refused" {
	begin_refusal
	run -77 timeout 60 dlock --restart service touch ran
	[ ! -e ran ]
}

@test "dlock --once exits with its command's status if TERM arrives during a server outage" {
	launch once dlock --ttl 1h --once=1d bill ./work once during
	wait_for 60 has_run once
	stop_server
	touch during
	wait_for 60 has_reported_or_exited once
	is_running once
	kill "$(<once.pid)"
	exited once 0
	grep -q "cannot record that 'bill' is done" once.err
}

@test "dlock stops retrying a release when the lease has expired" {
	launch holder dlock --ttl 8 job ./work holder during
	wait_for 60 has_run holder
	stop_server
	touch during
	exited holder 0
	grep -q 'trying again' holder.err
	grep -q "cannot release 'job'" holder.err
}

@test "the error for a read-only PostgreSQL server suggests target_session_attrs=any" {
	evlog append a -q -t T <<<1
	admin_sql -c 'alter role shoal set default_transaction_read_only = on'
	run -75 evlog read a
	[[ $output == *'is read-only; to only read, add ?target_session_attrs=any to the URL' ]]
	[ "$(evlog -s "$EVLOG_STORE&target_session_attrs=any" read a -o data)" = 1 ]
}
