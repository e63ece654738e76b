# Tests the support for Sentinel that shoal-redis(7) documents.
# shellcheck disable=SC2030,SC2031,SC2034 # each test is a process; lib/redis reads variables

load ../../dlock/lib/dlock
load ../lib/redis_tools

setup() { redis_tools_setup; }
teardown() { dlock_teardown; }

# start_pair [OPTION...]: starts the primary r1, its replica r2, and the Sentinel s1.
start_pair() {
	redis_node data r1 "$@"
	redis_node data r2 --replicaof 127.0.0.1 "$(redis_port r1)" "$@"
	wait_for 60 redis_says r1 state=online info replication
	start_sentinel_of s1 r1
	use_url "$(redis_url +sentinel /main s1)"
}
# start_sentinel_of SENTINEL PRIMARY: starts a Sentinel that monitors this primary.
start_sentinel_of() {
	redis_monitor "$1" "$(redis_port "$2")"
	redis_node sentinel "$1"
}
fail_over() {
	wait_for 60 redis_says s1 '^OK' sentinel failover main
	wait_for 60 redis_says s1 "^$(redis_port r2)$" sentinel get-master-addr-by-name main
}

# bats test_tags=quick
@test "a held lock survives a failover over TLS, and then passes to the waiting dlock" {
	redis_tls=1
	start_pair
	all_work
	hold job --ttl 60
	dlock job touch ran 2>waiter.err 3>&- &
	started $!
	wait_for 60 waits 1
	wait_for 60 redis_says r2 '^2$' hlen dlock:job
	fail_over
	redis_kill r1
	all_work other
	redis_says r2 '^3$' exists dlock:other ratelimit:other other
	[ ! -e ran ]
	kill "$holder"
	wait $!
	[ -e ran ]
}

@test "a running process stops using an old primary that still accepts writes" {
	redis_node data r1
	redis_node data r2
	start_sentinel_of s1 r1
	use_url "$(redis_url +sentinel /main s1)"
	hold job --ttl 6
	redis_cli s1 sentinel remove main
	redis_cli s1 sentinel monitor main 127.0.0.1 "$(redis_port r2)" 1
	wait_for 60 gone "$holder"
	has_line job.status '"lost"'
}

@test "a holder keeps its lock while no Sentinel replies" {
	local before
	start_pair
	hold job --ttl 6
	kill -STOP "${redis_pid[s1]}"
	before=$(redis_cli r1 hvals dlock:job)
	wait_for 60 eval '[ "$(redis_cli r1 hvals dlock:job)" != "$before" ]'
	redis_says r1 '^2$' hlen dlock:job
	run ! gone "$holder"
}

@test "the client skips Sentinels that are down, silent or do not know the current primary" {
	start_pair
	redis_node sentinel uninformed
	redis_node sentinel silent
	kill -STOP "${redis_pid[silent]}"
	start_sentinel_of outdated r2
	use_url "$(redis_url +sentinel /main down silent uninformed outdated s1)"
	all_work
	redis_says r1 '^3$' exists dlock:job ratelimit:job job
}

@test "the client refuses a replica that an outdated Sentinel reports as the primary" {
	start_pair --user app on nopass '~*' '&*' +@all -@dangerous
	use_url "${DLOCK_STORE/:\/\//://app:@}"
	all_work
	start_sentinel_of outdated r2
	use_url "$(redis_url +sentinel /main outdated | sed 's,://,&app:@,')"
	run -69 dcache get job
	[[ $output == *"but it is a replica"* ]]
}

@test "errors say whether the Sentinels are unreachable, or do not know the name" {
	start_pair
	use_url "$(redis_url +sentinel /main down)"
	all_fail 69 "no Sentinel is available"
	use_url "$(redis_url +sentinel /typo s1)"
	all_fail 78 "no Sentinel knows a primary named 'typo'"
	use_url "$(redis_url +sentinel /main r1)"
	all_fail 78 "it is not a Sentinel"
	use_url "$(redis_url +sentinel '' s1)"
	all_fail 78 "must end with the name"
}

