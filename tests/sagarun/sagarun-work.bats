# sagarun work: definitions, slots, signals, crashes, and the upkeep of the store.
# shellcheck disable=SC2030,SC2031 # each test has its own $worker

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/jobs"
load "$tests/../lib/examples"
load "$tests/../lib/faults"

setup() { jobs_setup; }
teardown() { jobs_teardown; }

gate_step='{"id":"g","run":["./gate","g"]}'
signal_step='{"id":"w","wait":{"signal":"go"}}'
one_trace=00-0123456789abcdef0123456789abcdef-0123456789abcdef-01

# ---- Definitions and options.

# bats test_tags=quick
@test "work runs the jobs that are defined in a directory, and leaves other jobs queued" {
	mkdir defs
	define "$(step a),$(step b)"
	define_inner "$(step i)"
	mv s.json inner.json defs
	echo broken | tee defs/README >defs/.hidden.json
	submit one s
	submit two inner
	submit three other
	run -0 drain defs
	[ -z "$output" ]
	did a b i
	[ "$(ids queued)" = three ]
}

@test "work explains each mistake in its command line" {
	define "$(step a)"
	usage_errors work <<-'END'
	--nosuch | --nosuch
	-j 0 | 0
	-j 257 | 257
	-w 1s s.json | -w applies only to --drain
	--ttl 29ms | the minimum is 30ms
	--keep soon | soon
	--tag a/b | not a valid tag
	--on x t -- true | --on
	-- true | NAME
	t -- | missing
	t u -- true | 'u'
	a/b -- true | 'a/b' is not a valid name
	--retry 2 s.json | a definition has keys for them
	--on 7 s.json | a definition has keys for them
	--timeout 1s s.json | a definition has keys for them
	--once s.json | a definition has keys for them
	--output s.json | a definition has keys for them
	END
}

@test "a worker with an invalid definition or a missing command exits before it takes any job" {
	submit a s
	mkdir empty
	fails_with 66 "write 'sagarun work s -- COMMAND'" drain s
	fails_with 66 nosuch.json drain nosuch.json
	fails_with 66 'has no files named *.json' drain empty
	fails_with 78 "the command 'nosuch' is not found" drain s -- nosuch
	fails_with 78 "the command './nosuch' is not found" drain s -- ./nosuch
	echo '{' >s.json
	fails_with 65 s.json drain s.json
	define '{"id":"a","run":["nosuch"]}'
	fails_with 78 "the command 'nosuch' is not found" drain s.json
	define '{"id":"a","run":["echo","${env.NOSUCH}"]}'
	fails_with 78 "needs the variable 'NOSUCH'" drain s.json
	define '{"id":"a","saga":"inner.json"}'
	fails_with 66 "the inner saga 'inner.json'" drain s.json
	define '{"id":"a","saga":"inner.json","dir":"/"}'
	fails_with 65 'the absolute path of the inner saga' drain s.json
	local i
	for i in {0..200}; do
		echo "{\"saga\":\"s$i\",\"steps\":[$signal_step]}" >"empty/$i.json"
	done
	fails_with 65 'at most 200 definitions' drain empty
	is a queued
}

@test "sh -c CODE gets the job's argument as \$1, with or without a word for \$0" {
	submit a t one
	drain t -- sh -c './note "$0" "$@"'
	submit b t two
	drain t -- sh -c './note "$0" "$@"' sh
	[ "$(paste -sd , did)" = 'one one,sh two' ]
}

@test "a job with parameters that the definition lacks fails with that reason" {
	define "$(step a)" '"params":{"n":{}}'
	submit unknown s -p n=1 -p m=2
	submit missing s
	submit good s -p n=1
	exits_with 1 drain s.json
	did a
	fails_with 1 "'s' has no parameter 'm'" sagarun wait unknown
	fails_with 1 'missing -p n=VALUE' sagarun wait missing
}

@test "a failed job is rolled back and reported, and -v reports each step" {
	define "$(step a)"',{"id":"b","run":"false"}'
	submit one s
	run -1 drain s.json
	[[ $output == *"one: step 'b' "*"'one' failed and was rolled back"* ]]
	[[ $output != *"step 'a'"* ]]
	did a -a
	submit two s
	run -1 drain -v --metrics-file metrics s.json
	[[ $output == *'two: s begins on '*"two: step 'a' succ"*"two: undo of 'a' succ"* ]]
	grep -qx 'sagarun_sagas_ended_total{saga="s",outcome="undone"} 1' metrics
	lint_metrics metrics
}

