# The replies of raftd at /v1/kv, whose texts and headers match Consul's exactly.
bats_require_minimum_version 1.5.0

load lib/raftd

setup() {
	raftd_setup
	start_raftd
}

teardown() {
	raftd_teardown
}

# put KEY VALUE: writes a key.  Both arguments go into the request unchanged.
put() { [ "$(answer PUT "/v1/kv/$1" 200 --data-raw "$2")" = true ]; }

# raw KEY: prints the key's value.
raw() { answer GET "/v1/kv/$1?raw" 200; }

# modified KEY, locked KEY: print the key's ModifyIndex and LockIndex.
modified() { answer GET "/v1/kv/$1" 200 | jq '.[0].ModifyIndex'; }
locked() { answer GET "/v1/kv/$1" 200 | jq '.[0].LockIndex'; }

# names PATH: prints the keys of the entries that PATH returns.
names() { answer GET "$1" 200 | jq -r '.[].Key' | paste -sd ' '; }

# holder KEY: prints the session that holds the key, or null.
holder() { answer GET "/v1/kv/$1" 200 | jq -r '.[0].Session'; }

# session [LOCK-DELAY]: creates a session and prints its id.
session() {
	answer PUT /v1/session/create 200 -d "{\"LockDelay\":\"${1-0s}\"}" | jq -r .ID
}

# says STATUS TEXT METHOD PATH [CURL-ARGUMENT...]: checks that the reply is exactly this text.
says() {
	local status=$1 text=$2 method=$3 path=$4
	shift 4
	answer "$method" "$path" "$status" "$@" >/dev/null
	printf '%s' "$text" | cmp - body
	[ "$(header Content-Type)" = 'text/plain; charset=utf-8' ]
}

# --- GET ---

# bats test_tags=quick
@test "GET of a key returns a list of one entry, with the read headers" {
	put zip test
	index=$(modified zip)
	put later x # the index is the key's own, not that of the store
	answer GET /v1/kv/zip 200
	text='[{"LockIndex":0,"Key":"zip","Flags":0,"Value":"dGVzdA==",'
	text+='"CreateIndex":@,"ModifyIndex":@}]'
	printf %s "${text//@/$index}" | cmp - body
	[ "$(header Content-Type)" = application/json ]
	[ "$(header X-Consul-Index)" = "$index" ]
	[ "$(header X-Consul-KnownLeader)" = true ]
	[ "$(header X-Consul-LastContact)" = 0 ]
	[ "$(header X-Consul-Effective-Consistency)" = leader ]
}

# bats test_tags=quick
@test "GET of an absent key returns 404 with the read headers and no body" {
	put other x
	run -0 answer GET /v1/kv/zip 404
	[ -z "$output" ]
	[ "$(header Content-Length)" = 0 ]
	[ "$(header X-Consul-Index)" = "$(modified other)" ]
	answer GET /v1/kv/zip 404
	[ "$(header X-Consul-KnownLeader)" = true ]
	[ "$(header X-Consul-LastContact)" = 0 ]
	[ "$(header X-Consul-Effective-Consistency)" = leader ]
}

@test "the index of an empty store is not 0" {
	answer GET /v1/kv/zip 404
	[ "$(header X-Consul-Index)" -ge 1 ]
	answer GET '/v1/kv/?keys' 200
	[ "$(header X-Consul-Index)" -ge 1 ]
}

@test "a request without a key returns 400" {
	says 400 'Missing key name' GET /v1/kv/
	says 400 'Missing key name' GET /v1/kv
	says 400 'Missing key name' GET '/v1/kv/?raw'
	says 400 'Missing key name' PUT /v1/kv/ -d x
	says 400 'Missing key name' DELETE /v1/kv/
}

# bats test_tags=quick
@test "?raw returns the bare value, in a form that a browser will not execute" {
	head -c 1000 /dev/urandom >value
	answer PUT /v1/kv/bin 200 --data-binary @value
	answer GET '/v1/kv/bin?raw' 200 >/dev/null
	cmp value body
	[ "$(header Content-Type)" = text/plain ]
	[ "$(header X-Content-Type-Options)" = nosniff ]
	[ "$(header Content-Security-Policy)" = sandbox ]
	[ "$(header Content-Length)" = 1000 ]
	[ "$(header X-Consul-Index)" = "$(modified bin)" ]
	answer GET '/v1/kv/none?raw' 404
	# ?raw is ignored together with ?recurse.
	[ "$(answer GET '/v1/kv/bin?raw&recurse' 200 | jq -r '.[0].Key')" = bin ]
}

