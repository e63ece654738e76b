# Tests sagarun run NAME -- COMMAND: commits, rollbacks, signals, and concurrent runs of one name.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/wrapper"
load "$tests/../lib/terminal"

setup() { jobs_setup; }
teardown() { jobs_teardown; }

# bats test_tags=quick
@test "each run gets a new id, and commits or rolls back by the status of its command" {
	write_script 'exit "$1"'
	run -0 sagarun run site -- ./job 0
	[ -z "$output" ]
	for code in 1 4 75; do
		fails_with 1 "exited with status $code" sagarun run site -- ./job "$code"
	done
	did a a -a a -a a -a
	[[ $(ids committed) == site-???????????? ]]
}

@test "the command keeps its input, output, descriptors and signal mask" {
	command='cat; echo three >&5; grep "^Sig[BI]" /proc/self/status; ls /proc/self/fd'
	[ "$(sagarun run site -- sh -c "$command" <<<input 5>&1)" = \
	    "$(sh -c "$command" <<<input 5>&1)" ]
}

@test "run accepts -- before or after a file, and invalid command lines start nothing" {
	define "$(step a)"
	sagarun run -- s.json
	sagarun run s.json --
	usage_errors run <<-'END'
	s.json -- ./note x | is not a name
	-- ./note x | missing NAME
	site ./note x | run site -- ./note x
	site --parallel -- ./note x | needs -i
	site -p a=b -- ./note x | only to a FILE
	s.json --recover | needs NAME -- COMMAND
	END
	run -127 sagarun run site -i one -- ./typo
	sagarun run site -i one -- ./note x
	did a a x
}

# bats test_tags=quick
@test "after a step fails, a script without set -e can run no further step" {
	for line in 'step b -- false | cat' 'step b --typo -- true' 'step a -- true' \
	    "step a --undo './note -a' -- ./note a" 'step b -- sagarun step inner -- ./note x'; do
		rm -f did
		write_script "sagarun $line" 'sagarun step c -- ./note c' 'sagarun pivot' 'exit 0'
		fails_with 1 'accepts no further steps' sagarun run site -- sh job
		did a -a
	done
}

@test "a run does not commit if a call of step was killed" {
	write_script "$slow_step & echo \$! >pid" 'wait' 'sagarun step c -- ./note c || :'
	start_run site -- ./job
	await_line b
	wait_for 60 test -s pid
	kill -KILL "$(<pid)"
	touch go
	exits_with 1 wait "$wrapper"
	did a b b. -b -a
}

@test "an optional step may fail before and after the pivot" {
	write_script 'sagarun step b --optional -- sh -c "exit 7" || ./note $?' 'sagarun pivot' \
	    'sagarun step c --optional -- false || :' 'sagarun step d -- ./note d'
	sagarun run site -- ./job
	did a 7 d
}

@test "Python and make -j can call the steps" {
	needs python3 make
	printf '%s\n' 'all: x y z' $'\tsagarun step last -- false' 'x y z:' \
	    $'\tsagarun step $@ --undo "rm $@" -- touch $@' >Makefile
	exits_with 1 sagarun run site -- make -j 3
	[[ ! -e x && ! -e y && ! -e z ]]
	write_script
	exits_with 1 sagarun run site -- \
	    python3 -c 'import subprocess; subprocess.run("./job"); 1/0'
	did a -a
}

@test "a run that fails after the pivot is stuck until it is run again with the same id" {
	for line in 'sagarun step b -- test -e fixed' 'test -e fixed'; do
		rm -f did fixed
		write_script 'sagarun pivot' "$line" 'sagarun step c -- ./note c'
		fails_with 3 'sagarun dismiss' sagarun run site -- ./job
		id=$(ids stuck)
		fails_with 3 "sagarun run site -i $id --" sagarun run site --recover -- ./job
		touch fixed
		sagarun run site -i "$id" -- ./job
		did a c
	done
}

@test "INT, TERM and HUP stop the running step and roll back" {
	write_script "trap 'exit 0' INT TERM HUP" "setsid -w $slow_step"
	for signal in INT TERM HUP; do
		rm -f did
		start_run site -- ./job
		signal_run "$signal" 1
		did a b -b -a
	done
}

@test "-v shows each step and undo, and Ctrl-C rolls back" {
	write_script "$slow_step"
	SAGARUN_KEYS=$PWD/private terminal_start 'sagarun run site -v -- ./job'
	await_line b
	wait_for 60 grep -q "step 'b'" screen
	press_ctrl_c
	script_ends_with 130
	[ "$(grep -c "\(step 'a'\|undo of '[ab]'\) succeeded" screen)" -eq 3 ]
	terminal_close
}

@test "the rollback survives a closed pipe and a further signal" {
	write_script "sagarun step b --undo 'echo x; ./gate b' -- true" \
	    'until [ -e closed ] || [ -e stop ]; do sleep 0.05; done' false
	mkfifo pipe
	sagarun run site -- ./job &>pipe 3>&- &
	: <pipe
	touch closed
	await_line b
	kill -HUP $!
	touch go
	exits_with 1 wait $!
	did a b b. -a
}

@test "a script aborted during a step is rolled back by sagarun run, and runs no later step" {
	write_script 'sagarun step b -- sagarun abort "$SAGA_ID" --why test' \
	    'sagarun step c -- ./note c'
	exits_with 1 sagarun run site -- ./job
	did a -a
}

