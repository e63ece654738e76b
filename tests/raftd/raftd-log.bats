# GET /v1/log of raftd: the committed commands as lines of JSON.
bats_require_minimum_version 1.5.0

load lib/raftd

setup() {
	raftd_setup
	readers=()
}

teardown() {
	local pid
	for pid in "${readers[@]}"; do
		stop "$pid"
	done
	raftd_teardown
}

put() { [ "$(answer PUT "/v1/kv/$1" 200 --data-binary "$2")" = true ]; }

# follow FILE [PARAMETER]: streams the log to FILE in the background, by default from now on.
follow() {
	curl -sSN "$url/v1/log?follow$2" -D "$1.head" -o "$1" 3>&- &
	reader=$!
	readers+=("$reader")
	wait_for 60 grep -q '^HTTP' "$1.head"
}

# has FILE FILTER: succeeds if the jq filter is true for some line of the file.
has() { jq -e "$2" "$1" 2>/dev/null | grep -q true; }

@test "the existing log is returned as one JSON line per entry, and the reply ends" {
	start_raftd
	put a 'a b'
	put 'caf%FF?flags=18446744073709551615' ''
	answer PUT '/v1/kv/a?cas=1' 200 -d x
	sid=$(answer PUT /v1/session/create 200 -d '{"Name":"n","TTL":"90s","LockDelay":"1s"}' |
	    jq -r .ID)
	answer PUT "/v1/kv/l?acquire=$sid" 200 -d mine
	answer PUT /v1/txn 200 -d '[{"KV":{"Verb":"delete","Key":"a"}},
	    {"KV":{"Verb":"set","Key":"b","Value":"eA=="}}]'
	answer PUT "/v1/session/renew/$sid" 200
	answer PUT "/v1/session/destroy/$sid" 200
	answer GET /v1/log 200 >log.json
	[ "$(header Content-Type)" = application/x-ndjson ]
	jq -s 'map(.Index | tonumber) == [range(1; length + 1)]' log.json | grep -qx true
	jq -s 'all(.[]; (.Term | test("^[0-9]+$")) and (.Clock | test("^[0-9]+$")))' log.json |
	    grep -qx true
	jq -c 'del(.Index, .Term, .Clock)' log.json >lines
	[ "$(sed -n 1p lines | jq -c '[.Type, .Members[0].Voter]')" = '["members",true]' ]
	[ "$(sed -n 2p lines)" = '{"Type":"noop"}' ]
	# A new cluster logs ticks to raise its fencing tokens; ignore them.
	sed 1,2d lines | grep -v '"Type":"tick"' | diff - <(jq -c . <<-END
		{"Type":"write","Ops":[{"Verb":"set","Key":"a","Flags":"0","Value":"YSBi"}]}
		{"Type":"write","Ops":[{"Verb":"set","Key":"caf�","KeyBase64":"Y2Fm/w==",
		 "Flags":"18446744073709551615","Value":null}]}
		{"Type":"write","Ops":[{"Verb":"cas","Key":"a",
		 "Flags":"0","Index":"1","Value":"eA=="}]}
		{"Type":"session-create","Session":{"ID":"$sid","Name":"n",
		 "Node":"$(hostname)","Behavior":"release","TTL":"1m30s","LockDelay":"1s"}}
		{"Type":"write","Ops":[{"Verb":"lock","Key":"l","Flags":"0",
		 "Session":"$sid","Value":"bWluZQ=="}]}
		{"Type":"txn","Ops":[{"Verb":"delete","Key":"a"},
		 {"Verb":"set","Key":"b","Flags":"0","Value":"eA=="}]}
		{"Type":"session-renew","Session":{"ID":"$sid"}}
		{"Type":"session-destroy","Session":{"ID":"$sid"}}
	END
	)
}

@test "follow starts at the next entry or at a given index, and streams new entries" {
	start_raftd
	put before 1
	follow now ''
	follow all '&index=1'
	put after 2
	wait_for 60 has now '.Ops[0].Key == "after"'
	wait_for 60 has all '.Ops[0].Key == "after"'
	[ "$(wc -l <now)" = 1 ]
	has all '.Ops[0].Key == "before"'
	[ "$(head -n 1 all | jq -r .Index)" = 1 ]
}

@test "/v1/log?follow with a future index starts streaming when the log reaches that index" {
	start_raftd
	put a 1
	next=$(answer GET /v1/log 200 | jq -r '.Index | tonumber + 2' | tail -n 1)
	follow later "&index=$next"
	for key in b c d; do
		put "$key" 1
	done
	wait_for 60 has later '.Ops[0].Key == "d"'
	[ "$(jq -r '.Ops[0].Key' later | paste -sd ' ')" = 'c d' ]
	[ -z "$(answer GET "/v1/log?index=1000" 200)" ]
}

compacted() {
	answer GET /v1/log?index=1 410 >refusal 2>/dev/null
}

@test "a compacted index returns 410, and the reply names the oldest available index" {
	start_raftd --snapshot-entries 10
	for i in {1..30}; do
		put k "$i"
	done
	wait_for 60 compacted
	oldest=$(sed -n 's/^index 1 is compacted; the oldest available index is //p' refusal)
	[ "$oldest" -gt 1 ]
	[ "$(answer GET "/v1/log?index=$oldest" 200 | head -n 1 | jq -r .Index)" = "$oldest" ]
	[ "$(answer GET /v1/log 200 | tail -n 1 | jq -r '.Ops[0].Value | @base64d')" = 30 ]
}

@test "a client that reads /v1/log too slowly gets an error and is disconnected" {
	start_raftd --snapshot-entries 10
	follow slow '&index=1'
	wait_for 60 has slow '.Index == "1"'
	kill -STOP "$reader"
	head -c 524288 /dev/zero >value
	for _ in {1..25}; do
		put k @value
	done
	kill -CONT "$reader"
	exits_with 0 wait "$reader"
	tail -n 1 slow | jq -r .Error |
	    grep -Eqx 'index [0-9]+ is compacted: this reader was too slow'
	[ "$(wc -l <slow)" -lt 25 ]
}

@test "/v1/log replies to HEAD at once, to PUT with 405, and to a subpath with 404" {
	start_raftd
	curl -sS --max-time 60 -I "$url/v1/log?follow" | grep -q '^HTTP/1.1 200'
	answer PUT /v1/log 405
	answer GET /v1/log/x 404
}

log_is_there() { answer_of "$1" GET /v1/log 200 | jq -e '.Ops[0].Key == "last"' | grep -q true; }

@test "every member returns the same log" {
	start_cluster 3
	for key in a b last; do
		answer_of b PUT "/v1/kv/$key" 200 -d "$key"
	done
	for name in a b c; do
		wait_for 60 log_is_there "$name"
		answer_of "$name" GET /v1/log 200 | sed '/"Key":"last"/q' >"log-of-$name"
	done
	cmp log-of-a log-of-b
	cmp log-of-a log-of-c
}