@test "an empty value is null in JSON, and an empty body with ?raw" {
	answer PUT /v1/kv/empty 200
	[ "$(answer GET /v1/kv/empty 200 | jq -c '.[0].Value')" = null ]
	answer GET '/v1/kv/empty?raw' 200
	[ "$(header Content-Length)" = 0 ]
}

# bats test_tags=quick
@test "?recurse returns every key with the prefix, in byte order" {
	for k in b a/2 a/1 a a/1/x ab; do put "$k" "$k"; done
	[ "$(names '/v1/kv/a?recurse')" = 'a a/1 a/1/x a/2 ab' ]
	[ "$(names '/v1/kv/a/?recurse')" = 'a/1 a/1/x a/2' ]
	[ "$(answer GET '/v1/kv/?recurse' 200 | jq length)" = 6 ]
	[ "$(answer GET '/v1/kv/?recurse' 200 | jq -r '.[1].Value' | base64 -d)" = a/1 ]
	for flag in recurse recurse= recurse=1 recurse=false '&recurse' 'x&&recurse&'; do
		[ "$(answer GET "/v1/kv/a/?$flag" 200 | jq length)" = 3 ]
	done
	run -0 answer GET '/v1/kv/none?recurse' 404
	[ -z "$output" ]
	answer DELETE '/v1/kv/?recurse' 200
	answer GET '/v1/kv/?recurse' 404
}

@test "?keys returns key names, truncated after the first separator that follows the prefix" {
	for k in a a/b a/b/c a/d/e a/d/f b/x; do put "$k" x; done
	[ "$(answer GET '/v1/kv/?keys' 200)" = '["a","a/b","a/b/c","a/d/e","a/d/f","b/x"]' ]
	[ "$(answer GET '/v1/kv/?keys=True' 200 | jq length)" = 6 ]
	[ "$(answer GET '/v1/kv/?keys&separator=/' 200)" = '["a","a/","b/"]' ]
	[ "$(answer GET '/v1/kv/a/?keys=true&separator=%2F' 200)" = '["a/b","a/b/","a/d/"]' ]
	[ "$(answer GET '/v1/kv/a/?keys&separator=' 200)" = '["a/b","a/b/c","a/d/e","a/d/f"]' ]
	[ "$(answer GET '/v1/kv/a/?keys&recurse&raw&separator=d/' 200)" = '["a/b","a/b/c","a/d/"]' ]
	run -0 answer GET '/v1/kv/none?keys' 404
	[ -z "$output" ]
	answer DELETE '/v1/kv/?recurse' 200
	[ "$(answer GET '/v1/kv/?keys' 200)" = '[]' ]
}

@test "the index of a prefix is the last write or deletion under it" {
	put a/1 x
	put a/2 x
	put b x
	answer GET '/v1/kv/a/?recurse' 200
	before=$(header X-Consul-Index)
	[ "$before" = "$(modified a/2)" ]
	answer DELETE /v1/kv/a/1 200
	answer GET '/v1/kv/a/?recurse' 200
	[ "$(header X-Consul-Index)" -gt "$before" ]
	answer GET '/v1/kv/a/?keys' 200
	deleted=$(header X-Consul-Index)
	[ "$deleted" -gt "$(modified b)" ]
	# Another prefix is unaffected.  The empty prefix has the index of the latest write.
	answer GET '/v1/kv/b?recurse' 200
	[ "$(header X-Consul-Index)" = "$(modified b)" ]
	answer GET '/v1/kv/?recurse' 200
	[ "$(header X-Consul-Index)" = "$deleted" ]
	# The index does not decrease when the last key is deleted.
	answer DELETE /v1/kv/a/2 200
	answer GET '/v1/kv/a/?recurse' 404
	[ "$(header X-Consul-Index)" -gt "$deleted" ]
	answer GET '/v1/kv/none/?recurse' 404
	[ "$(header X-Consul-Index)" -gt "$deleted" ]
}

