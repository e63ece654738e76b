# With SHOAL_TRACE, each tool that runs commands or uses HTTP records spans, as span(1) documents.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/collector

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	unset VIGIL_STORE
	export SPAN_STORE=$PWD/traces TALLY_STORE=$PWD/counts VIGIL_STORE=$PWD/jobs \
	    DLOCK_STORE=$PWD/locks EVLOG_STORE=$PWD/events SAGARUN_STORE=$PWD/sagas \
	    DCACHE_STORE=$PWD/cache SHOAL_GUARDS=$PWD/guards
}
teardown() { stop_started; }

# tree: prints the names and outcomes of the spans in the last trace, without times and ports.
tree() { span tree | sed -E 's/  +[0-9.]+ m?s +/ /; s/:[0-9]+ / /'; }

# serve DAEMON [ARGUMENT]...: starts the daemon, waits until it listens, and sets $at.
serve() {
	rm -f port
	SHOAL_TRACE=1 "$@" --listen 127.0.0.1:0 --port-file port 2>>log 3>&- &
	daemon=$!
	started "$daemon"
	wait_for 60 serves_or_ended
	at=127.0.0.1:$(<port)
}
serves_or_ended() { [ -s port ] || gone "$daemon"; }

# Each line has a tool, a command and the first line of its span tree.  Daemons are tested below.
commands='
backoff|backoff -- true|backoff ok
breaker|breaker -N a -- true|breaker ok
bulkhead|bulkhead -N a -j 1 -- true|bulkhead ok
deadline|deadline 60s -- true|deadline ok
ratelimit|ratelimit -N a 100/s -- true|ratelimit ok
dcache|dcache run 60s -- true|dcache run ok
dlock|dlock a -- true|dlock a ok
evlog|evlog stat|evlog stat exit 66
jlog|jlog run -- true|jlog run ok
sagarun|sagarun list|sagarun list exit 66
tally|tally time a_seconds -- true|tally time ok
vigil|vigil run a -- true|vigil run ok
shoal|shoal jobs|shoal jobs ok
raftctl|raftctl -s unix:nosuch get a|raftctl get exit 69
chordctl|chordctl -s unix:nosuch get a|chordctl get exit 69
'

@test "each tool records a span if SHOAL_TRACE is set, and only then" {
	local tool command first seen=' span chordsim raftd chordd ' bad=0
	while IFS='|' read -r tool command first; do
		[ -n "$tool" ] || continue
		seen+="$tool "
		$command >out 2>&1 || :
		[ ! -e traces ]
		SHOAL_TRACE=1 $command >>out 2>&1 || :
		[ "$(tree | head -n 1)" = "$first" ] || {
			echo "$command: no '$first':" "$(tree 2>&1)" "$(<out)"
			bad=1
		}
		rm -rf traces
	done <<<"$commands"
	[ "$bad" -eq 0 ]
	for tool in "$B"/bin/*; do
		[[ $seen == *" ${tool##*/} "* ]] || {
			echo "${tool##*/}: has no line here"
			return 1
		}
	done
}

@test "vigil check and sagarun resume --due never start a new trace" {
	vigil run a -- true
	echo '{"saga":"s","steps":[{"id":"a","wait":{"for":"9h"}}]}' >s.json
	run -4 sagarun run s.json -i s -w 0 -q
	SHOAL_TRACE=1 vigil check --no-host
	SHOAL_TRACE=1 sagarun resume --due
	[ ! -e traces ]
	SHOAL_TRACE=1 run -4 sagarun resume s -w 0 -q
	[ "$(tree)" = 'sagarun resume exit 4' ]
	SHOAL_TRACE=1 span run outer -- vigil check --no-host
	[ "$(tree)" = $'outer ok\n  vigil check ok' ]
}

@test "a trace file that cannot be written does not affect the tool" {
	ulimit -f 0
	SHOAL_TRACE=1 run -3 deadline 60s -- sh -c 'echo work; exit 3'
	[ "$output" = work ]
}

@test "a trace that is lost while a job runs causes no output for cron to mail" {
	# shellcheck disable=SC2016 # the inner shell expands it
	SHOAL_TRACE=1 run -0 vigil run a -- sh -c 'rm traces/*.trace &&
	    mkdir "traces/$(echo "$TRACEPARENT" | cut -d - -f 2).trace"'
	[ -z "$output" ]
}

@test "a tool ends its span when it executes another program" {
	SHOAL_TRACE=1 dlock a dlock a true
	[ "$(tree)" = $'dlock a ok\n  dlock a ok' ]
	SHOAL_TRACE=1 vigil serve --check
	[ "$(find traces -type f | wc -l)" = 1 ]
	rm -r traces
	SHOAL_TRACE=1 run -127 dlock a dlock a nosuch
	[ "$(tree)" = $'dlock a exit 127\n  dlock a exit 127' ]
}

