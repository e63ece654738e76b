# dcache with unmodified memcached and Redis servers.

# shellcheck disable=SC2030,SC2031 # each test has its own output

load ../../lib/faults
load ../lib/dcache
load ../lib/nodes

setup() {
	dcache_setup
	unset DCACHE_STORE
}

teardown() {
	dcache_teardown
	end_nodes
}

# use KIND COUNT [PARAMETERS]: starts COUNT servers, and uses them with a generous timeout.
use() {
	start_nodes "$1" "$2" "${3:+$3&}timeout=5"
	export DCACHE_STORE=$nodes_store
}

# on HOST COMMAND...: runs the command as if on HOST.  Each host has its own record of node
# failures.
on() {
	local -x STATE_DIRECTORY=$PWD/$1
	shift
	"$@"
}

# answer TEXT: replaces the cached result for the key k with TEXT.
answer() {
	dcache forget --key k -- true || [ $? -eq 1 ]
	dcache run 1h --key k -- echo "$1"
}

# ---- Copies.

nine_steps() {
	use "$1" 2 copies=2
	run -0 answer 1
	link cut node0
	run -0 dcache run 1h --key k -- echo anew
	[ "$output" = 1 ]
	run -0 answer 2
	link pass node0
	run -0 dcache run 1h --key k -- echo anew
	[ "$output" = 2 ]
	run -0 answer 3
	link cut node0
	run -0 dcache run 1h --key k -- echo anew
	[ "$output" = 3 ]
	link pass node0
	link cut node1
	run -0 dcache run 1h --key k -- echo anew
	[ "$output" = 3 ]
}

@test "memcached: outdated results on a node that rejoins are not returned" {
	nine_steps memcached
}

@test "redis: outdated results on a node that rejoins are not returned" {
	nine_steps redis
}

# bats test_tags=quick
@test "valkey: outdated results on a node that rejoins are not returned" {
	nine_steps valkey
}

@test "a result removed while a node was unreachable stays removed, even without its tombstone" {
	use memcached 2 copies=2
	run -0 answer old
	link cut node0
	dcache forget --key k -- true
	link pass node0
	# Simulate the eviction of the tombstone.  The key that invalidates node0's old copies
	# stays, because it is read too often to be evicted.
	key=$(dcache_keys node1 | grep -vE ':(void|lease|tag)')
	printf 'md %s\r\n' "$key" | socat -t 2 - "UNIX:node1.sock"
	run -0 dcache run 1h --key k -- echo new
	[ "$output" = new ]
}

# dcache_keys NODE: prints the keys in a memcached.
dcache_keys() {
	printf 'lru_crawler metadump all\r\n' | socat -t 2 - "UNIX:$1.sock" |
	    sed -n 's/^key=\([^ ]*\).*/\1/p' | sed 's/%3A/:/g'
}

@test "a node that restarts empty is refilled from the other node" {
	use memcached 2 copies=2
	run -0 answer 1
	kill_node node0
	start_node node0
	run -0 dcache run 1h --key k -- echo anew
	[ "$output" = 1 ]
	kill_node node1
	run -0 dcache run 1h --key k -- echo anew
	[ "$output" = 1 ]
}

# ---- Large results.

large() {
	use "$1" 2 copies=2
	run -0 sh -c "dcache run 1h --key k -- head -c 5000000 /dev/zero | wc -c"
	run -0 sh -c "dcache run 1h --key k -- echo anew | wc -c"
	[ "$output" -eq 5000000 ]
}

@test "memcached: a 5 MB result is stored in pieces, and a missing piece makes it a miss" {
	large memcached
	for node in node0 node1; do
		piece=$(dcache_keys $node | grep ':3$')
		printf 'md %s\r\n' "$piece" | socat -t 2 - "UNIX:$node.sock"
	done
	run -0 dcache run 1h --key k -- echo anew
	[ "$output" = anew ]
}

@test "a record that claims a million pieces does not make dcache fetch them" {
	use memcached 1
	dcache run 1h --key k -- head -c 5000000 /dev/zero >/dev/null
	key=$(dcache_keys node0 | grep -x 'dcache:[0-9a-f]*')
	/usr/bin/python3 - "$(link_port node0)" "$key" <<-'END'
	import struct, sys
	from pymemcache.client.base import Client

	def crc32c(data):
	    crc = 0xffffffff
	    for byte in data:
	        crc ^= byte
	        for _ in range(8):
	            crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
	    return crc ^ 0xffffffff

	c = Client(("127.0.0.1", int(sys.argv[1])))
	cell = c.get(sys.argv[2])
	rest = cell[8:48] + struct.pack("<II", 1, 0)
	c.set(sys.argv[2], cell[:4] + struct.pack("<I", crc32c(rest)) + rest)
	version, writer = struct.unpack("<QQ", cell[8:24])
	for i in range(1000):
	    c.set("%s:%016x%016x:%d" % (sys.argv[2], version, writer, i), b"", noreply=False)
	END
	run -0 dcache run 1h --status-fd 4 --key k -- echo anew 4>status
	[ "$output" = anew ]
	has_event status run
	dcache nodes --json | jq -e '.hits < 500'
}

