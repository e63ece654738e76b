# Tests how reads use the PostgreSQL server: paging, prefetching and cached events.

load ../lib/evlog
load ../../lib/postgres

setup_file() { postgres_start log_statement=all autovacuum=off; }
teardown_file() { postgres_stop; }

setup() {
	evlog_setup
	schema=$(postgres_schema)
	EVLOG_STORE=$(postgres_store)
	evlog init
}
teardown() {
	exec 7>&-
	evlog_teardown
}

append_numbers() { seq "$1" "$2" | evlog append "${3-a}" -q -t T; }
page_queries() { grep -c "\"$schema\".frames where seq" "$POSTGRES_DIR/log" || :; }
has_page_queries() { [ "$(page_queries)" -eq "$1" ]; }
end_sessions() {
	admin_sql -c "select pg_terminate_backend(pid, 60000) from pg_stat_activity
	    where usename = 'shoal'" >/dev/null
}

start_reader() {
	mkfifo requests
	"$B/tests/programs/evlog_reader" "$EVLOG_STORE" <requests >replies 3>&- &
	reader=$!
	exec 7>requests
	sent=0
	send refresh
}
has_replied() { [ "$(grep -c '^done$' replies)" -eq "$sent" ]; }
send() {
	printf '%s\n' "$@" >&7
	sent=$((sent + $#))
	wait_for 60 has_replied
}
stop_reader() {
	exec 7>&-
	wait "$reader"
}
events_read() { grep -v '^done$' replies; }

# A scan starts to prefetch after its second page.
read_with_pending_page() {
	send 'scan 1500'
	wait_for 60 has_page_queries 3
}

@test "a scan prefetches the next page, and keeps it while other queries run" {
	append_numbers 1 3000
	start_reader
	read_with_pending_page
	send refresh 'get 2900' refresh 'scan 5000'
	[ "$(events_read)" = "$(seq 1500 && echo 2900 && seq 1501 3000)" ]
	has_page_queries 4
}

@test "a scan continues if the connection breaks while a page is pending" {
	append_numbers 1 9000
	start_reader
	read_with_pending_page
	end_sessions
	send 'scan 3000'
	end_sessions
	send refresh 'scan 9000'
	[ "$(events_read)" = "$(seq 9000)" ]
}

@test "prefetching works through PgBouncer, even if the reader stops early" {
	append_numbers 1 9000
	pgbouncer_start
	EVLOG_STORE=$(postgres_store) start_reader
	read_with_pending_page
	send refresh 'scan 3000'
	stop_reader
	[ "$(events_read)" = "$(seq 4500)" ]
	[ "$(evlog -s "$(postgres_store)" read --all -o data)" = "$(seq 9000)" ]
	run -1 grep 'unclean server' "$POSTGRES_DIR/pgbouncer.log"
}

@test "a scan does not prefetch the next page if the events are large" {
	endless | head -n 3000 | evlog append a -q -t T
	start_reader
	send 'scan 1500' refresh
	has_page_queries 2
}

@test "getting an event that a scan has just loaded sends no further query" {
	local i
	append_numbers 1 500
	start_reader
	send 'scan 500' 'get 7' 'get 400'
	for i in 501 502 503; do
		append_numbers "$i" "$i"
		send refresh 'scan 1'
	done
	send 'get 501' 'get 503' 'get 502'
	[ "$(events_read | tail -n 8 | xargs)" = '7 400 501 502 503 501 503 502' ]
	has_page_queries 4
}

@test "cached events are discarded when the server has lost events" {
	append_numbers 1 5
	start_reader
	send 'scan 5'
	append_numbers 6 6
	send refresh 'scan 1'
	sql -c "delete from $schema.log where seq > 2; update $schema.marks set seq = 2"
	append_numbers 13 14
	send refresh 'get 3' 'get 4'
	[ "$(events_read | tail -n 2 | xargs)" = '13 14' ]
}

@test "read-ahead grows even if the requested sequences have small gaps or are out of order" {
	local gets order
	append_numbers 1 3000
	order=$(for ((i = 10; i < 2990; i += 12)); do printf '%s\n' $((i + 6)) "$i"; done)
	start_reader
	mapfile -t gets < <(awk '{ print "get", $1 }' <<<"$order")
	send "${gets[@]}"
	[ "$(events_read)" = "$order" ]
	[ "$(page_queries)" -le 12 ]
}

@test "a follower that started on an empty log does not scan the whole table after the log grows" {
	local i
	sql -c "vacuum analyze $schema.log"
	start_reader
	for i in {1..12}; do
		append_numbers "$i" "$i"
		send refresh 'scan 1'
	done
	grep -q "execute shoal_.*\"$schema\".frames" "$POSTGRES_DIR/log"
	append_numbers 13 20000
	send refresh 'scan 20000'
	for i in {20001..20012}; do
		append_numbers "$i" "$i"
		send refresh 'scan 1'
	done
	stop_reader
	end_sessions
	[ "$(events_read)" = "$(seq 20012)" ]
	[ "$(sql -c "select seq_tup_read from pg_stat_user_tables
	    where relid = '$schema.log'::regclass")" -lt 20000 ]
}

@test "a long stream is read by ranges of versions, in both directions" {
	seq 9000 | jq -c '{subject: "s\(. % 2)", id: "\(.)", type: "T", data: .}' | evlog import -q
	[ "$(evlog read s1 -o data)" = "$(seq 1 2 9000)" ]
	[ "$(evlog read s0 -r -o data)" = "$(seq 9000 -2 1)" ]
	[ "$(evlog read s0 --from 100 --to 3099 -o data)" = "$(seq 202 2 6200)" ]
	evlog retain s0 --max-count 3000
	[ "$(evlog read s0 -o data)" = "$(seq 3002 2 9000)" ]
	run -1 grep "\"$schema\".frames where seq = n" "$POSTGRES_DIR/log"
}

# The server reports the rows that each statement has read, which do not depend on its load.
@test "no statement of stat, streams, verify or a search by prefix reads the whole log" {
	local explain='-csession_preload_libraries%3Dauto_explain' setting
	for setting in log_min_duration%3D0 log_analyze%3Don log_timing%3Doff \
	    log_nested_statements%3Don; do explain+=%20-cauto_explain.$setting; done
	seq -f '{"subject":"s-%.0f","id":"1","type":"T","data":1}' 12000 | evlog import -q
	append_numbers 1 20000 s-long
	append_numbers 1 9000 other
	evlog rm -q s-5
	EVLOG_STORE="${EVLOG_STORE/shoal@/postgres@}&options=$explain"
	[ "$(evlog stat --json | jq .streams)" -eq 12002 ]
	[ "$(evlog streams | wc -l)" -eq 12001 ]
	evlog verify --deep
	[ "$(evlog read 's-1*' -o data | wc -l)" -eq "$(seq 12000 | grep -c ^1)" ]
	[ "$(evlog read 's-l*' -o data)" = "$(seq 20000)" ]
	[ "$(grep -o 'actual rows=[0-9]*' "$POSTGRES_DIR/log" | cut -d = -f 2 | sort -n |
	    tail -n 1)" -le 8192 ]
}

# A search scans 65,536 events first, and selects by stream only if more than that many remain.
@test "a search by prefix in a long log prints the matching events in order, in both directions" {
	append_numbers 1 2 s-b
	append_numbers 1 66000 other
	append_numbers 3 4 s-a
	append_numbers 5 9000 s-long
	append_numbers 1 66000 other
	append_numbers 9001 9002 s-b
	[ "$(evlog read 's-*' -o data)" = "$(seq 9002)" ]
	[ "$(evlog read 's-*' -r -o data)" = "$(seq 9002 -1 1)" ]
	grep -q 'where stream = n and version between' "$POSTGRES_DIR/log"
}
