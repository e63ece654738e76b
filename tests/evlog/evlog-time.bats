# Tests event times: --since, --until, and system clocks that were wrong.

load lib/evlog

setup() {
	evlog_setup
	export TZ=UTC
}
teardown() { evlog_teardown; }

# at TIME NUMBER...: appends events to the stream s while the clock is faked to TIME.
at() {
	local time=$1
	shift
	printf '{"n":%d}\n' "$@" | faketime -f "$time" evlog append s -q -t T 2>/dev/null
}

needs_clock() {
	[ -z "${SHOAL_SAN-}" ] || skip "by design: sanitizers want to be loaded first"
	needs faketime
}

# Appends events on four days: 1 and 2, then 3, then 4 to 6, then 7.
four_days() {
	at '@2026-12-21 08:00:00' 1 2
	at '@2026-12-22 08:00:00' 3
	at '@2026-12-23 23:59:59' 4 5 6
	at '@2026-12-24 00:00:00' 7
}

@test "read --since and --until interpret a date as the start of that day" {
	needs_clock
	four_days
	for selector in s --all 's*'; do
		[ "$(numbers "$selector" --until 2026-12-24)" = "1 2 3 4 5 6" ]
		[ "$(numbers "$selector" --since 2026-12-22 --until 2026-12-24)" = "3 4 5 6" ]
		[ "$(numbers "$selector" --since 2026-12-22 --until 2026-12-24 -n 2)" = "3 4" ]
		[ "$(numbers "$selector" --since 2026-12-22 --until 2026-12-24 -n 2 -r)" = "6 5" ]
		[ "$(numbers "$selector" --since 2026-12-24)" = 7 ]
		run -0 evlog read "$selector" --until 2026-12-01
		[ -z "$output" ]
	done
	[ "$(numbers s --from 1 --to 4 --until '2026-12-23 12:00')" = "2 3" ]
	[ "$(evlog streams | evlog read - --until 2026-12-22 -o data | digits)" = "1 2" ]
	run -1 evlog read nobody --until 2026-12-24
}

@test "times are accepted in date(1) format, and dates use the local time zone" {
	needs_clock
	four_days
	local moment='2026-12-22 08:00:00'
	for format in -Iminutes -Iseconds -Ins --rfc-3339=seconds --rfc-3339=ns +@%s \
	    +%FT%T%z '+%F %T' '+%F %H:%M'; do
		[ "$(numbers s --since "$(date -d "$moment" "$format")")" = "3 4 5 6 7" ]
		[ "$(TZ=America/New_York numbers s --since "$(TZ=America/New_York \
		    date -d "$moment UTC" "$format")")" = "3 4 5 6 7" ]
	done
	[ "$(TZ=Asia/Tokyo numbers s --since "$(date -I -d 2026-12-24)")" = "4 5 6 7" ]
	[ "$(numbers s --since 2026-12-24T01:00+01)" = 7 ]
	for bad in 2026-13-01 2026-02-30 24.12.2026 2026-12-24T10 2026-12-24x 2026-12-24T10:00+1 \
	    @ @x @-1 '' "$(printf '2026-12-24 %060d' 0)"; do
		run -64 --separate-stderr evlog read s --until "$bad"
		[[ -z $output && $stderr == "evlog: option '--until': "* ]]
	done
}

