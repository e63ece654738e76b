# chaos: checks whether two commands ever hold a lock at once when processes are killed or stopped,
# the store is down or cut off, clocks jump, or many clients compete.
#
# Source it after dlock.bash, in a directory with a store.  $locker selects the program: dlock,
# etcdctl or flock.  Each scenario, `chaos NAME`, has two clients that run tenant.sh.  The first
# client holds the lock when the fault occurs, and the second client waits for it.  A scenario
# leaves these files:
#
#     runs/NAME  the periods in which the command ran (tests/programs/beat.c)
#     journal    the writes that `dlock fence` allowed: TOKEN WHAT RUN
#     refused    the writes that the fence refused
#     runs.all   the periods in which a process without a lock ran; gaps are stalls of the machine

# shellcheck disable=SC2034 # The suites read these variables.
# shellcheck source=tests/lib/faults.bash
source "${BASH_SOURCE[0]%/*}/../../lib/faults.bash"

locker=dlock
chaos_ttl=2       # seconds; the minimum of etcd
chaos_long=600000 # ms that the first command runs unless it is killed
chaos_short=200   # ms that the second command runs
tenant=$(realpath "${BASH_SOURCE[0]%/*}/tenant.sh")

# ---- The clients.

# locked RUN MS [STORE]: runs tenant.sh under the lock, in the background.
locked() {
	local run=$1 ms=$2 to=${3-}
	case $locker in
	dlock) set -- dlock ${to:+--store "$to"} --ttl "$chaos_ttl" -k 0.2 job ;;
	etcdctl)
		set -- env ETCDCTL_API=3 etcdctl --endpoints "${to:-unix://client:0}" \
		    lock --ttl "$chaos_ttl" job --
		;;
	flock) set -- flock job.lock ;;
	esac
	"$@" sh "$tenant" "$run" "$ms" >>"out.$run" 2>&1 3>&- &
	started $!
}

# two [STORE]: starts the first client, waits until it holds the lock, and starts the second client.
# Only the first client uses STORE.  Sets $first and $second to their pids.
two() {
	locked first "$chaos_long" "${1-}"
	first=$!
	wait_for 60 test -s runs/first
	locked second "$chaos_short"
	second=$!
}

# second_comes SECONDS: waits until the second client has acquired the lock.
second_comes() { wait_for "$1" test -s runs/second 2>/dev/null; }

# Prints how many seconds to wait for the second client while the holder is stopped.  A file lock
# never expires, so a long wait would be wasted.
soon() { [ "$store" = "file" ] && echo 1 || echo 30; }

# tree PID: prints the pid and the pids of its descendants, except for reparented processes.
tree() {
	local child
	echo "$1"
	for child in $(pgrep -P "$1"); do tree "$child"; done
}

# ---- The faults.  A lock that is not renewed has expired one second after its TTL.

fault_killed() {
	two
	kill -9 "$first"
	second_comes 60
}

fault_stopped() {
	two
	kill -STOP "$first"
	second_comes "$(soon)"
	kill -CONT "$first"
}

# Suspends dlock, its watchdog and the command, so that no process can kill the command in time.
# The command resumes first, as can happen after a whole machine was suspended.
fault_frozen() {
	local all woken
	two
	kill -STOP "$first"
	mapfile -t all < <(tree "$first")
	kill -STOP "${all[@]}" 2>/dev/null
	second_comes "$(soon)"
	mapfile -t woken < <(grep -h . pids)
	kill -CONT "${woken[@]}" 2>/dev/null
	hold_fault_for 0.1
	kill -CONT "${all[@]}" 2>/dev/null
}

fault_hung() {
	two
	kill -STOP "$server"
	hold_fault_for $((chaos_ttl + 1))
	kill -CONT "$server"
	second_comes 30
}

# dlock keeps waiting while the store is down.  The other programs give up, so their second client
# starts after the restart.
fault_restarted() {
	if [ "$locker" = dlock ]; then
		two
		[ "$store" = s3 ] || wait_for 60 waits 1
		restart_store
	else
		locked first "$chaos_long"
		first=$!
		wait_for 60 test -s runs/first
		restart_store
		locked second "$chaos_short"
		second=$!
	fi
	second_comes $((chaos_ttl + 1))
}

fault_cut() {
	make_way
	two "$way"
	link drop 'store*'
	second_comes 30
}

# The wall clock jumps forward by an hour, also on the server.  A client that arrives just then may
# take the lock for expired, but a client that was already waiting must not.  With PostgreSQL, only
# the clocks of the clients change.
fault_clock() {
	set_disk_faults here
	with_faulty_disk here restart_store
	with_faulty_disk here two
	[[ $locker != dlock || $store == s3 ]] || wait_for 60 waits 1
	set_disk_faults here "wall 3600"
	[ "$store" != redis ] || wake_redis_waiters
	second_comes $((chaos_ttl + 1))
}

# Kills the holder after the clock has jumped.  The lock must not take an hour to expire.
fault_clock_killed() {
	fault_clock
	kill -9 "$first"
	second_comes 60
}

# ---- The store.

