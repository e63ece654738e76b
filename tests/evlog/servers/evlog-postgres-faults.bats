# An event store in PostgreSQL under crashes, lost replies and competing writers.
#
# `make soak TEST=servers/evlog-postgres-faults` runs more rounds.  SEED repeats the random choices.

load ../lib/evlog
load ../../lib/faults
load ../../lib/postgres

# These settings are unfavourable on purpose, because evlog must not depend on them.
setup_file() {
	postgres_start synchronous_commit=off wal_writer_delay=10s \
	    "default_transaction_isolation='serializable'"
}
teardown_file() { postgres_stop; }

setup() {
	evlog_setup
	schema=$(postgres_schema)
	EVLOG_STORE=$(postgres_store)
	evlog init
}

teardown() {
	touch stop
	evlog_teardown
	end_faults
	admin_sql -c 'alter system reset all' -c 'select pg_reload_conf()' >/dev/null ||
	    postgres_ctl start
}

sql_is() { [ "$(admin_sql -c "$2")" = "$1" ]; }
rows_written() { sql_is "$1" "select count(*) from $schema.log"; }

# Only at this isolation level is a single event committed in one transaction.
use_read_committed() { export PGOPTIONS='-c default_transaction_isolation=read\ committed'; }

# Prints the sequences of the events that were written and marked in the same transaction.
one_transaction_events() {
	sql -c "select seq from $schema.log l join $schema.marks m using (seq)
	    where l.xmin = m.xmin order by seq" | xargs
}

# Starts a proxy in front of the server.  $proxied is the store's URL through it.
start_store_proxy() {
	start_proxy "db=127.0.0.1:$POSTGRES_PORT"
	proxied=${EVLOG_STORE/:$POSTGRES_PORT/:$(link_port db)}
}

# random_commands COUNT: prints evlog commands that exercise the rules of a commit.
random_commands() {
	local i stream expects=(any any none exists 0 1 2 3)
	for ((i = 0; i < $1; i++)); do
		stream=s$((RANDOM % 3))
		case $((RANDOM % 10)) in
		0) echo "evlog rm $stream" ;;
		1) echo "evlog retain $stream --max-count $((RANDOM % 4 + 1))" ;;
		2) echo "evlog read $stream -o tsv -r -n 3 | cut -f 1-4,6" ;;
		3 | 4)
			printf 'printf "%%s\\n"'
			for _ in 1 2; do
				printf " '{\"stream\":\"s%d\",\"id\":\"i%d\",\"type\":\"T\"," \
				    $((RANDOM % 3)) $((RANDOM % 9))
				printf "\"data\":1,\"expect\":\"%s\"}'" "${expects[RANDOM % 5]}"
			done
			echo ' | evlog append --batch'
			;;
		5 | 6) echo "events $((RANDOM % 4)) $((RANDOM % 4 + 4)) | evlog append $stream" ;;
		*)
			echo "evlog append $stream -t T -i i$((RANDOM % 9))" \
			    "-x ${expects[RANDOM % 8]} <<<$((RANDOM % 8 > 0))"
			;;
		esac
	done
	echo 'evlog rm --hard s0; evlog rm --hard s0; evlog append s0 -t T -i z <<<1'
	echo 'evlog read s0 -o data'
	echo 'evlog read --all -o tsv | cut -f 1-4,6'
}

run_commands() {
	local command
	while IFS= read -r command; do
		echo "$command"
		eval "$command" </dev/null 2>&1 || echo "status $?"
	done <commands
}

@test "random commands give the same results in a PostgreSQL store as in a directory store" {
	local seed=${SEED-$RANDOM}
	echo "SEED=$seed"
	RANDOM=$seed
	random_commands "$(rounds 60)" >commands
	evlog init directory
	diff <(EVLOG_STORE=directory run_commands) <(run_commands)
}

# append_until_stopped NAME: repeats each append until it is acknowledged, as a script would.
append_until_stopped() {
	local n=0
	[[ $1 != [ab] ]] || use_read_committed
	until [ -e stop ]; do
		if timeout -s KILL "$((SRANDOM % 2 * 60)).0$((SRANDOM % 9 + 1))" \
		    evlog append "s$((n % 2))" -t T -i "$1-$n" <<<"$n" >"$1.out" 2>/dev/null; then
			echo "$1-$((n++)) $(sed 's/.*"sequence":"\([0-9]*\)".*/\1/' "$1.out")" \
			    >>acknowledged
		fi
	done
}

