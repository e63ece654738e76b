# The server merges the overviews in the runs of shoal doctor for /v1/system.
bats_require_minimum_version 1.5.0

load lib/server

setup() {
	server_setup
	serve
}
teardown() { server_teardown; }

# send HOST AGE MEMBERS: reports a run of doctor that began AGE seconds ago.
send() {
	{
		word "$1"
		ended "$1" doctor "-$2" 1 0 | with "$3"
	} | report | jq -e '.refused == 0'
}
send_parts() { send "$1" "$2" "{overview: {parts: [$3]}}"; }
shown() { json "[.parts[] | $1] | join(\" \")" "/v1/system${2-}"; }

# bats test_tags=quick
@test "a shared store appears once, with the newest report of a host that could read it" {
	local shared='kind: "locks", scope: "1"' own='{kind: "locks", store: "/locks"}'
	send_parts a 30 "{$shared}, $own"
	send_parts b 20 "{$shared}, $own"
	send_parts c 10 "{$shared, state: \"unreadable\"}, {kind: \"cluster\", scope: \"1\"}"
	[ "$(shown '"\(.part.kind):\(.host):\(.host_count)"')" = \
	    'locks:b:3 locks:a:1 locks:b:1 cluster:c:1' ]
	[ "$(shown '.part.state // empty' '?host=c')" = unreadable ]
}

@test "/v1/system marks a host's data as stale if the host has stopped updating it" {
	send_parts fresh 10 '{kind: "locks"}'
	send_parts old 1000 '{kind: "locks"}'
	send_parts silent 30 '{kind: "locks"}'
	send silent 10 '{}'
	[ "$(shown '"\(.host):\(.stale)"')" = 'old:true silent:true fresh:null' ]
	send_parts old 5 ''
	[ "$(shown .host)" = 'silent fresh' ]
}

@test "/v1/system keeps its data after a server crash, and drops a host that is forgotten" {
	send_parts a 10 '{kind: "locks"}'
	kill -KILL "$server"
	wait_for 60 gone "$server"
	serve
	[ "$(shown .host)" = a ]
	vigil forget -s "$at" --host a
	[ -z "$(shown .host)" ]
}

@test "/v1/system lists at most 200 stores, those with problems first, and counts the rest" {
	send a 10 '{overview: {omitted: 7,
	    parts: [(range(250) | {kind: "locks", store: "\(.)"}),
	        {kind: "queues", busy: true}, {kind: "sagas", bad: true}]}}'
	[ "$(json '"\(.parts | length) \(.omitted) \(.parts[0].part.kind)"' /v1/system)" = \
	    '200 59 sagas' ]
	[ "$(json '.parts[1].part.kind' /v1/system)" = queues ]
}

@test "a run is recorded even if its attached system overview is invalid or too large" {
	local overview n=0
	for overview in 1 '[]' '{parts: 1}' '{parts: [1, null, "x"], omitted: -1}' \
	    '{parts: [{kind: ("x" * 40000)}]}'; do
		send "h$((++n))" 10 "{overview: $overview}"
	done
	[ "$(json '"\(.parts) \(.omitted)"' /v1/system)" = '[] 0' ]
	[ "$(json .jobs)" -eq "$n" ]
}

@test "/v1/problems adds the title, advice and command from the host's overview to a problem" {
	send a 10 '{problems: [{id: "p/1", text: "long"}, {id: "p/2", text: "plain"}],
	    overview: {problems: [{id: "p/1", title: "short", command: "a \"b\"", advice: 1}]}}'
	[ "$(json '[.problems[] | [.text, .title, .advice, .command]] | tojson' /v1/problems)" = \
	    '[["long","short",null,"a \"b\""],["plain",null,null,null]]' ]
}

@test "overviews with random JSON values give a valid reply in which each store appears once" {
	local values=(1 null true '"a"' '"b\"<\u0000é"' '[]' '{a: [1]}') host key parts
	RANDOM=${SEED-1}
	for host in {1..10}; do
		parts=null
		for _ in {1..15}; do
			parts+=", {scope: \"$((RANDOM % 40))\", kind: \"locks\""
			for key in store state bad rows id title; do
				parts+=", $key: ${values[RANDOM % ${#values[@]}]}"
			done
			parts+='}'
		done
		jq -n "$parts | .scope // empty" >>scopes
		send "h$host" "$((RANDOM % 2000 + 5))" \
		    "{problems: [{id: \"a\"}], overview: {parts: [$parts], problems: [$parts]}}"
	done
	json '.parts[].part.scope | tojson' /v1/system | sort | diff - <(sort -u scopes)
	[ "$(json .count /v1/problems)" -eq 10 ]
}
