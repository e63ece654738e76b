# Clusters of raftd whose nodes, disks and links fail under load: nothing that was acknowledged is
# lost, histories are linearizable, and in the end every member has the same state.
bats_require_minimum_version 1.5.0

load lib/raftd_load

setup() {
	raftd_setup
}

teardown() {
	end_faults
	raftd_teardown
}

@test "the cluster survives repeated kill -9 of the leader under load" {
	begin_cluster 3
	for ((i = $(rounds 1); i > 0; i--)); do
		old=$(leader)
		down "$old" KILL
		works "$(other_than "$old")" $((RANDOM % 300 + 1))
		up "$old"
	done
	end_cluster
}

@test "a paused leader is replaced, and the cluster stays consistent when it resumes" {
	begin_cluster 3
	for ((i = $(rounds 1); i > 0; i--)); do
		old=$(leader)
		kill -STOP "${pid_of[$old]}"
		works "$(other_than "$old")"
		kill -CONT "${pid_of[$old]}"
		works "$old"
	done
	end_cluster
}

@test "the cluster survives a leader that cannot send, cannot receive, or is isolated" {
	begin_cluster 3
	for way in deaf mute both; do
		old=$(leader)
		[ "$way" = deaf ] || link drop "*" from "X-Raftd-Name: $old"
		[ "$way" = mute ] || link drop "$old"
		new=$(other_than "$old")
		wait_for 60 leads_another "$new" "$old"
		works "$new"
		link pass "*"
		works "$old"
	done
	end_cluster
}

# Clients still reach the old leader, which is replaced before its own timeout has passed.
@test "histories stay linearizable when all connections of a live leader are reset" {
	begin_cluster 5
	for ((i = $(rounds 2); i > 0; i--)); do
		old=$(wait_for 60 leader)
		new=$(other_than "$old")
		link cut "$old"
		link cut "*" from "X-Raftd-Name: $old"
		wait_for 60 leads_another "$new" "$old"
		works "$new"
		link pass "*"
		works "$old"
	done
	end_cluster
}

@test "doctor distinguishes a partitioned member from a cluster without a leader" {
	found_cluster 3
	local leads cut
	leads=$(leader)
	cut=$(other_than "$leads")
	link cut "*" from "X-Raftd-Name: $cut"
	link cut "$cut"
	alone() { run raftctl -s "unix:$cut.sock" doctor; [[ $output == *"is cut off"* ]]; }
	wait_for 60 alone
	[[ $output != *recover* ]]
	export RAFTD_STORE=http://${address[$cut]},${address[$leads]}
	led() {
		run raftctl doctor
		[[ $output == "$cut cannot reach the other members, whose "* ]]
	}
	wait_for 60 led
	[[ $output != *recover* ]]
}

@test "the cluster survives broken, delayed and slow links" {
	begin_cluster 3
	for how in cut hold delay=30 slow=200000; do
		link "$how" "$(leader)"
		works "$(other_than "$(leader)")"
		link pass "*"
		works a
	done
	end_cluster
}

@test "another node takes over when the leader's disk is full, hangs or fails" {
	begin_cluster 3
	for how in "full 1000" hang fail; do
		old=$(leader)
		new=$(other_than "$old")
		set_disk_faults "$old" "$how"
		wait_for 60 leads_another "$new" "$old"
		works "$new"
		set_disk_faults "$old"
		if [ "$how" = fail ]; then
			wait_for 60 gone "${pid_of[$old]}"
			exits_with 74 wait "${pid_of[$old]}"
			forget_node "${pid_of[$old]}"
			up "$old"
		fi
		works "$old"
	done
	end_cluster
}

@test "the cluster keeps serving requests during a rolling restart under load" {
	begin_cluster 3
	for name in "${members[@]}" "${members[@]}"; do
		stop_node "$name"
		works "$(other_than "$name")"
		up "$name"
		works "$name"
	done
	end_cluster
}

@test "a node that lost its disk rejoins as a new node" {
	begin_cluster 3
	for ((i = $(rounds 1); i > 0; i--)); do
		old=$(leader)
		down "$old" KILL
		rm -r "$old"
		new=$(other_than "$old")
		wait_for 60 leads_another "$new" "$old"
		up "$old" --join "127.0.0.1:$(link_port "$new")"
		works "$old"
		wait_for 60 has_voters "$new" 3
	done
	end_cluster
}

