# sagarun wait: exit statuses, outputs and progress.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/jobs"

setup() { jobs_setup; }
teardown() { jobs_teardown; }

# start_waiter ARGUMENT...: runs wait in the background, with its output in the files out and err.
start_waiter() {
	sagarun wait -w 120s "$@" >out 2>err 3>&- &
	waiter=$!
	started "$waiter"
}

# Leaves the jobs good, bad, stuck and queued, each in the state that its id suggests.
make_job_in_each_state() {
	submit good t 0
	submit bad t 7
	exits_with 1 drain --output t -- sh -c 'echo "out $1"; exit "$1"' sh
	define '{"id":"a","run":"kill -KILL $$","once":true}'
	submit stuck s
	exits_with 3 drain s.json
	submit queued t 0
}

# bats test_tags=quick
@test "wait - reads the ids from submit, and prints the outputs of the jobs" {
	remove_store
	sagarun submit -q t --lines <<<first >id
	start_worker -j 2 --output t -- echo got
	seq 20 | sagarun submit -q t --lines | cat id - | await - >out
	{ echo first; seq 20; } | sed 's/^/got /' | cmp - out
}

@test "wait exits with the status of the job that has the worst outcome" {
	make_job_in_each_state
	run -0 sagarun wait good
	[ "$output" = 'out 0' ]
	fails_with 1 "'bad' (t 7) failed: step 'command' failed" sagarun wait bad good
	[ "$output" = 'out 0' ]
	fails_with 3 "'stuck' (s) is stuck and needs an operator: step 'a'" sagarun wait stuck bad
	fails_with 4 'unfinished jobs (1 of 3)' sagarun wait -w 0s queued stuck good
	[ "$output" = 'out 0' ]
	fails_with 66 "there is no saga 'nosuch'" sagarun wait -w 0s nosuch queued
	run -4 sagarun wait -q -w 50ms bad stuck queued
	[ -z "$output" ]
	[ "$(ids failed)" = 'bad stuck' ]
	is queued queued
}

@test "--json prints an object for each id, also for unfinished and unknown jobs" {
	make_job_in_each_state
	run -66 --separate-stderr sagarun wait --json -w 0s queued good bad stuck nosuch
	jq -se 'map(.id) == ["queued", "good", "bad", "stuck", "nosuch"] and
	    map(.state) == ["queued", "committed", "undone", "stuck", "missing"] and
	    map(has("output")) == [false, true, false, false, false] and
	    map(has("error")) == [false, false, true, true, false] and
	    (.[1] | .output == "out 0" and .saga == "t" and .params == {arg: "0"} and .worker) and
	    (.[2].error | test("7"))' <<<"$output"
}

@test "outputs appear in the order of the ids, each as soon as the earlier jobs have ended" {
	local id
	for id in a b c; do submit "$id" t "$id"; done
	start_worker -j 3 --output t -- sh -c './gate "$1"; echo "$1"' sh
	start_waiter a b c a
	touch go-c
	await c
	touch go-a
	wait_for 60 test -s out
	[ "$(<out)" = a ]
	touch go-b
	wait "$waiter"
	[ "$(paste -sd ' ' out)" = 'a b c a' ]
}

@test "wait prints a saga's last recorded step output, and nothing if no output was recorded" {
	define '{"id":"a","run":"echo text","output":"text"},
	    {"id":"b","run":["echo","{\"n\":1}"],"output":"json"},{"id":"c","run":"echo lost"}'
	submit a s
	drain s.json
	submit b t
	drain t -- echo lost
	sagarun run s.json -i plain
	run -0 sagarun wait a b plain
	[ "$output" = $'{"n":1}\n{"n":1}' ]
}

@test "without ids, wait waits for all unfinished jobs, but not for other sagas" {
	define '{"id":"w","wait":{"signal":"go"}}'
	run -4 sagarun run s.json -i plain -w 0s
	submit old t
	drain t -- true
	await
	submit a t
	submit b t
	run -4 --separate-stderr sagarun wait -w 0s --json
	[ "$(jq -sc 'map(.id) | sort' <<<"$output")" = '["a","b"]' ]
	start_worker t -- true
	await
	[ "$(ids committed)" = 'a b old' ]
}

@test "wait reports a cancelled job with the reason" {
	submit a t x
	start_waiter a
	sagarun abort a --why 'not needed'
	exits_with 1 wait "$waiter"
	[[ $(<err) == *"'a' (t x) was cancelled: "*'not needed'* ]]
}

@test "wait warns of a missing worker, and continues until a worker has run the job" {
	submit a t
	start_waiter a
	wait_for 60 grep -q "still waiting for 'a': no worker is running for 't'" err
	drain t -- true
	wait "$waiter"
	[ "$(wc -l <err)" -eq 1 ]
}

