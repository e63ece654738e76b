# A worker with a store in PostgreSQL: its processes, connections and requests, and outages.

load ../lib/hosts

# The worker has a role of its own, so that only its sessions are counted and limited.
setup() {
	hosts_setup
	role=$(postgres_schema)
	admin_sql -c "create role $role login in role shoal"
	worker_store=${SAGARUN_STORE/shoal@/$role@}
}
teardown() {
	[ ! -s worker.err ] || cat worker.err
	hosts_teardown
	admin_sql -c '' 2>/dev/null || postgres_ctl start
}

sessions() { admin_sql -c "select pid from pg_stat_activity where usename = '$role' order by 1"; }
has_sessions() { [ "$(sessions | wc -l)" -eq "$1" ]; }
has_lines() { [ -e did ] && [ "$(wc -l <did)" -ge "$1" ]; }

# Prints the number of processes of each name on host a, without the commands.
count_processes() {
	host_processes a | while read -r pid; do cat "/proc/$pid/comm"; done 2>/dev/null |
	    grep -E '^(sagarun|shoal-)' | sort | uniq -c | xargs
}
has_processes() { [ "$(count_processes)" = "$1" ]; }

@test "a worker with four busy slots has ten processes, and keeps its six connections" {
	on a start_worker -s "$worker_store" -j 4 --ttl 10s --keep 1s s -- ./gate
	wait_for 60 has_sessions 6
	sessions >before
	seq 4 | sagarun submit -q s --lines >ids
	wait_for 60 has_lines 4
	wait_for 60 has_processes '1 sagarun 1 shoal-keeper 4 shoal-runner 4 shoal-step'
	until=$(sql -c "select max(until) from $role.lock_holds")
	is_renewed() { [ "$(sql -c "select min(until) > '$until' from $role.lock_holds")" = t ]; }
	wait_for 60 is_renewed
	touch go
	wait_for 60 has_ids
	sessions | cmp - before
}

@test "a worker makes two database requests for each job that is a plain command" {
	admin_sql -c "alter role $role set log_statement = 'all'"
	seq 100 | sagarun submit -q s --lines >ids
	: >"$POSTGRES_DIR/log"
	drain -s "$worker_store" s -- true
	await - <ids
	[ "$(grep -c '[Pp]arameters: .*"\?,job-' "$POSTGRES_DIR/log")" -le 202 ]
	[ "$(grep -c '[Pp]arameters: .*{release,' "$POSTGRES_DIR/log")" -eq 100 ]
	[ "$(grep -cE 'lock_acquire|lock_release|read_stream|\.put\(' "$POSTGRES_DIR/log")" -le 10 ]
	[ "$(sql -c "select count(*) from $role.lock_holds where name like ',job-%'")" -eq 0 ]
}

@test "a connected worker runs jobs while logins are refused, and waits after a server restart" {
	on a start_worker -s "$worker_store" -j 2 --once s -- ./note
	wait_for 60 has_sessions 4
	admin_sql -c "alter role $role nologin"
	seq 20 | sagarun submit -q s --lines | await -
	postgres_ctl restart
	seq 21 40 | sagarun submit -q s --lines >ids
	wait_for 60 grep -q 'the worker waits for it' worker.err
	wait_for 90 grep -q 'not permitted to log in.*the worker waits for it' worker.err
	admin_sql -c "alter role $role login"
	await - <ids
	sort -n did | cmp - <(seq 40)
}

@test "evlog tail -f reports an outage again when its cause changes" {
	evlog -s "$worker_store" append a -q -t Begun <<<'{}'
	evlog -s "$worker_store" tail --all -f >followed 2>follower.err 3>&- &
	started $!
	wait_for 60 test -s followed
	admin_sql -c "alter role $role nologin"
	postgres_ctl stop
	wait_for 60 grep -q retrying follower.err
	postgres_ctl start
	wait_for 90 grep -q 'retrying.*not permitted to log in' follower.err
}

@test "a worker that gets too few connections runs each job once in its remaining slots" {
	admin_sql -c "alter role $role connection limit 4"
	seq 30 | sagarun submit -q s --lines >ids
	on a start_worker -s "$worker_store" -j 8 --once s -- ./note
	await - <ids
	sort -n did | cmp - <(seq 30)
	wait_for 60 grep -q 'too many connections.*slots without a connection' worker.err
	[ "$(wc -l <worker.err)" -eq 1 ]
	admin_sql -c "alter role $role connection limit -1"
	wait_for 60 has_sessions 10
}

@test "a worker that cannot connect to renew its leases reports the error and starts no job" {
	on a start_worker -s "$worker_store" --ttl 20s --once s -- ./note
	wait_for 60 has_sessions 3
	admin_sql -c "alter role $role connection limit 2"
	admin_sql -c "select pg_terminate_backend(pid) from pg_stat_activity
	    where usename = '$role' and query like '%lock_renew_all%'"
	wait_for 60 grep -q "too many connections for role .$role" "$POSTGRES_DIR/log"
	submit j s x
	wait_for 60 grep -q 'too many connections.*slots without a connection' worker.err
	is j queued
	admin_sql -c "alter role $role connection limit -1"
	await j
	did x
}

@test "a lost lease stops a parallel step while the runner is blocked on its standard error" {
	mkfifo errors
	exec {errors}<>errors
	define '{"id":"a","needs":[],"retry":{"delay":"1h","cap":"1h"},
	    "run":"until [ -e go ]; do sleep 0.05; done; exit 75"},
	    {"id":"b","needs":[],"run":"exec ./attempt b"}'
	submit j s
	TEST_HOST=$PWD/a sagarun work --ttl 2s s.json 2>errors 3>&- {errors}>&- &
	started $!
	await_line b-a
	dd if=/dev/zero of=errors bs=1 oflag=nonblock 2>/dev/null || :
	touch go
	has_failed_step() { [ "$(ends j)" = exit ]; }
	wait_for 60 has_failed_step
	postgres_ctl stop
	wait_for 30 flock -n lock-b true
	exec {errors}>&-
}

@test "a known outcome is recorded after an outage that is longer than the lease" {
	on a start_worker --ttl 10s --once s -- ./gate
	submit j s x
	await_line x
	postgres_ctl stop
	touch go
	wait_for 60 has_no_process a shoal-keeper
	postgres_ctl start
	await j
	did x x.
	[ "$(ends j)" = exit ]
}

@test "a known outcome is recorded even if the worker is killed during the outage" {
	on a start_worker --ttl 10s --once s -- ./gate
	submit j s x
	await_line x
	postgres_ctl stop
	kill -KILL "$worker"
	touch go
	wait_for 60 grep -q 'it is recorded when the server returns' worker.err
	postgres_ctl start
	wait_for 60 has_no_process a
	[ "$(ends j)" = exit ]
}

@test "a step that could not start because its lease was lost uses no attempt" {
	drain s -- true # The next worker then has nothing to write at its start.
	submit j s x
	exec {session}> >(sql >locked)
	echo "begin; lock $role.turn; select 1;" >&"$session"
	wait_for 60 test -s locked
	is_claimed() { sql -c "select name from $role.lock_holds" | grep -q ,job-; }
	on a start_worker --ttl 3s --once s -- ./note {session}>&-
	wait_for 60 is_claimed
	signal_host KILL a shoal-keeper
	exec {session}>&-
	await j
	did x
	[ "$(events j StepEnded | jq -r '.cause // .why' | xargs)" = 'deferred exit' ]
}
