# chordd: which nodes may join a ring that uses tokens but no cluster key.
bats_require_minimum_version 1.5.0

load lib/chordd

setup() {
	chordd_setup
	tokens_are a secret
	(umask 077 && printf secret >token)
	export SHOAL_TOKEN_FILE=$PWD/token
}
teardown() { chordd_teardown; }

# tokens_are FILE TOKEN...: creates tokens.FILE, which gives write access to each TOKEN.
tokens_are() {
	local file=$1 token
	shift
	for token; do
		printf 'write %s x\n' "$(printf %s "$token" | b2sum -l 256 | cut -d ' ' -f 1)"
	done >"tokens.$file"
	chmod 600 "tokens.$file"
}

@test "chordd: a node without a token cannot join a ring that uses tokens" {
	start_ring 1 --replicas 1 --token-file tokens.a
	chordctl put k v
	start_node 2 --replicas 1
	wait_for 60 grep -q 'a node was refused: it presented no shared.* address=127.0.0.2:' log1
	[ "$(curl -s "http://${address[1]}/v1/node" -H 'Authorization: Bearer secret' |
	    jq '.successors | length')" = 0 ]
	run -1 grep 'a neighbour has' log1
	# A node with different tokens is refused too, and so is a link request without a valid
	# proof.
	tokens_are b other
	start_node 3 --replicas 1 --token-file tokens.b
	wait_for 60 grep -q 'another node refused this node.*start this node with --token-file' log2
	wait_for 60 grep -q "another node refused this node.*no 'write' line in common" log3
	for proof in '' ready 0123456789abcdef0123456789abcdef; do
		curl -si -m 5 "http://${address[1]}/v1/link" -H 'Connection: Upgrade' \
		    -H 'Upgrade: chordd/1' -H 'X-Chordd-Ring: none' \
		    -H 'X-Chordd-Address: 127.0.0.9:9' -H 'X-Chordd-Replicas: 1' \
		    -H "X-Shoal-Proof: $proof" | grep -qE '^HTTP/1.1 40[13] '
	done
	use_node 1
	[ "$(chordctl get k)" = v ]
}

# is_ring_of N TOKEN...: succeeds if each of the nodes 1 to N lists all others as successors.
is_ring_of() {
	local n=$1 i token found
	shift
	for ((i = 1; i <= n; i++)); do
		found=0
		for token; do
			[ "$(curl -s -m 5 -H "Authorization: Bearer $token" \
			    "http://${address[i]}/v1/node" |
			    jq '.successors | length')" != "$((n - 1))" ] || found=1
		done
		[ "$found" = 1 ] || return
	done
}
# restart N [OPTION...]: stops node N, and starts it again with these options.
restart() {
	kill "${pid[$1]}"
	wait "${pid[$1]}"
	start_node "$@"
}

@test "chordd: tokens can be added and changed node by node while the ring runs" {
	local i list
	start_ring 3
	chordctl put k v
	for i in 1 2 3; do
		restart "$i" --token-file tokens.a --join "${address[i % 3 + 1]}"
		wait_for 60 is_ring_of 3 secret
	done
	[ "$(chordctl get k)" = v ]
	grep 'was accepted because it is already known' log1
	[ -z "$(grep -ho 'it is already known.*' log1 | sort | uniq -d)" ]
	# Clear the logs: a node may have refused a peer that had only just got tokens, before it
	# knew all members.
	for i in 1 2 3; do : >"log$i"; done
	for list in 'secret new' new; do
		# shellcheck disable=SC2086 # split into words on purpose
		tokens_are a $list
		for i in 1 2 3; do
			restart "$i" --token-file tokens.a --join "${address[i % 3 + 1]}"
			wait_for 60 is_ring_of 3 secret new
		done
	done
	printf new >token
	[ "$(chordctl get k)" = v ]
	run -1 grep 'another node refused' log1 log2 log3
}

@test "chordd: the log reports neighbours that join and leave" {
	start_ring 3 --token-file tokens.a
	wait_for 60 grep -q "a neighbour has appeared.* address=${address[2]}" log1
	wait_for 60 grep -q "a neighbour has appeared.* address=${address[1]}" log2
	wait_for 60 grep -q "a neighbour has appeared.* address=${address[3]}" log2
	wait_for 60 grep -q "a neighbour has appeared.* address=${address[3]}" log1
	kill "${pid[3]}"
	wait "${pid[3]}"
	wait_for 60 grep -q "a neighbour has disappeared.* address=${address[3]}" log1
	wait_for 60 grep -q "a neighbour has disappeared.* address=${address[3]}" log2
}

# A process that takes over a node's address must not be able to reuse the proofs that it receives.
@test "chordd: a token proof made for one address is not valid at another address" {
	start_ring 1 --replicas 1 --token-file tokens.a
	mkfifo commands
	"$B/tests/programs/proxy" ports "a=${address[1]}" <commands >said 3>&- &
	local proxy=$!
	exec {fd}>commands
	wait_for 60 test -s ports
	start_node 2 --replicas 1 --token-file tokens.a --join "127.0.0.1:$(cut -d ' ' -f 2 ports)"
	wait_for 60 says_why
	exec {fd}>&-
	stop "$proxy"
	is_ring_of 1 secret
}
says_why() { curl -s "http://${address[2]}/readyz" | grep -q 'another node replies at that'; }
