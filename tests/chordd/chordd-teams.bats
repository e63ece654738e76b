# chordd: tokens that are limited to prefixes, and other users of the machine.
bats_require_minimum_version 1.5.0

load lib/chordd

setup() { chordd_setup; }
teardown() {
	[ -z "${raftd_pid-}" ] || stop_raftd
	chordd_teardown
}

start_raftd() {
	raftd --data raftd --listen "$raftd_address" 2>>raftd.log 3>&- &
	raftd_pid=$!
	wait_for 60 raftctl token ls
}
add_token() { token=$(raftctl token add ci "$@"); }
stop_raftd() { kill "$raftd_pid" && wait "$raftd_pid" && raftd_pid=; }

# start_ring_with_raftd: starts three nodes that accept the tokens of a raftd.
start_ring_with_raftd() {
	raftctl keygen key
	raftd_address=127.0.0.1:$(free_port)
	export SHOAL_KEY_FILE=$PWD/key RAFTD_STORE=http://$raftd_address
	start_raftd
	start_ring 3 --tokens-from "$RAFTD_STORE"
	add_token --write shop/
	wait_for 60 each_node_exits_with 0 put shop/a 1
}

is_only_problem() { [ "$(chordctl check --nodes ${#pid[@]} --json | jq -r .id)" = "$1" ]; }

each_node_exits_with() { # STATUS ARGUMENT...
	local at status
	for at in "${address[@]}"; do
		status=0
		CHORDD_STORE=http://$at team "${@:2}" || status=$?
		[ "$status" -eq "$1" ] || return
	done
}

# start_shared_ring N: starts a ring in which holders of the cluster key need no token.
start_shared_ring() {
	raftctl keygen key
	export SHOAL_KEY_FILE=$PWD/key
	(umask 077 && echo 'admin key operators' >tokens)
	token=$(raftctl token add ci --write shop/ --read shared/ --file tokens)
	start_ring "$1" --replicas "$1" --token-file tokens
	chordctl put bank/hidden-name hidden-value
	chordctl put shopping hidden-value
	chordctl put shared/a 1
}

team() { SHOAL_KEY_FILE='' SHOAL_TOKEN=$token chordctl "$@"; }

# refused RIGHT ARGUMENT...: the team's command exits 77, names the right, and prints no data.
refused() {
	run -77 --separate-stderr team "${@:2}"
	# shellcheck disable=SC2154 # run sets it.
	[[ -z $output && $stderr == *"the token 'ci' lacks the right '$1'"* ]]
}

@test "chordd: a limited token works inside its prefixes, and is refused outside" {
	start_shared_ring 3
	team put shop/a 1
	team put shop/b 2
	team del shop/b
	[[ $(team get shop/a) == 1 && $(team get shared/a) == 1 ]]
	[[ $(team ls shop/) == shop/a && $(team ls shared/a) == shared/a ]]
	team trace shared/a
	team ring

	refused write put shared/a 2
	refused write del shared/a
	refused write put shop 2
	refused read get shopping
	refused read get bank/hidden-name
	refused read get bank/missing
	refused read trace bank/hidden-name
	refused read ls
	refused read ls shop
	refused read ls --partial bank/
	[ "$(chordctl get shared/a)" = 1 ]

	raftctl token rm ci --file tokens
	run -77 team get shop/a
}

@test "chordd: a limited token cannot use values, ids or the whole ring" {
	start_shared_ring 1
	id=$(echo hidden-value | chordctl add -)
	chordctl export >backup
	refused write add - <<<hidden-value
	refused read cat "$id"
	refused write del --id "$id"
	refused read trace --id "$id"
	refused read export
	refused read check
	refused write import backup
	refused admin leave "${address[1]}"
}

@test "chordd: a limited token imports its own export" {
	start_shared_ring 1
	jq -nc 'range(300) | {name: "shop/\(.)", value: ("v" * 9000)}' | chordctl import -
	team export shop/ >backup
	chordctl del shop/0
	chordctl put shop/299 changed
	team import backup
	team export shop/ | cmp - backup
}

@test "chordd: no route shows a limited token the names or values of another team" {
	local zero arc path
	start_shared_ring 1
	printf -v zero %064d 0
	arc="from=$zero&to=$zero"
	for path in / /metrics '/readyz?verbose' /v1/node "/v1/names?$arc&prefix=shop/"; do
		http GET "$path" 200 -H "Authorization: Bearer $token" >>seen
	done
	for path in /v1/{sum,records,names}"?$arc" /v1/kv/bank%2fother; do
		http GET "$path" 403 -H "Authorization: Bearer $token" >>seen
	done
	run -1 grep -e hidden-name -e hidden-value -e shopping seen
}

@test "chordd: the line of the cluster key also admits a client whose token is for another daemon" {
	start_shared_ring 1
	SHOAL_TOKEN=other chordctl get shopping
	SHOAL_TOKEN=$token run -77 chordctl get shopping
	SHOAL_TOKEN=other SHOAL_KEY_FILE='' run -77 chordctl get shopping
}

@test "chordctl check reports a node whose token file has become invalid" {
	start_shared_ring 1
	cp tokens valid
	echo 'no such right' >>tokens
	run -1 chordctl check --json
	[ "$(jq -r '.id + " " + .node' <<<"$output")" = "tokens/${address[1]} ${address[1]}" ]
	rm tokens
	run -1 chordctl check
	[[ $output == "${address[1]}: the token file is invalid or unreadable"* ]]
	chordctl ls
	mv valid tokens
	chordctl check
}

