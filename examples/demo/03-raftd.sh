#!/bin/bash
# Starts three raftd nodes and kills the leader while a script writes continuously. Afterwards,
# every node has every acknowledged write. The demo uses loopback addresses and a temporary
# directory.
set -u

here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=/dev/null
. "$here/show.sh"
part 'A three-node key-value store loses its leader'
export SHOAL_LOG_FORMAT=human NO_COLOR=1
declare -A pid
ports=$(choose_ports $((1300 + RANDOM % 100)))
a=127.0.0.1:${ports}1 b=127.0.0.1:${ports}2 c=127.0.0.1:${ports}3

stop_all() {
	local p
	for p in "${pid[@]}"; do
		kill "$p" 2>/dev/null
	done
	wait
	rm -rf "$PWD"
}
trap stop_all EXIT

# node NAME [OPTION...]: starts a node in the background.
node() {
	local name=$1
	shift
	raftd --name "$name" --data "$name" "$@" 2>>"$name.log" &
	pid[$name]=$!
	disown
}
# Writes consecutive numbers until the file "stop" exists, and records the acknowledged writes.
writer() {
	local i=0
	while [ ! -e stop ]; do
		i=$((i + 1))
		raftctl put "order/$i" "$i" 2>>errors && echo "$i" >>acknowledged
	done
}
numbers() { raftctl -s "$1" ls order/ | sed 's,.*/,,' | sort -n; }

say "Start three nodes. They need only one address to find each other."
show "node a --listen $a --bootstrap-expect 3"
show "node b --listen $b --bootstrap-expect 3 --join $a"
show "node c --listen $c --bootstrap-expect 3 --join $a"
export RAFTD_STORE="http://$a,$b,$c"
show "raftctl doctor -w 1m && raftctl status"
show "raftctl put greeting 'hello, shell'; raftctl get greeting"

say "Kill the leader while a script writes continuously."
: >acknowledged
writer &
writing=$!
until [ "$(wc -l <acknowledged)" -ge 200 ]; do sleep 0.02; done
leader=$(raftctl status --json | jq -r .leader)
show "wc -l <acknowledged; kill -9 ${pid[$leader]}   # $leader, the leader"
before=$(wc -l <acknowledged)
until [ "$(wc -l <acknowledged)" -ge $((before + 200)) ]; do sleep 0.02; done
show "raftctl status"

say "The killed node restarts with its old data and catches up."
show "node $leader --listen ${!leader}"
touch stop
wait "$writing"
show "raftctl doctor -w 1m"

say "Every acknowledged write must be on every node." \
    "raftctl reports any write whose outcome is unknown because the leader died."
show "wc -l <acknowledged; sort -u errors"
say "Count the acknowledged writes that each node lacks:"
for name in a b c; do
	show "numbers http://\$$name >$name.keys
comm -23 <(sort acknowledged) <(sort $name.keys) | wc -l"
	[ -z "$(comm -23 <(sort acknowledged) <(sort "$name.keys"))" ] || exit 1
done
[ "$(cat ./*.keys | sort | uniq -c | awk '$1 != 3' | wc -l)" -eq 0 ] || exit 1

shown "The leader was killed, and none of $(wc -l <acknowledged) acknowledged writes was lost."
