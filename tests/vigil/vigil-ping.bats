# Tests addresses, actions, output and rights, as documented in vigil-ping(7).
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/server
load lib/ping

setup() { server_setup; }
teardown() { server_teardown; }

uuid=5bf66975-d4c7-4bf5-bcc8-b8d8a82ea278
one=0b3dff70-2a5b-4d0f-9d4c-6a4e6d5b8a11
two=5f0a9c3e-8f53-4c9e-8f0e-2b1a7f3d9c22

# result_of JOB: prints the job's state and its last status.
result_of() { job "$1" '"\(.job.state) \(.last.status)"'; }

# each_action_works ADDRESS JOB: sends each kind of ping to the address, and checks the job's state
# after each ping.
each_action_works() {
	[ "$(ping "$1/start")" = 200 ]
	[ "$(state_of "$2")" = running ]
	[ "$(ping "$1")" = 200 ]
	[ "$(<body)" = OK ]
	[ "$(result_of "$2")" = 'ok 0' ]
	[ "$(ping "$1//fail/" -X POST)" = 200 ]
	[ "$(result_of "$2")" = 'FAILED 1' ]
	[ "$(ping "$1/0" -I)" = 200 ]
	[ "$(result_of "$2")" = 'ok 0' ]
	[ "$(ping "$1/log" -d first)" = 200 ]
	[ "$(result_of "$2")" = 'ok 0' ]
	[ "$(ping "$1/75" -d second)" = 200 ]
	[ "$(result_of "$2")" = 'FAILED 75' ]
	[ "$(job "$2" .last.output)" = $'first\nsecond' ]
}

# bats test_tags=quick
@test "ping URLs can identify a job by its name or by a UUID" {
	name=uuid-$(hash_of $uuid | cut -c -12)
	serve
	each_action_works any/backup backup
	each_action_works $uuid "$name"
	each_action_works $uuid/sync sync
	[ "$(ping "${uuid^^}")" = 200 ]
	[ "$(job_names)" = "backup sync $name" ]
	run -1 grep -rai $uuid store log
}

@test "/start or an exit status is recognized after the query string of a ping URL" {
	serve
	[ "$(ping 'any/a?every=6h/start')" = 200 ]
	[ "$(job a '"\(.job.state) \(.job.every)"')" = 'running 6h' ]
	[ "$(ping 'any/a?create=1/3')" = 200 ]
	[ "$(result_of a)" = 'FAILED 3' ]
	[ "$(ping 'any/b?every=0+0+*+*+*/2')" = 200 ]
	[ "$(job b '"\(.job.state) \(.job.every)"')" = 'ok 0 0 * * */2' ]
}

@test "the text of a /log ping is added to the right run, also when runs overlap" {
	serve
	[ "$(ping any/a/start)" = 200 ]
	[ "$(ping any/a/log -d 'half of it')" = 200 ]
	[ "$(ping any/a/log --data-binary $'and "more"\n')" = 200 ]
	[ "$(ping any/a/log)" = 200 ]
	[ "$(state_of a)" = running ]
	[ "$(job a .said)" = $'half of it\nand "more"' ]
	[ "$(ping any/a -d 'all of it')" = 200 ]
	[ "$(job a .last.output)" = $'half of it\nand "more"\nall of it' ]
	[ "$(job a .said)" = null ]
	[ "$(ping "any/a/start?rid=$one")" = 200 ]
	[ "$(ping "any/a/start?rid=$two")" = 200 ]
	[ "$(ping "any/a/log?rid=$one" -d 'the first')" = 200 ]
	[ "$(ping any/a/log -d 'the second')" = 200 ]
	[ "$(ping "any/a?rid=$one")" = 200 ]
	[ "$(job a .last.output)" = 'the first' ]
	[ "$(job a '"\(.job.running) \(.said)"')" = '1 the second' ]
	[ "$(ping any/a/3 -d end)" = 200 ]
	[ "$(job a .last.output)" = $'the second\nend' ]
	# A rid that is used again does not bring back the logs of its earlier runs.
	for text in old new; do
		[ "$(ping "any/b/log?rid=$one" -d $text)" = 200 ]
		[ "$(ping "any/b?rid=$one")" = 200 ]
		[ "$(job b .last.output)" = $text ]
	done
}

@test "a run id (rid) pairs a start with an end, and pings that reuse it are all recorded" {
	serve
	[ "$(ping "any/a?rid=$one")" = 200 ]
	[ "$(ping "any/a/fail?rid=$one")" = 200 ]
	[ "$(state_of a)" = FAILED ]
	for _ in 1 2; do
		[ "$(ping "any/a/start?rid=${one^^}")" = 200 ]
		[ "$(ping "any/a?rid=$one")" = 200 ]
		[ "$(state_of a)" = ok ]
	done
	[ "$(ping "any/a?rid=$one")" = 200 ]
	[ "$(job a '.job.history | length')" = 5 ]
	[ "$(job a .last.took_ms)" = 0 ]
}

@test "an end ping is matched with its start ping, even if many runs overlap" {
	local i begin
	serve
	for i in {10..21}; do
		[ "$(ping "any/a/start?rid=${one%??}$i")" = 200 ]
		[ "$i" != 12 ] || begin=$(json '.list[0].begin')
	done
	[ "$(ping "any/a?rid=${one%??}12")" = 200 ]
	[ "$(job a '"\(.job.state) \(.last.begin)"')" = "running $begin" ]
	begin=$(json '.list[0].begin')
	[ "$(ping any/a)" = 200 ]
	[ "$(job a '"\(.job.state) \(.last.begin)"')" = "running $begin" ]
}

@test "all pings of one job that arrive in the same event loop iteration succeed" {
	local path fd fds=() reply
	serve
	# The connections exist before the server is suspended, so it then reads all of them in one
	# iteration of its event loop.
	for _ in 1 2 3 4; do
		exec {fd}<>"/dev/tcp/127.0.0.1/$(<port)"
		fds+=("$fd")
	done
	[ "$(ping any/other)" = 200 ]
	kill -STOP "$server"
	set -- "${fds[@]}"
	for path in 'a/start?every=2h' a a/fail a; do
		printf 'GET /ping/any/%s HTTP/1.0\r\n\r\n' "$path" >&"$1"
		shift
	done
	kill -CONT "$server"
	for fd in "${fds[@]}"; do
		read -r -t 60 reply <&"$fd"
		[[ $reply == *' 200 '* ]]
	done
	[ "$(job a '"\(.job.state) \(.job.every) \(.job.history | length)"')" = 'ok 2h 3' ]
}

@test "pipelined pings do not wait for the server's timer" {
	local fd
	serve
	exec {fd}<>"/dev/tcp/127.0.0.1/$(<port)"
	# At one ping for each tick of the timer, these would take longer than the deadline.
	{
		printf 'GET /ping/any/a HTTP/1.1\r\nHost: x\r\n\r\n%.0s' {1..80}
		printf 'GET /ping/any/a/fail HTTP/1.0\r\n\r\n'
	} >&"$fd"
	timeout 60 cat <&"$fd" >replies
	[ "$(grep -c '200 OK' replies) $(state_of a)" = '81 FAILED' ]
}

@test "only the end of a long request body is buffered and stored" {
	peak_kib() { awk '$1 == "VmHWM:" { print $2 }' "/proc/$server/status"; }
	serve
	seq 100000 >long
	[ "$(ping any/a --data-binary @long -D headers)" = 200 ]
	grep -qi '^Ping-Body-Limit: 65536' headers
	job a '.last.output | rtrimstr("\n")' >kept
	[ "$(wc -c <kept)" -gt 65500 ]
	tail -n "$(wc -l <kept)" long | cmp - kept
	before=$(peak_kib)
	[ "$(seq 5000000 | ping any/a/fail -X POST -T -)" = 200 ]
	[ "$(job a '.last.output | .[-8:]')" = 5000000 ]
	[ $(($(peak_kib) - before)) -lt 8000 ] || [ -n "${SHOAL_SAN-}" ]
}

@test "an invalid ping is refused" {
	serve
	for bad in any/a/256 any/a/stop any any/ any/a%20b any/../x; do
		[ "$(ping "$bad" --path-as-is)" = 404 ]
	done
	grep -q '/ping/UUID or /ping/KEY/JOB' body
	for bad in every=often grace=soon rid=5 every=24h%00x state=run 'status=up&evry=1h'; do
		[ "$(ping "any/a?$bad")" = 400 ]
	done
	grep -q "unknown parameter or value of 'evry'" body
	[ "$(json .jobs)" = 0 ]
}

@test "neither an unknown parameter nor a slash in a message changes the result of a failure" {
	serve
	for path in 'a/fail?host=db1' 'b?status=down&msg=full:+/var/log' 'c?status=down&msg=5/0'; do
		[ "$(ping "any/$path")" = 200 ]
		[ "$(state_of "${path:0:1}")" = FAILED ]
	done
	[ "$(ping 'any/d?status=up&msg=5/10')" = 200 ]
	[ "$(state_of d)" = ok ]
}

@test "an unknown zone is refused if the schedule depends on it, unless the ping is a failure" {
	serve
	[ "$(ping 'any/a?every=1h&tz=Mars/Olympus')" = 200 ]
	[ "$(ping 'any/a?every=0+2+*+*+*&tz=Mars/Olympus')" = 400 ]
	grep -q '^tz: .*Mars/Olympus' body
	[ "$(ping 'any/a/fail?every=0+2+*+*+*&tz=Mars/Olympus')" = 200 ]
	[ "$(state_of a)" = FAILED ]
	[ "$(ping 'any/a?create=1&tz=UTC')" = 200 ]
	[ "$(<body)" = OK ]
}

@test "a server without tokens refuses pings from browsers, but accepts Node's fetch" {
	serve
	for address in any/a $uuid; do
		[ "$(ping "$address" -H 'Accept-Language: en')" = 403 ]
		# A page can set this value, but cannot remove Sec-Fetch-Site.
		[ "$(ping "$address" -H 'Accept-Language: *')" = 403 ]
		node=(-H 'Accept-Language: *' -H 'Sec-Fetch-Mode: cors')
		[ "$(ping "$address" "${node[@]}" -H 'Sec-Fetch-Site: cross-site')" = 403 ]
		[ "$(ping "$address" "${node[@]}" -H 'Origin: http://page.example')" = 403 ]
		[ "$(ping "$address" "${node[@]}" -H 'Host: mon.example')" = 200 ]
	done
}

@test "a token with the ping right can send pings, but not host reports" {
	make_tokens
	serve --token-file tokens
	for key in any read; do [ "$(ping $key/a)" = 403 ]; done
	for key in ping add write; do [ "$(ping $key/a)" = 200 ]; done
	word db1 >one
	run -22 curl -sf -H 'Authorization: Bearer ping' --data-binary @one "$at/v1/report"
	curl -sf -H 'Authorization: Bearer add' --data-binary @one "$at/v1/report"
}

@test "a server with tokens accepts pings only for registered UUIDs" {
	make_tokens
	serve --token-file tokens
	[ "$(ping $uuid)" = 404 ]
	[ "$(ping $uuid/fail -H 'Authorization: Bearer write')" = 404 ]
	[ "$(job_names)" = '' ]
	echo "${uuid^^}" >uuid
	for _ in 1 2; do
		[ "$(call POST '/v1/uuids?job=a&every=2h' --data-binary @uuid)" = 200 ]
	done
	id=$(hash_of $uuid | cut -c -12)
	[ "$(jq -c '[.job, .every, .id, .uuid]' body)" = "[\"a\",\"2h\",\"$id\",null]" ]
	[ "$(call POST '/v1/uuids?job=a')" = 200 ]
	second=$(jq -r .uuid body)
	kill -9 "$server"
	wait "$server" || :
	# The registration does not depend on the events, which expire.
	rm -r store/server/events
	serve --token-file tokens
	each_action_works $uuid a
	[ "$(ping $uuid/failed)" = 404 ]
	[ "$(call GET /v1/uuids)" = 200 ]
	[ "$(jq -r '"\(length) \(.[0].job) \(.[0].id)"' body)" = "2 a $id" ]
	[ "$(call DELETE '/v1/uuids?job=a&id=')" = 400 ]
	[ "$(call DELETE "/v1/uuids?job=b&id=$id")" = 404 ]
	[ "$(call DELETE "/v1/uuids?job=a&id=$id")" = 200 ]
	[ "$(ping $uuid) $(ping "$second")" = '404 200' ]
	[ "$(call DELETE '/v1/uuids?job=a')" = 200 ]
	stop "$server"
	serve --token-file tokens
	[ "$(ping "$second")" = 404 ]
	[ "$(job_names)" = a ]
}

@test "an invalid registration changes nothing" {
	serve
	[ "$(call POST '/v1/uuids?job=a' -d $uuid)" = 200 ]
	[ "$(call POST '/v1/uuids?job=b' -d $uuid)" = 409 ]
	[ "$(call POST '/v1/uuids?job=b' -d "uuid=$one")" = 400 ]
	[ "$(call POST "/v1/uuids?job=b&uuid=$one")" = 400 ]
	[ "$(call POST "/v1/uuids?job=b-$one" -d $one)" = 400 ]
	[ "$(call POST '/v1/uuids?job=b&every=often' -d $one)" = 400 ]
	[ "$(call POST /v1/uuids -d $one)" = 400 ]
	[ "$(job_names) $(json length /v1/uuids)" = 'a 1' ]
}

@test "a damaged line in the UUID file is reported, and the other lines still work" {
	make_tokens
	serve --token-file tokens
	[ "$(call POST '/v1/uuids?job=a' -d $one)" = 200 ]
	[ "$(call POST '/v1/uuids?job=b' -d $two)" = 200 ]
	stop "$server"
	sed -i '1s/^./?/' store/server/uuids
	serve --token-file tokens
	grep -q 'has damaged lines' log
	[ "$(ping $one) $(ping $two)" = '404 200' ]
}

@test "a token in the form of a UUID works as the key in a ping URL" {
	make_tokens
	echo "ping $(hash_of $uuid) old" >>tokens
	serve --token-file tokens
	each_action_works $uuid/a a
	[ "$(ping $uuid/fail) $(ping $uuid/7)" = '404 404' ]
	[ "$(ping $uuid/7/0) $(ping $uuid/7)" = '200 200' ]
	[ "$(job_names)" = '7 a' ]
}

@test "a UUID appears in no name, log, metric, trace, message or file" {
	make_tokens
	export SHOAL_LOG=debug SHOAL_TRACE=1 TALLY_STORE=$PWD/counts SPAN_STORE=$PWD/traces
	serve --token-file tokens --notify 'cat - "$VIGIL_JSON" >>mail'
	[ "$(call POST '/v1/uuids?job=a' -d $uuid)" = 200 ]
	[ "$(ping $two/fail)" = 404 ]
	[ "$(ping "ping/$uuid/start?$uuid=1")" = 400 ]
	grep -q "unknown parameter or value of 'xxxxxxxx-" body
	[ "$(ping "ping/$uuid/start?rid=$uuid&tz=$uuid")" = 200 ]
	[ "$(ping "$uuid/fail" -d "+ curl $at/ping/${uuid^^}/start" \
	    -H 'traceparent: 00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01')" = 200 ]
	wait_for 60 grep -q 'ping/xxxxxxxx-xxxx' mail
	[ "$(ping add/b/fail -d "+ curl $at/ping/add/b/start")" = 200 ]
	wait_for 60 grep -q 'ping/xxx/b/start' mail
	for path in /metrics /v1/jobs?lines /v1/uuids '/v1/job?host=ping&user=ping&job=a'; do
		[ "$(call GET "$path")" = 200 ]
		cat body >>replies
	done
	stop "$server"
	grep -rq 'vigil POST /ping/' .
	run -1 grep -rali -e "${uuid%%-*}" -e "${two%%-*}" .
}

@test "the server records the start, exit status and output of pings in runitor's format" {
	# runitor sends POST requests as text/plain.  Its start ping has no body, and it sends the
	# exit status even if that is 0.
	runitor_run() {
		local how=(-H 'Content-Type: text/plain' -A runitor)
		[ "$(ping "$1/start$3" "${how[@]}" -d '')" = 200 ]
		[ "$(ping "$1/$2$3" "${how[@]}" -d "output $2")" = 200 ]
	}
	make_tokens
	serve --token-file tokens
	[ "$(call POST '/v1/uuids?job=a' -d $uuid)" = 200 ]
	for query in '' "?rid=$one" "?create=1&rid=$two"; do
		for job in a b; do
			address=$uuid
			[ $job = a ] || address=ping/b
			runitor_run $address 2 "$query"
			[ "$(job $job '"\(.job.running) \(.job.failed)"')" = '0 1' ]
			runitor_run $address 0 "$query"
			[ "$(job $job .last.output)" = 'output 0' ]
		done
	done
	[ "$(job_names)" = 'a b' ]
}

@test "secrets are masked in the body of a ping and in its logged output" {
	serve
	curl -fsS -d $'+ DB_PASSWORD=hush-hush\n+ login hush-hush' "$at/ping/any/a/log"
	curl -fsS -d 'get https://app:hush@db/ failed' "$at/ping/any/a/fail"
	grep -rqF 'login *********' "$VIGIL_STORE"
	grep -rqF 'https://app:****@db/ failed' "$VIGIL_STORE"
	run -1 grep -r hush "$VIGIL_STORE"
}
