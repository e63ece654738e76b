# chordd: one node, its options and its HTTP API.
bats_require_minimum_version 1.5.0

load lib/chordd

setup() { chordd_setup; }
teardown() {
	stop_started
	chordd_teardown
}

etag() { sed -n 's/^ETag: "\(.*\)"\r$/\1/p' head; }

# bats test_tags=quick
@test "a key is written, read and deleted" {
	start_node 1 --dev
	wait_for 30 http GET /readyz 200
	http PUT /v1/kv/a%2Fb 200 --data-binary 'some value'
	grep -q '^X-Chordd-Copies: 1' head
	[ "$(http GET /v1/kv/a/b 200)" = 'some value' ]
	http HEAD /v1/kv/a/b 200 -I
	http DELETE /v1/kv/a/b 200
	http GET /v1/kv/a/b 404
	http DELETE /v1/kv/a/b 404
}

# bats test_tags=quick
@test "versions prevent conflicting writes" {
	local first
	start_node 1 --dev
	wait_for 30 http GET /readyz 200
	http PUT /v1/kv/x 200 --data-binary 1 -H 'If-None-Match: *'
	first=$(etag)
	http PUT /v1/kv/x 409 --data-binary 2 -H 'If-None-Match: *'
	[ "$(etag)" = "$first" ]
	http PUT /v1/kv/x 200 --data-binary 2 -H "If-Match: \"$first\""
	http PUT /v1/kv/x 409 --data-binary 3 -H "If-Match: \"$first\""
	[ "$(http GET /v1/kv/x 200)" = 2 ]
	http PUT /v1/kv/x 400 --data-binary 3 -H 'If-Match: "1"'
}

# bats test_tags=quick
@test "a write that is retried with the same idempotency key is applied once" {
	local first
	start_node 1 --dev
	wait_for 30 http GET /readyz 200
	http PUT /v1/kv/x 200 --data-binary 1 -H 'If-None-Match: *' -H 'Idempotency-Key: a'
	first=$(etag)
	http PUT /v1/kv/x 200 --data-binary 1 -H 'If-None-Match: *' -H 'Idempotency-Key: a'
	[ "$(etag)" = "$first" ]
	http PUT /v1/kv/x 409 --data-binary 1 -H 'If-None-Match: *' -H 'Idempotency-Key: b'
}

@test "a value is stored under its BLAKE2b hash, which matches b2sum" {
	local id
	start_node 1 --dev
	wait_for 30 http GET /readyz 200
	id=$(printf hello | b2sum -l 256 | cut -d' ' -f1)
	[ "$(http POST /v1/values 201 --data-binary hello)" = "$id" ]
	[ "$(http GET "/v1/values/$id" 200)" = hello ]
	http DELETE "/v1/values/$id" 200
	http GET "/v1/values/$id" 404
	http GET "/v1/values/${id^^}" 400
	http GET /v1/values/12 400
}

@test "a record with a time to live expires" {
	start_node 1 --dev
	wait_for 30 http GET /readyz 200
	http PUT '/v1/kv/x?ttl=1h' 200 --data-binary 1
	http GET /v1/kv/x 200
	grep -q '^X-Chordd-Expires: 20' head
	http PUT '/v1/kv/x?ttl=100ms' 200 --data-binary 1
	wait_for 30 http GET /v1/kv/x 404
	http PUT '/v1/kv/x?ttl=-1' 400 --data-binary 1
	http PUT '/v1/kv/x?ttl=0' 400 --data-binary 1
}

@test "limits: the sizes of values, keys and quorums are enforced" {
	start_node 1 --dev
	wait_for 30 http GET /readyz 200
	head -c 1048576 /dev/zero >most
	http PUT /v1/kv/x 200 --data-binary @most
	http GET /v1/kv/x 200 | cmp - most
	echo >>most
	http PUT /v1/kv/x 413 --data-binary @most
	http POST /v1/values 413 --data-binary @most
	http PUT "/v1/kv/$(printf 'n%.0s' {1..1024})" 200 --data-binary 1
	http PUT "/v1/kv/$(printf 'n%.0s' {1..1025})" 400 --data-binary 1
	http PUT /v1/kv/a%00b 400 --data-binary 1
	http PUT /v1/kv/%ff 400 --data-binary 1
	http PUT '/v1/kv/x?w=2' 400 --data-binary 1
	http GET '/v1/kv/x?r=0' 400
	http PATCH /v1/kv/x 405
	http GET /v1/nothing 404
}

# bats test_tags=quick
@test "records survive kill -9" {
	start_node 1 --replicas 1
	wait_for 30 http GET /readyz 200
	http PUT /v1/kv/x 200 --data-binary kept
	http PUT /v1/kv/y 200 --data-binary gone
	http DELETE /v1/kv/y 200
	kill_nodes 1
	start_node 1 --replicas 1
	wait_for 30 http GET /readyz 200
	[ "$(http GET /v1/kv/x 200)" = kept ]
	http GET /v1/kv/y 404
}

@test "a node says why it is not ready" {
	start_node 1
	http GET /healthz 200
	http GET /readyz 503 | grep 'a write needs 2 nodes, but the ring has only 1'
	[[ $(http PUT /v1/kv/x 503 --data-binary 1) == *'too few nodes confirmed the write'* ]]
	grep -q '^X-Raftd-Outcome: unknown' head
}

