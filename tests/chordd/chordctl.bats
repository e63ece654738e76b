# chordctl: its verbs, their output and their exit statuses.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/chordd
load ../lib/examples

setup() { chordd_setup; }
teardown() { chordd_teardown; }

start_alone() {
	start_node 1 --dev
	use_all
	wait_for 60 chordctl put ready 1
}

# bats test_tags=quick
@test "the examples in chordctl(1) and chordd(8) run successfully" {
	start_alone
	run_examples "$BATS_TEST_DIRNAME/../../man/chordctl.1"
	grep -q reports/17 backup.jsonl
	run_examples "$BATS_TEST_DIRNAME/../../man/chordd.8"
}

@test "a write with a condition of raftd is refused, and changes nothing" {
	local query
	start_alone
	chordctl put owner first
	for query in cas=0 'w=1&cas=7' acquire=session release=session cas; do
		http PUT "/v1/kv/owner?$query" 400 -d second | grep 'only raftd'
		http DELETE "/v1/kv/owner?$query" 400 | grep 'only raftd'
	done
	[ "$(http GET '/v1/kv/owner?cas=0' 200)" = first ]
	http PUT '/v1/kv/owner?cascade=1' 200 -d second
}

@test "get does not print a reply of raftd as the value" {
	raftd --dev --listen 127.0.0.1:0 --port-file raftd.port 2>raftd.log 3>&- &
	started $!
	wait_for 60 test -s raftd.port
	local url
	url=http://127.0.0.1:$(<raftd.port)
	raftctl -s "$url" put name value --timeout 1m
	for name in name missing; do
		run -78 --separate-stderr chordctl -s "$url" get $name
		[[ -z $output && $stderr == *'is raftd'* ]]
	done
}

# bats test_tags=quick
@test "get returns the exact bytes that put read from the command line or from stdin" {
	start_alone
	chordctl put x value
	[ "$(chordctl get x)" = value ]
	head -c 100000 /dev/urandom >bytes
	chordctl put x <bytes
	chordctl get x | cmp - bytes
	chordctl put x - <bytes
	chordctl get x --json | jq -r .value_base64 | base64 -d | cmp - bytes
	chordctl put x ''
	[ -z "$(chordctl get x)" ]
	chordctl put 'a b/ü?&=%' odd
	[ "$(chordctl get 'a b/ü?&=%')" = odd ]
	exits_with 1 chordctl get nobody
}

# bats test_tags=quick
@test "put --if-version: only one of many writers succeeds" {
	local version
	start_alone
	chordctl put x 1 --if-version none
	exits_with 1 chordctl put x 2 --if-version none
	version=$(chordctl get x --json | jq -r .version)
	chordctl put x 2 --if-version "$version"
	exits_with 1 chordctl put x 3 --if-version "$version"
	exits_with 1 chordctl del x --if-version "$version"
	[ "$(chordctl get x)" = 2 ]
	exits_with 64 chordctl put x 3 --if-version 7
}

@test "del deletes several names, and exits with status 1 only if none existed" {
	start_alone
	for name in a b x/1 x/2; do chordctl put $name v; done
	exits_with 64 chordctl del a b --if-version "$(chordctl get a --json | jq -r .version)"
	exits_with 64 chordctl del a --id "$(chordctl add <<<v)"
	chordctl ls x/ | xargs chordctl del
	[ "$(chordctl ls | paste -sd' ')" = 'a b ready' ]
	chordctl del a missing b gone
	[ "$(chordctl ls)" = ready ]
	exits_with 1 chordctl del a b
}

@test "a key that is written with put --ttl expires" {
	start_alone
	chordctl put x 1 --ttl 200ms
	wait_for 30 exits_with 1 chordctl get x
	chordctl put x 1 --ttl 1h --w 1
	chordctl get x --json | jq -e '.expires > "2026"'
	exits_with 65 chordctl put x 1 --w 2
	exits_with 64 chordctl put x 1 --w 0
}

# bats test_tags=quick
@test "add and cat: a value is stored under its hash, and cat verifies the hash" {
	local id
	start_alone
	id=$(printf hello | chordctl add)
	[ "$id" = "$(printf hello | b2sum -l 256 | cut -d' ' -f1)" ]
	[ "$(chordctl add <(printf hello))" = "$id" ]
	[ "$(chordctl cat "$id")" = hello ]
	chordctl del --id "$id"
	exits_with 1 chordctl cat "$id"
	exits_with 64 chordctl cat 12
	# A fake node replies with a value that does not match the id.
	printf 'HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhullo' >lie
	python3 -c 'import socket, sys
s = socket.socket(); s.bind(("127.0.0.1", 0)); s.listen()
print(s.getsockname()[1], flush=True)
c = s.accept()[0]; c.recv(9999); c.sendall(open("lie", "rb").read())' >lying 3>&- &
	wait_for 30 test -s lying
	run chordctl -s "http://127.0.0.1:$(<lying)" cat "$id"
	[ "$status" -eq 8 ]
	[[ $output == *'hash does not match the id'* ]]
	wait $!
}

# bats test_tags=quick
@test "ls: lists the keys of all nodes in order" {
	start_ring 3
	for i in b/2 a c b/1; do chordctl put "$i" v; done
	chordctl put gone v
	chordctl del gone
	chordctl add <<<v
	[ "$(chordctl ls | xargs)" = 'a b/1 b/2 c' ]
	[ "$(chordctl ls b/ -0 | tr '\0' ' ')" = 'b/1 b/2 ' ]
	[ "$(chordctl ls b/ --json | jq -c '[.name, .size]' | xargs)" = '[b/1,1] [b/2,1]' ]
}

