# Tests the verbs of sagarun(1) for suspended and stuck sagas, operator decisions, and many sagas.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/sagarun"

setup() { sagarun_setup; }
teardown() { sagarun_teardown; }

# Keys of a step that succeeds at its second attempt.  The delay of an hour prevents an automatic
# retry during the test.
twice='"retry":{"delay":"1h"},"run":"echo a >>did; [ $SAGA_ATTEMPT = 2 ] || exit 75"'

more_than_one_b() { [ "$(grep -cx b did)" -gt 1 ]; }

# --- suspend, resume, attach ---

# bats test_tags=quick
@test "TERM is forwarded to the step and suspends the saga with status 4; resume continues it" {
	define "$(step a),{\"id\":\"b\",${waiting/:\"/:\"trap \'echo term >>did; exit 1\' TERM; }}"
	begin one
	kill "$runner"
	exits_with 4 wait "$runner"
	grep -q "'one' is suspended; continue it with 'sagarun resume one'" one.err
	did a b term
	is one waiting
	touch go
	sagarun resume one
	did a b term b b.
}

# bats test_tags=quick
@test "when sagarun is killed its step keeps running, and resume waits for it" {
	define "$(step a),{\"id\":\"b\",$waiting},$(step c)"
	begin one
	kill -9 "$runner"
	sagarun resume one 3>&- &
	wait_for 60 pgrep -P "$!" -x shoal-wait
	touch go
	wait "$!"
	did a b b. c
	[ "$(events one StepStarted | wc -l)" = 3 ]
}

@test "TERM does not reach a step that another sagarun has started" {
	define "{\"id\":\"b\",$waiting}"
	begin one
	kill -9 "$runner"
	sagarun resume one 3>&- &
	wait_for 60 pgrep -P "$!" -x shoal-wait
	kill "$!"
	exits_with 4 wait "$!"
	touch go
	sagarun resume one
	did b b.
}

@test "when a watcher is killed, its command is stopped and the step runs again" {
	define "{\"id\":\"b\",$waiting}"
	begin one
	pkill -9 -x shoal-step -P "$runner"
	wait_for 60 more_than_one_b
	touch go
	wait "$runner"
	did b b b.
}

@test "when a watcher is killed, its command gets time to exit before it runs again" {
	cat >b <<-'END'
	exec 2>/dev/null # the reader of stderr gets killed
	echo b >>did
	[ ! -e again ] || exit 0
	trap 'echo asked >>did; sleep 0.5; echo ended >>did; exit 1' TERM
	touch again
	until [ -e stop ]; do sleep 0.01; done
	END
	define '{"id":"b","run":"exec sh b","retry":{"delay":0}}'
	begin one
	wait_for 60 test -e again
	pkill -9 -x shoal-step -P "$runner"
	wait "$runner"
	did b asked ended b
}

@test "resume waits for a step's command that outlived all of its supervising processes" {
	local watcher guard
	define "{\"id\":\"b\",$waiting}"
	begin one
	watcher=$(pgrep -x shoal-step -P "$runner")
	guard=$(pgrep -x shoal-guard -P "$watcher")
	# Stop all three processes first, or a survivor could end the command between two kills.
	kill -STOP "$runner" "$watcher" "$guard"
	kill -9 "$guard" "$watcher" "$runner"
	sagarun resume one 3>&- &
	wait_for 60 pgrep -P "$!" -x shoal-wait
	touch go
	wait "$!"
	did b b. b b.
}

@test "many concurrent runners commit all their sagas and run each step once" {
	define "$(step a),$(step b),$(step c)"
	seq "$(rounds 40)" | xargs -P 8 -I{} sagarun run s.json -i many-{}
	[ "$(sagarun list --state committed | wc -l)" = "$(rounds 40)" ]
	[ "$(sort did | uniq -c | awk '{ print $1 }' | sort -u)" = "$(rounds 40)" ]
}

