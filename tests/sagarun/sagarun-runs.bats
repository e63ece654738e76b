# Two runs of a script, and what a run reports about failures that its shell has missed.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/sagarun"

setup() { sagarun_setup; }
teardown() { sagarun_teardown; }

# script: writes the file job, with a first step and then the lines from stdin.
script() {
	cat >job <<-'END'
	eval "$(sagarun begin -i one || echo exit 75)"
	sagarun step a --undo 'echo -a >>did' -- sh -c 'echo a >>did' </dev/null
	END
	cat >>job
}

pause='touch paused; until [ -e go ] || [ -e stop ]; do sleep 0.05; done'

@test "a second run of a script exits with status 75 while the first run uses the same saga" {
	for line in "$pause" "sagarun step b -- sh -c '$pause'"; do
		remove_store
		rm -f did go paused
		script <<<"[ ! -e paused ]; $line; sagarun commit"
		sh -e job 3>&- &
		wait_for 60 test -e paused
		run -75 sh -e job
		[[ $output == *"another run of the script is working on 'one'"* ]]
		touch go
		wait $!
		did a
		is one committed
	done
}

@test "a second run of a script is refused even if it called begin before the first run started" {
	script <<<"$pause; sagarun commit"
	sagarun begin -i one >text
	sh -e job 3>&- &
	wait_for 60 test -e paused
	run -75 sh -c 'eval "$(cat text)"; echo second >>did; false'
	touch go
	wait $!
	did a
}

# bats test_tags=quick
@test "a killed script can be rerun even if another process now has its pid" {
	script <<-'END'
	[ -e killed ] || { touch killed; kill -9 $$; }
	[ "$1" ] || exec sh -e job again
	eval "$(sagarun begin -i one)"
	sagarun commit
	END
	run -137 sh -e job
	sleep 600 3>&- &
	other=$!
	sed -Ei "s/:[0-9]+:[0-9]+ /:$other:1 /" "$(local_dir)"/one.shell
	run sh -e job
	stop "$other"
	[ "$status" = 0 ]
	did a
	is one committed
}

@test "a saga that is aborted between two steps is undone when its script exits" {
	script <<<'sagarun abort one --why test; sagarun step b -- true'
	run -1 sh -e job
	did a -a
	is one undone
}

@test "commit warns if an earlier call of sagarun step in the script had a usage error" {
	script <<<'sagarun step b $1 3 -- true; sagarun commit'
	run -0 sh job --retries
	[[ $output == *"reached its commit, but an earlier 'sagarun step' was rejected"* ]]
	remove_store
	run -0 sh job --retry
	[[ $output != *rejected* ]]
}

# bats test_tags=quick
@test "sagarun pivot warns if an earlier step of the script has failed" {
	script <<<'sagarun step b -- false; sagarun pivot'
	run -0 sh job
	[[ $output == *"passed its pivot although step 'b' has failed"* ]]
	[[ $output == *"is not committed"* && $output != *"sagarun undo"* ]]
	run -4 sagarun resume one
	[[ $output != *"sagarun undo"* ]]
}

@test "a step that is retried after the pivot causes no warning about a duplicate step name" {
	script <<<'sagarun pivot; sagarun step b --retry 1 -- test -e go; sagarun commit'
	run -3 sh -e job
	touch go
	sagarun retry one b --why test
	run -0 sh -e job
	[[ $output != *twice* ]]
	is one committed
}
