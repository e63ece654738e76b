# What span(1) and tally(1) promise about endpoints, retries, batches, sampling and disabling.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell

load lib/collector

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export SPAN_STORE=$PWD/traces TALLY_STORE=$PWD/counts
}
teardown() { collector_stop; }

paths() { awk '$1 == "POST" || $1 == "PUT" { print $2 }' asked | xargs; }
request_count() { grep -ac '^POST ' asked; }
trace_count() { find traces -name '*.trace' | wc -l; }

send_both() {
	OTEL_TRACES_EXPORTER=none span run a -- true
	span send "$@"
	tally push "$@"
}

# bats test_tags=quick
@test "the collector's URL comes from the command line or the OTEL endpoint variables" {
	collector '200 {}'
	run -64 span send
	run -64 tally push
	export OTEL_EXPORTER_OTLP_ENDPOINT=$at/base/
	send_both
	export OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=$at OTEL_EXPORTER_OTLP_METRICS_ENDPOINT=$at/m/
	send_both
	send_both "$at/otlp"
	send_both "$at/x" --protocol http/json
	[ "$(paths)" = "/base/v1/traces /base/v1/metrics / /m/ /otlp/v1/traces /otlp/v1/metrics \
/x/v1/traces /x/v1/metrics" ]
	OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=ftp://S3CRET run -78 span send
	[[ $output == 'span: OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: '* && $output != *S3CRET* ]]
}

@test "OTEL variables do not affect a Pushgateway" {
	tally inc a_total
	collector '200 {}'
	OTEL_SDK_DISABLED=true OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf \
	    OTEL_EXPORTER_OTLP_COMPRESSION=gzip tally push "$at/metrics/job/otlp"
	[ "$(paths)" = /metrics/job/otlp ]
	grep -q 'a_total 1' asked
	run -64 tally push "$at/metrics/job/a" --protocol http/json
}

@test "an invalid variable is ignored with a warning, and an invalid option is refused" {
	local setting
	collector '200 {}'
	for setting in EXPORTER_OTLP_{PROTOCOL=udp,COMPRESSION=zstd,TIMEOUT=5s} SDK_DISABLED=1; do
		span run a -- true
		run -0 env "OTEL_$setting" span send "$at"
		[[ $output == "span: OTEL_${setting%=*} is ignored: "* ]]
	done
	[ "$(requests)" = 'a|a|a|a' ]
	OTEL_EXPORTER_OTLP_PROTOCOL=grpc run -0 tally push "$at"
	[ -z "$output" ]
	OTEL_EXPORTER_OTLP_PROTOCOL=grpc OTEL_EXPORTER_OTLP_ENDPOINT=$at run -0 tally push
	[[ $output == *'gRPC is not supported'* ]]
	run -64 span send "$at" --protocol grpc
	run -64 tally push "$at" --compression zstd
}

@test "tally push sends protobuf to the path of VictoriaMetrics, unless JSON is selected" {
	local path
	json_count() { grep -ac resourceMetrics asked; }
	tally inc a_total
	collector 200
	for path in opentelemetry{,/,/v1/metrics,?a=b}; do
		tally push "$at/$path"
		OTEL_EXPORTER_OTLP_ENDPOINT=$at/insert/0/$path tally push
	done
	OTEL_EXPORTER_OTLP_PROTOCOL=grpc tally push "$at/opentelemetry"
	[ "$(json_count)" -eq 0 ]
	tally push "$at/opentelemetry" --protocol http/json
	OTEL_EXPORTER_OTLP_PROTOCOL=http/json tally push "$at/opentelemetry"
	tally push "$at/opentelemetry/otlp"
	[ "$(json_count)" -eq 3 ]
	# Another server with that path may accept only JSON.
	collector 415 200
	run -0 tally push "$at/opentelemetry"
	[ -z "$output" ]
	[ "$(json_count)" -eq 1 ]
}

@test "span send retries with JSON if the collector rejects the protocol set in the environment" {
	span run a -- true
	collector 415 415 '200 {}'
	run -78 span send "$at" --protocol http/protobuf
	[[ $output == *'try --protocol http/json' ]]
	OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf run -0 span send "$at"
	[[ $output == *'trying uncompressed JSON' ]]
	tail -n 1 asked | grep -aqF '"name":"a"'
}

@test "span send and tally push exit with status 69 if the collector does not reply in time" {
	span run a -- true
	collector hang
	run -69 timeout 14 span send "$at" --timeout 50ms
	OTEL_EXPORTER_OTLP_METRICS_TIMEOUT=50 run -69 timeout 14 tally push "$at"
	collector '200 {}'
	OTEL_EXPORTER_OTLP_TIMEOUT=0 span send "$at"
	[ "$(requests)" = a ]
}