@test "a daemon records spans only for authorized requests" {
	printf 'read %s x\n' "$(printf secret | b2sum -l 256 | cut -d ' ' -f 1)" >tokens
	serve raftd --dev --token-file tokens
	place=00-12345678901234567890123456789012-1234567890123456-01
	for path in v1/kv/a v1/status/leader healthz; do
		curl -s -m 60 -o /dev/null -H "traceparent: $place" "http://$at/$path"
	done
	curl -s -m 60 -o /dev/null -H "traceparent: ${place/12-/13-}" \
	    -H 'Authorization: Bearer secret' "http://$at/v1/status/leader"
	wait_for 60 test -e traces/12345678901234567890123456789013.trace
	[ "$(find traces -type f | wc -l)" = 1 ]
}

@test "a daemon follows OTEL_TRACES_SAMPLER and OTEL_SDK_DISABLED" {
	local id
	OTEL_TRACES_SAMPLER=traceidratio OTEL_TRACES_SAMPLER_ARG=0.5 serve raftd --dev
	for id in 123456789012345678{7f,80}123456789012; do
		curl -s -m 60 -o /dev/null -H "traceparent: 00-$id-1234567890123456-01" \
		    "http://$at/v1/status/leader"
	done
	wait_for 60 test -e "traces/$id.trace"
	[ "$(find traces -name '*.trace' | wc -l)" = 1 ]
	OTEL_SDK_DISABLED=true serve raftd --dev
	grep -q 'requests will not be traced.*OTEL_SDK_DISABLED' log
}

@test "a request creates a span in both the client and the daemon" {
	serve raftd --dev
	SHOAL_TRACE=1 raftctl -s "http://$at" cas a 0 1
	wait_for 30 has_line 'raftd PUT'
	tree
	[ "$(tree)" = $'raftctl cas ok\n  PUT 127.0.0.1 200\n    raftd PUT /v1/kv/ 200' ]
	span tree --json >json
	[ "$(jq -c '[.resourceSpans[].resource.attributes[0].value[]]' json)" = '["span","raftd"]' ]
	[ "$(attributes '.resourceSpans[].scopeSpans[].spans[] | select(.kind > 1)' <json |
	    cut -d ' ' -f 2-)" = \
	    "http.request.method=PUT server.address=127.0.0.1 server.port=$(<port)
http.request.method=PUT http.route=/v1/kv/" ]

	serve chordd --dev
	SHOAL_TRACE=1 chordctl -s "http://$at" put a 1
	wait_for 30 has_line 'chordd PUT'
	tree
	[ "$(tree | sed -n '1p; $p')" = $'chordctl put ok\n    chordd PUT /v1/kv/ 200' ]

	# Without SHOAL_TRACE the client records no span, but still propagates the trace context.
	serve vigil serve
	span run outer -- vigil -s "http://$at" ls --json
	wait_for 30 has_line 'vigil GET'
	tree
	[ "$(tree)" = $'outer ok\n  vigil GET /v1/jobs 200' ]
}
has_line() { span tree | grep -q "$1"; }

# These cases come from test/test.py of w3c/trace-context. t_trace.c has the cases that concern only
# the header's value.
@test "a single traceparent header is accepted in any letter case and with surrounding blanks" {
	local n=10 place
	serve raftd --dev
	# ask [HEADER]...: sends a request with these headers.  PLACE in a header is replaced by a
	# valid traceparent with the next trace number, n.
	ask() {
		local headers=() h
		place=00-123456789012345678901234567890$((++n))-1234567890123456-01
		for h; do headers+=(-H "${h/PLACE/$place}"); done
		curl -sSf -m 60 "${headers[@]}" "http://$at/v1/kv/?keys" -o /dev/null || [ $? = 22 ]
	}
	ask 'traceparent: PLACE' 'traceparent: PLACE'
	ask 'traceparent: PLACE' "TraceParent: ${place/11-/99-}"
	ask 'trace-parent: PLACE'
	ask 'trace.parent: PLACE'
	ask 'traceparent: PLACE.'
	ask 'traceparent: 00-12345678901234567890123456789098-1234567890123456-00' # not sampled
	ask 'TraceParent: PLACE'
	ask 'TRACEPARENT: PLACE'
	ask $'traceparent:\t PLACE \t'
	ask 'traceparent: PLACE' 'tracestate: foo=1,bar=2'
	wait_for 60 test -e "traces/${place:3:32}.trace"
	[ "$(cd traces && echo *)" = "$(echo 123456789012345678901234567890{17,18,19,20}.trace)" ]
}