@test "a large expired result is recomputed even if reading it is slow" {
	start_nodes memcached 1
	export DCACHE_STORE=$nodes_store
	dcache run 1h --key k -- head -c 30000000 /dev/zero >/dev/null
	link slow=30000000 node0 down
	wait_for 60 made_anew
}

made_anew() {
	dcache run 0 --status-fd 4 --key k -- echo anew 4>status >/dev/null 2>&1
	has_event status run
}

@test "redis: a 5 MB result is stored in pieces" {
	large redis
}

# slow_link KIND BYTES: caches a large result, and limits the node to BYTES per second.  The store
# keeps its default timeout.
slow_link() {
	start_nodes "$1" 1
	export DCACHE_STORE=$nodes_store
	dcache run 1h --key k -- bash -c 'head -c 5000000 /dev/zero; read -rt 4 <>never || :' |
	    wc -c >size
	wait_for 60 dcache why --key k
	link slow="$2" node0 down
}

comes_slowly() {
	mkfifo never
	slow_link "$1" 2500000
	dcache run 1h --key k --status-fd 4 -- echo anew 4>status | wc -c >size
	[ "$(<size)" -eq 5000000 ]
	has_event status hit
}

@test "memcached: a large result that arrives slowly is not recomputed" {
	comes_slowly memcached
}

@test "redis: a large result that arrives slowly is not recomputed" {
	comes_slowly redis
}

@test "a server that sends a large value slowly is not treated as unreachable" {
	start_nodes redis 1
	export DCACHE_STORE=$nodes_store
	head -c 5000000 /dev/zero | dcache set large
	dcache set small 0 value
	link slow=4000000 node0 down
	# On a busy machine the server itself may be late once.
	wait_for 60 gives_large
	[ "$(dcache get small)" = value ]
}
gives_large() { dcache get large | cmp - <(head -c 5000000 /dev/zero); }

@test "a result is stored before dcache exits, also on a server that receives it slowly" {
	local direct="redis://localhost?socket=$PWD/node0.sock"
	start_nodes redis 1
	export DCACHE_STORE=$nodes_store
	link slow=2000000 node0 up
	dcache run 1h --key k -- head -c 4000000 /dev/zero | wc -c >size
	[ "$(<size)" -eq 4000000 ]
	dcache why -s "$direct" --key k
}

@test "the values in a cache key are not stored on the servers" {
	use redis 1
	secret=hunter2 dcache run 1h -- echo 1
	redis-cli -s node0.sock get "$(redis-cli -s node0.sock keys '*:run:*')" >note
	grep -aq 'variable secret' note
	run ! grep -aq hunter2 note
	secret=hunter3 run -1 dcache why -- echo 1
	[[ $output == *"variable secret "*"was different"* && $output != *hunter* ]]
}

# ---- One run for concurrent callers.

crowd() {
	local host i
	use "$1" 2 copies=2
	mkfifo go
	for ((i = 0; i < 100; i++)); do
		host=host$((i % 4))
		on $host dcache run 1h --key k -- sh -c 'echo run >>ran; sleep 1; echo 42' \
		    >"out$i" 2>"err$i" 3>&- &
		started $!
	done
}

everybody_has() {
	local i
	for ((i = 0; i < 100; i++)); do [ "$(cat "out$i")" = 42 ] || return; done
}

@test "memcached: only one of 100 callers on four hosts runs the command" {
	crowd memcached
	wait_for 60 everybody_has
	runs 1
}

@test "redis: only one of 100 callers on four hosts runs the command" {
	crowd redis
	wait_for 60 everybody_has
	runs 1
}

@test "exactly one waiter takes over from a killed lease holder" {
	use memcached 2 copies=2
	dcache run 1h --key k -- sh -c 'echo run >>ran; exec sleep 100' 3>&- &
	leader=$!
	started $leader
	wait_for 60 runs 1
	for i in 1 2 3 4 5 6 7 8; do
		on host$((i % 4)) dcache run 1h --key k -- sh -c 'echo run >>ran; echo 42' \
		    >"out$i" 3>&- &
		started $!
	done
	kill -KILL $leader
	for i in 1 2 3 4 5 6 7 8; do
		wait_for 60 test -s "out$i"
		[ "$(cat "out$i")" = 42 ]
	done
	runs 2
}