@test "--retry and --on repeat a plain command, and --drain waits for the retries" {
	submit a t 7
	submit b t 8
	exits_with 1 drain --retry 2 --on 7 t -- sh -c './note "$1:$SAGA_ATTEMPT"; exit "$1"' sh
	[ "$(sort did | paste -sd ' ')" = '7:1 7:2 8:1' ]
	[ "$(ids undone)" = 'a b' ]
}

@test "a worker retries status 69 like 75, unless --on lists other statuses" {
	local code='./note "$SAGA_ID"; [ "$SAGA_ATTEMPT" -gt 1 ] || exit 69'
	submit plain t
	drain --delay 0 t -- sh -c "$code"
	submit listed t
	exits_with 1 drain --delay 0 --on 75 t -- sh -c "$code"
	define "$(jq -nc --arg code "$code" '{id: "a", run: $code, retry: {delay: "1ms"}}')"
	submit file s
	drain s.json
	run -1 sagarun run s.json -i direct
	did plain plain listed file file direct
}

@test "--drain fails only for the jobs that it has run itself" {
	submit bad t 1
	submit good t 0
	exits_with 1 drain t -- sh -c 'exit "$1"' sh
	is good committed
	submit stuck t
	exits_with 3 drain --once t -- sh -c 'kill -KILL $$'
	submit cancelled t
	sagarun abort cancelled --why test
	submit later t --in 1h
	submit tagged t --tag gpu
	submit foreign u
	submit a t a
	start_worker --drain t -- ./gate
	await_line a
	exits_with 1 drain u -- false
	touch go
	worker_exits_with 0
}

@test "after TERM, --drain exits with status 4 only if it leaves a due job" {
	local id
	for id in a b; do submit $id t $id; done
	submit later t --in 1h
	for id in a b; do
		rm -f worker.err
		start_worker --drain t -- ./gate
		await_line $id
		kill "$worker"
		wait_for 60 grep -q stopping worker.err
		touch go-$id
		if [ $id = a ]; then worker_exits_with 4; else worker_exits_with 0; fi
	done
	did a a. b b.
}

@test "--drain exits with status 4 if a second TERM interrupts its last job" {
	submit a t a
	start_worker --drain t -- ./gate
	await_line a
	wait_for 60 eval 'kill "$worker" 2>/dev/null; gone "$worker"'
	worker_exits_with 4
	grep -q 'before it had run all jobs' worker.err
}

@test "work --once leaves a job stuck after its --timeout expires, and does not retry it" {
	submit a t
	run -3 drain --timeout 50ms --once t -- sleep 600
	[[ $output == *"'a' is stuck"* ]]
	events a StepEnded | jq -se 'map(.why) == ["timeout"]'
}

@test "a begun job continues with its original definition, and new jobs use the current file" {
	is_on_postgres || share_store
	mkdir defs
	define "$signal_step,$(step old)"
	submit a s
	drain s.json
	mv s.json old.json
	sagarun signal a go
	define "$(step new)"
	cp s.json defs
	submit b s
	start_worker defs
	await b
	grep -q "'a' began with another version of 's'" worker.err
	[[ $(sagarun status a) == *"no worker has the version of 's'"* ]]
	stop "$worker"
	cp old.json defs
	submit c s
	drain defs
	did new old new
	mv defs/s.json defs/new.json
	fails_with 65 "both define 's'" drain defs
}

@test "a sticky job continues only on the host that began it" {
	define "$(step a)" '"sticky":true'
	submit away s
	append_begun away "$(<s.json)" "$PWD" other-host:1
	submit here s
	append_begun here "$(<s.json)"
	submit new s
	start_worker s.json
	await here new
	did a a
	[[ $(sagarun status away) == *"no worker for 's' runs on other-host"* ]]
	stop "$worker"
	drain --trust-store s.json
	await away
	define "$(step b)"
	submit movable s
	append_begun movable "$(<s.json)" "$PWD" other-host:1
	drain s.json
	did a a a b
}

