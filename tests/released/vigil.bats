# vigil of the previous release and of this tree as hosts and servers.  Each problem must be
# reported once and resolved once, whichever side is upgraded first.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../vigil/lib/server
load ../lib/released

setup() {
	server_setup
	use_previous_release
	export VIGIL_HOST=web1
}
teardown() {
	touch finish
	stop_started
	server_teardown
}

# start_server [with_old]: starts the current or the previous vigil serve, which appends its alerts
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

@test "a host of the previous release reports to a current server, before and after its upgrade" {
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
}

@test "a current host reports to a server of the previous release, before and after its upgrade" {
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

	vigil run doctor 5m -- shoal doctor || :
	host_reports
	wait_for 60 grep -q '^web1: breaker: breaker api' messages
	run ! grep -E 'level=(warn|error)' log

	stop "$server"
	start_server
	host_reports
	host_reports
	[ "$(state_of certs) $(state_of import)" = 'FAILED running' ]
	vigil run certs 24h -- true
	host_reports
	wait_for 60 sent_are 'certs failed,certs is well'
	[ "$(grep -c '^web1: breaker: breaker api' messages)" -eq 1 ]
	[ "$(runs_of backup) $(runs_of certs) $(runs_of report)" = '1 2 2' ]
}

@test "a job that is running during an upgrade of vigil has its failure reported once" {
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
}