# has_voters NAME N: succeeds if the node NAME lists exactly N voters.
has_voters() {
	[ "$(status_of "$1" '[.Members[] | select(.Voter)] | length')" = "$2" ]
}

@test "a cluster of five keeps serving after its leader is removed and another node is killed" {
	begin_cluster 5
	old=$(leader)
	new=$(other_than "$old")
	answer_of "$new" DELETE "/v1/operator/raft/peer?id=$(status_of "$old" .ID)" 200
	wait_for 60 leads_another "$new" "$old"
	wait_for 60 has_voters "$new" 4
	works "$new"
	left=()
	for name in "${members[@]}"; do
		[ "$name" = "$old" ] || left+=("$name")
	done
	down "${left[0]}" KILL
	works "${left[1]}"
	up "${left[0]}"
	works "${left[0]}"
	end_cluster "${left[@]}"
}

# keep SESSION TTL-MS: renews the session until the file "kept" exists.  Writes "lost" to the file
# "early" if the session ends less than a TTL after the last successful renewal was sent.
keep() {
	local asked renewed status
	renewed=$(now_ms)
	until [ -e kept ]; do
		for name in "${members[@]}"; do
			asked=$(now_ms)
			status=$(curl -s -m 5 -o /dev/null -w '%{http_code}' -X PUT \
			    --unix-socket "$name.sock" "http://x/v1/session/renew/$1") || :
			case $status in
			200) renewed=$asked ;;
			404)
				[ $(($(now_ms) - renewed)) -ge "$2" ] || echo "lost" >early
				return
				;;
			esac
		done
	done
}

now_ms() {
	local t=${EPOCHREALTIME/[.,]/}
	echo "${t%???}"
}

@test "a renewed session survives elections, and expires when renewals stop" {
	begin_cluster 3
	session=$(answer_of a PUT /v1/session/create 200 -d '{"TTL":"10s","LockDelay":"0s"}' |
	    jq -r .ID)
	[ "$(answer_of a PUT "/v1/kv/lock?acquire=$session" 200)" = true ]
	keep "$session" 10000 3>&- &
	keeper=$!
	for ((i = $(rounds 1); i > 0; i--)); do
		old=$(leader)
		down "$old" KILL
		works "$(other_than "$old")"
		up "$old"
		works "$old"
	done
	: >kept
	wait "$keeper"
	[ ! -e early ]
	is_free() { [ "$(answer_of a GET /v1/kv/lock 200 | jq '.[0].Session')" = null ]; }
	wait_for 100 is_free
	end_cluster
}

@test "a renewal through a lagging node does not end the session" {
	begin_cluster 3
	old=$(other_than "$(leader)")
	new=$(other_than "$old")
	down "$old" KILL
	works "$new" 1000
	session=$(answer_of "$new" PUT /v1/session/create 200 -d '{"TTL":"1h"}' | jq -r .ID)
	set_disk_faults "$old" "slow 300"
	up "$old"
	# shellcheck disable=SC2034 # http reads it
	url=http://${address[$old]}
	for ((i = 0; i < 5; i++)); do
		http PUT "/v1/session/renew/$session" >renewed
		[ "$(<status)" != 404 ]
		set_disk_faults "$old"
	done
	[ "$(<status)" = 200 ]
	end_cluster
}

# The leader proposes a follower's request but cannot commit it.  It commits the request later,
# after the follower has restarted and sent a different request.
@test "a reply to a request from before a restart is not matched to a new request" {
	found_cluster 3
	first=$(leader)
	asker=$(other_than "$first")
	down "$(other_than "$first" "$asker")" KILL
	has_proposed() {
		[ "$(status_of "$first" '(.LastIndex | tonumber) > (.Commit | tonumber)')" = true ]
	}
	until has_proposed; do
		link pass "*"
		wait_for 60 answer_of "$asker" GET /v1/kv/none 404
		[ "$(leader)" = "$first" ] || skip "by design: another node leads now"
		link hold "$asker"
		curl -s -m 1 -o body -T /dev/null "http://${address[$asker]}/v1/kv/k?cas=999" || :
	done
	down "$asker" KILL
	up "$asker"
	link pass "*"
	asks() { answer_of "$asker" PUT /v1/kv/k 200 -d new >said; }
	wait_for 60 asks
	[ "$(<said)" = true ]
}

