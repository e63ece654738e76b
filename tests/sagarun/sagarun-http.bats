# Tests the HTTP steps of sagarun-format(5), against a mock server with scripted replies.
# shellcheck disable=SC2317 # with_enough_time calls the scenarios

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/sagarun"

setup() { sagarun_setup; }
teardown() {
	[ -z "${server-}" ] || stop "$server"
	[ -z "${elsewhere-}" ] || stop "$elsewhere"
	[ -z "${tls-}" ] || stop "$tls"
	sagarun_teardown
}

# answers LINE...: starts a mock server with these replies, and sets $URL. The server logs its
# requests in the file "asked".
answers() {
	[ -z "${server-}" ] || stop "$server"
	printf '%s\n' "$@" >script
	rm -f port asked did
	"$B/tests/programs/answers" port script asked 3>&- &
	server=$!
	wait_for 60 test -s port
	URL=http://127.0.0.1:$(<port)
	export URL
}

# another: keeps the current server running when the next server starts.  Both log to "asked".
another() {
	elsewhere=$server
	server=
}

# asked LINE...: succeeds if the server has received exactly these requests.
asked() { printf '%s\n' "$@" | cmp asked -; }

# charge [KEYS] [HTTP-KEYS]: prints an HTTP step whose undo is also an HTTP request.
charge() {
	printf '{"id":"charge","http":{"url":"${env.URL}/charges","json":{"n":7}%s},
	    "retry":{"delay":0%s},"undo":{"http":{"url":"${env.URL}/refunds","method":"DELETE"}}}' \
	    "${2:+,$2}" "${1:+,$1}"
}

# bats test_tags=quick
@test "placeholders in the URL, headers and body of a request are expanded and escaped" {
	answers '201 {"id":"c 9/x"}' 200 200 200
	define '{"id":"a","http":{"method":"PUT","url":"${env.URL}/a/${params.o}?q=${params.o}",
	        "headers":{"X-A":"${params.o}"},"json":{"o":"${params.o}","k":["${key}",1]}},
	        "output":"json"},
	    {"id":"b","http":{"url":"${env.URL}/b/${steps.a.output.id}"}},
	    {"id":"c","http":{"url":"${env.URL}","body":"o=${params.o}",
	        "headers":{"idempotency-key":"mine"}}}' '"params":{"o":{}}'
	sagarun run s.json -i one -p 'o=1 "2"'
	asked 'PUT /a/1%20%222%22?q=1%20%222%22 one:a {"o":"1 \"2\"","k":["one:a",1]}' \
	    'GET /b/c%209%2Fx one:b ' 'POST / mine o=1 "2"'
}

@test "a request counts as not run if the proxy refuses the tunnel" {
	answers 503
	define '{"id":"a","once":true,"http":{"url":"https://shop.invalid/charges","method":"POST"},
	    "retry":{"max":1}}'
	https_proxy=$URL run -1 --separate-stderr sagarun run s.json -i one
	[[ $stderr == *"step 'a' could not be run"*CONNECT* ]]
}

# bats test_tags=quick
@test "2xx is a success; 409 and other 4xx are failures that roll back the earlier steps" {
	answers 204 409 200
	define "$(charge),"'{"id":"b","http":{"url":"${env.URL}/b"}}'
	run -1 --separate-stderr sagarun run s.json -i one
	[[ $stderr == *"step 'b' failed with HTTP status 409"* ]]
	asked 'POST /charges one:charge {"n":7}' 'GET /b one:b ' 'DELETE /refunds one:charge:undo '
}

@test "expect and fail set which HTTP statuses count as success and as failure" {
	answers 409 500
	define "$(charge "" '"expect":[409]'),$(charge "" '"fail":[500]' | sed s/charge/b/)"
	sed -i 's/"undo"/"x-undo"/g' s.json
	run -1 sagarun run s.json -i one
	[ "$(wc -l <asked)" = 2 ]
}

@test "429 and 503 are retried, but not before Retry-After" {
	answers "429 Retry-After: 1" 503 200
	define "$(charge)"
	sagarun run s.json -i one
	[ "$(wc -l <asked)" = 3 ]
	[ "$(sort -u asked | wc -l)" = 1 ]
	[ "$(events one StepEnded | head -n 1 | jq .after)" = 1 ]
	answers "429 Retry-After: 3600"
	run -4 sagarun run s.json -i two
}