@test "Sentinels can have no password, that of the primary, or their own" {
	local url
	redis_node data r1 --requirepass secret
	start_sentinel_of s1 r1
	echo secret >password
	echo other >sentinel-password
	url="$(redis_url +sentinel /main/3 s1)?password-file=password"
	use_url "$url"
	all_work
	REDISCLI_AUTH=secret redis_says r1 '^3$' -n 3 exists dlock:job ratelimit:job job
	redis_cli s1 acl setuser default resetpass '>secret'
	all_work
	REDISCLI_AUTH=secret redis_cli s1 acl setuser watcher on '>other' +sentinel
	REDISCLI_AUTH=secret redis_cli s1 acl setuser default off
	all_fail 77 sentinel-password-file
	use_url "$url&sentinel-user=watcher&sentinel-password-file=sentinel-password"
	all_work
}

@test "ratelimit and a waiting dlock wait for the failover of a dead primary" {
	local limit
	start_pair
	wait_for 60 redis_says s1 '^slave$' sentinel replicas main
	redis_kill r1
	run -75 dlock -n job true
	dlock job touch ran 2>waiter.err 3>&- &
	started $!
	backoff -n 20 --delay 0 -- ratelimit check -N api 1/h 3>&- &
	limit=$!
	started $limit
	redis_cli s1 sentinel set main down-after-milliseconds 500
	wait $limit
	wait_for 60 test -e ran
}

@test "requests to a hung primary are retried on the new primary after a failover" {
	start_pair
	wait_for 60 redis_says s1 '^slave$' sentinel replicas main
	promote() { redis_cli s1 sentinel set main down-after-milliseconds 100; }
	outlive_hung_primary r1 r2 promote
}

@test "dlock watch switches from a hung primary to the new primary" {
	start_pair
	wait_for 60 redis_says s1 '^slave$' sentinel replicas main
	dlock watch job >changes 3>&- &
	started $!
	wait_for 60 redis_says r1 '^dlock:job$' pubsub channels
	kill -STOP "${redis_pid[r1]}"
	redis_cli s1 sentinel set main down-after-milliseconds 100
	wait_for 60 redis_says r2 '^dlock:job$' pubsub channels
	hold job --ttl 60
	wait_for 60 has_line changes taken
}

@test "dcache's timeout error gives the address of the hung primary, not of the Sentinel" {
	start_pair
	kill -STOP "${redis_pid[r1]}"
	DCACHE_STORE=$(redis_url +sentinel '/main?timeout=1' down s1) run -69 dcache get job
	[[ $output == *":$(redis_port r1)'"* ]]
}

@test "breaker's timeout error gives the address of the hung primary" {
	redis_node data r1
	start_sentinel_of s1 r1
	kill -STOP "${redis_pid[r1]}"
	scenario() {
		BREAKER_STORE=$(redis_url +sentinel "/main?timeout=$limit" s1) \
		    run -69 breaker status job
	}
	sentinel_replied() { [[ $output != *Sentinel* ]]; }
	with_enough_time 500 scenario sentinel_replied
	[[ $output == *":$(redis_port r1)': no reply in time"* ]]
}

@test "a planned failover loses no lock if writes are paused first" {
	start_pair
	redis_cli r1 client pause 60000 write
	wait_for 60 redis_says s1 '^OK' sentinel failover main
	hold job --ttl 60
	redis_says r2 '^2$' hlen dlock:job
}

@test "dlock doctor warns that a failover can lose a lock" {
	start_pair
	warns() { dlock doctor --json | jq -e -s 'any(.text | test("failover can lose"))'; }
	warns
	use_url "$(redis_url '' '' r1)"
	warns
	redis_kill r2
	wait_for 60 redis_says r1 connected_slaves:0 info replication
	run ! warns
}

@test "the primary's TLS certificate is accepted if it matches any host name in the URL" {
	local sentinel
	redis_tls=1
	redis_node data r1
	start_sentinel_of s1 r1
	sentinel=127.0.0.1:$(redis_port s1)
	use_url "rediss+sentinel://$sentinel/main?ca-file=$PWD/ca.pem"
	all_fail 77 "not valid for the name"
	use_url "rediss+sentinel://$sentinel,localhost:$(redis_port s1)/main?ca-file=$PWD/ca.pem"
	all_work
}

@test "the client logs in to a Sentinel as the URL's user if the default user is restricted" {
	redis_node data r1
	start_sentinel_of s1 r1
	redis_cli r1 acl setuser app on '>secret' '~*' '&*' +@all
	redis_cli s1 acl setuser app on '>secret' +sentinel
	redis_cli s1 acl setuser default -@all
	use_url "redis+sentinel://app:secret@127.0.0.1:$(redis_port s1)/main"
	all_work
}
