# Consumers and projections with -f that lose the lease of their cursor in PostgreSQL.
#
# The lease lasts 60 seconds, so these tests make it expire on the server.  A save then fails at
# once, and the keeper notices at its next renewal.  cross/servers/outages.bats has real outages.

load ../lib/evlog
load ../../lib/postgres

setup_file() { postgres_start; }
teardown_file() { postgres_stop; }

setup() {
	evlog_setup
	schema=$(postgres_schema)
	EVLOG_STORE=$(postgres_store)
	export EVLOG_STORE
	evlog append a -q -t T <<<1
	echo .data >data.jq
	# The command prints its batch, and then waits for the file `go`.
	printf '%s\n' '#!/bin/sh' 'jq ".data? // ."' 'until [ -e go ]; do sleep 0.1; done' >work
	chmod +x work
}

teardown() {
	touch go
	evlog_teardown
}

# follow NAME ARGUMENT...: runs evlog in the background, with the files NAME.out and NAME.err.
follow() {
	evlog "${@:2}" >"$1.out" 2>"$1.err" 3>&- &
	started $!
}

expire_leases() { sql -c "update $schema.lock_holds set until = clock_timestamp()"; }
has_output() { [ "$(xargs <"$1.out")" = "$2" ]; }
has_resumed() { grep -q 'acquired again' "$1.err"; }
has_waiter() { [ -n "$(sql -c "select name from $schema.lock_waits")" ]; }
is_at() { [ "$(sql -c "select seq from $schema.cursors where name = '$1'")" = "$2" ]; }

@test "a consumer whose lease expires during a batch does not repeat the finished batch" {
	local name
	follow consumer consume c a -f -- ./work
	follow projection project p a -f -j data.jq --into cmd:./work
	for name in consumer projection; do wait_for 60 has_output $name 1; done
	expire_leases
	touch go
	evlog append a -q -t T <<<2
	for name in consumer projection; do
		wait_for 60 has_output $name '1 2'
		has_resumed $name
		[ "$(wc -l <"$name.err")" -eq 1 ]
	done
}

@test "after its lease expires, a consumer skips events that another consumer has processed" {
	follow first consume c a -f -- ./work
	wait_for 60 has_output first 1
	expire_leases
	evlog append a -q -t T <<<2
	[ "$(evlog consume c a -- jq .data | xargs)" = '1 2' ]
	touch go
	evlog append a -q -t T <<<3
	wait_for 60 has_output first '1 3'
}

@test "consume -f and project -f lock their cursors again and continue after their leases expire" {
	local name
	echo '{upsert: "last", key: {id: .subject}, set: {value: .data}}' >last.jq
	follow idle consume idle a -f -- jq .data
	follow stream consume stream a -f --stream -- sh -c 'while read -r line; do
	    if [ -n "$line" ]; then echo "$line" | jq .data; else echo ok >&3; fi; done'
	follow model project model a -f -j last.jq --into file:model
	# The status 0 of a command that was stopped must not acknowledge its batch.
	follow busy consume busy a -f -- sh -c 'trap "exit 0" TERM; ./work; exit'
	follow single consume single a -- ./work
	single=$!
	for name in idle stream model; do wait_for 60 is_at $name 1; done
	for name in busy single; do wait_for 60 has_output $name 1; done
	expire_leases
	for name in idle stream model busy; do wait_for 60 has_resumed $name; done
	exits_with 75 wait "$single"
	wait_for 60 has_output busy '1 1'
	run -75 evlog consume idle a -w 0 -- true

	touch go
	evlog append a -q -t T <<<2
	for name in idle stream; do wait_for 60 has_output $name '1 2'; done
	wait_for 60 has_output busy '1 1 2'
	wait_for 60 is_at model 2
	[ "$(jq .value model/last/a.json)" -eq 2 ]
	[ "$(cat idle.err stream.err model.err busy.err | grep -c ^evlog:)" -eq 4 ]
}

@test "a signal ends a consumer that waits to lock its cursor again" {
	follow first consume c a -f -- ./work
	first=$!
	wait_for 60 has_output first 1
	expire_leases
	follow second consume c a -f -- jq .data
	wait_for 60 is_at c 1
	touch go
	wait_for 60 has_waiter
	kill "$first"
	exits_with 143 wait "$first"
}
