# Kills evlog consume --parked at each system call; see tests/lib/killed.bash.

# shellcheck disable=SC2034,SC2317 # killed_at_each_call uses these definitions.

load ../lib/killed

setup() { killed_setup; }
teardown() { killed_teardown; }

@test "evlog consume: a retry of --parked after a kill leaves only the rejected event parked" {
	world() {
		evlog init --segment-size 64K
		seq 3 | evlog append s -q -t T
		evlog consume mail -- sh -c 'exit 65' || [ $? -eq 65 ]
	}
	victim() {
		evlog consume mail --parked -- sh -c 'read -r event || exit
		[ $EVLOG_LAST -ne 2 ] || exit 65
		echo ${EVLOG_LAST##*0} >>got' || [ $? -eq 65 ]
	}
	promise() {
		victim
		[[ $(xargs <got) =~ ^(1 3|1 1 3|1 3 3)$ ]]
		[ "$(evlog read '$parked-mail' | jq '.data.sequence | tonumber')" = 2 ]
		evlog verify
	}
	killed_at_each_call
}
