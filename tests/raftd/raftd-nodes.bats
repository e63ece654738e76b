# Which peers raftd accepts when it has access tokens but no cluster key.
bats_require_minimum_version 1.5.0

load lib/raftd
load ../lib/faults

setup() {
	raftd_setup
	tokens_are a secret
}
teardown() {
	end_faults
	raftd_teardown
}

hash_of() { printf %s "$1" | b2sum -l 256 | cut -d ' ' -f 1; }
# tokens_are FILE TOKEN...: writes tokens.FILE, which grants write access to each token.
tokens_are() {
	local file=$1 token
	shift
	for token; do printf 'write %s x\n' "$(hash_of "$token")"; done >next-tokens
	chmod 600 next-tokens
	# Running nodes would apply a file that is only half written.
	mv next-tokens "tokens.$file"
}
# reread_tokens NODE: sends SIGHUP to the node, and waits until it has reloaded its tokens.
reread_tokens() {
	local before
	before=$(grep -c 'tokens reloaded' "log.$1" || :)
	kill -HUP "${pid_of[$1]}"
	wait_for 60 has_read_tokens "$1" "$before"
}
has_read_tokens() { [ "$(grep -c 'tokens reloaded' "log.$1")" -gt "$2" ]; }

start_two() { # Starts node a with tokens.a, and node b, which tries to join a.
	start_node a --token-file tokens.a
	wait_for 60 has_leader "${address[a]}"
	start_node b --join "${address[a]}" "$@"
}
# members_of NODE TOKEN: prints the number of members that the node lists.
members_of() {
	curl -s "http://${address[$1]}/v1/agent/members?token=$2" | jq length
}
has_members() { [ "$(members_of "$1" "$3")" = "$2" ]; }

@test "raftd: a node without a token cannot join a cluster that uses tokens" {
	start_two
	wait_for 60 grep -q 'another node refused this node.*this node with --token-file' log.b
	grep -q 'a node was refused: it presented no shared access token.* address=' log.a
	curl -s "http://${address[b]}/readyz" | grep -q "with --token-file, and copy a 'write' line"
	[ "$(members_of a secret)" = 1 ]
	# The first node keeps serving alone, and its membership is unchanged.
	stop_node b
	answer_of a PUT '/v1/kv/k?token=secret' 200 -d v
	[ "$(grep -c 'level=info msg=leading' log.a)" = 1 ]
	run -1 grep 'a member has' log.a
}

@test "raftd: a node with different tokens cannot join, but one shared token is enough" {
	tokens_are b other
	start_two --token-file tokens.b
	wait_for 60 grep -q "another node refused this node.*no 'write' line in common" log.b
	[ "$(members_of a secret)" = 1 ]
	tokens_are b another other secret
	reread_tokens b
	wait_for 60 has_members a 2 secret
	wait_for 60 has_members b 2 other
	wait_for 60 grep -q "a member has joined.* name=b address=${address[b]}" log.a
	wait_for 60 grep -q "a member has joined.* name=a address=${address[a]}" log.b
}

# gets_nothing CURL-ARGUMENT...: checks that node a refuses a link request without revealing its id.
gets_nothing() {
	curl -si -m 5 "http://${address[a]}/v1/raft/link" "$@" >answer
	grep -qE '^HTTP/1.1 40[13] ' answer
	run -1 grep -i 'X-Raftd-From' answer
}

# A refused node learns nothing that it could use to impersonate a member.
@test "raftd: link headers without a valid proof grant no access and reveal no node id" {
	start_node a --token-file tokens.a
	wait_for 60 has_leader "${address[a]}"
	local cluster
	cluster=$(curl -si "http://${address[a]}/healthz" | tr -d '\r' |
	    sed -n 's/^X-Raftd-Cluster: //p')
	for to in any 0123456789abcdef; do
		for proof in '' ready 0123456789abcdef0123456789abcdef; do
			gets_nothing -H 'Connection: Upgrade' -H 'Upgrade: raftd/1' \
			    -H "X-Raftd-Cluster: $cluster" -H "X-Raftd-To: $to" \
			    -H 'X-Raftd-From: 00000000000000aa' -H 'X-Raftd-Name: x' \
			    -H 'X-Raftd-Address: 127.0.0.1:1' -H 'X-Raftd-Expect: 0' \
			    -H "X-Shoal-Proof: $proof"
		done
	done
	gets_nothing
}

