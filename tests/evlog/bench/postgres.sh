#!/bin/bash
# evlog and the job queue in PostgreSQL, beside other ways to use the same server.  All commits are
# synced.  `make bench BENCH=postgres` runs it.
#
# COMMITS=4000   single events in each measurement of writers
# BULK=200000    events in each measurement of loading and reading
# JOBS=500       jobs in each measurement
# SAMPLES=30     appends from the shell
# RUNS=3         measurements of each variant, alternating
# LARGE=10000000 events in the large store
# OPEN=600       seconds for which a transaction stays open
# CASES='writers bulk shell jobs latency sagas large open'
# QUICK=1        a smoke run
#
# No time is asserted: the exit status is 0 unless a command failed.
set -eu -o pipefail

[ -z "${QUICK-}" ] || : "${COMMITS:=160}" "${BULK:=2000}" "${JOBS:=20}" "${SAMPLES:=3}" "${RUNS:=1}"
[ -z "${QUICK-}" ] || : "${LARGE:=20000}" "${OPEN:=1}"
: "${LARGE:=10000000}" "${OPEN:=600}"
: "${COMMITS:=4000}" "${BULK:=200000}" "${JOBS:=500}" "${SAMPLES:=30}" "${RUNS:=3}"
: "${CASES:=writers bulk shell jobs latency sagas large open}"
: "${TMPDIR:?is set by scripts/with-build}"
data='{"total":30,"currency":"EUR","items":[{"sku":"A-17","count":2}],"customer":"c-1234"}'
graphile=$(realpath "$B")/graphile dbos=$(realpath "$B")/dbos
export LC_ALL=C

skip() {
	echo "postgres.sh: $1; scripts/deps bench installs it" >&2
	exit 69
}
# shellcheck source=tests/lib/postgres.bash
source "${0%/*}/../../lib/postgres.bash"
# shellcheck source=tests/lib/measure.bash
source "${0%/*}/../../lib/measure.bash"
# shellcheck source=tests/lib/faults.bash
source "${0%/*}/../../lib/faults.bash"
mkdir -p "$TMPDIR/bench-postgres"
cd "$TMPDIR/bench-postgres"
trap 'stop_started; end_proxy; postgres_stop' EXIT
postgres_start fsync=on shared_buffers=256MB max_wal_size=4GB
export SHOAL_STORE=$POSTGRES_URL SAGARUN_KEYS=$PWD/keys

declare -A peer_titles=([peer_with_one_category]="message-db's method"
    [peer_with_16_categories]='that method with 16 categories' [copy_in]=COPY [copy_out]=COPY
    [copy_all_as_JSON]='COPY of JSON' [copy_stream_as_JSON]='COPY of JSON'
    [psql_from_the_shell]=psql [graphile_worker]='graphile-worker 0.16'
    [parallel_in_SQL_mode]="GNU parallel's SQL mode" [append_to_small]='shoal with 10000'
    [read_from_small]='shoal with 10000' [append_without_it]='shoal without it'
    [jobs_without_it]='shoal without it' [DBOS_Transact]='DBOS Transact 5.3')

