# evlog consume --parked, and the saga ids that evlog-consume(1) recommends.
# shellcheck disable=SC2034 # The libraries read these variables.

load lib/evlog
load ../lib/released_stores

setup() {
	evlog_setup
	export SAGARUN_STORE=$PWD/sagas
	add_orders 1 2 3 4
	cat >handler <<-'END'
		#!/bin/sh
		n=$(jq .data)
		[ ! -e "hook-$n" ] || . "./hook-$n"
		echo "$n" >>handled
	END
	chmod +x handler
}
teardown() { evlog_teardown; }

add_orders() { for n; do evlog append "order-$n" -q -t Placed -i 'same/id' <<<"$n"; done; }
park_all() { exits_with 65 evlog consume mail "$@" -- sh -c 'exit 65'; }
replay() { evlog consume mail --parked "$@" -- ./handler; }
handled_are() { [ "$(xargs <handled)" = "$*" ]; }
parked_are() { [ "$(evlog read '$parked-mail' | jq -r .data.stream | digits)" = "$*" ]; }
fail_on() { echo "exit ${2-65}" >"hook-$1"; }

# block_on N: the handler creates the file `blocked` at that event, and waits for `unblock`.
block_on() {
	mkfifo gate
	echo "rm hook-$1; : >blocked; cat gate" >"hook-$1"
}
unblock() { timeout 60 sh -c ': >gate'; }

start_blocked_replay() {
	block_on "$1"
	evlog consume mail --parked -- ./handler 3>&- &
	replay_pid=$!
	started $replay_pid
	wait_for 60 test -e blocked
}

move_store() {
	evlog export --move >dump
	EVLOG_STORE=$PWD/moved
	evlog import --move <dump
}

add_removed_events() {
	fill log 1 4
	evlog rm -q log
	evlog compact -q
}

# bats test_tags=quick
@test "--parked: an event that fails again stays parked, and successful events are cleared" {
	park_all
	add_orders 5
	fail_on 2
	run -65 replay -f
	handled_are 1 3 4
	parked_are 2
	[ "$(evlog cursor ls --json | jq -c '[(.sequence | tonumber), .parked]')" = '[4,1]' ]
	rm hook-2
	replay
	replay
	handled_are 1 3 4 2
	parked_are
	evlog verify
}

@test "--parked tries an event three times if the command exits with status 75" {
	park_all
	echo 'echo >>tries; exit 75' >hook-1
	fail_on 3 7
	run -7 replay
	[ "$(lines_in tries)" -eq 3 ]
	parked_are 1 3 4
}

@test "events of streams that are not selected stay parked" {
	park_all
	run -65 replay order-3
	parked_are 1 2 4
}

@test "--parked --stream clears an event on the reply 'ok', and keeps it on the reply 'park'" {
	park_all
	evlog cursor ls | cut -f 1,2,4,5 >before
	run -65 evlog consume mail --parked --stream -- sh -c 'while read -r event && read -r _; do
		case $event in *order-2*) echo park ;; *) echo ok ;; esac >&3
	done'
	parked_are 2
	evlog cursor ls | cut -f 1,2,4,5 | diff before -
}

@test "--parked replays the events of one member with --group, and of all members without it" {
	add_orders 5 6 7 8 9
	for k in 1 2 3; do park_all --group $k/3; done
	replay --group 2/3
	evlog consume other --group 2/3 -- jq .data | diff - handled
	replay
	sort handled | diff - <(seq 9)
	parked_are
}

@test "--parked refuses an unknown consumer name and the name of a projection" {
	run -1 replay
	[[ $output == *"no consumer 'mail'"* && -z $(evlog cursor ls) ]]
	echo 'error("bad")' >model.jq
	evlog project mail -j model.jq --into file:model --park
	run -78 replay
	[[ $output == *--rebuild* ]]
	parked_are 1 2 3 4
}

@test "compaction keeps a parked event of a deleted stream, unless the deletion was permanent" {
	park_all
	evlog rm -q order-1
	evlog rm -q --hard order-2
	run -65 replay
	handled_are 3 4
	evlog compact -q
	run replay --force
	handled_are 3 4 1
	parked_are
	replay
}

@test "an event that fails again after a cursor reset is not listed twice as parked" {
	park_all
	fail_on 2
	for _ in 1 2 3; do
		run -65 replay
		parked_are 2
		evlog cursor set mail 0
		park_all
		parked_are 2 1 3 4
	done
	handled_are 1 3 4 1 3 4 1 3 4
}

