# The number of queries depends on the unfinished work and on the pages of the log that are read,
# not on the number of jobs.

load ../lib/jobs
load ../lib/history
load ../../lib/postgres

setup_file() { postgres_start log_statement=all; }
teardown_file() { postgres_stop; }

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	SAGARUN_STORE=$(postgres_store)
	export SAGARUN_STORE SAGARUN_KEYS=$PWD/keys XDG_STATE_HOME=$PWD/state
	evlog init "$SAGARUN_STORE"
}

teardown() { jobs_teardown; }

# Polls for the end of the log are left out, because their number depends on the time that passes.
logged_queries() {
	grep -E 'LOG: +(statement|execute)' "$POSTGRES_DIR/log" | grep -cv 'log_end()$'
}

# queries COMMAND...: prints the number of queries of a command that exits with status 0 or 1.
queries() {
	local before
	before=$(logged_queries)
	"$@" >out || [ $? -eq 1 ] || return
	echo $(($(logged_queries) - before))
}

# needs_at_most COUNT COMMAND...: checks that the command makes at most COUNT database queries.
needs_at_most() {
	local count
	count=$(queries "${@:2}") || return
	echo "${*:2}: $count queries"
	[ "$count" -le "$1" ]
}

print_query_counts() {
	queries shoal doctor
	queries shoal metrics
	queries shoal status
	queries sagarun list --state stuck
	queries sagarun list --state running
	queries sagarun resume --due
	queries sagarun wait
}

@test "commands on unfinished jobs make as many queries with 3,000 finished jobs as with 50" {
	import_jobs mail 50
	submit later mail --in 1d
	sagarun abort later --why test
	sagarun resume --due
	print_query_counts >few
	import_jobs print 3000
	sagarun resume --due
	print_query_counts >many
	diff few many
	evlog rm -q -s "$SAGARUN_STORE" saga-print-committed-7
	needs_at_most $(($(sed -n 4p many) + 3)) sagarun list --state stuck
}

@test "list, gc and doctor need at most 200 queries for 2000 finished jobs" {
	import_jobs mail 2000 committed @example.org
	needs_at_most 100 shoal doctor
	needs_at_most 100 sagarun list --json
	[ "$(wc -l <out)" -eq 2000 ]
	needs_at_most 200 sagarun gc --older 0s
	has_ids ''
	needs_at_most 200 shoal doctor
}

@test "doctor, metrics and resume --due need few queries for thousands of jobs with mixed names" {
	for round in 1 2 3 4 5; do
		import_jobs "mail$round" 200 failed
		import_jobs "mail$round" 400 queued
	done
	for n in $(seq 100); do
		submit "a$n" print
		submit "b$n" scan
	done 2>/dev/null
	needs_at_most 150 shoal doctor
	grep "200 jobs of 'mail5' have failed" out
	needs_at_most 150 shoal metrics
	needs_at_most 30 sagarun resume --due
}

@test "work --keep adds at most 20 queries when no job is old enough to be removed" {
	import_jobs mail 1000
	drain mail -- true
	idle=$(queries drain mail -- true)
	needs_at_most $((idle + 20)) drain --keep 1h mail -- true
	drain --keep 0s mail -- true
	has_ids ''
	drain mail -- true
	needs_at_most $((idle + 20)) drain --keep 0s mail -- true
}

@test "a worker reports a failed removal, continues to run jobs, and retries the removal" {
	import_jobs mail 3
	schema=$(postgres_schema)
	sql -c "alter table $schema.log add constraint keep check
	    (not is_deletion or stream not like 'saga-%')"
	start_worker --keep 0s mail -- true
	wait_for 60 grep -s 'remove old jobs: .*the worker will retry later' worker.err
	timeout 60 sagarun submit --wait mail x
	sql -c "alter table $schema.log drop constraint keep"
	wait_for 60 has_ids ''
}
