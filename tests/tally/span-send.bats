# `span send` delivers each span, keeps it, or counts it as lost with a warning.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
# shellcheck disable=SC2154 # lib/collector.bash sets at and collector_pid.

load lib/collector
load ../lib/released_stores

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export SPAN_STORE=$PWD/traces TALLY_STORE=$PWD/counts
}
teardown() { collector_stop; }

# traces NAME...: a trace for each name, the oldest first even with a coarse file system clock.
traces() {
	local name time=1000000000
	for name; do
		span run "$name" -- true
		touch -d "@$((time++))" "$(grep -lF "\"name\":\"$name\"" "$SPAN_STORE"/*.trace)"
	done
}

# bats test_tags=quick
@test "all spans are kept for the next send if the URL is wrong or credentials are missing" {
	local status_and_reply
	traces a b
	for status_and_reply in 78:404 78:415 78:301 77:401 77:403 69:429 69:503 '78:200 <html>'; do
		collector "${status_and_reply#*:}"
		run "-${status_and_reply%%:*}" span send "$at"
		[[ $output == 'span: 2 spans are kept for the next send: '* ]]
		[ "$(requests)" = 'a b' ]
	done
	collector 400
	run -78 span send "$at"
	collector '200 {}'
	span send "$at"
	[ "$(requests | tr ' ' '\n' | sort | paste -sd ' ')" = 'a b' ]
	[ "$(metric spans_sent_total)/$(metric spans_lost_total)" = 2/ ]
}

@test "after HTTP status 400, only the rejected trace is dropped, and the other trace is sent" {
	traces a b
	collector 400 400 '200 {}' 400
	run -0 span send "$at"
	[[ $output == 'span: trace '*' has lost 1 span: '*400* ]]
	span send "$at"
	[ "$(requests)" = 'a b|a|b|a' ]
	[ "$(metric spans_sent_total)/$(metric spans_lost_total)" = 1/1 ]
}

@test "after HTTP status 400, only the rejected span is dropped, and the other spans are sent" {
	span run d -- sh -c 'for name in a b c; do span run $name -- true; done'
	collector 400 400 '200 {}' 400 400 '200 {}'
	run -0 span send "$at"
	[ "$(requests)" = 'a b c d|a b|a|b c|b|c|d' ]
	[ "$(metric spans_sent_total)/$(metric spans_lost_total)" = 3/1 ]
}

@test "all spans are kept for the next send if the collector rejects every request" {
	local code
	traces t{1..18}
	for code in 400 413; do
		collector $code
		run -78 span send "$at"
		[[ $output == 'span: 18 spans are kept for the next send: '*$code* ]]
		[[ $(requests) != *'||'* ]] # An empty request would prove nothing.
	done
	[[ $(requests) == 't17 t18 '* ]]
	collector '200 {}'
	span send "$at"
	[ "$(metric spans_sent_total)/$(metric spans_lost_total)" = 18/ ]
}

@test "a trace with many invalid spans is dropped in fewer requests than it has spans" {
	traces good
	span run bad -- sh -c 'for i in $(seq 40); do span run bad -- true; done'
	collector 400 '200 {}' 400
	run -0 span send "$at"
	[ "$(metric spans_sent_total)/$(metric spans_lost_total)" = 1/41 ]
	[ "$(wc -l <asked)" -lt 30 ]
}

@test "spans are exported with their trace flags and trace state" {
	export TRACESTATE='a=1, b=2'
	TRACEPARENT=00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01 SHOAL_TRACE=1 \
	    span run child -- deadline 60 -- true
	span run root -- true
	collector '200 {}'
	span send "$at"
	bodies | jq -e '[.resourceSpans[].scopeSpans[].spans[] | [.name, .flags, .traceState]] |
	    sort == [["child", 1, "a=1,b=2"], ["deadline", 1, "a=1,b=2"], ["root", 3, null]]'
}

@test "a trace that fails with status 500 is kept, and does not block newer traces" {
	traces a b
	collector 500 500 '200 {}'
	run -69 span send "$at"
	span send "$at"
	[ "$(requests)" = 'a b|a|b|a' ]
}

@test "a trace is sent in smaller parts after HTTP status 413" {
	span run d -- sh -c 'for name in a b c; do span run $name -- true; done'
	collector 413 '200 {}' 503 '200 {}'
	run -69 span send "$at"
	span send "$at"
	[[ $(requests) =~ ^'a b c d|'(a|a b)'|'[a-d\ ]+'|'([a-d\ ]+)$ ]]
	[ "${BASH_REMATCH[1]} ${BASH_REMATCH[2]}" = 'a b c d' ]
	[ "$(metric spans_sent_total)" = 4 ]
}

@test "a span that is too large is sent without its events, or counted as lost" {
	span run a -- span event e
	collector 413 '200 {}' 413 413 '200 {}' 413
	run -0 span send "$at"
	[[ $output == *'was sent without its 1 event' ]]
	bodies | tail -n 1 | jq -e '.resourceSpans[0].scopeSpans[0].spans[0] |
	    .droppedEventsCount == 1 and .events == null'
	traces b c
	run -0 span send "$at"
	[[ $output == *' has lost 1 span: '*413* ]]
	[ "$(metric spans_sent_total)/$(metric spans_lost_total)" = 2/1 ]
}

@test "spans that a partial success rejects are counted, and not sent again" {
	traces a b c
	collector '200 {"partialSuccess":{"rejectedSpans":"1","errorMessage":"too old"}}'
	run -0 span send "$at"
	[[ $output == 'span: the collector rejected 1 of 3 spans'*'too old' ]]
	span send "$at"
	[ "$(requests)" = 'a b c' ]
	[ "$(metric spans_sent_total)/$(metric spans_lost_total)" = 2/1 ]
}

@test "a reply that is too long to read does not count as a success" {
	traces a
	{
		printf 'HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n'
		printf '{"partialSuccess":{"errorMessage":"%01100000d","rejectedSpans":"1"}}' 0
	} >long
	collector 'file long' '200 {}'
	run ! span send "$at"
	[[ $output == *'1 MiB or more'* ]]
	span send "$at"
	[ "$(requests)" = 'a|a' ]
}

@test "two concurrent sends deliver each span once" {
	local first second
	traces a
	collector 'late 200 {}'
	span send "$at" 3>&- &
	first=$!
	wait_for 60 test -s asked
	span send "$at" 3>&- &
	second=$!
	has_lock_file() { readlink "/proc/$second"/fd/* | grep -q store.state; }
	wait_for 60 has_lock_file
	rm script
	wait "$first"
	wait "$second"
	[ "$(requests)" = a ]
}

@test "credentials come from the standard variables or a header file" {
	sent_with() {
		span run a -- true
		span send "$@"
		tail -n 1 asked
	}
	collector '200 {}'
	export OTEL_EXPORTER_OTLP_HEADERS='x-team=a, authorization = Basic%20dTpw=='
	[ "$(sent_with "$at")" = 'Authorization: Basic dTpw==' ]
	OTEL_EXPORTER_OTLP_HEADERS=Content-Type=a,Authorization=b run -0 sent_with "$at"
	[[ $output == 'span: an entry of '*Content-Type*'Authorization: b' ]]
	export OTEL_EXPORTER_OTLP_TRACES_HEADERS='Authorization=Bearer traces'
	[ "$(sent_with "$at")" = 'Authorization: Bearer traces' ]
	(umask 077 && printf '# collector\r\nAuthorization: Bearer file\r\n' >headers)
	[ "$(sent_with "$at/v1/traces?token=abc" --header-file headers)" = \
	    'Authorization: Bearer file' ]
	grep -q '^POST /v1/traces?token=abc ' asked
	chmod 644 headers
	run -78 span send "$at" --header-file headers
}

@test "no message shows a password or a token" {
	local url
	hides() {
		run "$@"
		[ -n "$output" ]
		[[ $output != *hunter2secret* ]]
	}
	traces a
	tally inc a_total
	collector '401 bad token hunter2secret'
	(umask 077 && echo 'Bearer hunter2secret' >malformed)
	for url in "${at/\/\////u:hunter2secret@}" "$at?token=hunter2secret" \
	    "${at/\/\////u:hunter2secret/x@}" "${at/\/\////u:hunter2secret?x@}" \
	    "$at/other?token=hunter2secret" "$at/a b?token=hunter2secret"; do
		hides span send "$url"
		hides tally push "$url"
		hides -64 span "$url"
		hides -64 vigil join "$url"
	done
	hides -78 span send "$at" --header-file malformed
	OTEL_EXPORTER_OTLP_HEADERS=api-key=hunter2secret hides -77 span send "$at"
	collector 401
	OTEL_EXPORTER_OTLP_HEADERS='a=hunter2secret%0d%0ab: c' hides -77 span send "$at"
	[[ $output == *'OTEL_EXPORTER_OTLP_HEADERS is ignored'* ]]
	collector '200 {"partialSuccess":{"errorMessage":"hunter2secret expires soon"}}'
	OTEL_EXPORTER_OTLP_HEADERS=api-key=hunter2secret hides -0 span send "$at"
}

@test "a span keeps the service and the resource attributes that it began with" {
	OTEL_SERVICE_NAME=billing OTEL_RESOURCE_ATTRIBUTES='service.name=x, env=a%2Cb,host.name=h' \
	    span run a -- true
	span run b -- true
	collector '200 {}'
	OTEL_SERVICE_NAME=cron OTEL_RESOURCE_ATTRIBUTES=env=default,dc=1 span send "$at"
	[ "$(requests)" = 'b a' ]
	[ "$(bodies | attributes '.resourceSpans[].resource')" = \
	    "service.name=cron host.name=$(uname -n) env=default dc=1
service.name=billing host.name=h env=a,b dc=1" ]
	OTEL_RESOURCE_ATTRIBUTES=oops run -3 span run c -- sh -c 'exit 3'
	[[ $output == 'span: OTEL_RESOURCE_ATTRIBUTES is ignored: '* ]]
}

@test "an event whose span has ended or belongs to another program is sent exactly once" {
	TRACEPARENT=00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01 span event foreign
	collector '200 {}'
	span send "$at"
	bodies | jq -e '.resourceSpans[0].scopeSpans[0].spans[0] |
	    .parentSpanId == "b7ad6b7169203331" and (.spanId | test("^[0-9a-f]{16}$"))'
	place=$(span run a -- printenv TRACEPARENT)
	span send "$at"
	TRACEPARENT=$place span event late
	span send "$at"
	span send "$at"
	[ "$(requests)" = 'foreign|a|late' ]
}

@test "a trace with more than 10000 spans is shown and sent completely" {
	eval "$(span start batch)"
	awk -v parent="${TRACEPARENT:36:16}" 'BEGIN { for (i = 1; i <= 10200; i++) {
		printf "{\"begin\":\"%016x\",\"parent\":\"%s\",\"name\":\"item\"}\n", i, parent
		printf "{\"end\":\"%016x\",\"status\":0}\n", i } }' >>"$(trace_file)"
	run -1 span run last -- false
	eval "$(span end)"
	[[ $(span tree | tail -n 1) == '  last '*' exit 1' ]]
	# Some servers close the connection instead of replying 413.
	collector reset '200 {}'
	span send "$at"
	[ "$(metric spans_sent_total)" = 10202 ]
	[[ $(requests) == *'item last batch' ]]
}

@test "a trace at its size limit refuses new spans and counts them as lost" {
	eval "$(span start outer)"
	sh -c 'eval "$(span start dies)"; :'
	truncate -s 17M "$(trace_file)"
	run -3 span run refused -- sh -c 'exit 3'
	[[ $output == *"'refused' is not traced"* ]]
	SHOAL_TRACE=1 deadline 60s -- true
	eval "$(span end 0 a=1)"
	run -0 span tree
	[[ $output == *'were not recorded'*outer*ok*dies*killed ]]
	collector '200 {}'
	run -0 span send "$at"
	[[ $output == 'span: 2 spans were lost since the last send'* ]]
	run -0 span send "$at"
	[ -z "$output" ]
	[ "$(requests)/$(metric spans_lost_total)" = 'outer dies/2' ]
}

@test "more than 1000 unsent traces are kept, and sent in one request" {
	mkdir traces
	awk 'BEGIN { for (i = 1; i <= 1100; i++) {
		file = sprintf("traces/%032x.trace", i)
		printf "{\"begin\":\"%016x\",\"name\":\"a\"}\n{\"end\":\"%016x\"}\n", i, i >file
		close(file) } }'
	collector 503 '200 {}'
	run -69 span send "$at"
	span send "$at"
	span send "$at"
	[ "$(metric spans_sent_total)/$(metric spans_lost_total)/$(wc -l <asked)" = 1100//2 ]
	[ "$(find traces -name '*.trace' | wc -l)" = 1000 ]
}

@test "a full store drops its oldest traces with a warning, but keeps running traces" {
	local i running
	eval "$(span start nightly)"
	running=$(trace_file)
	touch -d @900000000 "$running"
	TRACEPARENT='' traces old
	for i in 1 2 3 4 5 6 7 8 9; do truncate -s 30M "traces/$(printf %032d $i).trace"; done
	local foreign=traces/strace-of-the-billing-job-2026-1.trace
	echo notes >$foreign
	touch -d @800000000 $foreign
	# A trace with an external parent also triggers the cleanup when its file grows.
	truncate -s $((1024 * 1024 - 10)) traces/0af7651916cd43dd8448eb211c80319c.trace
	TRACEPARENT=00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01 span run new -- true
	[ "$(find traces -size +20M | wc -l)/$(metric spans_lost_total)" = 8/1 ]
	[ -e "$running" ]
	[ -e $foreign ]
	find traces -size +20M -delete
	eval "$(span end)"
	collector '200 {}'
	run -0 span send "$at"
	[[ $output == 'span: 1 span was lost since the last send'* ]]
	[[ $(requests) == @(new nightly|nightly new) ]]
}

@test "a span whose trace was removed while it ran is stored again" {
	span run a -- sh -c 'rm traces/*.trace'
	[[ $(span tree) == a*ok ]]
}

@test "send does not repeat a span that version 0.1.0 has sent" {
	unpack_case span-sent
	collector '200 {}'
	span send "$at"
	[ "$(requests)" = unsent ]
}

@test "send recreates a missing store.state file with the same owner as the store" {
	traces a
	collector '200 {}'
	rm -f traces/store.state
	[ "$(id -u)" != 0 ] || chown 65534 traces
	span send "$at"
	[ "$(stat -c '%u %s' traces/store.state)" = "$(stat -c %u traces) 16" ]
	rm traces/store.state
	mkdir traces/store.state
	run -0 span send "$at"
	[[ $output == *'may be sent twice'* ]]
}

@test "send writes its metrics to the directory in TALLY_TEXTFILE" {
	mkdir prom
	traces a b
	collector 400 '200 {}' 400
	TALLY_TEXTFILE=prom span send "$at"
	[ "$(grep -hv '^#' prom/tally-*.prom | paste -sd ,)" = \
	    'spans_lost_total 1,spans_oldest_unsent_seconds 0,spans_sent_total 1' ]
	TALLY_TEXTFILE=missing run -0 span send "$at"
	[[ $output == *'the files for node_exporter were not updated'* ]]
}

@test "with an endpoint in the environment, a trace is sent when its outermost span ends" {
	collector '200 {}'
	export OTEL_EXPORTER_OTLP_ENDPOINT=$at
	run -3 span run outer -- sh -c 'span run inner -- true; [ -e asked ] || exit 3'
	CI=true sh -c 'eval "$(span start script)"; eval "$(span end)"'
	TRACEPARENT=00-$(printf %032d 1)-$(printf %016d 1)-01 span run remote-parent -- true
	OTEL_TRACES_EXPORTER=none span run held -- true
	span run last -- true
	[ "$(requests)" = 'inner outer|script|remote-parent|last' ]
	run ! compgen -G 'traces/*.to-*'
}

@test "the end of a trace does not send the spans of scripts with no or another collector" {
	export CI=true
	collector 503 503 '200 {}'
	span run private -- true
	span run outer -- env "OTEL_EXPORTER_OTLP_ENDPOINT=$at" span run inner -- true
	export OTEL_EXPORTER_OTLP_ENDPOINT=$at
	OTEL_EXPORTER_OTLP_ENDPOINT=$at/other span run other-url -- true
	OTEL_EXPORTER_OTLP_HEADERS=X-Team=bank span run other-team -- true
	span run own -- true
	[ "$(requests)" = 'other-url|other-team|own' ]
}

@test "the end of a trace also sends the killed and unsent traces for the same collector" {
	collector 503 '200 {}'
	export OTEL_EXPORTER_OTLP_ENDPOINT=$at
	run -0 span run first -- true
	[[ $output == 'span: 1 span is kept for the next send: '* ]]
	sh -c 'eval "$(span start killed)"; :'
	span run last -- true
	[ "$(requests | cut -d '|' -f 2 | xargs -n 1 | sort | xargs)" = 'first killed last' ]
}

@test "a span that outlives the outermost span is sent when it ends" {
	collector '200 {}'
	export OTEL_EXPORTER_OTLP_ENDPOINT=$at
	mkfifo began may-end
	span run outer -- sh -c 'span run late -- sh -c "echo >began; cat may-end" & cat began' 3>&-
	echo >may-end
	wait_for 60 grep -q '"late"' asked
	[ "$(requests)" = 'outer|late' ]
}

@test "a collector that never replies does not change the status of a command, or block it" {
	collector '200 {}'
	kill -STOP "$collector_pid"
	OTEL_EXPORTER_OTLP_ENDPOINT=$at run span run build -- sh -c 'exit 3'
	kill -CONT "$collector_pid"
	[[ $status == 3 && $output == 'span: 1 span is kept for the next send: '* ]]
}

@test "span(1) names exactly the metrics that the tools record for tally" {
	traces a b
	collector 400 '200 {}' 400
	span send "$at"
	diff <(tally show | awk '$2 == "TYPE" { print $3 }') \
	    <(grep -oE 'spans_[a-z_]+' "$BATS_TEST_DIRNAME/../../man/span.1" | sort -u)
}
