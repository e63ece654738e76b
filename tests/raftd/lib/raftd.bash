# raftd: starts and stops nodes for the tests of raftd and its clients.
#
# bats: load lib/raftd
#       setup() { raftd_setup; }      enters the test's directory
#       teardown() { raftd_teardown; }

# shellcheck source=tests/lib/common.bash
source "${BASH_SOURCE[0]%/*}/../../lib/common.bash"
# shellcheck source=tests/lib/lease.bash
source "${BASH_SOURCE[0]%/*}/../../lib/lease.bash"

raftd_setup() {
	cd "$BATS_TEST_TMPDIR" || return
	nodes=()
	declare -gA address=() pid_of=()
}

# Stops the remaining nodes.  Each must exit with status 0, which under sanitizers rules out leaks.
raftd_teardown() {
	local pid code bad=0
	repeat_if_lease_expired
	for pid in "${nodes[@]}"; do
		wake "$pid" # a test that fails may leave it stopped
		kill "$pid" 2>/dev/null || continue
		code=0
		wait "$pid" || code=$?
		[ "$code" -eq 0 ] || {
			echo "raftd ended with $code:"
			tail -n 30 log*
			bad=1
		}
	done
	return "$bad"
}

# start_raftd [OPTION...]: starts a node, waits until it serves, and sets $raftd to its pid and $url
# to its URL.  Without --data, the node runs with --dev.  It logs to the file log.  In
# NAME-hosts.bats, the clients' URL names the node three times.
start_raftd() {
	local kind=--dev
	[[ " $* " != *" --data "* ]] || kind=
	rm -f port
	raftd $kind --listen "127.0.0.1:$(free_port)" --port-file port "$@" 2>>log 3>&- &
	raftd=$!
	nodes+=("$raftd")
	wait_for 60 serves_or_ended || return
	[ -e port ] || {
		cat log >&2
		return 1
	}
	url=http://127.0.0.1:$(<port)
	export RAFTD_STORE=$url
	[[ ${BATS_TEST_FILENAME-} != *-hosts.bats ]] ||
		RAFTD_STORE+=$(printf ',%s' "${url#http://}"{,})
}

serves_or_ended() { [ -e port ] || gone "$raftd"; }

# ---- Named nodes.  A node has the directory NAME and the files port.NAME and log.NAME.

# start_node NAME [OPTION...]: starts a node and waits until it listens.
start_node() {
	local name=$1 listens
	shift
	rm -f "port.$name"
	[[ " $* " == *" --listen "* ]] || set -- --listen "127.0.0.1:$(free_port)" "$@"
	raftd --data "$name" --name "$name" --port-file "port.$name" "$@" 2>>"log.$name" 3>&- &
	pid_of[$name]=$!
	nodes+=("$!")
	listens="$* "
	listens=${listens#*--listen }
	wait_for 60 node_serves "$name" || return
	[ -e "port.$name" ] || {
		cat "log.$name" >&2
		return 1
	}
	case ${listens%% *} in
	*:0) address[$name]=127.0.0.1:$(<"port.$name") ;;
	*) address[$name]=${listens%% *} ;;
	esac
}
node_serves() { [ -e "port.$1" ] || gone "${pid_of[$1]}"; }

# start_cluster N [OPTION...]: starts N nodes named a, b, c and so on, and waits for a leader.
start_cluster() {
	local n=$1 name
	shift
	for name in $(printf '%s\n' a b c d e f g | head -n "$n"); do
		start_node "$name" --bootstrap-expect "$n" \
		    ${address[a]+--join "${address[a]}"} "$@" || return
	done
	wait_for 60 has_leader "${address[a]}"
}

address_of() { echo "${address[$1]}"; }

# has_leader ADDRESS: succeeds if the node at this address knows a leader.
has_leader() {
	local to=(-m 5 "http://$1/v1/status/leader")
	[[ $1 != unix:* ]] || to=(-m 5 --unix-socket "${1#unix:}" http://x/v1/status/leader)
	[[ "$(curl -s "${to[@]}")" == '"'?*'"' ]]
}

# leader: prints the leader's name, according to the first node that knows a leader.
leader() {
	local name found
	for name in "${!address[@]}"; do
		found=$(curl -s -m 5 "http://${address[$name]}/v1/status/raft" | jq -r .LeaderName)
		[ -z "$found" ] || {
			echo "$found"
			return
		}
	done
	return 1
}

# status_of NAME FILTER: prints the node's /v1/status/raft through a jq filter.
status_of() { curl -sS -m 5 "http://${address[$1]}/v1/status/raft" | jq -r "$2"; }

# answer_of NAME METHOD PATH STATUS [CURL-ARGUMENT...]: sends a request to the node NAME, prints the
# body of the reply, and fails unless the reply has this status.
answer_of() {
	local url=http://${address[$1]}
	shift
	answer "$@"
}

kill_node() {
	kill -9 "${pid_of[$1]}"
	wait "${pid_of[$1]}" || true
	forget_node "${pid_of[$1]}"
}
stop_node() {
	kill "${pid_of[$1]}"
	wait "${pid_of[$1]}" || return
	forget_node "${pid_of[$1]}"
}
forget_node() {
	local left=() pid
	for pid in "${nodes[@]}"; do
		[ "$pid" = "$1" ] || left+=("$pid")
	done
	nodes=("${left[@]}")
}

# http METHOD PATH [CURL-ARGUMENT...]: sends a request to $url and prints the body of the reply.
# Saves the status in the file status, and the headers in the file head.
http() {
	local method=$1 path=$2
	shift 2
	curl -sS --max-time 60 -X "$method" -D head -o body -w '%{http_code}' "$@" "$url$path" \
	    >status
	cat body
}

# answer METHOD PATH STATUS [CURL-ARGUMENT...]: like `http`, but fails on any other status.
answer() {
	local method=$1 path=$2 want=$3
	shift 3
	http "$method" "$path" "$@"
	[ "$(<status)" = "$want" ] || {
		echo "$method $path: status $(<status), not $want" >&2
		return 1
	}
}

# header NAME: prints the value of a header of the last reply.
header() {
	sed -n "s/^$1: *//Ip" head | tr -d '\r'
}
