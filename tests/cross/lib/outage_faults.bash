# The servers and faults of servers/outages.bats.
#
# A fault NAME has the functions begin_NAME and end_NAME.  They act on a server of kind $store.
# All clients reach that server through a proxy, which can drop or cut their connections.

# shellcheck source=tests/dlock/lib/dlock.bash
source "${BASH_SOURCE[0]%/*}/../../dlock/lib/dlock.bash"

# ---- Servers.

# Starts Redis, etcd or raftd.  After a restart, the server has its data and its address again.
start_lock_server() { # [OPTION...]
	case $store in
	redis) start_redis --appendonly yes --appendfsync always ;;
	etcd) start_etcd ;;
	raftd) start_raftd --data raftd --listen "127.0.0.1:$raftd_port" "$@" ;;
	esac
	DLOCK_STORE=${proxied_store-}
}

# open_store KIND: starts a server and the proxy, and exports the variables that select them.
open_store() {
	store=$1
	if [ "$store" = postgres ]; then
		open_postgres_store
		return
	fi
	raftd_port=$(free_port)
	case $store in
	redis) start_proxy "store=unix:$PWD/redis.sock" ;;
	etcd) start_proxy "store=unix:$PWD/client:0" ;;
	raftd) start_proxy "store=127.0.0.1:$raftd_port" ;;
	esac
	proxied_store=${store/raftd/http}://127.0.0.1:$(link_port store)
	start_lock_server
	export RATELIMIT_STORE=$DLOCK_STORE
}

# The URL also names the standby, which exists only in the test of a failover.
open_postgres_store() {
	local address
	postgres_start
	[ -z "${uses_pooler-}" ] || pgbouncer_start
	standby_port=$(free_port)
	address=${POSTGRES_URL#*@}
	start_proxy "store=${address%/*}"
	unset DLOCK_STORE EVLOG_STORE RATELIMIT_STORE SAGARUN_STORE
	SHOAL_STORE=postgresql://shoal@127.0.0.1:$(link_port store),127.0.0.1:$standby_port/shop
	export SHOAL_STORE
}

stop_server() {
	if [ "$store" = postgres ]; then
		postgres_ctl stop
	else
		kill -KILL "$server"
		wait "$server" 2>/dev/null || :
	fi
}

# start_server [OPTION...]: starts the server of kind $store.
start_server() {
	if [ "$store" = postgres ]; then postgres_ctl start; else start_lock_server "$@"; fi
}

end_postgres_sessions() {
	admin_sql -c "select pg_terminate_backend(pid) from pg_stat_activity
	    where usename = 'shoal'" >/dev/null
}

# Redis will refuse new connections of the test too, so the commands share one connection.
open_redis_console() {
	mkfifo console
	redis-cli -s redis.sock <console >console.log 3>&- &
	started $!
	exec {console_fd}>console
}

# redis_console COMMAND...: sends commands over the shared Redis connection, and waits until they
# have run.
redis_console() {
	printf '%s\n' "$@" "echo done-$((++console_requests))" >&"$console_fd"
	wait_for 60 grep -qx "done-$console_requests" console.log
}

# ---- A restart of 2 seconds.

begin_restart() { stop_server; }
end_restart() {
	hold_fault_for 2
	start_server
}

# ---- An outage that is longer than the lease.  etcd and raftd would extend all leases after a
# restart, so the lock servers keep running and are only cut off.

begin_outage() {
	if [ "$store" = postgres ]; then stop_server; else link cut store; fi
}

end_outage() {
	hold_fault_for $((ttl + 1))
	if [ "$store" = postgres ]; then start_server; else link pass store; fi
}

# ---- Dropped packets, for longer than the 5 seconds that the tools wait for a reply.

begin_drops() { link drop store; }
end_drops() {
	hold_fault_for 7
	link pass store
}

# ---- Refused logins, as during a change of passwords.  The open connections are closed.

begin_refusal() {
	case $store in
	postgres)
		admin_sql -c 'alter role shoal nologin'
		end_postgres_sessions
		;;
	redis)
		open_redis_console
		redis_console 'config set requirepass other' 'client kill type normal' \
		    'client kill type pubsub'
		;;
	etcd)
		etcd_call auth/user/add '{"name": "root", "password": "other"}'
		etcd_call auth/role/add '{"name": "root"}'
		etcd_call auth/user/grant '{"user": "root", "role": "root"}'
		etcd_call auth/enable '{}'
		;;
	raftd)
		(umask 077 && printf 'write %064d other\n' 0 >tokens)
		stop_server
		start_server --token-file tokens
		;;
	esac >/dev/null
}

end_refusal() {
	local token
	case $store in
	postgres) admin_sql -c 'alter role shoal login' ;;
	redis) redis_console 'config set requirepass ""' ;;
	etcd)
		token=$(etcd_call auth/authenticate '{"name": "root", "password": "other"}' |
		    jq -r .token)
		curl -sS --fail --unix-socket client:0 -H "Authorization: $token" \
		    http://localhost/v3/auth/disable -d '{}' >/dev/null
		;;
	raftd)
		stop_server
		start_server
		;;
	esac
}

# ---- A server without a free connection.  The open connections are closed.

begin_full() {
	if [ "$store" = postgres ]; then
		admin_sql -c 'alter database shop connection limit 0'
		end_postgres_sessions
	else
		open_redis_console
		redis_console 'config set maxclients 1' 'client kill type normal' \
		    'client kill type pubsub'
	fi
}

end_full() {
	if [ "$store" = postgres ]; then
		admin_sql -c 'alter database shop connection limit -1'
	else
		redis_console 'config set maxclients 1000'
	fi
}

# ---- A failover to a synchronous standby.

standby_ctl() { POSTGRES_DIR=$POSTGRES_DIR/standby postgres_ctl "$1"; }
has_synchronous_standby() {
	[ "$(admin_sql -c 'select sync_state from pg_stat_replication')" = sync ]
}

start_standby() {
	local data=$POSTGRES_DIR/standby/data
	as_postgres "$POSTGRES_BIN/pg_basebackup" -h 127.0.0.1 -p "$POSTGRES_PORT" -U postgres \
	    -D "$data" --write-recovery-conf --checkpoint=fast --no-sync
	echo "port=$standby_port" >>"$data/postgresql.conf"
	standby_ctl start
	admin_sql -c "alter system set synchronous_standby_names = '*'" \
	    -c 'select pg_reload_conf()' >/dev/null
	wait_for 60 has_synchronous_standby
}

stop_standby() { [ ! -d "${POSTGRES_DIR-/nonexistent}/standby" ] || standby_ctl stop || :; }

begin_failover() { stop_server; }
end_failover() { standby_ctl promote; }
