#!/bin/bash
# Measures the cost of a counter, a span and a log line in a script, compared with curl to a
# Pushgateway and with logger(1).  It also checks that 8 concurrent processes lose no increments.
# `make bench BENCH=tally` runs it.
#
# RUNS=500       runs of each command, alternating
# COUNT=200000   total increments of the 8 processes
# QUICK=1        a smoke run: 10 runs, up to 400
#
# No time is asserted: the exit status is 0 unless a command failed, or a count was lost.
set -u -o pipefail

[ -z "${QUICK-}" ] || : "${RUNS:=10}" "${COUNT:=400}"
: "${RUNS:=500}" "${COUNT:=200000}" "${TMPDIR:?is set by scripts/with-build}"
# shellcheck source=/dev/null
source "${BASH_SOURCE[0]%/*}/../../lib/common.bash"
dir=$TMPDIR/bench-tally
mkdir -p "$dir" && cd "$dir" || exit
export TALLY_STORE=$dir/counts SPAN_STORE=$dir/traces
trap 'stop_started; rm -rf "$dir"' EXIT

# Start a private server for each of the two tools that are compared with shoal.
free=$(/usr/bin/python3 -c 'import socket
s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])')
prometheus-pushgateway --web.listen-address="127.0.0.1:$free" --persistence.file= 2>gateway.log &
started $!
/usr/bin/python3 -c 'import socket
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.bind("syslog")
while s.recv(65536): pass' &
started $!
wait_for 60 curl -sf -o ready "http://127.0.0.1:$free/-/ready" && wait_for 60 test -S syslog || exit
echo 'orders_total{shop="a"} 1' >body

names=(true 'tally inc' 'curl to a Pushgateway' 'span run' 'env' 'jlog info' 'logger')
scripts=()
for command in true 'tally inc orders_total shop=a' \
    "curl -s --data-binary @body http://127.0.0.1:$free/metrics/job/a" \
    'span run deploy -- true' 'env true' 'jlog info started --file log' \
    'logger -u syslog started'; do
	printf '#!/bin/sh\nexec %s\n' "$command" >"run${#scripts[@]}"
	chmod +x "run${#scripts[@]}"
	scripts+=(-- "./run${#scripts[@]}")
done
bench_time -n "$RUNS" -o times "${scripts[@]:1}" >/dev/null || exit
echo "median of $RUNS runs by turns, each by a shell that becomes it: ms, and ms over true"
printf '%s\n' "${names[@]}" | paste times - | awk -F '\t' '
{ split($1, value, " "); ms[NR] = value[1] * 1000; name[NR] = $2 }
END { for (i = 1; i <= NR; i++) printf "%-24s %7.2f %7.2f\n", name[i], ms[i], ms[i] - ms[1] }'
command_figure monitoring 'tally inc' 2 'curl to a Pushgateway' 3
command_figure monitoring 'jlog info, to a file' 6 logger 7
command_figure monitoring 'span run' 4 'env, which records nothing' 5

pids=()
begin=$EPOCHREALTIME
for ((i = 0; i < 8; i++)); do
	sh -c 'i=0; while [ $i -lt "$1" ]; do tally inc all_total || exit; i=$((i + 1)); done' - \
	    $((COUNT / 8)) &
	pids+=($!)
done
wait "${pids[@]}" || exit
counted=$(tally show all_total | awk '$1 == "all_total" { print $2 }')
printf '8 processes have counted to %s of %d in %.1f s\n' "$counted" $((COUNT / 8 * 8)) \
    "$(awk "BEGIN { print $EPOCHREALTIME - $begin }")"
[ "$counted" -eq $((COUNT / 8 * 8)) ]
