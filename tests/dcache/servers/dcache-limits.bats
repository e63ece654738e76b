# dcache on servers that pause, evict, refuse requests, or are set up in unusual ways.
# shellcheck disable=SC2030,SC2031,SC2034 # each test is a process; lib/nodes reads node_options

load ../../lib/faults
load ../lib/dcache
load ../lib/nodes

setup() {
	dcache_setup
	export STATE_DIRECTORY=$PWD/state
}

teardown() {
	end_nodes
	dcache_teardown
}

use() {
	start_nodes "$@"
	export DCACHE_STORE=$nodes_store
}

ask_memcached() { printf '%s\r\n' "$2" | socat -t 5 - "UNIX:$1.sock"; }
pieces() { redis-cli -s "$1.sock" keys 'dcache:*:*:[0-9]*' | grep -c . || :; }
all_wait() { [ "$(grep -l event.:.wait status* | wc -l)" -eq "$1" ]; }

# start_callers FROM TO: starts callers of a command that waits for a line on the pipe `go`.
start_callers() {
	local i
	for ((i = $1; i <= $2; i++)); do
		dcache run 1h --key k --status-fd 4 -- \
		    sh -c 'echo run >>ran; read -r _ <go; echo 42' \
		    4>"status$i" >"out$i" 2>"err$i" 3>&- &
		started $!
	done
}
all_answered() { [ "$(cat out* | grep -cx 42)" -eq "$1" ]; }

@test "the pieces of a large result are deleted from the servers when it is replaced or removed" {
	local i
	use redis 2 'copies=2&timeout=5'
	for i in 1 2 3; do dcache run 0 --key k -- head -c 2500000 /dev/zero >/dev/null; done
	[ "$(pieces node0) $(pieces node1)" = '3 3' ]
	dcache run 0 --key k -- echo small
	[ "$(pieces node0) $(pieces node1)" = '0 0' ]
	dcache run 0 --key k -- head -c 2500000 /dev/zero >/dev/null
	dcache forget --key k
	[ "$(pieces node0) $(pieces node1)" = '0 0' ]
	dcache run 0 --key k -- sh -c 'dcache forget --key k; head -c 2500000 /dev/zero' >/dev/null
	[ "$(pieces node0) $(pieces node1)" = '0 0' ]
}

@test "a memcached with a small item limit stores a large result in smaller pieces" {
	node_options=(-I 512k)
	use memcached 1 timeout=5
	dcache run 1h --key k -- seq 200000 >/dev/null
	dcache run 1h --key k -- false | cmp - <(seq 200000)
}

@test "memcached: a value does not expire early, even with a TTL that ends after 2038" {
	use memcached 1 timeout=5
	dcache set far 9000d value
	[ "$(dcache get far)" = value ]
	wait_for 60 eval 'dcache set near 100 v; [[ $(ask_memcached node0 "mg near t") == *t101* ]]'
}

@test "a memcached without compare-and-swap is refused for cached results" {
	node_options=(-C)
	use memcached 1 timeout=5
	run -78 timeout 60 dcache run 1h -- sh count
	[[ $output == *"without -C"* ]]
	[ ! -e ran ]
	dcache set k 0 value
}

@test "an error reply from memcached is shown by run, forget and nodes" {
	echo user:secret >users
	node_options=(-Y "$PWD/users")
	use memcached 1 timeout=5
	run -0 dcache run 1h -- sh count
	[[ $output == *"runs without the cache: "*CLIENT_ERROR* ]]
	run -69 dcache forget --key k
	[[ $output == *CLIENT_ERROR* ]]
	dcache nodes --json | jq -e '.state == "away" and (.error | test("CLIENT_ERROR"))'
}

@test "if the Redis server is a replica, run, forget and nodes report that as the error" {
	use redis 2 timeout=5
	redis-cli -s node0.sock replicaof 127.0.0.1 "$(link_port node1)"
	DCACHE_STORE="redis://127.0.0.1:$(link_port node0)?timeout=5"
	run -0 dcache run 1h -- sh count
	[[ $output == *"runs without the cache: "*replica* ]]
	run -69 dcache forget --key k
	[[ $output == *replica* ]]
	dcache nodes --json | jq -e '.state == "away" and (.error | test("replica"))'
}

