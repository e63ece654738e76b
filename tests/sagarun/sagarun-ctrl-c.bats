# Ctrl-C on a terminal stops the script that called sagarun, after the rollback or the suspension.
# shellcheck disable=SC2016 # The inner shells expand the variables.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/wrapper"
load "$tests/../lib/terminal"

setup() {
	jobs_setup
	export SAGARUN_KEYS=$PWD/private STATE_DIRECTORY=$PWD/state DLOCK_STORE=$PWD/locks
}
teardown() { jobs_teardown; }

# start_loop COMMAND [SHELL]: runs the command twice on a terminal, with $e set to staging and prod.
start_loop() {
	echo "${2:-bash}: $1"
	rm -f did go rounds
	printf 'for e in staging prod; do echo $e >>rounds; %s; touch go; done\n' "$1" >loop
	terminal_start "exec ${2:-bash} loop"
}

loop_has_stopped() {
	script_ends_with 130
	[ "$(<rounds)" = staging ]
	terminal_close
}

# interrupt_loop COMMAND [SHELL]: presses Ctrl-C as soon as the command has written b.
interrupt_loop() {
	start_loop "$@"
	await_line b
	press_ctrl_c
	loop_has_stopped
}

# The terminal echoes ^C after it has sent the signal.
press_ctrl_c_and_open_gate() {
	press_ctrl_c
	wait_for 60 grep -qF '^C' screen
	touch go
}

slow_json_step='{"id":"b","run":["./gate","b"]}'

# bats test_tags=quick
@test "Ctrl-C during a step rolls back and stops the loop, also inside other wrappers" {
	write_script "$slow_step"
	for wrapper in '' 'dlock job' 'vigil run job --' 'span run s --'; do
		interrupt_loop "$wrapper sagarun run site -- ./job"
		did a b -b -a
	done
}

@test "the rollback completes although dash exits at once after Ctrl-C" {
	needs dash
	write_script "$slow_step"
	start_loop 'sagarun run site -- ./job' dash
	await_line b
	press_ctrl_c
	wait_for 60 did a b -b -a
	loop_has_stopped
}

@test "Ctrl-C during a plain command stops the loop, even if the saga's script handles it" {
	for action in - 'exit 0' 'exit 130'; do
		write_script "trap '$action' INT" './gate b'
		interrupt_loop 'sagarun run site -- ./job'
		did a b -a
	done
}

@test "Ctrl-C during a rollback lets it finish, and then stops the loop" {
	write_script "sagarun step b --undo './gate b' -- true" false
	start_loop 'sagarun run site -- ./job'
	await_line b
	press_ctrl_c_and_open_gate
	loop_has_stopped
	did a b b. -a
}

@test "Ctrl-C during the wait for a turn stops the loop" {
	start_run site -- sh -c 'touch ready; until [ -e stop ]; do sleep 0.05; done'
	wait_for 60 test -e ready
	start_loop 'sagarun run site -- ./note ran'
	wait_for 60 grep -q 'waiting for another run' screen
	press_ctrl_c
	loop_has_stopped
	[ ! -e did ]
}

@test "Ctrl-C leaves a run with an id to be continued, and stops the loop" {
	write_script "$slow_step"
	interrupt_loop 'sagarun run site -i $e -- ./job'
	touch go
	sagarun run site -i staging -- ./job
	did a b b b.
}

@test "Ctrl-C suspends a definition under run and resume, and stops the loop" {
	define "$(step a),$slow_json_step"
	interrupt_loop 'sagarun run s.json -i $e'
	did a b
	for operand in staging --all --due; do
		interrupt_loop "sagarun resume $operand"
		did b
	done
	touch go
	sagarun resume staging
	did b b b.
}

@test "Ctrl-C during sagarun undo stops the loop" {
	define '{"id":"a","run":"true","undo":["./gate","b"]}'
	sagarun run s.json -i staging
	sagarun run s.json -i prod
	interrupt_loop 'sagarun undo $e --force --why test'
	is prod committed
}

@test "Ctrl-C during a step stops a loop of steps in a bash script without -e" {
	printf '%s\n' 'for name in b c; do sagarun step $name -- ./gate $name; done' >job
	interrupt_loop 'sagarun run site -- bash job'
	did b
}

@test "Ctrl-C during the undo of a wrapped run, or during its recovery, stops the loop" {
	write_script "sagarun step b --undo './gate b' -- true"
	sagarun run site -i staging -- ./job
	interrupt_loop 'sagarun undo $e --why test'
	write_script "sagarun step b --undo './gate b' -- true" 'kill -KILL $PPID'
	run -137 sagarun run other -- ./job
	interrupt_loop 'sagarun run other --recover -- ./note ran'
	did b
}

@test "Ctrl-C lets a draining worker finish its job, and then stops the loop" {
	sagarun submit -q staging b
	start_loop 'sagarun work --drain $e -- ./gate'
	await_line b
	press_ctrl_c_and_open_gate
	loop_has_stopped
	did b b.
}

@test "a script continues after Ctrl-C has ended a worker without --drain" {
	sagarun submit -q mail b
	terminal_start 'sagarun work mail -- ./gate && exit 7'
	await_line b
	press_ctrl_c_and_open_gate
	script_ends_with 7
	terminal_close
}

@test "Ctrl-C during submit --wait stops the loop" {
	start_loop 'sagarun submit --wait mail $e'
	wait_for 60 grep -q 'no worker' screen
	press_ctrl_c
	loop_has_stopped
}

@test "Ctrl-C stops a loop of consumers even if their command then fails" {
	evlog -s events append -q order -t Placed -d n=1
	start_loop 'evlog -s events consume $e order -- sh -c "./gate b; exit 3"'
	await_line b
	press_ctrl_c_and_open_gate
	loop_has_stopped
}

@test "Ctrl-C stops a loop of projections even if their command then fails" {
	evlog -s events append -q order -t Placed -d n=1
	echo '{upsert: "t", key: {id: "a"}, add: {n: 1}}' >model.jq
	printf '%s\n' '#!/bin/sh' './gate b' 'exit 3' >target
	chmod +x target
	start_loop 'evlog -s events project $e -j model.jq --into cmd:./target'
	await_line b
	press_ctrl_c_and_open_gate
	loop_has_stopped
}

@test "on a terminal, an INT from a program keeps the exit status of the saga" {
	write_script 'echo $PPID >pid' "$slow_step"
	terminal_start 'sagarun run site -- ./job'
	await_line b
	kill -INT "$(<pid)"
	script_ends_with 1
	did a b -b -a
	terminal_close
}
