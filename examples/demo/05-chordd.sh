#!/bin/bash
# A ring of ten nodes of chordd, each on a loopback address of its own, and two neighbours killed at
# once: nothing is lost, and the missing copies are made again. All of it in a temporary directory.
set -u

here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=/dev/null
. "$here/show.sh"
part 'Ten machines without a master, and two die at once'
export SHOAL_LOG_FORMAT=human NO_COLOR=1
declare -A pid # by address

# All at once, without handing anything over: the directory goes, too.
stop_all() {
	kill -9 "${pid[@]}" 2>/dev/null
	rm -rf "$PWD"
}
trap stop_all EXIT

# node N [OPTION...]: on 127.0.0.N, its own machine to the others.
node() {
	local n=$1
	shift
	chordd --data "node$n" --listen "127.0.0.$n:0" --port-file "port$n" "$@" 2>>"log$n" &
	local p=$!
	disown
	until [ -s "port$n" ]; do
		kill -0 "$p" 2>/dev/null || {
			cat "log$n"
			exit 1
		}
		sleep 0.02
	done
	pid[127.0.0.$n:$(<"port$n")]=$p
}
all_addresses() {
	local IFS=,
	echo "http://${!pid[*]}"
}

say "Ten nodes. Each but the first is told of one other."
show "node 1"
first=${!pid[*]}
show "for n in {2..10}; do node \$n --join $first; done"
CHORDD_STORE=$(all_addresses)
export CHORDD_STORE
show "chordctl check -w 20s --nodes 10"

say "A hundred names, and a file by its hash, which b2sum computes, too."
show "for i in {1..100}; do chordctl put order/\$i \"paid \$i\"; done"
show "seq 100000 | chordctl add | tee id; seq 100000 | b2sum -l 256"
show "chordctl trace order/7"
show "chordctl check -w 20s"
show "chordctl ring"

mapfile -t ring < <(chordctl ring -o json | jq -r .address)
say "Two neighbours die at once. What they held has a third copy, and the next node answers."
show "kill -9 ${pid[${ring[3]}]} ${pid[${ring[4]}]}   # ${ring[3]} and ${ring[4]}"
unset "pid[${ring[3]}]" "pid[${ring[4]}]"
CHORDD_STORE=$(all_addresses)
show "for i in {1..100}; do chordctl get order/\$i; echo; done | sort -V | uniq | wc -l"
show "chordctl cat \"\$(cat id)\" | b2sum -l 256"

say "Soon there are three copies of everything again."
show "chordctl check -w 20s"

shown 'Nothing was lost, and soon there were three copies of everything again.'
