# Blocking queries of raftd: which changes wake them, and which do not.
bats_require_minimum_version 1.5.0

load lib/raftd

setup() {
	raftd_setup
	waiters=()
	start_raftd
}

teardown() {
	local pid
	for pid in "${waiters[@]}"; do
		stop "$pid"
	done
	raftd_teardown
}

put() { [ "$(answer PUT "/v1/kv/$1" 200 --data-raw "$2")" = true ]; }

# index_of PATH [STATUS]: prints the X-Consul-Index of the reply.
index_of() {
	answer GET "$1" "${2-200}" >/dev/null
	header X-Consul-Index
}

# watch NAME PATH: sends a request in the background.  The reply goes to NAME.body and NAME.head.
watch() {
	curl -sS --max-time 120 -D "$1.head" -o "$1.body" -w '%{http_code}' "$url$2" \
	    >"$1.status" 3>&- &
	waiters+=("$!")
}

# waiting N: succeeds if exactly N queries are blocked.
waiting() { curl -s "$url/metrics" | grep -q "^raftd_waiting_watches $1\$"; }
wait_until_waiting() { wait_for 60 waiting "$1"; }

# told NAME STATUS: waits for the reply, checks its status and prints its body.  A subshell cannot
# wait for curl, so it waits for the status, which curl writes last.
told() {
	wait_for 60 test -s "$1.status"
	[ "$(<"$1.status")" = "$2" ]
	[ ! -e "$1.body" ] || cat "$1.body"
}

@test "without an index, or with index 0, the reply comes at once" {
	put k v
	answer GET '/v1/kv/k?wait=10m' 200
	answer GET '/v1/kv/k?index=0&wait=10m' 200
	answer GET '/v1/kv/k?index=&wait=10m' 200
	answer GET "/v1/kv/k?index=$(($(index_of /v1/kv/k) - 1))&wait=10m" 200
	answer GET '/v1/kv/none?wait=10m' 404
}

# bats test_tags=quick
@test "a change of the key wakes a blocking query, and a change of another key does not" {
	put k 1
	put k/below 1
	index=$(index_of /v1/kv/k)
	watch w "/v1/kv/k?index=$index"
	wait_until_waiting 1
	put other x
	put k/below 2
	put k0 x
	answer DELETE /v1/kv/k/below 200
	answer PUT /v1/session/create 200
	# These writes are complete, so a query that they had woken would no longer be waiting.
	waiting 1
	put k 2
	[ "$(told w 200 | jq -r '.[0].Value' | base64 -d)" = 2 ]
	[ "$(sed -n 's/^X-Consul-Index: *//Ip' w.head | tr -d '\r')" = "$(index_of /v1/kv/k)" ]
	wait_until_waiting 0
}

@test "a write that changes nothing wakes no blocking query" {
	put k 1
	watch w "/v1/kv/k?index=$(index_of /v1/kv/k)"
	wait_until_waiting 1
	put k 1
	answer PUT '/v1/kv/k?cas=0' 200 -d 2
	answer DELETE '/v1/kv/k?cas=1' 200
	waiting 1
	answer PUT '/v1/kv/k?flags=1' 200 -d 1
	[ "$(told w 200 | jq '.[0].Flags')" = 1 ]
}

@test "acquiring a lock, releasing it and ending its session each wake a blocking query" {
	put k 1
	sid=$(answer PUT /v1/session/create 200 -d '{"LockDelay":"0s"}' | jq -r .ID)
	watch w "/v1/kv/k?index=$(index_of /v1/kv/k)"
	wait_until_waiting 1
	answer PUT "/v1/kv/k?acquire=$sid" 200 -d 1
	[ "$(told w 200 | jq -r '.[0].Session')" = "$sid" ]
	watch w "/v1/kv/k?consistent&index=$(index_of /v1/kv/k)"
	wait_until_waiting 1
	answer PUT "/v1/session/destroy/$sid" 200
	[ "$(told w 200 | jq -r '.[0].Session')" = null ]
}

# bats test_tags=quick
@test "a deletion wakes a blocking query, with 404 and a greater index" {
	put k 1
	index=$(index_of /v1/kv/k)
	watch w "/v1/kv/k?index=$index"
	wait_until_waiting 1
	answer DELETE /v1/kv/k 200
	[ -z "$(told w 404)" ]
	[ "$(sed -n 's/^X-Consul-Index: *//Ip' w.head | tr -d '\r')" -gt "$index" ]
}

@test "a blocking query on an absent key keeps waiting through writes to other keys" {
	put other 1
	index=$(index_of /v1/kv/k 404)
	watch w "/v1/kv/k?index=$index"
	wait_until_waiting 1
	put other 2
	waiting 1
	# The query also waits if the other write came before it.
	put other 3
	watch w2 "/v1/kv/k?index=$index"
	wait_until_waiting 2
	put k v
	[ "$(told w2 200 | jq -r '.[0].Key')" = k ]
	[ "$(told w 200 | jq -r '.[0].Key')" = k ]
}

