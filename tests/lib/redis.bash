# redis: starts Redis with TLS, behind Sentinels or as a Cluster.  Source it after common.bash.
#
# A node NAME keeps its files in the directory NAME, and also listens on NAME.sock.  It has the same
# port again when it is restarted.  REDIS_SERVER=PATH chooses the server program.  With
# redis_tls=1, all ports of clients and replicas use TLS.

# shellcheck disable=SC2034 # the tests read these variables
redis_tls=
declare -gA redis_pid=()

# redis_port NAME: prints the node's port, which is chosen at the first call.
redis_port() {
	[ -s "$1/port" ] || { mkdir -p "$1" && free_port >"$1/port"; }
	echo "$(<"$1/port")"
}
# redis_cli NAME COMMAND...: runs a Redis command on the node, and prints the reply.
redis_cli() { redis-cli -s "$1.sock" "${@:2}" 2>&1 | tr -d '\r'; }
# redis_says NAME PATTERN COMMAND...: succeeds if the node's reply to the command matches PATTERN.
redis_says() { redis_cli "$1" "${@:3}" | grep -Eq "$2"; }

# redis_exec NAME [OPTION...]: replaces this shell by the node.
redis_exec() {
	local port listen
	port=$(redis_port "$1")
	listen=(--port "$port")
	[ -z "$redis_tls" ] || listen=(--port 0 --tls-port "$port" --tls-auth-clients no
	    --tls-cert-file "$PWD/localhost.pem" --tls-key-file "$PWD/localhost.key"
	    --tls-ca-cert-file "$PWD/ca.pem" --tls-replication yes --tls-cluster yes)
	touch "$1/conf"
	exec "${REDIS_SERVER:-redis-server}" "$PWD/$1/conf" "${listen[@]}" --bind 127.0.0.1 \
	    --unixsocket "$PWD/$1.sock" --dir "$PWD/$1" "${@:2}" >>"$1/log" 2>&1 3>&-
}
redis_exec_data() { redis_exec "$1" --save '' --repl-diskless-sync-delay 0 "${@:2}"; }
redis_exec_sentinel() { redis_exec "$1" --sentinel; }
redis_exec_member() {
	redis_exec_data "$1" --cluster-enabled yes --cluster-port "$(redis_port "$1/bus")" "${@:2}"
}

# redis_prepare NAME...: chooses the ports before the nodes start, and creates the certificates.
redis_prepare() {
	local name
	needs "${REDIS_SERVER:-redis-server}" redis-cli
	for name; do
		redis_port "$name"
		redis_port "$name/bus"
	done >/dev/null
	[[ -z $redis_tls || -e localhost.pem ]] || raftctl keygen --tls localhost >/dev/null 2>&1
}
# redis_await NAME...: waits until each node replies to PING.
redis_await() {
	local name
	for name; do wait_for 60 redis_says "$name" 'PONG|NOAUTH|NOPERM' ping; done
}

# redis_node data|sentinel|member NAME [OPTION...]: starts a node; stop_started stops it.
redis_node() {
	redis_prepare "$2"
	"redis_exec_$1" "${@:2}" &
	redis_pid[$2]=$!
	started $!
	redis_await "$2"
}
# redis_kill NAME: kills the node with SIGKILL, and waits until it has exited.
redis_kill() {
	kill -KILL "${redis_pid[$1]}"
	wait "${redis_pid[$1]}" 2>/dev/null || :
}

# redis_url SUFFIX PATH NAME...: prints a URL with these nodes, such as redis+cluster://HOST,HOST.
# Certificates have only the name localhost, while the nodes announce 127.0.0.1.
redis_url() {
	local name hosts='' host=127.0.0.1
	[ -z "$redis_tls" ] || host=localhost
	for name in "${@:3}"; do hosts+=${hosts:+,}$host:$(redis_port "$name"); done
	echo "redis${redis_tls:+s}$1://$hosts$2${redis_tls:+?ca-file=$PWD/ca.pem}"
}
# with_param URL PARAMETER: prints the URL with the query parameter appended.
with_param() { if [[ $1 == *\?* ]]; then echo "$1&$2"; else echo "$1?$2"; fi; }

# redis_monitor SENTINEL PORT [QUORUM]: configures a new Sentinel for the primary "main".
redis_monitor() {
	mkdir -p "$1"
	[ -s "$1/conf" ] || printf '%s\n' "sentinel monitor main 127.0.0.1 $2 ${3-1}" \
	    'sentinel failover-timeout main 2000' >"$1/conf"
}

# redis_join NAME NAME NAME [NAME...]: forms a Cluster whose first three nodes get the slots.
redis_join() {
	local name epoch=0
	if ! redis_says "$1" slots_assigned:16384 cluster info; then
		# With distinct epochs, the nodes have no collisions to resolve during the test.
		for name; do redis_cli "$name" cluster set-config-epoch $((++epoch)); done
		redis_cli "$1" cluster addslotsrange 0 5460
		redis_cli "$2" cluster addslotsrange 5461 10922
		redis_cli "$3" cluster addslotsrange 10923 16383
		for name; do redis_meet "$name" "$@"; done
	fi >/dev/null
	for name; do wait_for 60 redis_says "$name" cluster_state:ok cluster info; done
}
# redis_meet NAME OTHER...: sends CLUSTER MEET to the node for each other node whose name sorts
# before its own.
redis_meet() {
	local other
	for other in "${@:2}"; do
		[[ $other < $1 ]] || continue
		redis_cli "$1" cluster meet 127.0.0.1 "$(redis_port "$other")" \
		    "$(redis_port "$other/bus")"
	done
}

# Creates a long-lived certificate, because some suites set the clients' clocks to distant dates.
redis_use_lasting_certificate() {
	redis_tls=1
	[ ! -e localhost.pem ] || return 0
	faketime -f '@2001-01-01 00:00:00' openssl req -x509 -newkey ec -nodes -days 36500 \
	    -pkeyopt ec_paramgen_curve:P-256 -subj /CN=localhost -keyout localhost.key \
	    -addext subjectAltName=DNS:localhost -out localhost.pem 2>/dev/null
	cp localhost.pem ca.pem
}

# redis_deploy rediss|sentinel|cluster [OPTION...]: starts the smallest installation of this form
# for a conformance suite.  Its nodes are one job, so that they can be killed and stopped like a
# single server: $server is -PID.  $redis_store is the URL, and redis.sock leads to a primary.
redis_deploy() {
	[ "$1" != rediss ] || redis_use_lasting_certificate
	redis_prepare r1 r2 r3
	[ "$1" != sentinel ] || redis_monitor r2 "$(redis_port r1)"
	set -m
	case $1 in
	rediss) redis_exec_data r1 "${@:2}" & ;;
	sentinel) redis_exec_data r1 "${@:2}" | redis_exec_sentinel r2 & ;;
	cluster)
		redis_exec_member r1 "${@:2}" | redis_exec_member r2 "${@:2}" |
		    redis_exec_member r3 "${@:2}" &
		;;
	esac
	set +m
	server=-$(jobs -p %%)
	started "$server"
	ln -sf r1.sock redis.sock
	redis_await r1
	case $1 in
	rediss) redis_store=$(redis_url '' '' r1) ;;
	sentinel)
		redis_await r2
		redis_store=$(redis_url +sentinel /main r2)
		;;
	cluster)
		redis_await r2 r3
		redis_join r1 r2 r3
		redis_store=$(redis_url +cluster '' r1 r2 r3)
		;;
	esac
}