# ---- Slots.

@test "-j limits the number of jobs that run at a time" {
	local id
	for id in a b c; do submit "$id" t "$id"; done
	start_worker -j 2 t -- ./gate
	await_line a
	await_line b
	is c queued
	touch go-a
	await_line c
	[ "$(tail -n 2 did | paste -sd ' ')" = 'a. c' ]
}

@test "several workers run each job once" {
	start_worker -j 2 t -- ./note
	start_worker -j 2 t -- ./note
	seq 40 | sagarun submit -q t --lines | await -
	sort -n did | cmp - <(seq 40)
	[ ! -s worker.err ]
}

@test "a job that sleeps, awaits a signal or waits for a retry holds no slot" {
	mkdir defs
	local name
	for name in 'sleeps:"wait":{"for":"1h"}' 'awaits:"wait":{"signal":"go"}' \
	    'retries:"run":"exit 75","retry":{"delay":"1h","cap":"1h","jitter":"none"}' \
	    'nested:"saga":"defs/sleeps.json"' 'last:"run":"true"'; do
		echo "{\"saga\":\"${name%%:*}\",\"steps\":[{\"id\":\"a\",${name#*:}}]}" \
		    >"defs/${name%%:*}.json"
		submit "${name%%:*}" "${name%%:*}"
	done
	drain defs
	[ "$(ids waiting)" = 'awaits nested nested.a retries sleeps' ]
	[ "$(ids committed)" = last ]
}

@test "--drain waits for a sleeping job only if the job wakes up within the -w limit" {
	local pause
	for pause in 200ms 50s 1h; do
		define "{\"id\":\"w\",\"wait\":{\"for\":\"$pause\"}}"
		sed "s/\"s\"/\"for-$pause\"/" s.json >"$pause.json"
		submit "$pause" "for-$pause"
	done
	submit delayed for-200ms --in 50s
	drain 200ms.json 1h.json
	[ "$(ids committed)" = 200ms ]
	drain -w 0s 50s.json
	[ "$(ids waiting)" = '1h 50s' ]
}

count_switches() {
	local pid files=()
	for pid; do files+=("/proc/$pid/status"); done
	awk '/ctxt_switches/ { n += $2 } END { print n }' "${files[@]}"
}

# Succeeds if the worker and its runners did not run at all while `wait` waited for another job.
# The process that waits for events may wake up to check that the store still exists.
worker_stays_asleep() {
	local pids watcher before watcher_before
	mapfile -t pids < <(runners)
	watcher=$(pgrep -P "$worker" -x shoal-watch)
	before=$(count_switches "$worker" "${pids[@]}")
	watcher_before=$(count_switches "$watcher")
	exits_with 4 sagarun wait -q -w 1500ms other &&
	    [ "$(count_switches "$worker" "${pids[@]}")" -eq "$before" ] &&
	    [ "$(count_switches "$watcher")" -le $((watcher_before + 2)) ]
}

@test "an idle worker does not wake up until a job arrives" {
	define "$signal_step"
	submit other t
	submit a s
	start_worker -j 2 s.json
	wait_for 60 is a waiting
	wait_for 60 worker_is_ready
	wait_for 30 worker_stays_asleep
	submit b s
	wait_for 60 is b waiting
}

# ---- Signals and crashes.

@test "TERM lets the running step finish, and the next worker continues after it" {
	define "$gate_step,$(step a)"
	submit one s
	submit two s
	start_worker s.json
	await_line g
	kill "$worker"
	wait_for 60 grep -q 'stopping after the running steps' worker.err
	touch go
	worker_exits_with 0
	did g g.
	is two queued
	drain s.json
	did g g. a g g. a
}

@test "TERM, INT and HUP end an idle worker and its processes with status 0" {
	local signal pid pids
	for signal in TERM INT HUP; do
		# A background process of a script would ignore INT.
		env --default-signal=INT sagarun work -j 2 t -- true 2>>worker.err 3>&- &
		worker=$!
		started "$worker"
		wait_for 60 worker_is_ready
		pids=$(pgrep -P "$worker")
		kill -"$signal" "$worker"
		worker_exits_with 0
		for pid in $pids; do wait_for 60 gone "$pid"; done
	done
	[ ! -s worker.err ]
}