@test "a blocking query on a prefix wakes only for writes and deletions under it" {
	put a/1 x
	put b x
	index=$(index_of '/v1/kv/a/?recurse')
	watch w "/v1/kv/a/?recurse&index=$index"
	wait_until_waiting 1
	put b y
	put a y
	put a0 y
	waiting 1
	put a/2 x
	[ "$(told w 200 | jq -r '.[].Key' | paste -sd ' ')" = 'a/1 a/2' ]

	watch w "/v1/kv/a/?keys&index=$(index_of '/v1/kv/a/?keys')"
	wait_until_waiting 1
	answer DELETE /v1/kv/a/1 200
	[ "$(told w 200)" = '["a/2"]' ]

	watch w "/v1/kv/?keys&separator=/&index=$(index_of '/v1/kv/?keys')"
	wait_until_waiting 1
	put z x
	[ "$(told w 200)" = '["a","a/","a0","b","z"]' ]
}

@test "a blocking query on a prefix returns 404 when its last key is deleted" {
	put a/1 x
	watch w "/v1/kv/a/?recurse&index=$(index_of '/v1/kv/a/?recurse')"
	wait_until_waiting 1
	answer DELETE '/v1/kv/a?recurse' 200
	[ -z "$(told w 404)" ]
}

@test "a blocking query that times out returns the current value with the same index" {
	put k v
	index=$(index_of /v1/kv/k)
	for mode in '' '&stale' '&consistent'; do
		for wait in 10ms 0.01s 10000us 1ns; do
			[ "$(index_of "/v1/kv/k?index=$index&wait=$wait$mode")" = "$index" ]
		done
	done
	[ "$(index_of "/v1/kv/none?index=$index&wait=10ms" 404)" = "$index" ]
	[ "$(answer GET "/v1/kv/k?raw&index=$index&wait=10ms" 200)" = v ]
}

@test "a blocking query with a future index waits, even with the largest index" {
	put k v
	index=$(index_of /v1/kv/k)
	[ "$(index_of "/v1/kv/k?index=18446744073709551615&wait=10ms")" = "$index" ]
	watch w "/v1/kv/k?index=$((index + 1))&wait=1m"
	wait_until_waiting 1
	put k w # The key's index only equals the requested index, so the query still waits.
	waiting 1
	put k x
	[ "$(told w 200 | jq -r '.[0].Value' | base64 -d)" = x ]
}

@test "a blocking query with wait=0s or a very long wait blocks until the key changes" {
	put k v
	for wait in 0s 0 11m 1000h; do
		watch w "/v1/kv/k?index=$(index_of /v1/kv/k)&wait=$wait"
		wait_until_waiting 1
		put k "$wait"
		[ "$(told w 200 | jq -r '.[0].Value' | base64 -d)" = "$wait" ]
	done
}

@test "an invalid wait or index returns 400" {
	for wait in 10 x 1d -1s 1s2 %zz; do
		[ "$(answer GET "/v1/kv/k?index=1&wait=$wait" 400)" = 'Invalid wait time' ]
	done
	for index in x -1 1.5 18446744073709551616; do
		[ "$(answer GET "/v1/kv/k?index=$index" 400)" = 'Invalid index' ]
	done
}

@test "the blocking query of a client that disconnects is dropped" {
	put k v
	index=$(index_of /v1/kv/k)
	for mode in '' '&stale' '&consistent' '&recurse'; do
		watch w "/v1/kv/k?index=$index&wait=10m$mode"
	done
	wait_until_waiting 4
	for pid in "${waiters[@]}"; do
		stop "$pid"
	done
	wait_until_waiting 0
	put k w
	[ "$(answer GET '/v1/kv/k?raw' 200)" = w ]
}

@test "a hundred blocking queries on one key each get one reply" {
	put k v
	index=$(index_of /v1/kv/k)
	curl -sS --no-progress-meter --max-time 120 \
	    --parallel --parallel-immediate --parallel-max 100 \
	    "$url/v1/kv/k?raw&index=$index&wait=10m&n=[1-100]" >all 3>&- &
	waiters+=("$!")
	wait_until_waiting 100
	put other x
	waiting 100
	answer PUT /v1/kv/k 200 -d 'told '
	wait "${waiters[0]}"
	[ "$(tr ' ' '\n' <all | grep -c '^told$')" = 100 ]
	waiting 0
}

@test "a large deletion wakes blocking queries at once on an otherwise idle node" {
	# With this many keys, the indexes are updated by deferred work after the deletion.
	seq -f '{"key":"k/%g","value":"v"}' 1300 >lines
	raftctl import lines
	watch w "/v1/kv/k/?keys&index=$(index_of '/v1/kv/k/?keys')"
	wait_until_waiting 1
	# Keep the connection open, because closing it would wake the event loop.
	exec {client}<>"/dev/tcp/127.0.0.1/${url##*:}"
	printf 'DELETE /v1/kv/k/?recurse HTTP/1.1\r\nHost: localhost\r\n\r\n' >&"$client"
	wait_for 5 test -s w.status
	[ "$(<w.status)" = 404 ]
	exec {client}>&-
}

@test "/v1/changes returns all keys at once if the since index is from another store" {
	put k v
	for stale in '' '&stale'; do
		answer GET "/v1/changes/?since=4000000000000000000&wait=9m$stale" 200 |
		    jq -e 'length == 1'
		[ "$(header X-Raftd-Missed)" = all ]
	done
	answer GET "/v1/changes/?since=$(header X-Consul-Index)" 200 | jq -e 'length == 0'
	[ -z "$(header X-Raftd-Missed)" ]
}
