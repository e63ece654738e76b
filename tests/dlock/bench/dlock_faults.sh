#!/bin/bash
# Measures how long two processes hold the same lock during a fault, for dlock on each store,
# `etcdctl lock` and flock(1).  `make bench` runs it.  tests/dlock/lib/chaos.bash has the faults.
#
# CROWD=200        number of concurrent callers in the column "crowd"
# QUICK=1          a smoke run: two faults and 20 callers
#
# Times are only printed.  The exit status is 0 unless a command could not run.
# shellcheck disable=SC1091,SC2034,SC2154 # The sourced helpers set and read these variables.
set -u -o pipefail

faults="killed stopped frozen hung restarted cut clock"
[ -z "${QUICK-}" ] || faults="killed frozen" CROWD=${CROWD:-20}
: "${CROWD:=200}" "${TMPDIR:?is set by scripts/with-build}"

scripts/deps servers || exit
bats_require_minimum_version() { :; } # The helpers call this function of bats.
source tests/dlock/lib/dlock.bash && source tests/dlock/lib/chaos.bash || exit
top=$TMPDIR/bench-dlock-faults
mkdir -p "$top" || exit
trap 'dlock_teardown 2>/dev/null; cd / && rm -rf "$top"' EXIT
exec 3>&1

# row LABEL LOCKER STORE: runs each fault with one lock program and store, and prints a table row
# with the overlaps in ms.
row() {
	local fault late=0
	locker=$2
	BATS_TEST_TMPDIR=$top/$2-$3 BATS_TEST_FILENAME=/dlock-$3.bats
	mkdir "$BATS_TEST_TMPDIR"
	dlock_setup
	[ "$store" = "file" ] || restart_store
	printf '%-20s' "$1"
	for fault in $faults; do
		if [ "$store" = "file" ] && [[ $fault == @(hung|restarted|cut|clock) ]]; then
			printf ' %9s' -
			continue
		fi
		chaos "$fault"
		printf ' %9s' "$(overlap)"
		echo "$2 $fault $(overlap)" >>"$top/overlaps"
		late=$((late + $(count refused) + 0))
		in_order || echo "a late write got through"
	done
	[ "$store" = "file" ] || restart_store
	crowd "$CROWD"
	printf ' %9s %9s\n' "$(overlap)" "$late"
	echo "$2 crowd $(overlap)" >>"$top/overlaps"
	dlock_teardown
	children=()
} 2>"$top/err"

# The first command must exit by itself some time after the lock is lost, as nothing may kill it.
chaos_long=8000 chaos_short=1000
cat <<END
ms in which two commands ran under one lock, of $chaos_short; --ttl $chaos_ttl s
killed, stopped   dlock, or its like, by KILL and STOP; frozen: with its guard and the command
hung, restarted   the store; cut: the way to it; clock: the time of day goes forward by an hour
crowd             $CROWD want the lock at once
refused           late writes in all columns that "dlock fence" did not let through
END
# shellcheck disable=SC2086 # The list of faults is split into words.
printf '%-20s' "" && printf ' %9s' $faults crowd refused && echo
row "dlock, directory" dlock file
row "dlock, raftd" dlock raftd
row "dlock, etcd" dlock etcd
row "dlock, redis" dlock redis
row "dlock, 3 redis" dlock quorum
if command -v consul >/dev/null; then
	row "dlock, consul" dlock consul
else
	echo "dlock, consul: not installed; make deps-servers does it where there is micromamba"
fi
row "etcdctl lock" etcdctl etcd
row "flock" flock file

# longest_overlap LOCKER FAULT: prints the longest overlap in ms that was measured on any store.
longest_overlap() { sed -n "s/^$1 $2 //p" "$top/overlaps" | sort -n | tail -n 1; }
declare -A titles=([killed]='the holder is killed' [stopped]='the holder is stopped'
    [frozen]='the holder, its watchdog and its command are stopped' [hung]='the store hangs'
    [restarted]='the store is killed' [cut]='the link is cut' [clock]='the clock jumps by an hour'
    [crowd]="$CROWD processes request the lock at once")
for fault in $faults crowd; do
	figure overlaps "${titles[$fault]}" ms "$(longest_overlap dlock "$fault")" \
	    'etcdctl lock' "$(longest_overlap etcdctl "$fault")"
done