# watch_key NAME: watches the key "watched" on this node, and logs each reply's index and value.
watch_key() {
	local index=0 now
	until [ -e seen ] && [ "$(tail -n 1 watched.log | cut -d' ' -f 2)" = last ]; do
		curl -s -m 20 -D "head.$1" -o "body.$1" --unix-socket "$1.sock" \
		    "http://x/v1/kv/watched?raw&wait=2s&index=$index" || continue
		grep -q '^HTTP/1.1 200' "head.$1" || continue
		now=$(sed -n 's/^X-Consul-Index: *//Ip' "head.$1" | tr -d '\r')
		echo "$now $(<"body.$1")" >>watched.log
		index=$now
	done
}

@test "a watch on a follower never sees the index decrease while other nodes are killed" {
	begin_cluster 3
	answer_of a PUT /v1/kv/watched 200 -d 0
	name=$(other_than "$(leader)")
	watch_key "$name" 3>&- &
	watcher=$!
	for ((i = 1; i <= $(rounds 1); i++)); do
		old=$(leader)
		[ "$old" != "$name" ] || old=$(other_than "$name")
		down "$old" KILL
		answer_of "$name" PUT /v1/kv/watched 200 -d "$i"
		up "$old"
		works "$old"
	done
	answer_of "$name" PUT /v1/kv/watched 200 -d last
	: >seen
	wait_for 60 gone "$watcher"
	sort -c -n -k 1,1 watched.log
	end_cluster
}

@test "a node that was down past log compaction gets a snapshot, under load" {
	begin_cluster 3
	for ((i = $(rounds 1); i > 0; i--)); do
		old=$(other_than "$(leader)")
		new=$(other_than "$old")
		down "$old" KILL
		works "$new" 1000
		was=$(status_of "$new" .Snapshot)
		up "$old"
		works "$old"
		[ "$(status_of "$old" .Snapshot)" -ge "$was" ]
	done
	end_cluster
}

# strike NAME FAULT: injects the fault into the node.
strike() {
	case $2 in
	kill) down "$1" KILL ;;
	wipe)
		down "$1" KILL
		rm -r "$1"
		;;
	restart) stop_node "$1" ;;
	stop) kill -STOP "${pid_of[$1]}" ;;
	hang | "full "* | "slow "*) set_disk_faults "$1" "$2" ;;
	mute) link drop "*" from "X-Raftd-Name: $1" ;;
	*) link "$2" "$1" ;;
	esac
}

# relieve NAME FAULT: removes the fault that `strike` has injected into the node.
relieve() {
	case $2 in
	wipe)
		up "$1" --join "127.0.0.1:$(link_port "$calm")"
		# The node counts as failed until it has caught up, so wait before the next fault.
		wait_for 60 is_voter "$1" "$calm"
		works "$1" 1
		;;
	kill | restart) up "$1" ;;
	stop) kill -CONT "${pid_of[$1]}" ;;
	hang | "full "* | "slow "*) set_disk_faults "$1" ;;
	*) link pass "*" ;;
	esac
}

# is_voter NAME OTHER: succeeds if the node OTHER lists five voters, including the current id of
# NAME.
is_voter() {
	[ "$(status_of "$2" "[.Members[] | select(.Voter) | .ID] | length == 5 and
	    any(. == \"$(status_of "$1" .ID)\")" 2>/dev/null)" = true ]
}

# Two of five nodes fail at a time, so the other three must keep serving.
@test "the cluster survives faults of all kinds, two at a time" {
	local kinds=(kill wipe restart stop hang "full 5000" "slow 30" mute drop hold cut delay=100
	    slow=50000)
	local seed=${SEED:-$$} first second calm how=()
	echo "SEED=$seed"
	RANDOM=$seed
	begin_cluster 5
	for ((i = $(rounds 2); i > 0; i--)); do
		how=("${kinds[RANDOM % ${#kinds[@]}]}" "${kinds[RANDOM % ${#kinds[@]}]}")
		first=$((RANDOM % 5))
		second=${members[(first + 1 + RANDOM % 4) % 5]}
		first=${members[first]}
		calm=$(other_than "$first" "$second")
		echo "$first: ${how[0]}, $second: ${how[1]}"
		strike "$first" "${how[0]}"
		strike "$second" "${how[1]}"
		works "$calm" $((RANDOM % 200 + 1))
		relieve "$first" "${how[0]}"
		works "$calm" $((RANDOM % 20 + 1))
		relieve "$second" "${how[1]}"
	done
	for first in "${members[@]}"; do works "$first"; done
	end_cluster
}