# compare TITLE COUNT UNIT OURS PEER...: runs the functions in turn, and prints their rates.
compare() {
	local run name title=$1
	shift
	echo "$title"
	for ((run = 0; run < RUNS; run++)); do
		for name in "${@:3}"; do timed "$name.us" "$name"; done
	done
	for name in "${@:3}"; do
		report "  %-26s %8.0f $2 a second; shoal has %5.2f times this rate" \
		    "\"${name//_/ }\", $1 * 1e6 / $(median "$name.us"),
		    $(median "$name.us") / $(median "$3.us")"
	done
	for name in "${@:4}"; do
		figure "${table-PostgreSQL}" "$title" "$2/s" "$1 * 1e6 / $(median "$3.us")" \
		    "${peer_titles[$name]}" "$1 * 1e6 / $(median "$name.us")"
	done
	rm ./*.us
}

# ---- Writers.  The peer uses the method of message-db: a lock for each category that is held until
# the commit, and positions from a sequence, which is not in the order of commits.

sql <<-'END'
create table messages (
  position bigserial primary key, version bigint not null, at timestamptz not null default now(),
  stream text not null, type text not null, data jsonb, id uuid not null unique,
  unique (stream, version));
create index on messages (split_part(stream, '-', 1), position);
create function write_message(name text, kind text, body jsonb) returns bigint
language plpgsql as $$
declare n bigint;
begin
  perform pg_advisory_xact_lock(hashtext(split_part(name, '-', 1)));
  select coalesce(max(version), -1) + 1 into n from messages where stream = name;
  insert into messages (version, stream, type, data, id)
    values (n, name, kind, body, gen_random_uuid());
  return n;
end $$;
END
evlog init

repeat_line() { awk -v n="$1" -v line="$2" 'BEGIN { while (n-- > 0) print line }'; }

evlog_writers() {
	local i pids=()
	for ((i = 0; i < writers; i++)); do
		evlog append "order-$i" -q -t Placed --commit 1 <lines &
		pids+=($!)
	done
	for i in "${pids[@]}"; do wait "$i"; done
}

# Runs the peer's writers with pgbench.  $1 is an SQL expression for the name of the stream.
run_peer_writers() {
	echo "select write_message($1, 'Placed', '$data');" >script
	"$POSTGRES_BIN/pgbench" -n -c "$writers" -t $((COMMITS / writers)) -f script "$POSTGRES_URL"
}
peer_with_one_category() { run_peer_writers "'order-' || :client_id"; }
peer_with_16_categories() { run_peer_writers "'order' || :client_id || '-1'"; }

# Compares evlog with the peer for 16 writers and for one writer.  $1 is appended to the titles.
compare_writers() {
	writers=16
	repeat_line $((COMMITS / writers)) "$data" >lines
	compare "16 writers$1" \
	    "$COMMITS" events evlog_writers peer_with_one_category peer_with_16_categories
	writers=1
	repeat_line "$COMMITS" "$data" >lines
	compare "one writer$1" \
	    "$COMMITS" events evlog_writers peer_with_one_category
}

# With commit_siblings=0, commit_delay lengthens every flush, as a network disk or a standby does.
case_writers() {
	compare_writers ''
	admin_sql -c 'alter system set commit_siblings = 0' \
	    -c 'alter system set commit_delay = 2000' -c 'select pg_reload_conf()' >/dev/null
	COMMITS=$((COMMITS / 2)) compare_writers ', 2 ms added to each flush'
	admin_sql -c 'alter system reset all' -c 'select pg_reload_conf()' >/dev/null
}

# ---- Loading and reading.  COPY uses a table with the same columns and indexes.

evlog_append() { evlog -s "$SHOAL_STORE?store=bulk$run" append order-1 -q -t Placed <lines; }
copy_in() {
	sql -c "create table copy$run (like bulk0.log including all)" \
	    -c "copy copy$run from stdin" <rows
}
evlog_read() { evlog -s "$SHOAL_STORE?store=bulk0" read --all -o tsv; }
copy_out() { sql -c 'copy bulk0.log to stdout'; }
evlog_read_all() { evlog -s "$SHOAL_STORE?store=bulk0" read --all; }
evlog_read_stream() { evlog -s "$SHOAL_STORE?store=bulk0" read order-1; }

# Prints events as JSON with COPY, with fewer keys than evlog prints.  $1 has further SQL clauses.
copy_json() {
	sql -c "copy (select row_to_json(e) from (select seq, stream, version, type, id,
	    to_timestamp(time_us / 1e6::float8) at, data::json from bulk0.log $1) e) to stdout"
}
copy_all_as_JSON() { copy_json 'order by seq'; }
copy_stream_as_JSON() { copy_json "where stream = 'order-1' order by version"; }

case_bulk() {
	local run
	repeat_line "$BULK" "$data" >lines
	for run in $(seq 0 "$RUNS"); do evlog init "$SHOAL_STORE?store=bulk$run"; done
	evlog_append
	sql -c "copy bulk$run.log to stdout" >rows
	compare "loading $BULK events" \
	    "$BULK" events evlog_append copy_in
	compare "reading them" \
	    "$BULK" events evlog_read copy_out
	compare "reading all streams as JSON" \
	    "$BULK" events evlog_read_all copy_all_as_JSON
	compare "reading one stream as JSON" \
	    "$BULK" events evlog_read_stream copy_stream_as_JSON
}

# ---- One append from the shell.

evlog_from_the_shell() {
	for _ in $(seq "$SAMPLES"); do evlog append order-1 -t Placed <<<"$data"; done
}
psql_from_the_shell() {
	for _ in $(seq "$SAMPLES"); do
		sql -c "select write_message('order-1', 'Placed', '$data')"
	done
}

case_shell() {
	compare "a process for each event" \
	    "$SAMPLES" events evlog_from_the_shell psql_from_the_shell
}

# ---- Jobs, from the first submission until the last job has ended.  Workers are already running,
# except for GNU parallel, whose worker exits when the table is done.

sagarun_work() { seq "$JOBS" | sagarun submit -q noop --lines | sagarun wait -q -; }

graphile_worker() {
	sql -c "select graphile_worker.add_job('noop') from generate_series(1, $JOBS)" -c "
	    do \$\$ begin
	      while exists (select from graphile_worker.jobs) loop perform pg_sleep(0.02); end loop;
	    end \$\$"
}

parallel_in_SQL_mode() {
	seq "$JOBS" |
	    parallel -j 4 --sqlandworker "pg://shoal@127.0.0.1:$POSTGRES_PORT/shop/parallel" true
}

# Installs Graphile Worker if necessary, and starts it on the database with the URL $1.
start_graphile_worker() {
	[ -d "$graphile/node_modules" ] ||
	    npm install --prefix "$graphile" --no-audit --no-fund --silent graphile-worker@0.16.6
	mkdir -p tasks
	echo 'module.exports = () => new Promise(done =>
	    require("child_process").spawn("true", {stdio: "ignore"}).on("exit", done))' \
	    >tasks/noop.js
	"$graphile/node_modules/.bin/graphile-worker" -c "$1" -j 4 >/dev/null 2>&1 &
	started $!
	wait_for 120 sql -c 'select from graphile_worker.jobs' 2>/dev/null
}

# Starts Graphile Worker and a sagarun worker on the database with the URL $1.
start_both_workers() {
	start_graphile_worker "$1"
	sagarun work -s "$1" -j 4 noop -- true &
	started $!
	wait_for 60 sagarun submit -q noop --wait >/dev/null
}

stop_workers() {
	stop_started
	children=()
}

case_jobs() {
	needs npm parallel
	start_both_workers "$POSTGRES_URL"
	compare "$JOBS jobs of true in 4 slots" \
	    "$JOBS" jobs sagarun_work graphile_worker parallel_in_SQL_mode
	stop_workers
}

# Only the workers connect through the proxy.
case_latency() {
	needs npm
	start_proxy "db=127.0.0.1:$POSTGRES_PORT" 3>/dev/null
	link delay=1 db up
	start_both_workers "${POSTGRES_URL/:$POSTGRES_PORT/:$(link_port db)}"
	compare "those jobs, 1 ms added to each round trip" \
	    "$JOBS" jobs sagarun_work graphile_worker
	stop_workers
}

# ---- Sagas of three commands, four at a time.  DBOS starts its workflows in the running process,
# without its queue, which it polls only once a second.

sagarun_sagas() { seq "$JOBS" | sagarun submit -q three --lines | sagarun wait -q -; }

DBOS_Transact() {
	echo "$JOBS" >&"${peer[1]}"
	read -r -u "${peer[0]}" _
}

case_sagas() {
	needs npm
	[ -d "$dbos/node_modules" ] ||
	    npm install --prefix "$dbos" --no-audit --no-fund --silent @dbos-inc/dbos-sdk@5.3.0
	cat >three.js <<-'END'
	const {DBOS} = require("@dbos-inc/dbos-sdk");
	const run = () => new Promise(done =>
	    require("child_process").spawn("true", {stdio: "ignore"}).on("exit", done));
	const saga = DBOS.registerWorkflow(async () => {
	    for (const name of ["a", "b", "c"]) await DBOS.runStep(run, {name});
	}, {name: "three"});
	DBOS.setConfig({name: "bench", systemDatabaseUrl: process.argv[2], logLevel: "error"});
	DBOS.launch().then(async () => {
	    for await (let left of require("readline").createInterface({input: process.stdin})) {
	        const slot = async () => { while (left-- > 0) await saga(); };
	        await Promise.all([1, 2, 3, 4].map(slot));
	        console.log("done");
	    }
	});
	END
	coproc peer { NODE_PATH=$dbos/node_modules exec node three.js "$POSTGRES_URL"; }
	started $!
	echo '{"saga":"three","params":{"arg":{}},"steps":[{"id":"a","run":["true"]},
	    {"id":"b","run":["true"]},{"id":"c","run":["true"]}]}' >three.json
	sagarun work -j 4 three.json &
	started $!
	JOBS=20 DBOS_Transact
	JOBS=20 sagarun_sagas
	compare "$JOBS sagas of three commands in 4 slots" "$JOBS" sagas sagarun_sagas DBOS_Transact
	stop_workers
}

# ---- A large store.  The events of the stream "probe" are spread over the whole log.

# fill_store SCHEMA EVENTS: creates a store with that many events, of which 100 are in "probe".
fill_store() {
	local -x EVLOG_STORE="$SHOAL_STORE?store=$1"
	local i
	evlog init
	repeat_line $(($2 / 100 - 1)) "$data" >lines
	for i in $(seq 100); do
		evlog append "order-$i" -q -t Placed <lines
		evlog append probe -q -t Placed <<<"$data"
	done
}

append_to() { evlog -s "$SHOAL_STORE?store=$1" append order-50 -q -t Placed --commit 1 <lines; }
read_from() { for _ in $(seq "$SAMPLES"); do evlog -s "$SHOAL_STORE?store=$1" read probe; done; }
append_to_large() { append_to large; }
append_to_small() { append_to small; }
read_from_large() { read_from large; }
read_from_small() { read_from small; }

case_large() {
	local table='PostgreSQL at scale'
	fill_store large "$LARGE"
	fill_store small 10000
	admin_sql -c checkpoint
	repeat_line $((COMMITS / 4)) "$data" >lines
	compare "appends to $LARGE events" \
	    $((COMMITS / 4)) events append_to_large append_to_small
	compare "reads of one stream among them" \
	    "$SAMPLES" reads read_from_large read_from_small
}

# ---- An open transaction.  It prevents the cleanup of dead rows only in its own database, so a
# second database on the same server serves as the baseline.

append_in() { evlog -s "${POSTGRES_URL%/*}/$1" append order-1 -q -t Placed --commit 1 <lines; }
jobs_in() { SHOAL_STORE=${POSTGRES_URL%/*}/$1 sagarun_work; }
append_beside_transaction() { append_in held; }
append_without_it() { append_in free; }
jobs_beside_transaction() { jobs_in held; }
jobs_without_it() { jobs_in free; }

case_open() {
	local name session rounds=0 end table='PostgreSQL at scale'
	for name in held free; do
		admin_sql -c "create database $name owner shoal"
		evlog init "${POSTGRES_URL%/*}/$name"
		sagarun work -s "${POSTGRES_URL%/*}/$name" -j 4 noop -- true &
		started $!
	done
	exec {session}> >(admin_sql -d held >session)
	echo 'begin isolation level repeatable read; select 1;' >&"$session"
	wait_for 60 test -s session
	repeat_line $((COMMITS / 4)) "$data" >lines
	for ((end = SECONDS + OPEN; SECONDS < end; rounds++)); do
		for name in held free; do append_in "$name" && jobs_in "$name"; done
	done
	echo "after $((rounds * JOBS)) jobs in each database, and $OPEN s with an open transaction"
	compare "appends beside a transaction open for $OPEN s" \
	    $((COMMITS / 4)) events append_beside_transaction append_without_it
	compare "jobs beside that transaction" \
	    "$JOBS" jobs jobs_beside_transaction jobs_without_it
	exec {session}>&-
}

echo "PostgreSQL $(sql -c 'show server_version'), fsync on; medians of $RUNS alternating runs"
for name in $CASES; do "case_$name"; done