@test "retry.on selects the HTTP statuses and connection errors to retry" {
	answers 409 503 200
	define "$(charge '"on":["http:409","http:5xx"]')"
	sagarun run s.json -i one
	[ "$(wc -l <asked)" = 3 ]
	answers 429
	define "$(charge '"on":["temp","conn"]')"
	run -1 sagarun run s.json -i no
	[ "$(wc -l <asked)" = 1 ]
	answers 503 200
	run -1 sagarun run s.json -i maybe
	[ "$(cut -d' ' -f1 asked | paste -sd ' ')" = "POST DELETE" ]
	answers reset 200
	sagarun run s.json -i cut
	define "$(charge '"on":["http:5xx"]')"
	answers reset 200
	run -1 sagarun run s.json -i uncut
	[ "$(cut -d' ' -f1 asked | paste -sd ' ')" = "POST DELETE" ]
	URL=http://127.0.0.1:1 run -1 --separate-stderr sagarun run s.json -i nobody
	[[ $stderr == *"step 'charge' could not be run: "* ]]
}

@test "a request that gets 425, or 202 with Retry-After, is repeated regardless of retry.max" {
	answers 425 425 "202 Retry-After: 0" 425 "202 Retry-After: 1" \
	    "202 Retry-After: Sun, 06 Nov 1994 08:49:37 GMT" "202 Retry-After: soon" 202
	define "$(charge '"max":2')"
	sagarun run s.json -i one
	[ "$(wc -l <asked)" = 8 ]
	answers "202 Retry-After: $(date -u -d '1 hour' '+%a, %d %b %Y %T GMT')"
	run -4 sagarun run s.json -i later
	[ "$(events later StepEnded | jq '.after > 3000 and .after <= 3600')" = true ]
	answers 425 425 425 425 200
	sagarun run s.json -i two
	[ "$(wc -l <asked)" = 5 ]
}

@test "a 409 reply to a retry means that the first request is still in progress" {
	local trouble asks
	for trouble in 500 reset hang; do
		answers "$trouble" 409 409 "409 Retry-After: 0" 409 200
		define "$(charge)"
		sed -i 's/"retry"/"timeout":"20s",&/' s.json
		[ "$trouble" != hang ] || sed -i 's/20s/2s/' s.json
		sagarun run s.json -i "$trouble"
		[ "$(wc -l <asked)" -ge 6 ]
		[ "$(sort -u asked | wc -l)" -eq 1 ]
	done
	# If the step times out while the replies are still 409, its outcome is unknown, so it is
	# undone like a completed step.
	scenario() {
		answers 500 409
		define "$(charge '"max":2')"
		sed -i 's/"retry"/"timeout":"'"$limit"'",&/' s.json
		sed -i 's/"url":"${env.URL}.refunds"/&,"expect":[409]/' s.json
		run --separate-stderr sagarun run s.json -i "never-$limit"
	}
	no_request_was_cut_off() { ! grep timeout <<<"$stderr" | grep -qv 'still processing'; }
	with_enough_time 300 scenario no_request_was_cut_off
	[ "$status" -eq 1 ]
	[[ $stderr == *"step 'charge' timed out (outcome unknown)"*"is still processing "* ]]
	[ "$(tail -n 1 asked)" = "DELETE /refunds never-$limit:charge:undo " ]
	# If the definition lists 409 under "fail", that status is a failure even on a retry.
	answers 500 409 200
	define "$(charge "" '"fail":[409]')"
	run -1 sagarun run s.json -i fail
	[ "$(cut -d' ' -f1 asked | paste -sd ' ')" = "POST POST DELETE" ]
}

@test "after a 5xx reply, a reset or a timeout, a request is retried with its idempotency key" {
	local trouble asks id replies retry
	scenario() {
		id=${replies[0]}-${#replies[@]}-$limit
		answers "${replies[@]}"
		define "$(charge "$retry")"
		sed -i 's/"retry"/"timeout":"'"$limit"'",&/' s.json
		run sagarun run s.json -i "$id"
	}
	only_hangs_timed_out() {
		[ "$(events "$id" StepEnded | grep -c '"why":"timeout"')" -le \
		    "$(grep -c hang script)" ]
	}
	for trouble in 500 reset hang; do
		replies=("$trouble" 200) retry=
		with_enough_time 200 scenario only_hangs_timed_out
		[ "$status" -eq 0 ]
		asks="POST /charges $id:charge {\"n\":7}"
		asked "$asks" "$asks"
		replies=("$trouble" "$trouble" 200) retry='"max":2'
		with_enough_time 200 scenario only_hangs_timed_out
		[ "$status" -eq 1 ]
		[ "$(tail -n 1 asked)" = "DELETE /refunds $id:charge:undo " ]
	done
}

@test "a request whose connection is refused counts as not run and is not undone" {
	define "$(charge '"max":2')"
	URL=http://127.0.0.1:1 run -1 --separate-stderr sagarun run s.json -i one
	[[ $stderr == *"step 'charge' could not be run"*"Connection refused"* ]]
	[ "$(events one StepStarted | grep -c undo)" = 0 ]
}

@test "a request with an unknown outcome is sent again if its HTTP check returns 404" {
	answers reset 404 reset 200
	define "$(charge),$(step b)"
	sed -i 's/"retry"/"check":{"http":{"url":"${env.URL}\/charges\/${key}"}},&/' s.json
	sagarun run s.json -i one
	[ "$(cut -d' ' -f1,2 asked | paste -sd ' ')" = \
	    "POST /charges GET /charges/one%3Acharge POST /charges GET /charges/one%3Acharge" ]
	did b
}

@test "a request is undone if its output is not valid JSON" {
	answers "200 <html>" 200
	define "$(charge)"
	sed -i 's/"retry"/"output":"json",&/' s.json
	run -1 sagarun run s.json -i one
	[ "$(wc -l <asked)" = 2 ]
}

@test "a request can be sent to a Unix socket" {
	raftd --dev --listen unix:raftd.sock --port-file ready 2>raftd.log 3>&- &
	server=$!
	wait_for 60 test -e ready
	define '{"id":"a","http":{"socket":"raftd.sock","url":"http://x/v1/kv/a","method":"PUT",
	    "body":"7"}},{"id":"b","http":{"socket":"raftd.sock","url":"http://x/v1/kv/a?raw"},
	    "output":"text"},{"id":"c","run":["sh","-c","echo $1 >>did","sh","${steps.b.output}"]}'
	sagarun run s.json
	did 7
}

