# A mistake that affects all events stops a consumer instead of parking them.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/sagarun"

setup() {
	sagarun_setup
	export EVLOG_STORE=$PWD/events DLOCK_STORE=$PWD/locks
	seq 2 | evlog append -q order -t Placed
}

consume() { evlog consume c order -n 1 -- "$@"; }
ship() { consume sh -c 'exec sagarun run s.json -i "ship-$EVLOG_LAST"'; }
parked() { evlog read '$parked-c' 2>/dev/null | wc -l; }

@test "an invalid definition stops an event consumer with status 78, also through a wrapper" {
	define '{"id":"a","rum":"true"}'
	run -78 consume timeout 600 sagarun run s.json
	run -78 consume dlock ship sagarun run s.json
	run -78 consume sh -c 'sagarun run s.json; exit $?'
	[ "$(parked)" = 0 ]
	run -65 sagarun run s.json
}

@test "a command that is not in the PATH stops the consumer before the saga begins" {
	define "$(step a),"'{"id":"b","run":["shipp"]}'
	run -78 ship
	[[ $output == *"step 'b': the command 'shipp' is not found"* ]]
	define "$(step a),"'{"id":"b","run":["true"]}'
	ship
	did a a
	[ "$(parked)" = 0 ]
}

@test "a missing command in a shell string stops an event consumer with status 78" {
	define "$(step a),"'{"id":"b","run":"shipp"}'
	run -78 ship
	did a -a
	define "$(step a),"'{"id":"b","run":"true"}'
	ship
	did a -a a
	[ "$(parked)" = 1 ]
}

@test "an invalid inner definition stops an event consumer with status 78 and parks no event" {
	echo '{' >inner.json
	define '{"id":"a","saga":"inner.json"}'
	run -78 ship
	[ "$(parked)" = 0 ]
}

@test "the example of evlog-consume(1), with a wrapper inside the saga, parks each failed event" {
	printf '%s\n' '#!/bin/sh -e' 'dlock who stock' \
	    'sagarun step a --undo "echo -a >>did" -- sh -c "echo a >>did"' false >ship
	chmod +x ship
	seq 2 | evlog append -q order-1 -t Placed
	sed -n '/^evlog consume ship/,/^\.Ed/{/^\.Ed/d; s/\\(aq/'\''/g; s/\\-/-/g; s/\\e/\\/; p}' \
	    "$tests/../../man/evlog-consume.1" >example
	grep -q 'dlock stock' example
	sh example
	did a -a a -a
	[ "$(evlog read '$parked-ship' | wc -l)" = 2 ]
}

@test "with a wrapper between the consumer and sagarun, the first failed saga stops the consumer" {
	define "$(step a),"'{"id":"b","run":"false"}'
	run -1 consume dlock ship sagarun run s.json
	did a -a
	[ "$(parked)" = 0 ]
}
