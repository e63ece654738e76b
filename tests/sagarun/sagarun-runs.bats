# Several runs of a script with the same id, and an operator's verbs during or between them.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/wrapper"

setup() { jobs_setup; }
teardown() { jobs_teardown; }

@test "a second run with the same id waits for the first, and does not repeat its work" {
	write_script './gate b'
	start_run site -i one -- ./job
	await_line b
	fails_with 75 'still running' sagarun run site -i one -w 0 -- ./job
	start_run site -i one -v -- ./job
	wait_for 60 grep -q 'waiting for another run' run.err
	touch go
	wait "$wrapper"
	did a b b.
	is one committed
}

# bats test_tags=quick
@test "resume --due reports a killed run, even if another process now has its pid" {
	write_script './gate b'
	start_run site -i one -- ./job
	await_line b
	run -0 sagarun resume --due
	[ -z "$output" ]
	signal_run KILL 137
	sed -Ei "s/:[0-9]+:[0-9]+ /:$$:1 /" "$(local_dir)"/one.shell
	fails_with 3 'repeat its command line' sagarun resume --due
}

@test "a saga that is aborted between two steps is undone when its script exits" {
	write_script 'sagarun abort one --why test' 'sagarun step b -- ./note b'
	fails_with 1 "cannot run step 'b'" run_job one
	did a -a
	is one undone
}

@test "a step that an operator retries after the pivot does not count as named twice" {
	write_script 'sagarun pivot' 'sagarun step b --retry 1 -- test -e go'
	run -3 run_job one
	touch go
	sagarun retry one b --why test
	run_job one
	is one committed
}