# Creates a certificate authority, ca.pem, and a certificate for localhost, server.pem.
make_certificates() {
	local new=(openssl req -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes)
	{
		"${new[@]}" -x509 -keyout ca.key -out ca.pem -subj /CN=authority
		"${new[@]}" -keyout server.key -out server.csr -subj /CN=localhost
		openssl x509 -req -in server.csr -CA ca.pem -CAkey ca.key -CAcreateserial \
		    -extfile <(echo subjectAltName=DNS:localhost) -out server.pem
		cat server.key >>server.pem
	} 2>openssl.log
}

# over_tls: puts a TLS proxy in front of the server of answers(), and points $URL at the proxy.
over_tls() {
	make_certificates
	socat -d -d OPENSSL-LISTEN:0,bind=127.0.0.1,fork,cert=server.pem,verify=0 \
	    "TCP:${URL#http://}" 2>socat.log 3>&- &
	tls=$!
	wait_for 60 grep -q 'listening on' socat.log
	URL=https://localhost:$(sed -n 's/.*listening on.*://p' socat.log)
}

@test "https: a request is sent only if the certificate is trusted, and fails otherwise" {
	answers '200 {"id":7}' 200
	over_tls
	define "$(charge)"
	run -1 --separate-stderr sagarun run s.json -i one
	[[ $stderr == *"step 'charge' could not be run: "*certificate* ]]
	[[ $stderr != *SHOAL_CA_FILE* ]]
	[ ! -e asked ]
	define "$(charge "" '"ca":"ca.pem"')"
	sagarun run s.json -i two
	asked 'POST /charges two:charge {"n":7}'
	define "$(charge "" '"ca":"none.pem"')"
	run -1 sagarun run s.json -i three
	[ "$(wc -l <asked)" = 1 ]
}

@test "redirects are followed only up to the configured limit, and not by default" {
	answers '307 Location: /there' '303 Location: /done' 200
	define "$(charge "" '"redirects":3')"
	sagarun run s.json -i one
	asked 'POST /charges one:charge {"n":7}' 'POST /there one:charge {"n":7}' \
	    'GET /done one:charge '
	local method status
	for method in PUT PATCH; do
		for status in 301 302 307 308; do
			answers "$status Location: /there" 200
			define "$(charge "" "\"redirects\":1,\"method\":\"$method\"")"
			sagarun run s.json -i "$method-$status"
			asked "$method /charges $method-$status:charge {\"n\":7}" \
			    "$method /there $method-$status:charge {\"n\":7}"
		done
	done
	answers '303 Location: /gone' 200 '302 Location: /done' 200
	define '{"id":"d","http":{"url":"${env.URL}/x","method":"DELETE","redirects":1}},
	    {"id":"p","http":{"url":"${env.URL}/y","body":"b","redirects":1}}'
	sagarun run s.json -i other
	asked 'DELETE /x other:d ' 'GET /gone other:d ' 'POST /y other:p b' 'GET /done other:p '
	answers '307 Location: ftp://127.0.0.1/x'
	define "$(charge '"max":1' '"redirects":2' | sed 's/"undo"/"x-undo"/')"
	run -1 --separate-stderr sagarun run s.json -i ftp
	[[ $stderr == *"the server redirects to 'ftp://127.0.0.1/x'"* ]]
	answers '307 Location: /there' 200
	define "$(charge)"
	run -1 sagarun run s.json -i two
	[ "$(cut -d' ' -f2 asked | paste -sd' ')" = /charges ]
	answers '302 Location: /round'
	define "$(charge '"max":1' '"redirects":2' | sed 's/"undo"/"x-undo"/')"
	run -1 --separate-stderr sagarun run s.json -i three
	[[ $stderr == *redirects* ]]
}

