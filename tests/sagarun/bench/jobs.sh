#!/bin/bash
# Measures the job queue with jobs that run `true`, and compares it with task-spooler and xargs.
# `make bench BENCH=jobs` runs it.
#
# SLOTS=4          jobs that run at a time
# JOBS=1000        jobs in each measurement of throughput
# RUNS=3           measurements of each variant, alternating
# FEW=1000         queued or finished jobs in the small stores
# QUEUED=100000    queued jobs in the large store
# FINISHED=20000   finished jobs in the large store
# SAMPLES=30       measurements of the delay and of the start-up time
# IDLE=5           seconds for which an idle worker is observed
# QUICK=1          a smoke run
#
# No time is asserted: the exit status is 0 unless a command or a job failed.
set -eu -o pipefail

[ -z "${QUICK-}" ] || : "${JOBS:=20}" "${RUNS:=1}" "${FEW:=20}" "${QUEUED:=200}" \
    "${FINISHED:=50}" "${SAMPLES:=3}" "${IDLE:=1}"
: "${SLOTS:=4}" "${JOBS:=1000}" "${RUNS:=3}" "${FEW:=1000}" "${QUEUED:=100000}"
: "${FINISHED:=20000}" "${SAMPLES:=30}" "${IDLE:=5}"
: "${TMPDIR:?is set by scripts/with-build}"
# shellcheck source=tests/lib/measure.bash
source "${0%/*}/../../lib/measure.bash"
dir=$TMPDIR/bench-jobs
worker='' has_spooler=''
export TS_SOCKET=$dir/tsp LC_ALL=C
mkdir -p "$dir"
cd "$dir"

clean_up() {
	[ -z "$worker" ] || stop_worker || :
	[ -z "$has_spooler" ] || tsp -K || :
	rm -rf "$dir"
}
trap clean_up EXIT

# ---- Workers.

# start_worker STORE ARGUMENT...: starts a worker in the background, and sets $worker to its pid.
start_worker() {
	sagarun -s "$1" work -j "$SLOTS" "${@:2}" &
	worker=$!
}

stop_worker() {
	local pid=$worker
	worker=
	kill "$pid"
	wait "$pid"
}

# Prints the pid $1 and the pids of all its descendants.
process_tree() {
	local child
	echo "$1"
	for child in $(pgrep -P "$1"); do process_tree "$child"; done
}

# worker_files NAME: prints this file of /proc for each process of the worker that still exists.
worker_files() {
	local pid
	for pid in $(process_tree "$worker"); do cat "/proc/$pid/$1" 2>/dev/null || :; done
}

worker_pss_kib() { worker_files smaps_rollup | awk '$1 == "Pss:" { n += $2 } END { print n }'; }
worker_ticks() { worker_files stat | sed 's/.*) //' | awk '{ n += $12 + $13 } END { print n }'; }

# submit_lines STORE COUNT [OPTION]...: submits COUNT jobs with one command, and prints their ids.
submit_lines() { seq "$2" | sagarun -s "$1" submit -q noop --lines "${@:3}"; }

# ---- Throughput, from the first submission until the last job has ended.

run_lines() { submit_lines throughput "$JOBS" | sagarun -s throughput wait -q -; }

run_submits() {
	local i
	for ((i = 0; i < JOBS; i++)); do sagarun -s throughput submit -q noop "$i"; done |
	    sagarun -s throughput wait -q -
}

# The last job needs all slots, so it starts only after the other jobs have ended.
run_spooler() {
	local i
	for ((i = 0; i < JOBS; i++)); do tsp -n true "$i"; done
	tsp -n -f -N "$SLOTS" true
}

run_xargs() { seq "$JOBS" | xargs -P "$SLOTS" -n 1 true; }

compare_throughput() {
	local variant run base variants=(lines submits xargs)
	local -A titles=([lines]='sagarun, one submit --lines'
	    [submits]='sagarun, a submit for each job'
	    [spooler]='task-spooler (not durable)' [xargs]="xargs -P$SLOTS (the limit)")
	if command -v tsp >/dev/null; then
		has_spooler=1 variants=(lines submits spooler xargs)
		tsp -S "$SLOTS"
	else
		echo "task-spooler is not installed; scripts/deps bench installs it"
	fi
	start_worker throughput noop -- true
	submit_lines throughput "$SLOTS" --wait
	for ((run = 0; run < RUNS; run++)); do
		for variant in "${variants[@]}"; do timed "$variant.us" "run_$variant"; done
	done
	stop_worker
	echo "$JOBS jobs of true in $SLOTS slots: median of $RUNS alternating runs"
	base=${variants[-2]}
	for variant in "${variants[@]}"; do
		report "%-32s %6.0f jobs a second %6.2f times the rate of ${titles[$base]% (*}" \
		    "\"${titles[$variant]}\", $JOBS * 1e6 / $(median "$variant.us"),
		    $(median "$base.us") / $(median "$variant.us")"
	done
	[ -n "$has_spooler" ] || return 0
	for variant in lines submits; do
		figure sagarun "$JOBS jobs, ${titles[$variant]#*, }" jobs/s \
		    "$JOBS * 1e6 / $(median "$variant.us")" \
		    task-spooler "$JOBS * 1e6 / $(median spooler.us)" \
		    xargs "$JOBS * 1e6 / $(median xargs.us)"
	done
}

