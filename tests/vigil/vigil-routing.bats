# Which receiver gets an alert: routing, broken receivers, and edits of the receivers file.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/server

setup() {
	server_setup
	export VIGIL_HOST=db1 SHOAL_ENV=$PWD/env STATE_DIRECTORY=$PWD/state
	export DLOCK_STORE=$STATE_DIRECTORY
	touch env
}
teardown() { server_teardown; }

receivers() { (umask 077 && printf '%s\n' "$@" >vigil-receivers); }
fail_job() { run -1 vigil run "$1" 24h -- false; }
check() { vigil check --no-host; }
# fails HOST JOB: reports a failed run to the server.
fails() { { word "$1" && ended "$1" "$2" -60 1 1; } | report; }
jobs_in() { cut -d ' ' -f 1 "$1" | xargs; }
has_jobs() { [ -e "$1" ] && [ "$(jobs_in "$1")" = "$2" ]; }
is_pending() { [ "$(json .untold)" = "$1" ]; }
# age_message QUEUE: makes the pending message 700 seconds old.  Its file name is the time at which
# it was queued.
age_message() { mv "$1"/0* "$1/$(printf %011d000000000 $((EPOCHSECONDS - 700)))"; }

@test "check routes messages by job= filters, and sends unmatched messages to all receivers" {
	receivers 'job=db-*,dump command cat >>db' 'job=web host=db? command job=x cat >>web'
	for job in db-a dump other web; do fail_job $job; done
	check
	vigil run dump 24h -- true
	vigil check --no-host --remind 1ms
	sed -i 's/^reminder: //' db web
	has_jobs db 'db-a dump other db-a other dump'
	has_jobs web 'other web other web'
}

@test "a server routes by host, and an alert links to its job or host" {
	receiver hook 200
	receivers 'command echo "$VIGIL_LINK" >>all' 'host=web* command cat >>web' \
	    "slack http://$receiver/ job=*"
	serve
	word web1 '"notes":[{"name":"memory","text":"full"}]' | report
	wait_for 60 test -s all
	fails db1 backup
	wait_for 60 has_jobs all "$at/#host=web1 $at/#host=db1&user=root&job=backup"
	wait_for 60 is_pending 0
	has_jobs web web1:
	[ "$(grep -c ^POST hook)" = 1 ]
	grep -F "$at/#host=db1&amp;user=root&amp;job=backup" hook
}

@test "rejected messages do not delay another alert, in a check or in a server" {
	receivers 'command case $ALERT in *bad*) exit 1;; esac; cat >>got'
	for job in bad1 bad2 bad3 good; do
		fail_job $job
		check
	done
	has_jobs got good
	serve
	for i in 1 2; do
		fails db1 bad$i
		wait_for 60 is_pending $i
	done
	fails db1 fine
	wait_for 60 has_jobs got 'good fine'
}

@test "a check reports a broken receiver and its recovery once, through the other receivers" {
	receivers 'command test -e up && cat >>broken' 'job=other command cat >>got'
	fail_job one
	check
	age_message store/pending/command-1.*
	run -1 vigil run shoal-doctor 5m -- shoal doctor
	for _ in 1 2 3; do check; done
	[[ $(<got) == 'db1: receiver command-1: does not accept its messages: exit 1'* ]]
	touch up
	for _ in 1 2 3; do check; done
	has_jobs got 'db1: db1:'
	tail -n 1 got | grep 'resolved at'
	has_jobs broken one
}

@test "alerts about broken receivers go to the only working receiver despite its job= filter" {
	receivers 'command exit 1' 'command exit 2' 'job=other command cat >>got'
	fail_job one
	check
	age_message store/pending/command-1.*
	age_message store/pending/command-2.*
	for _ in 1 2 3; do check; done
	grep 'receiver command-1: does not accept' got
	grep 'receiver command-2: does not accept' got
}

@test "check does not remove an unrelated directory in the store's pending directory" {
	fail_job one
	mkdir -p store/pending/invoices
	touch store/pending/invoices/a.pdf
	receivers 'command cat >>got'
	check
	[ -e store/pending/invoices/a.pdf ]
}

@test "a server that starts without receivers keeps their pending messages" {
	receivers 'command test -e up && cat >>got'
	serve
	fails db1 one
	wait_for 60 grep -q 'cannot deliver' log
	stop "$server"
	receivers '# empty'
	serve
	touch up
	receivers 'command test -e up && cat >>got'
	wait_for 60 has_jobs got one
}

@test "hosts announce the alerts that are left on a server when its last receiver is removed" {
	report_to() { VIGIL_RECEIVERS='' vigil check --no-host --server "$at"; }
	receivers 'command false'
	serve
	fail_job one
	[ -z "$(report_to)" ]
	wait_for 60 is_pending 1
	curl -fsS "$at/ping/any/nightly/fail"
	wait_for 60 is_pending 2
	receivers '# empty'
	wait_for 60 grep -q 'was read again' log
	is_pending 2
	run -0 report_to
	[[ ${lines[0]} == "the server $at has undelivered alerts"* ]]
	[[ ${lines[1]} == 'reminder: one on db1 failed'* && $output != *nightly* ]]
	[ -z "$(report_to)" ]
	receivers 'command cat >>got'
	wait_for 60 has_jobs got 'one nightly'
	[ "$(report_to)" = "the server $at has no undelivered alerts any more" ]
	[ -z "$(report_to)" ]
}

