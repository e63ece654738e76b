#!/bin/bash
# What a hit of `dcache run` costs in a directory, beside other ways to keep an answer, and how
# often a command runs that many ask for at once.  `make bench BENCH=dcache` runs it.
#
# RUNS=500       runs of each command, by turns
# CALLERS=100    how many ask at once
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

# The usual lines of a script: a file that is not older than 5 minutes.
cat >by-hand <<'END'
#!/bin/sh
[ -n "$(find kept -mmin -5 2>/dev/null)" ] || { echo run >>ran; sleep 0.2; echo 42; } >kept
cat kept
END
cat >by-dcache <<'END'
#!/bin/sh
exec dcache run 5m -- sh -c 'echo run >>ran; sleep 0.2; echo 42'
END
# bench_time ends a command at "--", so each one is a script of its own.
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