@test "a saga has one runner at a time; a second runner exits with status 75" {
	define "{\"id\":\"b\",$waiting}"
	begin one
	run -75 --separate-stderr sagarun resume one
	[ "$stderr" = "sagarun: another sagarun process is running 'one'" ]
	touch go
	wait "$runner"
	run -0 sagarun resume one
}

@test "run exits with status 4 instead of waiting longer than -w for a retry" {
	define "{\"id\":\"a\",$twice}"
	run -4 --separate-stderr sagarun run s.json -i one
	[[ $stderr == *"'one' is waiting"* ]]
	is one waiting
	run -4 sagarun resume one -w 10m -q
	[ -z "$output" ]
	sagarun resume --due
	did a
	sagarun retry one a --why "it is up again"
	sagarun resume --due
	did a a
	is one committed
}

# --- waiting and choosing ---

@test "a step waits for a signal, whose data is available to later steps" {
	define "$(step a)"',{"id":"ok","wait":{"signal":"approved"}},
	    {"id":"b","run":["sh","-c","echo $1 >>did","sh","${steps.ok.output.by}"]}'
	sed -i 's/{"signal":"approved"}/&,"output":"json"/' s.json
	run -4 sagarun run s.json -i one -w 0
	step_is one ok waits
	run -0 sagarun resume --due
	did a
	run -66 --separate-stderr sagarun signal one approve
	[ "$stderr" = "sagarun: no step waits for \"approve\"; step 'ok' waits for \"approved\"" ]
	run -64 sagarun signal one approved '{'
	sagarun signal one approved '{"by": "ann"}'
	sagarun resume --due
	did a ann
	run -1 sagarun signal one approved
}

@test "a signal that is sent early is kept until a step waits for it" {
	define "{\"id\":\"b\",$waiting},{\"id\":\"ok\",\"wait\":{\"signal\":\"go\"}},$(step c)"
	begin one
	sagarun signal one go
	touch go
	wait "$runner"
	did b b. c
	define "$(step a)"',{"id":"ok","wait":{"signal":"go"},"timeout":"10ms"}'
	run -1 sagarun run s.json -i two
	step_is two ok failed
}

@test "run, status and list show the command that sends the signal that a saga waits for" {
	define '{"id":"ok","wait":{"signal":"go"}},{"id":"w","wait":{"for":"100ms"}}' \
	    '"on":{"waiting":"echo $SAGA_ID $SAGA_SIGNAL >>did"}'
	run -4 --separate-stderr sagarun run s.json -i one -w 0
	[ "${stderr_lines[-1]}" = \
	    "sagarun: 'one' is waiting for the signal 'go': sagarun signal one go" ]
	sagarun status one | grep -q '^ok .* sagarun signal one go$'
	[ "$(sagarun status one --json | jq -r 'select(.step == "ok").signal')" = go ]
	[ "$(sagarun list --json | jq -r .signal)" = go ]
	sagarun list | grep -q '  sagarun signal one go$'
	run -4 sagarun resume one -w 200ms -q
	did one go
	sagarun signal one go
	sagarun resume one
	[ "$(sagarun list --json | jq -r .signal)" = null ]
	did one go
}

@test "sagarun signal fails if the step's wait for that signal has already timed out" {
	scenario() {
		define '{"id":"ok","wait":{"signal":"go"},"timeout":"'"$limit"'"},
		    {"id":"b","run":"echo b >>did"}'
		run sagarun run s.json -i "$limit" -w 0
	}
	# Status 1 means that the wait timed out before the runner exited, so try a longer timeout.
	runner_left_in_time() { [ "$status" -ne 1 ]; }
	with_enough_time 100 scenario runner_left_in_time
	[ "$status" -eq 4 ]
	late() { [ "$(date +%s%3N)" -gt $((from + limit_ms + 400)) ]; }
	from=$(date +%s%3N)
	wait_for 60 late
	run -1 --separate-stderr sagarun signal "$limit" go
	[[ $stderr == 'sagarun: too late: the wait for the signal "go" has timed out' ]]
	run -1 sagarun resume "$limit"
	[ ! -e did ]
}

