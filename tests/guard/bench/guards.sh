#!/bin/bash
# Measures the overhead of each guard compared with timeout(1), and the throughput of bulkhead
# compared with `xargs -P`.  `make bench BENCH=guards` runs it.
#
# RUNS=300       runs of each command; the commands alternate
#                On a busy machine, run under `chrt -r 1` to keep other work off the CPUs.
# WAITERS=1000   length of a bulkhead queue, whose CPU time is compared with a quarter of it
# PAIRS=5        number of such comparisons
# QUICK=1        a smoke run: 10 runs and 40 waiters
#
# Times are only printed.  The exit status is 0 unless a command could not run.
set -u -o pipefail

[ -z "${QUICK-}" ] || : "${RUNS:=10}" "${WAITERS:=40}" "${PAIRS:=1}"
: "${RUNS:=300}" "${WAITERS:=1000}" "${PAIRS:=5}" "${TMPDIR:?is set by scripts/with-build}"
dir=$TMPDIR/bench-guards
mkdir -p "$dir" && cd "$dir" || exit
trap 'rm -rf "$dir"' EXIT
export BREAKER_STORE=$dir/breakers DLOCK_STORE=$dir/places RATELIMIT_STORE=$dir/limits

guards=('deadline 5' 'backoff' 'breaker -N a' 'bulkhead -N a -j 4' 'ratelimit -N a 1000000/s')
chain='deadline 5 -- backoff -- breaker -N a -- bulkhead -N a -j 4 -- ratelimit -N a 1000000/s'
# bench_time separates commands at "--", so each command is put in a script.
i=0 scripts=()
for guard in '' 'timeout 5' "${guards[@]/%/ --}" "$chain --"; do
	i=$((i + 1))
	printf '#!/bin/sh\nexec %s true\n' "$guard" >"run$i"
	chmod +x "run$i"
	scripts+=(-- "./run$i")
done
bench_time -n "$RUNS" -o times "${scripts[@]:1}" || exit
echo "median of $RUNS runs by turns, each by a shell that becomes it: ms, and ms over timeout"
printf '%s\n' true 'timeout 5' "${guards[@]}" 'all five in a row' | paste times - | awk -F '\t' '
{ split($1, value, " "); ms[NR] = value[1] * 1000; name[NR] = $2 }
END { for (i = 1; i <= NR; i++) printf "%-28s %7.2f %7.2f\n", name[i], ms[i], ms[i] - ms[2] }'
for i in "${!guards[@]}"; do command_figure guards "${guards[i]%% *}" $((i + 3)) timeout 2; done
command_figure guards 'all five, nested' 8 timeout 2

# jobs_of COUNT SECONDS: times COUNT jobs, four at once, with bulkhead and with xargs.
jobs_of() {
	local from to own peer pids=()
	from=$(date +%s%N)
	for ((i = 0; i < $1; i++)); do
		bulkhead -N jobs -j 4 -- sleep "$2" &
		pids+=($!)
	done
	wait "${pids[@]}" || exit
	to=$(date +%s%N)
	own=$((to - from))
	from=$(date +%s%N)
	seq "$1" | xargs -P 4 -I{} sleep "$2" || exit
	to=$(date +%s%N)
	peer=$((to - from))
	figure guards "bulkhead -j 4 for $1 commands of $2 s" s "$own / 1e9" \
	    'xargs -P4' "$peer / 1e9" 'the commands' "$1 * $2 / 4"
	awk -v own=$own -v peer=$peer -v n="$1" -v s="$2" 'BEGIN {
		printf "%d jobs of %s s, 4 at once: %.2f s, xargs -P4 %.2f s, ratio %.2f\n", n, s,
		    own / 1e9, peer / 1e9, own / peer }'
}
jobs_of 24 0.2
jobs_of 200 0.02

# waiters_cpu COUNT: prints the CPU seconds that COUNT commands use to queue for one place and run.
waiters_cpu() {
	local TIMEFORMAT='%U %S' end=$((SECONDS + 300)) status=0 waits=$DLOCK_STORE/queue.waits
	: >"$waits"
	bulkhead -N queue -j 1 -- sh -c 'echo >held; read -r _ <gate' &
	read -r _ <held
	# xargs starts the waiters, because the cost of a job in bash grows with the number of jobs.
	{ time xargs -P 0 -n 1 -a <(seq "$1") bulkhead -N queue -j 1 -- true; } 2>cpu &
	# The list of waiters has 4096 bytes for each waiter.  Reading it would slow them down.
	until [ "$(stat -c %s "$waits")" -ge $(($1 * 4096)) ]; do
		[ "$SECONDS" -lt "$end" ] || { status=1 && break; }
		sleep 0.05
	done
	echo >gate
	wait $! && [ $status -eq 0 ] && awk '{ print $1 + $2 }' cpu
}
mkfifo held gate
for ((i = 0; i < PAIRS; i++)); do
	few=$(waiters_cpu $((WAITERS / 4))) && many=$(waiters_cpu "$WAITERS") || exit
	awk -v few="$few" -v many="$many" 'BEGIN { print many / few, few, many }'
done | sort -n >ratios || exit
read -r ratio few many < <(sed -n "$(((PAIRS + 1) / 2))p" ratios)
printf 'CPU for %d bulkhead waiters: %.2f s, for %d: %.2f s, ratio %.2f (median of %d)\n' \
    $((WAITERS / 4)) "$few" "$WAITERS" "$many" "$ratio" "$PAIRS"
figure guards "CPU for each of $WAITERS bulkhead waiters" ms "1e3 * $many / $WAITERS" \
    "shoal with $((WAITERS / 4))" "4e3 * $few / $WAITERS"
