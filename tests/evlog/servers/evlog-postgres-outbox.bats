# The SQL interface for applications: append(), submit() and the view events.
bats_require_minimum_version 1.5.0

load ../../lib/common
load ../../lib/postgres

setup_file() { postgres_start; }
teardown_file() { postgres_stop; }

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	s=$(postgres_schema)
	EVLOG_STORE=$(postgres_store)
	export EVLOG_STORE SAGARUN_STORE=$EVLOG_STORE STATE_DIRECTORY=$PWD/state
	export SAGARUN_KEYS=$PWD/keys
	evlog init >/dev/null
}

teardown() { stop_started; }

# app [PSQL-OPTION]...: runs the SQL on standard input, and prints errors with their SQLSTATE.
app() { PGOPTIONS="-c search_path=$s" sql -v VERBOSITY=verbose "$@"; }

# fails_with SQLSTATE SQL: checks that the SQL fails with this error code.
fails_with() {
	run -3 app <<<"$2"
	[[ $output == *"ERROR:  $1: "* ]] || { echo "$2: $output"; false; }
}

rows() { app <<<"select string_agg(concat_ws(':', seq, stream, version), ' ') from events"; }

@test "rollbacks and savepoints leave no event and no gap" {
	app <<-'END'
	begin; select append('lost', 'T', '1'); select submit('lost'); rollback;
	begin; select append('a', 'T', '1');
	savepoint p; select append('lost', 'T', '2'); rollback to p;
	savepoint q; select append('a', 'T', '3'); release q;
	commit;
	END
	evlog append a -t T <<<4
	[ "$(rows)" = '1:a:0 2:a:1 3:a:2' ]
	[ "$(evlog read a -o data | xargs)" = '1 3 4' ]
	[ "$(app <<<'select count(*) from outbox')" -eq 0 ]
}

@test "an open transaction delays no writer, and its commit notifies followers" {
	mkfifo input
	app <input >session 3>&- &
	started $!
	exec 4>input
	echo "begin; select append('late', 'T', '1', 'noted');" >&4
	wait_for 60 grep -q noted session
	evlog append a -t T -w 30s <<<1
	app <<<"set lock_timeout = '30s'; select append('b', 'T', '1')"
	[ "$(rows)" = '1:a:0 2:b:0' ]
	evlog tail -f late >followed 3>&- 4>&- &
	started $!
	wait_for 60 eval '[ "$(app <<<"select has_listeners()")" = t ]'
	echo "listen $s; commit;" >&4
	exec 4>&-
	wait_for 60 grep -q '"id":"noted"' followed
	wait_for 60 grep -q 'with payload "log"' session
	[ "$(rows)" = '1:a:0 2:b:0 3:late:0' ]
}

@test "append() in SQL skips a duplicate event, and fails the transaction on a conflict" {
	evlog append a -t T -i one <<<'{"b":1.0,"a":"\u0041"}'
	evlog append a -t T -i nul <<<'"\u0000"'
	app <<-'END'
	create table paid (n int);
	select append('a', 'T', '{"a": "A", "b": 1}', 'one', -1);
	begin; select append('a', 'T', '2', 'two', 1); select append('a', 'T', '2', 'two'); commit;
	END
	[[ $(evlog append a -t T -i two <<<2) == *'"duplicate":true'* ]]
	fails_with EV002 "select append('a', 'T', '3', 'two')"
	fails_with EV002 "select append('a', 'U', '2', 'two')"
	fails_with EV002 "select append('a', 'T', null, 'nul')"
	fails_with EV001 "select append('a', 'T', '3', expect => -1)"
	fails_with EV001 "select append('b', 'T', '3', expect => -2)"
	fails_with EV001 "select append('b', 'T', '3', expect => 0)"
	fails_with EV001 "begin; insert into paid values (1); select append('b', 'T', '1');
	    select append('a', 'T', '3', expect => 1); select 'before commit'; commit"
	[[ $output == *'before commit'*"conflict: stream 'a' is at version 2, expected 1"* ]]
	[ "$(app <<<'select count(*) from paid')" -eq 0 ]
	fails_with 0A000 "begin isolation level repeatable read; select append('b', 'T', '1')"
	[ "$(rows)" = '1:a:0 2:a:1 3:a:2' ]
}

@test "a soft deletion frees the ids of a stream, and a hard deletion is final" {
	app <<<"select append('a', 'T', '1', 'one'), append('b', 'T', '1', 'one')"
	evlog rm a
	evlog rm b --hard
	fails_with EV001 "select append('a', 'T', '1', expect => -2)"
	app <<<"select append('a', 'T', '1', 'one', -1)"
	evlog rm a
	app <<<"select append('a', 'T', '2', 'one', 3)"
	[ "$(evlog read a -o tsv | cut -f3,6)" = $'4\t2' ]
	fails_with EV003 "select append('b', 'T', '1', 'one')"
	[ "$(app <<<'select deletion from events order by seq' | xargs)" = 'soft hard soft' ]
}

@test "names and data are stored as evlog append stores them" {
	local name="é';--\"\\{,}@s\$\$" data
	local values=('{"a":"x, y: \" z\\","b":[1,{"c":null},"\\\" ",""]}' '"\n\t\u0001 😀"'
	    null -1 '{}')
	for data in "${values[@]}"; do
		app -v n="$name" -v d="$data" <<-'END'
		set standard_conforming_strings = off;
		select append(:'n', :'n', :'d');
		END
		evlog append other -t "$name" <<<"$data"
	done
	[ "$(evlog read "$name" -o data)" = "$(printf '%s\n' "${values[@]}")" ]
	[ "$(app <<<'select count(distinct (version, type, attrs, data)) from log')" -eq 5 ]
	app <<<"select append('empty', 'T', null)"
	[ "$(evlog read empty | jq 'has("data")')" = false ]
}

