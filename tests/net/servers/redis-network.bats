# Tests the Redis clients with a server that has a high latency or does not reply.
# shellcheck disable=SC2030,SC2031,SC2034 # each test is a process; lib/redis reads variables

load ../../dlock/lib/dlock
load ../lib/redis_tools

setup() { redis_tools_setup; }
teardown() {
	end_proxy
	dlock_teardown
}

# Starts the server r1, and sets $address to a proxy link that leads to it.
start_distant() {
	redis_node data r1 "$@"
	start_proxy "r1=127.0.0.1:$(redis_port r1)"
	address=localhost:$(link_port r1)
}

@test "a breaker counts all of 40 concurrent successful calls over a slow network" {
	start_distant
	link delay=20 r1
	use_url "redis://$address"
	seq 40 | xargs -P 20 -n 1 breaker -N api -- true
	# A call has two reads and a write.  A few calls write the index.
	redis_says r1 'cmdstat_eval:calls=12[0-9],' info commandstats
	breaker status --json api | jq -e '.calls == "40"'
	breaker record api failed
	breaker status --json api | jq -e '.calls == "41" and .failures == "1"'
}

@test "dcache run caches although connecting takes longer than its timeout" {
	is_cached() {
		rm -f ran
		dcache run 1h --tag t -- sh -c ': >>ran; seq 200000' >out </dev/null
		[ ! -e ran ]
	}
	redis_tls=1
	start_distant --requirepass secret
	link delay=50 r1
	export DCACHE_STORE="rediss://:secret@$address/1?ca-file=$PWD/ca.pem"
	wait_for 60 is_cached
	seq 200000 | cmp - out
}

@test "a waiting dlock, dlock watch and breaker watch resume after a network outage" {
	start_distant
	use_url "$(redis_url '' '' r1)"
	hold job --ttl 1h
	breaker watch -s "redis://$address" 2>breaker.err 3>&- &
	started $!
	dlock watch --store "redis://$address" job >changes 2>watch.err 3>&- &
	started $!
	dlock --store "redis://$address" -w 1h job touch ran 2>waiter.err 3>&- &
	started $!
	wait_for 60 waits 1
	wait_for 60 grep -q taken changes
	link drop r1
	for file in {breaker,watch,waiter}.err; do wait_for 60 grep -q 'no reply' "$file"; done
	kill "$holder"
	link pass r1
	wait_for 60 test -e ran
	wait_for 60 grep -q released changes
}

@test "a waiting dlock gets a quorum lock although one server hangs" {
	local node
	for node in r1 r2 r3; do redis_node data $node; done
	use_url "$(redis_url +quorum '' r1 r2 r3)"
	hold job --ttl 1h
	dlock job touch ran 3>&- &
	started $!
	wait_for 60 redis_says r1 '^dlock:job,' pubsub channels
	# shellcheck disable=SC2154 # lib/redis sets it
	kill -STOP "${redis_pid[r1]}"
	kill "$holder"
	wait_for 60 test -e ran
}
