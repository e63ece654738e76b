# GET and PUT /v1/snapshot of raftd: backups, which can be inspected with tar and sha256sum.
bats_require_minimum_version 1.5.0

load lib/raftd

setup() {
	raftd_setup
	start_raftd
}

teardown() {
	raftd_teardown
}

put() { [ "$(answer PUT "/v1/kv/$1" 200 --data-binary "$2")" = true ]; }

# save FILE [QUERY]: saves a backup to FILE.
save() {
	curl -sS --fail --max-time 120 -D head -o "$1" "$url/v1/snapshot${2-}"
}

# restore FILE STATUS: uploads the backup in FILE, and fails unless the reply has this status.
restore() { answer PUT /v1/snapshot "$2" --data-binary "@$1"; }

@test "a backup is a tar of three files with correct checksums" {
	put a 1
	save backup.tgz
	[ "$(header Content-Type)" = application/x-gzip ]
	index=$(header X-Consul-Index)
	[ "$(tar tzf backup.tgz | paste -sd ' ')" = 'meta.json state.bin SHA256SUMS' ]
	tar xzf backup.tgz
	sha256sum --quiet -c SHA256SUMS
	[ "$(jq -c '[.Version, .Index, .Size]' meta.json)" = "[99,$index,$(stat -c %s state.bin)]" ]
	[ "$(jq -r .ID meta.json | cut -d- -f 2)" = "$index" ]
	save stale.tgz '?stale'
	tar xzOf stale.tgz state.bin | cmp - state.bin
	curl -sS --max-time 60 -I "$url/v1/snapshot" | grep -q '^HTTP/1.1 200'
}

@test "a restore yields exactly the saved data, also on another cluster" {
	head -c 524288 /dev/urandom >large
	put large @large
	put 'caf%FF?flags=7' ''
	put a/b 1
	save backup.tgz
	answer GET '/v1/kv/?recurse' 200 | jq -c 'map([.Key, .KeyBase64, .Value, .Flags])' >before
	put a/b 2
	put new 1
	restore backup.tgz 200
	answer GET '/v1/kv/?recurse' 200 | jq -c 'map([.Key, .KeyBase64, .Value, .Flags])' |
	    cmp - before
	start_raftd
	put other 1
	restore backup.tgz 200
	answer GET '/v1/kv/?recurse' 200 | jq -c 'map([.Key, .KeyBase64, .Value, .Flags])' |
	    cmp - before
	put a/b 3
}

@test "a restore survives kill -9, even a restore of an empty backup" {
	start_raftd --data d
	save empty.tgz
	put a 1
	save backup.tgz
	restore empty.tgz 200
	answer GET '/v1/kv/?recurse' 404
	restore backup.tgz 200
	kill -9 "$raftd"
	wait "$raftd" || :
	start_raftd --data d
	[ "$(answer GET '/v1/kv/a?raw' 200)" = 1 ]
}

waits_for() { curl -s "$url/metrics" | grep -q "^raftd_waiting_watches $1\$"; }

@test "a restore ends sessions, frees their locks, and wakes blocking queries" {
	session() { answer PUT /v1/session/create 200 -d "$1" | jq -r .ID; }
	keeps=$(session '{"LockDelay":"0s"}')
	drops=$(session '{"LockDelay":"0s","Behavior":"delete"}')
	answer PUT "/v1/kv/lock?acquire=$keeps" 200 -d x
	answer PUT "/v1/kv/leader?acquire=$drops" 200 -d x
	save backup.tgz
	index=$(answer GET /v1/kv/lock 200 | jq '.[0].ModifyIndex')
	curl -sS --max-time 120 "$url/v1/kv/lock?index=$index&wait=10m" >woken 3>&- &
	waiter=$!
	wait_for 60 waits_for 1
	restore backup.tgz 200
	exits_with 0 wait "$waiter"
	[ "$(jq -c '.[0] | [.Key, .Session]' woken)" = '["lock",null]' ]
	[ "$(jq '.[0].ModifyIndex' woken)" -gt "$index" ]
	[ "$(answer GET '/v1/kv/?keys' 200)" = '["lock"]' ]
	[ "$(answer GET /v1/session/list 200)" = '[]' ]
	answer PUT "/v1/session/renew/$keeps" 404
	[ "$(answer PUT "/v1/kv/lock?acquire=$(session '{}')" 200 -d y)" = true ]
}