@test "a redirected request is sent only once, even if the connection is then reset" {
	answers 'keep 307 Location: /there' reset 200
	define "$(charge '"max":1' '"redirects":1' | sed 's/"undo"/"x-undo"/')"
	run -1 --separate-stderr sagarun run s.json -i one
	[[ $stderr == *"step 'charge' lost its connection"* ]]
	asked 'POST /charges one:charge {"n":7}' 'POST /there one:charge {"n":7}'
}

@test "a redirect to another server drops headers that contain an environment variable" {
	local url
	answers 200
	url=$URL
	another
	answers '307 Location: /near' "307 Location: $url/far"
	define '{"id":"a","http":{"url":"${env.URL}/a","redirects":2,
	    "headers":{"Idempotency-Key":"x${env.SECRET}"}}}'
	SECRET=7 sagarun run s.json -i one
	asked 'GET /a x7 ' 'GET /near x7 ' 'GET /far  '
	# A header without an environment variable is sent to the other server too.
	sed -i 's/env.SECRET/id/' s.json
	answers "307 Location: $url/far"
	sagarun run s.json -i two
	asked 'GET /a xtwo ' 'GET /far xtwo '
}

@test "a placeholder value cannot change the URL's path with dot segments" {
	local path name
	answers 200
	# ask PATH NAME: runs a saga that sends DELETE to PATH, with NAME as the parameter `name`.
	ask() {
		define '{"id":"a","http":{"url":"${env.URL}'"$1"'","method":"DELETE"}}' \
		    '"params":{"name":{}}'
		sagarun run s.json -p name="$2"
	}
	while read -r path name; do
		run -1 --separate-stderr ask "$path" "$name"
		[[ $stderr == *"into the URL's path"* ]]
	done <<-'END'
	/users/${params.name} ..
	/users/${params.name} .
	/users/${params.name}/keys ..
	/users/${params.name}?all ..
	/users/.${params.name} .
	/users/%2e${params.name} .
	/users/${params.name}${params.name} .
	END
	[ ! -e asked ]
	ask '/a/../b/${params.name}' ..c
	ask '/b?q=${params.name}' ..
	ask '/b/${params.name}' ...
	[ "$(cut -d' ' -f2 asked | paste -sd' ')" = '/a/../b/..c /b?q=.. /b/...' ]
}

@test "TERM aborts a request that has no reply yet, and resume sends it again" {
	answers hang 200
	define "$(charge)"
	sagarun run s.json -i one 3>&- &
	wait_for 60 test -s asked
	kill $!
	exits_with 4 wait $!
	sagarun resume one
	asked 'POST /charges one:charge {"n":7}' 'POST /charges one:charge {"n":7}'
}

@test "an invalid request definition is rejected before anything runs" {
	local wrong
	for wrong in '{}' '{"url":"x","method":"HEAD"}' '{"url":"${x}"}' \
	    '{"url":"x","json":"${y}"}' '{"url":"x","headers":{"a b":"c"}}' \
	    '{"url":"x","expect":[99]}' '{"url":"x","verify":false}'; do
		define "$(step a),{\"id\":\"b\",\"http\":$wrong}"
		run -65 sagarun run s.json
	done
	[ ! -e did ]
}

@test "a request waits for the lock of its step" {
	answers 200
	dlock till sh -c 'touch held; until [ -e go ] || [ -e stop ]; do sleep 0.01; done' 3>&- &
	wait_for 60 test -e held
	define "$(charge '"max":1' | sed '1s/"http"/"lock":"till","timeout":"300ms",&/')"
	run -1 sagarun run s.json -i one
	[ ! -e asked ]
	define "$(charge | sed '1s/"http"/"lock":"till","limit":"all:2",&/')"
	sagarun run s.json -i two 3>&- &
	touch go
	wait $!
	asked 'POST /charges two:charge {"n":7}'
}

@test "the outcome of a request is unknown if its lock is lost" {
	answers "late 200" 200
	define "$(charge | sed '1s/"http"/"lock":"till",&/')"
	sagarun run s.json -i one 3>&- &
	wait_for 60 test -s asked
	kill -9 "$(dlock who till --json | jq .pid)"
	wait_for 60 sh -c '! dlock who till >/dev/null'
	rm script
	wait $!
	[ "$(wc -l <asked)" = 2 ]
	[ "$(events one StepEnded | jq -r .result | paste -sd ' ')" = "unknown ok" ]
}
