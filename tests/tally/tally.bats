# Tests the behavior that tally(1) documents.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../lib/common
load ../lib/examples

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export TALLY_STORE=$PWD/counts
}

# value SERIES: prints the value of one sample.
value() { tally show | grep -v '^#' | grep -F "$1 " | sed 's/.* //'; }

# bats test_tags=quick
@test "the examples of the man page run as they stand" {
	run_examples "$BATS_TEST_DIRNAME/../../man/tally.1"
}

@test "concurrent increments are not lost" {
	local i pids=()
	for i in 1 2 3 4 5 6 7 8; do
		sh -ec 'for n in 1 2 3 4 5 6 7 8 9 10; do
		    tally inc jobs_total worker=$((n % 2)); done' 3>&- &
		pids+=($!)
	done
	for i in "${pids[@]}"; do wait "$i"; done
	[ "$(value 'jobs_total{worker="0"}')" = 40 ]
	[ "$(value 'jobs_total{worker="1"}')" = 40 ]
}

# bats test_tags=quick
@test "labels: order does not matter, any text is allowed, and an empty label is dropped" {
	tally inc a_total shop=x city='K"ö\ln'
	tally inc a_total city='K"ö\ln' shop=x gone=
	[ "$(value 'a_total{city="K\"ö\\ln",shop="x"}')" = 2 ]
	tally inc b_total path=$'two\nlines='
	[ "$(value 'b_total{path="two\nlines="}')" = 1 ]
	tally show >all
	lint_metrics all
}

