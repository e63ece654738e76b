# Ctrl-C on a terminal stops a bash script, whichever tool the script is waiting for.
# shellcheck disable=SC2016 # The inner shells expand the variables.

bats_require_minimum_version 1.5.0
load ../lib/common
load ../lib/terminal

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	export STATE_DIRECTORY=$PWD/state EVLOG_STORE=$PWD/events DLOCK_STORE=$PWD/locks
	# A program creates the file, because a shell can lose a signal just before exec.
	printf '%s\n' '#!/bin/sh' 'exec tee ready <>idle' >work
	chmod +x work
	mkfifo idle
}
teardown() { stop_started; }

# interrupt STATUS LINE [CONDITION...]: presses Ctrl-C while a script runs the line.  The script
# exits with status 7 if it goes on.
interrupt() {
	echo "$2"
	rm -f ready
	terminal_start "$2; exit 7"
	if [ $# -gt 2 ]; then wait_for 60 "${@:3}"; else wait_for 60 test -e ready; fi
	press_ctrl_c
	script_ends_with "$1"
	terminal_close
}

wrappers=('dlock job' 'dlock --max-hold 1h job' 'dlock --restart job' 'dlock fence --token 1 fence'
    'backoff --' 'deadline 1h --' 'breaker -N b --' 'bulkhead -N h -j 1 --'
    'ratelimit -N r 99/s --' 'dcache run 1h --' 'span run s --' 'tally time t_seconds --'
    'jlog run --' 'vigil run job --' 'vigil run job -- dlock job backoff -- dlock inner')

# bats test_tags=quick
@test "Ctrl-C stops a script that runs a wrapper, and the lock is free" {
	for wrapper in "${wrappers[@]}"; do
		interrupt 130 "$wrapper ./work"
		dlock -n job true
	done
}

@test "a script goes on if the command handles Ctrl-C, as it does without a wrapper" {
	for wrapper in '' 'dlock job' 'backoff --' 'span run s --'; do
		interrupt 7 "$wrapper sh -c 'trap \"exit 130\" INT; ./work'"
		interrupt 7 "$wrapper sh -c 'trap \"exit 3\" INT; ./work'"
	done
}

has_second_event() { [ "$(evlog read order | wc -l)" = 2 ]; }

@test "Ctrl-C stops a script that runs a verb of evlog" {
	evlog init
	echo '{}' | evlog append order -t Placed
	echo 'def init: 0; def evolve($e): .;' >state.jq
	echo '{upsert: "t", key: {id: "a"}, add: {n: 1}}' >model.jq
	interrupt 130 'evlog consume mail -f -- tee ready'
	interrupt 130 'evlog handle order -e state.jq -- ./work'
	interrupt 130 'evlog project model -f -j model.jq --into file:www' test -e www/t/a.json
	interrupt 130 '{ echo {}; cat idle; } | evlog append order -t Paid' has_second_event
}

@test "after an INT from a program, dlock exits with status 130 and does not die of the signal" {
	needs python3
	run -0 env --default-signal python3 -c 'import subprocess, sys
print(subprocess.call(sys.argv[1:]))' dlock job sh -c 'kill -INT $PPID $$'
	[ "$output" = 130 ]
}
