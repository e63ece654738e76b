# Tests dlock under faults.  A command never overlaps with the next holder as long as dlock or its
# watchdog can stop it.  Otherwise the fence refuses its late writes.  This file runs once for each
# store, like dlock-conformance.bats.  `make bench BENCH=dlock_faults` also covers other lock
# programs.

load "$(dirname "$(realpath "$BATS_TEST_FILENAME")")/lib/dlock"
load "$(dirname "$(realpath "$BATS_TEST_FILENAME")")/lib/chaos"

setup() {
	dlock_setup
	[ "$store" = "file" ] || restart_store
}
teardown() {
	end_proxy
	dlock_teardown
}

# nobody_beside SCENARIO: asserts that no two holders overlap.  The scenario is retried if the whole
# machine stalled, because dlock cannot prevent an overlap then.
nobody_beside() {
	local tries=3 ms
	while :; do
		chaos "$1"
		ms=$(overlap)
		in_order
		[ "$ms" -gt 0 ] || break
		was_held_up || break
		[ $((tries -= 1)) -gt 0 ] || break
	done
	tell "$1" "$ms"
	[ "$ms" -eq 0 ]
}

# tell SCENARIO MS: prints the duration of the overlap and the number of refused writes.
tell() {
	local late
	late=$(count refused)
	echo "# $store, $1: $2 ms beside another${late:+, $late late writes refused}" >&3
}

@test "holders do not overlap after kill -9 of dlock" {
	nobody_beside killed
	[ "$came" = yes ]
}

@test "holders do not overlap if dlock is suspended for longer than the lease" {
	nobody_beside stopped
	[ "$store" = "file" ] || [ "$came" = yes ]
}

@test "holders do not overlap if the store hangs for longer than the lease" {
	needs_server
	nobody_beside hung
	[ "$came" = yes ]
}

@test "the holder keeps its lock when the store is killed and restarted" {
	needs_server
	nobody_beside restarted
	[[ -s runs/first && -s runs/second ]]
	has_tokens || return 0
	[ "$(sort -u -k 3,3 journal | wc -l)" -eq 2 ]
}

@test "holders do not overlap if the connection to the store is cut" {
	needs_server
	nobody_beside cut
	[ "$came" = yes ]
}

# With --takeover-delay, a session outlives the lease.  This keeps a busy machine from letting the
# session expire between two requests, which would cause a different error.
@test "a store that replies too slowly for --ttl gives status 69, and nothing runs" {
	needs_server
	[ "$store" != etcd ] || skip "by design: its --ttl is never so short"
	make_way
	link delay=400 'store*' up
	run -69 --separate-stderr dlock --store "$way" --ttl 0.5 --takeover-delay 60 \
	    job touch ran
	[[ $stderr == "dlock: the store takes longer to reply than a --ttl of 500 ms allows" ]]
	[ ! -e ran ]
}

# These stores need at least four requests for each holder, which then take over five seconds.
@test "release --force revokes a holder although the store replies slowly" {
	[[ $store == @(etcd|raftd|consul) ]] || skip "by design: one request revokes all holders"
	hold job --ttl 60
	make_way
	link delay=1300 'store*' up
	timeout 120 dlock release --store "$way" --force job --why stuck
	dlock -n job true
}

# The command starts after two replies from Redis, PostgreSQL or S3, or three from other stores.
@test "--once with a store that replies too slowly for --ttl gives status 69, and nothing runs" {
	local ms=100
	needs_server
	has_notes || return 0
	[ "$store" != etcd ] || skip "by design: its --ttl is never so short"
	[[ $store != @(redis|postgres|s3) ]] || ms=150
	make_way
	link delay=$ms 'store*' up
	run -69 --separate-stderr dlock --store "$way" --once --ttl 0.5 --takeover-delay 60 \
	    job touch ran
	[[ $stderr == "dlock: the store takes longer to reply than a --ttl of 500 ms allows" ]]
	[ ! -e ran ]
}

# The link is blocked after the lock is granted and before dlock has read the completed runs.  On a
# busy machine the command may start before the link is blocked, and the test is then repeated.
@test "--once: a lock that expires before the command can start is taken again" {
	[ -n "${SOAK-}" ] || skip "by design: takes 10 seconds; SOAK=1"
	[ "$store" = raftd ] || skip "by design: one store tells it"
	make_way
	link delay=200 'store*' up
	dlock --store "$way" --once --ttl 2 job sh -c ': >began; dlock assert' 3>&- &
	started $!
	wait_for 60 dlock who job >/dev/null
	link hold 'store*'
	hold_fault_for 7
	[ ! -e began ] || suspect_expiry
	link pass 'store*'
	wait $!
}

@test "a clock jump of one hour forward neither shortens nor extends a lease" {
	needs_server
	nobody_beside clock_killed
	[ "$came" = yes ]
}

@test "the fence refuses the outdated token of a holder that was suspended and lost its lock" {
	needs_server
	chaos frozen
	tell frozen "$(overlap)"
	[ "$came" = yes ]
	has_tokens || return 0
	in_order
	first=$(head -n 1 journal | cut -d ' ' -f 1)
	run -77 dlock fence --token "$first" fence touch late
	[ ! -e late ]
}

@test "many competing callers all get the lock, and never overlap" {
	local n
	n=$(callers 20)
	crowd "$n"
	[ "$(overlap)" -eq 0 ]
	[ "$(find runs -type f -size +0 | wc -l)" -eq "$n" ]
	has_tokens || return 0
	[ "$(grep -c begin journal)" -eq "$n" ]
	[ "$(cut -d ' ' -f 1 journal | uniq | wc -l)" -eq "$n" ]
	in_order
}

@test "tokens keep rising when holders and the store are killed" {
	local i
	has_tokens || return 0
	for ((i = 0; i < 4; i++)); do
		dlock job sh -c 'echo $DLOCK_TOKEN' >>tokens
		hold job --ttl "$chaos_ttl"
		kill -9 "$holder"
		[ "$store" = "file" ] || restart_store
		jq -r '.token // empty' job.status >>tokens
	done
	[ "$(wc -l <tokens)" -eq 8 ]
	sort -n -u tokens | cmp - tokens
}

# Simulates cron on four machines.  Two clocks agree within a second, the third is 9 seconds behind,
# and the fourth is more than a slot ahead.  Jobs that start within a second run concurrently.
@test "four machines whose clocks differ run a job of --once exactly once in each slot" {
	local slots=4 true_s own host slot last=0 together=()
	needs_faketime
	[ -z "${SOAK-}" ] || slots=250
	awk -v slots="$slots" 'BEGIN {
	    split("0 1 -9 75", ahead, " ")
	    for (slot = 0; slot < slots; slot++)
	        for (host in ahead) {
	            own = 1797000000 + 60 * slot + (slot * 7 + host) % 3
	            print own - ahead[host], own, host, slot
	        }
	}' | sort -n >cron
	[ "$(wc -l <cron)" -eq $((4 * slots)) ]
	while read -r true_s own host slot; do
		if [ ${#together[@]} -gt 0 ] && [ $((true_s - last)) -gt 1 ]; then
			wait "${together[@]}"
			together=()
		fi
		last=$true_s
		line="$slot $host" at "$own" dlock --once job sh -c 'echo "$line" >>runs' 3>&- &
		together+=($!)
	done <cron
	wait "${together[@]}"
	cut -d ' ' -f 1 runs | sort -n | cmp - <(seq 0 $((slots - 1)))
}