@test "a truncated, modified or foreign backup returns 400 and changes nothing" {
	put a 1
	save backup.tgz
	put a 2
	size=$(stat -c %s backup.tgz)
	head -c $((size - 10)) backup.tgz >short
	restore short 400 >text
	[ "$(<text)" = 'snapshot: the gzip data is truncated' ]
	mkdir x && tar xzf backup.tgz -C x
	printf X | dd of=x/state.bin bs=1 seek=60 conv=notrunc status=none
	tar czf changed -C x meta.json state.bin SHA256SUMS
	restore changed 400
	sed -i 's/Index/index/' x/meta.json
	tar xzf backup.tgz -C x state.bin
	tar czf changed -C x .
	restore changed 400 >text
	[[ $(<text) == "snapshot: unexpected file '"*"' in the archive" ]]
	tar czf changed -C x meta.json state.bin SHA256SUMS
	restore changed 400 >text
	[ "$(<text)" = "snapshot: the checksum of 'meta.json' is wrong" ]
	tar czf changed -C x meta.json state.bin
	restore changed 400 >text
	[ "$(<text)" = "snapshot: 'SHA256SUMS' is missing" ]
	restore x/meta.json 400
	restore /dev/null 400
	[ "$(answer GET '/v1/kv/a?raw' 200)" = 2 ]
}

@test "a backup is a consistent snapshot while writes continue" {
	# Each transaction writes both keys, so they must be equal in every backup.
	for i in {1..20}; do
		value=$(printf '%s' "$i" | base64)
		jq -n --arg v "$value" '["x", "y"] | map({KV: {Verb: "set", Key: ., Value: $v}})' |
		    answer PUT /v1/txn 200 -d @-
	done >writes 3>&- &
	writer=$!
	for i in 1 2 3; do
		save "$i.tgz"
	done
	exits_with 0 wait "$writer"
	for i in 1 2 3; do
		restore "$i.tgz" 200
		[ "$(http GET "/v1/kv/x?raw")" = "$(http GET "/v1/kv/y?raw")" ]
	done
}

@test "a large body is accepted only for a restore, and only from an administrator" {
	head -c 3000000 /dev/urandom >large
	restore large 400
	answer PUT /v1/kv/a 413 --data-binary @large -H Expect:
	printf 'admin %s w\nwrite %s r\n' "$(printf w | b2sum -l 256 | cut -d ' ' -f 1)" \
	    "$(printf r | b2sum -l 256 | cut -d ' ' -f 1)" >tokens
	start_raftd --token-file tokens
	answer PUT '/v1/snapshot?token=w' 400 --data-binary @large
	answer PUT '/v1/snapshot?token=r' 403 --data-binary @large -H Expect:
	answer GET /v1/snapshot 403
}

has_keys() { [ "$(answer_of "$1" GET '/v1/kv/?keys&stale' 200)" = "$2" ]; }

@test "any member can save or restore a backup, and a restore reaches all members" {
	start_cluster 3
	lead=$(leader)
	for name in a b c; do
		answer_of "$name" PUT "/v1/kv/$name" 200 -d x
	done
	for name in a b c; do
		curl -sS --fail "http://${address[$name]}/v1/snapshot" >"$name.tgz"
	done
	answer_of "$lead" DELETE '/v1/kv/?recurse' 200
	for name in a b c; do
		answer_of "$name" PUT /v1/snapshot 200 --data-binary "@$name.tgz"
		for member in a b c; do
			wait_for 60 has_keys "$member" '["a","b","c"]'
		done
		answer_of "$lead" PUT "/v1/kv/after-$name" 200 -d x
	done
}