@test "runs with the same name execute one at a time in order, and other names do not wait" {
	start_run site -- ./gate first
	await_line first
	fails_with 75 'still running' sagarun run site -w 100ms -- ./note x
	fails_with 75 'still running' sagarun undo "$(ids)" -w 0 --why test
	sagarun run site-admin -- ./note other
	for word in second third; do
		rm run.err
		start_run site -v -- ./note "$word"
		wait_for 60 grep -qs 'waiting for another run' run.err
	done
	touch go
	wait "$wrapper"
	did first other first. second third
}

@test "a script under sagarun run can start other runs, but none with the same name" {
	for inner in 'sagarun run site -- true' 'sagarun step b -- sagarun run site -- true'; do
		write_script "$inner"
		fails_with 1 'already a run' timeout 60 sagarun run site -- ./job
	done
	write_script 'sagarun run other -- sagarun step a --undo "./note -x" -- ./note x' false
	run -1 sagarun run site -- ./job
	did a -a a -a a x -a
}

@test "run --recover waits for a step of the killed run that is still running" {
	sagarun run site -- sagarun step d -- sh -c 'setsid ./gate daemon >/dev/null 2>&1 &' 3>&-
	await_line daemon
	write_script "setsid -w $slow_step"
	crash_run site -w 60s -- ./job
	exits_with 75 sagarun run site --recover -w 1s -- ./note x
	touch go-b
	sagarun run site --recover -- ./note new
	did daemon a b b. -b -a new
}

# bats test_tags=quick
@test "after a run crashes, new runs are refused until the suggested undo or dismiss is run" {
	write_script "$slow_step"
	crash_run site -- ./job
	fails_with 3 'nothing was started' sagarun run site -- ./note x
	(cd / && follow_advice undo)
	did a b -b -a
	rm did
	crash_run site -- ./job
	fails_with 3 'nothing was started' sagarun run site -- ./note x
	follow_advice dismiss
	exits_with 1 follow_advice undo
	exits_with 1 sagarun dismiss "$(ids | cut -d " " -f 1)" --why again
	sagarun run site -- ./note new
	did a b new
}

@test "resume --due reports a crashed run once, and runs nothing" {
	write_script "$slow_step"
	crash_run site -- ./job
	sagarun abort "$(ids)" --why test
	fails_with 3 'to undo it' sagarun resume --due
	run -0 sagarun resume --due
	[ -z "$output" ]
	did a b
}

@test "--recover retries a stuck undo" {
	# Losing the output file makes an undo stuck at once, without pauses for retries.
	write_script "sagarun step b --undo './note -b' -- head -c 2000000 /dev/zero >/dev/null" \
	    'mkdir away; find "$1" -size +1900k -exec mv -t away {} +' false
	fails_with 3 'is stuck' sagarun run site -- ./job "$(local_dir)"
	fails_with 3 'nothing was started' sagarun run site -- ./note x
	fails_with 3 'is stuck' sagarun run site --recover -- ./note x
	mv away/* "$(local_dir)"
	sagarun run site --recover -- ./note new
	did a -b -a new
}

@test "another host needs --trust-store to roll back a crashed run" {
	is_on_postgres || share_store
	set_secret
	write_script "$slow_step"
	mkdir old
	mv job note gate old
	cd old || exit
	crash_run site -- ./job
	mv ../old ../new
	cd -P . || exit
	export SAGARUN_KEYS=$PWD/keys
	fails_with 77 --trust-store sagarun run site --recover -- ./note x
	fails_with 78 'is missing' sagarun undo "$(ids)" --trust-store --why test
	fails_with 3 --trust-store sagarun run site -- ./note x
	follow_advice undo
	did a b -b -a
}

# bats test_tags=quick
@test "an interrupted run with an id continues only with the same command line and directory" {
	write_script "$slow_step"
	start_run site -i one -- ./job
	signal_run TERM 4
	rm did
	crash_run site -i one -- ./job
	sagarun run site --recover -- ./note other
	fails_with 3 'may replace its work' sagarun resume --due
	# shellcheck disable=SC2154 # fails_with sets it.
	[[ $stderr != *'sagarun undo'* ]]
	mkdir elsewhere
	cp job elsewhere
	fails_with 5 'repeat it there' env -C elsewhere sagarun run site -i one -- ./job
	fails_with 5 'different command line' sagarun run site -i one -- ./job changed
	touch go
	sagarun run site -i one -- ./job
	fails_with 0 'already committed' sagarun run site -i one -- ./job
	did b other b b.
}

@test "two runs with the same name overlap only if both have --parallel and their ids differ" {
	start_run order -i one --parallel -- sagarun step b -- ./gate b
	await_line b
	sagarun run order -i two --parallel -- ./note two
	exits_with 75 sagarun run order -i one --parallel -w 0 -- sagarun step b -- ./gate b
	exits_with 75 sagarun run order -w 0 -- ./note x
	touch go
	wait "$wrapper"
	did b two b.
}

@test "a missing command stops a consumer instead of failing every event" {
	seq 2 | evlog append -q orders -t Placed
	exits_with 78 evlog consume ship orders -n 1 -- \
	    sh -c 'exec sagarun run order -i "o$EVLOG_LAST" -- sagarun step a -- ./typo'
	[ "$(ids | wc -w)" -eq 1 ]
}