@test "hosts announce each change in the alerts of ping jobs on a server without receivers" {
	report_to() { VIGIL_RECEIVERS='' vigil check --no-host --server "$at"; }
	serve
	fail_job own
	[[ $(report_to) == 'own on db1 failed'* ]]
	curl -fsS "$at/ping/any/nightly/fail"
	run -0 report_to
	[[ $output == "the server $at has undelivered alerts of 1 job "* ]]
	[[ $output != *nightly* && $output != *reminder* ]]
	[ -z "$(report_to)" ]
	curl -fsS "$at/ping/any/weekly/fail"
	[[ $(report_to) == *'alerts of 2 jobs '* ]]
	curl -fsS "$at/ping/any/nightly"
	vigil mute -s "$at" weekly 1h
	[ "$(report_to)" = "the server $at has no undelivered alerts any more" ]
	[ -z "$(report_to)" ]
}

@test "a server reports a broken receiver, and delivers its pending alerts after a fix" {
	receiver hook '410 channel_is_archived' '410 channel_is_archived'
	receivers "slack http://$receiver/" 'command cat >>got'
	serve
	fails db1 one
	wait_for 60 grep -q 'cannot deliver' log
	stop "$server"
	age_message store/server/pending/slack-1.*
	serve
	wait_for 60 grep -q 'receiver slack-1: does not accept.*410' got
	run -1 shoal doctor --json
	[ "$(jq -r .id <<<"$output")" = vigil-server/receiver/slack-1 ]
	receiver corrected 200
	receivers "slack http://$receiver/" 'command cat >>got'
	wait_for 60 grep -q 'receiver slack-1.*resolved at' got
	wait_for 60 is_pending 0
	[ "$(grep -c slack-1 got) $(grep -c ^POST corrected)" = '2 1' ]
	shoal doctor
}

@test "a server reloads its receivers file after an edit, unless the file is invalid" {
	serve
	receivers 'command cat >>first'
	fails db1 one
	wait_for 60 has_jobs first one
	receivers 'SECRET cat >>second'
	wait_for 60 grep -q ': receivers: the edited file is not used' first
	grep 'keeping the previous receivers.*line 1' log
	receivers 'command cat >>second' 'command cat >>first'
	fails db1 two
	wait_for 60 grep -qs '^two' second
	wait_for 60 grep -q ': receivers: .*resolved at' first
	run -1 grep '^one\|SECRET' second log
}

@test "a restored server delivers the messages that were pending in its backup" {
	receivers 'command test -e up && cat >>late' 'command cat >>got'
	serve
	fails db1 one
	wait_for 60 has_jobs got one
	wait_for 60 is_pending 1
	stop "$server"
	shoal backup copies
	rm -r store
	shoal restore copies
	touch up
	serve
	wait_for 60 has_jobs late one
	has_jobs got one
}

@test "the pending alerts of a changed or removed line are routed by the current lines" {
	receivers 'job=db,web command false' 'job=lost command exit 2' 'job=x command cat >>x'
	for job in db lost web; do fail_job $job; done
	check
	receivers 'job=web command cat >>web' 'job=db command cat >>db' 'job=x command cat >>x'
	run -0 check
	[[ $output == *'command-2 no longer exists, so its pending messages (1) were routed'* ]]
	[ "$(sort db | jobs_in -), $(sort web | jobs_in -)" = 'db lost, lost web' ]
	has_jobs x lost
}

@test "pending messages reach a replacement receiver unchanged and exactly once" {
	local save='command cat - "$VIGIL_JSON" >>'
	receivers "${save}all" 'command exit 1' 'command exit 2' 'command exit 3'
	run -1 vigil run one 24h -- sh -c 'echo "a \"ä\""; false'
	fail_job two
	vigil run two -- true
	check
	vigil run one -- true
	check
	receivers "${save}all" "${save}first" 'command exit 3'
	check
	receivers "${save}all" "${save}first" "${save}second"
	check
	cmp all first
	cmp all second
}

@test "PagerDuty gets the resolution of an open incident even if a new filter excludes the job" {
	receiver pager 202
	pager="pagerduty $(printf %032d 0) url=http://$receiver/"
	receivers 'command false'
	serve
	fails db1 one
	wait_for 60 is_pending 1
	receivers "$pager"
	wait_for 60 grep -qs '"trigger".*"links":.*"href":"[^"]*job=one"' pager
	receivers "$pager job=backup" 'command true'
	{ word db1 && ended db1 a -50 1 1 && ended db1 a -40 1 0 && ended db1 one -30 1 0; } |
	    report
	wait_for 60 awk '/"resolve"/ { n++ } END { exit n != 2 }' pager
	[ "$(grep -c '"trigger"' pager)" = 1 ]
}

@test "check reports an invalid line in the receivers file only once" {
	receivers 'command cat >>all' 'jobs=db command cat >>db'
	for job in db web; do fail_job $job; done
	for _ in 1 2; do run -78 check; done
	grep '^db1: receivers: the file is invalid' all
	receivers 'command cat >>all' 'job=db command cat >>db'
	check
	has_jobs all 'db1: db web db1:'
	has_jobs db db
}

@test "an alert about a silent host goes to the receivers whose filters match its jobs" {
	local save='command echo $VIGIL_STATUS >>'
	receivers "${save}all" "job=back* ${save}backup" "job=web ${save}web"
	serve --silence 2s
	{ word db1 && ended db1 backup -60 1 0; } | report
	wait_for 60 has_jobs backup firing
	word db1 | report
	wait_for 60 grep -q resolved backup
	wait_for 60 grep -q resolved all
	[ ! -e web ]
}

@test "ls shows the status of a proxy's error page, and not its HTML" {
	receiver proxy '502 <html><title>502 Bad Gateway</title></html>'
	SHOAL_TIMEOUT=1s run ! vigil ls -s "http://$receiver"
	[[ $output == *502* && $output != *'<'* ]]
}
