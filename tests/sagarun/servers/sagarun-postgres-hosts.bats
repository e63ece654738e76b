# sagarun with a store in PostgreSQL: several hosts, and failures of hosts, links and the server.

load ../lib/hosts

setup() { hosts_setup; }
teardown() {
	[ ! -s worker.err ] || cat worker.err
	hosts_teardown
	[ -z "${state-}" ] || rm -r "$state"
	admin_sql -c '' 2>/dev/null || postgres_ctl start
}

# Runs the job j on host a with a short lease, until its command has started.
start_job_on_a() {
	on a start_worker --ttl 2s "$@" s -- ./attempt
	submit j s x
	await_line x-a
}

# Host b completes the job j after the attempts of host a were lost.
finish_job_on_b() {
	touch go-b
	on b start_worker --ttl 3s s -- ./attempt
	await j
	[[ $(ends j) == lost*' exit' ]]
	[ "$(tail -n 1 did)" = x-b ]
}

# leases PATTERN: prints the number of current leases whose name matches.
leases() {
	sql -c "select count(*) from $(postgres_schema).lock_holds
	    where name like '$1' and until > clock_timestamp()"
}
has_waiter() { [ -n "$(sql -c "table $(postgres_schema).lock_waits")" ]; }
has_leases() { [ "$(leases "$1")" = "$2" ]; }

@test "workers on two hosts share a queue, run each job once, and leave no lease" {
	seq 40 | sagarun submit -q s --lines >ids
	on a drain -j 2 s -- ./note &
	on b drain -j 2 s -- ./note
	wait $!
	await - <ids
	sort -n did | cmp - <(seq 40)
	has_leases % 0
}

@test "another host continues the job of a dead host after the job's lease expires" {
	start_job_on_a
	kill_host a
	finish_job_on_b
	[ ! -e overlaps ]
}

@test "a killed worker's running step keeps the job's lease, so no other host repeats the step" {
	on a start_worker s -- ./attempt
	submit j s x
	await_line x-a
	kill -9 "$worker"
	wait_for 60 has_no_process a shoal-runner
	has_leases ,job-% 1
	touch go-b
	on b start_worker s -- ./attempt
	wait_for 60 worker_is_ready
	touch go-a
	await j
	did x-a
	[ "$(ends j)" = exit ]
}

@test "resume waits for the step of a killed sagarun on the same host" {
	[ -n "${SOAK-}" ] || skip 'by design: only with SOAK'
	define '{"id":"a","run":["./attempt","x"]},'"$(step b)"
	on a sagarun run s.json -i r 3>&- &
	await_line x-a
	kill -9 "$(host_processes a sagarun)"
	on a sagarun resume r 3>&- &
	wait_for 60 has_waiter
	hold_fault_for 1.5 # This is longer than the wait for a runner that is alive.
	touch go-a
	wait $!
	did x-a b
}

@test "a host that is cut off kills its command before another host starts it" {
	start_database_proxy
	ON_TERM='' start_job_on_a -s "$proxied"
	local first=$worker
	link drop db
	finish_job_on_b
	[ ! -e overlaps ]
	events j >before
	stop "$worker"
	link pass db
	touch go-a
	submit k s y
	await k
	await_line y-a
	events j | cmp - before
	wait_for 60 has_leases ,worker-s 1
	kill -0 "$first"
}

@test "a command that exits with status 0 after a lost lease does not count as done" {
	[ -n "${SOAK-}" ] || skip 'by design: only with SOAK'
	start_database_proxy
	ON_TERM='exit 0' start_job_on_a -s "$proxied"
	link cut db
	wait_for 60 grep -q "is not recorded: the saga's lock could not be renewed" worker.err
	link pass db
	touch go-a
	await j
	[[ $(ends j) == lost*' exit' ]]
}