# bats test_tags=quick
@test "values: inc, set and observe store the exact values" {
	tally inc a_total 0.1
	tally inc a_total 0.2
	tally set balance -3.5
	tally set balance -4 --about 'What is left.'
	tally set large_bytes 1e15
	[ "$(value a_total)" = 0.30000000000000004 ]
	[ "$(value balance)" = -4 ]
	[ "$(value large_bytes)" = 1000000000000000 ]
	tally show balance | grep -x '# HELP balance What is left.'
	for i in 1 2 2.5 7; do tally observe size_bytes --buckets 2,5 "$i" kind=a; done
	[ "$(tally show size_bytes | grep -v '^#')" = 'size_bytes_bucket{kind="a",le="2"} 2
size_bytes_bucket{kind="a",le="5"} 3
size_bytes_bucket{kind="a",le="+Inf"} 4
size_bytes_sum{kind="a"} 12.5
size_bytes_count{kind="a"} 4' ]
}

# bats test_tags=quick
@test "a usage error prints one line and creates no store" {
	assert_usage_errors tally <<-'LINES'
	inc
	inc orders
	inc x_total -1
	inc x_total 0x10
	inc x_total inf
	inc x_total 1 2
	inc x_total a=1 a=2
	inc x_total le=1
	inc x_total __a=1
	inc x_total a-b=1
	inc x_total "a=$(printf '\377')"
	inc x_total "a=$(printf '%01100d' 0)"
	inc "$(printf '%065d' 0 | tr 0 a)_total"
	inc x_total --about ''
	inc ../x_total
	set queue_length
	set queue_total 1
	observe size_bytes 1 --buckets 2,1
	observe size_bytes 1 --buckets 1,,2
	time x_seconds
	rm
	rm x_total a=
	LINES
	[ ! -e counts ]
}

@test "whitespace around a number is accepted, but a decimal comma or a unit is an error" {
	tally set queue_length '  17'
	tally inc rows_total $'5\r\n'
	[ "$(value queue_length) $(value rows_total)" = '17 5' ]
	run -64 tally set queue_length 1,5
	[[ $output == *'write 1.5 with a point'* ]]
	run -64 tally observe wait_seconds 250ms
	[[ $output == *'leave out the unit'* ]]
	run -64 tally inc rows_total ''
	[[ $output == *'it is empty'* ]]
	run -64 tally set queue_length '1 2'
}

@test "time runs its command although a name or a label is not valid" {
	run -3 tally time a_seconds "file=$(printf 'caf\xe9')" -- sh -c 'exit 3'
	[[ $output == 'tally: the duration is not recorded: '*UTF-8* ]]
	run -3 tally time my-job_seconds -- sh -c 'exit 3'
	[[ $output == "tally: the duration is not recorded: 'my-job_seconds'"* ]]
}

@test "a metric keeps its type and buckets until rm" {
	tally set load 1
	run -78 tally observe load 1
	[[ $output == "tally: 'load': it is a gauge, not a histogram; run 'tally rm load' to"* ]]
	tally rm load
	tally observe load 1 --buckets 1,2
	tally observe load 1
	tally observe load 1 --buckets 1 --buckets 2
	run -78 tally observe load 1 --buckets 1,3
	run -1 tally rm nosuch
	run -1 tally show nosuch
}

# bats test_tags=quick
@test "rm with labels removes the series that match all the labels" {
	for shop in a b c; do
		for city in x y; do tally inc orders_total shop=$shop city=$city; done
	done
	tally rm orders_total shop=a
	tally rm orders_total city=x shop=b
	run -1 tally rm orders_total city=x shop=b
	[ "$(tally show | grep -o '{.*}' | paste -sd ' ')" = \
	    '{city="y",shop="b"} {city="x",shop="c"} {city="y",shop="c"}' ]
}

@test "series beyond the limit of 1000 are merged into one" {
	for ((i = 0; i < 1000; i++)); do tally inc hits_total "n=$i"; done 2>err
	[ ! -s err ]
	tally inc hits_total n=more
	tally inc hits_total n=another
	tally inc hits_total n=7
	[ "$(value 'hits_total{overflow="true"}')" = 2 ]
	[ "$(value 'hits_total{n="7"}')" = 2 ]
	[ "$(tally show | wc -l)" = 1003 ]
}

# bats test_tags=quick
@test "time exits with the status of its command, even if the metric cannot be recorded" {
	run -3 tally time job_seconds host=a -- sh -c 'exit 3'
	run -143 bash -c 'tally time job_seconds host=a -- sh -c "kill \$\$"'
	run -127 tally time job_seconds -- nosuch
	[ "$(value 'job_seconds_count{host="a"}')" = 2 ]
	tally set other 1
	run -4 --separate-stderr tally time other -- sh -c 'exit 4'
	[[ $stderr == "tally: the duration is not recorded: 'other': it is a gauge"* ]]
}

@test "--textfile and TALLY_TEXTFILE maintain a file for node_exporter" {
	mkdir prom
	tally inc a_total x=1 --textfile prom
	TALLY_TEXTFILE=prom tally inc a_total x=2
	sed 1d prom/tally-a_total.prom >samples
	lint_metrics samples
	[ "$(grep -c '^a_total{' prom/tally-a_total.prom)" = 2 ]
	[ "$(stat -c %a prom/tally-a_total.prom)" = 644 ]
	tally set b 1
	tally show --textfile prom
	[ "$(grep -v '^#' prom/tally-b.prom)" = 'b 1' ]
	tally rm a_total x=1 --textfile prom
	[ "$(grep -v '^#' prom/tally-a_total.prom)" = 'a_total{x="2"} 1' ]
	TALLY_TEXTFILE=prom tally rm a_total
	[ "$(ls prom)" = tally-b.prom ]
	# The update is kept even if the directory for the text file is missing.
	run -73 --separate-stderr tally inc a_total --textfile nosuch
	[[ $stderr == *'the metric was updated, but its node_exporter file was not: '* ]]
	[ "$(value a_total)" = 1 ]
}

@test "a change without --textfile also updates the file that an earlier change has written" {
	mkdir prom elsewhere
	tally set free 70 disk=a --textfile prom
	(cd elsewhere && tally set free 8 disk=b)
	tally rm free disk=a
	[ "$(grep -v '^#' prom/tally-free.prom)" = 'free{disk="b"} 8' ]
	tally rm free
	tally set free 1
	[ -z "$(ls prom)" ]
	tally set free 2 --textfile prom
	rm -r prom
	tally set free 3
}

@test "a gauge refuses a series beyond the limit of 1000" {
	for ((i = 0; i < 1000; i++)); do tally set free 70 "n=$i"; done
	run -65 tally set free 8 n=more
	tally set free 9 n=7
	[ "$(tally show | grep -c '^free')" = 1000 ]
}

@test "an empty amount is refused" {
	run -64 tally inc rows_total ''
	run -1 tally get rows_total
}

@test "a damaged metric file is reported, and the other metrics are still shown" {
	tally inc a_total
	tally inc b_total
	flip_bit counts/a_total.tally 2
	run -65 tally inc a_total
	[ "$output" = \
	    "tally: 'a_total': its file is damaged; run 'tally rm a_total' to reset the metric" ]
	run -65 --separate-stderr tally show
	[ "${lines[2]}" = 'b_total 1' ]
	tally rm a_total
	tally inc a_total
	[ "$(value a_total)" = 1 ]
}

@test "a new metric's file and directory entry are synced before tally exits" {
	[ -z "${SHOAL_SAN-}" ] || skip "by design: sanitizers do not work under a tracer"
	strace -o /dev/null true 2>/dev/null || skip "by design: processes cannot be traced here"
	tally inc other_total
	strace -o calls -e trace=fdatasync,fsync tally inc new_total
	grep -q '^fdatasync(.* = 0$' calls
	grep -q '^fsync(.* = 0$' calls
}

# taker SCRIPT-LINE...: starts a mock server at $at, which logs its requests in the file "asked".
taker() {
	rm -f port
	printf '%s\n' "$@" >script
	"$B/tests/programs/answers" port script asked 3>&- &
	server=$!
	wait_for 60 test -s port
	at=http://127.0.0.1:$(<port)
}
teardown() {
	[ -z "${server-}" ] || stop "$server"
	[ -z "${open-}" ] || rm -r "$open"
}

@test "push: the URL selects the format, and a failed push loses no data" {
	tally inc a_total 2 x='"'
	tally observe b_seconds 3 --buckets 1,5
	tally set c -0.5
	taker '503 busy' '400 no' '200 {}'
	run -69 tally push "$at/metrics/job/x"
	[[ $output == 'tally: the push failed, but the next push will include all'*503* ]]
	run -65 tally push "$at/api/v1/import/prometheus?extra_label=instance=db1"
	tally push "$at"
	grep '^PUT /metrics/job/x ' asked
	grep '^POST /api/v1/import/prometheus?extra_label=instance=db1 ' asked
	grep '^POST /v1/metrics ' asked | sed 's/^[^{]*//' >otlp
	[ "$(jq -c '.resourceMetrics[0].scopeMetrics[0].metrics | map(.name,
	    (.sum // .gauge // .histogram | .aggregationTemporality, (.dataPoints[0] |
	    del(.timeUnixNano, .startTimeUnixNano))))' otlp)" = "$(jq -c . <<-'J'
	["a_total",2,{"attributes":[{"key":"x","value":{"stringValue":"\""}}],"asDouble":2},
	"b_seconds",2,{"attributes":[],"count":"1","sum":3,"bucketCounts":["0","1","0"],
	"explicitBounds":[1,5]},"c",null,{"attributes":[],"asDouble":-0.5}]
	J
	)" ]
	stop "$server"
	at=http://127.0.0.1:$(free_port) # Another test may reuse the mock's port.
	run -69 tally push "$at"
	run -64 tally push "$at/else"
	run -64 tally push nosuch
}