# A signal that closely follows the first one does not count, so the test has to repeat it.
signal_worker_until_gone() {
	kill "$worker" 2>/dev/null || :
	gone "$worker"
}

@test "a second TERM interrupts the step, and the next worker repeats it" {
	submit a t a
	start_worker t -- ./gate
	await_line a
	wait_for 60 signal_worker_until_gone
	worker_exits_with 0
	did a
	touch go
	drain t -- ./gate
	did a a a.
	is a committed
}

@test "under timeout(1), which signals the whole group, the running job still commits" {
	submit a t a
	timeout --preserve-status 600 sagarun work t -- ./gate 2>worker.err 3>&- &
	worker=$!
	started "$worker"
	await_line a
	kill -ALRM "$worker" # This is the signal of timeout's own timer.
	wait_for 60 grep -q 'stopping after the running steps' worker.err
	touch go
	worker_exits_with 0
	did a a.
	is a committed
}

@test "if a worker is killed, a running worker continues its job and repeats no step" {
	define "$(step a),$gate_step,$(step b)"
	submit one s
	start_worker s.json
	local first=$worker runner ttl=1m
	await_line g
	runner=$(runners)
	is_on_postgres || ttl=90ms
	start_worker --ttl "$ttl" s.json
	wait_for 60 worker_is_ready
	kill -KILL "$first"
	wait_for 60 gone "$runner"
	touch go
	await one
	did a g g. b
	job_has one ".worker == \"$HOSTNAME:$worker\""
}

@test "if a runner is killed, its worker continues the job and repeats no step" {
	define "$gate_step,$(step b)"
	submit one s
	start_worker s.json
	await_line g
	kill -KILL "$(runners)"
	wait_for 60 grep -q "the runner of 'one' was killed" worker.err
	touch go
	await one
	did g g. b
}

@test "an idle worker still runs the next job after all its child processes were killed" {
	start_worker t -- ./note
	wait_for 60 worker_is_ready
	pkill -KILL -P "$worker"
	submit a t a
	await a
	did a
}

@test "--drain exits without waiting for a job that another worker is running" {
	submit a t a
	start_worker t -- ./gate
	await_line a
	drain t -- ./gate
	touch go
	await a
	did a a.
}

@test "a job that kills its worker three times is stuck, and retry continues it" {
	# The step's parent is the supervisor, which would record the step's outcome.
	cat >crash <<-'END'
	echo "$SAGA_ATTEMPT" >>did
	[ ! -e go ] || exit 0
	until [ -s pids ]; do [ ! -e stop ] || exit 0; sleep 0.02; done
	pids=$(cat pids)
	rm pids
	kill -KILL $pids "$1"
	END
	define '{"id":"a","run":"sh crash $PPID","retry":{"max":0,"delay":0}}'
	submit one s
	local attempt
	for attempt in 1 2 3; do
		start_worker s.json
		await_line "$attempt"
		echo "$(runners) $worker" >pids.new
		kill -STOP "$worker"
		mv pids.new pids
		worker_exits_with 137
	done
	start_worker s.json
	fails_with 3 'is stuck' await one
	did 1 2 3
	touch go
	sagarun retry one a --why 'the cause is fixed'
	await one
	did 1 2 3 4
}

# ---- Operators.

@test "a job is stuck if its inner saga is stuck" {
	define_inner '{"id":"a","run":"kill -KILL $$","once":true}'
	define '{"id":"in","saga":"inner.json"}'
	submit one s
	exits_with 3 drain s.json
	[ "$(ids stuck)" = 'one one.in' ]
}

@test "abort cancels a queued job, which then never runs" {
	submit a t a
	sagarun abort a --why 'not needed'
	is a undone
	submit b t b
	drain t -- ./note
	did b
}

@test "abort stops the running step of a job, and the worker undoes the earlier steps" {
	define "$(step a),$gate_step,$(step b)"
	submit one s
	start_worker s.json
	await_line g
	sagarun abort one --why 'not needed'
	fails_with 1 'was cancelled' await one
	did a g -a
}

