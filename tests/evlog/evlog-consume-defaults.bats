# The defaults of evlog consume lose no event, hide no failure, and overwrite no newer data.

load lib/evlog

setup() {
	evlog_setup
	evlog init
	cat >handler <<-'END'
		#!/bin/sh
		[ "$EVLOG_TYPE" = Placed ] || exit 0
		n=$(jq .data)
		[ ! -e "bad-$n" ] || exit 65
		echo "$n" >>handled
	END
	chmod +x handler
	: >handled
}
teardown() { evlog_teardown; }

# add STREAM N...: appends an event for each number.
add() { printf '%s\n' "${@:2}" | evlog append "$1" -q -t Placed; }
consume() { evlog consume c "$@" -- ./handler; }
handled_are() { [ "$(xargs <handled)" = "$*" ]; }
parked_are() { [ "$(evlog read '$parked-c' | jq '.data.sequence | tonumber' | xargs)" = "$*" ]; }

# consume_and_park N...: runs the consumer with a handler that rejects these numbers only this time.
consume_and_park() {
	touch "${@/#/bad-}"
	exits_with 65 consume
	rm bad-*
}

# bats test_tags=quick
@test "a command that reads only one line gets every event" {
	add a 1 2 3
	[ "$(evlog consume head -- head -n 1 | jq .data | xargs)" = '1 2 3' ]
	[ "$(evlog consume read -- sh -c 'read -r e; echo "$e"' | jq .data | xargs)" = '1 2 3' ]
}

@test "--stream passes 100 events at a time by default" {
	add a {1..150}
	evlog consume c --stream --status-fd 4 -- sed -un 's/^$/ok/w /dev/fd/3' 4>status
	[ "$(jq 'select(.event == "batch").count' status | xargs)" = '100 50' ]
}

# bats test_tags=quick
@test "a run that parks an event handles the others and exits with 65, and the next run with 0" {
	add a 1 2 3
	consume_and_park 2
	handled_are 1 3
	consume
	parked_are 2
}

@test "a failure that stops the consumer determines the status, even after a parked event" {
	add a 1 2
	run -7 evlog consume c -- sh -c '[ "$(jq .data)" = 1 ] && exit 65; exit 7'
}

# bats test_tags=quick
@test "--parked keeps an event that a later event has overtaken, and --force delivers it" {
	add a 1 2 3
	add b 4 5
	consume_and_park 1 3 4 5
	add b 6
	run -65 consume --parked
	[[ $output == *"sequence 1 of stream 'a' stays parked: a later event"*--force* ]]
	handled_are 2 3 4 5
	parked_are 1
	run -64 consume --force
	consume --parked --force
	handled_are 2 3 4 5 1
	parked_are
}

@test "a successful retry overtakes an earlier event that has failed again" {
	add a 1 2
	consume_and_park 1 2
	touch bad-1
	run -65 consume --parked
	rm bad-1
	run -65 consume --parked
	handled_are 2
}

@test "--parked finds a handled event among many parked events, even if retention hides it" {
	add a {1..1200}
	add b {1201..1203}
	run -65 evlog consume c -n 2 -- sh -c '[ "$EVLOG_FIRST" -eq 3 ] || exit 65'
	evlog retain '*' --max-count 1
	evlog retain '$parked-c' --max-count 9999
	run -65 evlog consume c --parked --stream -- sed -un 's/^$/ok/w /dev/fd/3'
	parked_are 1 2
}

@test "--parked compares each stream with the cursor of its own group member" {
	for stream in a b c d e f; do add $stream 1; done
	touch bad-1
	for k in 1 2; do exits_with 65 consume --group $k/2; done
	rm bad-1
	for stream in a b c d e f; do add $stream 2; done
	consume --group 2/2
	overtaken=$(lines_in handled)
	run -65 consume --parked
	[ "$(grep -c 1 handled)" = $((6 - overtaken)) ]
	[ "$(evlog read '$parked-c' | wc -l)" = "$overtaken" ]
}

@test "--parked keeps an event of a deleted stream, and --force delivers it unless it is erased" {
	add soft 1
	add reused 2
	add hard 3
	consume_and_park 1 2 3
	evlog rm -q reused
	consume
	add reused 4
	evlog rm -q soft
	evlog rm -q --hard hard
	run -65 consume --parked
	[[ $output == *"'soft' stays parked: the stream was deleted"* ]]
	handled_are
	run consume --parked --force
	handled_are 1 2
}

@test "--parked keeps an event of a stream that was deleted and began again behind the cursor" {
	add reused 1
	consume_and_park 1
	evlog rm -q reused
	add reused 2
	run -65 consume --parked
	[[ $output == *"'reused' stays parked: the stream was deleted"* ]]
	handled_are
}

@test "a parked deletion is retried, unless the stream has a later event that was handled" {
	for stream in soft hard reused; do add $stream 1; done
	consume
	evlog rm -q soft
	evlog rm -q --hard hard
	evlog rm -q reused
	run -65 evlog consume c -- sh -c 'exit 65'
	add reused 2
	consume
	run -65 --separate-stderr evlog consume c --parked -- jq -r .subject
	[ "$(xargs <<<"$output")" = 'soft hard' ]
}

@test "the manual's recipes ship no deleted order, and erase its invoice" {
	export SAGARUN_STORE=$PWD/sagas
	echo '{"saga":"ship","params":{"order":{}},"steps":[{"id":"a","run":"./ship"}]}' >ship.json
	printf '#!/bin/sh\necho >>shipped\n' >ship
	chmod +x ship
	# Both saga recipes get their own cursor and ids, so each order is shipped twice.
	mandoc -T ascii "$BATS_TEST_DIRNAME/../../man/evlog-consume.1" | col -bx |
	    sed -nE '/evlog consume (ship|erase) /,/^$/{s/^ *[$>] //; p}' |
	    awk '/consume ship/ { n++ } { sub(/consume ship|"ship-/, "&" n) } 1' >recipes
	touch order-{1,2}.pdf
	add order-1 1
	add order-2 2
	sh -e recipes
	[ "$(lines_in shipped)" = 4 ]
	evlog rm -q --hard order-1
	sh -e recipes
	[ "$(lines_in shipped)" = 4 ]
	[ "$(echo *.pdf)" = order-2.pdf ]
}

@test "a killed consumer ends the command of a later event, but not its daemon, before a takeover" {
	add a 1 2 3
	cat >slow <<-'END'
		[ "$EVLOG_LAST" -eq 3 ] || exit 0
		setsid sh -c 'echo $$ >daemon; exec sleep 1000' >/dev/null 2>&1 &
		trap 'sleep 0.3; echo end >>log; exit 1' TERM
		timeout 1000 sh -c 'echo $$ >worker; exec sleep 1000' &
		wait
	END
	evlog consume c -- bash slow 3>&- &
	started $!
	wait_for 60 test -s daemon -a -s worker
	started "$(<daemon)"
	kill -KILL "${children[0]}"
	evlog consume c -w 60s -- sh -c 'echo next >>log'
	[ "$(xargs <log)" = 'end next' ]
	wait_for 60 gone "$(<worker)"
	run ! gone "$(<daemon)"
}
