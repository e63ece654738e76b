#!/bin/bash
# Measures the cost of a saga step, compared with make and a bash script that run the same commands.
# It also measures many sagas with concurrent runners. `make bench` runs it.
#
# STEPS=100      steps of a saga
# RUNS=20        runs of each command, alternating
# LONG=1000      steps of a script
# SAGAS=1000     sagas of three steps, RUNNERS=8 at a time
# QUICK=1        a smoke run
#
# No time is asserted: the exit status is 0 unless a command failed, or a saga was lost.
set -u -o pipefail

[ -z "${QUICK-}" ] || : "${RUNS:=2}" "${LONG:=200}" "${SAGAS:=40}"
: "${STEPS:=100}" "${RUNS:=20}" "${LONG:=1000}" "${SAGAS:=1000}" "${RUNNERS:=8}"
: "${TMPDIR:?is set by scripts/with-build}"
dir=$TMPDIR/bench-sagarun
mkdir -p "$dir" && cd "$dir" || exit
trap 'rm -rf "$dir"' EXIT

# chain N: prints a saga of N sequential steps that run true.
chain() {
	printf '{"saga":"chain","steps":['
	for i in $(seq "$1"); do
		printf '%s{"id":"s%d","run":["true"]}' "$([ "$i" = 1 ] || echo ,)" "$i"
	done
	printf ']}\n'
}
chain "$STEPS" >many.json
chain 1 >one.json
{
	printf 'all: s%d\n' "$STEPS"
	for i in $(seq "$STEPS"); do
		printf 's%d:%s\n\t@/bin/true\n' "$i" "$([ "$i" = 1 ] || echo " s$((i - 1))")"
	done
} >Makefile
printf '/bin/true\n%.0s' $(seq "$STEPS") >plain.sh
printf '/bin/true && echo done >>journal && sync -d journal\n%.0s' $(seq "$STEPS") >synced.sh
evlog -s sagas init

bench_time -n "$RUNS" -o times sagarun -s sagas run one.json -- sagarun -s sagas run many.json -- \
    make -s -- bash plain.sh -- bash synced.sh || exit
echo "a step that runs true: median of $RUNS runs of $STEPS steps, by turns"
awk -v steps="$STEPS" '
BEGIN { split("sagarun,make,bash,bash with echo and sync -d", name, ",") }
{ ms[NR] = $1 * 1000; kib[NR] = $3 }
END {
	ms[2] = (ms[2] - ms[1]) * steps / (steps - 1)
	for (i = 2; i <= 5; i++)
		printf "%-30s %7.2f ms a step %7.2f times sagarun %7.1f MB\n", name[i - 1],
		    ms[i] / steps, ms[i] / ms[2], kib[i] / 1024
}' times
figure sagarun 'a step of a saga' ms "($(median_ms 2) - $(median_ms 1)) / ($STEPS - 1)" \
    'bash with echo and sync' "$(median_ms 5) / $STEPS" make "$(median_ms 3) / $STEPS"
if command -v strace >/dev/null; then
	syncs() {
		strace -f -c -e trace=fdatasync,fsync "$@" 2>&1 |
		    awk '$NF ~ /sync$/ { n += $4 } END { print n }'
	}
	from=$(syncs sagarun -s sagas run one.json)
	to=$(syncs sagarun -s sagas run many.json)
	echo "syncs a step: $(awk "BEGIN { print ($to - $from) / ($STEPS - 1) }")"
fi

# Compare the first hundred steps of a long script with the last hundred.
cat >long.sh <<'END'
for ((i = 0; i < LONG; i++)); do
	((i % 100 != 0)) || hundreds+=("${EPOCHREALTIME/[.,]/}")
	sagarun step "s$i" -- true
done
hundreds+=("${EPOCHREALTIME/[.,]/}")
echo "a step of a script: $(((hundreds[1] - hundreds[0]) / 100)) us at first," \
    "$(((hundreds[-1] - hundreds[-2]) / 100)) us behind $((LONG - 100))"
END
LONG=$LONG sagarun -s sagas run long -q -- bash long.sh || exit

chain 3 >three.json
from=${EPOCHREALTIME/[.,]/}
seq "$SAGAS" | xargs -P "$RUNNERS" -I{} sagarun -s sagas run three.json -i many-{} || exit
took=$(((${EPOCHREALTIME/[.,]/} - from) / 1000))
echo "$SAGAS sagas of 3 steps, $RUNNERS at a time: $((SAGAS * 1000 / took)) a second"
done=$(sagarun -s sagas list --state committed | grep -c '^many-')
[ "$done" -eq "$SAGAS" ] || {
	echo "$((SAGAS - done)) sagas are lost" >&2
	exit 1
}
