# evlog and sagarun on many hosts, under kills, server crashes, cut links and a failover.
#
# `make soak TEST=sagarun-postgres-faults` runs the full version, with 50 crashes and 5,000 kills.
# Each phase lasts until its fault has happened and the clients have made progress, so a slow
# machine only makes the test longer.

load ../lib/cluster

# The test starts its own servers, inside its network.
setup_file() { :; }
setup() { cluster_setup; }
teardown() { cluster_teardown; }

await_progress() {
	await_more 20 acknowledged
	await_more 2 finished
}

# run_round NUMBER KILLS: injects faults into links and workers, waits until the clients have been
# killed KILLS times in total, and crashes the server.
run_round() {
	local cut=("${writers[$1 % 16]}" "${writers[($1 + 5) % 16]}")
	local processes=(sagarun shoal-runner shoal-keeper)
	(($1 % 4 != 1)) || cut+=(follower)
	cut_links "${cut[@]}"
	case $(($1 % 3)) in
	1) force_takeover cut ;;
	2) force_takeover power ;;
	0)
		hold_step
		wait_for "$patience" kill_process "$held_host" sagarun
		;;
	esac
	wait_for "$patience" kill_on_any_worker "${processes[$1 % 3]}"
	await_lines "$2" kills
	await_progress
	crash_server
	connect_links "${cut[@]}"
	await_progress
	release_step
}

@test "kills, crashes, cut links and a failover cause no loss, duplicate or overlapping step" {
	local rounds=3 kills=150 round log
	[ -z "${SOAK-}" ] || rounds=50 kills=5000
	for ((round = 1; round <= rounds; round++)); do
		run_round "$round" $((kills * round / rounds))
		((round != rounds * 4 / 5)) || fail_over
	done
	await_lines 1 duplicates
	finish_work
	print_counts | sed 's/^/# /' >&3

	is_empty errors
	is_empty overlaps
	log_matches_receipts
	jobs_ran_once
	attempts_match_journals
	for log in events jobs; do
		has_no_gaps "$log.log"
		follower_saw_log "$log"
	done

	[ "$(lines kills)" -ge "$kills" ]
	[ "$(lines worker-kills)" -ge "$rounds" ]
	[ "$(lines crashes)" -eq "$rounds" ]
	[ "$(sort -u crashes | wc -l)" -eq 2 ] # Both servers have crashed as the primary.
	[ "$(sort -u takeovers | paste -sd ' ')" = 'cut power' ]
	[ "$(cut -d - -f 1 acknowledged | sort -u | wc -l)" -eq 16 ]
}
