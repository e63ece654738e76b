# Jobs from SQL: the function schedule() and the view jobs.

load ../lib/jobs

setup() { jobs_setup; }
teardown() { jobs_teardown; }

app() { PGOPTIONS="-c search_path=$(postgres_schema)" sql -v VERBOSITY=verbose -c "$1"; }

view_matches_list() {
	diff <(app 'select id, state from jobs' | tr '|' ' ' | sort) \
	    <(sagarun list | awk '{ print $1, $2 }' | sort)
}

# bats test_tags=quick
@test "schedule() submits with a time, a priority and tags, as the command does" {
	app "select schedule('t', '{\"arg\": 1}', 'low'), schedule('t', '{\"arg\": 2}', 'high',
	    run_at => '-infinity', priority => 5), schedule('t', id => 'gpu', tags => '{gpu,big}'),
	    schedule('t', id => 'later', run_at => '2200-01-02 03:04:05.678+01')"
	job_has later '.at == "2200-01-02T02:04:05.678000Z"'
	drain t -- ./note
	did 2 1
	[ "$(ids queued)" = 'gpu later' ]
	submit gpu t --tag gpu --tag big
	sagarun change gpu --priority 7
	sagarun signal gpu go '"\u0000"'
	app "select schedule('t', id => 'gpu', tags => '{big,gpu,big}')"
	[ "$(app "select priority, tags from jobs where id = 'gpu'")" = '7|{big,gpu}' ]
	fails_with 1 EV002 app "select submit('t', id => 'gpu')"
	local argument
	for argument in 'priority => 1001' "tags => '{\"a b\"}'" "tags => '{NULL}'" \
	    "run_at => 'infinity'"; do
		fails_with 1 22023 app "select schedule('t', $argument)"
	done
}

@test "a job with --env has its own tags, and submit() does not take it for a repetition" {
	FOO=1 submit tagged t --env FOO --tag gpu
	FOO=1 submit plain t --env FOO
	[ "$(app 'select tags from jobs order by id' | xargs)" = '{} {gpu}' ]
	[ "$(events tagged SagaSubmitted | jq -c .tags)" = '["gpu"]' ]
	fails_with 1 EV002 app "select submit('t', id => 'plain')"
}

@test "the SQL view jobs shows each job in the same state as sagarun list" {
	submit good t 0
	submit bad t 7
	submit retrying t 75
	exits_with 1 drain -w 0 --delay 1h t -- sh -c 'printf "\0"; exit "$1"' sh 2>/dev/null
	define '{"id":"a","run":"kill -KILL $$","once":true}'
	submit stuck s
	exits_with 3 drain s.json 2>/dev/null
	define '{"id":"a","wait":{"signal":"go"}}'
	submit listening s
	drain --trust-store s.json
	define '{"id":"a","run":"true","undo":"./gate undo"},{"id":"b","run":"false"}'
	submit undoing s
	start_worker --trust-store s.json
	submit running g x
	start_worker g -- ./gate
	await_line undo
	await_line x
	submit queued none
	submit cancelled none
	submit removed none
	sagarun abort cancelled --why test
	evlog rm saga-removed
	view_matches_list
	[ "$(app 'select count(distinct state) from jobs')" -eq 7 ]
	[ "$(app "select name, params, attempts, worker, started_at > submitted_at, ended_at
	    from jobs where id = 'running'")" = "g|{\"arg\": \"x\"}|1|$HOSTNAME:$worker|t|" ]
	sagarun retry - --why test <<<$'bad\nstuck'
	view_matches_list
}

@test "erase_removed_sagas() erases no live saga, permanent deletion or other stream" {
	local stream
	for stream in order saga-live saga-erased saga-removed; do
		evlog -s "$SAGARUN_STORE" append -q $stream -t T -d n=1
	done
	evlog -s "$SAGARUN_STORE" rm -q order
	evlog -s "$SAGARUN_STORE" rm -q saga-removed
	evlog -s "$SAGARUN_STORE" rm -q --hard saga-erased
	evlog -s "$SAGARUN_STORE" append -q newest -t T -d n=1
	erase() {
		sql -c "select events from $(postgres_schema).erase_removed_sagas(
		    '{$1}', '{0}', '{$2}', 1000)"
	}
	[ "$(erase order 0)" -eq 0 ]
	[ "$(erase saga-live 0)" -eq 0 ]
	[ "$(erase saga-erased 1)" -eq 0 ]
	[ "$(erase saga-removed 0)" -eq 1 ]
}
