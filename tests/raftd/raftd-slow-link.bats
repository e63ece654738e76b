# Long results that the leader sends to a follower over a link that is slow or breaks.
bats_require_minimum_version 1.5.0

load lib/raftd_load

has_three_voters() { [ "$(status_of a '[.Members[] | select(.Voter)] | length')" = 3 ]; }

# The node a is the leader, and its messages to b are held back.
setup() {
	local name
	raftd_setup
	start_proxy a=unix:a.sock b=unix:b.sock c=unix:c.sock
	up a --election-timeout 5s
	for name in b c; do up "$name" --join "127.0.0.1:$(link_port a)" --election-timeout 1m; done
	wait_for 60 has_three_voters
	head -c 500000 /dev/zero | raftctl -s "http://${address[b]}" put large - --timeout 60s
	link hold b up from "X-Raftd-Name: a"
}

teardown() {
	end_faults
	raftd_teardown
}

# start_txn NODE KEY READS: starts a transaction that sets KEY and reads the large value READS
# times.  Returns when it is committed.  The process $client writes the reply to the file KEY.
start_txn() {
	jq -n --arg key "$2" --argjson reads "$3" \
	    '[{Verb: "set", Key: $key}, (range($reads) | {Verb: "get", Key: "large"}) | {KV: .}]' \
	    >"$2.request"
	curl -s -m 60 -X PUT -d "@$2.request" -o "$2" "http://${address[$1]}/v1/txn" 3>&- &
	client=$!
	wait_for 60 curl -sf -m 60 -o /dev/null "http://${address[a]}/v1/kv/$2"
}

@test "a small transaction on a follower completes while large results fill its slow link" {
	for i in 1 2 3 4; do start_txn b "long$i" 30; done
	# The leader serves all results in turn, so it has now had the time to send the others.
	start_txn c unhindered 30
	wait "$client"
	start_txn b short 0
	link pass b
	wait "$client"
	[ "$(jq -r '.Results[].KV.Key' short)" = short ]
}

@test "a large transaction result arrives complete after a stalled link to a follower resumes" {
	start_txn b long 30
	delayed=$client
	start_txn c unhindered 30
	wait "$client"
	link pass b
	wait "$delayed"
	[ "$(jq '[.Results[].KV.Value | select(length == 666668)] | length' long)" = 30 ]
}

@test "a client gets an unknown-outcome error if the link to a follower loses its result" {
	link drop b up from "X-Raftd-Name: a"
	start_txn b long 30
	link pass b
	wait "$client"
	[ "$(<long)" = "The request may or may not have taken effect" ]
	raftctl -s "http://${address[b]}" get long --timeout 60s
}
