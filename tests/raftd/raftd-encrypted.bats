#!/usr/bin/env bats
# The cluster key: nodes and clients that have it are accepted, and others are refused.
bats_require_minimum_version 1.5.0
load lib/raftd

setup() {
	raftd_setup
	raftctl keygen cluster.key
	raftctl keygen other.key
}
teardown() { raftd_teardown; }

status_from() { curl -s -m 60 -o body -w '%{http_code}' "$@"; }

# refused NAME: prints the number of encrypted connections that this node has refused.
refused() { answer_of "$1" GET /metrics 200 | sed -n 's/^raftd_http_bad_seals_total //p'; }

# why NAME TEXT: succeeds if the node's reason for having no leader contains TEXT.
why() { [[ "$(status_of "$1" .Why)" == *"$2"* ]]; }

# seals COMMAND...: runs raftctl against $store with the cluster key.
seals() { SHOAL_KEY_FILE=cluster.key raftctl --store "$store" "$@"; }

# bats test_tags=quick
@test "listening on a non-local address requires a cluster key" {
	run -78 --separate-stderr raftd --dev --check --listen 192.0.2.1:0
	[[ $stderr == *"192.0.2.1:0"*"cluster key"* ]]
	raftd --dev --check --listen 192.0.2.1:0 --key-file cluster.key
	SHOAL_KEY_FILE=cluster.key raftd --dev --check --listen 192.0.2.1:0
	run -78 --separate-stderr raftd --dev --check --listen 0.0.0.0:0 --key-file cluster.key
	[[ $stderr == *"--advertise"* ]]
	raftd --dev --check --listen 0.0.0.0:0 --advertise a:8500 --key-file cluster.key
}

@test "a key file that others can read, or that has no key, exits 78 without showing its content" {
	chmod 644 cluster.key
	run -78 --separate-stderr raftd --dev --check --key-file cluster.key
	[[ $stderr == *"mode 0644"* ]]
	echo 0123456789abcdef >short.key
	chmod 600 short.key
	run -78 --separate-stderr raftd --dev --check --key-file short.key
	[[ $stderr == *"64 hex digits"* && $stderr != *0123* ]]
	run -78 raftd --dev --check --key-file nothing.key
	[[ $output == *"nothing.key': No such file"* ]]
}

@test "unencrypted clients are served locally, and remotely only when allowed" {
	local out token
	out=$(non_loopback_address)
	start_node a --listen "$out:0" --listen unix:a.sock --key-file cluster.key
	there=http://$out:$(<port.a)
	[ "$(status_from -X PUT -d v "$there/v1/kv/k")" = 403 ]
	grep -q 'cluster key' body
	[ "$(status_from "$there/healthz")" = 403 ]
	wait_for 60 has_leader unix:a.sock
	[ "$(status_from --unix-socket a.sock -X PUT -d v http://x/v1/kv/team/k)" = 200 ]
	stop_node a
	start_node a --listen "$out:0" --key-file cluster.key --allow-plaintext-clients
	there=http://$out:$(<port.a)
	wait_for 60 has_leader "$out:$(<port.a)"
	[ "$(status_from "$there/v1/kv/team/k?raw")" = 403 ]
	token=$(store=$there seals token add team --read team/)
	[ "$(status_from --oauth2-bearer "$token" "$there/v1/kv/team/k?raw")" = 200 ]
	[ "$(<body)" = v ]
}

# bats test_tags=quick
@test "nodes with the cluster key form a cluster" {
	start_cluster 3 --key-file cluster.key
	answer_of b PUT /v1/kv/k 200 -d v
	[ "$(answer_of c GET '/v1/kv/k?raw' 200)" = v ]
	[ "$(refused a)" = 0 ]
}

# keys FILE...: makes all nodes load these keys.  The first key is used for sending.
keys() {
	local name before
	cat "$@" >keys.new
	chmod 600 keys.new
	mv keys.new cluster.keys
	for name in a b c; do
		before=$(grep -c 'cluster key reloaded' "log.$name" || :)
		kill -HUP "${pid_of[$name]}"
		wait_for 60 has_read "$name" "$before"
	done
}
has_read() { [ "$(grep -c 'cluster key reloaded' "log.$1")" -gt "$2" ]; }

# again NAME: restarts the node to force new connections, and waits until it receives a write.
again() {
	stop_node "$1"
	start_node "$1" --key-file cluster.keys
	answer_of a PUT /v1/kv/k 200 -d "$1 $RANDOM"
	wait_for 60 has_value "$1" "$(answer_of a GET '/v1/kv/k?raw' 200)"
}
has_value() { [ "$(answer_of "$1" GET '/v1/kv/k?raw&stale' 200)" = "$2" ]; }

