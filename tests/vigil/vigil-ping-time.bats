# Tests schedules and alerts over time, as documented in vigil-ping(7).
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/server
load lib/ping

setup() { server_setup; }
teardown() { server_teardown; }

one=0b3dff70-2a5b-4d0f-9d4c-6a4e6d5b8a11
two=5f0a9c3e-8f53-4c9e-8f0e-2b1a7f3d9c22

schedule_of() { job "$1" '"\(.job.every) \(.job.grace_ms)"'; }

# after MINUTES JOB STATE: advances the server's clock, and checks the state of the job.
after() {
	pass_minutes "$1"
	[ "$(state_of "$2")" = "$3" ]
}

# bats test_tags=quick
@test "new jobs get the server's defaults, and existing jobs keep their settings" {
	serve --ping-every off
	[ "$(ping any/old)" = 200 ]
	stop "$server"
	serve
	for path in old a b/start c/log; do [ "$(ping "any/$path")" = 200 ]; done
	for name in a b c; do [ "$(schedule_of $name)" = '1d 3600000' ]; done
	[ "$(job old '.job.due // "never"')" = never ]
	stop "$server"
	serve --ping-every 5m --ping-grace 2m
	[ "$(ping any/a) $(ping any/d)" = '200 200' ]
	[ "$(schedule_of a), $(schedule_of d)" = '1d 3600000, 5m 120000' ]
	run -64 vigil serve --ping-every often
	run -64 vigil serve --ping-grace soon
}

@test "a schedule in a ping lasts until another one is given" {
	serve
	[ "$(ping 'any/a/start?every=24h&grace=3h')" = 200 ]
	[ "$(ping any/a) $(ping 'any/a?every=24h')" = '200 200' ]
	[ "$(schedule_of a)" = '24h 10800000' ]
	[ "$(ping 'any/a?every=48h')" = 200 ]
	[ "$(schedule_of a)" = '48h 17280000' ]
	[ "$(ping 'any/a?grace=1m')" = 200 ]
	[ "$(schedule_of a)" = '48h 60000' ]
	[ "$(ping 'any/b?every=0%092+*+*+*&grace=1m')" = 200 ]
	[ "$(ping 'any/b?every=0%092+*+*+*')" = 200 ]
	[ "$(schedule_of b)" = '0 2 * * * 60000' ]
}

@test "a job that stops sending success pings is reported as late once" {
	serve_with_clock --ping-every 10m --ping-grace 5m
	[ "$(ping any/a/start)" = 200 ]
	after 4 a running
	[ "$(ping any/a)" = 200 ]
	after 13 a ok
	[ "$(ping any/a/log -d 'this is not a success')" = 200 ]
	after 3 a LATE
	wait_for 60 has_alert 'a on ping is late'
	[ "$(ping any/a/start)" = 200 ]
	pass_minutes 2
	[ "$(ping any/a)" = 200 ]
	wait_for 60 has_alert 'a on ping recovered'
	[ "$(alerts | wc -l)" = 2 ]
}

@test "a start without an end is reported after the grace period, until the job succeeds" {
	serve_with_clock
	[ "$(ping 'any/a/start?every=24h&grace=5m')" = 200 ]
	# Job b has no explicit grace period.  A tenth of its period would be too short for the run.
	[ "$(ping 'any/b/start?every=10m')" = 200 ]
	after 4 a running
	after 2 a HUNG
	[ "$(state_of b)" = running ]
	wait_for 60 has_alert 'a on ping hangs'
	[ "$(ping "any/a/start?rid=$one")" = 200 ]
	pass_minutes 2
	[ "$(ping "any/a?rid=$one")" = 200 ]
	after 6 a ok
	wait_for 60 has_alert 'a on ping recovered'
	[ "$(alerts | wc -l)" = 2 ]
}

@test "a start that is repeated raises no alert, with or without a rid" {
	serve_with_clock --ping-every 10m --ping-grace 3m
	for path in a/start a/start a "b/start?rid=$one" "b/start?rid=$one" "b?rid=$one"; do
		[ "$(ping "any/$path")" = 200 ]
	done
	after 10 a ok
	[ "$(state_of b)" = ok ]
	[ "$(ping any/a/start)" = 200 ]
	after 2 a running
}

@test "a later run does not hide a hung run that has its own run id" {
	serve_with_clock --ping-every 1h --ping-grace 3m
	for path in "a/start?rid=$one" "a/start?rid=$two" "a?rid=$two"; do
		[ "$(ping "any/$path")" = 200 ]
	done
	after 5 a HUNG
	wait_for 60 has_alert 'a on ping hangs'
	[ "$(ping any/a) $(state_of a)" = '200 ok' ]
}

@test "a job that starts repeatedly but never ends is reported" {
	serve_with_clock --ping-every 5m --ping-grace 4m
	[ "$(ping any/a)" = 200 ]
	for _ in 1 2 3 4; do
		pass_minutes 2
		[ "$(ping any/a/start)" = 200 ]
	done
	[ "$(state_of a)" = running ]
	after 2 a HUNG
}

@test "a job that fails at every scheduled run causes only one alert" {
	serve_with_clock --ping-every 4m --ping-grace 1m
	for _ in 1 2 3; do
		[ "$(ping any/a/start) $(ping any/a/75)" = '200 200' ]
		after 4 a FAILED
	done
	wait_for 60 has_alert 'a on ping failed'
	[ "$(alerts | wc -l)" = 1 ]
}