# ---- Plain values, and other clients.

@test "memccat and pymemcache read what set wrote, and get reads what they wrote" {
	use memcached 1
	port=$(link_port node0)
	printf 'one two' | dcache set a
	run -0 dcache get -s "memcached://localhost?socket=$PWD/node0.sock" a
	dcache set b 10m three
	run -0 memccat --servers=127.0.0.1:"$port" a
	[ "$output" = "one two" ]
	run -0 /usr/bin/python3 -c '
import sys
from pymemcache.client.base import Client
c = Client(("127.0.0.1", int(sys.argv[1])))
print(c.get("b").decode())
c.set("c", "four")' "$port"
	[ "$output" = three ]
	run -0 dcache get c
	[ "$output" = four ]
}

@test "redis-cli reads what set wrote, and get reads what it wrote" {
	use redis 1
	printf 'one two' | dcache set a
	run -0 redis-cli -s node0.sock get a
	[ "$output" = "one two" ]
	redis-cli -s node0.sock set b three
	run -0 dcache get b
	[ "$output" = three ]
}

@test "?hash=modula places keys on the servers where memccat looks for them" {
	use memcached 3 hash=modula
	servers=${nodes_store#*//}
	servers=${servers%%\?*}
	for key in key{1..8} clé{1..8}; do
		dcache set "$key" 10m "value of $key"
		[ "$(memccat --servers="$servers" "$key")" = "value of $key" ]
		[ "$(dcache incr "n-$key" 7) $(memccat --servers="$servers" "n-$key")" = '7 7' ]
	done
	dcache stat --json | jq -se 'map(.items | tonumber) | add == 32'
}

@test "--hash overrides the hash parameter of the URL" {
	local number servers
	use memcached 3 hash=ketama
	servers=${nodes_store#*//}
	for number in 1 2 3 4 5 6 7 8; do
		dcache --hash modula set "key$number" 10m "value $number"
		run -0 memccat --servers="${servers%%\?*}" "key$number"
		[ "$output" = "value $number" ]
	done
}

counts() {
	use "$1" 2
	run -0 dcache incr n
	run -0 dcache incr n 41
	[ "$output" = 42 ]
	run -0 dcache stat n
	run -0 dcache touch n 10m
	run -0 dcache del n
	run -1 dcache get n
	run -1 dcache del n
	run -1 dcache touch n 10m
}

@test "memcached: incr, touch and del work on a counter" {
	counts memcached
}

@test "redis: incr, touch and del work on a counter" {
	counts redis
}

@test "incr on a store with copies=2, or an invalid store URL, exits 78 before any request" {
	run -78 --separate-stderr dcache incr -s 'memcached://127.0.0.1:1,127.0.0.1:2?copies=2' n
	[[ $stderr == *copies* ]]
	run -78 dcache get -s 'memcached://127.0.0.1:1?copies=2' n
	run -78 dcache get -s 'memcached://127.0.0.1:1?copy=2' n
	run -78 dcache get -s 'memcached://127.0.0.1:1,127.0.0.1:1' n
}

@test "a value that is too large for the server is refused, and the old value is deleted" {
	use memcached 1
	dcache set k 10m old
	run -65 --separate-stderr sh -c 'head -c 2000000 /dev/zero | dcache set k'
	[[ $stderr == *"too large"* ]]
	run -1 dcache get k
}

@test "with copies, set fails if any server refuses the value" {
	use redis 2 copies=2
	dcache set k 10m old
	redis-cli -s node0.sock config set maxmemory 1
	run dcache set k 10m new
	[ "$status" -ne 0 ]
	redis-cli -s node0.sock config set maxmemory 0
	dcache set k 10m new
	run -0 dcache get k
	[ "$output" = new ]
}

# ---- Unreachable servers.

@test "with no server reachable, get and del exit with status 69, and run runs the command" {
	use memcached 1
	dcache set k 10m value
	link cut node0
	run -69 dcache get k
	run -69 dcache del k
	run -0 --separate-stderr dcache run 1h --key k -- echo alone
	[ "$output" = alone ]
	link pass node0
	run -0 dcache get k
}

@test "if DNS does not reply, the command runs without the cache" {
	LD_PRELOAD=$B/tests/programs/resolver_preload.so \
	    dcache run -s memcached://cache1,cache2 1h --key k -- echo alone >out 3>&- &
	started $!
	wait_for 60 test -s out # the fake resolver blocks for twice this timeout
	[ "$(<out)" = alone ]
}

@test "with copies, del exits with status 69 if an unreachable node may still have the value" {
	use memcached 2 copies=2
	dcache set k 10m value
	link cut node0
	run -0 dcache get k
	run -69 dcache del k
}

@test "a silent node is marked as unreachable after a timeout, and nodes reports it" {
	start_nodes memcached 2 'copies=2&timeout=2'
	export DCACHE_STORE=$nodes_store
	run -0 answer 1
	link hold node0
	run -0 dcache run 1h --key k -- echo anew
	[ "$output" = 1 ]
	run -0 dcache nodes --json
	[[ ${lines[0]} == *'"state":"away"'* && ${lines[1]} == *'"state":"up"'* ]]
	link pass node0
	wait_for 60 all_up
}

@test "the error names a silent node, also while the node is being skipped" {
	start_nodes memcached 1 'timeout=200ms'
	export DCACHE_STORE=$nodes_store
	link hold node0
	is_skipped() {
		run dcache get k
		[[ $status -eq 69 && $output == *"replies: '"*"': skipped after a recent timeout" ]]
	}
	wait_for 60 is_skipped
}

all_up() { [ "$(dcache nodes --json | grep -c '"state":"up"')" -eq 2 ]; }

@test "if the server is full, the command runs and its result is passed on" {
	use redis 1
	redis-cli -s node0.sock config set maxmemory 1
	run -0 --separate-stderr dcache run 1h --key k -- echo passed
	[ "$output" = passed ]
}

@test "the old result is deleted if the server refuses the new result" {
	use redis 1
	dcache run 1h --key k -- echo old
	run -0 --separate-stderr dcache run 0 --stale 1h --key k -- \
	    redis-cli -s node0.sock config set maxmemory 1
	[ "$output" = OK ]
	[[ $stderr == *"not cached"* ]]
	redis-cli -s node0.sock config set maxmemory 0
	run -0 --separate-stderr dcache run 1h --key k -- echo new
	[ "$output" = new ]
}

@test "forget --tag invalidates all tagged results, even on a node that was unreachable" {
	use memcached 2 copies=2
	dcache run 1h --tag deploy --key a -- echo 1
	dcache run 1h --tag deploy --key b -- echo 1
	link cut node1
	dcache forget --tag deploy
	link pass node1
	for key in a b; do
		run -0 dcache run 1h --tag deploy --key $key -- echo 2
		[ "$output" = 2 ]
		run -0 dcache run 1h --tag deploy --key $key -- echo 3
		[ "$output" = 2 ]
	done
}

# ---- Inspecting the servers.

@test "the tables of stat and nodes keep their columns aligned when a row lacks values" {
	use memcached 2 copies=2
	dcache set present 1h value
	run -1 dcache stat absent present
	[[ ${lines[0]} == KEY*FOUND*SIZE*'TTL MS' ]]
	for down in 0 1; do
		kill_node node$down
		run -0 dcache nodes
		[[ ${lines[0]} == NODE*STATE*VERSION*EVICTIONS*ERROR ]]
		[[ ${lines[down + 1]} =~ away(\ +-){7}\ +\' ]]
		[[ ${lines[2 - down]} =~ up\ +[0-9].*-$ ]]
		start_node node$down
	done
}

@test "del names the server on which the value may remain" {
	use memcached 3 copies=3
	kill_node node1
	run -69 dcache del key
	[[ $output == "dcache: the value may remain on '127.0.0.1:$(link_port node1)' "* ]]
}

@test "nodes KEY lists the servers that hold the key" {
	local key node
	use memcached 4 'copies=2&hash=ketama'
	dcache nodes a --json | jq -s -e 'map([.state, .found]) == [["up", false], ["up", false]]'
	for key in a b c d; do
		dcache --prefix app: set $key 1h value
		dcache --prefix app: nodes $key --json >servers
		jq -s -e 'map(.found) == [true, true]' servers
		for node in $(jq -r .node servers); do
			dcache -s "memcached://$node?timeout=5" get app:$key
		done
	done
	for node in "${node_names[@]}"; do kill_node "$node"; done
	dcache nodes a --json | jq -s -e 'map([.state, .found]) == [["away", null], ["away", null]]'
	run -64 dcache --prefix app: nodes "$(printf '%0250d' 0)"
	run -78 dcache -s "$PWD/directory" nodes a
	[[ $output == *"; memcached:// and redis:// have them" ]]
}

@test "nodes KEY names the primary of the key in a Redis Cluster" {
	use cluster 1
	for key in a b c; do
		dcache set $key 1h value
		dcache nodes $key --json >>servers
	done
	jq -s -e 'all(.found) and (map(.node) | unique | length == 3)' servers
}
