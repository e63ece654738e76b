#!/bin/bash
# Times a hit of `dcache run` in a directory, compared with a hand-written cache, and counts how
# often a command runs for many concurrent callers.  `make bench BENCH=dcache` runs it.
#
# RUNS=500       runs of each command, interleaved
# CALLERS=100    the number of concurrent callers
# QUICK=1        a smoke run: 10 runs, 10 callers
#
# No time is asserted: the exit status is 0 unless something did not run.
set -u -o pipefail

[ -z "${QUICK-}" ] || : "${RUNS:=10}" "${CALLERS:=10}"
: "${RUNS:=500}" "${CALLERS:=100}" "${TMPDIR:?is set by scripts/with-build}"
dir=$TMPDIR/bench-dcache
mkdir -p "$dir" && cd "$dir" || exit
trap 'rm -rf "$dir"' EXIT
export DCACHE_STORE=$dir/cache

# The usual hand-written cache: reuse a file if it is less than 5 minutes old.
cat >by-hand <<'END'
#!/bin/sh
[ -n "$(find kept -mmin -5 2>/dev/null)" ] || { echo run >>ran; sleep 0.2; echo 42; } >kept
cat kept
END
cat >by-dcache <<'END'
#!/bin/sh
exec dcache run 5m -- sh -c 'echo run >>ran; sleep 0.2; echo 42'
END
# bench_time ends a command at "--", so each command is wrapped in a script.
printf '#!/bin/sh\nexec true\n' >nothing
head -c 1000000 /dev/urandom >big
printf '#!/bin/sh\nexec dcache run 5m -- cat big >/dev/null\n' >by-dcache-1M
chmod +x by-hand by-dcache by-dcache-1M nothing
./by-hand >/dev/null && ./by-dcache >/dev/null && ./by-dcache-1M || exit
bench_time -n "$RUNS" -o times ./nothing -- ./by-dcache -- ./by-dcache-1M -- ./by-hand >/dev/null ||
    exit
echo "a hit, median of $RUNS runs by turns, each by a shell that becomes it: ms, and ms over true"
printf '%s\n' true 'dcache run' 'dcache run, 1 MB' 'find and cat in sh' | paste times - |
    awk -F '\t' '
{ split($1, value, " "); ms[NR] = value[1] * 1000; name[NR] = $2 }
END { for (i = 1; i <= NR; i++) printf "%-20s %7.2f %7.2f\n", name[i], ms[i], ms[i] - ms[1] }'
command_figure dcache 'a hit from a directory' 2 'find and cat in sh' 4

for way in by-dcache by-hand; do
	rm -rf cache kept ran answers
	pids=()
	for ((i = 0; i < CALLERS; i++)); do
		"./$way" >>answers &
		pids+=($!)
	done
	wait "${pids[@]}" || exit
	printf '%d ask at once, %s: %d executions, %d answers\n' "$CALLERS" "$way" \
	    "$(wc -l <ran)" "$(wc -l <answers)"
done
