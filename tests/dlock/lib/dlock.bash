# Helpers for the suites of dlock: load lib/dlock
#
# Each test has a directory and a store of its own, $DLOCK_STORE.  Which kind of store that is says
# the name of the file of tests: dlock-redis.bats has a redis-server, dlock-quorum.bats three of
# them, dlock-raftd.bats a raftd, dlock-hosts.bats one with three hosts in its URL,
# dlock-consul.bats a Consul, dlock-etcd.bats an etcd, dlock-postgres.bats a PostgreSQL,
# dlock-pgbouncer.bats a PostgreSQL with PgBouncer, and all others have a directory.
# dlock-rediss.bats, dlock-sentinel.bats and dlock-cluster.bats have Redis in that $redis_form.

bats_require_minimum_version 1.5.0
# shellcheck disable=SC1091 # it is checked by itself
source "${BASH_SOURCE[0]%/*}/../../lib/faults.bash"
# shellcheck source=tests/lib/lease.bash
source "${BASH_SOURCE[0]%/*}/../../lib/lease.bash"
# shellcheck source=tests/lib/postgres.bash
source "${BASH_SOURCE[0]%/*}/../../lib/postgres.bash"
# shellcheck source=tests/lib/redis.bash
source "${BASH_SOURCE[0]%/*}/../../lib/redis.bash"
PATH+=:$(realpath "${BASH_SOURCE[0]%/*}/../../..")/build/consul/bin # of make deps-servers

