# Helpers for the suites of dlock: load lib/dlock
#
# Each test has its own directory and store, $DLOCK_STORE.  The name of the test file,
# dlock-KIND.bats or dlock-KIND-TOPIC.bats, selects the kind of store:
#
#     redis, raftd, consul, etcd, postgres  a single server
#     s3                                    MinIO
#     rediss, sentinel, cluster             Redis in that form, which is in $redis_form
#     quorum                                three Redis servers
#     hosts                                 a single raftd that the URL names three times
#     pgbouncer                             PostgreSQL through PgBouncer
#     any other name                        a directory

bats_require_minimum_version 1.5.0
# shellcheck disable=SC1091 # That file is checked separately.
source "${BASH_SOURCE[0]%/*}/../../lib/faults.bash"
# shellcheck source=tests/lib/lease.bash
source "${BASH_SOURCE[0]%/*}/../../lib/lease.bash"
# shellcheck source=tests/lib/postgres.bash
source "${BASH_SOURCE[0]%/*}/../../lib/postgres.bash"
# shellcheck source=tests/lib/redis.bash
source "${BASH_SOURCE[0]%/*}/../../lib/redis.bash"
# shellcheck source=tests/lib/s3.bash
source "${BASH_SOURCE[0]%/*}/../../lib/s3.bash"
PATH+=:$(realpath "${BASH_SOURCE[0]%/*}/../../..")/build/consul/bin # from make deps-servers

# PostgreSQL is slow to create, so the tests of a file share a server.
setup_file() {
	[[ ${BATS_TEST_FILENAME##*/} == dlock-@(postgres|pgbouncer)* ]] || return 0
	# Locks must not depend on the defaults of a session.
	postgres_start default_transaction_isolation=serializable synchronous_commit=off
	[[ ${BATS_TEST_FILENAME##*/} != dlock-pgbouncer* ]] || pgbouncer_start
}
teardown_file() { postgres_stop; }

dlock_setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	use_noon_zone
	store=${BATS_TEST_FILENAME##*/dlock-}
	store=${store%.bats}
	store=${store%%-*}
	case $store in
	redis | rediss | sentinel | cluster) "start_$store" ;;
	quorum) start_quorum ;;
	raftd) start_raftd ;;
	hosts)
		start_raftd
		DLOCK_STORE+=$(printf ',%s' "${DLOCK_STORE#http://}"{,})
		;;
	consul) start_consul ;;
	etcd) start_etcd ;;
	s3) start_s3 ;;
	postgres | pgbouncer) connect_postgres ;;
	*)
		store="file"
		export DLOCK_STORE=$BATS_TEST_TMPDIR/locks
		;;
	esac
}

dlock_teardown() {
	stop_started
	repeat_if_lease_expired
	end_proxy
}

# --- Servers.  $server is the pid of the running server. ---

# start_redis [OPTION...]: starts Redis with these server options, and sets DLOCK_STORE.
# shellcheck disable=SC2120 # The tests pass options.
start_redis() {
	if [ -n "${redis_form-}" ]; then
		store=redis
		redis_deploy "$redis_form" "$@"
		export DLOCK_STORE=$redis_store
		return
	fi
	needs redis-server redis-cli
	"${REDIS_SERVER:-redis-server}" --port 0 --unixsocket "$PWD/redis.sock" --save '' \
	    --dir "$PWD" "$@" >>redis.log 3>&- &
	server=$!
	started $server
	export DLOCK_STORE="redis://localhost?socket=$PWD/redis.sock"
	wait_for 60 redis_serves redis.sock
}

start_s3() {
	start_s3_server
	export DLOCK_STORE=s3://$s3_root/locks
}

start_rediss() { redis_form=rediss && start_redis; }
start_sentinel() { redis_form=sentinel && start_redis; }
start_cluster() { redis_form=cluster && start_redis; }

# redis_serves SOCKET: succeeds if the server has loaded its data and replies to PING, even with an
# authentication error.
redis_serves() { [[ $(redis-cli -s "$1" ping 2>&1) =~ PONG|NOAUTH|NOPERM ]]; }

# Starts three Redis servers.  Redis cannot choose a free port, so clients use the proxy links s1 to
# s3.  The links store1 to store3 are for a client that a test cuts off separately.
start_quorum() {
	needs redis-server redis-cli
	start_three
	start_proxy s1="unix:$PWD/redis1" s2="unix:$PWD/redis2" s3="unix:$PWD/redis3" \
	    store1="unix:$PWD/redis1" store2="unix:$PWD/redis2" store3="unix:$PWD/redis3"
	DLOCK_STORE=$(quorum_by s)
	export DLOCK_STORE
}
# quorum_by PREFIX: prints a quorum URL that uses the proxy links PREFIX1 to PREFIX3.
quorum_by() {
	echo "redis+quorum://$(sed -n "s/^$1[1-3] /127.0.0.1:/p" ports | paste -s -d ,)"
}
# start_three [OPTION...]: starts three Redis servers in one process group, so that a signal to
# $server (-PGID) reaches all of them.
start_three() {
	local i
	set -m
	one_of_three 1 "$@" | one_of_three 2 "$@" | one_of_three 3 "$@" &
	set +m
	server=-$(jobs -p %%)
	started "$server"
	for i in 1 2 3; do wait_for 60 redis_serves redis$i; done
}
# one_of_three I [OPTION...]: executes Redis server number I of the quorum.
one_of_three() {
	mkdir -p "three/$1"
	exec redis-server --port 0 --unixsocket "$PWD/redis$1" --save '' --dir "$PWD/three/$1" \
	    "${@:2}" >>"redis$1.log" 3>&-
}
redis_at() { redis-cli -s "redis$1" "${@:2}" 2>&1 | grep -v 'Could not connect'; }

