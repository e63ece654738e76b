# Kills, pauses and disconnects cache servers at random.  A replaced or removed result must never be
# returned, as long as one of its nodes stayed reachable from all hosts.
#
# There are 12 rounds for each kind of server, or 1,000 with SOAK=1.  ROUNDS=N sets the number of
# rounds, and SEED=N the random seed.

load ../../lib/faults
load ../lib/nodes

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	checker=
}

teardown() {
	exec {orders}>&- 2>/dev/null || :
	[ -z "$checker" ] || stop "$checker"
	head -n 20 broken
	end_nodes
}

# start_checker HOSTS: starts tests/programs/cache_load in the background.
start_checker() {
	mkfifo orders
	: >checked
	"$B/tests/programs/cache_load" "$1" "$PWD" "$nodes_store" <orders >>checked 2>broken 3>&- &
	checker=$!
	exec {orders}>orders
}

# order up|down NUMBER: reports the state of a node to the checker, and waits for its confirmation.
order() {
	local before
	before=$(wc -l <checked)
	echo "$*" >&"$orders"
	wait_for 20 has_followed "$before"
}

has_followed() {
	[ "$(wc -l <checked)" -gt "$1" ] || gone "$checker"
}

end_checker() {
	local code=0
	echo end >&"$orders"
	wait "$checker" || code=$?
	checker=
	head -n 20 broken
	tail -n 1 checked
	[ "$code" -eq 0 ]
}

# break_node NUMBER WAY: injects a fault.  mend_node with the same arguments ends it.
break_node() {
	local name=node$1
	case $2 in
	kill) kill_node "$name" ;;
	stop) kill -STOP "${node_pid[$name]}" ;;
	*) link "$2" "$name" ;;
	esac
}

mend_node() {
	local name=node$1
	case $2 in
	kill) start_node "$name" ;;
	stop) kill -CONT "${node_pid[$name]}" ;;
	*) link pass "$name" ;;
	esac
}

# evict NODE: simulates eviction by deleting all keys except dcache:void:*, which are read too often
# to be evicted.  Those keys invalidate the old copies on a node that was unreachable.
evict() {
	[ "$node_kind" = memcached ] || return 0
	printf 'lru_crawler metadump all\r\n' | socat -t 2 - "UNIX:$1.sock" | sed 's/%3A/:/g' |
	    sed -n '/dcache:void:/d; s/^key=\([^ ]*\).*/md \1 q\r/p' |
	    socat -t 0.1 - "UNIX:$1.sock" >evicted
}

# how_long WAY RANDOM: prints the duration of a fault in seconds.  Some faults that cause no
# connection error last until the clients have timed out.
how_long() {
	if [[ $1 != kill && $1 != cut && $(($2 % 4)) -eq 0 ]]; then
		echo 1.2
	else
		printf '0.%03d\n' $(($2 % 40))
	fi
}

# play KIND: runs rounds in which one or two of three nodes fail briefly.
play() {
	local ways=(kill kill kill kill kill cut cut cut cut cut stop stop hold drop)
	local total=${ROUNDS-} round one two way other
	[ -n "$total" ] || total=$(rounds 12)
	[ -z "${SOAK-}" ] || total=${ROUNDS-1000}
	RANDOM=${SEED:=$RANDOM}
	echo "SEED=$SEED"
	start_nodes "$1" 3 'copies=2&timeout=1'
	start_checker 4
	for one in 0 1 2; do order up $one; done
	for ((round = 0; round < total; round++)); do
		one=$((RANDOM % 3)) two=$(((one + 1 + RANDOM % 2) % 3))
		way=${ways[RANDOM % 14]} other=${ways[RANDOM % 14]}
		order down $one
		break_node $one "$way"
		hold_fault_for "$(how_long "$way" "$RANDOM")"
		if ((RANDOM % 4 == 0)); then
			order down $two
			break_node $two "$other"
			hold_fault_for "$(how_long "$other" "$RANDOM")"
			mend_node $two "$other"
			mend_node $one "$way"
			order up $two
		else
			[ $((RANDOM % 3)) -gt 0 ] || evict node$two
			mend_node $one "$way"
		fi
		order up $one
	done
	end_checker
	echo "# $1, $total rounds: $(tail -n 1 checked)" >&3
}

@test "memcached: a replaced or removed result never returns when a node rejoins" {
	play memcached
}

@test "redis: a replaced or removed result never returns when a node rejoins" {
	play redis
}