@test "a job created with /v1/schedule is reported as late if it never pings" {
	serve_with_clock
	[ "$(call POST '/v1/schedule?job=a&every=4m&grace=1m')" = 200 ]
	[ "$(job a '"\(.job.state) \(.job.history | length)"')" = 'new 0' ]
	after 4 a new
	# The same settings again do not postpone the alert.
	[ "$(call POST '/v1/schedule?job=a&every=4m&grace=1m')" = 200 ]
	after 2 a LATE
	[ "$(ping any/a)" = 200 ]
	after 6 a LATE
	[ "$(call POST '/v1/schedule?job=a&every=8m')" = 200 ]
	after 1 a ok
	after 3 a LATE
	[ "$(call POST '/v1/schedule?job=a&every=off')" = 200 ]
	after 1 a ok
	[ "$(ping any/a/fail) $(call POST '/v1/schedule?job=a&every=1h')" = '200 200' ]
	stop "$server"
	rm store/server/table
	serve_with_clock
	[ "$(state_of a) $(schedule_of a)" = 'FAILED 1h 60000' ]
}

@test "cron fields are evaluated in the job's time zone" {
	due_at() { TZ=$1 date -d "$(job "$2" .job.due)" +%H:%M; }
	# A bare system has zic, but no tzdata.
	export TZDIR=$PWD/zones
	printf '%s\n' 'Zone Asia/Kathmandu 5:45 - +0545' \
	    'Rule US 2007 max - Mar Sun>=8 2:00 1:00 D' \
	    'Rule US 2007 max - Nov Sun>=1 2:00 0 S' 'Zone America/New_York -5:00 US E%sT' |
	    PATH=$PATH:/usr/sbin zic -d zones -
	serve
	[ "$(call POST '/v1/schedule?job=a&every=30+4+*+*+*&tz=Asia/Kathmandu')" = 200 ]
	[ "$(jq -r .tz body) $(due_at Asia/Kathmandu a)" = 'Asia/Kathmandu 04:30' ]
	[ "$(ping 'any/b?every=30+4+*+*+*&tz=America/New_York')" = 200 ]
	[ "$(ping any/a/start) $(ping any/a) $(ping any/b)" = '200 200 200' ]
	[ "$(due_at Asia/Kathmandu a) $(due_at America/New_York b)" = '04:30 04:30' ]
	[ "$(call POST '/v1/schedule?job=a&tz=')" = 200 ]
	[ "$(due_at UTC a)" = 04:30 ]
	# A ping still counts when its zone has disappeared.
	rm -r zones
	[ "$(ping any/b/fail) $(state_of b)" = '200 FAILED' ]
}

@test "an invalid schedule is refused, and creates no job" {
	serve
	for bad in every=often grace=soon evry=1h tz=Mars/Olympus tz=Europe tz=../zoneinfo/UTC \
	    tz=/UTC tz=leapseconds; do
		[ "$(call POST "/v1/schedule?job=a&$bad")" = 400 ]
	done
	[ "$(call POST '/v1/schedule?job=a' -d every=1h)" = 400 ]
	[ "$(call POST '/v1/schedule?job=a/b')" = 400 ]
	[ "$(job_names)" = '' ]
}

@test "with only every=, a run is hung after an hour even if start pings are repeated" {
	serve_with_clock
	[ "$(ping 'any/a?every=10m') $(ping 'any/long/0?every=10m')" = '200 200' ]
	[ "$(ping any/long/start)" = 200 ]
	for _ in 1 2 3 4 5 6; do
		[ "$(ping 'any/a/start?every=10m')" = 200 ]
		after 9 a running
	done
	[ "$(state_of long) $(ping 'any/a/start?every=10m')" = 'running 200' ]
	after 8 a HUNG
}

@test "overlapping runs are all counted, with their text" {
	serve
	for rid in $one $two; do
		[ "$(ping "any/a/start?rid=$rid") $(ping "any/a/log?rid=$rid" -d "$rid")" = \
		    '200 200' ]
	done
	[ "$(job a '.job.running, .said' | xargs)" = "2 $one $two" ]
}

@test "a ping with status=down, state=fail or success=false records a failure" {
	serve
	for query in 'status=down&msg=x' state=fail success=false; do
		[ "$(ping "any/${query%%=*}?$query") $(state_of "${query%%=*}")" = '200 FAILED' ]
	done
	echo text >upload
	[ "$(ping 'any/a?status=up&msg=OK&ping=' -T upload) $(job a .last.output)" = '200 text' ]
}

@test "a late job whose last run failed is shown as failed after its period is extended" {
	serve_with_clock
	[ "$(ping 'any/a/fail?every=1m&grace=1m')" = 200 ]
	wait_for 60 has_alert 'a on ping failed'
	after 3 a LATE
	[ "$(call POST '/v1/schedule?job=a&every=1d') $(state_of a)" = '200 FAILED' ]
}

@test "a ping that was due during a short restart of the server gets more time" {
	serve_with_clock
	[ "$(ping 'any/a?every=4m&grace=1m')" = 200 ]
	after 3 a ok
	stop "$server"
	set_offset $((offset + 90))
	serve_with_clock
	after 2 a ok
	after 4 a LATE
}
