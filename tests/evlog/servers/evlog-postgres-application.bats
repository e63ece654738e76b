# The outbox does not harm an application that uses publications, deferred constraints, the replica
# mode or restores without grants.
bats_require_minimum_version 1.5.0

load ../../lib/common
load ../../lib/postgres

setup_file() { postgres_start wal_level=logical; }
teardown_file() { postgres_stop; }

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	s=$(postgres_schema)
	EVLOG_STORE=$(postgres_store)
	export EVLOG_STORE SAGARUN_STORE=$EVLOG_STORE STATE_DIRECTORY=$PWD/state
	export SAGARUN_KEYS=$PWD/keys
	evlog init >/dev/null
}

teardown() {
	stop_started
	admin_sql -c 'drop publication if exists cdc' 2>/dev/null
}

app() { PGOPTIONS="-c search_path=$s" sql -v VERBOSITY=verbose; }
rows() { app <<<"select string_agg(concat_ws(':', stream, version, data), ' ' order by seq)
    from events"; }

@test "writes still succeed if the database publishes all tables for logical replication" {
	ratelimit -s "$EVLOG_STORE" -N api 1/s -- true
	echo '{upsert: "last", key: {id: .subject}}' >last.jq
	echo 'create table last (id text primary key)' >last.sql
	evlog append old -t T -q <<<1
	evlog project last -j last.jq --schema last.sql --into "$EVLOG_STORE"
	run -0 sql -c "select relname from pg_class c
	    where relnamespace = '$s'::regnamespace and relkind = 'r' and relpersistence = 'p'
	    and relreplident <> 'f'
	    and not exists (select from pg_index where indrelid = c.oid and indisprimary)"
	[ -z "$output" ]
	admin_sql -c 'create publication cdc for all tables'
	evlog append old -t T -q <<<2
	# Find a random seed with which the next call of mark() deletes old rows of the table marks.
	app <<-'END'
	select seed from (select n / 1e5 as seed from generate_series(1, 100000) n) seeds,
	    lateral (select setseed(seed::float) offset 0) s where random() < 0.001 limit 1 \gset
	select setseed(:seed), mark();
	call lock_raise_floor(7);
	END
	[ "$(app <<<'select min(seq) from marks')" -eq 2 ]
	evlog rm old
	evlog cursor rm last
	evlog compact
	[ "$(app <<<'select removed from store')" -eq 2 ]
}

is_waiting() {
	[ "$(sql -c 'select count(*) from pg_locks where not granted')" -eq 1 ]
}

# commits_beside_locked_row SQL: runs SQL whose commit waits in a deferred check for a locked row.
# Checks that evlog and the transaction that holds the row lock can append meanwhile.
commits_beside_locked_row() {
	app <<-'END'
	create table account (id int primary key);
	insert into account values (1);
	create table line (account int references account deferrable initially deferred);
	END
	mkfifo input
	app <input >session 3>&- &
	local locker=$!
	started $locker
	exec 4>input
	echo "begin; select 'locked' from account for update;" >&4
	wait_for 60 grep -q locked session
	app <<<"$1" 3>&- 4>&- &
	local waiter=$!
	started $waiter
	wait_for 60 is_waiting
	evlog append o -t T -w 20s <<<1
	echo "select append('o', 'T', '2'); commit;" >&4
	exec 4>&-
	wait $locker
	wait $waiter
}

@test "a deferred foreign key is checked before the log is locked" {
	commits_beside_locked_row "begin; select append('o', 'T', '3');
	    insert into line values (1); commit"
	[ "$(rows)" = 'o:0:1 o:1:2 o:2:3' ]
}

@test "chained deferred triggers run before the log is locked, also with two stores" {
	evlog init -s "$(postgres_store other)"
	app <<-'END'
	create table step (n int);
	create function next_step() returns trigger language plpgsql as $$
	begin
	  if new.n > 0 then
	    insert into step values (new.n - 1);
	  else
	    insert into line values (1);
	    perform append('o', 'T', '4');
	  end if;
	  return null;
	end $$;
	create constraint trigger next_step after insert on step
	  deferrable initially deferred for each row execute function next_step();
	END
	commits_beside_locked_row "begin; select append('o', 'T', '3'),
	    ${s}_other.append('o', 'T', '5'); insert into step values (6); commit"
	[ "$(rows)" = 'o:0:1 o:1:2 o:2:3 o:3:4' ]
	[ "$(evlog read o -o data -s "$(postgres_store other)")" = 5 ]
}

@test "the SQL function append writes events when session_replication_role is replica" {
	admin_sql -c 'set session_replication_role = replica' -c "select $s.append('a', 'T', '1')"
	[ "$(rows)" = a:0:1 ]
}

@test "all events that one SQL transaction appends are stored in order" {
	app <<<"select append('s' || n % 3, 'T', to_jsonb(n), expect => n / 3 - 1),
	    submit('job', id => 'j' || n) from generate_series(0, 299) n" >/dev/null
	[ "$(app <<<'select count(*) from marks')" -eq 1 ]
	[ "$(evlog read s1 -o data)" = "$(seq 1 3 299)" ]
	[ "$(app <<<'select count(*), max(seq) from events')" = '600|600' ]
	evlog verify
}

@test "version and id checks take earlier events of the same transaction into account" {
	run -3 app <<<"select append('a', 'T', '1'), append('a', 'T', '2', expect => -1)"
	[[ $output == *'EV001'*'is at version 0, expected none'* ]]
	run -3 app <<<"select append('a', 'T', '1', 'id'), append('a', 'T', '2', 'id')"
	[[ $output == *EV002* ]]
	run -3 app <<<"select submit('one', id => 'id'), submit('two', id => 'id')"
	[[ $output == *EV002* ]]
	app <<<"select append('a', 'T', '1'), append('a', 'T', '2', expect => -2)"
	evlog rm a
	app <<<"select append('a', 'T', '3', expect => -1), append('a', 'T', '4', expect => 3)"
	[ "$(evlog read a -o data | xargs)" = '3 4' ]
	app <<<"select submit('one', id => 'id'), submit('one', id => 'id')"
	[ "$(app <<<"select count(*) from events where stream = 'saga-id'")" -eq 1 ]
}

@test "after a restore without grants, PUBLIC cannot write to the log" {
	evlog append a -t T -q <<<1
	"$POSTGRES_BIN/pg_dump" -Fc -n "$s" -f dump "$POSTGRES_URL"
	sql -c "drop schema $s cascade" 2>/dev/null
	"$POSTGRES_BIN/pg_restore" --no-acl --no-owner -1 -d "$POSTGRES_URL" dump
	[ "$(sql -c "select count(*) from pg_proc
	    where prosecdef and has_function_privilege('public', oid, 'execute')")" -eq 0 ]
	admin_sql -c 'create role reader login' -c "grant usage on schema $s to reader" \
	    -c "grant select on all tables in schema $s to reader"
	run -77 evlog rm --hard a -s "${EVLOG_STORE/shoal@/reader@}"
	app <<<"select append('a', 'T', '2')"
	[ "$(rows)" = 'a:0:1 a:1:2' ]
}