@test "the key is changed while the cluster runs" {
	cp cluster.key cluster.keys
	start_cluster 3 --key-file cluster.keys
	store=http://${address[a]}
	keys cluster.key other.key
	again b
	keys other.key cluster.key
	again c
	seals put k old
	keys other.key
	again b
	SHOAL_KEY_FILE=other.key raftctl --store "$store" put k new
	run -78 --separate-stderr seals put k old
	[[ $stderr == *"another cluster key"* ]]
	[ "$(answer_of c GET '/v1/kv/k?raw' 200)" = new ]

	echo junk >cluster.keys
	kill -HUP "${pid_of[a]}"
	wait_for 60 grep -q 'keeping the old cluster key' log.a
	SHOAL_KEY_FILE=other.key raftctl --store "$store" get k
}

@test "a node with no key or a different key cannot join, and both sides report why" {
	start_node a --key-file cluster.key
	wait_for 60 has_leader "${address[a]}"
	# An unencrypted request with the headers of a node link is refused.
	[ "$(status_from -H 'Connection: Upgrade' -H 'Upgrade: raftd/1' \
	    "http://${address[a]}/v1/raft/link")" = 403 ]
	start_node plain --join "${address[a]}"
	start_node other --join "${address[a]}" --key-file other.key
	wait_for 60 why plain 'this cluster has a cluster key'
	wait_for 60 why other 'another cluster key'
	wait_for 60 grep -q 'encrypted connection was refused.*another cluster key' log.a
	[ "$(status_of a '.Members | length')" = 1 ]
}

@test "a node with a cluster key cannot join a cluster without a key" {
	start_node a
	wait_for 60 has_leader "${address[a]}"
	start_node b --join "${address[a]}" --key-file cluster.key
	wait_for 60 why b 'sent unencrypted data'
	[ "$(status_of a '.Members | length')" = 1 ]
}

@test "raftctl needs the correct cluster key to use a node at a non-loopback address" {
	local out
	out=$(non_loopback_address)
	start_node a --listen "$out:0" --key-file cluster.key
	store=http://$out:$(<port.a)
	seals --timeout 60s put k v
	[ "$(seals get k)" = v ]
	run -77 --separate-stderr raftctl --store "$store" get k
	[[ $stderr == *"cluster key"* ]]
	run -78 --separate-stderr env SHOAL_KEY_FILE=other.key raftctl --store "$store" get k
	[[ $stderr == *"another cluster key"* ]]
	chmod 644 other.key
	run -78 --separate-stderr env SHOAL_KEY_FILE=other.key raftctl --store "$store" get k
	[[ $stderr == *"mode 0644"* ]]
}

# to_node FILE: sends the file on a new connection, and reads until the node closes it.
to_node() {
	timeout 60 bash -c 'exec 3<>"/dev/tcp/127.0.0.1/$0" && { cat "$1" >&3; cat <&3 || :; }' \
	    "$(<port.a)" "$1" >answered
}

@test "an eavesdropper can read nothing, and can neither replay nor reflect messages" {
	start_node a --key-file cluster.key
	wait_for 60 has_leader "${address[a]}"
	"$B/tests/programs/wiretap" tap "$(<port.a)" 3>&- &
	tap=$!
	wait_for 60 test -e tap
	store=http://127.0.0.1:$(<tap)
	seals put k a-secret-word
	answer_of a PUT /v1/kv/k 200 -d later
	grep -q shoal up.0
	run ! grep -a -q 'secret\|HTTP' up.0 down.0

	to_node up.0
	wait_for 60 grep -q 'refused.*may have been replayed' log.a
	run ! grep -a -q HTTP answered
	to_node down.0
	[ "$(refused a)" = 2 ]
	[ "$(answer_of a GET '/v1/kv/k?raw' 200)" = later ]
	stop "$tap"
}

@test "dlock holds its locks in a store with a key" {
	local out
	out=$(non_loopback_address)
	start_node a --listen "$out:0" --key-file cluster.key
	DLOCK_STORE=http://$out:$(<port.a)
	export DLOCK_STORE
	SHOAL_KEY_FILE=cluster.key dlock -w 60 job true
	run ! dlock -w 0 job true
	run ! env SHOAL_KEY_FILE=other.key dlock -w 0 job true
	[[ $output == *"another cluster key"* ]]
}
