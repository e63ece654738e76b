# init, stat, verify, snapshots and compact, where a store in PostgreSQL differs from a directory.

load ../lib/evlog
load ../../lib/postgres

setup_file() { postgres_start; }
teardown_file() { postgres_stop; }

setup() {
	evlog_setup
	schema=$(postgres_schema)
	EVLOG_STORE=$(postgres_store)
	evlog init
	echo 'def init: {}; def evolve($e): $e.data;' >last.jq
}
teardown() { evlog_teardown; }

counts() { evlog stat --json | jq -c '[.events, .removed, .streams]'; }
without_times() { evlog "$@" read --all -o tsv | cut -f 1-4,6; }

@test "the init command that evlog suggests for a missing PostgreSQL store creates that store" {
	run -66 --separate-stderr evlog -s "$(postgres_store new)&connect_timeout=60" stat
	hint=${stderr#*; \'}
	run -0 --separate-stderr eval "${hint%\' creates one} --shared --segment-size 1M"
	[ -z "$stderr" ]
	evlog -s "$(postgres_store new)" stat
}

@test "stat --json has the same keys as for a directory store" {
	evlog init dir
	[ "$(evlog stat --json | jq -c keys_unsorted)" = \
	    "$(evlog -s dir stat --json | jq -c keys_unsorted)" ]
	evlog stat --json | jq -e '.events == 0 and .first_time == null'
	fill a 1 5
	fill b 1 2
	evlog rm -q b
	[ "$(counts)" = '[8,0,2]' ]
	evlog stat --json | jq -e --arg time "$(evlog get 1 | jq -r .time)" '.log_bytes > 0 and
	    .index_bytes > 0 and .first_time == $time and .last_time > $time and
	    (.durable_sequence | tonumber) == 8'
}

@test "verify reports rows that were changed or deleted directly" {
	fill a 1 9
	run -0 evlog verify --deep
	[ -z "$output" ]
	sql -c "update $schema.log set type = '' where seq = 2" \
	    -c "update $schema.log set time_us = 1 where seq = 4" \
	    -c "delete from $schema.log where seq = 6"
	run -8 evlog verify
	[ "$(jq -r '"\(.kind):\(.first)"' <<<"$output" | xargs)" = 'damage:2 order:4 damage:null' ]
	[[ ${lines[2]} == *"found 8 events, expected 9"* ]]
	run -8 evlog verify --deep
	[[ ${lines[3]} == *"stream 'a' version 6: the previous event has version 4"* ]]
}

@test "repair, reindex, backup and restore refuse a PostgreSQL store with exit status 78" {
	evlog init dir
	evlog -s dir backup saved
	for command in repair reindex 'backup copy' 'restore saved'; do
		read -ra words <<<"$command"
		run -78 evlog "${words[@]}"
		[[ $output == *PostgreSQL* ]]
	done
}

@test "a fold uses its snapshot, and ignores a snapshot that is damaged" {
	echo 'def init: 0; def evolve($e): . + $e.data.n;' >sum.jq
	fill a 1 4
	evlog fold a -e sum.jq --snapshot-every 2
	fill a 5 5
	# The result shows whether the first event is read again.
	sql -c "update $schema.log set data = json_build_object('n', 101) where seq = 1"
	[ "$(evlog fold a -e sum.jq)" = 15 ]
	sql -c "update $schema.snapshots set state = replace(state, '10', '99')"
	[ "$(evlog fold a -e sum.jq)" = 115 ]
	[ "$(evlog snapshot ls | cut -f 1-3)" = $'a\t3\t2' ]
	evlog snapshot rm a
	run -1 evlog snapshot ls
}

@test "compact leaves no erased data in events, snapshots or parked records" {
	for stream in u v; do
		evlog append -q $stream -t T <<<"\"$stream@example.org\""
		evlog fold $stream -e last.jq --snapshot-every 1
	done
	exits_with 65 evlog consume c --all -n 1 -- sh -c 'cat >&2; exit 65' 2>/dev/null
	evlog rm --hard -q u
	[ "$(store_contains u@example.org | wc -l)" -eq 2 ]
	evlog compact -q
	run -1 store_contains u@example.org
	[ "$(store_contains v@example.org | wc -l)" -eq 3 ]
	evlog verify --deep
}

# There are more streams than fit in one query, and one stream needs several compaction slices.
@test "compact removes the same events as in a directory" {
	for store in dir "$EVLOG_STORE"; do
		seq 3300 | awk '{ printf "{\"stream\":\"s-%d\",\"type\":\"T\"}\n", $1 % 1100 }' |
		    evlog -s "$store" append --batch -q
		EVLOG_STORE=$store fill long 1 9000 1000
		EVLOG_STORE=$store fill again 1 3
		evlog -s "$store" rm -q again
		EVLOG_STORE=$store fill again 4 5
		evlog -s "$store" rm -q s-7
		evlog -s "$store" retain 's-*' --max-count 2
		evlog -s "$store" retain long --before 8990
		evlog -s "$store" cursor set slow 12302
	done
	run -0 --separate-stderr evlog compact --dry-run
	[[ $stderr == *"consumer 'slow'"*": keeping 1 event ("* ]]
	[ "$(jq .events <<<"$output")" = 10094 ]
	[ "$(evlog compact)" = "$output" ]
	[ "$(evlog -s dir compact | jq .events)" = 10094 ]
	cmp <(without_times) <(without_times -s dir)
	[ "$(counts)" = '[2215,10094,1103]' ]
	[ "$(evlog compact)" = '{"events":0,"bytes":0,"segments":0}' ]
	evlog verify --deep
}

@test "a compaction that fails partway leaves a valid store, and the next compaction continues" {
	fill a 1 5000 1000
	evlog retain a --max-count 1
	sql -c "create table $schema.pin (seq bigint references $schema.log)" \
	    -c "insert into $schema.pin values (4500)"
	run --separate-stderr evlog compact
	[[ $status -ne 0 && $(jq .events <<<"$output") -eq 4096 ]]
	evlog verify --deep
	sql -c "drop table $schema.pin"
	[ "$(evlog compact | jq .events)" = 903 ]
}

@test "concurrent compactions count each event once, and do not wait for a writer" {
	fill a 1 9000 1000
	evlog rm -q a
	hold_postgres_lock
	for i in 1 2 3; do
		evlog compact >"total.$i" 3>&- &
		compactions+=($!)
	done
	for pid in "${compactions[@]}"; do wait "$pid"; done
	[ "$(jq -s 'map(.events) | add' total.*)" = 9000 ]
	[ "$(counts)" = '[1,9000,1]' ]
}

@test "a role that may only read can run stat, verify, fold and a dry run" {
	fill a 1 3
	evlog retain a --max-count 1
	admin_sql -c 'create role reader login'
	sql -c "grant usage on schema $schema to reader" \
	    -c "grant select on all tables in schema $schema to reader" \
	    -c "grant execute on all functions in schema $schema to reader"
	EVLOG_STORE=${EVLOG_STORE/shoal@/reader@}
	evlog verify --deep
	echo 'def partial: true;' >>last.jq
	run -0 evlog fold a -e last.jq --snapshot-every 1
	[ "$output" = '{"n":3}' ]
	[ "$(evlog compact --dry-run | jq .events)" = 2 ]
	run -77 evlog compact
	[[ $output == *'run compact as the owner of the store' ]]
	[ "$(counts)" = '[4,0,2]' ]
}