@test "?pretty indents by four spaces and ends with a newline" {
	put zip test
	index=$(modified zip)
	answer GET '/v1/kv/zip?pretty' 200 >/dev/null
	cmp body - <<-END
	[
	    {
	        "LockIndex": 0,
	        "Key": "zip",
	        "Flags": 0,
	        "Value": "dGVzdA==",
	        "CreateIndex": $index,
	        "ModifyIndex": $index
	    }
	]
	END
	answer PUT '/v1/kv/zip?pretty' 200 -d x >/dev/null
	printf 'true\n' | cmp - body
}

@test "the reply reports the requested consistency mode, and invalid modes return 400" {
	put k v
	for mode in leader= consistent stale max_stale=10s; do
		answer GET "/v1/kv/k?$mode" 200
		want=${mode%%=*}
		[ "$(header X-Consul-Effective-Consistency)" = "${want/max_/}" ]
		[ "$(header X-Consul-LastContact)" = 0 ]
		[ "$(header X-Consul-KnownLeader)" = true ]
	done
	says 400 'Cannot specify ?stale with ?consistent, conflicting semantics.' \
	    GET '/v1/kv/k?stale&consistent'
	says 400 'Invalid max_stale value "x"' GET '/v1/kv/k?max_stale=x'
}

@test "HEAD returns the same status, length and index headers as GET" {
	put k 12345
	http GET /v1/kv/k >/dev/null
	length=$(header Content-Length)
	http HEAD /v1/kv/k -I >/dev/null
	[ "$(<status)" = 200 ]
	[ "$(header Content-Length)" = "$length" ]
	[ "$(header X-Consul-Index)" = "$(modified k)" ]
	http HEAD /v1/kv/none -I >/dev/null
	[ "$(<status)" = 404 ]
	[ -n "$(header X-Consul-Index)" ]
}

# --- PUT ---

@test "PUT creates a key, and a later PUT updates it and replaces its 64-bit flags" {
	answer PUT '/v1/kv/k?flags=18446744073709551615' 200 -d a
	created=$(modified k)
	[[ $(answer GET /v1/kv/k 200) == *'"Flags":18446744073709551615,'* ]]
	answer PUT '/v1/kv/k?flags=3304740253564472344' 200 -d b
	[[ $(answer GET /v1/kv/k 200) == *'"Flags":3304740253564472344,'* ]]
	[ "$(answer GET /v1/kv/k 200 | jq '.[0].CreateIndex')" = "$created" ]
	[ "$(modified k)" -gt "$created" ]
	put k c
	[ "$(answer GET /v1/kv/k 200 | jq '.[0].Flags')" = 0 ]
}

@test "a write that changes nothing keeps the index" {
	answer PUT '/v1/kv/k?flags=7' 200 -d a
	index=$(modified k)
	[ "$(answer PUT '/v1/kv/k?flags=7' 200 -d a)" = true ]
	[ "$(modified k)" = "$index" ]
	[ "$(answer PUT "/v1/kv/k?flags=7&cas=$index" 200 -d a)" = true ]
	[ "$(modified k)" = "$index" ]
	answer PUT '/v1/kv/k?flags=8' 200 -d a
	[ "$(modified k)" -gt "$index" ]
}

@test "cas=0 requires an absent key, and cas=N requires that modify index" {
	[ "$(answer PUT '/v1/kv/k?cas=5' 200 -d a)" = false ]
	answer GET /v1/kv/k 404
	[ "$(answer PUT '/v1/kv/k?cas=0' 200 -d a)" = true ]
	[ "$(answer PUT '/v1/kv/k?cas=0' 200 -d b)" = false ]
	index=$(modified k)
	[ "$(answer PUT "/v1/kv/k?cas=$((index + 1))" 200 -d b)" = false ]
	[ "$(raw k)" = a ]
	[ "$(answer PUT "/v1/kv/k?cas=$index&flags=3" 200 -d b)" = true ]
	[ "$(raw k)" = b ]
	[ "$(answer PUT "/v1/kv/k?cas=$index" 200 -d c)" = false ]
	[ "$(raw k)" = b ]
}

@test "non-numeric flags and cas return 500 with Go's error message" {
	says 500 'strconv.ParseUint: parsing "x": invalid syntax' PUT '/v1/kv/k?flags=x'
	says 500 'strconv.ParseUint: parsing "": invalid syntax' PUT '/v1/kv/k?cas'
	says 500 'strconv.ParseUint: parsing "-1": invalid syntax' PUT '/v1/kv/k?cas=-1'
	says 500 'strconv.ParseUint: parsing "18446744073709551616": value out of range' \
	    PUT '/v1/kv/k?flags=18446744073709551616'
	says 500 'strconv.ParseUint: parsing "a\"b": invalid syntax' DELETE '/v1/kv/k?cas=a%22b'
	answer GET /v1/kv/k 404
}

