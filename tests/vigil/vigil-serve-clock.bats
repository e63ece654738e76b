# The periodic work of vigil serve follows the clock.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/server
load lib/ping

setup() { server_setup; }
teardown() { server_teardown; }

@test "a single request triggers the server's periodic work once a minute has passed" {
	serve_with_clock
	word db1 | report
	pass_minutes 4
	[ "$(json '.gone | length')" = 0 ]
	pass_minutes 2
	[ "$(json '.gone | length')" = 1 ]
	wait_for 60 has_alert 'db1 is gone'
}

@test "the first ping to a long-running server raises no alert" {
	serve_with_clock
	pass_minutes 7
	[ "$(ping any/a)" = 200 ]
	pass_minutes 2
	[ "$(ping any/b/fail)" = 200 ]
	wait_for 60 has_alert 'b on ping failed'
	[ "$(alerts | wc -l)" = 1 ]
}

@test "jobs that only send pings never cause an alert about a silent host" {
	serve_with_clock --silence 1ms
	[ "$(ping any/a)" = 200 ]
	word db1 | report
	pass_minutes 3
	wait_for 60 has_alert 'db1 is gone'
	[ "$(json '.gone | length')" = 1 ]
	[ "$(alerts | wc -l)" = 1 ]
}

@test "the server removes records that have passed retention once a day" {
	export EVLOG_STORE=store/server/events
	has_runs() { [ "$(evlog read --all | grep -c '"type":"RunEnded"')" = "$1" ]; }
	serve_with_clock
	for _ in 1 2 3; do [ "$(ping any/a)" = 200 ]; done
	evlog retain '*' --max-count 1
	pass_minutes 6 # The first day starts when the server first saves its table.
	has_runs 3
	set_offset $((offset + 86400))
	pass_minutes 6
	wait_for 60 has_runs 1
	[ "$(ping any/a/fail)" = 200 ]
	[ "$(state_of a)" = FAILED ]
}
