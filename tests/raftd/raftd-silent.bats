# Members that hang, are cut off or are replaced without closing their connections.
bats_require_minimum_version 1.5.0

load lib/raftd_load

setup() { raftd_setup; }

teardown() {
	stop_started
	end_faults
	raftd_teardown
}

link_is() { [ "$(status_of "$1" ".Members[] | select(.Name == \"$2\") | .Link")" = "$3" ]; }
follows() { [ "$(status_of "$1" .LeaderName)" = "$2" ]; }
ctl() { raftctl -s "http://${address[$1]}" "${@:2}" --timeout 60s; }
watch_count_is() { curl -s "http://${address[$1]}/metrics" | grep -q "^raftd_waiting_watches $2$"; }

# Starts a cluster with the leader a.
start_led_by_a() {
	found_cluster 3
	ctl a transfer a
	wait_for 60 follows b a
	wait_for 60 follows c a
	ctl b put k old
}

# isolate NAME: holds back all traffic between the node and its peers.
isolate() {
	link hold "$1"
	link hold '*' from "X-Raftd-Name: $1"
}

find_watched_node() {
	for watched in a b c; do
		! watch_count_is "$watched" 1 || return 0
	done
	return 1
}

@test "a hung member counts as down, and its watch moves to another member" {
	start_led_by_a
	raftctl -s "http://${address[b]},${address[c]}" watch k >changes 3>&- &
	started $!
	wait_for 60 find_watched_node
	other=$(other_than a "$watched")
	kill -STOP "${pid_of[$watched]}"
	ctl a put k new
	wait_for 50 grep -q new changes
	wait_for 60 link_is a "$watched" 'no reply'
	wait_for 60 link_is "$other" "$watched" 'no reply'
	run -1 ctl a doctor
	[[ $output == *'cannot be reached: no reply'* ]]
	kill -CONT "${pid_of[$watched]}"
	wait_for 60 link_is a "$watched" up
	wait_for 60 link_is "$other" "$watched" up
}

@test "a link that a proxy has stopped forwarding is reported at both ends" {
	start_led_by_a
	link hold c up from 'X-Raftd-Name: b'
	wait_for 60 link_is c b 'no reply'
	wait_for 60 link_is b c 'no reply'
	link pass c
	wait_for 60 link_is b c up
	wait_for 60 link_is c b up
}

@test "a blocking query on an isolated member fails unless it uses ?stale" {
	start_led_by_a
	query="http://${address[c]}/v1/kv/k?raw&index=$(ctl c get k --json | jq -r .index)"
	curl -s "$query" >default 3>&- &
	started $!
	curl -s "$query&stale" >stale 3>&- &
	started $!
	curl -sN "http://${address[c]}/v1/log?follow" >stream 3>&- &
	started $!
	wait_for 60 watch_count_is c 2
	isolate c
	wait_for 60 grep -q 'No cluster leader' default
	wait_for 60 grep -q '"Error":"No cluster leader"' stream
	link pass '*'
	ctl a put k new
	wait_for 60 grep -q new stale
}

@test "status shows the leader although a member of its URL is cut off" {
	has_no_leader() { ! ctl c status >/dev/null 2>&1; }
	start_led_by_a
	isolate c
	wait_for 60 has_no_leader
	for _ in {1..12}; do raftctl -s "http://${address[c]},${address[b]}" status; done
}

knows_of_removal() { [[ $(status_of "$1" .Why) == 'this node was removed'* ]]; }

@test "a member that was removed while it was down learns of its removal" {
	start_led_by_a
	down c TERM
	ctl a member rm c
	up c
	wait_for 60 knows_of_removal c
	[ "$(answer_of c PUT /v1/kv/k 500)" = 'No cluster leader' ]
}

writes_of() { curl -s "http://${address[$1]}/v1/log" | grep -c "\"Key\":\"$2\""; }

# start_write KEY: sends a write to b, and returns when b has forwarded it.
start_write() {
	curl -s -m 60 -X PUT -d value "http://${address[b]}/v1/kv/$1" >reply 3>&- &
	client=$!
	wait_for 60 has_pending_write b
}
has_pending_write() {
	curl -s "http://${address[$1]}/metrics" | grep -q '^raftd_waiting_proposals 1$'
}

@test "a write that is delayed on its way to a replaced leader is applied exactly once" {
	start_led_by_a
	link hold a from 'X-Raftd-Name: b'
	start_write once
	ctl a transfer c
	wait "$client"
	[ "$(<reply)" = true ]
	ctl c transfer a
	wait_for 60 follows b a
	link pass a
	ctl b put k new
	[ "$(writes_of a once)" = 1 ]
}

@test "a committed write whose reply is delayed past a leader change is applied exactly once" {
	start_led_by_a
	link hold b from 'X-Raftd-Name: a'
	start_write once
	wait_for 60 ctl a get once
	ctl a transfer c
	wait_for 60 follows b c
	ctl b get once
	link pass b
	wait "$client"
	ctl c put k new
	[ "$(writes_of c once)" = 1 ]
}

@test "dlock and watch detect that the cluster was replaced, although one host stays down" {
	start_node a --session-ttl-min 1s
	RAFTD_STORE=http://${address[a]},127.0.0.1:$(free_port)
	export RAFTD_STORE DLOCK_STORE=$RAFTD_STORE
	raftctl put k old --timeout 60s
	session=$(answer_of a PUT /v1/session/create 200 | jq -r .ID)
	answer_of a PUT "/v1/kv/dlock/job?acquire=$session" 200
	raftctl watch k --since 0 >changes 3>&- &
	started $!
	dlock --restart job touch restarted 3>&- &
	started $!
	dlock job touch ran 2>waiter.err 3>&- &
	waiter=$!
	started $!
	wait_for 60 watch_count_is a 3
	kill_node a
	rm -r a
	start_node a --listen "${address[a]}"
	raftctl put k new --timeout 60s
	wait_for 60 gone "$waiter"
	exits_with 78 wait "$waiter"
	grep -q 'another cluster has replaced the store' waiter.err
	[ ! -e ran ]
	wait_for 60 test -e restarted
	wait_for 60 grep -q new changes
}
