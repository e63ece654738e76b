# Access control of the daemons: limits on unauthenticated clients, and on requests from web pages.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../lib/common

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	printf 'write %s all\n' "$(printf secret | b2sum -l 256 | cut -d ' ' -f 1)" >tokens
	running=()
}
teardown() {
	local pid
	for pid in "${running[@]}"; do stop "$pid"; done
	[ -z "${open-}" ] || rm -r "$open"
}

# start DAEMON [OPTION...]: starts the daemon and waits until it listens.  Sets $port, and $daemon
# to its pid.
start() {
	local name=$1
	shift
	rm -f port
	[ "$name" != chordd ] || set -- --replicas 1 "$@"
	local command=("$name" --data "$name")
	# $change is a URL path that writes, and $done is its HTTP status if the write is permitted.
	# $look is another valid path.
	change=/v1/kv/a done=200 look=/v1/kv/alive
	if [ "$name" = vigil ]; then
		command=(vigil serve -s vigil)
		change="/v1/forget?host=none" done=404 look=/v1/jobs
	fi
	"${command[@]}" --listen 127.0.0.1:0 --port-file port "$@" 2>>"$name.log" 3>&- &
	daemon=$!
	running+=("$daemon")
	wait_for 60 serves_or_ended
	[ -s port ] || {
		cat "$name.log"
		return 1
	}
	port=$(<port)
}
serves_or_ended() { [ -s port ] || gone "$daemon"; }

# status CURL-ARGUMENT...: prints the HTTP status, and saves the reply in the file body.
status() { curl -s -m 60 -o body -w '%{http_code}' "$@"; }

memory_kib() { awk '$1 == "VmRSS:" { print $2 }' "/proc/$daemon/status"; }

# crowd [OPTION] COUNT: opens COUNT connections, and keeps them open until $crowd_fd is closed.
crowd() {
	mkfifo crowd.in
	"$B/tests/programs/crowd" "$@" "$port" <crowd.in >crowd.out 2>&1 3>&- &
	running+=($!)
	exec {crowd_fd}>crowd.in
	wait_for 60 test -s crowd.out
	[ "$(<crowd.out)" = "${*: -1} connected" ]
}

each_daemon() {
	local name
	for name in raftd chordd vigil; do
		"$@" "$name" || {
			echo "of $name"
			tail -n 5 "$name.log"
			return 1
		}
		stop "$daemon"
		rm -f crowd.*
	done
}