@test "requests carry the tracestate of the trace, unless it is invalid" {
	local place=00-12345678901234567890123456789012-1234567890123456 tap
	serve raftd --dev
	"$B/tests/programs/wiretap" tap "${at#*:}" 3>&- &
	started $!
	wait_for 60 test -s tap
	tap=http://127.0.0.1:$(<tap)
	# asks HEADERS [VARIABLE...]: a request made with these variables has these trace headers.
	# The span id is replaced by S.
	asks() {
		rm -f up.*
		env "${@:2}" raftctl -s "$tap" get a || [ $? = 1 ]
		cat up.* | tr -d '\r' | grep -i '^trace' | sed -E 's/-[0-9a-f]{16}-/-S-/' >seen
		diff seen - <<<"$1"
	}
	asks $'traceparent: 00-12345678901234567890123456789012-S-00\ntracestate: foo=1,bar=2' \
	    TRACEPARENT="$place-00" TRACESTATE='foo=1 , bar=2,'
	asks $'traceparent: 00-12345678901234567890123456789012-S-01\ntracestate: foo=1' \
	    TRACEPARENT="$place-01" TRACESTATE=foo=1 SHOAL_TRACE=1
	asks 'traceparent: 00-12345678901234567890123456789012-S-00' \
	    TRACEPARENT="$place-00" TRACESTATE=foo=1,foo=2
	echo '{"saga":"s","steps":[{"id":"a","http":{"url":"'"$tap"'/v1/status/leader"}}]}' >s.json
	rm -f up.*
	TRACEPARENT=$place-01 TRACESTATE=foo=1 sagarun run s.json
	grep -q '^tracestate: foo=1' up.*
	# All requests of a command are spans of one trace.  That trace is new if TRACEPARENT is
	# invalid or empty.
	for place in "$place-01" "${place//[1-9]/0}-01" ''; do
		rm -f up.*
		SHOAL_TRACE=1 TRACEPARENT=$place dlock --store "$tap" a true
		cat up.* | tr -d '\r' | sed -n 's/^traceparent: //p' >places
		[ "$(wc -l <places)" -ge 3 ] && [ -z "$(sort places | uniq -d)" ] || false
		[ "$(cut -d - -f 2 places | sort -u | wc -l)" = 1 ]
		grep -Eqx '00-[0-9a-f]{32}-[0-9a-f]{16}-0[13]' places
		run -0 cut -c 4-35 places
		[[ ${lines[0]} != "${place:3:32}" || $place == *-12345* ]]
		[[ ${lines[0]} == "${place:3:32}" || $place != *-12345* ]]
	done
	# TRACESTATE is ignored without TRACEPARENT.
	rm -f up.*
	TRACESTATE=foo=1 raftctl -s "$tap" get a || [ $? = 1 ]
	run ! grep -i '^trace' up.*
}

@test "each attempt of a saga step is a span, and so is each tool that it starts" {
	cat >order.json <<-'END'
	{ "saga": "order", "steps": [
	  { "id": "charge", "run": ["dlock", "till", "true"], "undo": ["true"] },
	  { "id": "ship", "run": ["sh", "-c", "exit 3"] } ] }
	END
	SHOAL_TRACE=1 run -1 sagarun run order.json
	tree
	[ "$(tree)" = "sagarun run exit 1
  charge ok
    dlock till ok
  ship exit 3
  charge undo ok" ]
}

@test "backoff around breaker records a span for each tool and each attempt" {
	SHOAL_TRACE=1 run -3 backoff -n 2 --delay 1ms -- breaker -N a -- sh -c 'exit 3'
	tree
	[ "$(tree)" = "backoff exit 3
  breaker exit 3
    try 1 exit 3
  breaker exit 3
    try 2 exit 3" ]
}

@test "span end ends the right span even if tracing was turned off after span start" {
	local off
	for off in OTEL_SDK_DISABLED=true OTEL_TRACES_SAMPLER=always_off; do
		SPAN_STORE=$PWD/$off bash -c 'eval "$(span start outer)"
		    eval "$(env "$0" span start inner)"
		    eval "$(span start recorded)"; eval "$(span end 4)"
		    eval "$(span end 3)"
		    eval "$(env "$0" span end 5)"
		    echo "${TRACEPARENT-}${SHOAL_SPANS_SKIPPED-}" >left
		    span tree >tree' "$off"
		grep -q 'outer.*exit 5' tree
		grep -q 'recorded.*exit 4' tree
		[[ $(<tree) != *inner* && -z $(<left) ]]
	done
}
