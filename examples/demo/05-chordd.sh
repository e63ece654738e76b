#!/bin/bash
# Starts a ring of ten chordd nodes, each on its own loopback address, and kills two neighbours at
# once. No data is lost, and the ring replaces the missing copies. The demo runs in a temporary
# directory.
set -u

here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=/dev/null
. "$here/show.sh"
part 'Ten machines without a master, and two die at once'
export SHOAL_LOG_FORMAT=human NO_COLOR=1
declare -A pid # by address

# The nodes need not hand over their data, because the directory is removed anyway.
stop_all() {
	kill -9 "${pid[@]}" 2>/dev/null
	rm -rf "$PWD"
}
trap stop_all EXIT

# node N [OPTION...]: starts a node on 127.0.0.N, so that its peers treat it as a separate machine.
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

say "Start ten nodes. Nodes 2 to 10 need only the address of the first node."
show "node 1"
first=${!pid[*]}
show "for n in {2..10}; do node \$n --join $first; done"
CHORDD_STORE=$(all_addresses)
export CHORDD_STORE
show "chordctl check -w 20s --nodes 10"

say "Store a hundred keys and one file. The file's id is its hash, the same as b2sum prints."
show "for i in {1..100}; do chordctl put order/\$i \"paid \$i\"; done"
show "seq 100000 | chordctl add | tee id; seq 100000 | b2sum -l 256"
show "chordctl trace order/7"
show "chordctl check -w 20s"
show "chordctl ring"

mapfile -t ring < <(chordctl ring -o json | jq -r .address)
say "Kill two neighbours at once. The next node has the third copy of their data and serves it."
show "kill -9 ${pid[${ring[3]}]} ${pid[${ring[4]}]}   # ${ring[3]} and ${ring[4]}"
unset "pid[${ring[3]}]" "pid[${ring[4]}]"
CHORDD_STORE=$(all_addresses)
show "for i in {1..100}; do chordctl get order/\$i; echo; done | sort -V | uniq | wc -l"
show "chordctl cat \"\$(cat id)\" | b2sum -l 256"

say "The ring replicates the data until it has three copies of everything again."
show "chordctl check -w 20s"

shown 'No data was lost, and the ring replaced the missing copies.'
