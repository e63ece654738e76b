# The saved summary of finished sagas, and the saved position of --keep, must never change a result.
# servers/sagarun-history-cost.bats counts the queries that they save.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/jobs"
load "$tests/lib/history"

setup() {
	jobs_setup
	export XDG_STATE_HOME=$PWD/state
	import_jobs mail 100
}

teardown() { jobs_teardown; }

# Prints the number of sagas for each name and state, from the complete listing.
listed_counts() {
	sagarun list --json | jq -r '"\(.saga) \(.state)"' | sort | uniq -c |
	    awk '{ print $2, $3, $1 }'
}

# Prints the same numbers from the metrics, which use the summary.
metric_counts() {
	shoal metrics | awk -F '[" ]' '/^sagarun_sagas/ && $NF > 0 { print $4, $6, $NF }' | sort
}

# has_counts LINE...: checks that the metrics and the listing have these counts.  The metrics are
# read twice, because the first read may save a summary that the second read uses.
has_counts() {
	local way
	for way in metric_counts metric_counts listed_counts; do
		diff <(printf '%s\n' "$@") <("$way") || return
	done
}

has_summary() { [ -s "$(local_dir)/summary" ]; }

@test "job counts include submissions, completions and removals after the summary was cached" {
	has_counts 'mail committed 100'
	has_summary
	submit one mail
	submit two print
	has_counts 'mail committed 100' 'mail queued 1' 'print queued 1'
	drain mail -- true
	evlog rm -q saga-mail-committed-1
	evlog rm -q --hard saga-mail-committed-2
	sagarun submit -q --again -i mail-committed-3 mail 3
	has_counts 'mail committed 98' 'mail queued 1' 'print queued 1'
	sagarun gc --older 0s
	has_counts 'mail queued 1' 'print queued 1'
}

@test "the counts stay right if removed jobs are compacted before the summary is read again" {
	has_counts 'mail committed 100'
	evlog rm -q saga-mail-committed-1
	evlog compact
	has_counts 'mail committed 99'
}

@test "a saga cached as committed is listed as stuck when its later rollback gets stuck" {
	define '{"id":"a","run":"true","undo":{"run":"false","retry":{"max":1}}}'
	sagarun run s.json -i old
	has_counts 'mail committed 100' 's committed 1'
	run -3 sagarun undo old --why test
	[ "$(ids stuck)" = old ]
	has_counts 'mail committed 100' 's stuck 1'
}

@test "doctor reports failed jobs until abort --failed dismisses them" {
	import_jobs mail 3 failed
	has_counts 'mail committed 100' 'mail undone 3'
	run -1 shoal doctor
	[[ $output == *"3 jobs of 'mail' have failed"* ]]
	run -1 sagarun wait
	sagarun abort --failed mail --why test
	sagarun wait
	run shoal doctor
	[[ $output != *"'mail'"* ]]
	has_counts 'mail committed 100' 'mail undone 3'
	evlog rm -q '$failed-mail'
	run -1 shoal doctor
	[[ $output == *"3 jobs of 'mail' have failed"* ]]
	sagarun gc --older 0s
	run -1 shoal doctor
	[[ $output == *"3 removed jobs of 'mail' had failed"* ]]
}

@test "list, wait, resume --due and shoal metrics append no events when they cache a summary" {
	before=$(evlog read --all | wc -l)
	shoal metrics
	sagarun list --state stuck
	sagarun resume --due
	sagarun wait
	has_summary
	[ "$(evlog read --all | wc -l)" -eq "$before" ]
}

@test "a truncated or changed summary is ignored" {
	has_counts 'mail committed 100'
	sed -i s/mail/fake/ "$(local_dir)/summary"
	has_counts 'mail committed 100'
	truncate -s -9 "$(local_dir)/summary"
	has_counts 'mail committed 100'
}

@test "a cached summary is ignored if the log now has different events, as after a failover" {
	has_counts 'mail committed 100'
	cp "$(local_dir)/summary" .
	remove_store
	evlog init "$SAGARUN_STORE"
	import_jobs print 101
	has_counts 'print committed 101'
	cp summary "$(local_dir)"
	has_counts 'print committed 101'
}

@test "job counts are correct for a user without a private directory for the cached summary" {
	if ! is_on_postgres; then
		share_store
		import_jobs mail 100
	fi
	SAGARUN_KEYS=/dev/null/keys has_counts 'mail committed 100'
}

@test "a journal that cannot be read is reported each time, and is not counted" {
	append_record bad SagaSubmitted '{}'
	append_record bad SagaEnded '{"outcome":"committed"}'
	for _ in 1 2; do fails_with 74 "skipping saga 'bad'" sagarun list --state stuck; done
	has_summary
}

@test "after list has found a damaged journal, list --state also fails despite cached job counts" {
	local segment
	! is_on_postgres || skip 'by design: a server has no segment files'
	has_counts 'mail committed 100'
	segment=$(grep -rla SagaSubmitted "$SAGARUN_STORE" | head -n 1)
	printf X | dd of="$segment" bs=1 conv=notrunc status=none \
	    seek="$(grep -abo SagaSubmitted "$segment" | sed -n '9s/:.*//p')"
	run -74 sagarun list
	run -74 sagarun list --state stuck
}

@test "wait in a job does not wait for older jobs if its own child jobs have already finished" {
	submit older print
	submit parent outer
	start_worker child -- true
	drain outer -- sh -c 'sagarun submit --wait child x && sagarun wait -w 20s && touch waited'
	[ -e waited ]
}

@test "work --keep removes finished jobs even if the journal of another saga is damaged" {
	append_record bad SagaEnded '{}'
	import_jobs print 2
	drain --keep 0s print -- true
	evlog rm -q saga-bad
	has_counts 'mail committed 100'
	drain --keep 0s mail -- true
	has_ids ''
}
