# compact drops the old deletion events of removed sagas, and keeps all other deletion events.

load lib/evlog

setup() {
	evlog_setup
	evlog init 2>/dev/null
	export SAGARUN_STORE=$EVLOG_STORE SAGARUN_KEYS=$PWD/keys XDG_STATE_HOME=$PWD/state
}
teardown() { evlog_teardown; }

# remove_jobs ID...: runs and removes jobs, so that only their deletions remain.
remove_jobs() {
	local id
	for id; do sagarun submit -q -i "$id" mail x; done
	sagarun work --drain mail -- true
	sagarun gc --older 0s
	evlog compact -q
}

# compact_after DAYS [OPTION]...: prints the number of events that compact removes by that time.
compact_after() {
	if on_postgres; then
		sql -c "update $schema.log set time_us = time_us - $1 * 86400e6"
		evlog compact "${@:2}"
		sql -c "update $schema.log set time_us = time_us + $1 * 86400e6"
	else
		faketime -f "+$1d" evlog compact "${@:2}"
	fi | jq -s 'last.events'
}

deleted_streams() { evlog read --all | jq -r 'select(.type == "evlog.deleted").subject' | xargs; }
first_version() { evlog read "$1" -n 1 -o tsv | cut -f 3; }

# bats test_tags=quick
@test "the deletion of a removed job is dropped after 7 days, and its id can be used again" {
	remove_jobs a b
	fill other 1 1
	[ "$(compact_after 6)" -eq 0 ]
	[ "$(compact_after 8 --dry-run)" -eq 2 ]
	[ "$(compact_after 8 --force)" -eq 0 ]
	[ "$(compact_after 8)" -eq 2 ]
	[ -z "$(evlog read "saga-*")" ]
	[ "$(evlog stat --json | jq .streams)" -eq "$(evlog streams | wc -l)" ]
	evlog verify --deep
	run -1 evlog read saga-a
	sagarun submit -q -i a mail x
	sagarun work --drain mail -- true
	sagarun wait -q a
	[ "$(first_version saga-a)" -eq 0 ]
	evlog verify --deep
}

# bats test_tags=quick
@test "compact keeps the deletion events of ordinary streams and of permanently deleted jobs" {
	fill order 1 1
	fill saga-mine 1 1
	evlog rm -q order
	evlog rm -q saga-mine
	remove_jobs erased again
	evlog rm -q --hard saga-erased || :
	sagarun submit -q -i again print x
	remove_jobs newest
	before=$(evlog head)
	compact_after 8
	compact_after 8
	[ "$(deleted_streams)" = 'order saga-mine saga-erased saga-newest' ]
	fill order 2 2
	[ "$(first_version order)" -eq 2 ]
	[ "$((10#$(evlog head)))" -eq $((10#$before + 1)) ]
	[ "$(sagarun list --json | jq -r .id)" = again ]
}

# bats test_tags=quick
@test "a deletion stays until each consumer of its stream has seen it" {
	remove_jobs a
	fill other 1 1
	evlog cursor set slow $((10#$(evlog head) - 2))
	[ "$(compact_after 8)" -eq 0 ]
	evlog consume slow --all -- cat | grep evlog.deleted
	[ "$(compact_after 8)" -eq 1 ]
}

@test "a saga's deletion event is dropped one compaction later than its other events" {
	sagarun submit -q -i a mail x
	sagarun work --drain mail -- true
	# The cursor keeps gc from compacting the job.
	evlog cursor set slow 0
	sagarun gc --older 0s
	evlog cursor rm slow
	fill other 1 1
	[ "$(compact_after 8)" -eq 5 ]
	[ "$(compact_after 8)" -eq 1 ]
}

@test "the index of a directory store shrinks when compact drops removed jobs" {
	on_postgres && skip 'by design: PostgreSQL maintains its own indexes'
	# shellcheck disable=SC1091 # That file is checked separately.
	source "$BATS_TEST_DIRNAME/../sagarun/lib/history.bash"
	import_jobs mail 5000
	sagarun gc --older 0s
	evlog compact -q
	fill other 1 1
	[ "$(compact_after 8)" -eq 5000 ]
	[ "$(cat "$EVLOG_STORE"/index/{heads,ids}.* "$EVLOG_STORE"/log/* | wc -c)" -lt 100000 ]
}
