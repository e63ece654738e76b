# The scenarios: how often the calling script runs, and what happens to it meanwhile.

call_and_judge() { # VALUE...
	local next
	for next; do
		run_call "$next"
		judge "$next"
	done
}

single_call() { call_and_judge "$value"; }
same_call_twice() { call_and_judge v1 v1; }
two_calls() { call_and_judge v1 v2; }
old_call_after_newer() { call_and_judge v1 v2 v1; }

plain_call() {
	run_call "$value"
	judge_strictly "$value"
}

loop_over_list() {
	run_call v1
	judge v1 v2
}

call_with_late_work() {
	start_held_call v1
	finish_call "$call"
	open_gate
	await no_process_is_left
	judge v1
}

failing_call() {
	touch broken
	run_call "$value"
	judge_failure
	rm broken
}

prepare_retry() {
	$before_retry
	tool=${again:-$tool}
}

# The second host's own line runs too, and finds that the job has failed.
call_on_standby() {
	switch_to_host h2
	run_call v1
}

call_after_restore() {
	call_and_judge v1
	rebuild_host >>log 2>&1 || verdict wrong 'the host cannot be restored'
	call_and_judge v2
}

call_after_failure() {
	failing_call
	prepare_retry
	call_and_judge v1
}

concurrent_calls() {
	local first
	start_held_call v1
	first=$call
	start_call v2
	await is_idle
	if has exclusive; then
		[ "$(wc -l <held)" -eq 1 ] || verdict wrong 'both calls work at the same time'
		if gone "$call" && wait "$call"; then
			verdict wrong 'the second call succeeds before the work is done'
		fi
	fi
	open_gate
	finish_call "$first"
	finish_call "$call"
	await no_process_is_left
	accepted=(v1) world=$(observe)
	# Calls that do not exclude each other may finish in either order.
	if has exclusive || ! world_shows v2 v1; then judge v2; fi
}

# Repeats the call, unless the stopped call has done its work.
recover() {
	[ ${#accepted[@]} -eq 0 ] || has fails || return 0
	prepare_retry
	run_call v1
	judge_strictly v1
}

send_term() {
	pkill -TERM -P "$call"
	await is_idle
}
# A worker lets its job continue after the first TERM, so it gets more of them.
term_starts_cleanup() {
	send_term
	[ "$(wc -l <held)" -gt 1 ] || gone "$call"
}

call_after_two_terms() {
	start_held_call v1
	await term_starts_cleanup
	send_term
	if has waits && gone "$call"; then verdict wrong 'the call ends during the cleanup'; fi
	open_gate
	finish_call "$call"
	await no_process_is_left
	judge_stopped v1
	recover
}

call_after_crash() {
	start_held_call v1
	# A tool may refuse in advance if it could not recover from the crash.
	if [ ! -e held ]; then
		finish_call "$call"
		judge v1
		return
	fi
	kill_processes
	wait "$call" 2>/dev/null
	expire_leases
	open_gate
	recover
}

interrupted_loop() {
	write_scripts
	close_gate
	: >started
	terminal_start "export VARIATION=${CELL@Q} name=$name; exec env $shell call"
	await test -e held
	await is_idle
	press_ctrl_c
	await grep -qF '^C' screen # The terminal echoes the key after it has sent the signal.
	await is_idle
	open_gate
	await test -s script.status
	status=$(<script.status)
	await no_process_is_left
	terminal_close
	cat screen >>log
	[ "$(wc -l <started)" -eq 1 ] || verdict wrong 'the loop continues after Ctrl-C'
	judge_stopped v1
}