@test "combining two of cas, acquire and release returns 400" {
	says 400 $'Conflicting flags: acquire=b&cas=1\n' PUT '/v1/kv/k?cas=1&acquire=b'
	says 400 $'Conflicting flags: acquire=&flags=2&release=\n' \
	    PUT '/v1/kv/k?release&flags=2&acquire'
	says 400 $'Conflicting flags: cas=0&recurse=\n' DELETE '/v1/kv/k?recurse&cas=0'
}

@test "acquire: only the holder may acquire again, and each acquire gets a fencing token" {
	a=$(session)
	b=$(session)
	[ "$(answer PUT "/v1/kv/k?acquire=$a" 200 -d 1)" = true ]
	fence=$(header X-Raftd-Fence)
	[ "$fence" -gt "$(modified k)" ]
	[ "$(holder k)" = "$a" ]
	[ "$(answer GET /v1/kv/k 200 | jq '.[0].Fence')" = "$fence" ]
	[ "$(locked k)" = 1 ]

	[ "$(answer PUT "/v1/kv/k?acquire=$b" 200 -d 2)" = false ]
	[ -z "$(header X-Raftd-Fence)" ]
	[ "$(raw k)" = 1 ]

	# A second acquire by the same session updates the value, but is not a new lock.
	[ "$(answer PUT "/v1/kv/k?acquire=$a&flags=9" 200 -d 3)" = true ]
	[ "$(header X-Raftd-Fence)" = "$fence" ]
	[ "$(locked k)" = 1 ]
	[ "$(raw k)" = 3 ]

	# Session ids are case-insensitive.
	[ "$(answer PUT "/v1/kv/k?release=${a^^}" 200 -d 4)" = true ]
	[ "$(answer PUT "/v1/kv/k?acquire=$b" 200 -d 5)" = true ]
	[ "$(header X-Raftd-Fence)" -gt "$fence" ]
	[ "$(locked k)" = 2 ]
}

@test "the fencing token increases, even after the key was deleted" {
	a=$(session)
	answer PUT "/v1/kv/k?acquire=$a" 200
	fence=$(header X-Raftd-Fence)
	answer DELETE /v1/kv/k 200
	answer PUT "/v1/kv/k?acquire=$a" 200
	[ "$(header X-Raftd-Fence)" -gt "$fence" ]
	[ "$(locked k)" = 1 ]
}

@test "acquire with a missing or unknown session returns 500" {
	says 500 'missing session' PUT '/v1/kv/k?acquire'
	says 500 'missing session' PUT '/v1/kv/k?acquire=' -d x
	says 500 'invalid session "bad"' PUT '/v1/kv/k?acquire=bad'
	says 500 'invalid session "9e2a5a4c-0d3b-4d4c-8a4e-0a1f5e0b7c11"' \
	    PUT '/v1/kv/k?acquire=9e2a5a4c-0d3b-4d4c-8a4e-0a1f5e0b7c11'
	says 500 'invalid session "00000000-0000-0000-0000-000000000000"' \
	    PUT '/v1/kv/k?acquire=00000000-0000-0000-0000-000000000000'
	says 500 'missing session' PUT '/v1/kv/k?release'
	# A release with an unknown session returns false.
	[ "$(answer PUT '/v1/kv/k?release=foo' 200)" = false ]
	[ "$(answer PUT '/v1/kv/k?release=00000000-0000-0000-0000-000000000000' 200)" = false ]
	answer GET /v1/kv/k 404
}

@test "release: only the holder may release, and the request's value and flags are stored" {
	a=$(session)
	b=$(session)
	[ "$(answer PUT "/v1/kv/k?release=$a" 200)" = false ]
	answer GET /v1/kv/k 404
	answer PUT "/v1/kv/k?acquire=$a&flags=5" 200 -d 1
	[ "$(answer PUT "/v1/kv/k?release=$b" 200 -d 2)" = false ]
	[ "$(holder k)" = "$a" ]
	[ "$(answer PUT "/v1/kv/k?release=$a" 200)" = true ]
	[ "$(holder k)" = null ]
	[ "$(locked k)" = 1 ]
	[ "$(answer GET /v1/kv/k 200 | jq -c '.[0] | [.Value, .Flags]')" = '[null,0]' ]
	[ "$(answer PUT "/v1/kv/k?release=$a" 200 -d 3)" = false ]
}

