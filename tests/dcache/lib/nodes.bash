# nodes: memcached or Redis servers that a test can kill, stop, cut off and start again.
#
# Source it after faults.bash, in a directory of the test.  Each node is reached by a link of
# tests/programs/proxy, so its port stays the same when the server restarts.

# shellcheck source=tests/lib/redis.bash
source "${BASH_SOURCE[0]%/*}/../../lib/redis.bash"
PATH+=:$(realpath "${BASH_SOURCE[0]%/*}/../../..")/build/valkey/bin # from make deps-servers

# shellcheck disable=SC2034 # The suites read these variables.
node_names=()
node_options=() # further options of the servers
declare -gA node_pid=() # bats sources this from a function

# start_nodes KIND COUNT [PARAMETERS]: starts memcached, redis or valkey servers, and sets
# $nodes_store to a URL that names them all.  The kinds rediss, sentinel and cluster give a single
# installation of that form, without copies.
start_nodes() {
	local kind=$1 i name links=() hosts=
	node_kind=$kind
	node_names=()
	if [[ $kind == @(rediss|sentinel|cluster) ]]; then
		redis_deploy "$kind"
		nodes_store=$(with_param "$redis_store" "${3#copies=*&}")
		return
	fi
	for ((i = 0; i < $2; i++)); do
		name=node$i
		node_names+=("$name")
		start_node "$name"
		links+=("$name=unix:$PWD/$name.sock")
	done
	start_proxy "${links[@]}"
	for name in "${node_names[@]}"; do
		hosts+=${hosts:+,}127.0.0.1:$(link_port "$name")
	done
	[ "$kind" = memcached ] && nodes_store=memcached://$hosts || nodes_store=redis://$hosts
	nodes_store+=${3:+?$3}
}

# start_node NAME: starts a server without any data.
start_node() {
	rm -f "$1.sock"
	case $node_kind in
	memcached)
		needs memcached
		memcached -u "$(id -un)" -s "$PWD/$1.sock" -m 64 -t 1 "${node_options[@]}" \
		    >>"$1.log" 2>&1 3>&- &
		;;
	*)
		needs "$node_kind-server"
		"$node_kind-server" --port 0 --unixsocket "$PWD/$1.sock" --save '' --dir "$PWD" \
		    "${node_options[@]}" >>"$1.log" 2>&1 3>&- &
		;;
	esac
	node_pid[$1]=$!
	wait_for 60 socket_listens "$PWD/$1.sock"
}

kill_node() {
	kill -KILL "${node_pid[$1]}" 2>/dev/null || :
	wait "${node_pid[$1]}" 2>/dev/null || :
}

# Stops all servers and the proxy.  Call it in teardown.
end_nodes() {
	local name
	[ -z "${redis_store-}" ] || stop "$server"
	for name in "${node_names[@]}"; do
		kill_node "$name"
	done
	node_names=()
	end_proxy
}
