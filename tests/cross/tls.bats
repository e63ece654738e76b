# TLS in the daemons, as third-party clients use it: which clients are admitted, and how
# certificates are created, verified and renewed.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../raftd/lib/raftd

setup() {
	raftd_setup
	raftctl keygen --tls localhost,127.0.0.1 client
}
teardown() { raftd_teardown; }

serving=(--tls-cert localhost.pem --tls-key localhost.key)

# status CURL-ARGUMENT...: prints the HTTP status, and saves the reply in the file body.
status() { curl -s -m 60 --cacert ca.pem -o body -w '%{http_code}' "$@"; }

@test "keygen --tls makes a CA once, and certificates for servers and clients" {
	[ "$(stat -c %a ca.key localhost.key client.key | sort -u)" = 600 ]
	openssl verify -CAfile ca.pem -purpose sslserver localhost.pem
	openssl verify -CAfile ca.pem -purpose sslclient client.pem
	openssl x509 -in localhost.pem -noout -checkip 127.0.0.1 | grep -q 'does match'
	cp ca.pem before.pem
	raftctl keygen --tls more.example
	cmp ca.pem before.pem
	openssl verify -CAfile ca.pem more.example.pem
	# If one of the files exists, it is not overwritten, and no other file is created.
	run -73 raftctl keygen --tls new client
	[ ! -e new.pem ]
	rm ca.key
	run -66 raftctl keygen --tls new
	for bad in '' a/b ../a 'a b' '-a' 'a,b/c'; do
		run -64 raftctl keygen --tls -- "$bad"
	done
}

@test "a daemon loads the version of OpenSSL that the build has linked" {
	local linked
	linked=$(ldd "$B/libexec/keygen-tls" | grep -om 1 'libcrypto[.]so[.][0-9]*' | head -n 1)
	[ -n "$linked" ] || skip 'by design: the static program loads no library'
	LD_DEBUG=files LD_DEBUG_OUTPUT=$PWD/loaded start_raftd "${serving[@]}"
	grep -q "file=libssl.so.${linked##*.} .*dynamically loaded" loaded.*
}

@test "https and http are served on one port, and large values can be written and read" {
	start_raftd "${serving[@]}"
	secure=https://localhost:$(<port)
	head -c 500000 /dev/urandom >value
	[ "$(status -T value "$secure/v1/kv/a")" = 200 ]
	curl -s --cacert ca.pem "$secure/v1/kv/a?raw" | cmp - value
	curl -s "$url/v1/kv/a?raw" | cmp - value
	# A connection is reused for several requests, and a blocking query works over TLS.
	[ "$(curl -s --cacert ca.pem -w '%{num_connects}\n' "$secure/v1/kv/a?keys" \
	    "$secure/v1/kv/a?keys" | tail -n 1 | tail -c 2)" = 0 ]
	index=$(curl -s --cacert ca.pem -D - -o value "$secure/v1/kv/a" | tr -d '\r' |
	    sed -n 's/^X-Consul-Index: //p')
	curl -s --cacert ca.pem "$secure/v1/kv/a?raw&index=$index" >changed 3>&- &
	answer PUT /v1/kv/a 200 -d new
	wait $!
	[ "$(<changed)" = new ]
	# Clients that do not trust the CA, use TLS 1.1 or send junk fail without harming the
	# daemon.
	run ! curl -s "$secure/healthz"
	run ! curl -s --cacert ca.pem --tls-max 1.1 "$secure/healthz"
	printf '\026\003\001junk' >"/dev/tcp/127.0.0.1/$(<port)"
	[ "$(status "$secure/healthz")" = 200 ]
}

@test "remote clients need a certificate or token, and a daemon must require one of the two" {
	local out
	out=$(non_loopback_address)
	run -78 chordd --dev --check --listen "$out:0" "${serving[@]}"
	[[ $output == *--token-file*--tls-client-ca* ]]
	run -64 raftd --dev --check --tls-cert localhost.pem
	run -78 raftd --dev --check --tls-cert localhost.pem --tls-key client.key
	[[ $output == *"client.key' is not the private key of the certificate"* ]]
	raftctl keygen --tls "$out"
	printf 'read %s all\n' "$(printf secret | b2sum -l 256 | cut -d ' ' -f 1)" >tokens
	start_node a --listen "$out:0" --tls-cert "$out.pem" --tls-key "$out.key" \
	    --tls-client-ca ca.pem --token-file tokens
	there=https://$out:$(<port.a)
	[ "$(status "$there/v1/kv/a")" = 403 ]
	[ "$(status "$there/healthz")" = 200 ]
	wait_for 60 is_status 200 -X PUT -d v --cert client.pem --key client.key "$there/v1/kv/a"
	[ "$(status -H 'X-Consul-Token: secret' "$there/v1/kv/a")" = 200 ]
	[ "$(status -H 'X-Consul-Token: secret' -X PUT -d w "$there/v1/kv/a")" = 403 ]
	[ "$(curl -s -o body -w '%{http_code}' "${there/https/http}/v1/kv/a")" = 403 ]
	# A certificate from another CA is not accepted.
	mkdir other
	(cd other && raftctl keygen --tls client)
	[ "$(status --cert other/client.pem --key other/client.key "$there/v1/kv/a" || :)" != 200 ]
	# A node cannot open a link without a cluster key.
	[ "$(status -H 'Connection: Upgrade' -H 'Upgrade: raftd/1' "$there/v1/raft/link")" = 403 ]
}
is_status() { [ "$(status "${@:2}")" = "$1" ]; }

certificate() {
	openssl s_client -connect "127.0.0.1:$(<port)" </dev/null 2>/dev/null |
	    openssl x509 -noout -serial
}
has_certificate() { [ "$(certificate)" = "$1" ]; }