# ---- The length of the queue.

# measure_backlog STORE PRIORITY: runs JOBS jobs ahead of the queued jobs of the store.  Their cost
# comes from the times at which they ended, so that it excludes the start-up of the worker.
measure_backlog() {
	submit_lines "$1" "$JOBS" --priority "$2" >ids
	start_worker "$1" noop -- true
	sagarun -s "$1" wait -q - <ids
	worker_pss_kib >>"$1.kib"
	stop_worker
	sagarun -s "$1" list --state committed --json | jq -s --argjson priority "$2" '
	    map(select(.priority == $priority).since |
	        (.[:19] + "Z" | fromdate) * 1e6 + (.[20:26] | tonumber)) |
	    (max - min) / (length - 1)' >>"$1.us"
}

compare_backlogs() {
	local run short long
	timed submit.us submit_lines long "$QUEUED"
	report "submitting $QUEUED lines: %.2f s" "$(<submit.us) / 1e6"
	for ((run = 1; run <= RUNS; run++)); do
		rm -rf short
		evlog -s short init
		submit_lines short "$FEW" >/dev/null
		measure_backlog short "$run"
		measure_backlog long "$run"
	done
	short=$(median short.us) long=$(median long.us)
	report "a job costs %.3f ms with $FEW queued, and %.3f ms with $QUEUED: %.2f times" \
	    "$short / 1e3, $long / 1e3, $long / $short"
	figure sagarun "a job with $QUEUED queued" ms "$long / 1e3" \
	    "shoal with $FEW" "$short / 1e3"
	report "PSS of all worker processes: %.1f MB with $FEW queued, %.1f MB with $QUEUED" \
	    "$(median short.kib) * 1024 / 1e6, $(median long.kib) * 1024 / 1e6"
}

# ---- An idle worker.

# time_to_start FILE COMMAND...: runs a command that prints a timestamp, and appends the delay until
# that timestamp to FILE, in microseconds.
time_to_start() {
	local from=${EPOCHREALTIME/[.,]/}
	"${@:2}" >started
	echo $(($(<started) - from)) >>"$1"
}

measure_idle_worker() {
	local i ticks
	start_worker idle --output clock -- date +%s%6N
	sagarun -s idle submit -q clock --wait >/dev/null
	for ((i = 0; i < SAMPLES; i++)); do
		sleep 0.05
		time_to_start delay.us sagarun -s idle submit -q clock --wait
		time_to_start direct.us date +%s%6N
	done
	report "from starting submit until the job runs: median %.1f ms, at most %.1f ms" \
	    "$(median delay.us) / 1e3, $(sort -g delay.us | tail -n 1) / 1e3"
	report "the same command, started by the shell: median %.1f ms" "$(median direct.us) / 1e3"
	figure sagarun 'from submit until an idle worker runs the job' ms \
	    "$(median delay.us) / 1e3" '' '' 'the shell' "$(median direct.us) / 1e3"
	# Wait until the step watchers have exited, or their CPU time would drop out of the total.
	while [[ $(worker_files comm) == *shoal-step* ]]; do sleep 0.1; done
	ticks=$(worker_ticks)
	sleep "$IDLE"
	report "an idle worker uses %.0f ms of processor time in $IDLE s" \
	    "($(worker_ticks) - $ticks) * 1000 / $(getconf CLK_TCK)"
	stop_worker
}

# ---- The number of finished jobs.

# finish_jobs STORE COUNT: submits and runs COUNT jobs, and checks that they have succeeded.
finish_jobs() {
	submit_lines "$1" "$2" >ids
	sagarun -s "$1" work --drain -j "$SLOTS" noop -- true
	sagarun -s "$1" wait -q -w 0 - <ids
}

compare_startups() {
	local i few many
	finish_jobs few "$FEW"
	finish_jobs many "$FINISHED"
	for ((i = 0; i < SAMPLES; i++)); do
		timed few.us sagarun -s few work --drain -j "$SLOTS" noop -- true
		timed many.us sagarun -s many work --drain -j "$SLOTS" noop -- true
	done
	few=$(median few.us) many=$(median many.us)
	report "a worker starts and exits in %.1f ms with $FEW finished jobs" "$few / 1e3"
	report "and in %.1f ms with $FINISHED: %.2f times" "$many / 1e3, $many / $few"
}

for store in throughput long idle few many; do evlog -s "$store" init; done
compare_throughput
compare_backlogs
measure_idle_worker
compare_startups