@test "raftd: tokens can be changed node by node while the cluster runs" {
	start_cluster 3 --token-file tokens.a
	local name
	for list in 'secret new' new; do
		# shellcheck disable=SC2086 # words
		tokens_are a $list
		for name in a b c; do
			stop_node "$name"
			start_node "$name" --listen "${address[$name]}" --token-file tokens.a
			wait_for 60 has_leader "${address[$name]}"
			wait_for 60 all_reach_all
		done
	done
	answer_of b PUT '/v1/kv/k?token=new' 200 -d v
	run -1 grep -E 'shared access token|a member has left' log.a log.b log.c
}
all_reach_all() {
	local name
	for name in a b c; do reaches_all "$name" secret || reaches_all "$name" new || return; done
}
# reaches_all NODE TOKEN: succeeds if the node reports the links of all three members as up.
reaches_all() {
	curl -s "http://${address[$1]}/v1/status/raft?token=$2" |
	    jq -e '[.Members[] | select(.Link == "up")] | length == 3' >/dev/null
}

@test "raftd: access tokens can be enabled node by node in a running cluster" {
	start_cluster 3
	local name
	for name in a b c; do
		stop_node "$name"
		start_node "$name" --listen "${address[$name]}" --token-file tokens.a
		wait_for 60 has_leader "${address[$name]}"
	done
	answer_of a PUT '/v1/kv/k?token=secret' 200 -d v
	# The message is logged at most once per node.
	grep 'was accepted because it is already known' log.a
	[ -z "$(grep -ho 'it is already known.*' log.a | sort | uniq -d)" ]
	# A member that has presented a token is refused when it returns without a token.
	stop_node c
	start_node c --listen "${address[c]}"
	wait_for 60 grep -q 'a node was refused: it presented no shared access token' log.a
	wait_for 60 is_without c
}
is_without() {
	curl -s "http://${address[a]}/v1/status/raft?token=secret" | grep -q 'no longer presents'
}

# link_of_b PATTERN: succeeds if the state of the link from node a to node b matches the pattern.
link_of_b() {
	curl -s --unix-socket a.sock 'http://x/v1/status/raft?token=secret' |
	    jq -r '.Members[] | select(.Name == "b").Link' >link.b
	grep -q "$1" link.b
}

# A proxy at the old address forwards all traffic, and the node cannot announce its new address.
@test "raftd: a node that has moved refuses peer connections forwarded from its old address" {
	start_proxy a=unix:a.sock b=unix:b.sock
	local there
	there=127.0.0.1:$(link_port a)
	start_node a --listen unix:a.sock --advertise "$there" --token-file tokens.a
	wait_for 60 has_leader unix:a.sock
	start_node b --listen unix:b.sock --advertise "127.0.0.1:$(link_port b)" --join "$there" \
	    --token-file tokens.a
	wait_for 60 link_of_b '^up$'
	stop_node b
	link cut a
	start_node b --listen unix:b.sock --token-file tokens.a
	wait_for 60 link_of_b 'has moved: connect to its'
	link pass a
	wait_for 60 link_of_b '^up$'
}

@test "raftd: the log reports members that join, move and leave" {
	start_cluster 3
	local at=${address[c]}
	both_tell "a member has joined.* name=c address=$at"
	stop_node c
	start_node c
	both_tell "a member has changed its address.* name=c address=${address[c]}.* before=$at"
	stop_node c
	curl -s -X DELETE "http://${address[a]}/v1/operator/raft/peer?id=c"
	both_tell "a member has left.* name=c address=${address[c]}"
	# Each of the two nodes logs each event once.
	[ "$(cat log.a log.b | grep -c 'a member has .* name=c')" = 6 ]
}
both_tell() {
	wait_for 60 grep -q "$1" log.a
	wait_for 60 grep -q "$1" log.b
}
