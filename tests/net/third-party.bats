# Requests to servers that are not stores: sagarun's steps, vigil's webhooks and tally's collectors.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../sagarun/lib/sagarun

setup() {
	sagarun_setup
	export VIGIL_STORE=$PWD/vigil TALLY_STORE=$PWD/tally VIGIL_RECEIVERS=$PWD/receivers
	unset {http,https,all,no}_proxy {HTTPS,ALL,NO}_PROXY
	tally inc a_total
	servers=()
}
teardown() {
	local pid
	for pid in "${servers[@]}"; do stop "$pid"; done
	sagarun_teardown
}

# serve NAME LINE...: starts a mock server that logs its requests in the file NAME, and sets $url.
serve() {
	printf '%s\n' "${@:2}" >"$1.script"
	"$B/tests/programs/answers" "$1.port" "$1.script" "$1" 3>&- &
	servers+=($!)
	wait_for 60 test -s "$1.port"
	url=http://127.0.0.1:$(<"$1.port")
}

# add_tls: puts TLS in front of $url.  The CA is ca.pem, and other/ca.pem is unrelated.
add_tls() {
	needs socat
	raftctl keygen --tls localhost
	mkdir other
	(cd other && raftctl keygen --tls localhost)
	cat localhost.pem localhost.key >server.pem
	socat -d -d OPENSSL-LISTEN:0,bind=127.0.0.1,fork,cert=server.pem,verify=0 \
	    "TCP:${url#http://}" 2>socat.log 3>&- &
	servers+=($!)
	wait_for 60 grep -q 'listening on' socat.log
	url=https://localhost:$(sed -n '/listening on/{s/.*://p;q}' socat.log)
}

# post_step [HTTP-KEYS] [KEYS]: runs a saga with one POST to $url.
post_step() {
	define '{"id":"a","retry":{"delay":0}'"${2:+,$2}"',
	    "http":{"url":"'"$url"'","json":{"a":1}'"${1:+,$1}"'}}'
	sagarun run s.json
}

post_alert() {
	(umask 077 && echo "webhook $url" >receivers)
	vigil notify --test
}

push_metrics() { tally push "$url/metrics/job/a"; }

# Prints replies that break a rule of HTTP, or a limit of our own parser, as formats for printf.
odd_replies() {
	local ok='HTTP/1.1 200 OK\r\n' two='Content-Length: 2\r\n'
	local chunked='Transfer-Encoding: chunked\r\n' chunks='\r\n2\r\n{}\r\n0\r\n\r\n'
	printf '%s\n' "$ok$two\r\n{}" \
	    'HTTP/1.1 200 OK\nContent-Type: text/plain\n\n{}' \
	    "${ok}Content-Type: text/plain\n\n{}" \
	    "$ok\r\n{}%1500000s" \
	    "$ok$(printf 'X-%d: a\\r\\n' {1..120})$two\r\n{}" \
	    "${ok}X-Long: a%70000sa\r\n$two\r\n{}" \
	    "${ok}X A: b\r\n$two\r\n{}" \
	    "${ok}X-A : b\r\n$two\r\n{}" \
	    "${ok}X-A: b\r\n c\r\n$two\r\n{}" \
	    "${ok}X-A: \001\351\r\n$two\r\n{}" \
	    "${ok}no colon\r\n$two\r\n{}" \
	    "$ok$two$two\r\n{}" \
	    "$ok$chunked$chunked$chunks" \
	    "$ok$two$chunked$chunks" \
	    "${ok}Transfer-Encoding: identity\r\n\r\n{}" \
	    "$ok$chunked\r\n2;a=b\r\n{}\r\n0\r\nX-Trailer: a\r\n\r\n" \
	    "HTTP/1.1 100 Continue\r\n\r\n$ok$two\r\n{}" \
	    'HTTP/1.0 200\r\n\r\n{}' \
	    "${ok}Content-Length: 9\r\n\r\n{}" \
	    'hello\r\n'
}

@test "an odd reply is a success for a step, a webhook and a push exactly if it is one for curl" {
	local format send wanted accepted=0
	needs curl
	serve asked 'file reply'
	while IFS= read -r format; do
		echo "reply: ${format:0:90}"
		# shellcheck disable=SC2059 # the line is a format
		printf "$format" >reply
		wanted=0
		curl -fsS -m 60 -o /dev/null -d '{}' "$url" || wanted=1
		accepted=$((accepted + !wanted))
		for send in post_step post_alert push_metrics; do
			: >asked
			run "$send"
			[ $((status != 0)) = $wanted ]
			[ $wanted = 1 ] || [ "$(grep -cE '^(POST|PUT) ' asked)" = 1 ]
		done
	done < <(odd_replies)
	[ $accepted -ge 15 ]
	[ $accepted -le 18 ]
}

@test "a step whose output is too large fails without repeating its request" {
	serve asked 'file reply'
	printf 'HTTP/1.1 200 OK\r\n\r\n%1048576s' a >reply
	post_step '' '"output":"text"'
	echo b >>reply
	run -1 post_step '' '"output":"text"'
	[[ $output == *'larger than 1 MiB'* ]]
	[ "$(wc -l <asked)" = 2 ]
}

