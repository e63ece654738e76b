# Tests the support for Redis Cluster that shoal-redis(7) documents.
# shellcheck disable=SC2030,SC2031,SC2034 # each test is a process; lib/redis reads variables

load ../../dlock/lib/dlock
load ../lib/redis_tools

setup() { redis_tools_setup; }
teardown() { dlock_teardown; }

# start_members NAME...: starts these nodes, joins them in a Redis Cluster, and points the tools at
# it.
start_members() {
	local name
	for name; do redis_node member "$name"; done
	redis_join "$@"
	use_url "$(redis_url +cluster '' r1)"
}
node_id() { redis_cli "$1" cluster myid; }

# begin_move KEY: starts to move the slot of KEY from the node $from to the node $to.
begin_move() {
	slot=$(redis_cli r1 cluster keyslot "$1")
	from=r$((slot <= 5460 ? 1 : slot <= 10922 ? 2 : 3))
	to=r$((${from#r} % 3 + 1))
	redis_says $to OK cluster setslot "$slot" importing "$(node_id $from)"
	redis_says $from OK cluster setslot "$slot" migrating "$(node_id $to)"
}
move_keys() { redis_cli $from migrate 127.0.0.1 "$(redis_port $to)" '' 0 60000 keys "$@"; }
end_move() {
	local name keys
	mapfile -t keys < <(redis_cli $from cluster getkeysinslot "$slot" 100 | grep .)
	[ ${#keys[@]} -eq 0 ] || move_keys "${keys[@]}"
	for name in $to $from; do
		redis_says "$name" OK cluster setslot "$slot" node "$(node_id $to)"
	done
}

# bats test_tags=quick
@test "all tools use and list the keys of all nodes, over TLS and with the documented ACL" {
	local name
	use_noon_zone
	redis_tls=1
	start_members r1 r2 r3
	for name in a b c d e f; do all_work $name; done
	for name in r1 r2 r3; do redis_says $name '^[1-9]' dbsize; done
	[ "$(ratelimit status --json | jq -r 'select(.burst).name' | xargs)" = "a b c d e f" ]
	[ "$(breaker status --json | jq -r .name | xargs)" = "a b c d e f" ]
	dcache nodes --json | jq -e -s 'map(select(.state == "up").node) | unique | length == 3'
	for name in r1 r2 r3; do
		redis_cli $name acl setuser locks on '>secret' resetchannels '&dlock:*' '~dlock:*' \
		    '~dlock,forced' +@all -@dangerous +info
	done
	use_url "${DLOCK_STORE/:\/\//://locks:secret@}"
	for name in a b c '{x}' '}{' '{}'; do
		dlock --once=365d "$name" touch "ran$name"
		rm "ran$name"
		dlock --once=365d "$name" touch "ran$name" || :
		[ ! -e "ran$name" ]
		hold "$name" --ttl 60
	done
	[ "$(dlock ls --json | jq -r .name | xargs)" = 'a b c {x} {} }{' ]
	dlock release --force --why test '}{'
	dlock audit --json | jq -e '.name == "}{"'
}

@test "commands follow ASK and MOVED while a slot is moved" {
	start_members r1 r2 r3
	dcache set '{k}old' 1h old
	dcache set '{k}moved' 1h moved
	begin_move k
	move_keys '{k}moved'
	dcache set '{k}new' 1h new
	redis_says $to '^2$' cluster countkeysinslot "$slot"
	check_values() {
		local name
		for name in old moved new; do [ "$(dcache get "{k}$name")" = $name ]; done
	}
	check_values
	run -1 dlock doctor
	[[ $output == *"--cluster fix"* ]]
	end_move
	check_values
	ratelimit check -N api 1/h
	begin_move ratelimit:api
	move_keys ratelimit:api
	run -75 ratelimit check -N api 1/h
	[ "$(ratelimit status --json | jq -r .name)" = api ]
}

@test "a lock stays with its holder while its hash slot migrates to another node" {
	local before waiter
	start_members r1 r2 r3
	hold job --ttl 9
	dlock job touch ran 2>waiter.err 3>&- &
	waiter=$!
	started $waiter
	wait_for 60 waits 1
	begin_move dlock:job
	move_keys dlock:job
	lease() { redis hvals dlock:job; }
	before=$(lease)
	run -75 dlock -n job touch ran
	[[ $output == *"is being moved"* ]]
	wait_for 60 eval '[ "$(lease)" != "$before" ]'
	end_move
	run -75 dlock -n job touch ran
	[ -z "$output" ] # The lock is held, and there is no error.
	kill "$holder"
	wait $waiter
	[ -e ran ]
}

@test "a lock holder finds the new primary after the only host in its URL has failed" {
	start_members r1 r2 r3 r4
	redis_says r4 OK cluster replicate "$(node_id r1)"
	wait_for 60 redis_says r1 state=online info replication
	wait_for 60 redis_says r1 "^$(redis_port r4)$" cluster slots
	[ "$(redis_cli r1 cluster keyslot 'dlock:{b}')" -le 5460 ]
	hold '{b}' --ttl 60
	wait_for 60 redis_says r4 '^1$' cluster countkeysinslot 3300
	redis_kill r1
	redis_says r4 OK cluster failover takeover
	use_url "$(redis_url +cluster '' r1 r2)"
	wait_for 60 dlock -n 'other{b}' true
	run -75 dlock -n '{b}' true
	[ -z "$output" ] # The lock is held, and there is no error.
	kill "$holder"
	wait_for 60 gone "$holder"
	dlock -n '{b}' true
}

@test "requests to a hung primary are retried on the new primary after a failover" {
	start_members r1 r2 r3 r4
	redis_says r4 OK cluster replicate "$(node_id r1)"
	wait_for 60 redis_says r1 state=online info replication
	use_url "$(redis_url +cluster '' r2)"
	promote() { redis_says r4 OK cluster failover takeover; }
	outlive_hung_primary r1 r4 promote
}

# shellcheck disable=SC2154 # lib/redis sets redis_pid
@test "a request to a hung primary is retried on the new primary, even after a slot map reload" {
	local client
	start_members r1 r2 r3 r4
	redis_says r4 OK cluster replicate "$(node_id r1)"
	use_url "$(redis_url +cluster '' r2)"
	dcache set '{b}' 1h value
	wait_for 60 redis_says r4 '^1$' dbsize
	kill -STOP "${redis_pid[r1]}"
	# The client's first slot map has no owner for the key, and its second map names the hung
	# primary.
	redis_says r2 OK cluster delslots "$(redis_cli r2 cluster keyslot '{b}')"
	redis_says r2 OK config resetstat
	dcache get '{b}' >value 3>&- &
	client=$!
	started $client
	# While the reply is overdue, the client asks r2 for the map again.
	wait_for 60 redis_says r2 'slots:calls=[2-9]' info commandstats
	redis_says r4 OK cluster failover takeover
	wait $client
	[ "$(<value)" = value ]
}

@test "eviction policies are reported, whichever node has them" {
	start_members r1 r2 r3
	redis_cli r3 config set maxmemory 1gb maxmemory-policy allkeys-lru
	run -1 dlock doctor
	[[ $output == *"may evict locks"* ]]
	redis_cli r3 set '{a}filler' 1
	redis_cli r3 config set maxmemory 1
	redis_cli r3 config set maxmemory 1gb
	run -78 dlock '{a}' true
	[[ $output == *"can evict locks"* ]]
}

@test "errors say whether the Cluster is unreachable, or the server is not a Cluster" {
	redis_node data r1
	use_url "$(redis_url +cluster '' down)"
	all_fail 69 "no node of the Cluster is available"
	use_url "$(redis_url +cluster '' r1)"
	all_fail 78 "remove +cluster"
}