@test "/metrics is well-formed" {
	start_node 1 --dev
	wait_for 30 http GET /readyz 200
	http PUT /v1/kv/x 200 --data-binary 1
	http GET /metrics 200 >metrics
	lint_metrics metrics
	grep -qx 'chordd_records 1' metrics
	grep -qx 'chordd_settled 1' metrics
	grep -qx "chordd_build_info{version=\"$(chordd --version | sed 's/.* //')\"} 1" metrics
}

@test "tokens: read and write rights are enforced" {
	local read write
	read=$(raftctl token add reader read --file tokens)
	write=$(raftctl token add writer write --file tokens)
	start_node 1 --dev --token-file tokens
	wait_for 30 http GET /readyz 200
	http PUT /v1/kv/x 403 --data-binary 1
	http PUT /v1/kv/x 403 --data-binary 1 -H "Authorization: Bearer $read"
	http PUT /v1/kv/x 200 --data-binary 1 -H "Authorization: Bearer $write"
	http GET /v1/kv/x 403
	http GET /v1/kv/x 200 -H "Authorization: Bearer $read"
}

@test "chordd also serves on a unix socket" {
	start_node 1 --dev --listen "unix:$PWD/socket"
	export CHORDD_STORE=unix:$PWD/socket
	wait_for 30 chordctl put x 1
	[ "$(chordctl get x)" = 1 ]
	[ "$(stat -c %a socket)" = 600 ]
}

@test "a client that does not read cannot keep a node from leaving, and gets an error" {
	start_node 1 --dev --listen "unix:$PWD/socket"
	head -c 1048576 /dev/zero >value
	wait_for 30 eval 'chordctl -s "unix:$PWD/socket" put x - <value'
	{ curl -s --unix-socket socket http://localhost/v1/kv/x || echo $? >failure; } | {
		dd bs=1 count=1 status=none
		kill "${pid[1]}"
		wait_for 60 gone "${pid[1]}"
		cat
	} >reply
	wait "${pid[1]}"
	[ "$(<failure)" = 18 ] # This is curl's status for a partial transfer.
}

@test "a stopping node extends systemd's stop timeout to cover --leave-timeout" {
	needs socat
	socat -u UNIX-RECV:notify - >states 3>&- &
	started $!
	wait_for 20 test -S notify
	NOTIFY_SOCKET=notify start_node 1 --dev --leave-timeout 5m
	wait_for 30 grep -q ^READY=1 states
	kill "${pid[1]}"
	wait "${pid[1]}"
	wait_for 20 grep -q -E 'EXTEND_TIMEOUT_USEC=310000000([A-Z]|$)' states
}

@test "chordd rejects invalid usage and invalid configuration" {
	assert_usage_errors chordd <<'EOF'
--replicas 0
--replicas 2 --write-quorum 3
--dev --data x
--bootstrap-expect 0
--compare-every 1ms
operand
EOF
	run chordd --check --listen 10.0.0.1:8510
	[ "$status" -eq 78 ]
	run chordd --check --join 127.0.0.1:1 --listen unix:/x
	[ "$status" -eq 78 ]
	chordd --check
}

@test "only one node at a time can use a directory" {
	start_node 1
	run chordd --data d1 --listen 127.0.0.1:0
	[ "$status" -eq 75 ]
	[[ $output == *"another chordd uses 'd1'"* ]]
}

@test "a data directory of raftd is refused, and its data is not changed" {
	local raftd
	raftd --data y --listen 127.0.0.1:0 --port-file y.port 2>y.log 3>&- &
	raftd=$!
	wait_for 60 test -e y.port
	kill "$raftd"
	wait "$raftd"
	cp -a y before
	run -78 chordd --data y --listen 127.0.0.1:0
	[[ $output == *"'y/identity' is not a valid identity file"* ]]
	diff -r -x lock before y
}

@test "records on disk match chordd-format(5)" {
	start_node 1 --replicas 1
	wait_for 30 http GET /readyz 200
	http PUT /v1/kv/name 200 --data-binary 'of a name'
	http POST /v1/values 201 --data-binary 'of a hash'
	http DELETE /v1/kv/name 200
	kill_nodes 1
	python3 - d1/records/0000000000000001.records >records <<'EOF'
import hashlib, struct, sys
def crc32c(start, data):
    c = start ^ 0xffffffff
    for byte in data:
        c ^= byte
        for _ in range(8):
            c = c >> 1 ^ (0x82f63b78 if c & 1 else 0)
    return c ^ 0xffffffff
d = open(sys.argv[1], "rb").read()
magic, version, salt, number, zero, crc = struct.unpack("<8sIIQII", d[:32])
assert (magic, version, number, zero) == (b"shoalrec", 1, 1, 0) and crc == crc32c(0, d[:28])
at = 32
while at < len(d):
    head, n, body, zero = struct.unpack("<IIII", d[at:at + 16])
    r = d[at + 16:at + 16 + n]
    assert head == crc32c(salt, d[at + 4:at + 16]) and body == crc32c(salt, r) and zero == 0
    form, kind, deleted, zero, id, time, write, expires, n1 = struct.unpack("<BBBB32sQQQH", r[:62])
    name, value = r[62:62 + n1], r[66 + n1:]
    assert form == 1 and struct.unpack("<I", r[62 + n1:66 + n1])[0] == len(value)
    key = b"chord name".ljust(16, b"\0") + name
    assert id == (hashlib.blake2b(value, digest_size=32) if kind == 1 else
                  hashlib.blake2b(key, digest_size=32, key=bytes(32))).digest()
    print(kind, deleted, expires > 0, name.decode(), value.decode())
    at += 16 + n + 7 & ~7
EOF
	diff records - <<'EOF'
2 0 False name of a name
1 0 False  of a hash
2 1 True name 
EOF
}