@test "the first use of the default store adds no output for cron to mail" {
	run -0 env -u TALLY_STORE STATE_DIRECTORY="$PWD/new" tally time a_seconds -- true
	[ -z "$output" ]
	[ -d new ]
}

# bats test_tags=quick
@test "get prints the sum of the series that have the given labels" {
	tally inc orders_total 2 shop=a city=x
	tally inc orders_total 3 shop=a city=y
	tally inc orders_total 10 shop=b city=x
	tally set load -0.25
	[ "$(tally get orders_total)" = 15 ]
	[ "$(tally get orders_total shop=a)" = 5 ]
	[ "$(tally get orders_total city=x shop=b)" = 10 ]
	[ "$(tally get load)" = -0.25 ]
}

@test "get prints no number for a missing metric or series, or for a histogram" {
	run -1 --separate-stderr tally get queue_length
	[ -z "$output" ]
	tally set queue_length 1 queue=a
	run -1 tally get queue_length queue=b
	[ "$output" = "tally: there is no metric 'queue_length' with these labels" ]
	run -64 tally get queue_length queue=
	run -64 tally get queue_length --max-age soon
	run -64 tally get
	tally rm queue_length
	run -1 tally get queue_length
	tally observe wait_seconds 1
	run -78 tally get wait_seconds
}

