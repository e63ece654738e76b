# Tests the verbs that inspect locks.  Like dlock-conformance.bats, this file runs once for each
# store: the symbolic links dlock-STORE-look.bats run it with real servers.

load "$(dirname "$(realpath "$BATS_TEST_FILENAME")")/lib/dlock"

setup() { dlock_setup; }
teardown() { dlock_teardown; }

# wait_in_line NAME COMMAND: starts a waiting dlock in the background, and sets $waiter to its pid.
wait_in_line() {
	local options=()
	[ "$store" != s3 ] || options=(--fair) # A bucket does not record other waiters.
	dlock "${options[@]}" --status-fd 4 "$1" "$2" 4>"$1.$2.status" 3>&- &
	waiter=$!
	started $waiter
	wait_for 60 is_waiting "$1" $waiter
}
is_waiting() {
	dlock who "$1" --json | jq -e --argjson pid "$2" \
	    'select(.state == "waits" and .pid == $pid)' >/dev/null
}

has_counts() { [ "$(dlock ls --json | jq -c '[.waiters, .standbys]')" = "$1" ]; }

is_unwanted() { [ -z "$(dlock who "$1")" ]; }

# bats test_tags=quick
@test "who lists the holder, then the waiters in arrival order" {
	hold job
	wait_in_line job true
	local first=$waiter
	wait_in_line job date
	dlock who job --json | jq -s -e --argjson pids "[$holder, $first, $waiter]" \
	    '[.[].pid] == $pids and [.[].state] == ["holds", "waits", "waits"] and
	     .[0].token != null and .[1].token == null and .[2].command == "date"'
	dlock who job >table
	[ "$(awk '{ print $1, $4 }' table | paste -sd,)" = \
	    "STATE PID,holds $holder,waits $first,waits $waiter" ]
	kill -9 $waiter
	wait_for 60 gone $waiter
	kill "$holder"
	wait $first
	wait_for 60 is_unwanted job
	run -1 dlock who job
}

@test "who shows the remaining time of a lease" {
	hold job --ttl 100
	local left
	left=$(dlock who job --json | jq .left_ms)
	if [[ $store = @(file|consul) ]]; then
		[ "$left" = null ] # A file lock never expires, and Consul does not report the time.
	else
		((left > 50000 && left <= 100000))
		[[ $(dlock who job) =~ \ [0-9]+\.[0-9]s\  ]]
	fi
}

# bats test_tags=quick
@test "ls lists the held locks, sorted by name" {
	run -0 --separate-stderr dlock ls
	[ -z "$output$stderr" ]
	dlock free true
	hold b
	local first=$holder
	hold 'a b"c" %7B{}'
	dlock ls --json | jq -s -e --argjson pids "[$holder, $first]" \
	    '[.[].pid] == $pids and [.[].name] == ["a b\"c\" %7B{}", "b"]'
	[ "$(dlock ls | cut -c 1-13)" = "$(printf '%-13s\n' NAME 'a b"c" %7B{}' b)" ]
}

# bats test_tags=quick
@test "doctor reports the scope of the store's locks, and an unreachable store" {
	dlock doctor --json >findings || [ $? -eq 1 ] # A machine may be too slow for locks.
	jq -s -e 'map(.about) | index("store") and index("lock")' findings
	[ "$store" = consul ] || has_line findings '"about":"clock"'
	if [ "$store" = "file" ]; then
		has_line findings "apply only to this user's processes on this machine"
		return
	fi
	has_line findings "apply to all clients of this store"
	kill -9 "$server"
	wait_for 60 gone "$server"
	run -69 dlock doctor -q
	[[ $output == "bad   lock "* ]]
}

@test "doctor reports clock skew between this host and the store" {
	[ "$store" = raftd ] || [ "$store" = consul ] || return 0
	needs_faketime
	run -1 at $(($(date +%s) + 3600)) dlock doctor -q
	[[ $output == "bad   clock    this host's clock is 3"???" s ahead of the store's"* ]]
	run -1 at $(($(date +%s) - 7200)) dlock doctor -q
	[[ $output == *" s behind the store's"* ]]
}

# bats test_tags=quick
@test "watch reports the current holder, then each change of holder" {
	hold job
	local first=$holder
	dlock watch job >changes 3>&- &
	started $!
	wait_for 60 has_line changes taken
	dlock -n other true
	run -75 dlock -n job true
	kill "$first"
	wait_for 60 has_line changes released
	# A slow watcher may miss a brief holder, so this holder stays until it is reported.
	hold job
	wait_for 60 eval '[ "$(wc -l <changes)" -eq 3 ]'
	kill "$holder"
	wait_for 60 eval '[ "$(wc -l <changes)" -eq 4 ]'
	[ "$(jq -r .event changes | paste -sd,)" = taken,released,taken,released ]
	jq -s -e --argjson pid "$first" '
	    .[0].pid == $pid and .[1].pid == $pid and .[2].token == .[3].token and
	    (.[0].token | tonumber) < (.[2].token | tonumber) and .[3].name == "job"' changes
}

@test "watch reports the release when the lease of a dead holder expires" {
	dlock watch job >changes 3>&- &
	started $!
	use_short_ttl
	hold job --ttl "$ttl"
	wait_for 60 has_line changes taken
	kill -9 "$holder"
	wait_for 60 has_line changes released
}

@test "watch reports each of several holders, in any order of release" {
	has_places || return 0
	dlock watch job >changes 3>&- &
	started $!
	hold job --holders 2
	local first=$holder
	hold job --holders 2
	wait_for 60 eval '[ "$(grep -c taken changes)" -eq 2 ]'
	kill "$holder"
	wait_for 60 has_line changes released
	kill "$first"
	wait_for 60 eval '[ "$(grep -c released changes)" -eq 2 ]'
	jq -s -e --argjson pids "[$first, $holder, $holder, $first]" 'map(.pid) == $pids' changes
}

# many_runs NAME: prints a run history of 400 KB for the job.
many_runs() { printf '{"name":"%s","host":"h","pad":"%0400000d"}\n' "$1" 0; }

@test "jobs lists all jobs, even if their records are very large" {
	local i
	for i in 1 2 3 4; do
		many_runs $i >runs
		case $store in
		raftd) curl -sS -X PUT --data-binary @runs "$DLOCK_STORE/v1/kv/dlock,runs/$i" ;;
		etcd)
			printf '{"key": "%s", "value": "%s"}' \
			    "$(printf %s "dlock-runs/$i" | base64)" "$(base64 -w 0 runs)" >put
			etcd_call kv/put @put
			;;
		redis) redis -x hset dlock:,runs $i <runs ;;
		postgres)
			dlock $i true
			sql <<<"update $schema.lock_names set runs = '$(<runs)' || chr(10)
			    where name = '$i'"
			;;
		*) skip "by design: its lists are those of another store" ;;
		esac
	done
	[ "$(dlock jobs --json | jq -r .name | paste -sd '')" = 1234 ]
}

@test "ls --json counts the waiters with --restart as standbys" {
	[[ $store != @(s3|quorum) ]] || skip "by design: this store does not list every waiter"
	hold job
	wait_in_line job true
	has_counts '[1,null]'
	dlock --restart job true 3>&- &
	started $!
	wait_for 60 has_counts '[2,1]'
}
