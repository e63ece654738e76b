# Tests what shoal-redis(7) documents for a server that is shared with other applications.
# shellcheck disable=SC2030,SC2031 # each test is a process

load ../../dlock/lib/dlock
load ../lib/redis_tools

setup() { redis_tools_setup; }
teardown() { dlock_teardown; }

start_single() {
	redis_node data r1
	url=$(redis_url '' '' r1)
	use_url "$url"
}

# use_team URL NODE...: creates the ACL user of shoal-redis(7) on the nodes, and logs in as it.
use_team() {
	local node words
	read -ra words < <(mandoc -T ascii "$BATS_TEST_DIRNAME/../../../man/shoal-redis.7" |
	    col -b | sed -n '/ACL SETUSER/,/^$/p' | xargs)
	for node in "${@:2}"; do redis_says "$node" '^OK' "${words[@]}"; done
	use_url "${1/:\/\//://team:PASSWORD@}"
}

use_every_verb() {
	use_noon_zone
	all_work
	dlock --once=1d daily true
	run -78 dlock --once=1d daily false
	dlock jobs | grep daily
	dlock watch job >changes 3>&- &
	started $!
	hold job --ttl 60
	wait_for 60 grep -q taken changes
	dlock --fair job touch ran 3>&- &
	started $!
	wait_for 60 waits 1
	[ "$(dlock ls --json | jq -r .name)" = job ]
	dlock release --force job --why "a test"
	wait_for 60 test -e ran
	dlock audit | grep "a test"
	[ "$(ratelimit status --json | jq -r .name | xargs)" = "job job" ]
	ratelimit reset job
	breaker trip job
	run -1 shoal doctor --json
	[[ $output == *breaker/open/job* && $output != *unavailable* && $output != *channels* ]]
	breaker reset job
	dcache run 1h --tag t -- sh -c 'echo >>runs'
	dcache run 1h --tag t -- sh -c 'echo >>runs'
	[ "$(wc -l <runs)" -eq 1 ]
	dcache incr count
	dcache del job
}
# nothing_was_denied NODE...: checks that the ACL log of each node is empty.
nothing_was_denied() {
	local node
	for node; do
		run -0 redis_cli "$node" acl log
		[ -z "$output" ]
	done
}

# bats test_tags=quick
@test "the ACL user of shoal-redis(7) can run every tool under its prefix" {
	start_single
	use_team "$url/2/team:" r1
	use_every_verb
	redis_cli r1 config set maxmemory 1gb maxmemory-policy allkeys-lru
	dlock other true
	ratelimit -N other 1/s -- true
	nothing_was_denied r1
}

@test "the ACL user of shoal-redis(7) can run every tool in a Cluster" {
	local node
	for node in r1 r2 r3; do redis_node member $node; done
	redis_join r1 r2 r3
	use_team "$(redis_url +cluster /0/team: r1)" r1 r2 r3
	use_every_verb
	nothing_was_denied r1 r2 r3
}

@test "the ACL user of shoal-redis(7) works with Sentinels and with a quorum" {
	local node
	for node in r1 r2 r3; do redis_node data $node; done
	redis_monitor s1 "$(redis_port r1)"
	redis_node sentinel s1
	use_team "$(redis_url +sentinel /main/0/team: s1)" r1
	all_work
	use_team "$(redis_url +quorum /0/team: r1 r2 r3)" r2 r3
	dlock job true
	nothing_was_denied r1 r2 r3
}

@test "prefixes separate locks, and an invalid prefix is refused" {
	start_single
	dlock --store "$url/0/a:" job env -u DLOCK_HELD dlock --store "$url/0/b:" -n job true
	use_url "$url/0/a*"
	all_fail 78 "key prefix"
}

@test "if the ACL denies the TIME command, the error says that +time is needed" {
	start_single
	redis_cli r1 acl setuser default -time
	run -77 dlock job true
	[[ $output == *+time* ]]
	run -77 ratelimit check -N job 1/h
	[[ $output == *+time*"shoal-redis(7)"* ]]
	run -0 breaker -N job -- true
	[[ $output == *+time* ]]
}

