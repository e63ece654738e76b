#!/bin/bash
# Measures how much longer than true(1) a hit from memcached and Redis takes, with and without TLS,
# compared with memccat and redis-cli.  `make bench BENCH=dcache` runs it.
#
# RUNS=300       runs of each command, interleaved
# QUICK=1        a smoke run: 10 runs
#
# No time is asserted: the exit status is 0 unless something did not run.
set -u -o pipefail

[ -z "${QUICK-}" ] || : "${RUNS:=10}"
: "${RUNS:=300}" "${TMPDIR:?is set by scripts/with-build}"
dir=$TMPDIR/bench-dcache-nodes
mkdir -p "$dir" && cd "$dir" || exit
for command in memcached memccat redis-server redis-cli; do
	command -v "$command" >/dev/null || {
		echo "without $command: see scripts/deps servers"
		exit 0
	}
done
# shellcheck disable=SC1091 # provides wait_for
source "$OLDPWD/tests/lib/common.bash"
trap 'end_bench' EXIT
end_bench() {
	kill "${pids[@]}" 2>/dev/null
	rm -rf "$dir"
}
pids=()

# memcached picks a port and writes it to a file.  Redis cannot do that, so it is given a free port.
MEMCACHED_PORT_FILENAME=$dir/port memcached -u "$(id -un)" -l 127.0.0.1 -p -1 -U 0 2>memcached.log &
pids+=($!)
wait_for 60 test -s port || exit
memcached=127.0.0.1:$(sed -n 's/^TCP INET: //p' port)
free=$(free_port) secure=$(free_port)
raftctl keygen --tls localhost >/dev/null 2>&1 || exit
redis-server --port "$free" --tls-port "$secure" --tls-auth-clients no \
    --tls-cert-file localhost.pem --tls-key-file localhost.key --bind 127.0.0.1 \
    --save '' >redis.log &
pids+=($!)
wait_for 60 redis-cli -p "$free" ping >pong 2>&1 || exit
rediss="rediss://localhost:$secure?ca-file=ca.pem"

for store in "memcached://$memcached" "redis://127.0.0.1:$free"; do
	dcache run -s "$store" 1h --key k -- echo 42 >/dev/null && dcache set -s "$store" k 1h 42 ||
	    exit
done

names=(true "memcached: dcache run" "memcached: dcache get" "memccat"
    "redis: dcache run" "redis: dcache get" "redis-cli get"
    "rediss: dcache run" "rediss: dcache get" "redis-cli --tls get")
# bench_time ends a command at "--", so each command is wrapped in a script.
scripts=()
for command in "true" \
    "dcache run -s memcached://$memcached 1h --key k -- echo 42" \
    "dcache get -s memcached://$memcached k" \
    "memccat --servers=$memcached k" \
    "dcache run -s redis://127.0.0.1:$free 1h --key k -- echo 42" \
    "dcache get -s redis://127.0.0.1:$free k" \
    "redis-cli -p $free get k" \
    "dcache run -s '$rediss' 1h --key k -- echo 42" \
    "dcache get -s '$rediss' k" \
    "redis-cli --tls --cacert ca.pem -h localhost -p $secure get k"; do
	printf '#!/bin/sh\nexec %s >/dev/null\n' "$command" >"run${#scripts[@]}"
	chmod +x "run${#scripts[@]}"
	scripts+=(-- "./run${#scripts[@]}")
done
bench_time -n "$RUNS" -o times "${scripts[@]:1}" || exit
echo "median of $RUNS runs by turns, each by a shell that becomes it: ms, ms over true, CPU ms"
printf '%s\n' "${names[@]}" | paste times - | awk -F '\t' '
{ split($1, value, " "); ms[NR] = value[1] * 1000; name[NR] = $2
  cpu[NR] = (value[4] + value[5]) * 1000 }
END { for (i = 1; i <= NR; i++)
	printf "%-24s %7.2f %7.2f %7.2f\n", name[i], ms[i], ms[i] - ms[1], cpu[i] }'
command_figure dcache 'a hit from memcached' 2 memccat 4
command_figure dcache 'a hit from Redis' 5 'redis-cli get' 7
command_figure dcache 'a hit from Redis with TLS' 8 'redis-cli --tls get' 10
