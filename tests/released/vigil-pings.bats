# Ping jobs that a released vigil serve has created.

load ../lib/released
load ../vigil/lib/server
load ../vigil/lib/ping

setup() {
	needs_released
	server_setup
}
teardown() { server_teardown; }

@test "jobs that report by HTTP ping keep their schedules and unfinished runs after an upgrade" {
	local rid=0B3DFF70-2A5B-4D0F-9D4C-6A4E6D5B8A11
	PATH=$released/b2da2d5/bin:$PATH serve
	for path in plain 'daily?every=24h&grace=3h' "open/start?rid=$rid" bare/start; do
		[ "$(ping "any/$path")" = 200 ]
	done
	[ "$(ping "any/open/log?rid=$rid" -d before)" = 200 ]
	stop "$server"
	serve
	for path in plain daily bare; do [ "$(ping "any/$path")" = 200 ]; done
	[ "$(ping "any/open?rid=${rid,,}" -d after)" = 200 ]
	[ "$(json '[.list[].state] | join(" ")')" = 'ok ok ok ok' ]
	[ "$(job plain '.job.due // "never"')" = never ]
	[ "$(job daily '"\(.job.every) \(.job.grace_ms)"')" = '24h 10800000' ]
	[ "$(job open .last.output)" = $'before\nafter' ]
}