@test "locks are advisory: a plain write works on a locked key and leaves its lock" {
	a=$(session)
	answer PUT "/v1/kv/k?acquire=$a" 200 -d 1
	put k 2
	[ "$(raw k)" = 2 ]
	[ "$(holder k)" = "$a" ]
	[ "$(locked k)" = 1 ]
	[ "$(answer PUT "/v1/kv/k?cas=$(modified k)" 200 -d 3)" = true ]
	[ "$(locked k)" = 1 ]
	[ "$(holder k)" = "$a" ]
	[ "$(answer DELETE /v1/kv/k 200)" = true ]
	answer GET /v1/kv/k 404
}

@test "when its session ends a key is unlocked, but cannot be acquired during the lock-delay" {
	a=$(session 0s)
	b=$(session 15s)
	answer PUT "/v1/kv/now?acquire=$a" 200 -d 1
	answer PUT "/v1/kv/later?acquire=$b" 200 -d 1
	answer PUT "/v1/session/destroy/$a" 200
	answer PUT "/v1/session/destroy/$b" 200
	[ "$(holder now)" = null ]
	[ "$(holder later)" = null ]
	c=$(session)
	[ "$(answer PUT "/v1/kv/now?acquire=$c" 200 -d 2)" = true ]
	[ "$(answer PUT "/v1/kv/later?acquire=$c" 200 -d 2)" = false ]
	put later 3
	[ "$(raw later)" = 3 ]
}

@test "a value of 512 KiB is accepted, and one more byte returns 413" {
	head -c 524288 /dev/urandom >value
	[ "$(answer PUT /v1/kv/k 200 --data-binary @value)" = true ]
	answer GET '/v1/kv/k?raw' 200 >/dev/null
	cmp value body
	answer GET /v1/kv/k 200 | jq -r '.[0].Value' | base64 -d | cmp - value
	printf x >>value
	says 413 'Request body(524289 bytes) too large, max size: 524288 bytes. See raftd(8).' \
	    PUT /v1/kv/big --data-binary @value
	answer GET /v1/kv/big 404
	head -c 5000000 /dev/zero >value
	http PUT /v1/kv/big --data-binary @value >/dev/null || :
	[ "$(<status)" = 413 ]
	answer GET /v1/kv/big 404
}

@test "a body may be chunked, sent after 100 Continue, or absent" {
	head -c 100000 /dev/urandom >value
	answer PUT /v1/kv/chunked 200 -H 'Transfer-Encoding: chunked' --data-binary @value
	answer GET '/v1/kv/chunked?raw' 200 >/dev/null
	cmp value body
	answer PUT /v1/kv/asked 200 -H 'Expect: 100-continue' --data-binary @value
	answer GET '/v1/kv/asked?raw' 200 >/dev/null
	cmp value body
	[ "$(answer PUT /v1/kv/none 200)" = true ]
	[ "$(answer PUT /v1/kv/zero 200 -H 'Content-Length: 0')" = true ]
	[ "$(answer GET '/v1/kv/none?raw' 200)" = "" ]
}

@test "a write with an Idempotency-Key is done once" {
	[ "$(answer PUT '/v1/kv/k?cas=0' 200 -d a -H 'Idempotency-Key: one')" = true ]
	[ "$(answer PUT '/v1/kv/k?cas=0' 200 -d a -H 'Idempotency-Key: one')" = true ]
	[ "$(answer PUT '/v1/kv/k?cas=0' 200 -d a -H 'Idempotency-Key: two')" = false ]
	[ "$(answer PUT '/v1/kv/k?cas=0' 200 -d a)" = false ]
	put k b
	answer PUT '/v1/kv/k?cas=0' 200 -d a -H 'Idempotency-Key: one'
	[ "$(raw k)" = b ]
	says 422 'this Idempotency-Key was used for another request' \
	    PUT /v1/kv/k -d c -H 'Idempotency-Key: one'
	[ "$(raw k)" = b ]
	a=$(session)
	answer PUT "/v1/kv/l?acquire=$a" 200 -H 'Idempotency-Key: lock'
	fence=$(header X-Raftd-Fence)
	answer PUT "/v1/kv/l?acquire=$a" 200 -H 'Idempotency-Key: lock'
	[ "$(header X-Raftd-Fence)" = "$fence" ]
}