@test "a removed result does not return when the other server has evicted its removal marker" {
	use redis 2 'copies=2&timeout=5'
	dcache run 1h --key k -- echo old
	link cut node0
	dcache forget --key k
	dcache run 1h --key k -- echo new
	redis-cli -s node1.sock config set maxmemory-policy allkeys-lru maxmemory 1
	wait_for 60 eval '[ "$(redis-cli -s node1.sock dbsize)" -eq 0 ]'
	redis-cli -s node1.sock config set maxmemory 0
	link pass node0
	[ "$(dcache run 1h --key k -- echo newest)" = newest ]
	[ "$(dcache run 1h --key k -- false)" = newest ]
}

is_skipped() { dcache nodes --json | jq -e .again_ms >/dev/null; }

@test "waiting callers keep sharing one run if the server pauses for longer than its timeout" {
	local i began paused_ms
	use memcached 1 timeout=0.5
	mkfifo go
	# The first caller has a long timeout, so that it gets the lease even on a busy machine.
	DCACHE_STORE=${DCACHE_STORE/=0.5/=5} start_callers 0 0
	wait_for 60 runs 1
	for i in 1 2 3 4; do
		start_callers $i $i
		wait_for 60 test -s status$i
	done
	began=$(date +%s%3N)
	kill -STOP "${node_pid[node0]}"
	wait_for 60 is_skipped
	kill -CONT "${node_pid[node0]}"
	paused_ms=$(($(date +%s%3N) - began))
	wait_for 60 eval 'dcache nodes | grep -qw up'
	exec 6<>go
	seq 5 >&6
	wait_for 60 all_answered 5
	# On an overloaded machine the pause can be longer than the waiters allow.
	[ "$paused_ms" -gt 1500 ] || runs 1
}

@test "concurrent callers on one host share a single run even if no server is reachable" {
	use memcached 1
	link cut node0
	mkfifo go
	start_callers 0 9
	wait_for 60 all_wait 9
	echo >go
	wait_for 60 all_answered 10
	runs 1
	[ "$(cat err* | grep -c 'runs without the cache: no node')" -eq 1 ]
	[ "$(dcache run 1h --key k -- echo later)" = later ]
	run -3 dcache run 1h --key k -- sh -c 'exit 3'
	[ "$(dcache run 1h --key k -- dcache run 1h --key k -- echo inner)" = inner ]
}

@test "DEADLINE is enforced while a store with a long timeout waits for a silent server" {
	use memcached 1 timeout=60
	link hold node0
	DEADLINE=$(($(date +%s%3N) + 200)) run -124 timeout -s KILL 50 dcache run 1h -- sh count
	DEADLINE=$(($(date +%s%3N) + 200)) run -124 timeout -s KILL 50 dcache get k
}

@test "the lease holder keeps its lease on a server that replies slowly, within the timeout" {
	use memcached 1 timeout=5
	mkfifo go
	start_callers 0 1
	wait_for 60 all_wait 1
	link delay=150 node0 down
	# The test waits for eight lease renewals, which take longer than a waiter would need to
	# take over the lease.
	ask_memcached node0 'stats reset'
	wait_for 60 eval 'runs 2 || ask_memcached node0 stats | grep -Eq "cas_hits ([89]|[0-9]{2})"'
	runs 1
	echo >go
	wait_for 60 all_answered 2
}

@test "a Redis user who is restricted to the prefix can use results, tags and values" {
	local node
	use redis 2 'copies=2&timeout=5'
	for node in node0 node1; do
		redis-cli -s $node.sock ACL SETUSER ci on '>secret' '~ci:*' +@all -@dangerous +info
	done
	(umask 077 && echo secret >password)
	export DCACHE_STORE="redis://ci@${DCACHE_STORE#redis://}&password-file=$PWD/password"
	export DCACHE_PREFIX=ci:
	dcache run 1h --key k --tag t -- seq 300000 >/dev/null
	dcache run 1h --key k --tag t -- false | cmp - <(seq 300000)
	run -1 dcache run 1h -- false
	dcache forget --tag t
	run -1 dcache why --key k
	dcache forget --key k
	dcache set greeting 1h hello
	for node in node0 node1; do
		[ "$(redis-cli -s $node.sock get ci:greeting)" = hello ]
		run ! grep -x key <(redis-cli -s $node.sock acl log)
	done
	run ! dcache set --prefix other: greeting 1h hello
	[[ $output == *NOPERM* ]]
}
