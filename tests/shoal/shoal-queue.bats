# shoal doctor, status, backup and restore with the job queue of sagarun.

load ../lib/common
load lib/doctor

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	doctor_setup
}
teardown() { stop_busy_worker; }

needs_faketime() {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers want to be loaded first'
	needs faketime
}

# submit_earlier MINUTES ARGUMENT...: submits jobs as if it were that many minutes ago.
submit_earlier() { faketime -f "-$1m" sagarun submit -q "${@:2}" >/dev/null; }

state_line() { shoal status --json | jq -r 'select(.part == "sagarun").state'; }

# start_busy_worker NAME: starts a worker, and waits until it runs a job.  The job does not end
# before stop_busy_worker.
start_busy_worker() {
	sagarun work "$1" -- sh -c 'touch began; until [ -e go ]; do sleep 0.05; done' 3>&- &
	started $!
	wait_for 60 test -e began
}

stop_busy_worker() {
	touch go
	stop_started
}

# bats test_tags=quick
@test "jobs without a worker are one problem for each name, after five minutes" {
	needs_faketime
	submit_earlier 7 thumb -i oldest
	submit_earlier 6 mail -i letter
	submit_earlier 6 thumb -i older
	sagarun submit -q thumb -i new
	sagarun submit -q video -i recent
	run -1 shoal doctor
	[ "$output" = "sagarun: 1 job of 'mail' has no worker: sagarun status letter
sagarun: 3 jobs of 'thumb' have no worker: sagarun status oldest" ]
	ids_are sagarun/no-worker/{mail,thumb}
	sagarun work --drain thumb -- true
	ids_are sagarun/no-worker/mail
}

@test "the alerts of ten stuck sagas stay open when an alert for a missing worker is added" {
	needs_faketime
	for i in {10..19}; do stuck_saga "s$i"; done
	[ "$(alerts | grep -c 'is stuck')" -eq 10 ]
	submit_earlier 7 mail
	alerts >mail
	grep -q "'mail' has no worker" mail
	[ "$(grep -c resolved mail)" -eq 0 ]
	[ "$(shoal metrics | grep -c '^shoal_problem{.*sagarun/stuck/')" -eq 10 ]
}

@test "status counts new jobs without a worker at once, but not delayed jobs" {
	echo '{"saga":"s","steps":[{"id":"a","run":["true"]}]}' | sagarun run - -q
	[ "$(state_line)" = '1 saga, 0 in progress, 0 stuck' ]
	sagarun submit -q thumb --in 1h
	[ "$(state_line)" = '2 sagas, 0 in progress, 0 stuck, 1 queued' ]
	sagarun submit -q thumb
	[ "$(state_line)" = '3 sagas, 0 in progress, 0 stuck, 2 queued, 1 without a worker' ]
	shoal doctor
}

@test "a delayed job without a worker is reported only five minutes after it is due" {
	needs_faketime
	submit_earlier 60 soon --in 59m
	submit_earlier 60 overdue --in 50m
	ids_are sagarun/no-worker/overdue
}

@test "doctor does not report a queued job whose worker is only busy with another job" {
	needs_faketime
	submit_earlier 20 thumb -i first
	submit_earlier 10 thumb -i second
	start_busy_worker thumb
	shoal doctor
	[ "$(state_line)" = '2 sagas, 1 in progress, 0 stuck, 1 queued' ]
	submit_earlier 10 thumb -i tagged --tag gpu
	run -1 shoal doctor
	[ "$output" = "sagarun: 1 job of 'thumb' has no worker: sagarun status tagged" ]
}

@test "a missing worker raises a single alert, even when jobs are added and cancelled" {
	needs_faketime
	submit_earlier 20 thumb -i first
	[ "$(alerts)" = "db1: sagarun: 1 job of 'thumb' has no worker: sagarun status first" ]
	seq 30 | submit_earlier 10 thumb --lines
	sagarun undo first --why 'not needed'
	[ -z "$(alerts)" ]
	sagarun work --drain thumb -- true
	run alerts
	[[ ${#lines[@]} -eq 1 && $output == "db1: resolved: sagarun: "*" no worker: "* ]]
}

@test "stuck jobs are one alert for each name, and do not hide a missing worker" {
	needs_faketime
	seq 12 | sagarun submit -q pay --lines >ids
	exits_with 3 sagarun work --drain -j 4 --once --timeout 20ms pay -- sh -c 'exec sleep 60'
	run alerts
	[[ ${#lines[@]} -eq 1 && $output == "db1: sagarun: 12 jobs of 'pay' are stuck: "* ]]
	grep -x "${output##*: sagarun status }" ids
	submit_earlier 10 thumb -i first
	[ "$(alerts)" = "db1: sagarun: 1 job of 'thumb' has no worker: sagarun status first" ]
	ids_are sagarun/no-worker/thumb sagarun/stuck-jobs/pay
}

@test "100,000 jobs without a worker are counted by name" {
	mkdir bin sagas
	touch sagas/FORMAT
	cp "$B/bin/shoal" bin
	cat >bin/sagarun <<-'END'
		#!/bin/sh
		job='"state":"queued","no_worker_since":"2020-01-01T00:00:00.000000Z"'
		seq -f '{"id":"a%g","saga":"a",'"$job}" 60000
		seq -f '{"id":"b%g","saga":"b",'"$job}" 40000
	END
	chmod +x bin/sagarun
	run -1 bin/shoal doctor
	[ "$output" = "sagarun: 60000 jobs of 'a' have no worker: sagarun status a1
sagarun: 40000 jobs of 'b' have no worker: sagarun status b1" ]
}

# bats test_tags=quick
@test "shoal backup saves a queue while a worker runs, and its jobs run after a restore" {
	sagarun submit -q thumb a -i first
	sagarun submit -q thumb b -i second
	start_busy_worker thumb
	run -0 --separate-stderr shoal backup copies
	[ -z "$stderr" ]
	stop_busy_worker
	rm -r sagas
	run -0 shoal restore copies
	[ "$output" = 'sagarun: restored' ]
	[ "$(state_line)" = '2 sagas, 1 in progress, 0 stuck, 1 queued, 2 without a worker' ]
	sagarun work --drain thumb -- touch
	sagarun wait -w 0 first second
	[[ -e a && -e b ]]
}
