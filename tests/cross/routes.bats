# Checks the access right that each route of the daemons requires against tests/cross/routes.
#
# routes/NAME lists all routes as `NAME --routes` prints them.  Add a new route there by hand, with
# the right that it should require.  routes/NAME.requests lists requests and their statuses with no
# token, a read token, an admin token and an invalid token.  Released clients rely on them.
bats_require_minimum_version 1.5.0

load ../lib/common

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	tables=$BATS_TEST_DIRNAME/routes
	for right in ping add read write admin; do
		printf '%s %s %s\n' $right \
		    "$(printf %s $right | b2sum -l 256 | cut -d ' ' -f 1)" $right
	done >tokens
}
teardown() { [ -z "${daemon-}" ] || stop "$daemon"; }

# daemon NAME [OPTION...]: replaces this shell with raftd, chordd or vigil serve.
daemon() {
	if [ "$1" = vigil ]; then
		exec vigil serve -s vigil "${@:2}"
	fi
	exec "$@"
}

# start NAME: starts a daemon that requires tokens, and sets $at to its address.
start() {
	local how=(--dev)
	[ "$1" != vigil ] || how=()
	daemon "$1" "${how[@]}" --listen 127.0.0.1:0 --port-file port \
	    --token-file tokens 2>log 3>&- &
	daemon=$!
	wait_for 60 serves_or_ended
	at=127.0.0.1:$(<port)
	wait_for 60 is_ready
}
serves_or_ended() { [ -s port ] || gone "$daemon"; }
is_ready() { [ "$(status none GET /readyz)" = 200 ]; }

# status TOKEN METHOD TARGET [CURL-ARGUMENT...]: sends a request with this token, or without a token
# for "none", and prints the HTTP status.
status() {
	local how=(-X "$2") code fd curl
	[ "$1" = none ] || how+=(-H "Authorization: Bearer $1")
	[ "$2" != HEAD ] || how=("${how[@]:2}" -I)
	# Some replies are endless streams, so read only the status line.
	exec {fd}< <(exec curl -siN -m 60 --path-as-is "${how[@]}" "${@:4}" "http://$at$3")
	curl=$!
	read -r _ code _ <&"$fd" || :
	exec {fd}<&-
	kill "$curl" 2>/dev/null || :
	echo "$code"
}

@test "each daemon's --routes output matches the checked-in table of routes and rights" {
	for name in raftd chordd vigil; do
		(daemon "$name" --routes) >seen
		diff "$tables/$name" seen
		run -1 grep -vE ' (open|ping|add|read|write|admin|node)$' seen
	done
}

# Checks a route with each token.  A refused request has no effect, so the order does not matter.
holds() { # RIGHT METHOD TARGET
	local who got
	for who in none wrong ping add read write admin; do
		got=$(status $who "$2" "${3/WHO/$who}")
		case $3-$1-$who in
		/v1/operator/key-*) [ "$got" = 403 ] ;; # also requires the cluster key
		*-node-*) [[ $got == 4?? ]] ;;          # requires the credentials of a node
		*-open-* | *-read-read | *-read-write | *-write-write | *-add-add | *-add-write | \
		    *-ping-ping | *-ping-add | *-ping-write | *-admin)
			[ "$got" != 403 ]
			;;
		*) [ "$got" = 403 ] ;;
		esac || {
			echo "$2 $3 takes the right '$1', and with token '$who' it is $got"
			return 1
		}
	done
}

@test "each route of a running daemon requires the right that the table lists" {
	for name in raftd chordd vigil; do
		start "$name"
		# A ping has its token in the path.
		grep -v leave "$tables/$name" | while read -r method path right; do
			[ "$path" != '/ping/*' ] || path=/ping/WHO/x
			holds "$right" "$method" "${path/%\*/x}"
		done
		[ "$name" != chordd ] || holds admin POST /v1/leave
		stop "$daemon"
		rm port
	done
}

# Sends each request of the table on stdin with each token, and prints the statuses.
requests_of() {
	local method target body how who
	local value # the id that POST /v1/values returns
	value=$(printf v | b2sum -l 256 | cut -d ' ' -f 1)
	while read -r method target _; do
		how=()
		body=
		case "$method $target" in
		'PUT /v1/txn') body='[]' ;;
		'PUT /v1/session/create') body='{}' ;;
		*'/v1/kv/a' | *'/v1/values') body=v ;;
		esac
		[ "$method" = GET ] || how=(-d "$body")
		[[ $method != HEAD && $method != OPTIONS ]] || how=()
		printf '%s %s' "$method" "$target"
		for who in none read admin wrong; do
			printf ' %s' "$(status $who "$method" "${target/VALUE/$value}" "${how[@]}")"
		done
		printf '\n'
	done
}

@test "requests return the HTTP statuses that clients expect" {
	for name in raftd chordd; do
		start "$name"
		requests_of <"$tables/$name.requests" >seen
		diff "$tables/$name.requests" seen
		stop "$daemon"
		rm port
	done
}
