# The pending messages that version 0.2.0 has stored are delivered once after an upgrade.
bats_require_minimum_version 1.5.0

load ../lib/released
load ../vigil/lib/server

setup() {
	server_setup
	export VIGIL_RECEIVERS=$PWD/receivers
	install -m 600 /dev/null receivers
	printf '%s\n' 'command test -e up && cat >>slow' 'command cat >>fast' >receivers
}
teardown() { server_teardown; }

jobs_in() { cut -d ' ' -f 1 "$@" | xargs; }
is_pending() { [ "$(json .untold)" = "$1" ]; }

upgrades_check() {
	for job in one two; do
		run -1 with_old vigil run $job 24h -- false
		with_old vigil check --no-host
	done
	[ -z "$(vigil check --no-host 2>&1)" ]
	touch up
	vigil check --no-host
	[ "$(jobs_in slow fast)" = 'one two one two' ]
}

@test "vigil check delivers the messages that version 0.2.0 left pending" {
	with_release 59a4223 upgrades_check
}

has_delivered_all() {
	evlog -s "$VIGIL_STORE/server/messages" cursor ls --json |
	    jq -se 'any(.lag | tonumber == 0)'
}

leave_messages_in_old_server() {
	with_old serve "$@"
	for job in one two; do
		{ word db1 && ended db1 $job -60 1 1; } | report
		wait_for 60 grep -qs "^$job" fast
	done
	wait_for 60 has_delivered_all
	stop "$server"
	touch up
}

upgrades_server() {
	local option='test -e up && cat >>option'
	leave_messages_in_old_server --notify "$option"
	for _ in 1 2; do
		serve --notify "$option"
		wait_for 60 is_pending 0
		stop "$server"
	done
	[ "$(jobs_in slow fast option)" = 'one two one two one two' ]
}

@test "an upgraded server resumes delivering messages where version 0.2.0 stopped" {
	with_release 59a4223 upgrades_server
}

replaces_damaged_cursor() {
	leave_messages_in_old_server
	head -c 1024 /dev/zero >"$VIGIL_STORE/server/messages/cursors/notify-1"
	serve
	wait_for 60 is_pending 0
	[ "$(jobs_in slow fast)" = 'one two one two' ]
	grep -q 'a damaged cursor was replaced' log
}

@test "a receiver with a damaged cursor gets the messages of the last day" {
	with_release 59a4223 replaces_damaged_cursor
}
