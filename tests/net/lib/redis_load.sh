#!/bin/bash
# redis_load: runs one tool in a loop until the file "stop" exists, for failovers.bats.
#
# usage: redis_load.sh lock|cache|value|limit ID
#
# Each call must end within a minute.  The script appends to these files:
#
#	done.KIND   a line for each call that succeeded
#	wrong       a line for each hang, undocumented exit status or wrong result
#	holds       "TOKEN BEGIN END" in microseconds, for each command that ran under the lock
set -u
kind=$1 id=$2

# call STATUSES COMMAND...: returns the command's status, and logs it if it is not in STATUSES.
call() {
	local allowed=$1 status=0
	shift
	timeout -k 5 60 "$@" 2>>"errors.$kind" || status=$?
	[[ " $allowed " == *" $status "* ]] || echo "status $status: $*" >>wrong
	[ "$status" -ne 0 ] || echo >>"done.$kind"
	return "$status"
}

# shellcheck disable=SC2016 # The inner shell expands these.
lock() {
	call '0 69 70 75' dlock --ttl 3 -w 20 job bash -c '
		begin=${EPOCHREALTIME/./}
		trap '\''echo "$DLOCK_TOKEN $begin ${EPOCHREALTIME/./}" >>holds'\'' EXIT
		"$B/tests/programs/beat" "beat.$0" 100' "$id"
}

# One result in ten is large enough to be stored in pieces, which are on several nodes.
cache() {
	local n=$((RANDOM % 50)) last
	last=$((n % 10 == 0 ? 400000 : 100))
	call 0 dcache run 2s -- seq "$n" "$last" >"result.$id"
	seq "$n" "$last" | cmp -s - "result.$id" || echo "result of seq $n $last" >>wrong
}

# A failover can lose the latest writes, so a value may be old, but only a value of this key.
value() {
	local key=key$id.$((RANDOM % 20)) got
	call '0 69' dcache set "$key" 1h "$key $((++count))"
	got=$(call '0 1 69' dcache get "$key") || return
	[[ $got == "$key "* && ${got#* } -le $count ]] || echo "value of $key: $got" >>wrong
	[ "${got#* }" = "$count" ] || echo "$key" >>outdated
}

limit() { call '0 69' ratelimit check -N "api$((RANDOM % 20))" --burst 100000 1/s; }

count=0
until [ -e stop ]; do
	"$kind"
	"$B/tests/programs/beat" "pause.$id" 20
done
