# A receiver with OpenTelemetry's own protobuf definitions decodes what `span send` and `tally push`
# send in each encoding, and they understand its replies.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell

load ../lib/metrics

setup() {
	needs node
	local modules
	modules=$(realpath "$BATS_TEST_DIRNAME/../../..")/build/npm/node_modules
	[ -e "$modules/@opentelemetry" ] || skip "npm's @opentelemetry packages are not installed"
	metrics_setup
	export SPAN_STORE=$PWD/traces
	NODE_PATH=$modules node "$BATS_TEST_DIRNAME/otlp_receiver.js" port received 3>&- &
	servers+=($!)
	wait_for 60 test -s port
	at=http://127.0.0.1:$(<port)
}
teardown() { metrics_teardown; }

# encodings: the type and the compression of each request.
encodings() {
	jq -r '.headers | .["content-type"][12:] + "/" + .["content-encoding"]' received | xargs
}

# bats test_tags=quick
@test "spans decode to the same message from JSON, protobuf and gzip" {
	run -3 env SHOAL_TRACE=1 OTEL_SERVICE_NAME=shop \
	    span run build team=$'"a" \\ é\n' empty= "long=$(printf %0300d 1)" -- sh -c '
		span event began files=3
		OTEL_SERVICE_NAME=other span run part -- sh -c "kill -9 \$PPID"
		raftctl -s unix:nosuch get a
		exit 3'
	span tree
	for copy in a b c; do cp -r traces $copy; done
	span send "$at"
	span -s a send "$at" --protocol http/protobuf
	span -s b send "$at" --protocol http/protobuf --compression gzip
	span -s c send "$at" --compression gzip
	[ "$(encodings)" = 'json/ x-protobuf/ x-protobuf/gzip json/gzip' ]
	jq -se 'map(.message) | unique | length == 1' received
	jq -se '[.[1].message.resourceSpans[].scopeSpans[].spans[]] |
	    length == 4 and any(.events[0].name == "began") and any(.status.code == 2)' received
	jq -se '.[0].size > .[1].size and .[1].size > .[2].size' received
	jq -se 'all(.headers["user-agent"] | startswith("shoal/"))' received
}

@test "the trace flags and the trace state are decoded from protobuf" {
	TRACEPARENT=00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-03 TRACESTATE=a=1 \
	    span run a -- true
	span send "$at" --protocol http/protobuf
	jq -e '.message.resourceSpans[0].scopeSpans[0].spans[0] |
	    .flags == 3 and .traceState == "a=1"' received
}

@test "metrics decode to the same message from JSON and protobuf" {
	tally inc orders_total 3 shop='"a" \ b' city=$'x\ny'
	tally inc huge_total 1e308
	tally inc huge_total 1e308
	tally set queue_length -17.5
	tally set errors 0
	tally observe build_seconds 0.1
	tally observe build_seconds 2000000
	tally push "$at"
	tally push "$at" --protocol http/protobuf --compression gzip
	[ "$(encodings)" = 'json/ x-protobuf/gzip' ]
	jq -se 'map(.message | (.. | .timeUnixNano? // empty) |= length) | .[0] == .[1]' received
	jq -se '.[1].message.resourceMetrics[0].scopeMetrics[0].metrics | map({(.name): .}) | add |
	    .huge_total.sum.dataPoints[0].asDouble == "Infinity" and
	    .errors.gauge.dataPoints[0].asDouble == 0 and
	    .build_seconds.histogram.dataPoints[0].count == "2"' received
}

@test "--protocol and --compression override the OTEL environment variables" {
	tally inc a_total
	export OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf OTEL_EXPORTER_OTLP_COMPRESSION=gzip
	export OTEL_EXPORTER_OTLP_TRACES_PROTOCOL=http/json
	export OTEL_EXPORTER_OTLP_METRICS_COMPRESSION=none
	span run a -- true
	span send "$at"
	tally push "$at"
	OTEL_EXPORTER_OTLP_HEADERS=user-agent=mine \
	    tally push "$at" --protocol http/json --compression gzip
	[ "$(encodings)" = 'json/gzip x-protobuf/ json/gzip' ]
	jq -se '.[2].headers["user-agent"] == "mine"' received
}

@test "a collector's errors and warnings are shown for both JSON and protobuf replies" {
	# With this text, the protobuf reply begins with a newline and '<', like a web page.
	local text
	text=$(printf %056d 1)
	tally inc a_total
	for protocol in http/json http/protobuf; do
		export OTEL_EXPORTER_OTLP_PROTOCOL=$protocol
		span run a -- span run b -- true
		run -69 span send "$at?status=503&message=queue+full"
		[[ $output == *': the server replied 503 Service Unavailable: queue full' ]]
		run -0 span send "$at?lost=1&message=too+old"
		[[ $output == 'span: the collector rejected 1 of 2 spans'*': too old' ]]
		run -65 tally push "$at?lost=3&message=$text"
		[[ $output == 'tally: the collector rejected 3 data points: '*'is not shown'* ]]
		run -0 tally push "$at?lost=0&message=old+client"
		[ "$output" = 'tally: the collector warns: old client' ]
		run -65 tally push "$at?status=400&message=bad+name"
		[[ $output == *'400 Bad Request: bad name' ]]
	done
}