@test "a signal after the saga's timeout is too late, unless the pivot has succeeded" {
	local wait='{"id":"w","wait":{"signal":"go"}},{"id":"b","run":"echo b >>did"}'
	# Succeeds once both sagas have waited for longer than their timeout.
	have_timed_out() { [ $(($(date +%s) - begun)) -gt "$1" ]; }
	begin_both() {
		id=$1
		define "$wait" "\"timeout\":\"$1s\""
		sagarun run s.json -i "plain$id" -w 0 || [ $? -eq 4 ] || return
		define '{"id":"p","run":"true","pivot":true},'"$wait" "\"timeout\":\"$1s\""
		sagarun run s.json -i "pivot$id" -w 0 || [ $? -eq 4 ]
	}
	# On a slow machine, a short timeout may pass before the sagas wait.
	for seconds in 1 4 16; do ! begin_both $seconds || break; done
	begun=$(date +%s)
	wait_for 60 have_timed_out "$id"
	run -1 --separate-stderr sagarun signal "plain$id" go
	[[ $stderr == 'sagarun: too late: '* ]]
	sagarun signal "pivot$id" go
	sagarun resume "pivot$id"
	did b
}

@test "resume --due is silent about a running saga and about a missing store" {
	run -0 --separate-stderr sagarun resume --due -s none
	[ -z "$stderr" ]
	[ ! -e none ]
	run -66 sagarun resume --all -s none
	define "{\"id\":\"w\",\"wait\":{\"for\":0}},{\"id\":\"b\",$waiting}"
	begin one
	run -75 --separate-stderr sagarun resume one -q
	[ -z "$stderr" ]
	run -0 --separate-stderr sagarun resume --due
	[ -z "$stderr" ]
	touch go
	wait "$runner"
}

@test "a rollback names the steps that have no undo" {
	define '{"id":"a","run":"true"},{"id":"b","run":"true","undo":"true"},
	    {"id":"c","run":"false"}'
	run -1 --separate-stderr sagarun run s.json -i one
	[ "${stderr_lines[-1]}" = \
	    "sagarun: 'one' failed and was rolled back, but there is no undo for a" ]
	run -1 --separate-stderr sagarun run s.json -i one
	[[ $stderr == *"failed earlier and was rolled back, but "*" no undo for a; use a new id"* ]]
	define '{"id":"a","run":"true"}'
	sagarun run s.json -i two
	run -0 --separate-stderr sagarun undo two --why x
	[[ $stderr == *"'two': there is no undo for a" ]]
}

@test "a step can wait for a duration or until a given time" {
	local from
	from=$(date +%s%N)
	define '{"id":"a","wait":{"for":"200ms"}},
	    {"id":"b","wait":{"until":"2001-01-01T00:00:00Z"}}'
	sagarun run s.json
	[ $(($(date +%s%N) - from)) -ge 200000000 ]
	define '{"id":"a","wait":{"until":"2201-01-01T00:00:00Z"}}'
	run -4 sagarun run s.json -i one
	run -0 sagarun resume --due
	sagarun skip one a --why "too long"
	sagarun resume one
}

@test "a when condition on parameters and outputs decides whether a step runs" {
	needs jq
	define '{"id":"a","run":"echo 7","output":"json"},
	    {"id":"b","when":".steps.a.output > 7 # never","run":"echo b >>did","output":"text"},
	    {"id":"c","when":".params.x == \"1\" and .id == \"one\"","run":["sh","-c",
	        "echo c$1 >>did","sh","${steps.b.output}"]}' '"params":{"x":{"default":"1"}}'
	sagarun run s.json -i one
	did c
	step_is one b "left out"
	define "$(step a)"',{"id":"b","when":".a.b.c | error","run":"true"}'
	run -1 --separate-stderr sagarun run s.json -i two
	[[ $stderr == *"step 'b' could not be run: when: "* ]]
	did c a -a
}

