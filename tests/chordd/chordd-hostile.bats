# chordd: malformed or forged input from clients and nodes must do no harm.
bats_require_minimum_version 1.5.0

load lib/chordd

setup() { chordd_setup; }
teardown() {
	[ -z "${tap-}" ] || stop "$tap"
	chordd_teardown
}

@test "a node keeps serving after junk, incomplete requests and connections from another ring" {
	local to host port
	start_node 1 --dev
	wait_for 30 http GET /readyz 200
	host=${address[1]%:*} port=${address[1]#*:}
	head -c 100000 /dev/urandom >junk
	for to in junk <(printf 'GET /v1/kv/x HTT') <(printf '\365shoal\0\1xx'); do
		timeout 5 bash -c "cat '$to' >/dev/tcp/$host/$port" || :
	done
	# Two clients that stall in the middle of a request must not block other clients.
	exec 5<>"/dev/tcp/$host/$port" 6<>"/dev/tcp/$host/$port"
	printf 'PUT /v1/kv/x HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\nhalf' >&5
	printf 'GET /v1/kv' >&6
	# A link is refused without the Upgrade headers, from another ring, or with a different
	# number of copies.
	http GET /v1/link 409
	http GET /v1/link 409 -H 'Connection: Upgrade' -H 'Upgrade: chordd/1' \
	    -H 'X-Chordd-Address: 127.0.0.9:1' -H 'X-Chordd-Ring: 00000000000000aa' \
	    -H 'X-Chordd-Replicas: 1' | grep 'another ring'
	http GET /v1/link 409 -H 'Connection: Upgrade' -H 'Upgrade: chordd/1' \
	    -H 'X-Chordd-Address: 127.0.0.9:1' -H 'X-Chordd-Ring: none' \
	    -H 'X-Chordd-Replicas: 3' | grep 'a different number of copies'
	# A link that carries garbage after the handshake is closed.
	{
		printf 'GET /v1/link HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\n'
		printf 'Upgrade: chordd/1\r\nX-Chordd-Address: 127.0.0.9:1\r\n'
		printf 'X-Chordd-Ring: none\r\nX-Chordd-Replicas: 1\r\n\r\n'
		cat junk
	} >speech
	timeout 5 bash -c "cat speech >/dev/tcp/$host/$port" || :
	http GET /v1/kv/x 404
	http PUT /v1/kv/x 200 --data-binary 1
	[ "$(http GET /v1/kv/x 200)" = 1 ]
	exec 5>&- 6>&-
}

id_of() { printf %s "$1" | b2sum -l 256 | cut -d' ' -f1; }

@test "a node rejects forged records and false neighbours that a peer sends" {
	start_node 1 --dev
	wait_for 30 http GET /readyz 200
	http PUT /v1/kv/victim 200 --data-binary mine
	"$B/tests/programs/chord_forger" "${address[1]#*:}" \
	    "$(node_says 1 /v1/node | jq -r .ring)" 1
	wait_for 30 http GET "/v1/values/$(id_of marker)" 200
	# Records whose id is not the hash of their value or name were rejected.
	http GET "/v1/values/$(id_of truth)" 404
	[ "$(http GET /v1/kv/victim 200)" = mine ]
	http GET /v1/kv/thief 404
	# A node that does not reply is not accepted as a neighbour.
	[ "$(node_says 1 /v1/node | jq -c '[.predecessor, .successors]')" = '[null,[]]' ]
	http GET /readyz 200
}

# to_node FILE: sends the file to node 1 on a new connection, and reads until the node closes it.
to_node() {
	timeout 60 bash -c 'exec 3<>"/dev/tcp/127.0.0.1/$0" && { cat "$1" >&3; cat <&3 || :; }' \
	    "${address[1]#*:}" "$1" >answered
}
bad_seals() { node_says 1 /metrics | sed -n 's/^chordd_bad_seals_total //p'; }

@test "an eavesdropper between two nodes can neither replay nor reflect messages" {
	local before port
	chordctl keygen key
	export SHOAL_KEY_FILE=$PWD/key
	# Other nodes reach node 1 only through the wiretap proxy.
	start_node 1 --replicas 2
	kill_nodes 1
	port=$(<port1)
	"$B/tests/programs/wiretap" tap "$port" 3>&- &
	tap=$!
	wait_for 30 test -e tap
	start_node 1 --replicas 2 --listen "127.0.0.1:$port" --advertise "127.0.0.1:$(<tap)"
	start_node 2 --replicas 2 --join "127.0.0.1:$(<tap)"
	use_node 2
	chordctl put x a-secret-word --timeout 60s
	chordctl put x later
	run ! grep -a -q 'secret\|HTTP' up.0 down.0

	before=$(bad_seals)
	to_node up.0
	to_node down.0
	run ! grep -a -q HTTP answered
	[ "$(bad_seals)" -eq $((before + 2)) ]
	[ "$(chordctl get x)" = later ]
}
