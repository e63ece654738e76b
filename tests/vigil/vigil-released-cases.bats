# Opens the stores of tests/released/cases/vigil-*.bash, whose first comments describe them.
bats_require_minimum_version 1.5.0

load lib/host
load lib/server
load lib/ping
load lib/samples
load ../lib/released_stores

setup() {
	server_setup
	needs_faketime
	export VIGIL_HOST=db1
}
teardown() {
	host_teardown
	server_teardown
}

# open_case CASE: unpacks the case, and sets the clock to a minute after it was written.
open_case() {
	unpack_case "$1"
	clock_after 60
}

jobs_in() { cut -d ' ' -f 1 "$@" | xargs; }
has_no_pending_messages() { [ "$(json .untold)" = 0 ]; }

@test "check delivers the pending messages of 0.2.0 once, and rewrites their status" {
	open_case vigil-pending
	[ -z "$(vigil check -s host --no-host --receivers receivers 2>&1)" ]
	jq -e '(has("message") | not) and .tries == 3' host/pending/command-1.*/status
	touch up
	vigil check -s host --no-host --receivers receivers
	[ "$(jobs_in slow)" = 'one two' ]
	[ ! -e fast ]
}

# Starts the server of vigil-pending, and stops it when its receivers have accepted everything.
deliver_server_messages() {
	touch up
	VIGIL_RECEIVERS=$PWD/receivers serve -s server --notify 'test -e up && cat >>option'
	wait_for 60 has_no_pending_messages
	stop "$server"
}

@test "a server resumes delivering messages where 0.2.0 stopped" {
	open_case vigil-pending
	for _ in 1 2; do deliver_server_messages; done
	[ "$(jobs_in slow option)" = 'one two one two' ]
	[ ! -e fast ]
}

@test "a receiver with a damaged cursor of 0.2.0 gets the messages of the last day" {
	open_case vigil-pending
	head -c 1024 /dev/zero >server/server/messages/cursors/notify-2
	deliver_server_messages
	[ "$(jobs_in slow option)" = 'one two one two' ]
	grep -q 'a damaged cursor was replaced' log
}

@test "pings end the unfinished runs that 0.1.0 has stored" {
	open_case vigil-pings
	serve -s server
	for name in plain bare; do [ "$(ping "any/$name")" = 200 ]; done
	[ "$(ping 'any/open?rid=0b3dff70-2a5b-4d0f-9d4c-6a4e6d5b8a11' -d after)" = 200 ]
	[ "$(json '[.list[].state] | join(" ")')" = 'ok ok ok' ]
	[ "$(job plain '.job.due // "never"')" = never ]
	[ "$(job open .last.output)" = $'before\nafter' ]
}

@test "an alert omits the arguments that 0.3.0 has recorded, on the host and on a server" {
	open_case vigil-arguments
	adopt_root_runs host
	cp -a host joined
	vigil check -s host --no-host >mail
	serve --notify 'cat >>messages'
	vigil check -s joined --no-host --server "$at"
	wait_for 60 grep -qs 'command: expdp' messages
	grep 'command: expdp' mail
	run -1 grep hush mail messages
}

# Installs the store of vigil-user on a host, as if its last check had just ended.
install_user_store() {
	host_setup
	needs_clock
	unpack_case vigil-user
	tar -c -C ann . | in_host tar -xm -C /home/ann
	in_host chown -R ann: /home/ann
	since=$(($(<written) - EPOCHSECONDS))
	after_minutes 1
	as root vigil setup --no-cron # as the package does
}

# shellcheck disable=SC2034 # lib/host reads the variable.
after_minutes() { printf -v ahead %+d $((since + $1 * 60)); }

@test "a user with her own store of 0.1.0 keeps her history and her alerts" {
	install_user_store
	[ "$(as ann vigil show stops | tail -n 1)" = 'before the upgrade' ]
	as ann vigil run broken -- true
	run -1 as ann vigil run after -- false
	[ -z "$(mail_of root)" ]
	[ "$(mail_of ann)" = 'after on db1 failed: exit 1 at TIME
broken on db1 recovered at TIME
unread on db1 failed: exit 1 at TIME' ]
	[ -z "$(mail_of ann)" ]
	after_minutes 240
	as ann vigil run goes-on 1h -- true
	[ -z "$(mail_of root)" ]
	run mail_of ann
	[[ ${#lines[@]} = 1 && $output == 'stops on db1 is late: '* ]]
	[ -z "$(jobs_of root)" ]
}

@test "root's check reports the jobs of a user whose store of 0.1.0 is no longer checked" {
	install_user_store
	as ann touch -d '2 days ago' /home/ann/.local/state/shoal/vigil/table
	run -1 as ann vigil run backup -- false
	[ "$(mail_of root)" = 'backup on db1 failed: exit 1 at TIME' ]
}

# fail_jobs HOST JOB...: lets the jobs fail, and sends the host's report.
fail_jobs() (
	export VIGIL_HOST=$1 VIGIL_STORE=$PWD/$1
	for name in "${@:2}"; do exits_with 1 vigil run "$name" -- false; done
	vigil check --no-host --server "$at"
)

@test "the mutes of 0.5.0 still hold, and cover nothing else" {
	[ "$(id -u)" -eq 0 ] || skip 'by design: the muted jobs belong to root'
	open_case vigil-mutes
	serve -s server --notify 'cat >>messages'
	fail_jobs web1 backup nightly sync
	fail_jobs web2 nightly other
	fail_jobs web3 nightly other
	fail_jobs web4 nightly sync backup
	wait_for 60 grep -qs '^backup on web4' messages
	[ "$(grep -v '^ ' messages | cut -d : -f 1)" = 'backup on web4 failed' ]
	[ "$(json '.problems[] | select(.id and .muted).id' /v1/problems)" = breaker/open/pay ]
	[ "$(vigil ls -s web1 --json | jq -r 'select(.muted).job')" = backup ]
}