@test "a killed replay resumes correctly after a move of the store renumbers the events" {
	add_removed_events
	add_orders 5 6 7
	park_all 'order-*'
	run -65 replay order-1
	start_blocked_replay 6
	kill -KILL $replay_pid
	evlog cursor set mail 12
	evlog rm -q --hard order-7
	evlog compact -q
	move_store
	run -65 replay
	handled_are 1 2 3 4 5 6
	parked_are
}

@test "a replay does not skip events that were parked after an earlier replay was killed" {
	park_all
	start_blocked_replay 3
	kill -KILL $replay_pid
	evlog rm -q '$parked-mail'
	evlog cursor set mail 0
	park_all
	replay
	handled_are 1 2 1 2 3 4
}

@test "a second replay waits for the first, and repeats nothing" {
	park_all
	start_blocked_replay 2
	run -75 replay -w 0
	replay 3>&- &
	started $!
	unblock
	wait $!
	wait $replay_pid
	handled_are 1 2 3 4
}

@test "no parked event is lost if a consumer parks more events during a replay" {
	evlog consume mail -f -n 1 -- sh -c 'exit 65' 3>&- &
	started $!
	wait_for 60 parked_are 1 2 3 4
	echo 'seq 5 60 | evlog append order-0 -q -t T' >hook-4
	has_handled_all() { replay && has_lines 60 handled; }
	wait_for 120 has_handled_all
	seq 60 | diff - handled
	parked_are
}

@test "--parked replays events that evlog 0.3.0 has parked" {
	unpack_case parked
	local -x EVLOG_STORE=$PWD/store
	fail_on 2
	run -65 replay
	handled_are 1 3
	parked_are 2
}

# Saves the manual's command line for a script as `recipe`.
use_saga_recipe() {
	mandoc -T ascii "$BATS_TEST_DIRNAME/../../man/evlog-consume.1" | col -bx |
	    grep -B 1 'exec sagarun run ship -i' >recipe
	cat >ship <<-'END'
		#!/bin/sh -e
		sagarun step send -- sh -c "echo '{\"data\":$(jq .data)}' | ./handler"
	END
	chmod +x ship
}

@test "the manual's saga recipe ships each order once, also after the store is moved" {
	use_saga_recipe
	add_removed_events
	add_orders 5 6
	sh recipe
	move_store
	add_orders 7 8 9 10
	evlog cursor set ship 0
	sh recipe
	handled_are {1..10}
}

@test "replaying the event of a rolled-back saga succeeds only with a new saga id" {
	use_saga_recipe
	fail_on 2 1
	run -65 sh recipe
	rm hook-2
	sed -i 's/ -- sh / --parked&/' recipe
	run -65 sh recipe
	sed -i 's/"ship-/"reship-/' recipe
	sh recipe
	handled_are 1 3 4 2
}

# bats test_tags=quick
@test "EVLOG_HASH has a fixed, known value for a given event" {
	run -0 evlog consume mail order-1 -- printenv EVLOG_HASH
	[ "$output" = 13b7ccf4fb8eab9b ]
}

# ---- The command never runs twice at once.

@test "a running consumer finishes its batch, pauses for the replay, and continues" {
	park_all
	add_orders 5
	block_on 5
	evlog consume mail -f -n 1 -w 0 -- ./handler 3>&- &
	started $!
	wait_for 60 test -e blocked
	run -75 replay -w 0
	unblock
	wait_for 60 handled_are 5
	rm gate blocked
	start_blocked_replay 2
	add_orders 6
	unblock
	wait $replay_pid
	wait_for 60 handled_are 5 1 2 3 4 6
}

@test "a consumer group with --stream continues after a replay of its parked events is killed" {
	for k in 1 2; do
		park_all --group $k/2
		evlog consume mail -f -n 1 --group $k/2 --stream -- sh -c '
		    while read -r event && read -r _; do echo >>new; echo ok >&3; done' 3>&- &
		started $!
	done
	add_orders {5..9}
	wait_for 60 has_lines 5 new
	run -78 replay --group 1/3
	start_blocked_replay 2
	kill -KILL $replay_pid
	add_orders {10..14}
	wait_for 60 has_lines 10 new
	replay
	sort handled | diff - <(seq 4)
}

@test "a consumer that keeps retrying a batch pauses so that parked events can be replayed" {
	park_all
	add_orders 5
	evlog consume mail -f -- sh -c ': >tried; exit 75' 3>&- &
	started $!
	wait_for 60 test -e tried
	replay -w 60
	handled_are 1 2 3 4
}

@test "a replay with -w 0 -E 0 delivers the parked events while an idle consumer is running" {
	evlog consume mail -f -n 1 -- sh -c 'exit 65' 3>&- &
	started $!
	wait_for 60 parked_are 1 2 3 4
	wait_for 60 replay -w 0 -E 0
	handled_are 1 2 3 4
}