@test "get --max-age fails if a metric has not been updated recently enough" {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers want to be loaded first'
	needs faketime
	faketime -f -2h tally set queue_length 5 queue=old
	faketime -f -2h tally inc errors_total code=old
	run -1 --separate-stderr tally get errors_total --max-age 1h
	tally set queue_length 7 queue=new
	tally inc errors_total code=new
	run -1 --separate-stderr tally get queue_length queue=old --max-age 1h
	[ -z "$output" ]
	[[ $stderr == *"'queue_length' is too old: it was last updated at 2"* ]]
	[ "$(tally get queue_length queue=old --max-age 3h)" = 5 ]
	[ "$(tally get queue_length queue=new --max-age 1h)" = 7 ]
	[ "$(tally get errors_total --max-age 1h)" = 2 ]
	tally set queue_length 5 queue=old
	[ "$(tally get queue_length queue=old --max-age 1h)" = 5 ]
}

@test "get refuses to add up several series of a gauge" {
	tally set free_pct 8 disk=a
	[ "$(tally get free_pct)" = 8 ]
	tally set free_pct 70 disk=b
	run -78 --separate-stderr tally get free_pct
	[[ -z $output && $stderr == *'select one with LABEL=VALUE'* ]]
	[ "$(tally get free_pct disk=b)" = 70 ]
}

@test "get --max-age does not trust a series that has no update time" {
	tally set queue_length 5
	# Older versions wrote zeros in place of the time, which is at offset 12 of the record.
	dd if=/dev/zero of="$TALLY_STORE/queue_length.tally" bs=1 seek=1036 count=4 conv=notrunc
	[ "$(tally get queue_length)" = 5 ]
	run -1 tally get queue_length --max-age 1h
	[[ $output == *'its age is unknown'* ]]
}

@test "the stores of two users keep separate files in one textfile directory" {
	[ "$(id -u)" = 0 ] || skip 'by design: only root can give a store to another user'
	other() { setpriv --reuid 61500 --regid 61500 --clear-groups ./tally -s other "$@"; }
	open=$(mktemp -d /tmp/shoal-tally.XXXXXX)
	chmod 755 "$open"
	cd "$open"
	cp "$B/bin/tally" .
	install -d -m 777 prom
	install -d -o 61500 other
	export TALLY_TEXTFILE=prom
	tally inc rows_total 5
	other inc rows_total 7
	other inc rows_total table=a
	tally inc rows_total
	[ "$(grep -v '^#' prom/tally-rows_total.prom)" = 'rows_total 6' ]
	[ "$(grep -v '^#' prom/tally-rows_total.61500.prom | paste -sd ' ')" = \
	    'rows_total{tally_uid="61500"} 7 rows_total{tally_uid="61500",table="a"} 1' ]
	other rm rows_total
	other show --textfile prom
	[ "$(ls prom)" = tally-rows_total.prom ]
}

@test "show --textfile removes the file of a removed metric" {
	mkdir prom
	tally set queue_length 5
	tally set load 1
	tally show --textfile prom
	[ -e prom/tally-queue_length.prom ]
	tally rm queue_length
	tally show --textfile prom
	[ "$(ls prom)" = tally-load.prom ]
}

@test "names in any style are accepted, unless they collide with the series of a histogram" {
	for name in cert_expiry_days files_count k8s_ns_pods memFree_kb x_gauge; do
		tally set $name 3 shopName=a
		[ "$(tally get $name)" = 3 ]
	done
	run -64 tally observe files 1
	tally rm files_count
	tally observe files 1
	for name in files_count files_sum files_bucket; do run -64 tally set $name 1; done
	tally set x_gauge_sum 1
}