# PostgreSQL is slow to create, so the tests of a file share a server.
setup_file() {
	[[ ${BATS_TEST_FILENAME##*/} == dlock-@(postgres|pgbouncer)* ]] || return 0
	is_postgres_test_due || return 0
	# Locks must not depend on the defaults of a session.
	postgres_start default_transaction_isolation=serializable synchronous_commit=off
	[[ ${BATS_TEST_FILENAME##*/} != dlock-pgbouncer* ]] || pgbouncer_start
}
teardown_file() { postgres_stop; }

# Without SOAK, PostgreSQL gets its own tests, the tests of the verbs that list locks, and a test of
# each kind of lock.  Most other tests take long, because they wait for leases.
is_postgres_test_due() { # [DESCRIPTION]
	[ -z "${SOAK-}" ] || return 0
	case ${BATS_TEST_FILENAME##*/} in
	dlock-postgres-store.bats) ;;
	dlock-postgres-look.bats) [[ ${1-} != *lease* ]] ;;
	dlock-postgres.bats) [[ $# -eq 0 || $1 == @(-s |--holders |--fair:|--once |a lost )* ]] ;;
	*) false ;;
	esac
}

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

# --- servers: $server is the pid ---

# shellcheck disable=SC2120 # tests do
start_redis() { # [OPTION...]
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

start_rediss() { redis_form=rediss && start_redis; }
start_sentinel() { redis_form=sentinel && start_redis; }
start_cluster() { redis_form=cluster && start_redis; }

# redis_serves SOCKET: it has loaded its data and replies, if only to ask for a password.
redis_serves() { [[ $(redis-cli -s "$1" ping 2>&1) =~ PONG|NOAUTH|NOPERM ]]; }

# Three of them, by links that can be broken, as they tell no port of their own choice: s1 to s3,
# and store1 to store3 for those who shall have a way of their own.
start_quorum() {
	needs redis-server redis-cli
	start_three
	start_proxy s1="unix:$PWD/redis1" s2="unix:$PWD/redis2" s3="unix:$PWD/redis3" \
	    store1="unix:$PWD/redis1" store2="unix:$PWD/redis2" store3="unix:$PWD/redis3"
	DLOCK_STORE=$(quorum_by s)
	export DLOCK_STORE
}
quorum_by() { # LINKS
	echo "redis+quorum://$(sed -n "s/^$1[1-3] /127.0.0.1:/p" ports | paste -s -d ,)"
}
# They are one job, so that they can be killed and stopped like one server: -PID is all of them.
start_three() { # [OPTION...]
	local i
	set -m
	one_of_three 1 "$@" | one_of_three 2 "$@" | one_of_three 3 "$@" &
	set +m
	server=-$(jobs -p %%)
	started "$server"
	for i in 1 2 3; do wait_for 60 redis_serves redis$i; done
}
one_of_three() { # I [OPTION...]
	mkdir -p "three/$1"
	exec redis-server --port 0 --unixsocket "$PWD/redis$1" --save '' --dir "$PWD/three/$1" \
	    "${@:2}" >>"redis$1.log" 3>&-
}
redis_at() { redis-cli -s "redis$1" "${@:2}" 2>&1 | grep -v 'Could not connect'; }

# shellcheck disable=SC2120 # tests do
start_raftd() { # [OPTION...]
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

# Its members' ports cannot be left out, nor chosen by it: each test has an address of its own.
# shellcheck disable=SC2120 # tests do
start_consul() { # [OPTION...]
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
# A session needs the check serfHealth, which can be registered later than the node itself.
consul_serves() { consul_call health/state/passing 2>/dev/null | grep -q serfHealth; }

# It tells no port of its own choice, so it has unix sockets.
# shellcheck disable=SC2120 # tests do
start_etcd() { # [OPTION...]
	needs etcd
	rm -f client:0 peer:0 # etcd does not take over what one that was killed has left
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
# The members of a request that name all keys of a lock.
etcd_queue() {
	printf '"key": "%s", "range_end": "%s"' "$(printf 'dlock/%s,' "$1" | base64)" \
	    "$(printf 'dlock/%s-' "$1" | base64)"
}
etcd_call() { curl -sS --unix-socket client:0 "http://localhost/v3/$1" -d "$2" 2>/dev/null; }

# The test has its own schema, and reaches the shared server through a proxy.  $server is that
# proxy, so killing or stopping it does not affect the next test.
connect_postgres() {
	local address=${POSTGRES_URL-}
	is_postgres_test_due "$BATS_TEST_DESCRIPTION" ||
	    skip "by design: the full matrix of PostgreSQL needs SOAK=1"
	store=postgres
	address=${address#*@}
	mkfifo server.commands
	"$B/tests/faults/proxy" server.port "server=${address%/*}" <>server.commands 3>&- &
	server=$!
	started $server
	wait_for 60 test -s server.port
	schema=$(postgres_schema "${BATS_TEST_TRY_NUMBER-}")
	DLOCK_STORE=$(postgres_url_at "$(cut -d ' ' -f 2 server.port)")
	export DLOCK_STORE schema
}
postgres_url_at() { echo "postgresql://shoal@127.0.0.1:$1/shop?store=$schema"; } # PORT

redis() {
	local to=(-s redis.sock)
	[ ! -e r1/nodes.conf ] || to=(-c -p "$(<r1/port)") # A Cluster redirects only over TCP.
	redis-cli "${to[@]}" "$@" 2>&1 | grep -v 'Could not connect'
}

# lose NAME: the server forgets who has it.
lose() {
	case $store in
	redis) redis del "dlock:$1" ;;
	quorum) for i in 1 2 3; do redis_at $i del "dlock:$1"; done ;;
	raftd | hosts) curl -sS -X DELETE "${DLOCK_STORE%%,*}/v1/kv/dlock%2F$1" ;;
	consul) consul_call "kv/dlock%2F$1" -X DELETE ;;
	postgres) sql -v name="$1" <<<"delete from $schema.lock_holds where name = :'name'" ;;
	etcd) etcd_call kv/deleterange "{$(etcd_queue "$1")}" ;;
	esac
}

# What not every store can do: true, or false when it was seen that it is refused before anything
# runs.
has_places() {
	[ "$store" != quorum ] ||
	    is_refused "this store cannot give a lock to a limited number" --holders 2
}
has_order() {
	[ "$store" != quorum ] || is_refused "this store cannot serve waiters in order" --fair
}
has_notes() { [ "$store" != quorum ] || is_refused "this store cannot record finished" --once; }
is_refused() { # MESSAGE OPTION...
	run -78 --separate-stderr dlock "${@:2}" job touch ran
	[[ $stderr == "dlock: $1"* && ! -e ran ]] || exit
	return 1
}

# The same of tokens: there is none, and the fence does not work without.
has_tokens() {
	[ "$store" = quorum ] || return 0
	run -78 --separate-stderr env DLOCK_TOKEN=1 dlock job dlock fence state touch ran
	[[ $stderr == "dlock: the enclosing lock has no token"* && ! -e ran ]] || exit
	return 1
}

# waits N: so many wait for the lock "job".
waits() {
	if [ "$store" = etcd ]; then
		[ "$(etcd_call kv/range "{$(etcd_queue job)}" | jq -r .count)" = $(($1 + 1)) ]
		return
	fi
	[ "$(dlock who job --json | jq -s 'map(select(.state == "waits")) | length')" -eq "$1" ]
}

# callers N: like rounds, for callers that run at once.  Each takes a connection of PostgreSQL, so a
# soak run would exceed max_connections.
callers() { if [ "$store" = postgres ]; then SOAK='' rounds "$1"; else rounds "$1"; fi; }

needs_server() {
	[ "$store" != "file" ] || skip "by design: a lock in a directory has no end"
}

# --- clocks ---

# at SECONDS COMMAND...: as a machine whose clock says so would run it.  faketime itself is only
# asked for its library, because several of it at once may get into each other's way.
at() {
	LD_PRELOAD=$faketime FAKETIME_DONT_FAKE_MONOTONIC=1 \
	    FAKETIME=$(date -u -d "@$1" '+%F %T') "${@:2}"
}
needs_faketime() {
	has_notes || skip "by design: a majority of servers has no notes"
	[ -z "${SHOAL_SAN-}" ] || skip "by design: sanitizers want to be loaded first"
	needs faketime
	export TZ=UTC
	faketime=$(faketime -f +0 printenv LD_PRELOAD)
}

# --- dlock ---

# hold NAME [OPTION...]: a dlock in the background, its pid in $holder, whose command runs until it
# is ended; its status lines are in NAME.status, the pid of the command in NAME.pid.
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

# pid_in FILE: a number that somebody has written there.
pid_in() {
	wait_for 60 test -s "$1"
	cat "$1"
}

# ended FILE: the process whose id is there runs no more; nobody may have reaped it.
ended() {
	local stat
	stat=$(cat "/proc/$(cat "$1")/stat" 2>/dev/null) || return 0
	[[ ${stat##*) } == [ZX]* ]]
}

has_line() { grep -qs "$2" "$1"; } # FILE PATTERN