@test "chordctl check fails while one node still has a token that the others have removed" {
	start_shared_ring 2
	tac tokens >own-tokens
	chmod 600 own-tokens
	start_node 3 --replicas 2 --token-file own-tokens --join "${address[1]}"
	chordctl check -q -w 60s --nodes 3
	raftctl token rm ci --file tokens
	has_finding() { [[ $(chordctl check --json | jq -r .id) == tokens ]]; }
	wait_for 60 has_finding
	run -1 chordctl check
	[[ $output == 'the token files of '*"${address[3]}"*' differ'* ]]
	raftctl token rm ci --file own-tokens
	chordctl check -q -w 60s
	run -77 team get shared/a
}

@test "chordd --tokens-from: a removed token stops working, also on a node that was down" {
	local down
	start_ring_with_raftd
	refused write put bank/a 1
	down=${address[3]}
	kill_nodes 3
	raftctl token rm ci
	wait_for 60 each_node_exits_with 77 get shop/a
	set_address 3 "$down"
	start_node 3 --tokens-from "$RAFTD_STORE"
	wait_for_ring -q
	each_node_exits_with 77 get shop/a
	[ "$(chordctl get shop/a)" = 1 ]
	add_token --read shop/
	wait_for 60 each_node_exits_with 0 get shop/a
	refused write put shop/a 2
}

@test "chordd --tokens-from: a client uses another node if one node has no tokens" {
	start_ring_with_raftd
	start_node 4 --tokens-from "http://127.0.0.1:$(free_port)"
	use_all
	wait_for 60 is_only_problem raftd-tokens
	for _ in {1..20}; do team put shop/a 2; done
}

@test "chordctl check reports a node without --tokens-from once raftd has a token" {
	start_ring_with_raftd
	start_node 4
	use_all
	wait_for 60 is_only_problem raftd-tokens
	run -1 chordctl check
	[[ $output == *"${address[4]}"*'lacks the option --tokens-from'* ]]
	wait_for_ring -q
	raftctl token rm ci
	wait_for 60 chordctl check -q
}

@test "chordd --tokens-from: nodes refuse the tokens during a long outage of raftd" {
	start_ring_with_raftd
	stop_raftd
	wait_for 60 each_node_exits_with 75 get --timeout 1s shop/a
	is_only_problem raftd-tokens
	[ "$(grep -c 'cannot read the tokens from raftd' log1)" = 1 ]
	[ "$(chordctl get shop/a)" = 1 ]
	start_raftd
	wait_for 60 each_node_exits_with 0 get shop/a
	wait_for_ring -q
}

@test "chordd --tokens-from: an outage of raftd is a temporary failure for a remote client too" {
	local remote
	remote=$(non_loopback_address):$(free_port)
	raftctl keygen key
	raftd_address=127.0.0.1:$(free_port)
	export SHOAL_KEY_FILE=$PWD/key RAFTD_STORE=http://$raftd_address
	start_raftd
	add_token --write shop/
	start_node 1 --listen "$remote" --replicas 1 --tokens-from "$RAFTD_STORE"
	wait_for 60 team -s "http://$remote" put shop/a 1
	stop_raftd
	wait_for 60 exits_with 75 team -s "http://$remote" get --timeout 1s shop/a
	# After a restart, the node does not even know the token's key for the encrypted channel.
	kill_nodes 1
	start_node 1 --listen "$remote" --replicas 1 --tokens-from "$RAFTD_STORE"
	exits_with 75 team -s "http://$remote" get --timeout 1s shop/a
	raftctl keygen other-key
	SHOAL_KEY_FILE=other-key run -78 chordctl -s "http://$remote" get shop/a
	[[ $output == *'another cluster key'* ]]
	start_raftd
	wait_for 60 team -s "http://$remote" get shop/a
}

@test "chordd --tokens-from needs the cluster key and an http URL" {
	run -78 chordd --dev --tokens-from http://127.0.0.1:1
	[[ $output == *'cluster key'* ]]
	run -64 chordd --dev --tokens-from /tokens
}

@test "shoal doctor accepts a ring that a limited token cannot check, but not a refused token" {
	start_shared_ring 1
	SHOAL_KEY_FILE='' SHOAL_TOKEN=$token shoal doctor
	SHOAL_KEY_FILE='' SHOAL_TOKEN=$token run -0 shoal status
	[[ $output == *chordd*'not checked'* ]]
	SHOAL_KEY_FILE='' SHOAL_TOKEN=other run -1 shoal doctor
}

@test "chordd: without a token file, another local user can read only the metrics and health" {
	[ "$(id -u)" = 0 ] || skip 'by design: only root can become another user'
	other() { setpriv --reuid 61500 curl -s -o /dev/null -w '%{http_code}' "$@"; }
	start_ring 1 --replicas 1
	chordctl put a 1
	[ "$(other "$CHORDD_STORE/v1/kv/a")" = 403 ]
	[ "$(other -X PUT -d 2 "$CHORDD_STORE/v1/kv/a")" = 403 ]
	[ "$(other -X POST "$CHORDD_STORE/v1/leave")" = 403 ]
	[ "$(other "$CHORDD_STORE/metrics")" = 200 ]
	[ "$(other "$CHORDD_STORE/readyz")" = 200 ]
	[ "$(chordctl get a)" = 1 ]
}
