# Kills each writing verb of span at each system call; see tests/lib/killed.bash.

# shellcheck disable=SC2030,SC2031,SC2034,SC2317 # killed_at_each_call uses these definitions

load ../lib/killed

setup() {
	killed_setup
	export SPAN_STORE=traces TALLY_STORE=counts
	helpers=(all_have_ended wait_for)
}
teardown() { killed_teardown; }

# Waits until each span has either ended or is marked as killed.
all_have_ended() {
	wait_for 30 sh -c '! span tree 2>/dev/null | grep -q "  runs$"'
	! span tree 2>/dev/null | grep -vE '  (ok|exit [0-9]+|killed|-)$'
}

@test "span run: after a kill, no span stays running and the command has run at most once" {
	world() { span run before -- true; }
	victim() { span run a -- sh -c 'echo ran >>ran; span run b -- true'; }
	promise() {
		[ ! -s ran ] || [ "$(wc -l <ran)" = 1 ]
		all_have_ended
		[ "$status" -ne 0 ] || span tree | grep -q '^  b .* ok$'
	}
	may_stay='\.trace$' # trace files have random names
	killed_at_each_call
}

@test "span start, span event, span end: after a kill in a script, no span stays running" {
	world() { span run before -- true; }
	victim() {
		eval "$(span start a)"
		span event e
		eval "$(span end 3)"
		echo on
	}
	promise() {
		all_have_ended
		[ "$status" -ne 0 ] || grep -qx on ../out
	}
	may_stay='\.trace$'
	killed_at_each_call
}

@test "span run: after a kill of tools that SHOAL_TRACE traces, no span stays running" {
	world() { span run before -- true; }
	victim() {
		export SHOAL_TRACE=1 DLOCK_STORE=$PWD/locks
		backoff -n 1 -- dlock a sh -c 'echo ran >>ran'
	}
	promise() {
		[ ! -s ran ] || [ "$(wc -l <ran)" = 1 ]
		all_have_ended
		[ "$status" -ne 0 ] || [ "$(span tree | grep -c ' ok$')" = 3 ]
	}
	may_stay='\.trace$|^locks'
	killed_at_each_call
}

@test "span send: a retry after a kill sends all traces, and a further call sends nothing" {
	echo '200 {}' >script
	"$B/tests/programs/answers" port script asked 3>&- &
	servers+=($!)
	wait_for 60 test -s port
	at=http://127.0.0.1:$(<port) asked=$PWD/asked
	export at asked
	world() {
		span run one -- true
		span run two -- false || :
	}
	victim() { span send "$at"; }
	promise() {
		# Spans that were not yet marked as sent are sent again, and a further send adds
		# nothing.
		span send "$at"
		for trace in traces/*.trace; do
			grep -qF "$(basename "$trace" .trace)" "$asked"
		done
		before=$(wc -l <"$asked")
		span send "$at"
		[ "$(wc -l <"$asked")" = "$before" ]
	}
	killed_at_each_call
}