@test "a request is retried in the same run if the reply has a short Retry-After" {
	span run a -- true
	collector '429 Retry-After: 1' '200 {}' '503 Retry-After: Sun, 06 Nov 1994 08:49:37 GMT' \
	    '200 {}' '500 Retry-After: 0' '429 Retry-After: 0'
	span send "$at"
	tally push "$at"
	[ "$(request_count)" = 4 ]
	run -69 tally push "$at"
	run -65 tally push "$at" --retry-for 0
	[ "$(request_count)" = 6 ]
}

@test "a Retry-After is remembered if the sender is killed while it waits" {
	span run a -- true
	collector '429 Retry-After: 900' '200 {}'
	span send "$at" --retry-for 1h 3>&- &
	local sender=$!
	wait_for 60 eval '[ -n "$(find . -name "*.retry-after" -size +0)" ]'
	kill $sender
	wait $sender || :
	run -69 span send "$at"
	[ "$(request_count)" = 1 ]
}

@test "a long Retry-After also holds back later runs, for at most an hour" {
	span run a -- true
	tally inc a_total
	collector '429 Retry-After: 99999999999999999999999' '429 Retry-After: 900' '200 {}'
	run -69 span send "$at"
	[[ $output == *'1 span is kept'*'pause, which ends in 3600 s'*429* ]]
	run -65 tally push "$at"
	run -69 span send "$at"
	[[ $output == *'no request was made' ]]
	run -69 tally push "$at"
	[ "$(request_count)" = 2 ]
	needs faketime
	ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0 faketime -f +61m span send "$at"
	rm counts/*.retry-after
	tally push "$at"
	[ "$(request_count)" = 4 ]
}

@test "--retry-for retries only transient errors, and gives up in the end" {
	span run a -- true
	collector 502 reset '200 {}' 404 504
	span send "$at" --retry-for 10m
	[ "$(requests)" = 'a|a|a' ]
	run -65 tally push "$at" --retry-for 10m
	[ "$(request_count)" = 4 ]
	run -69 tally push "$at" --retry-for 100ms
}

@test "tally push splits many series into requests of limited size" {
	local i long
	# Each of these control characters takes six bytes in JSON.
	long=$(printf '\1%.0s' {1..1000})
	for i in {1..100}; do tally inc a_total "n=$i" "text=$long"; done
	tally set b 1
	collector '400 {}' '200 {}'
	run -65 tally push "$at"
	[ "$(request_count)" = 2 ]
	[ "$(wc -L <asked)" -lt $((530 * 1024)) ]
	bodies | jq -se '[.[].resourceMetrics[].scopeMetrics[].metrics[]] |
	    map(.name) == ["a_total", "a_total", "b"] and
	    ([.[].sum.dataPoints[]?.attributes[0].value[] | tonumber] | sort) == [range(1; 101)]'
}

@test "a push is split after status 413, down to single series" {
	local i
	for i in 1 2; do tally inc a_total "n=$i"; done
	tally set b 1
	tally observe c 1
	series_in_requests() {
		bodies | jq -r '[.resourceMetrics[].scopeMetrics[].metrics[] |
		    .name + ":\((.sum // .gauge // .histogram).dataPoints | length)"] | join(" ")' |
		    paste -sd '|'
	}
	collector 413 413 '200 {}'
	run -0 tally push "$at"
	[ "$(series_in_requests)" = 'a_total:2 b:1 c:1|a_total:2|a_total:1|a_total:1|b:1 c:1' ]
	bodies | jq -se '[.[2:4][].resourceMetrics[].scopeMetrics[].metrics[].sum.dataPoints[] |
	    .attributes[0].value[]] | sort == ["1", "2"]'
	collector 413 413 413 '200 {}'
	run -65 tally push "$at"
	[ "$(request_count)" = 5 ]
	for i in {3..40}; do tally inc a_total "n=$i"; done
	collector 413
	run -65 tally push "$at"
	[ "$(request_count)" -lt 42 ]
}

@test "an invalid OTLP protocol variable for traces falls back to the general OTLP variable" {
	span run a -- true
	collector 415 '200 {}'
	OTEL_EXPORTER_OTLP_TRACES_PROTOCOL=udp OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf \
	    run -0 span send "$at"
	[[ $output == *'TRACES_PROTOCOL is ignored'*'trying uncompressed JSON' ]]
}

@test "an unsupported exporter or temporality is reported" {
	local preference=OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE
	span run a -- true
	collector '200 {}'
	OTEL_TRACES_EXPORTER=console run -0 span send "$at"
	[[ $output == 'span: OTEL_TRACES_EXPORTER is ignored: '* ]]
	run -0 env OTEL_METRICS_EXPORTER=prometheus $preference=delta tally push "$at"
	[[ $output == *'OTEL_METRICS_EXPORTER is ignored'*"$preference is ignored"* ]]
	run -0 env OTEL_METRICS_EXPORTER=console,otlp $preference=Cumulative tally push "$at"
	[ -z "$output" ]
	[ "$(request_count)" = 3 ]
}

@test "a series that is removed and counted again gets a new start time" {
	collector '200 {}'
	tally inc a_total n=1
	tally inc a_total n=2
	tally push "$at"
	tally rm a_total n=2
	tally inc a_total n=2
	tally push "$at"
	bodies | jq -se 'map(.resourceMetrics[0].scopeMetrics[0].metrics[0].sum.dataPoints) |
	    .[1][0].startTimeUnixNano == .[0][0].startTimeUnixNano and
	    .[1][1].startTimeUnixNano > .[0][1].timeUnixNano and
	    .[1][1].startTimeUnixNano < .[1][1].timeUnixNano'
}

@test "a variable can turn the export off, and the data is kept" {
	collector '200 {}'
	span run a -- true
	OTEL_SDK_DISABLED=true tally inc a_total
	{
		OTEL_SDK_DISABLED=TRUE span send "$at"
		OTEL_SDK_DISABLED=true tally push
		OTEL_TRACES_EXPORTER=none span send "$at"
		OTEL_METRICS_EXPORTER=none tally push "$at"
	} 2>err
	[ ! -s err ]
	[ ! -e asked ]
	OTEL_SDK_DISABLED=false OTEL_METRICS_EXPORTER=none span send "$at"
	[ "$(requests)/$(metric a_total)" = a/1 ]
}

@test "with OTEL_SDK_DISABLED, span runs the command but records no trace" {
	export OTEL_SDK_DISABLED=true
	run -3 span run a -- sh -c 'exit 3'
	[ -z "$output" ]
	export TRACEPARENT=00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01 SHOAL_TRACE=1
	run -0 span run a -- deadline 60s -- printenv TRACEPARENT
	[ "$output" = "$TRACEPARENT" ]
	run -0 sh -c 'eval "$(span start a)"; span event b; eval "$(span end)"'
	[ -z "$output" ]
	[ "$(trace_count)" = 0 ]
}

@test "a trace that the sampler drops is marked as not recorded for all its commands" {
	export OTEL_TRACES_SAMPLER=parentbased_always_off
	run -0 span run a -- env -u OTEL_TRACES_SAMPLER span run b -- printenv TRACEPARENT
	[[ $output == 00-*-02 ]]
	SHOAL_TRACE=1 run -0 deadline 60s -- printenv TRACEPARENT
	[[ $output == 00-*-02 ]]
	eval "$(span start outer)"
	eval "$(span start inner)"
	span event e
	eval "$(span end)"
	[[ $TRACEPARENT == *-02 ]]
	eval "$(span end)"
	[ -z "${TRACEPARENT-}" ]
	[ "$(trace_count)" = 0 ]
}

@test "each sampler decides from the parent or from the trace id" {
	local sampler ratio id flags expected
	while read -r sampler ratio id flags expected; do
		TRACEPARENT=00-0af7651916cd43dd84${id}eb211c80319c-b7ad6b7169203331-$flags \
		    OTEL_TRACES_SAMPLER=$sampler OTEL_TRACES_SAMPLER_ARG=$ratio \
		    run -0 span run a -- printenv TRACEPARENT
		[[ $output == *-$expected ]]
		[ "$(trace_count)" = $((10#$expected)) ]
		rm -f traces/*.trace
	done <<-END
		always_on 0 00 00 01
		always_off 1 ff 01 00
		parentbased_always_on 1 ff 00 00
		parentbased_always_off 0 00 01 01
		traceidratio 0.25 c0 00 01
		traceidratio 0.25 bf 01 00
		parentbased_traceidratio 0 00 01 01
	END
	OTEL_TRACES_SAMPLER=xray run -0 span run a -- true
	[[ $output == 'span: OTEL_TRACES_SAMPLER is ignored: '* ]]
	OTEL_TRACES_SAMPLER=traceidratio OTEL_TRACES_SAMPLER_ARG=5% run -0 span run a -- true
	[[ $output == 'span: OTEL_TRACES_SAMPLER_ARG is ignored: '* ]]
	[ "$(trace_count)" = 2 ]
}

@test "span and tally do not load the zlib shared library at startup" {
	run -0 ldd "$(command -v span)" "$(command -v tally)"
	[[ $output != *libz.* ]]
}

@test "tally push fails if a collector's reply is too long to read" {
	tally inc a_total
	{
		printf 'HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n'
		printf '{"partialSuccess":{"errorMessage":"%01100000d","rejectedDataPoints":"1"}}' 0
	} >long
	collector 'file long'
	run -69 tally push "$at"
	[[ $output == *'1 MiB or more'* ]]
}