@test "abort lets a running step with once:true finish, and then undoes it" {
	define '{"id":"g","run":["./gate","g"],"undo":["./note","-g"],"once":true},'"$(step b)"
	submit one s
	start_worker s.json
	await_line g
	sagarun abort one --why 'not needed'
	wait_for 60 grep -q 'one: rolling back' worker.err
	touch go
	fails_with 1 'was cancelled' await one
	did g g. -g
}

@test "a job that waits for a signal continues after sagarun signal" {
	define "$signal_step,$(step a)"
	submit one s
	start_worker s.json
	wait_for 60 is one waiting
	sagarun signal one go
	await one
	did a
}

@test "undo of a committed job waits until a worker has rolled it back" {
	define "$(step a),$(step b)"
	submit one s
	start_worker s.json
	await one
	sagarun undo one --why refund
	did a b -b -a
	is one undone
}

# ---- The environment of steps.

@test "a step that submits a job reaches the store that the worker got with -s" {
	submit a -s other t b
	drain -s other t -- sagarun submit u -i
	[[ $(sagarun list -s other --state queued) == 'b '* ]]
	has_ids
}

@test "each job's step continues the trace of its submitter, and not that of the worker" {
	TRACEPARENT=$one_trace submit a t
	submit b t
	TRACEPARENT=${one_trace//1/f} drain t -- sh -c './note "trace:${TRACEPARENT-}"'
	run -0 cat did
	[[ ${lines[0]} == "trace:${one_trace:0:36}"* && ${lines[1]} == trace: ]]
}

@test "with SHOAL_TRACE, a job and its steps are spans in the submitter's trace" {
	export SHOAL_TRACE=1 STATE_DIRECTORY=$PWD/state
	span run upload -- sagarun submit -q -i a thumb
	drain thumb -- sh -c './note "$TRACEPARENT"'
	run -0 span tree "$(cut -d - -f 2 did)"
	[[ $output == *upload*thumb*command* ]]
}

@test "an unsampled job records no span, and its steps get a TRACEPARENT that is not sampled" {
	export SHOAL_TRACE=1 STATE_DIRECTORY=$PWD/state OTEL_TRACES_SAMPLER=parentbased_always_off
	SHOAL_TRACE='' sagarun submit -q -i a thumb
	drain thumb -- sh -c './note "$TRACEPARENT"'
	[[ $(<did) == 00-*-02 ]]
	run -1 span tree
}

@test "SAGA_TOKEN grows with each attempt, also after --again" {
	define '{"id":"a","run":"./note $SAGA_TOKEN; [ $SAGA_ATTEMPT = 2 ] || exit 75",
	    "retry":{"delay":0}}'
	submit one s
	drain s.json
	submit one --again
	drain s.json
	[ "$(grep -cx '[1-9][0-9]*' did)" -eq 4 ]
	sort -cnu did
}

# ---- The store.

@test "--keep removes the worker's ended jobs with their inner sagas, and frees their ids" {
	define_inner "$(step i)"
	define '{"id":"in","saga":"inner.json"}'
	sagarun run inner.json -i plain
	submit other t
	drain t -- true
	submit later s --in 1h
	submit one s
	drain s.json
	drain --keep 1h s.json
	has_ids later one one.in other plain
	drain --keep 0s s.json
	has_ids later other plain
	start_worker --keep 0s s.json
	[ "$(sagarun submit --json -i one s)" = '{"id":"one","new":true}' ]
	wait_for 60 has_ids later other plain
	did i i i
}

# Appends enough events that the next worker writes a checkpoint.
append_unrelated_events() { seq 4100 | evlog append -q other -t Counted --commit 5000; }

@test "after a checkpoint a worker skips the old events, but finds delayed and stuck jobs" {
	define '{"id":"a","run":"[ -e go ] || kill -KILL $$; ./note $SAGA_ID","once":true}'
	submit stuck s
	submit delayed s --in 1h
	submit foreign t foreign
	append_record invalid SagaSubmitted '{}'
	append_unrelated_events
	run -3 drain s.json
	[[ $output == *"skipping job 'invalid'"* ]]
	is stuck stuck
	touch go
	sagarun retry stuck a --why 'the cause is fixed'
	set_disk_faults sagas 'wall 7200'
	# A worker that read the old events would report the invalid job again.
	run -0 with_faulty_disk sagas drain s.json
	[ -z "$output" ]
	drain t -- ./note
	did stuck delayed foreign
}