@test "a step accepts an odd reply from a Unix socket, and ignores the proxy there" {
	needs socat
	serve asked 'file reply'
	printf 'HTTP/1.1 200 OK\n\nok' >reply
	socat UNIX-LISTEN:api.sock,fork "TCP:${url#http://}" 3>&- &
	servers+=($!)
	wait_for 60 test -S api.sock
	url=http://api/charges
	http_proxy=http://127.0.0.1:1 post_step "\"socket\":\"$PWD/api.sock\""
	grep -q '^POST /charges ' asked
}

@test "a body has no Content-Type unless the step names it" {
	needs socat
	serve asked 200
	socat -v UNIX-LISTEN:api.sock,fork "TCP:${url#http://}" 2>traffic 3>&- &
	servers+=($!)
	wait_for 60 test -S api.sock
	define '{"id":"a","http":{"url":"http://api/","body":"a=%","socket":"'"$PWD"'/api.sock"}}'
	sagarun run s.json
	grep -q '^Content-Length: 3' traffic
	run -1 grep -i '^Content-Type' traffic
}

@test "the proxy gets all requests except those to loopback and to hosts in no_proxy" {
	local send direct
	serve proxy '200 {}'
	export http_proxy=$url
	serve asked '200 {}'
	direct=$url
	for send in post_step post_alert push_metrics; do
		: >proxy
		url=$direct $send
		url=${direct/127.0.0.1/localhost} $send
		# This form of 127.0.0.1 needs no DNS, and does not count as loopback.
		no_proxy='*' url=${direct/127.0.0.1/0x7f000001} $send
		[ ! -s proxy ]
		url=${direct/127.0.0.1/0x7f000001} $send
		grep -E "^(POST|PUT) http://[^/]*:${direct##*:}/" proxy
	done
	[ "$(grep -cE '^(POST|PUT) ' asked)" = 9 ]
}

@test "a redirect uses the proxy only if its own host needs it" {
	serve asked 200
	serve proxy "307 Location: $url/there"
	export http_proxy=$url
	url=http://shop.invalid post_step '"redirects":1'
	grep -q '^POST /there ' asked
	[ "$(wc -l <proxy)" = 1 ]
}

@test "the CA file of a step or a store replaces the system's certificates" {
	needs openssl
	unshare -rm true || skip 'by design: this needs a mount namespace'
	[ -d /etc/ssl/certs ] || skip 'by design: this system has no directory of certificates'
	serve asked '200 "leader"'
	add_tls
	mkdir certs
	cp ca.pem certs/ca-certificates.crt
	openssl rehash certs
	trusting() { unshare -rm sh -c 'mount --bind certs /etc/ssl/certs && exec "$@"' - "$@"; }
	define '{"id":"a","http":{"url":"'"$url"'","ca":"other/ca.pem"}}'
	run -1 trusting sagarun run s.json
	[[ $output == *"only the CAs in '"*"other/ca.pem' are trusted"* ]]
	SHOAL_CA_FILE=other/ca.pem run ! trusting raftctl -s "$url" put a b
	[[ $output == *"only the CAs in 'other/ca.pem' are trusted"* ]]
	[ ! -e asked ]
	define '{"id":"a","http":{"url":"'"$url"'"}}'
	trusting sagarun run s.json
}

@test "a CA file that cannot be used is reported with the cause" {
	serve asked 200
	add_tls
	run -1 post_step '"ca":"missing.pem"'
	[[ $output == *missing.pem*'No such file'* ]]
	SHOAL_CA_FILE=s.json run ! raftctl -s "$url" get a
	[[ $output == *"'s.json' has no certificates in PEM format"* ]]
}

@test "files of receivers, headers and settings in UTF-16 are reported as such" {
	umask 077
	printf '\xff\xfea\0:\0 \0b\0\n\0' >receivers
	run ! vigil notify --test
	[[ $output == *UTF-16* ]]
	run ! tally push --header-file receivers http://127.0.0.1:1
	[[ $output == *UTF-16* ]]
	SHOAL_ENV=$PWD/receivers run ! dlock a true
	[[ $output == *UTF-16* ]]
}

@test "SHOAL_CA_FILE adds to the system's certificates for webhooks and pushes, in one connection" {
	local send
	serve asked '200 {}'
	add_tls
	for send in post_alert push_metrics; do
		SHOAL_CA_FILE=ca.pem $send
		SHOAL_CA_FILE=other/ca.pem SSL_CERT_FILE=ca.pem $send
		SHOAL_CA_FILE=missing.pem SSL_CERT_FILE=ca.pem $send
		SHOAL_CA_FILE=missing.pem run ! $send
		[[ $output == *missing.pem*'No such file'* ]]
	done
	[ "$(grep -c 'accepting connection' socat.log)" = 8 ]
}

@test "a silent name server does not keep a step beyond its timeout" {
	define '{"id":"a","timeout":"1s","retry":{"max":1},"http":{"url":"http://shop.invalid/"}}'
	printf '7.87\n%s\n' "$(curl --version | awk '{ print $2; exit }')" | sort -CV ||
	    skip 'by design: libcurl before 7.87 waits for the lookup'
	export ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0
	LD_PRELOAD=$B/tests/programs/resolver_preload.so run -1 timeout 60 sagarun run s.json
	[[ $output == *'could not be run'*'timed out'* ]]
}