# --- DELETE ---

@test "DELETE returns true, even for an absent key" {
	put k v
	[ "$(answer DELETE /v1/kv/k 200)" = true ]
	answer GET /v1/kv/k 404
	[ "$(answer DELETE /v1/kv/k 200)" = true ]
	for k in a a/1 a/2 ab b; do put "$k" x; done
	[ "$(answer DELETE '/v1/kv/a/?recurse' 200)" = true ]
	[ "$(answer GET '/v1/kv/?keys' 200)" = '["a","ab","b"]' ]
	[ "$(answer DELETE '/v1/kv/none?recurse' 200)" = true ]
	[ "$(answer DELETE '/v1/kv/?recurse=1' 200)" = true ]
	[ "$(answer GET '/v1/kv/?keys' 200)" = '[]' ]
}

@test "DELETE with cas requires that index, and succeeds for an absent key" {
	[ "$(answer DELETE '/v1/kv/k?cas=5' 200)" = true ]
	put k v
	[ "$(answer DELETE '/v1/kv/k?cas=0' 200)" = false ]
	[ "$(answer DELETE "/v1/kv/k?cas=$(($(modified k) + 1))" 200)" = false ]
	[ "$(raw k)" = v ]
	[ "$(answer DELETE "/v1/kv/k?cas=$(modified k)" 200)" = true ]
	answer GET /v1/kv/k 404
}

# --- methods and paths ---

@test "an unsupported method returns 405, and OPTIONS lists the supported methods" {
	says 405 'method PATCH not allowed' PATCH /v1/kv/k
	[ "$(header Allow)" = OPTIONS,HEAD,GET,PUT,DELETE ]
	says 405 'method POST not allowed' POST /v1/kv/k -d x
	run -0 answer OPTIONS /v1/kv/k 200
	[ -z "$output" ]
	[ "$(header Allow)" = OPTIONS,HEAD,GET,PUT,DELETE ]
}

@test "the root path identifies the server, and an unknown path returns 404 with a reason" {
	says 200 'Consul Agent' GET /
	says 405 'method PUT not allowed' PUT / -d x
	for path in /v1 /v1/ /v1/nope /v1/kvs/a /v2/kv/a /nope /v1/KV/a //v1/kv/a; do
		run -0 answer GET "$path" 404
		[[ $output == *"raftd-api(7)"*"see raftd(8)" ]]
	done
}

@test "?dc accepts dc1 or an empty name, and returns 500 for any other datacenter" {
	put k v
	answer GET '/v1/kv/k?dc=dc1' 200
	answer GET '/v1/kv/k?dc=' 200
	says 500 'No path to datacenter' GET '/v1/kv/k?dc=mars'
	says 500 'No path to datacenter' PUT '/v1/kv/k?dc=mars' -d x
	[ "$(raw k)" = v ]
}

@test "a write with a condition or expiry of chordd is refused with status 400" {
	local header
	put k first
	for header in 'If-None-Match: *' 'If-None-Match: lost' 'if-match: "1"'; do
		[[ $(answer PUT /v1/kv/k 400 -H "$header" -d second) == *'use ?cas=INDEX'* ]]
		answer PUT "/v1/kv/k?cas=$(modified k)" 400 -H "$header" -d second
		answer DELETE /v1/kv/k 400 -H "$header"
		answer DELETE '/v1/kv/?recurse' 400 -H "$header"
		[ "$(answer GET '/v1/kv/k?raw&ttl=10s' 200 -H "$header")" = first ]
	done
	[[ $(answer PUT '/v1/kv/new?ttl=10s' 400 -d up) == *'raftctl put --ttl'* ]]
	answer PUT '/v1/kv/new?cas=0&ttl=10s' 400 -d up
	answer GET /v1/kv/new 404
	# Nothing is ignored if a request has the same condition in both forms.
	[ "$(answer PUT '/v1/kv/new?cas=0' 200 -H 'If-None-Match: *' -d 1)" = true ]
	[ "$(answer PUT '/v1/kv/new?cas=0' 200 -H 'If-None-Match: *' -d 2)" = false ]
}