@test "invalid names and oversized data are rejected at once" {
	local text
	for text in null "''" "'a b'" "E'a\\n'" 'chr(127)' "repeat('é', 128)"; do
		fails_with 22023 "begin; select append($text, 'T', '1')"
	done
	for text in "'-a', 'T', '1'" "'\$retain', 'T', '1'" "'a/b', 'T', '1'" "'a*', 'T', '1'" \
	    "'a', 'T T', '1'" "'a', 'T', '1', ''" "'a', 'T', '1', null, -3" \
	    "'a', 'T', to_jsonb(repeat('x', 8388607))" \
	    "'a', 'T', (repeat('[', 65) || repeat(']', 65))::jsonb"; do
		fails_with 22023 "begin; select append($text)"
	done
	app <<-'END'
	select append(repeat('x', 255), 'T', to_jsonb(repeat('x', 8388606)));
	select append('deep', 'T', (repeat('[', 64) || '1' || repeat(']', 64))::jsonb);
	END
	[ "$(evlog read 'x*' -o data | wc -c)" -eq 8388609 ]
	evlog read deep -o data | evlog append copy -t T
}

@test "the events view shows only durable events, with their attributes and binary data" {
	evlog import <<<'{"subject":"a","type":"T","data_base64":"AP8=","color":"dark red"}'
	run -0 app <<<"select attrs->>'color', bytes, data is null from events"
	[ "$output" = 'dark red|\x00ff|t' ]
	[ "$(app <<<"select at = '$(evlog read a | jq -r .time)' from events")" = t ]
	evlog append a -t T -i two <<<2
	# Simulate a writer that died after committing its event, but before recording it as
	# durable.
	app <<<'delete from marks where seq = 2'
	[ "$(rows)" = 1:a:0 ]
	app <<<"select append('a', 'T', '2', 'two')"
	[ "$(rows)" = '1:a:0 2:a:1' ]
}

@test "transactions that write to two stores in opposite orders all commit" {
	local other first pids=()
	other=$(postgres_schema other)
	evlog init -s "$(postgres_store other)"
	for first in "$s $other" "$other $s" "$s $other" "$other $s"; do
		for _ in {1..50}; do
			echo "select ${first% *}.append('a', 'T', '1'),
			    ${first#* }.append('a', 'T', '1');"
		done | app >/dev/null 3>&- &
		pids+=($!)
	done
	seq 50 | evlog append a -t T -q
	for first in "${pids[@]}"; do wait "$first"; done
	[ "$(app <<<'select count(*), max(seq), max(version) from events')" = '250|250|249' ]
}

@test "submit() in SQL writes the same job record as sagarun submit" {
	local text=$'it\'s "$(touch run)" \\ \n\001\037\177 é'
	app -v t="$text" <<<"select submit('echo', jsonb_build_object('arg', :'t', 'Z_', 7), 'sql')"
	sagarun submit -q echo -p Z_=7 -i tool --priority 0 -- "$text"
	[ "$(app <<<"select count(distinct (type, id, attrs, split_part(data, ',\"by\":', 1)))
	    from log")" -eq 1 ]
	sagarun submit -q echo -p Z_=7 -i sql -- "$text"
	app -v t="$text" <<<"select submit('echo',
	    jsonb_build_object('arg', :'t', 'Z_', '7'), 'tool')"
	fails_with EV002 "select submit('echo', '{}', 'tool')"
	[ "$(rows)" = '1:saga-sql:0 2:saga-tool:0' ]
}

@test "sagarun work runs a job that was submitted in SQL exactly once" {
	local text=$'it\'s "$(touch run)" \\' id
	id=$(app -v t="$text" <<<"select submit('echo', jsonb_build_object('arg', :'t'))")
	sagarun work --drain --output echo -- printf '%s\n'
	[ "$(sagarun wait "$id")" = "$text" ]
	app -v t="$text" <<<"select submit('echo', jsonb_build_object('arg', :'t'), '$id')"
	[ "$(app <<<"select count(*) from events where type = 'SagaSubmitted'")" -eq 1 ]
	evlog rm "saga-$id"
	app <<<"select submit('echo', '{\"arg\": 2}', '$id')"
	sagarun work --drain --output echo -- printf '%s\n'
	[ "$(sagarun wait "$id")" = 2 ]
	echo '{"saga":"strict","steps":[{"id":"a","run":["touch","ran"]}]}' >strict.json
	app <<<"select submit('strict', '{\"unknown\": 1}', 'bad')"
	exits_with 1 sagarun work --drain strict.json
	run -1 sagarun wait bad
	[ ! -e ran ]
}

@test "submit rejects invalid names, ids and parameters" {
	local text
	for text in null "'a\"b'" "'-a'" "E'a\\n'" "'a', '[]'" "'a', '{\"a-b\":1}'" \
	    "'a', '{\"a\":null}'" "'a', '{\"a\":[]}'" "'a', '{}', '.a'" \
	    "'a', '{}', repeat('a', 129)" \
	    "'a', jsonb_build_object('a', repeat('x', 65537))" \
	    "'a', (select jsonb_object_agg(n, n) from generate_series(1, 100) n)"; do
		fails_with 22023 "begin; select submit($text)"
	done
}
