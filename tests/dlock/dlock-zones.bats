# Tests --once in time zones other than UTC.  The zones are POSIX TZ rules, which need no tzdata.

load lib/dlock

setup() {
	dlock_setup
	needs_faketime
}
teardown() { dlock_teardown; }

# local_at 'DATE TIME' COMMAND...: runs the command at that local time.
# shellcheck disable=SC2154 # needs_faketime sets it
local_at() { LD_PRELOAD=$faketime FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME=$1 "${@:2}"; }

# starts_at TZ NOW START: asserts that a daily job that runs at the local time NOW reports START as
# the start of its time slot, and that the store records the slot as midnight UTC of that date.
starts_at() {
	local slot name=${1%%,*}${2% *}
	slot=$(TZ=$1 local_at "$2" dlock --once=1d "$name" printenv DLOCK_SLOT)
	[ "$(TZ=$1 date -d "@$slot" '+%F %H:%M %Z')" = "$3" ]
	[ "$(dlock jobs --json --name "$name" | jq -c '[.slot, .start]')" = "[$slot,null]" ]
	[ "$(cat "locks/$name.note")" = "0$(date -u -d "${2% *}" +%s)" ]
}

@test "DLOCK_SLOT and dlock jobs show that a daily --once time slot starts at local midnight" {
	starts_at EST5EDT,M3.2.0,M11.1.0 '2026-12-25 09:00:00' '2026-12-25 00:00 EST'
	starts_at CET-1CEST,M3.5.0,M10.5.0/3 '2027-03-28 13:00:00' '2027-03-28 00:00 CET'
	# In Cuba the clocks skip midnight in spring and repeat it in autumn.
	starts_at CST5CDT,M3.2.0/0,M11.1.0/1 '2027-03-14 09:00:00' '2027-03-14 01:00 CDT'
	starts_at CST5CDT,M3.2.0/0,M11.1.0/1 '2027-11-07 09:00:00' '2027-11-07 00:00 CDT'
}

berlin=CET-1CEST,M3.5.0,M10.5.0/3 new_york=EST5EDT,M3.2.0,M11.1.0 tokyo=JST-9

# daily TZ 'DATE TIME': starts a daily job at that local time.  A run adds its date to `runs`.
daily() { TZ=$1 day=${2% *} local_at "$2:00" dlock --once=1d job sh -c 'echo "$day" >>runs'; }
ran_on_days() { [ "$(cut -d - -f 3 runs | paste -sd ' ')" = "$1" ]; }

@test "a host that starts at the same moment on another date neither repeats nor skips a day" {
	daily UTC0 '2027-01-10 02:00'
	run -78 daily $new_york '2027-01-09 21:00'
	[[ $output == *'time zone UTC+0'*'the same TZ on all hosts' ]]
	run -78 daily $new_york '2027-01-10 21:00'
	daily UTC0 '2027-01-11 02:00'
	ran_on_days '10 11'
	# After a day without the first host, the job moves to the other time zone.
	run -78 daily $new_york '2027-01-11 21:00'
	daily $new_york '2027-01-12 21:00'
	run -78 daily UTC0 '2027-01-13 02:00'
	ran_on_days '10 11 12'
}

@test "hosts that each start at their own 02:00 run the job once a day, and replace each other" {
	daily $tokyo '2027-03-12 02:00'
	daily $berlin '2027-03-12 02:00'
	daily $new_york '2027-03-12 02:00'
	daily $new_york '2027-03-13 02:00'
	daily $new_york '2027-03-14 03:00'
	daily $tokyo '2027-03-15 02:00'
	daily $new_york '2027-03-15 02:00'
	ran_on_days '12 13 14 15'
}

@test "a change of daylight saving time is not a different time zone" {
	daily $berlin '2027-03-28 01:50'
	daily $berlin '2027-03-29 00:10'
	daily $berlin '2027-10-30 22:10'
	daily $berlin '2027-10-31 00:40'
	daily $berlin '2027-10-31 23:50'
	ran_on_days '28 29 30 31'
}