# bats test_tags=quick
@test "trace reports the same owner for a key, whichever node it queries" {
	local owner
	start_ring 3
	owner=$(chordctl trace x | awk '/^owner/ { print $3 }')
	for i in 1 2 3; do
		[ "$(CHORDD_STORE=http://${address[i]} chordctl trace x |
		    awk '/^owner/ { print $3 }')" = "$owner" ]
	done
	[ "$(chordctl trace x --json | jq -r .owner.address)" = "$owner" ]
	chordctl trace --id "$(printf 0%.0s {1..64})" | grep ^owner
	[ "$(chordctl ring | wc -l)" -eq 4 ]
	[ "$(chordctl ring | awk 'NR > 1 { n += $3 } END { printf "%.0f", n }')" -eq 100 ]
	[ "$(chordctl ring -o json | jq -s 'map(select(.member)) | length')" -eq 3 ]
	[ "$(chordctl ring --json | jq -s 'map(select(.member)) | length')" -eq 3 ]
	jq -n '{name: "i1", value: "1"}, {name: "i2", value: "}"}' | chordctl import
	[ "$(chordctl get i2)" = '}' ]
	[ "$(chordctl ring -o dot | grep -c -- '->')" -eq 3 ]
	exits_with 64 chordctl ring -o xml
}

# bats test_tags=quick
@test "check: reports problems, and waits for the ring to become healthy" {
	start_ring 3
	chordctl put x 1
	[ "$(chordctl check -w 30s)" = '3 nodes, 1 record, 3 copies of each' ]
	[ -z "$(chordctl check -q -w 30s)" ]
	kill_nodes 2
	run chordctl check
	[ "$status" -eq 1 ]
	check_prints() { chordctl check | grep -qx "$1"; }
	wait_for 60 check_prints 'too few nodes for 3 copies: the ring has 2'
	start_node 4
	use_all
	chordctl check -w 60s
}

@test "chordctl reports an unreachable ring, and a ring that is too small" {
	exits_with 69 chordctl -s http://127.0.0.1:1 get x
	exits_with 78 chordctl -s redis://x get x
	start_node 1
	use_all
	run --separate-stderr chordctl put x 1 --timeout 5s
	[ "$status" -eq 76 ]
	[[ $stderr == *'too few nodes confirmed the write'* ]]
	run --separate-stderr chordctl get x --timeout 5s
	[ "$status" -eq 75 ]
}

@test "chordctl rejects invalid usage" {
	assert_usage_errors chordctl <<'EOF'
put
put a b c
get
cat
del
del x --id y
trace
check x
leave
leave host
add a b
EOF
}

@test "output to a full disk exits with status 74" {
	start_alone
	run bash -c 'chordctl get ready >/dev/full'
	[ "$status" -eq 74 ]
	run bash -c 'chordctl ring >/dev/full'
	[ "$status" -eq 74 ]
}

# bats test_tags=quick
@test "export and import round-trip keys, binary values and expiry times" {
	local i id url
	start_ring 3
	for i in {1..30}; do chordctl put "k/$i" "v$i"; done
	head -c 300000 /dev/urandom >bytes
	chordctl put 'a "b" ü' <bytes
	chordctl put empty ''
	chordctl put soon 1 --ttl 1h
	id=$(chordctl add - <bytes)
	chordctl export >all
	[ "$(wc -l <all)" -eq 34 ]
	[ "$(jq -r 'select(.name == "k/7") | .value' all)" = v7 ]

	# Import the records into another ring.
	start_node 4 --dev --listen 127.0.0.4:0
	url=http://${address[4]}
	export CHORDD_STORE=$url
	wait_for 60 chordctl put ready 1
	chordctl del ready
	chordctl import all
	cmp <(chordctl export | jq -c 'del(.expires)' | sort) <(jq -c 'del(.expires)' all | sort)
	chordctl get soon --json | jq -e .expires
	chordctl cat "$id" | cmp - bytes
	{ echo; sed 1q all; echo '{"name":1}'; } >wrong
	run chordctl import <wrong
	[[ $status -eq 65 && $output == *"line 3: "*"1 earlier record was imported" ]]
	run chordctl import <<<'{"value":"v"}'
	[[ $status -eq 65 && $output == *"neither a name nor a valid id"* ]]
	run chordctl import <<<"{\"id\":\"$id\",\"value\":\"v\"}"
	[[ $status -eq 65 && $output == *"id does not match the hash of the value"* ]]
}

@test "check -w waits for a node that has not started yet" {
	local checked
	export CHORDD_STORE=unix:$PWD/node
	exits_with 69 chordctl check
	chordctl check -w 60s 3>&- &
	checked=$!
	start_node 1 --dev --listen "unix:$PWD/node" --listen 127.0.0.1:0 3>&-
	exits_with 0 wait "$checked"
	run chordctl check --nodes 2
	[[ $status -eq 1 && $output == "the ring has 1 node, expected at least 2" ]]
}

@test "check does not report differing replicas while writes are in progress" {
	local writer failures=0
	start_ring 3
	until [ -e stop ]; do
		curl -sZ --parallel-max 8 -X PUT -d v "http://${address[1]}/v1/kv/k[1-300]" \
		    "http://${address[1]}/v1/kv/hot?ttl=[1001-1300]s"
	done &>/dev/null 3>&- &
	writer=$!
	wait_for 60 chordctl get hot
	for _ in {1..30}; do [[ $(chordctl check) != *differ* ]] || failures=$((failures + 1)); done
	touch stop
	wait "$writer"
	[ "$failures" -eq 0 ]
}
