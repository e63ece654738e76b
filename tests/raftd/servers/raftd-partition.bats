# Three hosts in network namespaces, whose packets are dropped without notice.
bats_require_minimum_version 1.5.0

load ../lib/raftd
load ../../lib/postgres

namespace_of() { echo "/proc/$(<"$1.pid")/ns/net"; }
at() { nsenter "--net=$(namespace_of "$1")" "${@:2}"; }

# add_namespace NAME SCRIPT [ARGUMENT]...: a sleeping process keeps the namespace alive.
add_namespace() {
	unshare -n sh -ec "$2"'; echo $$ >"$0.pid"; exec sleep infinity' "$1" "${@:3}" 3>&- &
	started $!
	wait_for 60 test -s "$1.pid"
}

connect_hosts() { printf 'link set dev %s master lan up\n' "$@" | at switch ip -batch -; }
cut_hosts() { printf 'link set dev %s nomaster\n' "$@" | at switch ip -batch -; }

start_host() {
	add_namespace "h$1" 'ip link add name eth0 type veth peer name "$0" netns "$1"
	    ip address add "$2/24" dev eth0
	    ip link set dev eth0 up
	    ip link set dev lo up' "$(<switch.pid)" "192.0.2.$1"
	connect_hosts "h$1"
	nsenter "--net=$(namespace_of "h$1")" raftd --data "h$1" --name "h$1" --key-file key \
	    --listen "192.0.2.$1:8500" --listen 127.0.0.1:8500 --bootstrap-expect 3 \
	    --snapshot-entries 20 --join 192.0.2.1:8500 2>"log.h$1" 3>&- &
	nodes+=("$!")
}

setup() {
	raftd_setup
	unshare -n true 2>/dev/null || skip 'by design: only root can create network namespaces'
	needs ip nsenter
	export RAFTD_STORE=http://127.0.0.1:8500
	raftctl keygen key
	add_namespace switch 'ip link add name lan up type bridge'
	for n in 1 2 3; do start_host "$n"; done
	at h1 raftctl put k old --timeout 60s
}

teardown() {
	if [ -n "${databases-}" ]; then
		tail -n 20 patroni.*.log
		kill -9 "${patronis[@]}" || :
		wait "${patronis[@]}" 2>/dev/null || :
		wait_for 60 rm -rf "$databases"
	fi
	stop_started
	raftd_teardown
}

members_up() { [ "$(at "$1" raftctl status | grep -c ' up$')" = "$2" ]; }
has_no_peer_connections() { [ -z "$(at "$1" ss -Ht state established dst 192.0.2.0/24:8500)" ]; }

@test "peer connections close during a partition, and the cluster recovers when it ends" {
	for host in h1 h2 h3; do wait_for 60 members_up "$host" 3; done
	cut_hosts h1 h2 h3
	for host in h1 h2 h3; do
		wait_for 60 members_up "$host" 1
		wait_for 60 has_no_peer_connections "$host"
	done
	connect_hosts h1 h2 h3
	at h1 raftctl put k new --timeout 60s
	for host in h1 h2 h3; do wait_for 60 members_up "$host" 3; done
}

has_last_key() { at "$1" curl -sf "$RAFTD_STORE/v1/kv/last?stale"; }
bytes_sent_to() { at switch tc -s -j qdisc show dev "$1" | jq '.[0].bytes'; }

@test "sending a snapshot over a slow link transfers less than twice the snapshot's size" {
	cut_hosts h3
	wait_for 60 members_up h1 2
	wait_for 60 members_up h2 2
	for n in 1 2 3 4; do
		head -c 400000 /dev/urandom | at h1 raftctl put "large$n" - --timeout 60s
	done
	for n in {1..50} last; do at h1 raftctl put "$n" value --timeout 60s; done
	at switch tc qdisc add dev h3 root tbf rate 800kbit burst 16k latency 1s
	connect_hosts h3
	wait_for 120 has_last_key h3
	[ "$(bytes_sent_to h3)" -lt 3200000 ]
}

# start_patroni N: uses Patroni's default timeouts in a soak run, and shorter timeouts otherwise.
# The PID namespace ends PostgreSQL together with Patroni.
start_patroni() {
	# If the retries outlast loop_wait, Patroni's next cycle can hold up its own demotion.
	local timeouts='ttl: 20, loop_wait: 8, retry_timeout: 5'
	[ -z "${SOAK-}" ] || timeouts='ttl: 30, loop_wait: 10, retry_timeout: 10'
	cat >"$databases/h$1.yml" <<-YAML
	scope: shop
	name: h$1
	consul: {host: '127.0.0.1:8500', token: $token}
	restapi: {listen: '192.0.2.$1:8008', connect_address: '192.0.2.$1:8008'}
	watchdog: {mode: 'off'}
	bootstrap: {dcs: {$timeouts}, initdb: [no-sync]}
	postgresql:
	  listen: '127.0.0.1,192.0.2.$1:5432'
	  connect_address: '192.0.2.$1:5432'
	  bin_dir: $POSTGRES_BIN
	  data_dir: $databases/h$1
	  pgpass: $databases/h$1.pgpass
	  basebackup: [no-sync, checkpoint: fast]
	  authentication: {superuser: {username: postgres}, replication: {username: replicator}}
	  pg_hba: [host all all all trust, host replication all all trust]
	  parameters: {fsync: 'off', shared_buffers: 16MB, unix_socket_directories: '',
	    dynamic_shared_memory_type: sysv}
	YAML
	chown nobody "$databases/h$1.yml"
	nsenter "--net=$(namespace_of "h$1")" unshare -ipf --kill-child --mount-proc \
	    setpriv --reuid nobody --regid nogroup --clear-groups --pdeathsig keep \
	    env -C / patroni "$databases/h$1.yml" >"patroni.$1.log" 2>&1 3>&- &
	patronis+=("$!")
}

sql_at() { at "$1" "$POSTGRES_BIN/psql" -XqAt -h 127.0.0.1 -U postgres -c "$2" 2>/dev/null; }
holds_leader_key() { [ "$(at h3 raftctl get service/shop/leader)" = "$1" ]; }
has_lost_leader_key() {
	local reply
	reply=$(at h3 curl -s -w ':%{http_code}' "$RAFTD_STORE/v1/kv/service/shop/leader?raw")
	[[ $reply == :404 || $reply == h2:200 ]]
}

@test "Patroni demotes a partitioned primary before its leader key expires" {
	needs patroni "$POSTGRES_BIN/initdb"
	databases=$(mktemp -d /tmp/shoal-patroni.XXXXXX)
	chown nobody "$databases"
	token=$(at h1 raftctl token add patroni --write service/ --timeout 60s)
	start_patroni 1
	wait_for 120 sql_at h1 'create table orders ()'
	wait_for 60 holds_leader_key h1
	start_patroni 2
	wait_for 120 sql_at h2 'table orders'
	cut_hosts h1
	wait_for 120 has_lost_leader_key
	run ! sql_at h1 'insert into orders default values'
	wait_for 120 sql_at h2 'insert into orders default values'
	run ! sql_at h1 'insert into orders default values'
}
