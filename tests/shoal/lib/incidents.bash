# incidents: a fleet of three hosts, and functions that cause and repair real incidents in it.
#
# The hosts share a raftd cluster, a chordd ring, and events and sagas in PostgreSQL.  Each host has
# its own stores for vigil, tally and breakers.  Call fleet_start_postgres in setup_file.
# shellcheck disable=SC2034 # the suite reads the variables

# shellcheck source=tests/raftd/lib/raftd.bash
source "${BASH_SOURCE[0]%/*}/../../raftd/lib/raftd.bash"
# shellcheck source=tests/lib/postgres.bash
source "${BASH_SOURCE[0]%/*}/../../lib/postgres.bash"
# shellcheck source=tests/shoal/lib/doctor.bash
source "${BASH_SOURCE[0]%/*}/doctor.bash"

hosts=(h1 h2 h3)

# PostgreSQL also listens on 127.0.0.2, because shoal treats a server on 127.0.0.1 as local to each
# host, and not as shared.
fleet_start_postgres() { postgres_start fsync=on "listen_addresses='127.0.0.1,127.0.0.2'"; }

fleet_setup() {
	raftd_setup
	mkdir "${hosts[@]}"
	export HOME=$PWD STATE_DIRECTORY=$PWD/state SAGARUN_KEYS=$PWD/keys
	export DLOCK_STORE=$STATE_DIRECTORY
	# SHOAL_STORE is not used, because it would also put the locks in PostgreSQL, and doctor's
	# checks of locks depend on timing.
	EVLOG_STORE=$(POSTGRES_URL=${POSTGRES_URL/127.0.0.1/127.0.0.2} postgres_store all)
	export EVLOG_STORE SAGARUN_STORE=${EVLOG_STORE}_sagas
	evlog init
	start_fleet_ring
	use_cluster
}

fleet_teardown() {
	stop_started
	raftd_teardown
}

# on HOST COMMAND...: runs the command with the stores of that host.
on() {
	VIGIL_HOST=$1 VIGIL_STORE=$PWD/$1/jobs BREAKER_STORE=$PWD/$1/breakers \
	    TALLY_STORE=$PWD/$1/counts SPAN_STORE=$PWD/$1/traces "${@:2}"
}

# on_all_hosts FUNCTION: calls the function on all hosts at once, with the name of the host.
on_all_hosts() {
	local host pid pids=()
	for host in "${hosts[@]}"; do
		on "$host" "$1" "$host" 3>&- &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do wait "$pid"; done
}

start_ring_node() {
	local join=(--join "${ring[1]}")
	[ "$1" != 1 ] || join=()
	rm -f "ring$1.port"
	chordd --data "ring$1" --listen "${ring[$1]}" --port-file "ring$1.port" --leave-timeout 1s \
	    "${join[@]}" 2>>"ring$1.log" 3>&- &
	ring_pid[$1]=$!
	started $!
	wait_for 60 test -e "ring$1.port"
}

start_fleet_ring() {
	local i
	for i in 1 2 3; do
		ring[i]=127.0.0.$i:$(free_port)
		start_ring_node $i
	done
	export CHORDD_STORE=http://${ring[1]},${ring[2]}
	chordctl check -q -w 60s
	chordctl put key value
}

# start_webhook: starts a mock receiver at $webhook, which logs its requests in the file "hooked".
start_webhook() {
	echo '200 {}' >replies
	touch hooked
	"$B/tests/programs/answers" webhook.port replies hooked 3>&- &
	started $!
	wait_for 60 test -s webhook.port
	webhook=http://127.0.0.1:$(<webhook.port)/
}

# start_vigil_server [OPTION]...: starts vigil serve, and sets $vigil to its address.
start_vigil_server() {
	vigil=127.0.0.1:$(free_port)
	vigil serve -s server --listen "$vigil" --port-file vigil.port --gather 0 \
	    --silence 1h "$@" 2>vigil.log 3>&- &
	started $!
	wait_for 60 test -s vigil.port
}

report_to_vigil() { vigil check --no-host --server "http://$vigil"; }

# ---- The incidents.  Each function returns when the change has taken effect in the fleet.

# The member b leads, so that stopping c causes no election, and stopping b ends the leadership at
# once.  Otherwise a slow election would be one more incident.
b_leads() { [ "$(leader)" = b ] || raftctl transfer b >/dev/null; }
stop_member() {
	wait_for 60 b_leads
	cluster_settles
	kill_node c
	cluster_settles raftd/member/c
}
stop_second_member() {
	kill_node b
	cluster_settles raftd/no-leader
}
restart_second_member() {
	restart_node b
	cluster_settles raftd/member/c
}
restart_member() {
	restart_node c
	cluster_settles
}

# Three nodes keep three copies, so the other two nodes cannot replace the lost copies.
kill_ring_node() {
	local i
	# A node reports the death of a neighbour only if it has noted that neighbour.
	for i in 1 2; do
		wait_for 60 grep -q "a neighbour has appeared.* address=${ring[3]} " "ring$i.log"
	done
	kill -9 "${ring_pid[3]}"
	wait "${ring_pid[3]}" || :
	RAFTD_STORE='' wait_for 60 ids_are "chordd/node/${ring[3]}" chordd/too-few-nodes
}
restart_ring_node() {
	start_ring_node 3
	chordctl check -q -w 60s
	RAFTD_STORE='' wait_for 60 ids_are
}

# PostgreSQL sets the time of a job, so the five minutes of grace pass on the observers' clocks.
# The suite puts ${clock[@]} in front of the observing command.
submit_job_without_worker() {
	sagarun submit -q mail >/dev/null
	# shellcheck disable=SC2016 # the loader expands $LIB
	clock=(env 'LD_PRELOAD=/usr/$LIB/faketime/libfaketime.so.1' FAKETIME=+6m
	    "ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0")
}

let_consumer_lag() {
	seq 1002 | evlog append -q orders -t Placed
	evlog cursor set mailer 1
}

open_breaker() { on h2 exits_with 1 breaker -N api --in-a-row 1 -- false; }

# measure_queue LENGTH: sets a gauge on h3, and runs the job that checks it.
measure_queue() {
	on h3 tally set queue_length "$1"
	on h3 vigil run queue 1h --max 100 -- tally get queue_length --max-age 1h
}

# Repairs the stuck saga, the queue, the consumer, the breaker and the gauge.
repair_applications() {
	resolve_saga order-7
	sagarun work --drain mail -- true
	evlog cursor set mailer 1002
	on h2 breaker reset api
	measure_queue 17
}
