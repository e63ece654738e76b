# Starts, observes and ends the processes of a cell.  They are recognized by VARIATION in their
# environment.  A closed gate holds the work at a known point, so that no scenario depends on time.

patience=120 # seconds

close_gate() {
	rm -f "$CELL/gate" "$CELL/held"
	mkfifo "$CELL/gate"
}
# The descriptor stays open, so that later processes pass too.
open_gate() { exec 7<>"$CELL/gate"; }

# Sets $pids to the processes of the calls.
find_processes() {
	local files
	files=$(grep -lsxzF "VARIATION=$CELL" /proc/[0-9]*/environ)
	files=${files//\/proc\//}
	read -rd '' -a pids <<<"${files//\/environ/}" || :
}
no_process_is_left() {
	find_processes
	[ ${#pids[@]} -eq 0 ]
}

# Prints the state of each thread of the calls and their servers.
thread_states() {
	local pid files=()
	find_processes
	for pid in "${pids[@]}" "${children[@]}" $(list_backends); do
		files+=("/proc/$pid"/task/*/status)
	done
	grep -s ^State /dev/null "${files[@]}"
}

# Succeeds if all threads wait.  A single look could miss one thread that wakes another.
is_idle() {
	local states
	states=$(thread_states)
	[[ $states != *State:?[RD]* && $(thread_states) == "$states" &&
	    $(thread_states) == "$states" ]]
}

await() { wait_for "$patience" "$@" || verdict hang "waited in vain for $*"; }
is_held_or_gone() { [ -e "$CELL/held" ] || gone "$call"; }

# start_call VALUE: starts the calling script in a new shell, and sets $call to its pid.
start_call() {
	write_scripts
	echo "---- call with '$1'" >>"$CELL/log"
	env -C "$CELL" --default-signal VARIATION="$CELL" name="$name" value="$1" \
	    "$shell" call </dev/null >>"$CELL/log" 2>&1 7>&- &
	call=$!
}

# start_held_call VALUE: starts a call, and returns when its work waits at the gate.
start_held_call() {
	close_gate
	: >"$CELL/started"
	start_call "$1"
	await is_held_or_gone
	await is_idle
}

# finish_call PID: waits for the calling script, and sets $status.  A short limit begins only
# when the script has become idle, so that a slow machine does not look like a hang.
finish_call() {
	[ -z "${HANG_SECONDS-}" ] || await is_idle
	wait_for "${HANG_SECONDS:-$patience}" gone "$1" ||
	    verdict hang "the script does not end; the effect is $(show "$(observe)")"
	wait "$1" 2>/dev/null
	status=$?
}

# run_call VALUE: runs a call until its last process has ended.
run_call() {
	if [ -n "$is_slow" ]; then
		start_held_call "$1"
		open_gate
	else
		start_call "$1"
	fi
	finish_call "$call"
	await no_process_is_left
}

# The processes are stopped first, so that none of them reacts to the death of another.
kill_processes() {
	until no_process_is_left; do
		kill -STOP "${pids[@]}"
		kill -KILL "${pids[@]}"
	done 2>/dev/null
}