@test "a host that was frozen adds no records to a job that another host has finished" {
	start_job_on_a
	freeze_host a
	touch go-a
	finish_job_on_b
	events j >before
	signal_host CONT a
	wait_for 60 has_no_process a shoal-step
	events j | cmp - before
}

@test "a worker that loses a job's lease acquires a new lease before it starts the next step" {
	define '{"id":"a","run":["./attempt","x"]},'"$(step b)"
	on a start_worker s.json
	submit j s
	await_line x-a
	sql -c "delete from $(postgres_schema).lock_holds where name like ',job-%'"
	touch go-a
	await j
	did x-a b
	[ "$(ends j)" = 'exit exit' ]
	[ "$(events j StepStarted | jq -r .token | xargs)" = '1 2' ]
}

@test "a lost lease ends an HTTP request, and run exits with status 75" {
	echo hang >script
	"$B/tests/programs/answers" port script asked 3>&- &
	started $!
	wait_for 60 test -s port
	define "{\"id\":\"a\",\"http\":{\"url\":\"http://127.0.0.1:$(<port)/\"},\"timeout\":\"1h\"}"
	on a sagarun run s.json -i r 2>err 3>&- &
	local runner=$!
	wait_for 60 test -s asked
	signal_host KILL a shoal-keeper
	exits_with 75 wait "$runner"
	grep -q "the lock of 'r' could not be renewed" err
	wait_for 60 has_no_process a
	[ -z "$(events r StepEnded)" ]
}

@test "crashes of the server lose no job and repeat no step" {
	on a start_worker -j 2 s -- ./note
	on b start_worker -j 2 s -- ./note
	local round rounds
	rounds=$(rounds 1)
	for ((round = 0; round < rounds; round++)); do
		seq $((round * 60 + 1)) $((round * 60 + 60)) | sagarun submit -q s --lines >>ids
		await_line $((round * 60 + 5))
		postgres_ctl restart
	done
	sagarun wait -w 5m - <ids
	sort -n did | cmp - <(seq $((rounds * 60)))
}

@test "a worker finds new jobs after a failover has lost the newest events of the log" {
	local schema count
	schema=$(postgres_schema)
	on a start_worker s -- ./note
	submit first s
	await first
	# With one new job the log ends before the worker's position, and with nine it ends after
	# it.
	for count in 1 9; do
		wait_for 60 has_leases ,job-% 0
		freeze_host a
		sql -c "delete from $schema.log where stream like 'saga-%';
		    update $schema.marks set seq = (select coalesce(max(seq), 0) from $schema.log)"
		seq "$count" | sagarun submit -q s --lines >ids
		signal_host CONT a
		await - <ids
	done
}

@test "a worker gives up a running job whose records were lost in a failover" {
	local schema kept
	schema=$(postgres_schema)
	on a start_worker s -- ./gate
	# The first job is lost completely, and the second keeps its submission.
	for kept in 0 1; do
		submit "j$kept" s "x$kept"
		await_line "x$kept"
		sql -c "delete from $schema.log where stream = 'saga-j$kept' and version >= $kept;
		    update $schema.marks set seq = (select max(seq) from $schema.log)"
		yes other | head -n 9 | sagarun submit -q s --lines >ids
		touch "go-x$kept" go-other
		await - <ids
	done
	await j1
	[ "$(grep -cx x1 did)" -eq 2 ]
}

