# A failed saga parks its event, but a mistake that affects all events stops the consumer.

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
	exits_with 65 ship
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
	exits_with 65 sh example
	did a -a a -a
	[ "$(evlog read '$parked-ship' | wc -l)" = 2 ]
}

@test "a failed saga parks its event whatever wrappers lie between it and the consumer" {
	local wrapper n=0
	export STATE_DIRECTORY=$PWD/state
	define "$(step a),"'{"id":"b","run":"false"}'
	echo '"$@"; exit $?' >pass
	for wrapper in 'dlock ship' 'backoff --delay 0 --' 'deadline 1h --' 'vigil run ship --' \
	    'timeout 600' 'sh pass' 'span run ship --' 'jlog run --' 'tally time t_seconds --' \
	    'dcache run 1h --' 'breaker -N ship --' 'bulkhead -N ship -j 1 --' \
	    'vigil run ship -- dlock ship timeout 600 sh pass'; do
		echo "$wrapper"
		# shellcheck disable=SC2086 # The wrapper has several words.
		exits_with 65 evlog consume "c$((++n))" order -n 1 -- $wrapper sagarun run s.json
		[ "$(evlog read "\$parked-c$n" | wc -l)" = 2 ]
	done
}

@test "a failed script, a stuck saga and a waiting saga park their events through a wrapper" {
	define '{"id":"a","wait":{"signal":"go"}}'
	echo 3 | evlog append -q order -t Placed
	exits_with 65 consume dlock ship sh -c 'case $EVLOG_LAST in
	    *1) sagarun run failed -- false ;;
	    *2) sagarun run stuck -- sh -c "sagarun pivot; false" ;;
	    *3) sagarun run s.json -w 0 ;;
	    esac; exit $?'
	[ "$(evlog read '$parked-c' -o data | jq -r .reason | paste -sd ,)" = \
	    'saga exit 1,saga exit 3,saga exit 4' ]
}

@test "a failure outside a saga stops the consumer, even after an event with a failed saga" {
	run -1 consume sh -c 'test "$EVLOG_LAST" -eq 1 && sagarun run site -- false'
	[ "$(parked)" = 1 ]
}

@test "a script that handles a failed saga decides about its event" {
	run -7 consume sh -c 'sagarun run site -- false || exit 7'
	consume sh -c 'sagarun run site -- false; test $? = 1'
	[ "$(parked)" = 0 ]
}

@test "a failed saga is reported after more failures than the consumer's socket can hold" {
	local count=$(($(</proc/sys/net/unix/max_dgram_qlen) + 2))
	define '{"id":"a","wait":{"signal":"go"}}'
	evlog cursor set c 1
	exits_with 65 consume sh -c \
	    'for _ in $(seq "$0"); do sagarun run s.json -i one -q -w 0; done
	    sagarun run site -- false' "$count" 2>/dev/null
	[ "$(parked)" = 1 ]
}

@test "a consumer inside a step parks the event of a failed saga" {
	run -1 sagarun run outer -- sagarun step events -- \
	    evlog consume c order -n 1 -- dlock ship sagarun run site -- false
	[ "$(parked)" = 2 ]
}
