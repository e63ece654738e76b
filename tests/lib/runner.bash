# runner: runs workflow steps as the GitHub Actions runner does.  Source it after common.bash.
#
# The runner gives each step a new file GITHUB_ENV, and a closed pipe as its input.  It cancels a
# step with INT and later TERM, which it sends only to the step's shell.

step_count=0

# step_start SCRIPT: sets $shell to the pid of the step's shell.  The output goes to the file $log.
step_start() {
	local variables=()
	mkdir -p runner
	mapfile -t variables < <(cat runner/*.env 2>/dev/null)
	log=$PWD/runner/$((++step_count)).log
	printf '%s\n' "$1" >"${log%.log}.sh"
	: >"${log%.log}.env"
	: | env --default-signal=INT,QUIT "${variables[@]}" CI=true GITHUB_ACTIONS=true \
	    "GITHUB_ENV=${log%.log}.env" "RUNNER_TRACKING_ID=$PWD" "RUNNER_TEMP=$PWD/runner" \
	    "${step_shell-bash}" -e "${log%.log}.sh" >"$log" 2>&1 3>&- &
	shell=$!
}

# step SCRIPT: runs a step, prints its output, and returns its status.
step() {
	local status=0
	step_start "$1"
	wait "$shell" || status=$?
	cat "$log"
	return "$status"
}

step_cancel() {
	kill -INT "$shell"
	step_terminate
}

step_terminate() {
	kill -TERM "$shell" 2>/dev/null || :
	wait "$shell" || :
}

job_processes() { grep -lsxzF "RUNNER_TRACKING_ID=$PWD" /proc/[0-9]*/environ | cut -d/ -f3; }
job_is_idle() { [ -z "$(job_processes)" ]; }

# job_end: kills all processes of the job, and forgets its variables.
job_end() {
	local pid
	for pid in $(job_processes); do kill -KILL "$pid" 2>/dev/null || :; done
	rm -f runner/*.env
}