@test "a job that committed before the checkpoint can be undone" {
	define "$(step a)"
	submit one s
	drain s.json
	append_unrelated_events
	drain s.json
	[ "$(evlog read '$jobs' -o data | jq -c .jobs)" = '[]' ]
	run -4 sagarun undo one --why refund -w 0s
	drain s.json
	did a -a
}

@test "a checkpoint that was imported from another store is ignored" {
	submit a t a
	append_unrelated_events
	drain u -- true
	evlog export --all >events
	grep -q JobsCheckpoint events
	remove_store
	evlog init sagas
	submit first t first
	evlog import -q events
	drain t -- ./note
	did first a
}

@test "evlog compact does not disturb a worker's running, waiting and queued jobs" {
	define "$gate_step,$signal_step,$(step a)"
	submit old t
	drain t -- true
	sagarun gc --older 0s
	submit one s
	submit two s
	start_worker s.json
	await_line g
	evlog compact -q
	evlog stat --json | jq -e '.removed > 0'
	touch go
	wait_for 60 step_is two g 'done'
	sagarun signal one go
	await one
	sagarun gc --older 0s
	evlog compact -q
	sagarun signal two go
	await two
	did g g. g g. a a
	[ ! -s worker.err ]
}

@test "a worker exits with status 78 if its store is removed" {
	start_worker t -- true
	wait_for 60 worker_is_ready
	submit a t
	await a
	remove_store
	worker_exits_with 78
	grep -q 'has been removed or replaced' worker.err
	[ ! -e sagas ]
}

@test "on a full disk a worker starts no job, and it continues when space is free" {
	drain t -- ./note
	submit a t a
	set_disk_faults sagas 'full 0'
	with_faulty_disk sagas start_worker t -- ./note
	wait_for 60 grep -q 'o space' worker.err
	[ ! -e did ]
	set_disk_faults sagas
	await a
	did a
}

@test "--drain exits with status 74 if the disk stays full" {
	drain t -- ./note
	submit a t a
	set_disk_faults sagas 'full 0'
	fails_with 74 'o space' with_faulty_disk sagas drain t -- ./note
	is a queued
}

@test "jobs stay queued while the worker's program is missing" {
	start_worker -j 2 n -- ./note
	wait_for 60 worker_is_ready
	mv note note.away
	submit one n a
	wait_for 60 grep -q "'one' stays in the queue" worker.err
	wait_for 60 job_has one '.state == "queued" and has("no_worker_since")'
	mv note.away note
	await one
	[ "$(<did)" = a ]
	submit two n -- b
	job_has two 'has("no_worker_since") | not'
}

@test "a job runs once if the address space has room for only one mapping of the log" {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers need more address space'
	submit one n a
	(
		ulimit -v 500000
		drain n -- ./note
	)
	await one
	did a
}

@test "a worker reuses its step supervisor, and leaks no variables or descriptors between jobs" {
	submit one n
	TRACEPARENT=00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01 submit two n
	seq 100 | sagarun submit -q n --lines >/dev/null
	(
		ulimit -n 64 # A descriptor that leaks with each job would exhaust this limit.
		drain n -- sh -c 'echo "$PPID ${TRACEPARENT:+traced}" >>did' sh
	)
	sagarun wait -q -w 0
	[ "$(cut -d ' ' -f 1 did | sort -u | wc -l)" -lt 50 ]
	[ "$(grep -n traced did | cut -d : -f 1)" = 2 ]
}

@test "a worker still runs the next job after its step supervisor or watchdog was killed" {
	start_worker n -- sh -c 'echo "$PPID" >watcher; echo "$1" >>did' sh
	submit one n a --wait
	pkill -KILL -P "$(<watcher)" -x shoal-guard || : # An idle watcher may have exited.
	submit two n b --wait
	kill -KILL "$(<watcher)" || :
	wait_for 60 gone "$(<watcher)"
	submit three n c --wait
	did a b c
	wait_for 60 gone "$(<watcher)"
	[ ! -s worker.err ]
}