@test "a when condition fails instead of using a number that jq has rounded" {
	needs jq
	define '{"id":"a","run":"echo 50000000014435121","output":"json"},
	    {"id":"b","when":".steps.a.output > 7","run":"echo b >>did"},
	    {"id":"c","when":".steps.a.output + 0 == 50000000014435120","run":"echo c >>did"}'
	run -1 --separate-stderr sagarun run s.json -i one
	[[ $stderr == *"when: "*".steps.a.output is 50000000014435121, which jq rounds to "* ]]
	did b
}

@test "a missing jq gives status 69 and does not roll the saga back" {
	define "$(step a)"',{"id":"b","when":"true","run":"true"}'
	mkdir bin
	ln -s "$(command -v sh)" bin/sh
	PATH=$PWD/bin run -69 "$(command -v sagarun)" run s.json -i one
	did a
	sagarun resume one
}

# --- operator commands ---

@test "undo rolls back a committed saga unless it has a pivot" {
	define "$(step a),$(step b)"
	sagarun run s.json -i one
	run -1 --separate-stderr sagarun abort one --why x
	[ "$stderr" = "sagarun: 'one' is committed; 'sagarun undo one --why TEXT' undoes it" ]
	run -0 --separate-stderr sagarun undo one --why "was wrong"
	[[ $stderr == *"rolling back: was wrong; by "* ]]
	did a b -b -a
	is one undone
	run -0 sagarun undo one --why again
	run -1 sagarun resume one
	define "$(step a '"pivot":true')"
	sagarun run s.json -i two
	run -1 sagarun undo two --why x
	is two committed
}

# bats test_tags=quick
@test "abort undoes the completed steps, and is refused after the pivot" {
	define "$(step a)"',{"id":"b","retry":{"delay":"1h"},"run":"exit 75"}'
	run -4 sagarun run s.json -i one
	sagarun abort one --why "not wanted"
	run -1 --separate-stderr sagarun resume one
	did a -a
	[ "$(events one SagaUndoing | jq -r .said)" = "not wanted" ]
	[[ $(events one SagaUndoing | jq -r .by) == "$(id -un)@"* ]]
	run -1 --separate-stderr sagarun abort one --why again
	[[ $stderr == "sagarun: 'one' is "*": the saga has already ended" ]]
	define "$(step a '"pivot":true')"',{"id":"b","retry":{"delay":"1h"},"run":"exit 75"}'
	run -4 sagarun run s.json -i two
	run -1 --separate-stderr sagarun abort two --why late
	[[ $stderr == *"cannot be rolled back, because its pivot is done or may be done" ]]
}

@test "a running sagarun obeys an abort by an operator" {
	define "$(step a)"',{"id":"c","retry":{"delay":"1m"},"run":"echo b >>did; exit 75"}'
	sagarun run s.json -i one -w 1h 3>&- &
	wait_for 60 step_is one c "waits to run"
	sagarun abort one --why "not wanted"
	exits_with 1 wait "$!"
	did a b -a
}

@test "done, fail, skip and retry unblock a stuck saga and record the reason in the journal" {
	local word
	define "$(step a)"',{"id":"b","once":true,"undo":"echo -b >>did",
	    "run":"echo b >>did; [ $SAGA_ATTEMPT = 2 ] || kill -9 $$"},'"$(step c)"
	for word in "done" fail skip retry; do
		run -3 sagarun run s.json -i "$word"
		sagarun list --state stuck | grep -q "^$word "
		sagarun "$word" "$word" b --why "I know"
		run sagarun resume "$word"
		[ "$status" -eq "$([ "$word" = fail ] && echo 1 || echo 0)" ]
		[ "$(events "$word" StepRuled | jq -r '.verdict + " " + .said')" = "$word I know" ]
	done
	did a b c a b -a a b c a b b c
}

