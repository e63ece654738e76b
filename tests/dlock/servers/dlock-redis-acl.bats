# Tests dlock with a Redis server that refuses requests: the user lacks a permission, memory is
# full, or the server is a cluster node.  The tests also run on Redis 8 and Valkey, if installed.
# shellcheck disable=SC2030,SC2031,SC2034 # Each test is a process; lib/dlock reads $store.

load ../lib/dlock
installed=$(realpath "$BATS_TEST_DIRNAME/../../..")/build # from make deps-servers

setup() { cd "$BATS_TEST_TMPDIR" || exit; }
teardown() { dlock_teardown; }

# on_each FUNCTION: runs the function for each kind of server, with a new server and directory.
on_each() {
	local path
	needs redis-server redis-cli
	for path in redis-server "$installed/redis/bin/redis-server" valkey-server \
	    "$installed/valkey/bin/valkey-server"; do
		command -v "$path" >/dev/null || continue
		echo "with $path"
		server_program=${path##*/}
		cd "$(mktemp -d XXX)" || return
		store=redis
		"$path" --port 0 --unixsocket "$PWD/redis.sock" --save '' --dir "$PWD" \
		    >>redis.log 3>&- &
		server=$!
		started $server
		export DLOCK_STORE="redis://localhost?socket=$PWD/redis.sock"
		wait_for 60 redis_serves redis.sock
		"$1"
		stop_started
		children=()
		cd .. || return
	done
}

# as USER RULE...: creates a user with these ACL rules, and makes later commands log in as it.
as() {
	(umask 077 && echo secret >password)
	[ "$(redis acl setuser "$1" reset on '>secret' "${@:2}")" = OK ]
	DLOCK_STORE="redis://$1@localhost?socket=$PWD/redis.sock&password-file=$PWD/password"
}

has_its_rights() {
	as locks resetchannels '~dlock:*' '~dlock,forced' '&dlock:*' +@all -@dangerous +info
	dlock job true
	dlock -s job true
	dlock --holders 2 --fair job true
	dlock --once job true
	dlock watch job >changes 3>&- &
	started $!
	wait_for 60 eval '[ "$(redis pubsub numsub dlock:job | tail -n 1)" = 1 ]'
	hold job
	exits_with 75 dlock -w 0.1 job true
	dlock job touch ran 3>&- &
	started $!
	wait_for 60 waits 1
	dlock who job
	dlock ls | grep -q job
	dlock doctor -q
	dlock release --force job --why "a test"
	wait_for 60 test -e ran
	dlock audit | grep -q "a test"
	wait_for 60 grep -q released changes
}
@test "the permissions that dlock's error lists allow all verbs" { on_each has_its_rights; }

takes_nothing() {
	local command
	for command in eval time hgetall hset hdel persist zrange zrem exists; do
		redis del dlock:job
		as few '~dlock:*' '&dlock:*' +@all "-$command"
		run -77 --separate-stderr dlock job touch ran
		[[ $stderr == *"'few' needs the rights ~dlock:* "* ]]
		[[ ! -e ran && $(redis exists dlock:job) = 0 ]]
	done
	as few '~dlock:*' '&*' +@all
	hold job
	exits_with 77 dlock release --force job --why "a test" # needs the key dlock,forced
	kill -0 "$holder"
	exits_with 75 dlock -n job true
	as few '~other:*' '&*' +@all
	exits_with 77 dlock job touch ran
	[ ! -e ran ]
}
@test "a missing permission is reported with status 77, and no lock is taken" {
	on_each takes_nothing
}

goes_without_channels() {
	as silent resetchannels '~dlock:*' +@all
	hold job
	[ "$(dlock who job --json | jq -r .pid)" = "$holder" ]
	dlock job touch ran 3>&- &
	started $!
	wait_for 60 waits 1
	kill "$holder"
	wait_for 60 test -e ran
	run -1 dlock doctor -q
	[[ $output == *"may not use channels"*"&dlock:*"* ]]
}
@test "without access to channels, a lock can still be taken and passed to a waiter" {
	use_noon_zone
	on_each goes_without_channels
}

keeps_order_without_channels() {
	local waiter
	as silent resetchannels '~dlock:*' +@all
	hold job
	dlock --fair job true 3>&- &
	waiter=$!
	started $waiter
	wait_for 60 waits 1
	kill -STOP $waiter
	# The stopped waiter cannot refresh its entry, so make the entry last.
	redis hset dlock:job,waits "$(redis hkeys dlock:job,waits)" '99999999999999 1 {}'
	stop "$holder"
	run -75 dlock --fair -n job true
}
@test "--fair does not overtake a waiter without access to channels" {
	on_each keeps_order_without_channels
}

goes_on_when_full() {
	local status=0
	use_short_ttl
	hold job --ttl "$ttl"
	redis config set maxmemory 1
	[[ $(redis set key value) == OOM* ]]
	exits_with 75 dlock -w $((ttl + 1)) job true
	kill -0 "$holder"
	dlock --once=365d other touch noted
	run -78 dlock --once=365d other touch again
	[[ -e noted && ! -e again ]]
	dlock job touch ran 3>&- &
	started $!
	wait_for 60 waits 1
	kill "$holder"
	wait "$holder" || status=$?
	[ "$status" -eq 143 ]
	wait_for 60 test -e ran
}
@test "a server that is out of memory still renews and grants locks" { on_each goes_on_when_full; }

knows_its_settings() {
	redis config set maxmemory 1gb
	for policy in noeviction volatile-lru; do
		redis config set maxmemory-policy $policy
		dlock doctor -q
	done
	redis config set maxmemory-policy allkeys-lru
	run -1 dlock doctor -q
	[[ $output == *"may evict locks"* ]]
	dlock doctor | grep -qE "ok +server +${server_program%-server} [0-9]+[.]"
}
@test "doctor reports the server's name, and eviction policies that can remove locks" {
	on_each knows_its_settings
}

refuses_evictions() {
	redis config set maxmemory 1gb
	redis config set maxmemory-policy allkeys-lru
	[ -z "$(dlock job true 2>&1)" ]
	redis config set maxmemory 1
	wait_for 60 eval 'redis info stats | grep -q "^evicted_keys:[1-9]"'
	redis config set maxmemory 1gb
	exits_with 78 dlock --once job touch refused 2>err
	has_line err 'has evicted keys.*allkeys-lru.*noeviction'
	exits_with 78 bulkhead -N job -j 2 --store "$DLOCK_STORE" -- touch refused
	[ ! -e refused ]
	redis config set maxmemory-policy volatile-lru
	dlock job true
	redis config set maxmemory-policy allkeys-lru
	redis acl setuser default -info -config
	dlock job true
}
@test "a server that has evicted keys and may evict locks is refused, unless it forbids INFO" {
	on_each refuses_evictions
}

takes_a_password() {
	(umask 077 && echo secret >password)
	DLOCK_STORE+="&password-file=$PWD/password"
	dlock job true # The server has no password yet, and the login still works.
	redis config set requirepass secret
	dlock job true
	echo wrong >password
	exits_with 77 dlock job true
}
@test "a password without a user name is used as the server's password" {
	on_each takes_a_password
}

# --- clusters ---

# node I [OPTION...]: starts a node.  The cluster bus needs a port, so it binds this test's address.
node() {
	mkdir "$1"
	redis-server --bind "$address" --port "700$1" --unixsocket "$PWD/$1/sock" --save '' \
	    --dir "$PWD/$1" --cluster-enabled yes --cluster-announce-ip "$address" \
	    >>"$1.log" 3>&- &
	started $!
	wait_for 60 redis_serves "$1/sock"
}
at() { redis-cli -s "$1/sock" "${@:2}" 2>&1 | grep -v 'Could not connect'; }
is_up() { at "$1" cluster info | grep -q cluster_state:ok; }

begin_cluster() {
	needs redis-server redis-cli
	local n=$BASHPID
	address=127.$((n >> 16)).$((n >> 8 & 255)).$((n & 255))
}

@test "a node of a Redis Cluster is refused with status 78 if the URL names a single server" {
	local i name url
	begin_cluster
	for i in 1 2 3; do node $i; done
	at 1 cluster addslotsrange 0 5460
	at 2 cluster addslotsrange 5461 10922
	at 3 cluster addslotsrange 10923 16383
	at 1 cluster meet "$address" 7002
	at 1 cluster meet "$address" 7003
	for i in 1 2 3; do wait_for 60 is_up $i; done
	for i in 1 2 3; do
		for name in a b c d e; do
			run -78 --separate-stderr dlock \
			    --store "redis://localhost?socket=$PWD/$i/sock" $name touch ran
			[[ $stderr == *"node of a Redis Cluster"* && ! -e ran ]]
		done
	done
	# The cluster assigns the keys "ratelimit:a" and "a" to other nodes than the first.
	url="redis://localhost?socket=$PWD/1/sock"
	[[ $(at 1 get ratelimit:a) == MOVED* && $(at 1 get a) == MOVED* ]]
	run -78 ratelimit -s "$url" -N a 1/s -- touch ran
	[[ $output == *"node of a Redis Cluster"*": MOVED "* ]]
	run -78 bulkhead -s "$url" -N a -j 1 -- touch ran
	run -78 dlock --store "redis://localhost/1?socket=$PWD/1/sock" a touch ran
	[[ $output == *"node of a Redis Cluster"*"SELECT is not allowed"* && ! -e ran ]]
	run -78 dcache -s "$url" run 1m --key a -- touch ran
	[[ $output == *"node of a Redis Cluster"* && ! -e ran ]]
	run -78 dcache -s "$url" set a 1m value
	[[ $output == *"node of a Redis Cluster"*": MOVED "* ]]
	dcache -s "$url" nodes --json | jq -e '.state == "away" and (.error | test("Cluster"))'
	for i in 1 2 3; do [ "$(at $i dbsize)" = 0 ]; done
}

@test "a single-node cluster supports locks, rate limits and cached values" {
	begin_cluster
	node 1
	at 1 cluster addslotsrange 0 16383
	wait_for 60 is_up 1
	export DLOCK_STORE="redis://localhost?socket=$PWD/1/sock"
	store=redis
	RATELIMIT_STORE=$DLOCK_STORE ratelimit check -N api 1/h
	RATELIMIT_STORE=$DLOCK_STORE ratelimit status | grep -q api
	dcache -s "$DLOCK_STORE" set a 1m value
	dcache -s "$DLOCK_STORE" nodes --json | jq -e '.state == "up"'
	hold job
	dlock job touch ran 3>&- &
	started $!
	wait_for 60 waits 1
	kill "$holder"
	wait_for 60 test -e ran
}