@test "if a reused step supervisor is killed, its command is stopped before it runs again" {
	cat >job <<-'END'
	echo "$1" >>did
	[ "$1" = second ] && [ ! -e again ] || exit 0
	trap 'echo stopping; echo stopped >>did; exit 1' TERM
	touch again
	kill -KILL $PPID
	until [ -e stop ]; do sleep 0.01; done
	END
	submit one n first
	submit two n second
	drain n -- sh job
	await one two
	did first second stopped second
}

stoppable='echo "$PPID" >supervisor; trap "./note stopped; exit" TERM; ./gate x & wait'

@test "a command is stopped if its worker and its supervisor are killed together" {
	start_worker n -- sh -c "$stoppable" sh
	submit one n
	await_line x
	kill -KILL "$worker" "$(<supervisor)"
	await_line stopped
}

@test "a step supervisor starts its own watchdog process when its runner is killed" {
	start_worker n -- sh -c "$stoppable" sh
	submit one n
	await_line x
	exits_with 1 pgrep -P "$(<supervisor)" -x shoal-guard
	kill -KILL "$(runners)"
	wait_for 60 pgrep -P "$(<supervisor)" -x shoal-guard
	kill -KILL "$(<supervisor)"
	await_line stopped
}

@test "a reused step supervisor passes on outputs of several hundred kilobytes completely" {
	define '{"id":"a","run":"yes | head -c 200000","output":"text"},
	    {"id":"b","run":"yes | head -c 900000","output":"text"},{"id":"c","run":"true"},
	    {"id":"d","run":"wc -c <\"$SAGA_CONTEXT\" >>did"}'
	submit one s
	submit two s
	drain s.json
	await one two
	[[ $(uniq did | wc -l) -eq 1 && $(uniq did) -gt 1100000 ]]
}

@test "a job that kills its watcher three times is stuck, and not rolled back" {
	submit one n
	exits_with 3 drain n -- sh -c 'echo x >>did; kill -KILL $PPID' sh
	did x x x
	job_has one '.state == "stuck"'
}

@test "a worker does not use up attempts after its store was moved" {
	submit first n first
	submit second n second
	start_worker n -- ./gate
	await_line first
	mv sagas moved
	touch go
	worker_exits_with 78
	[ "$(sagarun -s moved list --state queued | cut -d ' ' -f 1)" = second ]
}

@test "resume --due does not continue the inner saga of a job" {
	define '{"id":"n","saga":"inner.json"}'
	define_inner '{"id":"w","wait":{"signal":"go"}},{"id":"a","run":["./note","a"]}'
	submit one s
	run -0 drain s.json
	[ -z "$output" ]
	sagarun signal one.n go
	sagarun resume --due
	[ ! -e did ]
	sagarun retry one n --why 'poll now'
	drain s.json
	did a
}

@test "a job's no_worker_since is the time when the last worker that could run it stopped" {
	submit first n first
	submit second n second
	submit tagged n --tag gpu
	start_worker n -- ./gate
	await_line first
	kill "$worker"
	wait_for 60 grep -q 'stopping after' worker.err
	touch go
	worker_exits_with 0
	job_has second '.state == "queued" and .no_worker_since > .since'
	job_has tagged '.no_worker_since == .since'
}

@test "retry explains what to do with a job that is queued or has failed" {
	submit one n
	fails_with 1 'is still queued' sagarun retry one command --why test
	exits_with 1 drain n -- false
	fails_with 1 'submit --again -i one' sagarun retry one command --why test
}

@test "a worker lets a running hook finish after the first SIGTERM" {
	define '{"id":"a","run":["true"]}' '"on":{"committed":["./gate","hook"]}'
	submit one s
	start_worker s.json
	await_line hook
	kill "$worker"
	wait_for 60 grep -q 'stopping after' worker.err
	touch go
	worker_exits_with 0
	grep -qxF hook. did
}

@test "the examples of the man page run" {
	remove_store
	touch a.jpg b.jpg
	run_examples "$tests/../../man/sagarun-jobs.1"
	[ "$(sagarun list --state committed | grep -c 'thumb.*jpg')" -eq 2 ]
}
