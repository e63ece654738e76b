# Helpers for the tests of `sagarun run NAME -- COMMAND`: load lib/wrapper

# shellcheck disable=SC1091 # That file is checked separately.
source "${BASH_SOURCE[0]%/*}/jobs.bash"

# write_script LINE...: writes the program ./job, with the step a and then these lines.
write_script() {
	printf '%s\n' '#!/bin/sh -e' "sagarun step a --undo './note -a' -- ./note a" "$@" >job.new
	chmod +x job.new
	mv job.new job
}

# write_plain LINE...: writes the program ./job with only these lines.
write_plain() {
	printf '%s\n' '#!/bin/sh' 'set -eu' "$@" >job
	chmod +x job
}

# write_job: writes the program ./job with the lines from standard input.
write_job() { write_plain "$(cat)"; }

# run_job ID [ARGUMENT]...: runs ./job as the saga with this id.
run_job() { sagarun run site -i "$1" -- ./job "${@:2}"; }

# A line with which a script kills its wrapper and itself.
# shellcheck disable=SC2016,SC2034 # The tests use it.
crash='kill -9 $PPID $$'

# A step that waits for the file go.
# shellcheck disable=SC2034 # The tests use it.
slow_step="sagarun step b --undo './note -b' -- ./gate b"

# start_run ARGUMENT...: starts `sagarun run` with its messages in run.err, and sets $wrapper.
start_run() {
	env --default-signal sagarun run "$@" 2>>run.err 3>&- &
	wrapper=$!
	started "$wrapper"
}

# signal_run SIGNAL STATUS: signals the wrapper during the step b, and checks its exit status.
signal_run() {
	await_line b
	kill "-$1" "$wrapper"
	exits_with "$2" wait "$wrapper"
}

# crash_run ARGUMENT...: starts a run, and kills its wrapper during the step b.
crash_run() {
	start_run "$@"
	signal_run KILL 137
}

# follow_advice WORD: runs the command that $stderr gives after "to WORD it".
# shellcheck disable=SC2154 # bats sets $stderr.
follow_advice() {
	local command
	command=$(sed -n "s/^sagarun: to $1 it[^:]*: //p" <<<"$stderr")
	eval "${command:?}"
}
