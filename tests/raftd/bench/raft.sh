#!/bin/bash
# Measures the Raft core alone (raft_core.c): all nodes run in one thread, messages are passed as
# structs, and writes are durable at once.  The result is the CPU cost of a proposal, summed over
# all nodes, without disk or network.  `make bench` runs it.
#
# SECONDS_EACH=3  the duration of each row
#
# Timings are not checked: the exit status is 0 unless something failed to run.
set -u
: "${SECONDS_EACH:=3}"

printf '%-44s %14s %14s %10s\n' "raft core" "entries/s" "steps/s" "ns/step"
row() {
	local out
	out=$(raft_core "$1" "$2" "$3" "$SECONDS_EACH") || exit
	read -r entries steps ns <<<"$out"
	printf '%-44s %14s %14s %10s\n' "$1 nodes, $2 at a time, $3 bytes" "$entries" "$steps" "$ns"
}
row 1 1 100
row 3 1 100
row 3 64 100
row 3 1024 100
row 3 64 1024
row 5 1 100
row 5 64 100
row 7 64 100
