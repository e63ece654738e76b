# Tests the spellings of times, numbers and text that real data sources use.

load lib/evlog
load ../lib/released_stores

setup() {
	evlog_setup
	evlog init
}
teardown() { evlog_teardown; }

@test "append accepts several ISO 8601 spellings of an event's time, but requires a time zone" {
	printf '{"type":"T","time":"%s"}\n' '2026-03-04 10:00:00+00:00' '2026-03-04T10:00:00+0000' \
	    '2026-03-04 10:00:00,5-03' '2026-03-04 10:00Z' | evlog append -q s
	evlog append -q s -t T -m 'time=2026-03-04 10:00:00+0530' <<<1
	[ "$(evlog read s | jq -r '.time | ltrimstr("2026-03-04T")' | xargs)" = \
	    '10:00:00+00:00 10:00:00+00:00 10:00:00.5-03:00 10:00:00Z 10:00:00+05:30' ]
	for time in '2026-03-04 10:00:00' 2026-03-04 '2026-03-04 10:00:00+2500' \
	    '2026-03-04 10:00:00Z\u0000'; do
		run -65 evlog append s <<<"{\"type\":\"T\",\"time\":\"$time\"}"
	done
}

@test "--id-from derives the same id from equal numbers, such as 1, 1.0 and 1e0" {
	printf '{"o":%s}\n' 1 1.0 1e0 10e-1 1.50 15e-1 -0 0.0 1e3 -25e-4 9007199254740993.0 1e200 |
	    evlog append -q s -t T --id-from .o
	[ "$(evlog read s -o tsv | cut -f 5 | xargs)" = \
	    '1 1.5 0 1000 -0.0025 9007199254740993 1e200' ]
}

@test "--id-from recognizes the ids that an earlier release generated" {
	unpack_case numeric-ids
	local -x EVLOG_STORE=$PWD/store
	[ "$(evlog append s -t T --id-from .o orders | jq -c '[.count, .known]')" = '[0,4]' ]
}

@test "--text keeps bytes that are not UTF-8 as escapes, and refuses binary data" {
	printf 'a\nf\374r é\n\342\202\nz\n' >latin
	run -0 --separate-stderr evlog append -q log -t Line --text latin
	[ -z "$stderr" ]
	[ "$(evlog read log -o data | jq -r .)" = "$(printf '%s\n' a 'f\xfcr é' '\xe2\x82' z)" ]
	gzip -c latin >latin.gz
	run -65 evlog append log -t Line --text latin.gz
	iconv -f LATIN1 -t UTF-16 latin >wide
	run -65 evlog append log -t Line --text wide
}