@test "?db selects the same database as the path" {
	start_single
	use_url "$url?db=3"
	run -75 dlock --store "$url/3" job env -i "$(command -v dlock)" -E 75 -n \
	    --store "$url?db=3" job true
	ratelimit -N job --burst 9 1/h -- true
	breaker -N job -- true
	dcache set job 1h value
	redis_says r1 '^3$' -n 3 exists job ratelimit:job breaker:job
	redis_says r1 '^0$' dbsize
}

@test "an evicted rate limit or tripped breaker is refused, unless the URL accepts eviction" {
	start_single
	ratelimit -N api 1/h -- true
	breaker trip api
	redis_cli r1 config set maxmemory-policy allkeys-lru maxmemory 1
	redis_cli r1 config set maxmemory 1gb
	run -78 ratelimit -N api 1/h -- touch ran
	[[ $output == *allkeys-lru*"can evict rate limits"* ]]
	run -78 breaker -N api -- touch ran
	[[ $output == *"can evict breakers"* && ! -e ran ]]
	redis_cli r1 config set maxmemory-policy volatile-lru
	run -78 ratelimit -N api 1/h -- true
	breaker -N other -- true
	redis_cli r1 config set maxmemory-policy noeviction
	ratelimit -N other 1/h -- true
	redis_cli r1 config set maxmemory-policy allkeys-lru
	use_url "$url?eviction-warning=off"
	ratelimit -N api 1/h -- true
	breaker -N api -- true
}

has_scanned() { redis_says r1 'cmdstat_(scan|keys):' info commandstats; }

@test "shoal doctor, shoal metrics and ratelimit status NAME do not scan the Redis keys" {
	start_single
	all_work b
	all_work a
	breaker trip b
	[ "$(shoal metrics | sed -n 's/^shoal_breaker_open.*name=//p' | xargs)" = 'a} 0 b} 1' ]
	run -1 shoal doctor --json
	[[ $output == *breaker/open/b* ]]
	bulkhead -N a -j 1 -- ratelimit status --json b a b >named
	[ "$(jq -r '.guard, .name' named | xargs)" = \
	    "breaker a breaker b bulkhead a ratelimit a ratelimit b" ]
	run -1 ratelimit status missing
	run -1 ratelimit status ,index ''
	run ! has_scanned
	dlock job shoal status | grep ' [1-9] held'
}

@test "breaker watch finds new breakers without a scan" {
	start_single
	breaker trip a
	breaker watch >changes 3>&- &
	started $!
	wait_for 60 grep -q 'a: tripped' changes
	breaker trip b
	wait_for 60 grep -q 'b: tripped' changes
	run ! has_scanned
}

@test "calls repair a missing index of breaker names, and breaker status an outdated index" {
	indexed() { breaker status --no-scan --json | jq -r .name | xargs; }
	start_single
	breaker trip a
	redis_cli r1 del breaker:,index
	breaker trip b
	redis_cli r1 hincrby breaker:a indexed -1
	run -75 breaker check a
	[ "$(indexed)" = "a b" ]
	redis_cli r1 del breaker:a
	breaker status
	[ "$(redis_cli r1 hkeys breaker:,index)" = b ]
	redis_cli r1 acl setuser default resetkeys '~breaker:' '~breaker:[a-z]'
	run -0 breaker -N c -- true
	[ -z "$output" ]
	run -77 breaker status
}

@test "shoal doctor reports a server that ratelimit cannot use" {
	start_single
	use_team "$url/0/team:" r1
	run shoal doctor
	[[ $output != *ratelimit* ]]
	RATELIMIT_STORE=${RATELIMIT_STORE%/0/team:} run -1 shoal doctor
	[[ $output == *'ratelimit: '*permission* ]]
}
