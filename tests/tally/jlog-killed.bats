# Kills each verb of jlog at each system call; see tests/lib/killed.bash.

# shellcheck disable=SC2030,SC2031,SC2034,SC2317 # killed_at_each_call uses these definitions

load ../lib/killed

setup() { killed_setup; }
teardown() { killed_teardown; }

@test "jlog error, jlog warn, jlog info, jlog debug: a kill leaves no partial line in the log" {
	world() { jlog info before --file log; }
	victim() { jlog info one --file log && jlog error two --file log; }
	promise() {
		# No line may be truncated.
		[ "$(jq -r .msg log | wc -l)" = "$(wc -l <log)" ]
		[ "$status" -ne 0 ] || [ "$(wc -l <log)" = 3 ]
	}
	killed_at_each_call
}

@test "jlog run: a kill leaves no partial line in the log, and the command runs at most once" {
	world() { jlog info before --file log; }
	victim() { jlog run --file log -- sh -c 'echo ran >>ran; echo out'; }
	promise() {
		[ ! -s ran ] || [ "$(wc -l <ran)" = 1 ]
		[ "$(jq -r .msg log | wc -l)" = "$(wc -l <log)" ]
		[ "$status" -ne 0 ] ||
		    [ "$(tail -n 2 log | jq -r .msg | paste -sd ' ')" = 'out ended' ]
	}
	killed_at_each_call
}
