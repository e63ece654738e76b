#!/bin/bash
# Measures the overhead of vigil run, compared with env(1) and timeout(1), and the time that vigil
# check needs for many runs. `make bench BENCH=vigil` runs it.
#
# RUNS=500       runs of each command, alternating
# JOBS=1000      runs that one check collects
# QUICK=1        a smoke run: 10 runs of each, 20 for the check
#
# No time is asserted: the exit status is 0 unless a command failed.
set -u -o pipefail

[ -z "${QUICK-}" ] || : "${RUNS:=10}" "${JOBS:=20}"
: "${RUNS:=500}" "${JOBS:=1000}" "${TMPDIR:?is set by scripts/with-build}"
dir=$TMPDIR/bench-vigil
mkdir -p "$dir" && cd "$dir" || exit
trap 'rm -rf "$dir"' EXIT
export VIGIL_STORE=$dir/store

# bench_time treats "--" as the end of a command, so each command is put in a script.
i=0 scripts=()
for before in '' 'env' 'timeout 5' 'vigil run a 24h --' 'vigil run a 24h --no-output --'; do
	i=$((i + 1))
	printf '#!/bin/sh\nexec %s true\n' "$before" >"run$i"
	chmod +x "run$i"
	scripts+=(-- "./run$i")
done
# As under cron, the output goes into a pipe.
bench_time -n "$RUNS" -o times "${scripts[@]:1}" 2>&1 | cat || exit
echo "median of $RUNS runs by turns, each by a shell that becomes it: ms, and ms over the command"
printf '%s\n' true 'env true' 'timeout 5 true' 'vigil run' 'vigil run --no-output' |
    paste times - | awk -F '\t' '
{ split($1, value, " "); ms[NR] = value[1] * 1000; name[NR] = $2 }
END { for (i = 1; i <= NR; i++) printf "%-28s %7.2f %7.2f\n", name[i], ms[i], ms[i] - ms[1] }'
command_figure monitoring 'vigil run' 4 'timeout, which records nothing' 3

vigil check --no-host
for ((i = 0; i < JOBS; i++)); do vigil ping "job$((i % 100))" 24h; done
for what in "$JOBS runs of 100 jobs" 'nothing new'; do
	bench_time -n 1 -o check -- vigil check --no-host || exit
	awk -v what="$what" 'END { printf "vigil check, %s: %.1f ms, %.1f MiB\n", what, $1 * 1000,
	    $3 / 1024 }' check
done
