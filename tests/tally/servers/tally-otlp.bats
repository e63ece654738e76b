# The spans and metrics that are sent to a collector must match the output of OpenTelemetry's own
# encoder for Node.js, and its decoder must lose nothing of them.
bats_require_minimum_version 1.5.0

load ../lib/metrics

setup() {
	needs node
	modules=$(realpath "$BATS_TEST_DIRNAME/../../..")/build/npm/node_modules
	[ -e "$modules/@opentelemetry" ] || skip "npm's @opentelemetry packages are not installed"
	metrics_setup
	export SPAN_STORE=$PWD/traces OTEL_SERVICE_NAME=shop
	rm -f port
	echo '404 {}' >script
	"$B/tests/programs/answers" port script asked 3>&- &
	servers+=($!)
	wait_for 60 test -s port
	at=http://127.0.0.1:$(<port)
}
teardown() { metrics_teardown; }

# encoded PATH: prints the body of the last request to PATH.
encoded() { grep -F " $1 " asked | tail -n 1 | sed 's/^[^{]*//'; }

# as_theirs KIND BODY OTHER: compares a request body with the reference encoder; see otlp.js.
as_theirs() { NODE_PATH=$modules node "$BATS_TEST_DIRNAME/otlp.js" "$@"; }

@test "spans: events, labels, failures, requests and a killed span match the reference encoder" {
	run -3 env SHOAL_TRACE=1 span run build team='"a" \ é' -- sh -c '
		span event began files=3
		span run part -- sh -c "kill -9 \$PPID"
		raftctl -s "$1" get a
		raftctl -s unix:nosuch get a
		exit 3' - "$at"
	span tree
	run -78 span send "$at"
	encoded /v1/traces >ours
	as_theirs spans ours traces/*.trace
}

@test "metrics: a counter, a gauge and a histogram match the reference encoder" {
	tally inc orders_total 3 shop='"a" \ b' city=$'x\ny'
	tally inc orders_total 4
	tally set queue_length -17.5
	tally observe build_seconds 2
	tally observe build_seconds 2000000
	run tally push "$at"
	encoded /v1/metrics >ours
	tally show >shown
	as_theirs metrics ours shown
}
