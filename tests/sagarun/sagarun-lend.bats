# Tests jobs that wait for other jobs, and lend their worker slots to those jobs meanwhile.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/jobs"

setup() { jobs_setup; }
teardown() { jobs_teardown; }

# job NAME CODE: defines a job in the directory jobs.  The shell code gets the argument as $1.
job() {
	mkdir -p jobs
	printf '%s\n' "$2" >"$1.sh"
	printf '{"saga":"%s","params":{"arg":{"default":""}},"steps":[{"id":"a","run":%s}]}' \
	    "$1" "[\"sh\",\"-e\",\"$1.sh\",\"\${params.arg}\"]" >"jobs/$1.json"
}

# Starts a worker with the job p, and returns while the first of its three children runs.
start_parent() {
	job p 'seq 3 | sagarun submit c --lines -i "$SAGA_ID-part" --wait; ./note p'
	job c './gate "$1"'
	submit p p
	start_worker jobs
	await_line 1
}

stop_worker() {
	kill "$worker"
	wait_for 60 grep -q 'stopping after' worker.err
}

# bats test_tags=quick
@test "a waiting job lends its worker slot to its child jobs, and to no other job" {
	job p './note "$1"; seq 2 | sagarun submit c --lines --wait; ./note "$1."'
	job c './gate "$1"'
	touch go
	printf '%s\n' a b c | sagarun submit -q p --lines
	drain jobs
	did a 1 1. 2 2. a. b 1 1. 2 2. b. c 1 1. 2 2. c.
}

@test "a worker with one slot completes a chain of six jobs that each wait for the next job" {
	job p '[ "$1" = 0 ] || sagarun submit p $(($1 - 1)) | sagarun wait -; ./note "$1"'
	submit p p 5
	start_worker jobs
	await p
	did 0 1 2 3 4 5
	has_one_runner() { [ "$(runners | wc -l)" -eq 1 ]; }
	wait_for 60 has_one_runner
}

@test "a job lends its worker slot to a child job submitted through a wrapper, saga or hook" {
	define_inner '{"id":"a","run":"sagarun submit c saga --wait"}'
	job c './note "$1"'
	job p 'python3 -c "import subprocess, sys; subprocess.run(sys.argv[1:])" \
		    setsid -w timeout 60 env -u SAGA_ID sagarun submit c wrapped --wait
		sagarun run inner.json
		echo x x x | xargs -n 1 -P 3 sagarun submit c --wait'
	define '{"id":"in","saga":"inner.json"}' '"on":{"committed":"sagarun submit c hook --wait"}'
	submit p p
	submit s s
	drain jobs s.json
	did wrapped saga x x x saga hook
}

@test "a waiting job lends its worker slot to a grandchild job if the child runs elsewhere" {
	job p 'sagarun submit c --wait; ./note p'
	job c 'sagarun submit g --wait; ./note c'
	job g './note g'
	submit p p
	start_worker jobs/c.json
	drain jobs/p.json jobs/g.json
	did g c p
}

@test "a waiting job lends its worker slot to a child job that is delayed and then retried" {
	job p 'sagarun submit c --in 200ms --wait; ./note p'
	job c './note c; [ "$SAGA_ATTEMPT" = 2 ] || exit 75'
	submit p p
	drain -w 0s jobs
	did c c p
}

@test "a child job keeps the borrowed worker slot until it ends, even if its parent ends first" {
	job p 'sagarun submit c 1 --wait & until [ -e did ]; do sleep 0.05; done; kill $!'
	job c './gate "$1"'
	submit p p
	submit other c 2
	start_worker jobs
	await p
	is other queued
	touch go
	await other
	did 1 1. 2 2.
}

@test "a stopping worker still runs the child jobs that a running job waits for, but no other job" {
	start_parent
	submit other c other
	stop_worker
	touch go
	worker_exits_with 0
	did 1 1. 2 2. 3 3. p
	is other queued
}

@test "a parent job that is interrupted and retried does not duplicate its child jobs" {
	start_parent
	stop_worker
	is_gone_after_signal() { ! kill "$worker" || gone "$worker"; }
	wait_for 60 is_gone_after_signal
	touch go
	drain jobs
	did 1 1 1. 2 2. 3 3. p
}

@test "after a worker is killed, a new worker runs the child jobs that a job is waiting for" {
	start_parent
	kill -KILL "$worker"
	touch go
	start_worker jobs
	await p
	[ "$(sort did | paste -sd ' ')" = '1 1. 2 2. 3 3. p' ]
}

@test "in a job, wait without ids waits for its child jobs, or for older jobs if it has none" {
	job p 'sagarun submit c "$1"; sagarun wait; ./note "$1."'
	job c 'sagarun wait; ./note "$1"'
	submit a p a
	submit b p b
	submit last c last --priority 1
	drain jobs
	did a a. b b. last
	seq 4 | sagarun submit p --lines >accepted
	seq 4 | sagarun submit c --lines >>accepted
	drain -j 3 jobs
	await - <accepted
}

@test "abort cancels a job's unfinished child jobs, which run again when it is resubmitted" {
	start_parent
	touch go-1
	await_line 2
	fails_with 0 'they are not rolled back' sagarun abort p --why test
	has_three_undone() { [ "$(sagarun list --state undone | wc -l)" = 3 ]; }
	wait_for 60 has_three_undone
	rm did
	touch go
	submit p --again
	await p
	did 2 2. 3 3. p
}

@test "a retried parent job reruns its committed child job if the submitting step was undone" {
	job c 'touch out'
	define '{"id":"a","run":"sagarun submit c -i $SAGA_ID-part --wait","undo":"rm out"},
	    {"id":"b","run":"test -e ok"}'
	submit p s
	exits_with 1 drain jobs s.json
	touch ok
	sagarun submit --failed
	drain jobs s.json
	is p committed
	[ -e out ]
}

@test "a job that waits in undo lends its worker slot to the rollback of its child job" {
	job c true
	job p 'sagarun submit c -i part --wait; sagarun undo part --why test -w 30s'
	submit p p
	drain jobs
	is p committed
}

@test "a stopping worker exits even if a running job's descendant is waiting for a signal" {
	define "$(step first)"',{"id":"w","wait":{"signal":"go"}}'
	job p 'sagarun submit s -i part --wait'
	job top 'sagarun submit p -i p --wait'
	submit top top
	start_worker jobs s.json
	await_line first
	stop_worker
	worker_exits_with 0
	sagarun signal part go
	drain jobs s.json
	is top committed
	did first
}

@test "a stopping worker exits even if a running job waits for a child job in a paused queue" {
	define "$(step part)"
	job p 'sagarun submit s -i part --wait'
	submit p p
	sagarun pause s
	start_worker jobs s.json
	wait_for 60 is part queued
	stop_worker
	worker_exits_with 0
	sagarun continue s
	drain jobs s.json
	is p committed
	did part
}
