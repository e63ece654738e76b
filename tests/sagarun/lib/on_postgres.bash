# Runs a suite of sagarun with a store in PostgreSQL.  sagarun.bash loads this file for the files
# sagarun-postgres-*.bats, of which those named *-pgbouncer-* connect through PgBouncer.  Most of
# them are links to the suites for a directory.  The files in servers/soak run only with SOAK.
#
# These suites have no such link:
#
#	backup, restored  shoal backup and evlog backup do not copy a database
#	faults, killed    they inject faults into the system calls on the files of a store
#	queue-faults      its leases of 300 ms are too short; see sagarun-postgres-faults.bats
#	shared            it tests the modes of a directory; see sagarun-postgres-hosts.bats
# shellcheck disable=SC2119 # the arguments of postgres_start and postgres_store are optional

# shellcheck source=tests/lib/postgres.bash
source "${BASH_SOURCE[0]%/*}/../../lib/postgres.bash"

# The tests that cannot apply to PostgreSQL.  A line that ends with a colon is the reason for the
# lines after it, which are the beginnings of test names.
postgres_exceptions=$(
	cat <<'END'
the test uses the files of a directory store:
	a checkpoint that was imported from another store is ignored
	a worker exits with status 78 if its store is removed
	a worker does not use up attempts after its store was moved
	wait exits with status 66 if the store is missing or is removed
	gc removes old finished sagas, and their ids can be reused
	gc removes many sagas in a few commits
	gc holds no saga locks while it reads
	gc keeps unrelated files that are named like
	gc in a copy of a shared store
	in CI, --recover refuses the default store
	the examples of the man page run
the test looks for a process that waits for a file lock:
	when sagarun is killed its step keeps running, and resume waits for it
	TERM does not reach a step that another sagarun has started
	a script that exits on a refused step is not rolled back
the test injects faults into the local disk or clock:
	on a full disk
	--drain exits with status 74 if the disk stays full
	submit prints no id if the sync fails
	--in and --at delay a job
	work --keep compacts once a day
	after a checkpoint a worker skips the old events
an idle worker polls the server:
	an idle worker does not wake up
evlog backup is only for directories:
	a saga can be resumed in a store that was restored from a backup
	commands from a backup without an owner
	evlog backup refuses to omit the files
the test needs a private store, and a store on a server is always shared:
	a placeholder in a shell string is refused before anything runs
	a saga has at most 10,000 steps
	an unreadable saga is reported with status 74
	a forged undo, check or directory in the definition of a plain command
	in a private store, work without operands
	in a shared store, stored commands need --trust-store
	a worker of stored commands exits with status 77 if other users get write access
END
)

setup_file() {
	postgres_start
	[[ ${BATS_TEST_FILENAME##*/} != *-pgbouncer-* ]] || pgbouncer_start
}

teardown_file() { postgres_stop; }

# Skips the test if it cannot run, and otherwise sets $SAGARUN_STORE.
choose_postgres_store() {
	local line reason
	while IFS= read -r line; do
		if [[ $line == *: ]]; then
			reason=${line%:}
		elif [[ -n $line && $BATS_TEST_DESCRIPTION == "${line#$'\t'}"* ]]; then
			skip "by design: $reason"
		fi
	done <<<"$postgres_exceptions"
	SAGARUN_STORE=$(postgres_store)
	export SAGARUN_STORE
}
