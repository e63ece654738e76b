# chordd: the guarantees of a ring of several nodes.
bats_require_minimum_version 1.5.0

load lib/chordd

setup() { chordd_setup; }
teardown() { chordd_teardown; }

# put_many N: writes m/1 to m/N, fifty at a time.
put_many() {
	seq "$1" | awk -v at="$(first_address)" '
	NR > 1 { print "next" }
	{
		print "url = \"http://" at "/v1/kv/m/" $1 "\"\nrequest = PUT\ndata = \"" $1 "\""
		print "output = /dev/null\nsilent\nshow-error\nfail"
	}' >many
	curl -Z --no-progress-meter -K many
}

read_calls_of() { awk '$1 == "syscr:" { print $2 }' "/proc/${pid[$1]}/io"; }

@test "ls PREFIX reads only the records that it lists, also after a restart" {
	local before
	start_ring 1 --replicas 1
	put_many 1500
	chordctl del m/1234
	kill_nodes 1
	start_node 1 --replicas 1
	use_all
	wait_for_ring
	before=$(read_calls_of 1)
	[ "$(chordctl ls m/123 | xargs)" = "$(echo m/123 m/123{0,1,2,3,5,6,7,8,9})" ]
	[ $(($(read_calls_of 1) - before)) -lt 500 ]
	# The whole list needs two pages.
	chordctl ls m/ | diff - <(seq -f m/%g 1500 | grep -vx m/1234 | sort)
}

@test "ls lists all names while nodes join, and after nodes have died" {
	local i lister
	start_ring 3
	put_many 3000
	until [ -e stop ] || gone "${pid[1]}"; do
		chordctl ls --timeout 60s | wc -l
	done >counts 3>&- &
	lister=$!
	for i in 4 5 6; do
		start_node "$i"
		chordctl check -q -w 60s --nodes "$i"
	done
	touch stop
	wait "$lister"
	[ "$(sort -u counts)" = 3000 ]
	kill_nodes 2 5
	[ "$(chordctl ls --timeout 60s | wc -l)" -eq 3000 ]
}

@test "ls --partial lists all names on the last surviving node" {
	start_ring 3
	put_many 50
	wait_for_ring -q
	kill_nodes 2 3
	[ "$(chordctl ls --partial --timeout 60s | wc -l)" -eq 50 ]
}

@test "/v1/names marks its reply as partial for a key range that another node owns" {
	local own other
	start_ring 2 --replicas 2
	own=$(node_says 1 /v1/node | jq -r .node.id)
	other=$(node_says 2 /v1/node | jq -r .node.id)
	http GET "/v1/names?from=$own&to=$other" 200
	grep '^X-Chordd-Partial: true' head
	http GET "/v1/names?from=$other&to=$own" 200
	run ! grep X-Chordd-Partial head
}

@test "many records move when nodes join and leave, and surplus copies are dropped" {
	local n=1500
	start_ring 3 --compare-every 1s
	put_many "$n"
	[ "$(chordctl ls m/ | wc -l)" -eq "$n" ]
	start_node 4 --compare-every 1s
	start_node 5 --compare-every 1s
	# A node that reports ready must have all the records that it owns.
	wait_for 60 curl -fsS "http://${address[4]}/readyz"
	wait_for 60 curl -fsS "http://${address[5]}/readyz"
	[ "$(chordctl ls m/ | wc -l)" -eq "$n" ]
	use_all
	wait_for_ring | grep "^5 nodes, $n records, 3 copies of each$"
	wait_for 60 has_copies $((3 * n))
	[ "$(chordctl ls m/ | wc -l)" -eq "$n" ]
	chordctl leave "${address[1]}"
	wait "${pid[1]}"
	forget_nodes 1
	[ "$(chordctl ls m/ | wc -l)" -eq "$n" ]
	wait_for_ring
}
has_copies() { [ "$(chordctl ring -o json | jq -s 'map(.records) | add')" -eq "$1" ]; }

@test "check does not succeed while a new node still fetches the only copies of its records" {
	local i
	start_ring 1 --replicas 1
	put_many 3000
	for i in 2 3 4 5; do
		start_node "$i" --replicas 1
		# The fetching is brief, and -w would poll too rarely to observe it.
		wait_for 60 chordctl check --nodes "$i" >summary
		[[ $(tail -n 1 summary) == "$i node"?(s)", 3000 records, 1 copy of each" ]]
	done
}

@test "surplus copies that a node has dropped do not reappear when it restarts" {
	start_ring 1 --replicas 1 --compare-every 1s
	put_many 200
	start_node 2 --replicas 1
	wait_for_ring -q
	wait_for 60 has_copies 200
	kill_nodes 1
	start_node 1 --replicas 1
	wait_for_ring -q
	has_copies 200
	chordctl leave "${address[2]}" --timeout 60s
	wait "${pid[2]}"
	forget_nodes 2
	kill_nodes 1
	start_node 1 --replicas 1
	use_all
	wait_for_ring | grep '^1 node, 200 records'
}

# Prints the total number of bytes that the nodes have exchanged to compare their copies.
compared_bytes() {
	local i
	for i in "${!address[@]}"; do node_says "$i" /metrics; done |
	    awk '/^chordd_compared_bytes_total/ { n += $2 } END { print n }'
}

