# Schedules in the syntax of systemd's OnCalendar=, on a host and for ping jobs.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/vigil
load lib/server
load lib/ping

setup() { server_setup; }
teardown() { server_teardown; }

due() { vigil ls --json | jq -r --arg job "$1" 'select(.job == $job) | .due // "never"'; }

# The zone is nine hours ahead of UTC.  The test writes its file, so that it needs no tzdata.
install_zone() {
	export TZDIR=$PWD/zones
	mkdir -p zones/Asia
	for _ in 1 2; do
		printf TZif2
		head -c 31 /dev/zero
		printf '\0\0\0\1\0\0\0\4\0\0\x7e\x90\0\0JST\0'
	done >zones/Asia/Tokyo
	printf '\nJST-9\n' >>zones/Asia/Tokyo
}

@test "a job with a Mon..Fri schedule is late after a missed weekday, but not on a weekend" {
	local day hour
	needs_faketime
	# Daylight saving time begins on Sunday the 28th, and the run on Tuesday is missing.
	export TZ=CET-1CEST,M3.5.0,M10.5.0/3
	for day in 03-{26..31} 04-01; do
		case $day in 03-26 | 03-29 | 03-31 | 04-01)
			later "@2027-$day 06:00:01" vigil run report 'Mon..Fri 06:00' \
			    --grace 10m -- true
			;;
		esac
		for hour in 06:05 06:20 07:30 23:00; do
			later "@2027-$day $hour:00" vigil check --no-host | sed "s/^/$day $hour /"
		done
	done >mail
	cat mail
	[[ $(sed -n 1p mail) == '03-30 06:20 report on '*'2027-03-30 06:00'* ]]
	[[ $(sed -n 2p mail) == '03-31 06:05 report on '*' recovered'* ]]
	[ "$(wc -l <mail)" -eq 2 ]
}

# bats test_tags=quick
@test "run, start and ping accept a calendar expression, in its own time zone" {
	install_zone
	vigil run a '09:30 Asia/Tokyo' -- true
	vigil start b '*-12~1'
	vigil end b
	TZ=EST5 vigil ping c 'Mon..Fri 12:00:30; Sat,Sun 12:00:30'
	[[ $(due a) == *T00:30:00* ]]
	[[ $(due b) == *-12-31T00:00:00* ]]
	[[ $(due c) == *T17:00:30* ]]
}

@test "an invalid expression is a usage error, and a past date only causes a warning" {
	run -64 vigil run a '*-02-30' -- touch ran
	[[ $output == *"'*-02-30' would never run"* ]]
	run -64 vigil run a 'daily Europe/Nowhere' -- touch ran
	[[ $output == *"cannot read the time zone 'Europe/Nowhere'"* ]]
	[ ! -e ran ]
	run -0 vigil run a '2020-01-01' -- touch ran
	[ -z "$output" ]
	[ -e ran ]
	[ "$(due a)" = never ]
}

@test "a Mon..Fri job in another time zone is next due on Monday after Friday's last run" {
	needs_faketime
	install_zone
	later '@2027-01-08 08:50:00' vigil start work 'Mon..Fri 9..17:0/5 Asia/Tokyo'
	later '@2027-01-08 08:56:00' vigil end work
	[ "$(later '@2027-01-08 08:57:00' vigil ls --json | jq -r .due)" = \
	    2027-01-11T00:00:00.000000Z ]
}

@test "a ping job accepts a calendar expression, whose zone takes precedence over tz" {
	install_zone
	serve --ping-every 'daily Asia/Tokyo'
	[ "$(ping any/a)" = 200 ]
	[[ $(job a .job.due) == *T15:00:00* ]]
	[ "$(ping 'any/b?every=02:30&tz=Asia/Tokyo')" = 200 ]
	[[ $(job b .job.due) == *T17:30:00* ]]
	[ "$(ping 'any/b?every=02:30+UTC')" = 200 ]
	[[ $(job b .job.due) == *T02:30:00* ]]
	[ "$(ping 'any/c?every=*:0/15')" = 200 ]
	[ "$(job c '"\(.job.every) \(.job.state)"')" = '*:0/15 ok' ]
	[ "$(ping 'any/c?every=Mon+02:00/1')" = 200 ]
	[ "$(job c '"\(.job.every) \(.job.state)"')" = 'Mon 02:00 FAILED' ]
}

@test "the server explains an unknown zone and a schedule without a future start" {
	run -64 vigil serve --ping-every 'daily Europe/Nowhere'
	serve
	[ "$(ping 'any/a?every=daily+Europe/Nowhere')" = 400 ]
	grep -q "cannot read the time zone 'Europe/Nowhere'" body
	[ "$(call POST '/v1/schedule?job=a&every=2020-01-01')" = 400 ]
	grep -q 'matches no time in the future' body
	[ "$(ping 'any/a?every=2020-01-01')" = 200 ]
	[ "$(job a '.job.due // "never"')" = never ]
}