@test "events get correct times again after a clock that was ahead is corrected" {
	needs_clock
	at '@2026-12-21 08:00:00' 1
	at '@2028-01-01 00:00:00' 2 3
	at '@2026-12-22 08:00:00' 4 5
	faketime -f '@2026-12-23 08:00:00' evlog append s -q <<-'END'
	{"type":"T","time":"2001-01-01T00:00:00Z","color":"red","data":{"n":6}}
	{"type":"T","color":"red","data":{"n":7}}
	END
	[ "$(evlog read s | jq -r '.time[:10]' | paste -sd ' ')" = \
	    "2026-12-21 2028-01-01 2028-01-01 2026-12-22 2026-12-22 2001-01-01 2026-12-23" ]
	evlog read s --from 5 | jq -se '.[0].recordedtime[:10] == "2026-12-23" and
	    .[0].color == "red" and .[1].color == "red" and (.[1] | has("recordedtime") | not)'
	[[ "$(evlog streams -l)" == *$'\t2026-12-23T08:00:00'* ]]
	for selector in s --all; do
		[ "$(numbers "$selector" --since 2026-12-22)" = "2 3 4 5 6 7" ]
		[ "$(numbers "$selector" --since 2026-12-23 --until 2027-01-01)" = "6 7" ]
		[ "$(numbers "$selector" --until 2026-12-23)" = "1 4 5" ]
		[ "$(numbers "$selector" --until 2026-12-23 -n 2)" = "1 4" ]
		[ "$(numbers "$selector" --until 2026-12-23 -n 2 -r)" = "5 4" ]
	done
	run -0 faketime -f '@2026-12-24 00:00:00' evlog verify --deep
	[[ $output == '{"kind":"clock","first":"2","last":"3","text":'*2028-01-01* ]]
	[ "${#lines[@]}" -eq 1 ]
	run -0 faketime -f '@2028-02-01 00:00:00' evlog verify --deep
	[ -z "$output" ]
	# An imported copy has the same times.
	evlog export | evlog -s copy import -q 2>/dev/null
	[ "$(evlog -s copy read s --from 3 --to 4 | jq -r '.time[:10]' | uniq)" = 2026-12-22 ]
}

# kept_at TIME: prints the events that `evlog read s` returns when the clock shows TIME.
kept_at() { faketime -f "$1" evlog read s -o data | digits; }

@test "age rules use each event's own time, even if a clock was ahead or behind" {
	needs_clock
	at '@2026-12-20 08:00:00' 1
	at '@2028-01-01 00:00:00' 2 3
	for day in 21 22 23; do at "@2026-12-$day 08:00:00" $day; done
	# This simulates a machine that has just booted and has not set its clock yet.
	at '@1980-01-01 00:00:00' 70
	at '@2026-12-24 08:00:00' 24
	evlog retain s --max-age 36h
	[ "$(kept_at '@2026-12-20 09:00:00')" = "1 2 3 21 22 23 70 24" ]
	[ "$(kept_at '@2026-12-24 09:00:00')" = "23 70 24" ]
	[ "$(faketime -f '@2026-12-24 09:00:00' evlog get s@4 -o data)" = "" ]
	[ "$(faketime -f '@2026-12-24 09:00:00' evlog get s@5 -o data)" = '{"n":23}' ]
	[ "$(kept_at '@2026-12-26 09:00:00')" = 24 ]
	# The result is the same after compaction has removed the earlier events.
	for time in 09:00 10:00 11:00; do
		faketime -f "@2026-12-24 $time:00" evlog compact -q
		[ "$(evlog read --all -t T -o data | digits)" = "23 70 24" ]
		[ "$(kept_at "@2026-12-24 $time:00")" = "23 70 24" ]
	done
	[ "$(kept_at '@2026-12-26 09:00:00')" = 24 ]
	run -0 evlog verify --deep
}

@test "a clock that was behind does not make events expire" {
	needs_clock
	at '@2026-12-20 08:00:00' 1
	at '@2026-12-24 08:00:00' 2
	at '@1980-01-01 00:00:00' 3 4 5
	at '@2026-12-24 09:00:00' 6
	evlog retain s --max-age 1d
	[ "$(kept_at '@2026-12-24 10:00:00')" = "2 3 4 5 6" ]
}

@test "the guide's retention rules keep audit events longer than other logs" {
	local age stream guide=$BATS_TEST_DIRNAME/../../docs/evlog/README.md
	needs_clock
	for age in 3000 100 10 0; do
		for stream in log-web log-audit; do
			faketime -f "-${age}d" evlog append "$stream" -q -t T -d "n:=$age"
		done
	done
	CI=true run -0 sh -ec "$(sed -n '/^## Remove old events/,/^## /{/^evlog /p}' "$guide")"
	[ -z "$output" ]
	[ "$(numbers 'log-web*')" = '10 0' ]
	[ "$(numbers 'log-audit*')" = '100 10 0' ]
}
