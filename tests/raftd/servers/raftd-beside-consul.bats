# Sends the same requests to raftd and to Consul, and compares the replies.
bats_require_minimum_version 1.5.0

load ../../dlock/lib/dlock
load ../lib/raftd

setup() {
	raftd_setup
}
teardown() {
	dlock_teardown
	raftd_teardown
}

# ask_both METHOD PATH [CURL-ARGUMENT...]: saves the status, X-Consul-KnownLeader and body of each
# reply in the files "consul" and "raftd".
ask_both() {
	ask consul --unix-socket consul.sock -X "$1" "http://localhost$2" "${@:3}"
	ask raftd -X "$1" "$url$2" "${@:3}"
}
ask() {
	curl -sS -m 60 -D head -o body -w '%{http_code}\n' "${@:2}" >"$1"
	{
		sed -n 's/^x-consul-knownleader: *//Ip' head | tr -d '\r'
		printf '%s\n' "$(<body)" # Consul ends JSON with a newline
	} >>"$1"
}

# are_alike METHOD PATH [CURL-ARGUMENT...]: fails unless raftd and Consul give the same reply.
are_alike() {
	ask_both "$@"
	diff consul raftd || {
		echo "differs: $*"
		return 1
	}
}

# json_of consul|raftd: prints the JSON body, without the status and leader lines.
json_of() { sed -n '/^[[{]/,$p' "$1"; }

@test "sessions with unknown checks and releases with an invalid session behave as in Consul" {
	start_consul
	start_raftd
	local body nobody=00000000-0000-0000-0000-000000000000
	for body in '{"Checks":["nope"]}' '{"NodeChecks":["nope"]}'; do
		are_alike PUT /v1/session/create -d "$body"
		[ "$(sed -n 1p raftd)" = 500 ]
	done
	are_alike PUT /v1/kv/a -d 1
	for session in foo $nobody 11111111-1111-1111-1111-111111111111; do
		are_alike PUT "/v1/kv/a?release=$session" -d 2
		[ "$session" = foo ] || are_alike PUT "/v1/kv/a?acquire=$session" -d 2
	done
	are_alike GET '/v1/kv/a?raw'
	are_alike GET /v1/kv/none
}

@test "?node-meta and unknown paths behave as in Consul" {
	start_consul
	start_raftd
	are_alike GET '/v1/catalog/nodes?node-meta=a:b'
	# For an unknown path only the status must match; raftd has its own text.
	ask_both GET /v1/none
	[ "$(sed -n 1p consul)" = "$(sed -n 1p raftd)" ]
	[ -n "$(tail -n 1 raftd)" ]
}

@test "catalog replies match Consul's, with and without a leader" {
	start_consul
	start_raftd
	are_alike GET '/v1/catalog/nodes?node-meta=a:b'
	[ "$(sed -n 2p raftd)" = true ]
	dlock_teardown

	rm consul.sock
	consul_serves() { [ "$(consul_call status/leader 2>/dev/null)" = '""' ]; }
	start_consul -server -bootstrap-expect 3 -data-dir "$PWD/data"
	start_cluster 3
	kill_node b
	kill_node c
	url=http://${address[a]}
	has_none() { [ "$(curl -s "$url/v1/status/leader")" = '""' ]; }
	wait_for 60 has_none
	are_alike GET /v1/catalog/nodes
	[ "$(sed -n 1p raftd)" = 500 ]
}