@test "SIGHUP loads a renewed certificate, and ignores an invalid certificate" {
	start_raftd "${serving[@]}"
	has_certificate "$(openssl x509 -in localhost.pem -noout -serial)"
	rm localhost.pem localhost.key
	raftctl keygen --tls localhost
	kill -HUP "$raftd"
	new=$(openssl x509 -in localhost.pem -noout -serial)
	wait_for 60 has_certificate "$new"
	echo junk >localhost.pem
	kill -HUP "$raftd"
	wait_for 60 grep -q 'keeping the old certificate' log
	has_certificate "$new"
}

# hold NAME [OPTION...]: opens a connection, whose requests are written to the descriptor in $to.
hold() {
	mkfifo "$1.in"
	openssl s_client -quiet -connect "127.0.0.1:$(<port)" "${@:2}" \
	    <"$1.in" >"$1.out" 2>&1 3>&- &
	held=$!
	exec {to}>"$1.in"
}
has_replies() { [ "$(grep -c 'HTTP/1.1 200' "$1.out")" = "$2" ]; }
# is_served NAME DESCRIPTOR COUNT: sends a request, and waits until there are COUNT replies.
is_served() {
	printf 'GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n' >&"$2"
	wait_for 60 has_replies "$1" "$3"
}
has_reloaded() { [ "$(grep -c 'certificate reloaded' log)" = "$1" ]; }

@test "each daemon disconnects clients whose CA is no longer trusted after SIGHUP" {
	local daemon pid held to known_pid known_to
	mkdir other
	(cd other && raftctl keygen --tls client)
	for daemon in 'raftd --dev' 'chordd --dev' 'vigil serve -s jobs'; do
		rm -f port ./*.in
		cp ca.pem clients.pem
		$daemon --listen 127.0.0.1:0 --port-file port "${serving[@]}" \
		    --tls-client-ca clients.pem 2>log 3>&- &
		pid=$!
		nodes+=("$pid")
		wait_for 60 test -s port
		hold known -cert client.pem -key client.key
		known_pid=$held known_to=$to
		hold anonymous
		is_served known "$known_to" 1
		is_served anonymous "$to" 1
		kill -HUP "$pid"
		wait_for 60 has_reloaded 1
		is_served known "$known_to" 2
		cp other/ca.pem clients.pem
		kill -HUP "$pid"
		wait_for 20 gone "$known_pid"
		is_served anonymous "$to" 2
		is_status 200 --cert other/client.pem --key other/client.key \
		    "https://localhost:$(<port)/healthz"
		stop "$pid"
	done
}

# An upload is in progress while the reload fails.  Its value spans several TLS records.
@test "an invalid key file does not disconnect any client" {
	start_raftd "${serving[@]}"
	mkfifo value
	status -v -T value "https://localhost:$(<port)/v1/kv/a" >code 2>client.log 3>&- &
	nodes+=($!)
	exec {value}>value
	wait_for 60 grep -q '^> PUT /v1/kv/a' client.log
	echo junk >localhost.key
	kill -HUP "$raftd"
	wait_for 60 grep -q 'keeping the old certificate' log
	head -c 400000 /dev/zero >&"$value"
	exec {value}>&-
	wait_for 60 test -s code
	[ "$(<code)" = 200 ]
}

@test "chordd supports TLS" {
	chordd --dev --replicas 1 --listen 127.0.0.1:0 --port-file port "${serving[@]}" \
	    2>>log 3>&- &
	nodes+=($!)
	wait_for 60 test -s port
	wait_for 60 is_status 200 -X PUT -d v "https://localhost:$(<port)/v1/kv/a"
	[ "$(curl -s --cacert ca.pem "https://localhost:$(<port)/v1/kv/a")" = v ]
}

@test "the tools accept https:// stores" {
	start_raftd "${serving[@]}"
	RAFTD_STORE=https://localhost:$(<port)
	export RAFTD_STORE
	run -78 --separate-stderr raftctl get a
	[[ $stderr == *SHOAL_CA_FILE* ]]
	export SHOAL_CA_FILE=ca.pem
	raftctl put a b
	[ "$(raftctl get a)" = b ]
	raftctl watch a --since 0 -- sh -c 'cat >>seen' 3>&- &
	nodes+=($!)
	wait_for 60 test -s seen
	[ "$(DLOCK_STORE=$RAFTD_STORE dlock job dlock who job --json | jq -r .state)" = holds ]
	raftctl snapshot save kv.snap
	raftctl put a c
	raftctl snapshot restore kv.snap
	[ "$(raftctl get a)" = b ]
	stop "${nodes[-1]}"
	unset 'nodes[-1]'
}

@test "an https:// URL with hosts of two clusters is refused, unless ?cluster= selects one" {
	local one two
	start_raftd "${serving[@]}"
	one=localhost:$(<port)
	start_raftd "${serving[@]}"
	two=localhost:$(<port)
	export SHOAL_CA_FILE=ca.pem
	until_refused raftctl -s "https://$one,$two" put c d
	[[ $stderr == *"two clusters replied"* ]]
	until_refused dlock --store "https://$one,$two" job touch ran
	[ ! -e ran ]
	until_refused raftctl -s "https://$one,$two" status
	raftctl -s "https://$one,$one" put a b
	id=$(raftctl -s "https://$two" status --json | jq -r .cluster)
	run -78 --separate-stderr raftctl -s "https://$one?cluster=$id" put a c
	run -1 raftctl -s "https://$one,$two?cluster=$id" get a --timeout 60s
	[ "$(raftctl -s "https://$one" get a)" = b ]
}