# bats test_tags=quick
@test "a failed undo waits for an operator, who can skip it" {
	define "$(step a)"',{"id":"b","run":"true","undo":{"run":"exit 1","retry":{"max":1}}},
	    {"id":"c","run":"exit 1"}'
	run -3 sagarun run s.json -i one
	run -1 --separate-stderr sagarun fail one b --why x
	[[ $stderr == *"'b' is being undone"* ]]
	sagarun skip one b --why "removed by hand"
	run -1 sagarun resume one
	did a -a
}

@test "operator commands fail without a reason, an existing saga or a step that needs an operator" {
	define "$(step a)"
	sagarun run s.json -i one
	assert_usage_errors sagarun <<-'END'
	done one a
	done one a --why ""
	done one --why x
	abort one
	abort --why x
	retry one a b --why x
	list no/id
	list --state lost
	list --state "stuck committed"
	resume --due one
	gc --older soon
	plan
	check
	log
	END
	run -66 sagarun "done" two a --why x
	run -66 sagarun "done" one b --why x
	run -1 sagarun "done" one a --why x
}

# --- many sagas ---

# bats test_tags=quick
@test "list shows all sagas, and resume --all continues the unfinished sagas" {
	define "{\"id\":\"a\",$twice}"
	run -4 sagarun run s.json -i one
	run -4 sagarun run s.json -i two
	define "$(step a)"',{"id":"b","run":"exit 1"}'
	run -1 sagarun run s.json -i three
	sagarun list | awk '{ print $1, $2, $3 }' | cmp - <(printf '%s\n' \
	    "one waiting s" "two waiting s" "three undone s")
	sagarun retry one a --why now
	sagarun retry two a --why now
	sagarun resume --all
	[ "$(sagarun list --json | jq -r .state | sort | uniq -c | paste -sd ' ' | tr -s ' ')" = \
	    " 2 committed 1 undone" ]
	[ "$(sagarun list --state undone | wc -l)" = 1 ]
}

@test "resume --all applies -w and -v to each saga" {
	define "$(step a)"',{"id":"b","wait":{"for":"50s"}}'
	run -4 sagarun run s.json -i one -w 0
	sagarun resume --all -w 0
	[ "$(sagarun list --json | jq -r .state)" = waiting ]
	sagarun 'done' one b --why now
	run -0 sagarun resume --all -v
	[[ $output == *committed* ]]
}

@test "resume --due exits with the worst status: 3, then 1, then 0" {
	local ends
	for ends in "exit 1" 'kill -9 $$'; do
		define '{"id":"a","once":true,"retry":{"delay":"1h"},
		    "run":"[ $SAGA_ATTEMPT = 1 ] && exit 75; '"$ends"'"}'
		run -4 sagarun run s.json -i "${ends:0:4}"
	done
	run -0 sagarun resume --due
	sagarun retry exit a --why now
	run -1 sagarun resume --due
	sagarun retry kill a --why now
	run -3 sagarun resume --due
	run -0 sagarun resume --due
}