@test "wait keeps the outcome of a job that is removed before its result is read" {
	submit first t
	drain --output t -- echo ready
	submit a t
	start_waiter first a
	wait_for 60 test -s out
	kill -STOP "$waiter"
	drain t -- true
	evlog rm -q saga-a
	kill -CONT "$waiter"
	wait "$waiter"
	grep -q "'a' was committed, but has been removed" err
}

@test "wait exits with status 66 if the store is missing or is removed" {
	fails_with 66 'no sagas at' sagarun wait -s nosuch a
	submit first t
	drain --output t -- echo ready
	submit a t
	start_waiter first a
	wait_for 60 test -s out
	remove_store
	exits_with 66 wait "$waiter"
	grep -q 'has been removed or replaced' err
}

@test "a damaged journal gives status 74, and the other results are printed" {
	submit a t
	drain --output t -- echo fine
	submit broken t
	append_record broken StepEnded '{}'
	fails_with 74 broken sagarun wait --json broken a
	[ "$(jq -sc 'map(.state)' <<<"$output")" = '["damaged","committed"]' ]
}

@test "wait - accepts CRLF and an empty list, and names a line that is not an id" {
	submit a t
	drain --output t -- echo fine
	[ "$(printf '\xef\xbb\xbfa\r\n\r\n' | sagarun wait - a)" = $'fine\nfine' ]
	fails_with 65 "line 2: 'a b' is not the id of a job" sagarun wait - <<<$'a\na b'
	fails_with 65 'line 1: ' timeout 60 sagarun wait - </dev/zero
	submit b t
	run -0 --separate-stderr sagarun wait -w 60s - </dev/null
	[[ $stderr == *'nothing to wait for'* ]]
	run -0 sagarun wait -q -w 60s - </dev/null
	[ -z "$output" ]
}

@test "-w also limits the wait for the list of ids" {
	mkfifo input
	fails_with 4 'the list of ids has not ended' timeout 60 sagarun wait -w 50ms - <>input
}

@test "wait explains each mistake in its command line" {
	usage_errors wait <<-'END'
	a/b | 'a/b' is not a valid id
	-w soon a | soon
	--nosuch | --nosuch
	END
}

@test "wait shows its progress on a terminal, and not in a file" {
	needs_terminal
	local id terminal
	for id in good bad slow last; do submit "$id" t "$id"; done
	start_waiter -q good bad slow last
	script -qefc 'sagarun wait -q -w 120s good bad slow last' seen </dev/null >/dev/null 3>&- &
	terminal=$!
	started "$terminal"
	wait_for 60 grep -qs '0 of 4 jobs, 0%' seen
	touch go-good
	start_worker t -- sh -c '[ "$1" != bad ] && ./gate "$1"' sh
	wait_for 60 grep -q '2 of 4 jobs, 50%' seen
	touch go
	exits_with 1 wait "$terminal"
	[[ $(<seen) == *$'%\r\e[K\n'* ]]
	exits_with 1 wait "$waiter"
	[[ ! -s out && ! -s err ]]
}

@test "wait without ids fails for an earlier failure until it is cleared" {
	submit cancelled t
	sagarun abort cancelled --why test
	run -0 sagarun wait
	[ -z "$output" ]
	submit bad t 1 --tag gpu
	submit good u
	exits_with 1 drain --tag gpu t -- false
	drain u -- true
	fails_with 1 "'bad' (t 1) failed" sagarun wait
	fails_with 1 "'bad' (t 1) failed" sagarun wait --name t
	fails_with 1 "'bad' (t 1) failed" sagarun wait --tag gpu
	run -1 sagarun wait -q
	[ -z "$output" ]
	sagarun wait --name u
	sagarun wait --tag eu
	sagarun abort --failed t --why test
	sagarun wait
	run -1 sagarun wait bad
}

@test "wait fails for a failed job that has been removed, until the failure is cleared" {
	submit bad t
	submit good u
	exits_with 1 drain t -- false
	drain u -- true
	sagarun gc --older 0
	fails_with 1 "1 removed job of 't' had failed" sagarun wait
	fails_with 1 'sagarun abort --failed t' sagarun wait --name t
	sagarun wait --name u
	sagarun abort --failed t --why test
	sagarun wait
}

@test "wait in a job fails for a child that has failed before the wait began" {
	submit other c 1
	start_worker -j 2 c -- sh -c 'exit "$1"' sh
	exits_with 1 await other
	submit good p 0
	submit bad p 1
	exits_with 1 drain p -- sh -c \
	    'sagarun submit -q c "$1" -i "$SAGA_ID-c" --wait; sagarun wait' sh
	is good committed
	is bad undone
}