# start_raftd [OPTION...]: starts a single raftd, and sets DLOCK_STORE.
# shellcheck disable=SC2120 # The tests pass options.
start_raftd() {
	local kind=
	[[ " $* " == *" --data "* ]] || kind="--dev --listen 127.0.0.1:$(free_port)"
	rm -f port
	# shellcheck disable=SC2086 # these are two options
	raftd $kind --port-file port --session-ttl-min 500ms "$@" 2>>raftd.log 3>&- &
	server=$!
	started $server
	wait_for 60 test -s port
	DLOCK_STORE=http://127.0.0.1:$(<port)
	export DLOCK_STORE
}

# start_consul [OPTION...]: starts Consul.  Consul can neither disable its cluster ports nor choose
# free ports, so each test binds its own loopback address.
# shellcheck disable=SC2120 # The tests pass options.
start_consul() {
	local n=$BASHPID
	needs consul
	[ $# -gt 0 ] || set -- -dev
	consul agent "$@" -bind "127.$((n >> 16)).$((n >> 8 & 255)).$((n & 255))" \
	    -hcl "addresses { http = \"unix://$PWD/consul.sock\" }" \
	    -hcl 'ports { dns = -1, grpc = -1, serf_wan = -1 }' \
	    -hcl 'performance { raft_multiplier = 1 }' -hcl 'session_ttl_min = "500ms"' \
	    -hcl 'disable_update_check = true' >>consul.log 2>&1 3>&- &
	server=$!
	started $server
	export DLOCK_STORE=unix:$PWD/consul.sock
	wait_for 60 consul_serves
}
consul_call() { curl -sS --unix-socket consul.sock "http://localhost/v1/$1" "${@:2}"; }
# Consul creates sessions only once the health check serfHealth passes, which can be later than the
# registration of the node.
consul_serves() { consul_call health/state/passing 2>/dev/null | grep -q serfHealth; }

# start_etcd [OPTION...]: starts etcd.  It listens on Unix sockets, because etcd does not report a
# port that it has chosen.
# shellcheck disable=SC2120 # The tests pass options.
start_etcd() {
	needs etcd
	rm -f client:0 peer:0 # etcd does not reuse the sockets of a killed server.
	etcd --data-dir etcd --listen-client-urls unix://client:0 \
	    --advertise-client-urls unix://client:0 \
	    --listen-peer-urls unix://peer:0 --initial-advertise-peer-urls unix://peer:0 \
	    --initial-cluster default=unix://peer:0 "$@" >>etcd.log 2>&1 3>&- &
	server=$!
	started $server
	export DLOCK_STORE="etcd://localhost?socket=$PWD/client:0"
	wait_for 60 etcd_serves
}
etcd_serves() { etcd_call maintenance/status '{}' | grep -q '"leader"'; }
# etcd_queue NAME: prints the JSON members that select all keys of a lock in a request.
etcd_queue() {
	printf '"key": "%s", "range_end": "%s"' "$(printf 'dlock/%s,' "$1" | base64)" \
	    "$(printf 'dlock/%s-' "$1" | base64)"
}
etcd_call() { curl -sS --unix-socket client:0 "http://localhost/v3/$1" -d "$2" 2>/dev/null; }

# The test has its own schema, and reaches the shared server through a proxy.  $server is that
# proxy, so killing or stopping it does not affect the next test.
connect_postgres() {
	local address=${POSTGRES_URL-}
	store=postgres
	address=${address#*@}
	mkfifo server.commands
	"$B/tests/programs/proxy" server.port "server=${address%/*}" <>server.commands 3>&- &
	server=$!
	started $server
	wait_for 60 test -s server.port
	schema=$(postgres_schema "${BATS_TEST_TRY_NUMBER-}")
	DLOCK_STORE=$(postgres_url_at "$(cut -d ' ' -f 2 server.port)")
	export DLOCK_STORE schema
}
# postgres_url_at PORT: prints the URL of the test's schema at this local port.
postgres_url_at() { echo "postgresql://shoal@127.0.0.1:$1/shop?store=$schema"; }

redis() {
	local to=(-s redis.sock)
	[ ! -e r1/nodes.conf ] || to=(-c -p "$(<r1/port)") # A Cluster redirects only over TCP.
	redis-cli "${to[@]}" "$@" 2>&1 | grep -v 'Could not connect'
}

# Makes the waiters for the lock "job" in Redis try the lock again.
wake_redis_waiters() {
	redis pubsub channels 'dlock:job,*' | sed 's/.*/publish & first/' | redis >/dev/null
}

# lose NAME: deletes the lock on the server, without notifying its holder.
lose() {
	case $store in
	redis) redis del "dlock:$1" ;;
	quorum) for i in 1 2 3; do redis_at $i del "dlock:$1"; done ;;
	raftd | hosts) curl -sS -X DELETE "${DLOCK_STORE%%,*}/v1/kv/dlock%2F$1" ;;
	consul) consul_call "kv/dlock%2F$1" -X DELETE ;;
	postgres) sql -v name="$1" <<<"delete from $schema.lock_holds where name = :'name'" ;;
	etcd) etcd_call kv/deleterange "{$(etcd_queue "$1")}" ;;
	s3)
		s3_curl "locks/$1.dlock" | jq -c '.holders = []' |
		    s3_curl "locks/$1.dlock" -X PUT --data-binary @-
		;;
	esac
}

