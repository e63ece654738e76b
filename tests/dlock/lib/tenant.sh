#!/bin/sh
# tenant: the command that tests/dlock/lib/chaos.bash runs under a lock.  Arguments: RUN MS
#
# For MS milliseconds, it records when it runs and writes to the journal through `dlock fence`.
#
# Leak detection is off because the scenarios send CONT to this process group.  LeakSanitizer stops
# an exiting process to scan it.  If CONT resumes that process, the two deadlock with the lock held.
export ASAN_OPTIONS="${ASAN_OPTIONS-}:detect_leaks=0"

run=$1
token=${DLOCK_TOKEN-${ETCD_LOCK_REV-}}

# shellcheck disable=SC2016 # The inner shell expands $0.
note() {
	[ -n "$token" ] || return 0
	dlock fence --token "$token" fence sh -c 'echo "$0" >>journal' "$token $1 $run" ||
	    echo "$token $1 $run" >>refused
}

echo $$ >>pids
"$B/tests/programs/beat" "runs/$run" "$2" &
echo $! >>pids
note begin
while [ "$2" -gt 10 ] && kill -0 $! 2>/dev/null; do
	note at
	sleep 0.01
done
wait
note end