@test "wait notices that its job has ended after a failover has lost the newest events" {
	local schema waiter
	schema=$(postgres_schema)
	submit first s
	seq 20 | sagarun submit -q other --lines >/dev/null
	sagarun wait -q first 3>&- &
	waiter=$!
	started $waiter
	is_listening() { [ "$(sql -c "select $schema.has_listeners()")" = t ]; }
	[[ $POSTGRES_URL != *:$POSTGRES_PORT/* ]] || wait_for 60 is_listening
	kill -STOP $waiter
	sql -c "delete from $schema.log where stream <> 'saga-first';
	    update $schema.marks set seq = (select max(seq) from $schema.log)"
	sagarun work --drain s -- true
	seq 20 | sagarun submit -q other --lines >/dev/null
	kill -CONT $waiter
	wait_for 60 gone $waiter
	wait $waiter
}

@test "a worker starts without a server, survives an outage, and obeys TERM during it" {
	postgres_ctl stop
	fails_with 69 '' sagarun list
	on a start_worker s -- ./note
	wait_for 60 grep -q 'the worker waits for the server' worker.err
	kill "$worker"
	worker_exits_with 0
	on a start_worker --ttl 1s s -- ./note
	postgres_ctl start
	submit j s x
	await j
	postgres_ctl stop
	wait_for 60 grep -q 'is unavailable (.*); the worker waits for it' worker.err
	kill "$worker"
	worker_exits_with 0
}

@test "another host resumes a saga begun by sagarun run only with --trust-store" {
	set_secret
	define '{"id":"w","wait":{"signal":"go"}},'"$(step a)"
	exits_with 4 on a sagarun run s.json -i r -w 0
	on a sagarun signal r go
	run on b sagarun resume --due
	[[ $status -eq 0 && -z $output ]]
	fails_with 77 'other clients of the database' on b sagarun resume r
	[ ! -e did ]
	on b sagarun resume r --trust-store
	did a
}

@test "another host continues a job's inner saga only if it has the same definition file" {
	define_inner "$(step a)"',{"id":"w","wait":{"signal":"go"}},'"$(step b)"
	define '{"id":"in","saga":"inner.json","retry":{"delay":"1h"}},
	    {"id":"last","run":"false"}'
	mkdir same other
	cp s.json inner.json same
	cp s.json other
	sed s/did/forged/g inner.json >other/inner.json
	submit j s
	on a drain s.json
	did a
	on a sagarun signal j.in go
	sagarun retry j in --why test
	(cd other && exits_with 3 on c drain s.json 2>err)
	grep -q 'not signed by you' other/err
	sagarun retry j in --why test
	(cd same && exits_with 1 on b drain s.json)
	is j undone
	did a
	(cd same && did b -b -a)
}

@test "job delays use the clock of the database server, even if the local clock is a day ahead" {
	faketime -f +1d sagarun submit -q s x -i soon --in 1ms >/dev/null
	submit later s y --in 1h
	faketime -f +1d timeout 120 sagarun work --drain s -- ./note 3>&-
	did x
}

@test "a script can use a store URL with a password, which is not stored in clear" {
	admin_sql -c "create role guarded login password 'hunter2' in role shoal"
	sed -i '1i host all guarded 127.0.0.1/32 scram-sha-256' "$POSTGRES_DIR/data/pg_hba.conf"
	postgres_ctl reload
	local url=${SAGARUN_STORE/shoal@/guarded@}
	wait_for 60 exits_with 77 sagarun -s "$url" list
	SAGARUN_STORE=${url/@/:hunter2@} sagarun run site -i r -- sagarun step a -- ./note a
	is r committed
	[[ $(sagarun log r --json) != *hunter2* ]]
}

@test "a worker without a home directory runs jobs if STATE_DIRECTORY is set" {
	[ "$(id -u)" -eq 0 ] || skip 'by design: only root can become a user without a home'
	submit j s x
	state=$(mktemp -d /tmp/saga-state.XXXXXX)
	chown 54321 "$state"
	install "$(type -P sagarun)" "$state"
	(cd "$state" && STATE_DIRECTORY=$state env -u SAGARUN_KEYS -u HOME \
	    setpriv --reuid 54321 --regid 54321 --clear-groups ./sagarun work --drain s -- touch)
	is j committed
	[ -n "$(find "$state" -name steps)" ]
}

@test "a lease that is too short for a server is a usage error" {
	fails_with 64 'between 500ms and 1d' sagarun work --ttl 100ms s -- true
}