@test "no event is lost, duplicated or rolled back by server crashes and killed writers" {
	local writer writers=() round
	touch acknowledged
	evlog tail --all -f -o tsv >followed 2>/dev/null 3>&- &
	started $!
	for writer in a b c d; do
		append_until_stopped "$writer" 3>&- &
		writers+=($!)
	done
	for ((round = $(rounds 3); round > 0; round--)); do
		wait_for 120 has_lines $(($(lines_in acknowledged) + 12)) acknowledged
		postgres_ctl restart
	done
	touch stop
	wait "${writers[@]}"
	evlog append last -q -t T <<<0
	assert_dense
	evlog read --all -o tsv >all
	[ -z "$(cut -f 5 all | sort | uniq -d)" ]
	[ -z "$(comm -23 <(sort acknowledged) <(awk '{ print $5, $1 }' all | sort))" ]
	wait_for 60 grep -q last followed
	diff <(tail -n "$(lines_in followed)" all) followed
}

@test "a writer that is alone commits an event in one transaction, which survives a crash" {
	evlog append a -q -t T <<<1
	evlog append a -q -t T <<<2
	use_read_committed
	seq 3 5 | evlog append a -q -t T --each
	postgres_ctl restart
	[ "$(numbers a)" = '1 2 3 4 5' ]
	[ "$(one_transaction_events)" = '3 4 5' ]
}

@test "only one writer at a time keeps the log locked during its flush" {
	local waiters="select count(*) from pg_stat_activity where wait_event_type = 'Lock'"
	use_read_committed
	evlog append a -q -t T <<<1
	mkfifo statements
	sql <statements >session 3>&- &
	exec 7>statements
	echo "begin; lock $schema.marks in share mode; select 1;" >&7
	wait_for 60 test -s session
	evlog append a -q -t T <<<2 3>&- 7>&- &
	writers=($!)
	wait_for 60 sql_is 1 "$waiters"
	evlog append a -q -t T <<<3 3>&- 7>&- &
	writers+=($!)
	wait_for 60 sql_is 1 "$waiters and query like 'call %put_stream%'"
	exec 7>&-
	wait "${writers[@]}"
	[ "$(numbers a | xargs -n 1 | sort | xargs)" = '1 2 3' ]
}

@test "commits in one transaction remove old marks" {
	use_read_committed
	seq 998 | evlog append a -q -t T
	seq 3 | evlog append a -q -t T --each
	sql_is 1000 "select min(seq) from $schema.marks"
}

@test "append does not query the end of the log" {
	sql -c "alter function $schema.log_end rename to hidden"
	evlog append a -q -t T <<<1
	[ "$(evlog append a -t T -x 0 <<<2 | jq -r .first)" = 1 ]
}

@test "a commit whose reply is lost is written once, and gets its own receipt" {
	use_read_committed
	start_store_proxy
	mkfifo lines
	evlog -s "$proxied" append a -t T <lines >receipts 2>messages 3>&- &
	writer=$!
	exec 7>lines
	echo 1 >&7
	wait_for 60 has_lines 1 receipts
	link drop db down
	echo 2 >&7
	wait_for 60 rows_written 2
	evlog append a -q -t T <<<3
	link cut db
	link pass db
	exec 7>&-
	wait "$writer"
	[ "$(jq -c '[.first, .count, .duplicate]' receipts | paste -sd ' ')" = \
	    '["0",1,false] ["1",1,false]' ]
	[ "$(numbers a)" = '1 2 3' ]
}

@test "append exits with status 76 if the reply is still missing after -w" {
	start_store_proxy
	mkfifo lines
	evlog -s "$proxied" append a -t T -w 200ms <lines >receipts 2>messages 3>&- &
	writer=$!
	exec 7>lines
	echo 1 >&7
	wait_for 60 has_lines 1 receipts
	link drop db down
	echo 2 >&7
	wait_for 60 rows_written 2
	link cut db
	exec 7>&-
	exits_with 76 wait "$writer"
	grep -q 'may or may not have been written' messages
	run -69 evlog -s "$proxied" append a -t T <<<3
}

@test "followers, and commands with -w, wait for a server that is down when they start" {
	postgres_ctl stop
	run -69 evlog read --all
	run -69 evlog read --all -w 100ms
	evlog consume c a -f -- cat >consumed 2>consumer-messages 3>&- &
	started $!
	evlog append a -q -t T -w 5m <<<1 2>messages 3>&- &
	writer=$!
	wait_for 60 grep -q retrying messages
	wait_for 60 grep -q retrying consumer-messages
	postgres_ctl start
	wait "$writer"
	wait_for 60 has_lines 1 consumed
}

