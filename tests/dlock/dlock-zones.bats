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

@test "a run that is skipped because the clocks went forward gets a warning" {
	export TZ=CET-1CEST,M3.5.0,M10.5.0/3
	local_at '2027-03-28 01:00:00' dlock --once=12h job true
	run -0 local_at '2027-03-28 13:00:00' dlock --once=12h job false
	[[ $output == *"before the clocks went forward"* ]]
	local_at '2027-03-28 13:00:00' dlock --once=12h other true
	run -0 local_at '2027-03-28 13:00:05' dlock --once=12h other false
	[ -z "$output" ]
}
