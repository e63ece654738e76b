# Workers that cannot start their jobs, and commands that have lost their worker.
# shellcheck disable=SC2154 # start_worker sets $worker

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/jobs"

setup() { jobs_setup; }
teardown() { jobs_teardown; }

# define_job NAME CODE: writes NAME.json, whose only step runs the code as the script ./NAME.
define_job() {
	printf '#!/bin/sh\n%s\n' "$2" >"$1"
	chmod +x "$1"
	printf '{"saga":"%s","steps":[{"id":"x","run":["./%s"]}]}\n' "$1" "$1" >"$1.json"
}

@test "jobs whose program is missing stay queued, while jobs with other names run" {
	define_job a './note a'
	define_job b './note b'
	start_worker a.json b.json
	wait_for 60 worker_is_ready
	mv a a.away
	submit a1 a
	wait_for 60 job_has a1 '.state == "queued" and has("no_worker_since")'
	submit b1 b
	await b1
	mv a.away a
	await a1
	did b a
}

@test "--drain runs the other jobs before it exits with status 78 for a job's missing program" {
	define_job a './note a'
	define_job b 'rm -f a; ./note b'
	submit b1 b
	submit a1 a
	submit b2 b
	fails_with 78 "'a1' stays in the queue" drain a.json b.json
	did b b
	is a1 queued
}

@test "--drain exits if a step waits for a job whose program is missing" {
	define_job a './note a'
	define_job b 'rm a; sagarun submit a --wait'
	submit b1 b
	fails_with 78 'stays in the queue' drain a.json b.json
}

@test "queued and begun jobs wait until the worker's removed directory exists again" {
	define '{"id":"w","wait":{"signal":"go"}},{"id":"a","run":["true"]}'
	define_job a true
	mkdir release
	cp a release
	env -C release sagarun work ../s.json ../a.json 2>worker.err 3>&- &
	started $!
	submit begun s
	wait_for 60 is begun waiting
	rm -r release
	sagarun signal begun go
	submit new a
	wait_for 60 grep -q "cannot enter the worker's directory.*'begun' stays" worker.err
	wait_for 60 grep -q "cannot enter the worker's directory.*'new' stays" worker.err
	mkdir next
	cp a next
	mv next release
	await begun new
}

has_output() { sagarun log "$1" --output | grep -qx "$2"; }
has_ended_attempt() { [ "$(events "$1" StepEnded | jq -r .why)" = "$2" ]; }

# Starts the job a and kills its worker, so that the job runs without a worker.  An earlier job
# makes sure that the job runs under a reused supervisor.
orphan_job() {
	touch go-first go-first2 go-first3
	submit first t first
	submit a t a
	start_worker --log-size 1M "$@" t -- \
	    sh -c './gate "$1"; echo one; ./gate "$1"2; echo two; ./gate "$1"3' sh
	await_line a
	local runner
	runner=$(runners)
	kill -KILL "$worker"
	wait_for 60 gone "$runner"
	touch go-a
	wait_for 60 has_output a one
}

@test "abort stops the command of a killed worker" {
	orphan_job
	sagarun abort a --why test
	wait_for 60 has_ended_attempt a stopped
	start_worker t -- true
	run -1 await a
	[ "$(sagarun log a --output | grep -cx one)" = 1 ]
}

@test "abort lets the command of a killed worker finish if it has --once" {
	orphan_job --once
	sagarun abort a --why test
	touch go-a2
	wait_for 60 has_output a two
	touch go
	wait_for 60 has_ended_attempt a exit
}

@test "abort stops the command of a killed worker after a restart of the server" {
	is_on_postgres || skip 'by design: a directory store has no server'
	orphan_job
	postgres_ctl stop
	touch go-a2
	wait_for 60 grep -qx a3 did
	postgres_ctl start
	wait_for 60 has_output a two
	sagarun abort a --why test
	wait_for 60 has_ended_attempt a stopped
}