@test "a node finds the writes it missed without transferring a list of all records" {
	local before n=3000
	start_ring 3 --compare-every 1h
	put_many "$n"
	wait_for_ring
	kill_nodes 2
	chordctl put x missed
	before=$(compared_bytes)
	start_node 2 --compare-every 1h
	use_all
	wait_for_ring | grep "^3 nodes, $((n + 1)) records"
	# Two full lists of the 3000 versions would take ten times as many bytes.
	[ $(($(compared_bytes) - before)) -lt 30000 ]
}

@test "writes missed in a brief outage reach the node, even if no peer noticed the outage" {
	local i old puts
	start_ring 3 --compare-every 1h
	for i in {1..12}; do
		old=${address[2]}
		kill_nodes 2
		put_many 9 3>&- &
		puts=$!
		((i % 3 == 0)) || set_address 2 "$old" # every third restart uses a new port
		start_node 2 --compare-every 1h
		wait $puts
		use_all
		wait_for_ring -q
	done
}

# bats test_tags=quick
@test "a leaving node hands off its records, and a joining node receives the records it owns" {
	local i
	start_ring 3
	for i in $(seq 40); do
		chordctl put "k/$i" "v$i"
		echo "k/$i v$i" >>acked.k
	done
	start_node 4
	start_node 5
	wait_for 60 curl -fsS "http://${address[4]}/readyz"
	wait_for 60 curl -fsS "http://${address[5]}/readyz"
	use_all
	nothing_lost
	chordctl leave "${address[1]}"
	wait "${pid[1]}"
	# Reads must work before the other nodes have noticed the departure.
	forget_nodes 1
	nothing_lost
	kill "${pid[2]}"
	wait "${pid[2]}"
	forget_nodes 2
	nothing_lost
	wait_for_ring
}

@test "a ring that went down as a whole comes back with all records" {
	local i old
	start_ring 4
	for i in $(seq 30); do
		chordctl put "k/$i" "v$i"
		echo "k/$i v$i" >>acked.k
	done
	old=("${address[@]}")
	kill_nodes 1 2 3 4
	# Restart the nodes out of order, with their previous options and addresses.
	for i in 3 1 4 2; do
		set_address "$i" "${old[i - 1]}"
		if [ "$i" -eq 1 ]; then
			start_node 1 --bootstrap-expect 1
		else
			start_node "$i" --join "${old[0]}"
		fi
	done
	use_all
	wait_for_ring
	nothing_lost
}

@test "new nodes that expect each other form a ring together" {
	local i
	start_node 1 --bootstrap-expect 4
	node_says 1 /readyz | grep 'the node has not joined a ring yet, 1 of 4 new nodes'
	# A node outside a ring has no records, and an empty export would look like a valid backup.
	exits_with 75 chordctl -s "http://${address[1]}" export --timeout 300ms
	for i in 2 3 4; do start_node "$i" --bootstrap-expect 4; done
	use_all
	wait_for_ring | grep '^4 nodes'
	[ "$(for i in 1 2 3 4; do node_says "$i" /v1/node | jq -r .ring; done |
	    sort -u | wc -l)" -eq 1 ]
}

@test "a node joins a ring through a --join address that it has to resolve" {
	start_ring 1 --replicas 1
	# Only the resolver accepts 127.1.  Unlike localhost, it means 127.0.0.1 on every machine.
	start_node 2 --replicas 1 --join "127.1:${address[1]##*:}"
	wait_for_ring | grep '^2 nodes'
}

# use_key FILE: makes nodes and clients that start from now on use this cluster key.
use_key() { export SHOAL_KEY_FILE=$PWD/$1; }

# bats test_tags=quick
@test "with a cluster key all traffic is encrypted, and peers without the key are refused" {
	chordctl keygen key
	use_key key
	start_ring 3
	chordctl put x 1
	[ "$(chordctl get x)" = 1 ]
	chordctl keygen other
	SHOAL_KEY_FILE=$PWD/other run chordctl get x
	[ "$status" -eq 78 ]
	# A node with another key cannot join.
	SHOAL_KEY_FILE=$PWD/other start_node 4
	wait_for 30 grep -q 'another cluster key' "log1" "log2" "log3"
	[ "$(node_says 4 /v1/node | jq -r .state)" = outside ]
	node_says 4 /readyz | grep 'the node has not joined a ring yet'
}

@test "the cluster key is changed while the ring runs" {
	local keys changes=0 i old
	chordctl keygen old
	chordctl keygen new
	cp -p old key
	use_key key
	start_ring 3
	chordctl put x 1
	for keys in "old new" "new old" new; do
		# shellcheck disable=SC2086 # these are files
		cat $keys >key
		kill -HUP "${pid[@]}"
		changes=$((changes + 1))
		for i in 1 2 3; do wait_for 60 has_read_key "$i" "$changes"; done
		# Restart a node, so that all its connections use the current keys.
		old=${address[2]}
		kill_nodes 2
		set_address 2 "$old"
		start_node 2
		wait_for_ring -q
		[ "$(chordctl get x)" = 1 ]
	done
	SHOAL_KEY_FILE=$PWD/old run -78 chordctl get x
}
has_read_key() { [ "$(grep -c 'cluster key reloaded' "log$1")" -eq "$2" ]; }

@test "a node whose record files were deleted gets its copies back, and reads still succeed" {
	start_ring 3 --compare-every 1h
	chordctl put x kept
	kill_nodes 2
	rm -r d2/records
	start_node 2 --compare-every 1h
	use_all
	[ "$(chordctl get x)" = kept ]
	wait_for_ring
}
