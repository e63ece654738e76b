# Released and current vigil as hosts and servers.  Each problem must be reported once and resolved
# once, whichever side is upgraded first.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../vigil/lib/server
load ../lib/released

setup() {
	server_setup
	export VIGIL_HOST=web1
}
teardown() {
	touch finish
	stop_started
	server_teardown
}

# start_server [with_old]: starts the current or the released vigil serve, which appends its alerts
# to the file `messages`.
start_server() {
	export VIGIL_STORE=$PWD/host
	[ -e key ] || with_old vigil keygen key
	"$@" serve -s server --key-file key --notify 'cat >>messages'
}

# host_reports [with_old]: sends the host's report.  It must print nothing, because cron mails
# output.
host_reports() {
	run -0 "$@" vigil check --no-host --server "$at" --key-file key
	[ -z "$output" ]
}

state_of() { json ".list[] | select(.job == \"$1\") | .state"; }
runs_of() { json '.job.history | length' "/v1/job?host=web1&user=$(id -un)&job=$1"; }

# sent_are TEXT: compares the messages so far with TEXT, such as "certs failed,certs is well".  They
# are sent in order, so an unexpected message would arrive before the last expected message.
sent_are() {
	[ "$(sed -n 's/^\([a-z]*\) on web1 \(failed\|is well\).*/\1 \2/p' messages 2>/dev/null |
	    paste -sd ,)" = "$1" ]
}

old_host_new_server() {
	start_server
	with_old vigil run backup 24h -- echo "done"
	with_old vigil run report 24h -- sh -c 'exit 75' || :
	with_old vigil run certs 24h -- sh -c 'echo no reply; exit 3' || :
	host_reports with_old
	host_reports with_old
	wait_for 60 sent_are 'certs failed'
	grep -q 'no reply' messages
	[ "$(with_old vigil ls -s "$at" --json | jq -r .job | sort | xargs)" = \
	    'backup certs report' ]
	with_old vigil ls -s "$at" | grep 'certs .*FAILED'

	# The host is upgraded.
	host_reports
	vigil run certs 24h -- true
	host_reports
	wait_for 60 sent_are 'certs failed,certs is well'
	[ "$(runs_of backup) $(runs_of certs) $(runs_of report)" = '1 2 1' ]
	stop "$server"
}

@test "a host with a released vigil reports to a current server, before and after its upgrade" {
	each_old old_host_new_server vigil
}

new_host_old_server() {
	local sent='certs failed'
	export BREAKER_STORE=$PWD/breakers DLOCK_STORE=$PWD/locks STATE_DIRECTORY=$PWD/state
	start_server with_old
	vigil run backup 24h -- echo "done"
	vigil run certs 24h -- sh -c 'echo no reply; exit 3' || :
	for _ in 1 2; do vigil run report 24h -- dlock --once=7d report true; done
	breaker trip api
	vigil run fetch 24h -- breaker -N api -- true || :
	vigil start import 24h
	host_reports
	host_reports
	wait_for 60 sent_are 'certs failed'
	[ "$(json '.list[].job' | sort | xargs)" = 'backup certs fetch import report' ]
	[ "$(state_of backup) $(state_of report) $(state_of import)" = 'ok ok running' ]
	vigil ls -s "$at" | grep 'certs .*FAILED'

	# A server of 0.1.0 does not support problem lists, so it must report the whole job as
	# failed.
	vigil run doctor 5m -- shoal doctor || :
	host_reports
	if is_version_0_1; then
		sent+=',doctor failed'
	else
		wait_for 60 grep -q '^web1: breaker: breaker api' messages
	fi
	wait_for 60 sent_are "$sent"
	run ! grep -E 'level=(warn|error)' log

	stop "$server"
	start_server
	host_reports
	host_reports
	[ "$(state_of certs) $(state_of import)" = 'FAILED running' ]
	# The alert for the whole job is replaced with an alert for each of its problems.
	if is_version_0_1; then sent+=',doctor is well'; fi
	wait_for 60 sent_are "$sent"
	vigil run certs 24h -- true
	host_reports
	wait_for 60 sent_are "$sent,certs is well"
	[ "$(grep -c '^web1: breaker: breaker api' messages)" -eq 1 ]
	[ "$(runs_of backup) $(runs_of certs) $(runs_of report)" = '1 2 2' ]
	stop "$server"
}

@test "a host with the current vigil reports to a released server, before and after its upgrade" {
	each_old new_host_old_server vigil
}

