# collector: a mock OTLP collector, for the suites of `span send` and `tally push`.
#
# bats: load lib/collector

bats_require_minimum_version 1.5.0
# shellcheck source=tests/lib/common.bash
source "${BASH_SOURCE[0]%/*}/../../lib/common.bash"

# collector REPLY...: serves at $at, with the replies of tests/programs/answers.c.  The requests are
# in the file "asked".  It replaces the previous collector.
collector() {
	collector_stop
	rm -f port asked
	printf '%s\n' "$@" >script
	ANSWERS_LOG_AUTHORIZATION=1 "$B/tests/programs/answers" port script asked 3>&- &
	collector_pid=$!
	wait_for 60 test -s port
	# shellcheck disable=SC2034 # for the tests
	at=http://127.0.0.1:$(<port)
}

collector_stop() {
	[ -z "${collector_pid-}" ] || stop "$collector_pid"
	collector_pid=
}

bodies() { sed -n 's/^POST [^{]*//p' asked; }

# requests: prints the names of the spans that were sent, such as "a b|c" for two requests.
requests() {
	bodies | jq -r '[.resourceSpans[].scopeSpans[].spans[].name] | join(" ")' | paste -sd '|'
}

# attributes FILTER: prints the attributes of what the jq filter selects from stdin, as "a=1 b=2".
attributes() { jq -r "$1"' | .attributes | map(.key + "=" + .value[]) | join(" ")'; }

metric() { tally show | awk -v s="$1" '$1 == s { print $2 }'; }

# trace_file: prints the path of the trace that $TRACEPARENT names.
trace_file() { echo "$SPAN_STORE/${TRACEPARENT:3:32}.trace"; }