# These functions succeed if the store supports a feature.  Otherwise they assert that dlock refuses
# the option without running the command, and return 1.
has_places() {
	[ "$store" != quorum ] ||
	    is_refused "this store cannot give a lock to a limited number" --holders 2
}
has_order() {
	[ "$store" != quorum ] || is_refused "this store cannot serve waiters in order" --fair
}
has_notes() { [ "$store" != quorum ] || is_refused "this store cannot record finished" --once; }
# is_refused MESSAGE OPTION...: asserts that dlock refuses the options with status 78 and this
# message, and then returns 1.
is_refused() {
	run -78 --separate-stderr dlock "${@:2}" job touch ran
	[[ $stderr == "dlock: $1"* && ! -e ran ]] || exit
	return 1
}

# Succeeds if the store issues fencing tokens.  A quorum does not, so the function then asserts that
# `dlock fence` refuses to run, and returns 1.
has_tokens() {
	[ "$store" = quorum ] || return 0
	run -78 --separate-stderr env DLOCK_TOKEN=1 dlock job dlock fence state touch ran
	[[ $stderr == "dlock: the enclosing lock has no token"* && ! -e ran ]] || exit
	return 1
}

# waits N: succeeds if exactly N clients wait for the lock "job".
waits() {
	if [ "$store" = etcd ]; then
		[ "$(etcd_call kv/range "{$(etcd_queue job)}" | jq -r .count)" = $(($1 + 1)) ]
		return
	fi
	[ "$(dlock who job --json | jq -s 'map(select(.state == "waits")) | length')" -eq "$1" ]
}

# callers N: prints the number of concurrent callers to start, scaled as by `rounds N`.  It is not
# raised for PostgreSQL, where a soak run would exceed max_connections.  It is lowered for HTTPS,
# whose handshakes can overload a small machine.
callers() {
	if [ -e minio.certs/ca.pem ]; then
		echo $(($1 / 4))
	elif [ "$store" = postgres ]; then
		SOAK='' rounds "$1"
	else
		rounds "$1"
	fi
}

needs_server() {
	[ "$store" != "file" ] || skip "by design: a lock in a directory has no end"
}

# --- clocks ---

# at SECONDS COMMAND...: runs the command with the wall clock at this Unix time.  It preloads the
# library directly, because concurrent faketime processes can interfere with each other.
at() {
	LD_PRELOAD=$faketime FAKETIME_DONT_FAKE_MONOTONIC=1 \
	    FAKETIME=$(date -u -d "@$1" '+%F %T') "${@:2}"
}
needs_faketime() {
	has_notes || skip "by design: a majority of servers has no notes"
	[ -z "${SHOAL_SAN-}" ] || skip "by design: sanitizers want to be loaded first"
	[ ! -e minio.certs/ca.pem ] || skip "by design: the certificate is invalid at a faked time"
	needs faketime
	export TZ=UTC
	faketime=$(faketime -f +0 printenv LD_PRELOAD)
}

# --- dlock ---

# hold NAME [OPTION...]: starts a dlock that holds the lock until it is stopped, and sets $holder to
# its pid.  NAME.status gets its status lines, and NAME.pid the pid of its command.
hold() {
	local name=$1
	shift
	rm -f "$name.pid"
	dlock --status-fd 4 "$@" "$name" sh -c 'echo $$ >"$0"; exec sleep 1000' "$name.pid" \
	    3>&- 4>"$name.status" 2>>"$name.err" &
	holder=$!
	started $holder
	wait_for 60 test -s "$name.pid"
}

# pid_in FILE: waits until the file is not empty, and prints it.
pid_in() {
	wait_for 60 test -s "$1"
	cat "$1"
}

# ended FILE: succeeds if the process whose pid is in the file has exited, even if it is a zombie.
ended() {
	local stat
	stat=$(cat "/proc/$(cat "$1")/stat" 2>/dev/null) || return 0
	[[ ${stat##*) } == [ZX]* ]]
}

# has_line FILE PATTERN: succeeds if a line of the file matches the pattern.
has_line() { grep -qs "$2" "$1"; }
