# Runs all tools under load while primaries fail and slots move.  FAILOVERS=N sets the number of
# failovers.
# shellcheck disable=SC2030,SC2031,SC2034 # each test is a process; lib/redis reads variables

load ../../../dlock/lib/dlock
load ../../lib/redis_tools

setup() { redis_tools_setup; }
teardown() {
	touch stop
	dlock_teardown
}

# start_load URL: starts workers that use locks, caches and rate limits in this store.
start_load() {
	local kind id=0
	export DLOCK_STORE=$1 RATELIMIT_STORE=$1 DCACHE_STORE=$1
	touch wrong outdated failovers done.{lock,cache,value,limit}
	workers=()
	for kind in lock lock lock cache cache value limit; do
		id=$((id + 1))
		"$BATS_TEST_DIRNAME/../../lib/redis_load.sh" $kind $id 3>&- &
		workers+=($!)
		started $!
	done
	await_progress
}

lines_in() { wc -l <"$1"; }
has_more_lines() { [ "$(lines_in "$1")" -gt "$2" ]; }
await_progress() {
	local file
	for file in done.*; do
		wait_for 120 has_more_lines "$file" $(($(lines_in "$file") + 2))
	done
}

# during_failover COMMAND...: records when the command ran, in microseconds.
during_failover() {
	local begin=${EPOCHREALTIME/./}
	"$@"
	echo "$begin ${EPOCHREALTIME/./}" >>failovers
	await_progress
}

# dlock(1) allows two holders only if the first got or renewed its lock on a primary that a failover
# then replaced.  Its command must therefore have run during a failover, and the tokens must differ.
check_load() {
	touch stop
	wait "${workers[@]}"
	diff /dev/null wrong
	sort -n -k 2,2 holds | awk -v calls="$(cat done.* | wc -l)" -v old="$(lines_in outdated)" '
	FILENAME == "failovers" { from[++failovers] = $1; to[failovers] = $2; next }
	function is_in_failover(begin, end,    i) {
		for (i = 1; i <= failovers; i++) if (begin <= to[i] && end >= from[i]) return 1
	}
	{
		if ($2 < last_end) overlaps++
		if ($2 < last_end && !is_in_failover(last_begin, last_end))
			bad = bad "overlap: " $0 "\n"
		if ($1 <= token && $2 >= last_end) bad = bad "token did not rise: " $0 "\n"
		if ($3 > last_end) { last_begin = $2; last_end = $3 }
		if ($1 > token) token = $1
		holds++
	}
	END {
		printf "# %d failovers, %d calls, %d holds, %d overlaps, %d outdated values\n", \
		    failovers, calls, holds, overlaps, old
		printf "%s", bad
		exit bad != ""
	}' failovers - >&3
}

is_primary() { redis_says "$1" role:master info replication; }
has_synced_replica() { redis_says "$1" state=online info replication; }

# ---- Sentinels

# sentinels_name NODE: succeeds if all three Sentinels report this node as the primary.
sentinels_name() {
	local name
	for name in s1 s2 s3; do
		redis_says $name "^$(redis_port "$1")$" sentinel get-master-addr-by-name main ||
		    return
	done
}

# replace_behind_sentinels HOW OLD NEW: makes the Sentinels fail over from OLD to NEW.  HOW is 0 to
# kill the old primary, 1 to suspend it until it is replaced, or 2 for a manual failover.
replace_behind_sentinels() {
	case $1 in
	0) redis_kill "$2" ;;
	1) kill -STOP "${redis_pid[$2]}" ;;
	2) wait_for 60 redis_says s1 '^OK' sentinel failover main ;;
	esac
	wait_for 120 sentinels_name "$3"
	case $1 in
	0) redis_node data "$2" ;;
	1) kill -CONT "${redis_pid[$2]}" ;;
	esac
	# The Sentinels sometimes start another failover by themselves.
	wait_for 120 eval 'is_settled r1 || is_settled r2'
}
is_settled() { has_synced_replica "$1" && sentinels_name "$1"; }

@test "Sentinel: failovers under load cause no hang, no wrong result and no unexplained overlap" {
	local i name pair=(r1 r2)
	redis_node data r1
	redis_node data r2 --replicaof 127.0.0.1 "$(redis_port r1)"
	wait_for 60 has_synced_replica r1
	for name in s1 s2 s3; do
		redis_monitor $name "$(redis_port r1)" 2
		echo 'sentinel down-after-milliseconds main 1000' >>$name/conf
		redis_node sentinel $name
	done
	for name in s1 s2 s3; do wait_for 60 redis_says $name '^OK 3' sentinel ckquorum main; done
	start_load "$(redis_url +sentinel /main s1 s2 s3)"
	for ((i = 0; i < ${FAILOVERS-20}; i++)); do
		! is_primary "${pair[1]}" || pair=("${pair[1]}" "${pair[0]}")
		during_failover replace_behind_sentinels $((i % 3)) "${pair[@]}"
	done
	check_load
}

# ---- Cluster

start_member() { redis_node member "$1" --cluster-node-timeout 1500; }

# replace_in_cluster HOW OLD NEW: makes the Cluster fail over from OLD to NEW.  HOW is 0 to kill the
# old primary, 1 to suspend it until it is replaced, or 2 for a manual failover.
replace_in_cluster() {
	case $1 in
	0) redis_kill "$2" ;;
	1) kill -STOP "${redis_pid[$2]}" ;;
	2) redis_says "$3" OK cluster failover ;;
	esac
	wait_for 120 is_primary "$3"
	case $1 in
	0) start_member "$2" ;;
	1) kill -CONT "${redis_pid[$2]}" ;;
	esac
	wait_for 120 has_synced_replica "$3"
}

cluster_agrees() { redis-cli --cluster check "127.0.0.1:$(redis_port r1)" >/dev/null; }

@test "Cluster: failovers and resharding cause no hang, wrong result or unexplained overlap" {
	local i name pair
	for name in r{1..6}; do start_member "$name"; done
	redis_join r{1..6}
	for i in 1 2 3; do
		wait_for 60 redis_says r$((i + 3)) OK cluster replicate \
		    "$(redis_cli r$i cluster myid)"
	done
	for i in 1 2 3; do wait_for 60 has_synced_replica r$i; done
	wait_for 60 cluster_agrees
	start_load "$(redis_url +cluster '' r1 r2 r3)"
	# The second node gives all but two of its slots, including that of the lock, to the first.
	redis-cli --cluster reshard "127.0.0.1:$(redis_port r1)" --cluster-yes \
	    --cluster-slots 5460 --cluster-from "$(redis_cli r2 cluster myid)" \
	    --cluster-to "$(redis_cli r1 cluster myid)" >reshard.log
	await_progress
	[ "$(lines_in outdated)" -eq 0 ]
	for ((i = 0; i < ${FAILOVERS-20}; i++)); do
		name=$((i % 2 * 2 + 1))
		pair=("r$name" "r$((name + 3))")
		! is_primary "${pair[1]}" || pair=("${pair[1]}" "${pair[0]}")
		wait_for 60 cluster_agrees
		during_failover replace_in_cluster $((i % 3)) "${pair[@]}"
	done
	check_load
}