restart_store() {
	if [ "$store" = postgres ]; then
		postgres_ctl restart
		wait_for 60 sql -c '' 2>/dev/null
		return
	fi
	kill -9 "$server"
	wait "${server#-}" 2>/dev/null || :
	case $store in
	redis) start_redis --appendonly yes --appendfsync always ;;
	quorum) start_three --appendonly yes --appendfsync always ;;
	raftd) start_raftd --data raftd --listen "127.0.0.1:$(<port)" ;;
	consul) start_consul -server -bootstrap-expect 1 -data-dir "$PWD/consul" ;;
	etcd) start_etcd ;;
	s3) start_s3 ;;
	esac
}

# Starts proxy links to the store, so that a test can cut them.  Their names begin with "store".
# Sets $way to the URL through these links, or to an endpoint for etcdctl.
make_way() {
	if [ -n "${redis_form-}" ]; then
		"make_way_to_$redis_form"
		return
	fi
	case $store in
	redis) start_proxy "store=unix:$PWD/redis.sock" ;;
	quorum)
		way=$(quorum_by store)
		return
		;;
	postgres)
		start_proxy "store=127.0.0.1:$(cut -d ' ' -f 2 server.port)"
		way=$(postgres_url_at "$(link_port store)")
		return
		;;
	s3)
		start_proxy "store=127.0.0.1:$(<minio.port)"
		way="$DLOCK_STORE?endpoint=${AWS_ENDPOINT_URL%:*}:$(link_port store)"
		return
		;;
	raftd) start_proxy "store=127.0.0.1:$(<port)" ;;
	consul) start_proxy "store=unix:$PWD/consul.sock" ;;
	etcd) start_proxy "store=unix:$PWD/client:0" ;;
	esac
	way=127.0.0.1:$(link_port store)
	[ "$locker" != dlock ] || case $store in
	consul) way=http://$way ;;
	*) way=${DLOCK_STORE%%:*}://$way ;;
	esac
}
make_way_to_rediss() {
	start_proxy "store=127.0.0.1:$(redis_port r1)"
	way=${DLOCK_STORE/:$(redis_port r1)/:$(link_port store)}
}
# Starts a second Sentinel that reports the proxy link as the address of the primary.
make_way_to_sentinel() {
	start_proxy "store=127.0.0.1:$(redis_port r1)"
	rm -f way/conf
	redis_monitor way "$(link_port store)" 3
	redis_node sentinel way
	way=$(redis_url +sentinel /main way)
}
# The cluster nodes announce only their ports, so a client keeps using the host in its URL.  On that
# host, 127.0.0.2, socat forwards each port through a proxy link.
make_way_to_cluster() {
	local name links=()
	for name in r1 r2 r3; do links+=("store-$name=127.0.0.1:$(redis_port $name)"); done
	start_proxy "${links[@]}"
	for name in r1 r2 r3; do
		redis_cli $name config set cluster-preferred-endpoint-type unknown-endpoint
		socat "TCP-LISTEN:$(redis_port $name),bind=127.0.0.2,reuseaddr,fork" \
		    "TCP:127.0.0.1:$(link_port store-$name)" 2>/dev/null 3>&- {links_fd}>&- &
		started $!
		wait_for 60 redis-cli -h 127.0.0.2 -p "$(redis_port $name)" ping
	done >/dev/null
	way=${DLOCK_STORE//127.0.0.1/127.0.0.2}
}
end_way() {
	case $store in
	quorum) link pass 'store*' ;;
	*) end_proxy ;;
	esac
}

# ---- Running and checking a scenario.

# chaos SCENARIO: runs fault_SCENARIO and cleans up.  Sets $came to yes if the second client
# acquired the lock before the cleanup stopped the first client, and otherwise to no.
chaos() {
	local pids
	rm -rf runs journal refused fence pids out.*
	mkdir runs
	"$B/tests/programs/beat" runs.all "$chaos_long" &
	monitor=$!
	"fault_$1" || :
	came=no
	[ ! -s runs/second ] || {
		came=yes
		wait "$second" || :
	}
	stop "$first"
	wait "$second" || :
	# A lock program that was killed may have left its command running.
	mapfile -t pids <pids
	kill -9 "${pids[@]}" 2>/dev/null || :
	stop "$monitor"
	end_way
}

# Prints for how many ms two commands ran at once.
overlap() { "$B/tests/programs/beat" -o runs/*; }

# Succeeds if the whole machine stalled during the scenario.
was_held_up() { [ "$(wc -l <runs.all)" -gt 1 ]; }

# count FILE: prints the number of lines, or nothing if the file does not exist.
count() { [ ! -e "$1" ] || wc -l <"$1"; }

# Succeeds if the tokens in the journal never decrease.
in_order() { [ ! -e journal ] || sort -c -s -n -k 1,1 journal; }

# crowd N: starts N clients that compete for the lock, and waits for all of them.
crowd() {
	local i all=()
	rm -rf runs journal refused fence
	mkdir runs
	for ((i = 0; i < $1; i++)); do
		locked "$i" 1
		all+=($!)
	done
	wait "${all[@]}"
}
