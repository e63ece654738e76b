# Each job commits exactly once while workers, runners and submitters are killed at random.
#
# `make soak TEST=queue-faults` runs 10,000 jobs with 500 kills.  SEED repeats the choice of the
# victims, but not their timing.

load lib/sagarun

WORKERS=4
JOBS_PER_KILL=20
BACKLOG=80 # The submitter stays this many jobs ahead, so that the kills hit busy workers.

setup() {
	sagarun_setup
	workers=()
	submitter=
	submitted=0 # lines that were given to a submitter
	accepted=0  # lines whose ids a submitter has printed
	mkfifo lines
	touch effects
}

teardown() {
	local pid
	for pid in $submitter "${workers[@]}"; do stop "$pid"; done
	[ -n "${BATS_TEST_COMPLETED-}" ] || tail -n 20 messages
}

# start_worker INDEX: starts a worker, and saves its pid in workers[INDEX].  It must not inherit
# descriptor 7, or the submitter's input would never reach EOF.
start_worker() {
	sagarun work -j 2 --ttl 300ms job -- sh -c 'echo "$1" >>effects' sh 2>>messages 3>&- 7>&- &
	workers[$1]=$!
}

# A new submitter repeats only the lines without a printed id, so a printed id must be reliable.
start_submitter() {
	sagarun submit job -q -i line --lines <lines >printed 2>>messages 3>&- &
	submitter=$!
	exec 7>lines
	seq $((accepted + 1)) "$submitted" >&7
}

# kill_child PID: kills a child process and waits for it.  Fails if it had already exited.
kill_child() {
	kill -KILL "$1"
	exits_with 137 wait "$1" 2>/dev/null
}

replace_submitter() {
	kill_child "$submitter"
	exec 7>&-
	accepted=$((accepted + $(wc -l <printed)))
	start_submitter
}

replace_worker() {
	kill_child "${workers[$1]}"
	start_worker "$1"
}

# kill_runner INDEX: kills a random runner of this worker.  Fails if the worker has no runner.
kill_runner() {
	local runners
	mapfile -t runners < <(pgrep -P "${workers[$1]}" -x shoal-runner)
	[ "${#runners[@]}" -gt 0 ] || return 1
	kill -KILL "${runners[RANDOM % ${#runners[@]}]}"
}

has_effects() { [ "$(wc -l <effects)" -ge "$1" ]; }

# A job that has lost three attempts to kills is stuck by design, so retry it as an operator would.
retry_jobs_with_lost_attempts() {
	local id
	for id in $(sagarun list --state stuck --json | jq -r .id); do
		[ "$(events "$id" StepEnded | grep -c '"why":"lost"')" -ge 3 ]
		sagarun retry "$id" command --why "its runners were killed"
	done
}

@test "each job commits exactly once despite random kills of workers, runners and submitters" {
	local kills=24 seed=${SEED-$RANDOM} round
	[ -z "${SOAK-}" ] || kills=500
	echo "SEED=$seed"
	RANDOM=$seed
	for ((round = 0; round < WORKERS; round++)); do start_worker "$round"; done
	start_submitter
	for ((round = 0; round < kills; round++)); do
		wait_for 120 has_effects $((submitted - BACKLOG))
		seq $((submitted + 1)) $((submitted + JOBS_PER_KILL)) >&7
		submitted=$((submitted + JOBS_PER_KILL))
		sleep "0.00$((RANDOM % 10))" # This only varies the moment of the kill.
		case $((RANDOM % 3)) in
		0) replace_submitter ;;
		1) replace_worker $((RANDOM % WORKERS)) ;;
		2) wait_for 60 kill_runner $((RANDOM % WORKERS)) ;;
		esac
	done
	exec 7>&-
	wait "$submitter"
	submitter=
	[ $((accepted + $(wc -l <printed))) -eq "$submitted" ]
	sagarun wait -w 5m || [ $? -eq 3 ]
	retry_jobs_with_lost_attempts
	sagarun wait -w 5m

	sort -n effects | diff <(seq "$submitted") -
	sagarun list --json | jq -r '.params.arg + " " + .state' | sort -n |
	    diff <(seq -f '%.0f committed' "$submitted") -
	evlog -s "$SAGARUN_STORE" read --all -t SagaEnded -o data >ends
	[ "$(wc -l <ends)" -eq "$submitted" ]
	evlog -s "$SAGARUN_STORE" verify --deep
	[ -z "${SOAK-}" ] || echo "# $submitted jobs, $kills kills" >&3
}