@test "readers see no event, and writers get no receipt, until the synchronous standby has it" {
	local waiter="from pg_stat_activity where wait_event = 'SyncRep'"
	use_read_committed
	evlog append a -q -t T <<<1
	admin_sql -c "alter system set synchronous_standby_names = 'absent'"
	postgres_ctl restart
	evlog append a -t T <<<2 >receipts 2>messages 3>&- &
	writer=$!
	wait_for 60 sql_is 1 "select count(*) $waiter"
	rows_written 2
	[ "$(numbers a)" = 1 ]
	[ "$(evlog head)" -eq 1 ]
	[ "$(timeout 60 evlog version a)" = 0 ]

	# The server reports a cancelled wait as a success with a warning.
	began=$(admin_sql -c "select query_start, pg_cancel_backend(pid) $waiter")
	wait_for 60 sql_is 1 "select count(*) $waiter and query_start > '${began%|*}'"
	[ ! -s receipts ]
	admin_sql -c 'alter system reset all' -c 'select pg_reload_conf()'
	wait "$writer"
	[ "$(jq .count receipts)" = 1 ]
	[ "$(numbers a)" = '1 2' ]
}

@test "a blocked append reports the process id of the PostgreSQL session that blocks it" {
	evlog append a -q -t T <<<1
	mkfifo statements
	sql <statements >session 3>&- &
	exec 7>statements
	echo "begin; lock $schema.turn; select pg_backend_pid();" >&7
	wait_for 60 test -s session
	run -75 evlog append a -w 50ms -t T <<<2
	[[ $output == *"the session with process id $(<session) is writing" ]]
	use_read_committed
	run -75 evlog append a -w 50ms -t T <<<2
	[ "$(numbers a)" = 1 ]
	exec 7>&-
	evlog append a -q -t T <<<3
	[ "$(numbers a)" = '1 3' ]
}

@test "long events and streams of many pages are read completely, in both directions" {
	{ data 1 1500; printf '"%*s"\n' 100000 ''; data 1501 3000; } >input
	evlog append a -q -t T <input
	evlog read a -o data | cmp input -
	evlog read a -r -o data | tac | cmp input -
	evlog read --all -o data | cmp input -
	evlog read --all -r -o data | tac | cmp input -
}

@test "a killed consumer's cursor stays locked until its command has exited" {
	evlog append a -q -t T <<<1
	evlog consume c a -- sh -c 'trap "" TERM; touch began
	    until [ -e stop ]; do sleep 0.02; done' 3>&- &
	consumer=$!
	wait_for 60 test -e began
	run -75 evlog consume c a -w 0 -- touch second
	kill -KILL "$consumer"
	touch stop
	[ "$(evlog consume c a -w 60s -- cat | jq .data)" = 1 ]
	[ ! -e second ]
}

@test "a consumer that has lost its lease cannot move the cursor" {
	evlog append a -q -t T <<<1
	evlog consume c a -- sh -c 'touch began; until [ -e stop ]; do sleep 0.02; done' \
	    2>messages 3>&- &
	consumer=$!
	wait_for 60 test -e began
	sql -c "delete from $schema.lock_holds"
	evlog append a -q -t T <<<2
	[ "$(evlog consume c a -- cat | jq .data | paste -sd ' ')" = '1 2' ]
	touch stop
	exits_with 75 wait "$consumer"
	grep -q lease messages
	[ -z "$(evlog consume c a -- cat)" ]
}

@test "a consumer's released cursor lock stays released after a server crash" {
	evlog append a -q -t T <<<1
	evlog consume c a -- true
	postgres_ctl restart
	sql_is 0 "select count(*) from $schema.lock_holds"
}

# replace_events_after SEQUENCE COUNT: imitates an asynchronous failover, and later appends.
replace_events_after() {
	sql -c "delete from $schema.log where seq > $1; update $schema.marks set seq = $1"
	seq 11 $((10 + $2)) | evlog append a -q -t T
}

@test "followers report lost events, even if new events have reused their sequences" {
	local count followers pid
	evlog append a -q -t T <<<1
	for count in 1 5; do
		replace_events_after 1 3
		evlog tail -f a -o data >"tail$count" 2>>"messages$count" 3>&- &
		followers=($!)
		evlog consume "c$count" a -f -- cat >/dev/null 2>>"messages$count" 3>&- &
		followers+=($!)
		wait_for 60 grep -qsx 13 "tail$count"
		wait_for 60 sql_is 4 "select seq from $schema.cursors where name = 'c$count'"
		kill -STOP "${followers[@]}"
		replace_events_after 1 "$count"
		kill -CONT "${followers[@]}"
		for pid in "${followers[@]}"; do
			wait_for 60 gone "$pid"
			exits_with 78 wait "$pid"
		done
		[ "$(grep -c 'has lost events' "messages$count")" -eq 2 ]
	done
}

@test "-w limits the wait for a server that accepts the connection but does not reply" {
	mkfifo statements
	sql <statements >session 3>&- &
	exec 7>statements
	echo "begin; lock $schema.parts; select 1;" >&7
	wait_for 60 test -s session
	run -75 timeout 50 evlog -w 10ms head
	exec 7>&-
}
