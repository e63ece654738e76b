# Tests monitoring and controlling many jobs: queues, selections, pause, change, and signals for
# queued jobs.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/jobs"

setup() { jobs_setup; }
teardown() { jobs_teardown; }

selected() { sagarun list "$@" | cut -d ' ' -f 1 | sort | paste -sd ' '; }
queue_has() { sagarun queues --json | jq -se "map(select(.name == \"$1\"))[0] | $2" >/dev/null; }
has_lines() { [ "$(wc -l <did)" -ge "$1" ]; }

# Creates three jobs: `good` has committed and `bad` has failed in the queue t, and `stuck` is stuck
# in the queue s.
make_ended_jobs() {
	submit good t 0
	submit bad t 7
	exits_with 1 drain t -- sh -c 'exit "$1"' sh 2>/dev/null
	define '{"id":"a","run":"[ -e go ] || kill -KILL $$","once":true}'
	submit stuck s
	exits_with 3 drain s.json 2>/dev/null
}

# bats test_tags=quick
@test "queues counts the jobs and workers of each name" {
	make_ended_jobs
	submit now t 1 --tag gpu
	submit later t 1 --in 1h
	submit busy g x
	start_worker g -- ./gate
	await_line x
	queue_has t '[.queued, .running, .waiting, .failed, .workers] == [2, 0, 0, 1, []]'
	queue_has t ".due_since == $(sagarun list now --json | jq .since) and .per_minute == 0.4"
	queue_has s '.failed == 1 and .due_since == null'
	queue_has g ".running == 1 and .workers == [\"$HOSTNAME:$worker\"] and .paused == false"
	run -0 sagarun queues
	[[ ${lines[0]} == NAME*QUEUED*WORKERS && ${#lines[@]} -eq 4 ]]
	[[ ${lines[3]} =~ ^t\ +2\ +0\ +0\ +1\ +[0-9]+[sm]\ +0.4\ +0$ ]]
	sagarun gc --older 0
	queue_has t '.failed == 1'
	touch go
}

@test "queues -f prints updated counts when another job is submitted" {
	submit a t
	sagarun queues -f --json >seen 3>&- &
	started $!
	wait_for 60 grep -q '"queued":1' seen
	submit b t
	wait_for 60 grep -q '"queued":2' seen
}

@test "list selects by name, state, tag and ids" {
	make_ended_jobs
	submit one t 1 --tag gpu --tag eu
	submit two u 1 --tag gpu
	[ "$(selected --name t)" = 'bad good one' ]
	[ "$(selected --name t --state failed)" = bad ]
	[ "$(selected --tag gpu)" = 'one two' ]
	[ "$(selected --tag gpu --tag eu)" = one ]
	[ "$(printf '%s\n' two good two | selected -)" = 'good two' ]
	[ "$(selected --state queued good two)" = two ]
	[ -z "$(selected - </dev/null)" ]
	sagarun list bad --json | jq -e .failed
	fails_with 66 "there is no saga 'nothing'" sagarun list one nothing
	[[ $output == one* ]]
}

@test "wait selects the unfinished jobs of a name or tag" {
	submit a t a
	submit b t b --tag gpu
	submit c u c
	drain --output t -- echo
	run -4 sagarun wait -q -w 0 --name t
	drain --output --tag gpu t -- echo
	sagarun wait -w 60s --name t
	[ "$(sagarun wait -w 60s --state committed --tag gpu)" = b ]
	run -4 sagarun wait -q -w 0 --state queued
	run -64 sagarun wait --state queue
	fails_with 66 'has never had a worker' sagarun wait --name typo
}

@test "abort cancels a selection of jobs, and never undoes a job that has succeeded" {
	make_ended_jobs
	seq 600 | sagarun submit -q g --lines >ids
	submit other u
	start_worker g -- ./gate
	await_line 1
	sagarun abort --name g --why test
	run -1 sagarun wait -q -w 60s - <ids
	[ "$(sagarun list --name g --state undone | wc -l)" -eq 600 ]
	[[ $(sagarun log "$(tail -n 1 ids)") == *'rolling back: test; by '* ]]
	queue_has g '.failed == 0'
	[ "$(selected --state queued)" = other ]
	fails_with 1 'no job was cancelled' sagarun abort --name g --why test
	fails_with 1 "'good': it has already succeeded" sagarun abort - --why test <<<$'good\nother'
	[ "$(selected --state committed)" = good ]
	[ -z "$(selected --state queued)" ]
	run -64 sagarun abort --why test
	sagarun abort other "$(tail -n 1 ids)" --why again
	fails_with 1 "'bad': the saga has already ended" sagarun abort other bad --why test
}

@test "aborting 700 jobs while a worker runs them leaves no job unfinished and runs no job twice" {
	seq 700 | sagarun submit -q t --lines >ids
	touch did
	start_worker -j 2 t -- ./note
	wait_for 60 has_lines 1
	run sagarun abort - --why test <ids
	[ "$status" -le 1 ]
	run sagarun wait -q -w 120s - <ids
	[ "$status" -le 1 ]
	sagarun list --json | jq -se 'length == 700 and all(.state | test("committed|undone"))'
	[ -z "$(sort did | uniq -d)" ]
}

@test "abort --state queued interrupts no job that a worker has begun in the meantime" {
	seq 700 | sagarun submit -q t --lines >ids
	touch did
	start_worker -j 2 t -- ./note
	wait_for 60 has_lines 1
	run sagarun abort --state queued --why test
	[ "$status" -le 1 ]
	run sagarun wait -q -w 120s - <ids
	sagarun list --state undone --json | jq -se 'all(.worker == null)'
}

@test "a job keeps its place in the submission order after sagarun change" {
	submit older t x
	submit last final
	sagarun change older --priority 5
	drain final -- sh -c 'sagarun wait -q -w 0; echo $? >status'
	[ "$(<status)" -eq 4 ]
}

@test "a child job whose priority was changed stays queued when its parent job is aborted" {
	define '{"id":"a","run":"sagarun submit -q t -i child"},{"id":"b","run":"./gate b"}'
	submit parent s
	start_worker s.json
	await_line b
	sagarun change child --priority 1
	sagarun abort parent --why test
	run -1 sagarun wait -q -w 60s parent
	[ "$(selected --state queued)" = child ]
}

@test "retry repeats the failed and stuck jobs of a selection" {
	make_ended_jobs
	submit cancelled t 0
	sagarun abort cancelled --why test
	touch go
	run -0 sagarun retry --state failed --why test
	[ -z "$output" ]
	[ "$(selected --state queued)" = bad ]
	drain s.json
	drain t -- true
	[ "$(selected --state committed)" = 'bad good stuck' ]
	fails_with 1 'no job was retried' sagarun retry --name t --why test
	fails_with 1 'it has not failed' sagarun retry good --why test
	sagarun retry - --why test <<<cancelled
	[ "$(selected --state queued)" = cancelled ]
}

# bats test_tags=quick
@test "pause holds the jobs of one name on all workers, and running jobs finish" {
	define '{"id":"a","run":"echo s >>did"}'
	echo '{"saga":"g","params":{"arg":{}},
	    "steps":[{"id":"a","run":["./gate","${params.arg}"]}]}' >g.json
	submit a g a
	start_worker s.json g.json
	await_line a
	sagarun pause g
	submit b g b
	submit other s
	touch go
	await a other
	drain g.json
	[ "$(selected --state queued)" = b ]
	queue_has g .paused
	[[ $(sagarun status b) == *"'g' is paused; run 'sagarun continue g'"* ]]
	sagarun 'continue' g
	await b
	[[ $(sagarun continue g 2>&1) == *"'g' is not paused" ]]
	fails_with 66 'is not paused' sagarun 'continue' typo
	[[ $(sagarun pause typo 2>&1) == *"no worker for 'typo' has been started"* ]]
}

# bats test_tags=quick
@test "change sets the priority or time of queued jobs, which keep their order" {
	local id
	for id in a b c d; do submit "$id" t "$id"; done
	submit e t e --in 1h --tag gpu
	sagarun log -f c >followed 3>&- &
	local follower=$!
	started $follower
	wait_for 60 test -s followed
	sagarun change c --priority 5
	sagarun change a --priority 0
	sagarun change b --in 1h
	sagarun change --tag gpu --in 0
	job_has e '.tags == ["gpu"] and .params.arg == "e"'
	submit c t c
	drain --tag gpu t -- ./note
	[ "$(paste -sd ' ' did)" = 'c a d e' ]
	wait $follower
	fails_with 1 "'a' is committed; only a queued job" sagarun change a b --priority 1
	job_has b '.priority == 1 and .at != null'
	run -64 sagarun change b
}

@test "a signal that is sent to a queued job is delivered when the job waits for it" {
	define '{"id":"w","wait":{"signal":"paid"}},
	    {"id":"a","run":"jq .steps.w.output.n $SAGA_CONTEXT >>did"}'
	submit one s
	submit two s
	sagarun wait -q -w 120s one 3>&- &
	local waiter=$!
	started $waiter
	sagarun signal two paid '{"n":2}'
	sagarun signal one typo
	run -65 sagarun signal one paid "$(printf '[%.0s' {1..63})$(printf ']%.0s' {1..63})"
	sagarun signal one paid '{"n":1}'
	[[ $(sagarun status one) == *'kept signal: "paid"'* ]]
	run -0 drain s.json
	[[ $output == *'dropping the signal "typo"'* ]]
	[ "$(paste -sd ' ' did)" = '1 2' ]
	wait $waiter
	sagarun submit -q --again -i one
	drain s.json
	[ "$(selected --state waiting)" = one ]
}

@test "sagarun change does not reset the waiting time of a job that stays due" {
	local since
	submit a t
	since=$(sagarun queues --json | jq .due_since)
	sagarun change a --priority 5
	sagarun change a --in 0
	sagarun signal a go
	queue_has t ".due_since == $since"
	job_has a ".no_worker_since == $since"
	sagarun change a --in 1h
	sagarun change a --at @1
	queue_has t ".due_since > $since"
}

@test "a repeated --state selects each of the states, and a repeated --name is refused" {
	submit a t
	usage_errors abort <<<'--name t --name u --why test | only one value'
	[ "$(selected --state queued --state stuck)" = a ]
	[ "$(selected --state stuck --state due)" = a ]
	[ -z "$(selected --state stuck --state committed)" ]
}

@test "--delay sets the pause before a retry" {
	submit a t
	drain -w 0 --delay 1h t -- sh -c 'exit 75' 2>/dev/null
	sagarun log a --json | jq -se '.[1].data.definition.steps[0].retry.delay == "3600000ms"'
	queue_has t '.waiting == 1 and .due_since == null'
	sagarun retry --name t --why now
	drain t -- true
	await a
}

@test "verbs that only read accept a unique prefix of a generated id" {
	local one two
	read -r one two < <(seq 2 | sagarun submit -q t --lines | paste -s)
	[[ $(sagarun status "${one:0:35}") == "t $one: queued"* ]]
	[ "$(selected "${two:0:30}")" = "$two" ]
	sagarun log "${one:0:30}"
	sagarun graph "${one:0:30}"
	run -4 sagarun wait -q -w 0 "${one:0:30}"
	[ "${one:0:8}" != "${two:0:8}" ] || fails_with 66 '2 ids begin' sagarun status "${one:0:8}"
	fails_with 66 'there is no saga' sagarun status "${one:0:7}"
	fails_with 66 'there is no saga' sagarun abort "${one:0:30}" --why test
}

@test "on a terminal, list fits 80 columns and shows when a job is due" {
	needs_terminal
	sagarun submit -q thumbnail "/srv/photos/$(printf %060d 0).jpg" --in 150m
	run -0 on_terminal 'stty cols 80; sagarun list'
	[[ ${#lines[@]} -eq 2 && ${lines[1]} == queued*'in 2h'*'thumbnail '*...*0.jpg ]]
	[ "${#lines[1]}" -le 81 ]
}

@test "log --output -f reports that the job it follows is stuck" {
	make_ended_jobs
	sagarun log stuck --output -f >/dev/null 2>errors 3>&- &
	started $!
	wait_for 60 grep -q "'stuck' is stuck" errors
}

@test "Ctrl-C on submit --lines --wait leaves the jobs in the queue" {
	needs_terminal
	mkfifo keys lines
	exec 8<>lines
	env --default-signal=INT script -qefc 'exec sagarun submit t --lines --wait <lines' seen \
	    <>keys >/dev/null 3>&- &
	started $!
	printf '1\n2\nincomplete' >&8
	wait_for 60 queue_has t '.queued == 2'
	printf '\3' >keys
	exits_with 130 wait $!
	queue_has t '.queued == 2'
}

@test "abort --state due cancels the jobs that are due, but not delayed jobs" {
	submit now t now
	submit later t later --in 30d
	[ "$(selected --state queued)" = 'later now' ]
	sagarun abort --name t --state due --why backlog
	[ "$(selected --state queued)" = later ]
	sagarun abort later --why mistake
	printf '%s\n' now later | sagarun retry - --why restore
	drain t -- ./note
	[ "$(<did)" = now ]
	is later queued
}

@test "change writes many jobs in each commit" {
	seq 600 | sagarun submit -q t --lines >/dev/null
	sagarun change --name t --priority 3
	# The records of one commit have the same time.
	sagarun list --json |
	    jq -se 'length == 600 and all(.priority == 3) and (map(.since) | unique | length) <= 3'
}

@test "change keeps the new idempotency keys of a retried job" {
	define '{"id":"a","run":"echo $SAGA_KEY >did","undo":"true"}, {"id":"b","run":"false"}'
	submit one s
	exits_with 1 drain s.json
	sagarun retry one --why test
	sagarun change --name s --priority 3
	exits_with 1 drain s.json
	[[ $(<did) == *:2 ]]
}

@test "concurrent changes of the same jobs both take effect" {
	seq 300 | sagarun submit -q t --lines >/dev/null
	sagarun change --name t --priority 3 3>&- &
	started $!
	sagarun change --name t --in 1d
	wait $!
	sagarun list --json | jq -se 'length == 300 and all(.priority == 3)'
	[ -z "$(selected --state due)" ]
}

@test "a job that is queued again keeps its unused signals" {
	define '{"id":"v","wait":{"signal":"ok"}}, {"id":"r","run":"test -e up"},
	    {"id":"w","wait":{"signal":"paid"}},
	    {"id":"a","run":"jq .steps.w.output $SAGA_CONTEXT >>did"}'
	submit early s
	sagarun signal early paid 1
	sagarun abort early --why mistake
	sagarun retry early --why restore
	submit late s
	submit deep s
	drain s.json
	sagarun signal late paid 2
	sagarun signal deep paid "$(printf '[%.0s' {1..63})$(printf ']%.0s' {1..63})"
	for id in early late deep; do sagarun signal $id ok; done
	exits_with 1 drain s.json
	touch up
	run -0 sagarun submit --failed
	[[ $output == *"'deep': dropping its signals"* ]]
	drain s.json
	[ ! -e did ]
	for id in early late deep; do sagarun signal $id ok; done
	drain s.json
	[ "$(sort did | paste -sd ' ')" = '1 2' ]
	is deep waiting
}

@test "a job that is resubmitted with different parameters does not keep its earlier signals" {
	submit a t v1
	sagarun signal a approved
	sagarun abort a --why mistake
	submit a t v2 --again
	[[ $(sagarun status a) != *approved* ]]
}

@test "list marks a running job as stalled after 36 hours, unless its timeout is longer" {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers want to be loaded first'
	[[ $SAGARUN_STORE != postgresql:* ]] || skip "by design: the server's clock applies"
	needs faketime
	stalled_at() { faketime -f "$1" sagarun list --json | jq -r 'select(.stalled_since).id'; }
	submit hung g hung
	submit long h long
	start_worker -j 2 g -- ./gate
	start_worker --timeout 5d h -- ./gate
	await_line hung
	await_line long
	[ -z "$(stalled_at +30h)" ]
	[ "$(stalled_at +2d)" = hung ]
	touch go
}

@test "submit warns that the job's queue is paused, unless it has -q" {
	define '{"id":"w","wait":{"signal":"go"}}'
	drain s.json
	sagarun pause s
	[ "$(sagarun submit s -q -i d 2>&1)" = d ]
	[[ $(sagarun submit s 2>&1) == *'sagarun continue s'* ]]
}

@test "retry --state skips a saga that is not a job, and reports that it must be retried by id" {
	define '{"id":"a","run":"kill -KILL $$","once":true}'
	run -3 sagarun run s.json -i x
	fails_with 1 'only by its id' sagarun retry --state stuck --why test
	sagarun retry x --why test
}

@test "log shows why an attempt failed, and whether it is retried" {
	submit slow g x
	exits_with 1 drain --timeout 100ms --retry 1 g -- ./gate
	sagarun log slow | grep "step 'command' timed out (outcome unknown)" | grep -v retried
	define '{"id":"a","run":"true","undo":{"run":"exit 7","retry":{"max":8,"delay":"1h"}}},
	    {"id":"b","run":"false"}'
	run -4 sagarun run s.json -i x -w 0
	sagarun log x | grep "undo of 'a' failed with status 7, and will be retried"
}

@test "on a terminal, wait reports a failed command in one line" {
	needs_terminal
	make_ended_jobs
	run on_terminal 'sagarun wait bad'
	[[ ${#lines[@]} -eq 1 && $output == *"'bad' (t 7) failed: "*'status 7'* ]]
	submit a t
	sagarun abort a --why mistake
	[[ $(on_terminal 'sagarun wait a') == *'was cancelled: '*'mistake; by '* ]]
}
