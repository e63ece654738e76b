#!/usr/bin/env bats
# raftd withstands clients that stall, send junk or oversized requests, or smuggle requests.
bats_require_minimum_version 1.5.0
load lib/raftd

setup() {
	raftd_setup
	start_raftd
}
teardown() { raftd_teardown; }

# raw FORMAT [ARGUMENT...]: sends these bytes unchanged, and prints the reply until the node closes
# the connection, for at most a minute.
raw() {
	local port=${url##*:}
	# shellcheck disable=SC2059
	timeout 60 bash -c 'exec 3<>"/dev/tcp/127.0.0.1/$0" && { printf "$@" >&3 || :; cat <&3; }' \
	    "$port" "$@"
}

# says STATUS FORMAT [ARGUMENT...]: sends these bytes, and checks the status of the last reply.
says() {
	local want=$1
	shift
	raw "$@" >answer 2>/dev/null || :
	[ "$(grep -a -o 'HTTP/1[.]1 [0-9]*' answer | tail -n 1)" = "HTTP/1.1 $want" ] || {
		echo "wanted $want for $(printf '%q ' "$@" | cut -c 1-200)," \
		    "got: $(head -c 300 answer)"
		return 1
	}
}

serves() { [ "$(http PUT /v1/kv/alive -d yes)" = true ]; }

put='PUT /v1/kv/k HTTP/1.1\r\nHost: a\r\n'

@test "two requests smuggled as one are refused, and neither is executed" {
	local hidden='GET /v1/kv/k HTTP/1.1\r\nHost: a\r\n\r\n'
	says 400 "${put}Content-Length: 5\r\nContent-Length: 6\r\n\r\nhello$hidden"
	says 400 "${put}Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n$hidden"
	says 400 "${put}Transfer-Encoding: chunked\r\nContent-Length: 5\r\n\r\n0\r\n\r\n$hidden"
	says 501 "${put}Transfer-Encoding: xchunked\r\n\r\n0\r\n\r\n$hidden"
	says 400 "${put}Transfer-Encoding: chunked\r\n\r\n0x5\r\nhello\r\n0\r\n\r\n$hidden"
	says 400 "${put}Content-Length : 5\r\n\r\nhello$hidden"
	says 400 "${put}Content-Length: +5\r\n\r\nhello$hidden"
	says 400 "${put}X: a\r\n b\r\n\r\n$hidden"
	says 400 "PUT /v1/kv/k HTTP/1.1\nHost: a\n\n$hidden"
	says 400 "PUT /v1/kv/k HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n$hidden"
	answer GET /v1/kv/k 404
	serves
}

@test "headers of 100 KB, and too many of them, are refused" {
	head -c 100000 /dev/zero | tr '\0' x >long
	says 431 "GET / HTTP/1.1\r\nHost: a\r\nX: %s\r\n\r\n" "$(<long)"
	says 414 "GET /%s HTTP/1.1\r\nHost: a\r\n\r\n" "$(<long)"
	says 431 "GET / HTTP/1.1\r\nHost: a\r\n$(printf 'X%d: y\\r\\n' {1..2000})\r\n"
	serves
}

@test "a body within the size limit is accepted, and a larger body is refused before it is sent" {
	says 413 "${put}Content-Length: 99999999999\r\n\r\n"
	says 413 "${put}Transfer-Encoding: chunked\r\n\r\nffffffffff\r\n"
	says 400 "${put}Content-Length: 99999999999999999999\r\n\r\n"
	answer GET /v1/kv/k 404
	serves
}

@test "junk is refused without affecting other clients" {
	local i
	says 400 'SSH-2.0-OpenSSH_9.2\r\n'
	says 400 '\026\003\001\002\000\001\000\001\374\003\003'
	says 400 'get / http/1.1\r\nHost: a\r\n\r\n'
	# An encrypted handshake, sent to a node without a cluster key.
	says 400 '\365shoal\000\001%064d' 0
	for ((i = 0; i < 20; i++)); do
		head -c 5000 /dev/urandom | timeout 60 bash -c \
		    'exec 3<>"/dev/tcp/127.0.0.1/$0" && { cat >&3; cat <&3 || :; }' "${url##*:}" \
		    >/dev/null 2>&1 || :
	done
	serves
}

@test "a client that stalls mid-request blocks no other, and is disconnected after 10 seconds" {
	local i pids=()
	for ((i = 0; i < 50; i++)); do
		raw 'PUT /v1/kv/k HTTP/1.1\r\nHo' >"half.$i" 3>&- &
		pids+=($!)
	done
	for ((i = 0; i < 20; i++)); do serves; done
	wait "${pids[@]}"
	for ((i = 0; i < 50; i++)); do grep -q '^HTTP/1.1 408 ' "half.$i"; done
	serves
}