takes_no_body() {
	start "$1" --token-file tokens
	local path=/v1/kv/a before
	[ "$1" != raftd ] || path=/v1/snapshot
	[ "$1" != vigil ] || path=/v1/report
	wait_for 60 serves_good_clients "$1"
	before=$(memory_kib)
	[ "$(status -T tokens -X GET "http://127.0.0.1:$port/healthz")" = 200 ]
	# Without Expect, curl keeps sending the body after the daemon has stopped reading.
	head -c 100000000 /dev/zero >large
	[ "$(status -T large -H 'Expect:' "http://127.0.0.1:$port$path" || :)" != 200 ]
	large=(-T large -H 'Expect: 100-continue')
	[ "$1" != vigil ] || large+=(-X POST)
	[ "$(status "${large[@]}" "http://127.0.0.1:$port$path" || :)" = 403 ]
	[ "$(status "${large[@]}" -X GET "http://127.0.0.1:$port/healthz" || :)" = 413 ]
	[ $(($(memory_kib) - before)) -lt 20000 ]
}
serves_good_clients() {
	local how=(-X PUT -d yes)
	[ "$change" = /v1/kv/a ] || how=()
	[ "$(status "${how[@]}" -H 'Authorization: Bearer secret' \
	    "http://127.0.0.1:$port$look")" = 200 ]
}

@test "a daemon does not accept a request body from an unauthorized client" {
	each_daemon takes_no_body
}

bears_a_crowd() {
	local how
	for how in '' -s; do
		(
			ulimit -Hn 400
			ulimit -Sn 300
			start "$1" --token-file tokens
			echo "$daemon $port" >started
		)
		read -r daemon port <started
		running+=("$daemon")
		wait_for 60 serves_good_clients
		# shellcheck disable=SC2086 # $how may be empty
		crowd $how 2000
		for _ in 1 2 3 4 5; do serves_good_clients; done
		[ "$(memory_kib)" -lt 100000 ] || [ -n "${SHOAL_SAN-}" ]
		exec {crowd_fd}>&-
		kill "$daemon"
		wait_for 60 gone "$daemon"
		rm crowd.*
	done
}

@test "more idle or slow unauthenticated clients than descriptors do not block other clients" {
	each_daemon bears_a_crowd
}

# Clients stall in the HTTP header (-s) or the TLS handshake (-t).  The daemon has enough
# descriptors for all of them, but must still limit their number.
keeps_few_who_take_memory() {
	local how
	raftctl keygen --tls localhost
	for how in -s -t; do
		start "$1" --token-file tokens --tls-cert localhost.pem --tls-key localhost.key
		wait_for 60 serves_good_clients
		crowd "$how" 1500
		wait_for 60 has_few_connections "$1"
		exec {crowd_fd}>&-
		kill "$daemon"
		wait_for 60 gone "$daemon"
		rm crowd.*
	done
	rm ./*.pem ./*.key
}
has_few_connections() {
	curl -s -H 'Authorization: Bearer secret' "http://127.0.0.1:$port/metrics" >metrics
	[ "$(sed -n 's/^[a-z_]*_connections //p' metrics)" -lt 1100 ]
}

@test "a daemon keeps only a few of 1,500 slow unauthenticated connections open" {
	each_daemon keeps_few_who_take_memory
}

# Sends a request to HOST as a browser would from a page with the origin PAGE.
from_page() { # PAGE HOST CURL-ARGUMENT...
	status -H 'Accept-Language: en' ${1:+-H "Origin: $1"} -H "Host: $2" "${@:3}"
}

keeps_pages_out() {
	local here names=(--host ring.example --host me.example:1)
	[ "$1" = chordd ] || names=(--host ring.example --advertise me.example:1)
	local method=PUT
	[ "$1" != vigil ] || method=POST
	start "$1" "${names[@]}"
	here=127.0.0.1:$port
	wait_for 60 serves_good_clients
	# Refused: a form on another site, and a page whose name resolves to this address (DNS
	# rebinding), with and without a port.
	[ "$(from_page http://evil.example "$here" -X POST -d x "http://$here$change")" = 403 ]
	[ "$(from_page http://evil.example "$here" -X POST "http://$here/v1/leave")" != 202 ]
	[ "$(from_page null "$here" -X $method -d x "http://$here$change")" = 403 ]
	[ "$(from_page http://evil.example evil.example "http://$here$look")" = 403 ]
	grep -q -e '--host NAME' body
	[ "$(from_page http://evil.example:1 evil.example:1 -X $method -d x \
	    "http://$here$change")" = 403 ]
	[ "$(from_page '' evil.example "http://$here/")" = 403 ]
	# Allowed: the node's own page, directly, through a tunnel, and under its configured names.
	for host in "$here" localhost:1234 "[::1]:99" ring.example RING.example:80 me.example; do
		[ "$(from_page '' "$host" "http://$here/")" = 200 ]
		[ "$(from_page "http://$host" "$host" -X $method -d x \
		    "http://$here$change")" = $done ]
	done
	# The Host check applies only to browsers.
	[ "$(status -H 'Host: alias.example' -X $method -d x "http://$here$change")" = $done ]
}

@test "a cross-origin web page cannot write, and cannot read under its own host name" {
	each_daemon keeps_pages_out
}

# The files in /proc belong to the user if the process can dump core, and to root otherwise.
@test "a daemon with secrets leaves no core file" {
	[ "$(id -u)" -eq 0 ] || skip 'by design: only root can give a process to another user'
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: the search for leaks makes a process open'
	open=$(mktemp -d /tmp/shoal-doors.XXXXXX) # accessible to another user
	cp "$(command -v raftd)" tokens "$open"
	chmod -R a+rX "$open"
	chmod 777 "$open"
	for options in '' '--token-file tokens'; do
		rm -f "$open/port"
		# shellcheck disable=SC2086 # split into words on purpose
		(cd "$open" && exec setpriv --reuid 65534 --clear-groups ./raftd \
		    --data "d$options" --listen 127.0.0.1:0 --port-file port $options) \
		    2>>raftd.log 3>&- &
		running+=($!)
		wait_for 60 test -s "$open/port"
		stat -c %u "/proc/$!/environ" >>owners
	done
	[ "$(paste -sd ' ' owners)" = '65534 0' ]
}

# Resolving a host name with invalid bytes fails synchronously, before the lookup has started.
@test "an invalid address does not crash a node that is waiting for its cluster" {
	start raftd --bootstrap-expect 3
	local greeting=(-H 'Connection: Upgrade' -H 'Upgrade: raftd/1' -H 'X-Raftd-Cluster: none'
		-H 'X-Raftd-From: 0000000000000001' -H 'X-Raftd-To: any' -H 'X-Raftd-Name: x'
		-H 'X-Raftd-Expect: 3' -H $'X-Raftd-Address: \xff:1')
	[ "$(status "${greeting[@]}" "http://127.0.0.1:$port/v1/raft/link")" = 409 ]
	[ "$(status -X PUT "http://127.0.0.1:$port/v1/operator/raft/join?address=%FE:1")" = 200 ]
	wait_for 60 tries_address
}
tries_address() {
	status "http://127.0.0.1:$port/readyz?verbose" >code
	grep -q 'cannot connect' body
}

other_status() { setpriv --reuid 4321 --regid 4321 --clear-groups curl -s -w ' %{http_code}' "$@"; }

refuses_other_users() {
	start "$1"
	wait_for 60 serves_good_clients
	[[ $(other_status "http://127.0.0.1:$port$look") == *'only root'*token*' 403' ]]
	[[ $(other_status -X "$([ "$1" = vigil ] && echo POST || echo PUT)" \
	    "http://127.0.0.1:$port$change") == *' 403' ]]
	[ "$(status -H 'X-Forwarded-For: 192.0.2.1' "http://127.0.0.1:$port$look")" = 403 ]
	for path in /healthz /readyz /metrics; do
		[[ $(other_status "http://127.0.0.1:$port$path") == *' 200' ]]
	done
	case $1 in
	raftd) [[ $(other_status "http://127.0.0.1:$port/v1/raft/link") == *'different users'* ]] ;;
	chordd) [[ $(other_status "http://127.0.0.1:$port/v1/link") == *'different users'* ]] ;;
	esac
}

@test "without a token file, other local users get only health checks and metrics" {
	[ "$(id -u)" -eq 0 ] || skip 'by design: only root can be two users'
	each_daemon refuses_other_users
}

@test "a token alone encrypts the connection, and its removal locks the client out" {
	local here
	here=$(non_loopback_address)
	raftctl keygen key
	raftd --dev --listen "$here:0" --port-file port --key-file key 2>log 3>&- &
	running+=($!)
	wait_for 60 test -s port
	export RAFTD_STORE
	RAFTD_STORE=http://$here:$(<port)
	SHOAL_KEY_FILE=key raftctl token add ci --write shop/ --timeout 60s >ci.token
	SHOAL_TOKEN_FILE=ci.token raftctl put shop/a v
	SHOAL_TOKEN_FILE=ci.token run -77 raftctl get a
	SHOAL_KEY_FILE=key raftctl token rm ci
	SHOAL_TOKEN_FILE=ci.token run -77 raftctl get shop/a
	[[ $output == *'has been removed'* ]]
}

is_full() { [ "$(status "http://127.0.0.1:$port/healthz" -D head)" = 503 ]; }

@test "at its limit of connections a daemon says that nothing was done, and logs that once" {
	local fd fds=()
	raftctl keygen key
	(
		ulimit -n 300
		start raftd --key-file key
		echo "$daemon $port" >started
	)
	read -r daemon port <started
	running+=("$daemon")
	export RAFTD_STORE=http://127.0.0.1:$port
	raftctl put a old --timeout 60s
	# Only authenticated connections are safe from eviction, so each of them makes a request.
	for _ in {1..172}; do
		exec {fd}<>"/dev/tcp/127.0.0.1/$port"
		printf 'GET /v1/kv/a HTTP/1.1\r\nHost: a\r\n\r\n' >&"$fd"
		read -r -t 60 _ <&"$fd"
		fds+=("$fd")
	done
	wait_for 60 is_full
	grep -qi '^X-Raftd-Outcome: none' head
	run -75 raftctl put a new --timeout 1s
	SHOAL_KEY_FILE=key run -75 raftctl put a new --timeout 1s
	[ "$(grep -c 'too many connections' raftd.log)" -eq 1 ]
	for fd in "${fds[@]}"; do exec {fd}>&-; done
	[ "$(raftctl get a --timeout 60s)" = old ]
}

@test "a restarted node without a leader does not report a valid token as unknown" {
	local here name ports=() pids=()
	here=$(non_loopback_address)
	raftctl keygen key
	ports=("$(free_port)" "$(free_port)")
	node() {
		raftd --data "node$1" --listen "$here:${ports[$1]}" --key-file key \
		    --bootstrap-expect 2 --join "$here:${ports[0]}" 2>>log 3>&- &
		running+=($!) pids[$1]=$!
	}
	node 0
	node 1
	export RAFTD_STORE=http://$here:${ports[0]}
	SHOAL_KEY_FILE=key raftctl token add ci --write shop/ --timeout 60s >ci.token
	for name in 0 1; do stop "${pids[name]}"; done
	node 0
	SHOAL_TOKEN_FILE=ci.token wait_for 60 exits_with 75 raftctl get shop/a
	node 1
	SHOAL_TOKEN_FILE=ci.token raftctl put shop/a v --timeout 60s
}