@test "an unreadable saga is reported with status 74 and does not block other sagas" {
	define "$(step a),{\"id\":\"w\",\"wait\":{\"signal\":\"go\"}}"
	run -4 sagarun run s.json -i old -w 0
	sagarun signal old go
	sagarun resume old
	run -4 sagarun run s.json -i one -w 0
	sagarun signal one go
	evlog -s "$SAGARUN_STORE" append -q saga-bad -t Nonsense <<<'{}'
	run -74 --separate-stderr sagarun list
	[[ ${#lines[@]} -eq 2 && $stderr == "sagarun: skipping saga 'bad': read 'saga-bad': "* ]]
	run -74 --separate-stderr sagarun resume --due
	[[ ${#stderr_lines[@]} -eq 1 && $stderr == *"skipping saga 'bad'"* ]]
	is one committed
	run -74 sagarun gc --older 0
	run -74 --separate-stderr sagarun list
	[ -z "$output" ]
	run -74 sagarun status bad
	run -74 sagarun resume --all
	evlog -s "$SAGARUN_STORE" rm saga-bad
	run -0 sagarun list
}

@test "gc removes old finished sagas, and their ids can be reused" {
	define "$(step a)"
	sagarun run s.json -i one
	sagarun run s.json -i a@b
	define "{\"id\":\"a\",$twice}"
	run -4 sagarun run s.json -i two
	sagarun gc
	[ "$(sagarun list | wc -l)" = 3 ]
	sagarun gc --older 0
	[ "$(sagarun list | cut -d' ' -f1)" = two ]
	[ "$(local_files)" = "saga-two.lock steps" ]
	run -66 sagarun status one
	define "$(step b)"
	sagarun run s.json -i one
	did a a a b
	is one committed
	evlog -s "$SAGARUN_STORE" verify
}

# --- inspecting sagas and definitions ---

# bats test_tags=quick
@test "log prints the history of a saga, and -f follows it to the end" {
	define "{\"id\":\"b\",$waiting},{\"id\":\"c\",\"run\":\"echo no; exit 7\"}"
	begin one
	sagarun log one -f >seen 3>&- &
	wait_for 60 grep -q "step 'b'" seen
	touch go
	wait $!
	exits_with 1 wait "$runner"
	cut -c30- seen | cmp - <(printf '%s\n' "s begins" "step 'b' begins" \
	    "step 'b' succeeded" "step 'c' begins" "step 'c' failed with status 7: no" \
	    "rolling back because step 'c' failed" undone)
	[ "$(sagarun log one)" = "$(<seen)" ]
}

# bats test_tags=quick
@test "check validates a definition, and plan prints it" {
	define "$(step a),$(step b '"needs":[],"check":["was","b"]'),
	    $(step p '"pivot":true'),$(step z)"
	[ -z "$(sagarun check s.json)" ]
	sagarun plan s.json >seen
	cmp seen - <<-'END'
	  1 a
	    run    echo a >>did
	    undo   echo -a >>did
	  1 b
	    run    echo b >>did
	    check  was b
	    undo   echo -b >>did
	  2 p
	    run    echo p >>did
	    undo   echo -p >>did
	  3 z
	    run    echo z >>did
	    undo   echo -z >>did
	if a step fails, undone in this order: b a
	no rollback is possible after p
	END
	[ ! -e did ]
	echo '{"saga":"s"}' >s.json
	run -65 sagarun check s.json
	run -65 sagarun plan s.json
	run -66 sagarun check none.json
}

@test "check rejects a condition that jq cannot parse" {
	define '{"id":"a","run":"true","when":".x = = 1"}'
	run -65 --separate-stderr sagarun check s.json
	[[ $stderr == "sagarun: step 'a': when: jq: "* ]]
}

@test "the shell key sets the shell for the whole saga or for one step" {
	local strict='"shell":["bash","-eo","pipefail","-c"]'
	define '{"id":"a","run":"false | cat; echo a >>did"}'
	sagarun run s.json -i usual
	did a
	rm did
	define '{"id":"a","run":"false | cat; echo a >>did","retry":{"max":1}}' "$strict"
	run -1 sagarun run s.json -i whole
	[ ! -e did ]
	define '{"id":"a","run":"echo a >>did","undo":"false | cat; echo -a >>did"},
	    {"id":"b","retry":{"max":1},'"$strict"',"run":"false | cat; echo b >>did"}'
	run -1 sagarun run s.json -i step
	did a -a
	define '{"id":"a","shell":"bash","run":"x"}'
	run -65 sagarun check s.json
}

@test "test shows what would be undone if each step failed" {
	define "$(step a),$(step b '"once":true'),"'{"id":"c","run":"x"},
	    '"$(step p '"pivot":true'),$(step z)"
	sagarun test s.json | tr -s ' ' >seen
	cmp seen - <<-'END'
	a fails undone: -
	 outcome unknown undone: a
	 processes killed committed
	b fails undone: a
	 outcome unknown stuck
	 processes killed stuck
	c fails undone: b a
	 outcome unknown undone: b a; left: c
	 processes killed committed
	p fails undone: b a; left: c
	 outcome unknown stuck
	 processes killed committed
	z fails stuck
	 outcome unknown stuck
	 processes killed committed
	END
	[ ! -e did ]
}

@test "gc removes many sagas in a few commits, and keeps a running saga" {
	local i
	for i in {1..130}; do
		printf '{"source":"/x","subject":"saga-x%d","id":"%s","type":"%s","data":{%s}}\n' \
		    "$i" SagaBegun-0 SagaBegun \
		    '"params":{},"definition":{"saga":"s","steps":[{"id":"a","run":"x"}]}' \
		    "$i" SagaEnded-1 SagaEnded '"outcome":"committed"'
	done | evlog -s "$SAGARUN_STORE" import -q
	define "{\"id\":\"b\",$waiting}"
	begin now
	[ "$(sagarun list | wc -l)" = 131 ]
	sagarun gc --older 0
	[ "$(sagarun list | cut -d' ' -f1)" = now ]
	# In the log, a dot marks the last event of each commit.
	[ "$(cat sagas/log/*.evl | grep -c '^[0-9a-f]* D-\.')" = 2 ]
	[ "$(local_files)" = "saga-now.lock steps" ]
	touch go
	wait "$runner"
}

@test "gc holds no saga locks while it reads the rest of a large store" {
	local i begun='"type":"SagaBegun","data":{"params":{},"definition":{"saga":"s",'
	begun+='"steps":[{"id":"a","run":"x"}]}}}'
	for i in {1000..2200}; do
		echo '{"source":"/x","subject":"saga-'"$i"'","id":"SagaBegun-0",'"$begun"
		((i % 1200 != 1000)) ||
			echo '{"source":"/x","subject":"saga-'"$i"'","id":"SagaEnded-1",' \
			    '"type":"SagaEnded","data":{"outcome":"committed"}}'
	done | evlog -s "$SAGARUN_STORE" import -q
	sagarun gc --older 0
	[ "$(sagarun list | wc -l)" = 1199 ]
	# The two removals took one commit each.
	[ "$(cat sagas/log/*.evl | grep -c '^[0-9a-f]* D-\.')" = 2 ]
}

# bats test_tags=quick
@test "graph prints dependencies and states in three formats" {
	define "$(step a),$(step b '"needs":[]'),"'{"id":"c","needs":["a","b"],"run":"exit 1"}'
	sagarun graph s.json | tr -s ' ' | cmp - <(printf '%s\n' "a at the start" \
	    "b at the start" "c after a b")
	run -1 sagarun run s.json -i one
	sagarun graph one | tr -s ' ' | cmp - <(printf '%s\n' "a undone at the start" \
	    "b undone at the start" \
	    "c failed after a b")
	sagarun graph one -o dot | grep -qx '	"a" -> "c";'
	sagarun graph one -o mermaid | grep -qx '	s0 --> s2'
	run -64 sagarun graph one -o svg
	run -66 sagarun graph none
}

@test "--metrics-file does not create, read or replace the target of a symbolic link" {
	define "$(step a)"
	mkdir m
	echo 'sagarun_secret 7' >secret
	ln -s ../made m/.saga.prom.lock
	ln -s ../secret m/saga.prom
	run -0 --separate-stderr sagarun run s.json --metrics-file m/saga.prom
	[[ $stderr == *"sagarun: metrics: "*" is a link"* && ! -e made ]]
	rm m/.saga.prom.lock
	run -0 --separate-stderr sagarun run s.json --metrics-file m/saga.prom
	[[ $stderr == *"sagarun: metrics: 'saga.prom' is a link"* ]]
	[[ -L m/saga.prom && $(<secret) = 'sagarun_secret 7' ]]
}

@test "--metrics-file rejects a path that is not a file name" {
	define "$(step a)"
	for name in / m/ . .. m/.. ''; do
		run -64 --separate-stderr sagarun run s.json --metrics-file "$name"
		[[ $stderr == *"'$name' is not a file name"* ]]
	done
	[ ! -e did ]
}

@test "--metrics-file accumulates counts across runs" {
	define "$(step a)"',{"id":"b","retry":{"delay":0},"run":"[ $SAGA_ATTEMPT = 2 ] || exit 75"}'
	mkdir m
	sagarun run s.json --metrics-file m/saga.prom
	sagarun run s.json --metrics-file m/saga.prom 3>&- &
	sagarun run s.json --metrics-file m/saga.prom
	wait $!
	grep -v seconds m/saga.prom >seen
	! command -v promtool || promtool check metrics <m/saga.prom
	diff seen - <<-'END'
	# HELP sagarun_attempts_total Attempts of steps that have ended.
	# TYPE sagarun_attempts_total counter
	sagarun_attempts_total{saga="s",step="a",phase="run",result="ok"} 3
	sagarun_attempts_total{saga="s",step="b",phase="run",result="again"} 3
	sagarun_attempts_total{saga="s",step="b",phase="run",result="ok"} 3
	# HELP sagarun_sagas_begun_total Sagas that have begun.
	# TYPE sagarun_sagas_begun_total counter
	sagarun_sagas_begun_total{saga="s"} 3
	# HELP sagarun_sagas_ended_total Sagas that have ended.
	# TYPE sagarun_sagas_ended_total counter
	sagarun_sagas_ended_total{saga="s",outcome="committed"} 3
	# HELP sagarun_sagas_stuck_total Times that a saga became stuck and needed an operator.
	# TYPE sagarun_sagas_stuck_total counter
	sagarun_sagas_stuck_total{saga="s"} 0
	END
	run -0 --separate-stderr sagarun run s.json --metrics-file none/saga.prom
	[[ $stderr == *"sagarun: metrics: "*"none"* ]]
	define '{"id":"a","retry":{"delay":"1h"},"run":"[ $SAGA_ATTEMPT = 2 ] || exit 75"}'
	run -4 sagarun run s.json -i one
	sagarun retry one a --why now
	sagarun resume --due --metrics-file m/saga.prom
	grep -qx 'sagarun_sagas_ended_total{saga="s",outcome="committed"} 4' m/saga.prom
}

@test "an event with a future timestamp does not delay later sagas in the store" {
	[ -z "${SHOAL_SAN-}" ] || skip "by design: sanitizers want to be loaded first"
	needs faketime
	define "$(step a)"
	sagarun run s.json -i one
	echo 1 | faketime -f '@2090-01-01 00:00:00' evlog -s "$SAGARUN_STORE" append x -q -t T
	define '{"id":"b","retry":{"delay":"1ms"},"run":"[ $SAGA_ATTEMPT = 2 ] || exit 75"},
	    {"id":"w","wait":{"for":"1ms"}}'
	sagarun run s.json -i two -w 20s
}

@test "a saga can be resumed in a store that was restored from a backup" {
	set_secret
	define '{"id":"w","wait":{"signal":"go"}},{"id":"v","wait":{"signal":"on"}}'",$(step a)"
	run -4 sagarun run s.json -i one -w 0
	sagarun signal one go
	run -4 sagarun resume one -w 0
	evlog -s "$SAGARUN_STORE" backup copy
	evlog -s other restore copy
	sagarun -s other signal one on
	sagarun -s other resume one
	did a
}
