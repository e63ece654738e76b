# Tests the behavior that span(1) documents.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/collector
load ../lib/examples

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export SPAN_STORE=$PWD/traces TALLY_STORE=$PWD/counts
}
teardown() { collector_stop; }

# tree: prints the names and outcomes of the spans in the last trace, without times.
tree() { span tree "$@" | sed -E 's/  +([0-9.]+ m?s|unknown) +/ /'; }

# bats test_tags=quick
@test "the examples of the man page run as they stand" {
	run_examples "$BATS_TEST_DIRNAME/../../man/span.1"
}

# bats test_tags=quick
@test "run: the command's status and streams are passed on, even if tracing fails" {
	run -3 span run a -- sh -c 'exit 3'
	run -143 bash -c 'span run a -- sh -c "kill \$\$"'
	run -127 span run a -- nosuch
	[ "$(tree)" = 'a exit 127' ]
	[ "$(echo in | span run a -- cat)" = in ]
	touch file
	run -4 --separate-stderr env SPAN_STORE=file span run a -- sh -c 'echo out; exit 4'
	[ "$output" = out ]
	[[ $stderr == "span: 'a' is not traced: "* ]]
}

# bats test_tags=quick
@test "spans nest through TRACEPARENT, also in a trace that another program began" {
	local id=0af7651916cd43dd8448eb211c80319c
	export TRACEPARENT=00-$id-b7ad6b7169203331-01 TRACESTATE=a=1
	span run outer -- sh -c 'echo "$TRACEPARENT $TRACESTATE" >seen; span run inner -- true'
	[[ $(<seen) =~ ^00-$id-[0-9a-f]{16}-01\ a=1$ ]]
	[[ $(<seen) != *b7ad6b7169203331* ]]
	[ "$(tree "$id")" = $'outer ok\n  inner ok' ]
	[ "$(span tree --json | jq -r '.resourceSpans[0].scopeSpans[0].spans[0] |
	    .traceId + .parentSpanId')" = "${id}b7ad6b7169203331" ]
	# If the parent is not sampled, no span is recorded, and the context is passed on unchanged.
	TRACEPARENT=${TRACEPARENT%01}00 span run other -- sh -c 'echo "$TRACEPARENT" >seen'
	[ "$(<seen)" = "00-$id-b7ad6b7169203331-00" ]
	# An invalid TRACEPARENT starts a new trace, and the old TRACESTATE is dropped.
	TRACEPARENT=${TRACEPARENT/0af/0AF} span run new -- sh -c \
	    'echo "$TRACEPARENT ${TRACESTATE-none}" >seen'
	[[ $(<seen) =~ ^00-[0-9a-f]{32}-[0-9a-f]{16}-03\ none$ ]]
	[ "$(tree)" = 'new ok' ]
}

# bats test_tags=quick
@test "start and end work in each shell, and a script continues if tracing fails" {
	local shell
	cat >script <<-'END'
	set -eu
	eval "$(span start whole)"
	span run one -- true
	eval "$(span start part "label=it's")"
	span event here
	eval "$(span end 7)"
	span run two -- true
	eval "$(span end)"
	echo "${TRACEPARENT-none}"
	END
	for shell in bash dash zsh; do
		command -v $shell >/dev/null || continue
		[ "$($shell script)" = none ]
		[ "$(tree | sed 's/ *- *-$//')" = "whole ok
  one ok
  part exit 7
    * here
  two ok" ]
	done
	mv traces gone
	touch traces
	run -0 --separate-stderr bash script
	[ "$output" = none ]
	[[ $stderr == *"'whole' is not traced"* ]]
	# If the script has started no span of its own, `span end` must not end the caller's span.
	rm traces && mv gone traces
	span run outer -- sh -c 'eval "$(span end 9)"; span run inner -- true'
	[ "$(tree)" = $'outer ok\n  inner ok' ]
}

@test "tree marks spans as killed or still running" {
	mkfifo go
	span run outer -- sh -c 'span run inner -- sh -c "echo >go; read -r _ <go"' 3>&- &
	read -r _ <go
	[ "$(tree)" = $'outer runs\n  inner runs' ]
	kill -9 $!
	wait $! || :
	wait_for 60 eval '[ "$(tree | head -n 1)" = "outer killed" ]'
	wait_for 60 eval '! tree | grep runs'
	sh -c 'eval "$(span start ci)"; kill -9 $$' || :
	[ "$(tree)" = 'ci killed' ]
}

@test "a killed span has an unknown duration" {
	sh -c 'eval "$(span start ci)"; exit 1' || :
	[ "$(span tree)" = 'ci  unknown  killed' ]
	[ "$(span_attributes)" = 'error.type=killed shoal.duration=unknown' ]
}

span_attributes() { span tree --json | attributes '.resourceSpans[].scopeSpans[].spans[]'; }

@test "a span from span start stays running for as long as the calling script runs" {
	local shell start
	for shell in bash dash zsh; do
		command -v $shell >/dev/null || continue
		for start in 'span start ci 2>/dev/null' 'span start ci || true' \
		    'timeout 60 span start ci' 'span start ci >text; cat text'; do
			run -0 $shell -c 'eval "$('"$start"')"; span tree
			    eval "$(span end || true)"'
			[[ $output == ci*runs ]]
			[ "$(tree)" = 'ci ok' ]
		done
	done
	# A span that is started in a subshell counts as killed when that subshell exits.
	(eval "$(span start part 2>/dev/null)")
	[ "$(tree)" = 'part killed' ]
}

@test "a span started in one CI step can be ended in a later step" {
	sh -c 'span start job --owner "$1" >step; :' - "$BASHPID"
	[ "$(tree)" = 'job runs' ]
	sh -c '. ./step; eval "$(span end 0 rows=7)"'
	[ "$(span_attributes)" = 'rows=7 process.exit.code=0' ]
	rm -r traces
	# Without --owner the span appears killed between the two steps, until `span end` corrects
	# that.
	sh -c 'span start job a=1 b=1 >step; :'
	[ "$(tree)" = 'job killed' ]
	sh -c '. ./step; eval "$(span end b=2)"'
	[ "$(span_attributes)" = 'a=1 b=2 process.exit.code=0' ]
	rm -r traces
	eval "$(span start caller)"
	run -0 sh -c 'eval "$(span end 9)"'
	[[ $output == *'there is no span to end'* ]]
	[ "$(tree)" = 'caller runs' ]
}

@test "run: an invalid name or label does not keep the command from running" {
	local long
	runs() {
		rm -rf traces
		run -3 span run "$@" -- sh -c 'exit 3'
		[[ $output == 'span: '* ]]
	}
	long=$(printf 'é%.0s' {1..5000})
	runs a "msg=$(printf 'caf\xe9')"
	[[ $(span_attributes) == $'msg=caf\xef\xbf\xbd '* ]]
	runs a x=1 word x=2 y=3
	[[ $(span_attributes) == 'x=1 y=3 '* ]]
	runs a "x=$long"
	[[ $(span_attributes) == 'x=éé'*'é process.exit.code=3 '* ]]
	runs "$long"
	[[ $(tree) == é*'é exit 3' ]]
	runs ''
	[ "$(tree)" = 'sh exit 3' ]
	run -0 bash -ec 'eval "$(span start "$1")"; span event e "x=$1"' - $'\xff'
}

@test "run: the span records the pid, program and exit code, and nested spans inherit -s" {
	run -3 span -s other run a -- /bin/sh -c 'echo $$; cd /; span run b -- true; exit 3'
	[ "$(tree -s other)" = $'a exit 3\n  b ok' ]
	[ "$(SPAN_STORE=other span_attributes | head -n 1)" = \
	    "process.exit.code=3 process.executable.name=sh process.pid=$output error.type=3" ]
	span run c process.pid=label -- true
	[ "$(span_attributes)" = \
	    'process.pid=label process.exit.code=0 process.executable.name=true' ]
}

@test "send: delivers each span once, retries after an outage, and counts lost spans" {
	collector '503 busy' '200 {}' '400 no' '400 no' '400 no' '200 {}' '400 no'
	run -3 span run a x=1 -- sh -c 'span event e y=2; exit 3'
	run -69 span send "$at"
	[[ $output == 'span: 1 span is kept for the next send: '*503* ]]
	[ "$(metric spans_sent_total)" = "" ]
	span send "$at"
	span send "$at" # nothing is left to send
	[ "$(grep -c '^POST /v1/traces ' asked)" = 2 ]
	tail -n 1 asked | sed 's/^[^{]*//' | jq -e '.resourceSpans[0].scopeSpans[0].spans[0] |
	    .name == "a" and .kind == 1 and (.traceId | length) == 32 and
	    .attributes[:2] == [{"key":"x","value":{"stringValue":"1"}},
	        {"key":"process.exit.code","value":{"intValue":"3"}}] and
	    .events[0].name == "e" and .status == {"code":2,"message":"exit 3"} and
	    (.endTimeUnixNano | tonumber) >= (.startTimeUnixNano | tonumber)'
	span run b -- true
	run -78 span send "$at/v1/traces"
	span run c -- true
	run -0 span send "$at/v1/traces"
	[[ $output == *" has lost 1 span: "*400* ]]
	[ "$(metric spans_sent_total) $(metric spans_lost_total)" = '2 1' ]
	[ "$(metric spans_oldest_unsent_seconds)" = 0 ]
	run -0 span send "$at"
	[ "$(wc -l <asked)" = 7 ]
}

@test "SHOAL_TRACE: each run of a tool is a span, and the tools it starts are its children" {
	export DLOCK_STORE=$PWD/locks EVLOG_STORE=$PWD/events
	work='dlock backup -- true 2>/dev/null; echo 1 | evlog append s -t T -q 2>/dev/null; exit 3'
	run -3 deadline 60s -- sh -c "$work"
	[ ! -e traces ]
	run -3 env SHOAL_TRACE=1 deadline 60s -- backoff -n 1 -- sh -c "$work"
	[ "$output" = "" ]
	tree
	[ "$(tree)" = $'deadline exit 3\n  backoff exit 3\n    try 1 exit 3\n      dlock backup ok
      evlog append ok' ]
	# A tool joins the enclosing trace, and still succeeds if its span cannot be stored.
	SHOAL_TRACE=1 span run outer -- dlock backup -- true
	[ "$(tree)" = $'outer ok\n  dlock backup ok' ]
	SHOAL_TRACE=1 SPAN_STORE=/dev/null dlock backup -- true
}

@test "a usage error prints one line" {
	assert_usage_errors span <<-'LINES'
	run
	run a
	start ''
	start a b
	event a x=1 x=2
	end 0 b
	start
	end 256
	event
	send
	send nosuch
	LINES
	run -1 span tree
	run -1 span tree 0af7651916cd43dd8448eb211c80319c
	run -1 span tree ../x
}

@test "with the guide's ssh command, a remote span is a child of the span around ssh" {
	local line
	line=$(grep -o 'span run host[^`]*' "$BATS_TEST_DIRNAME/../../docs/tally/README.md")
	# shellcheck disable=SC2016 # The stand-in expands it.
	printf '#!/bin/sh\nexec env -u TRACEPARENT sh -c "$2"\n' >ssh
	chmod +x ssh
	PATH=$PWD:$PATH span run deploy -- sh -c "${line/COMMAND/span run remote -- true}"
	tree | awk '/host/ { host = index($0, "host") } /remote/ { remote = index($0, "remote") }
	    END { exit !(host && remote > host) }'
}