calendar_and_old_server() {
	start_server with_old
	vigil run backup 24h -- true
	vigil run report 'Mon..Fri 06:30; Sat 11:00' -- true
	vigil run certs 'daily UTC' -- sh -c 'echo no reply; exit 3' || :
	vigil run sync 24h -- false || :
	host_reports
	wait_for 60 sent_are 'certs failed,sync failed'
	[ "$(state_of backup) $(state_of report)" = 'ok ok' ]
	[ "$(json .job.due "/v1/job?host=web1&user=$(id -un)&job=report")" = \
	    "$(vigil ls --json | jq -r 'select(.job == "report") | .due')" ]

	# The server does not know the syntax, and uses the due time that the host has sent.
	vigil run tick '*:*:*' --grace 1s -- true
	wait_for 60 is_late_after_report tick
	vigil forget tick
	vigil run certs 'daily UTC' -- true
	host_reports
	wait_for 60 sent_are 'certs failed,sync failed,certs is well'

	# The server can read its own records of these jobs again.
	stop "$server"
	rm server/server/table
	start_server with_old
	host_reports
	[ "$(json '.list[] | "\(.job) \(.state)"' | sort | xargs)" = \
	    'backup ok certs ok report ok sync FAILED' ]
	run ! grep -E 'level=(warn|error)' log
	stop "$server"
}
is_late_after_report() {
	vigil check --no-host --server "$at" --key-file key
	[ "$(state_of "$1")" = LATE ]
}

@test "a released vigil server monitors jobs with calendar schedules from a current host" {
	each_old calendar_and_old_server vigil
}

old_states() { with_old vigil ls --json | jq -r '"\(.job) \(.state)"' | sort | xargs; }

calendar_after_downgrade() {
	export VIGIL_STORE=$PWD/host
	vigil run backup 24h -- true
	vigil run report 'Mon..Fri 06:30' -- true
	vigil check --no-host
	vigil run certs daily -- false || :
	vigil run sync 24h -- false || :
	with_old vigil check --no-host >messages
	sent_are 'certs failed,sync failed'
	[ "$(old_states)" = 'backup ok certs FAILED report ok sync FAILED' ]
	with_old vigil show report | grep -F 'Mon..Fri 06:30'
	rm host/table
	[ -z "$(with_old vigil check --no-host)" ]
	[ "$(old_states)" = 'backup ok certs FAILED report ok sync FAILED' ]
	[ -z "$(vigil check --no-host)" ]
	if is_version_0_1; then run -64 with_old vigil run certs daily -- true; fi
}

@test "a released vigil opens a store that has calendar schedules" {
	each_old calendar_after_downgrade vigil
}

upgrade_during_run() {
	export VIGIL_STORE=$PWD/host
	with_old vigil run long 24h -- sh -c 'touch began; until [ -e finish ]; do sleep 0.05; done
	    echo too slow; exit 4' 3>&- &
	started $!
	wait_for 60 test -e began
	with_old vigil check --no-host
	[ -z "$(vigil check --no-host)" ]
	[ "$(vigil ls --json | jq -r .state)" = running ]
	touch finish
	exits_with 4 wait "${children[-1]}"
	run -0 vigil check --no-host
	[[ $output == 'long on web1 failed: exit 4'*'too slow' ]]

	# After a downgrade the failure is not reported again.
	[ -z "$(with_old vigil check --no-host)" ]
	[ "$(with_old vigil ls --json | jq -r .state)" = FAILED ]
}

@test "a job that is running during an upgrade of vigil has its failure reported once" {
	each_old upgrade_during_run vigil
}

new_options_old_server() {
	start_server with_old
	vigil run sync 1h --ok 24 -- sh -c 'exit 24' || :
	vigil run queue 1h --max 100 -- echo 150
	vigil mute --host web1 1h
	host_reports
	[ "$(state_of sync) $(state_of queue)" = 'ok FAILED' ]
	wait_for 60 sent_are 'queue failed'
	run -1 vigil mute -s "$at" --all 1h
	[[ $output == *'too old to mute hosts'* ]]
	stop "$server"
}

@test "a 0.1.0 server shows the right state for runs with --ok or --max" {
	with_release b2da2d5 new_options_old_server
}

@test "a 0.4.0 server does not take the mute of a problem for a mute of its job or host" {
	use_release f3ce62b
	export BREAKER_STORE=$PWD/breakers STATE_DIRECTORY=$PWD/state
	start_server with_old
	breaker -N pay -- true
	breaker trip pay
	run -1 vigil run doctor 5m -- shoal doctor
	host_reports
	run -1 vigil mute -s "$at" --problem breaker/open/pay --host web1 1h
	vigil mute --problem breaker/open/pay 1h
	run -0 vigil check --no-host --server "$at" --key-file key
	[[ $output == *ProblemMuted* ]]
	host_reports
	[ "$(json '"\(.count) \(.muted_count)"' /v1/problems)" = '1 0' ]
}
