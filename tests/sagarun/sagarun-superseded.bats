# Tests a JSON saga whose rollback would replace the work of a later run.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/wrapper"

setup() { jobs_setup; }
teardown() { jobs_teardown; }

is_held() { [[ $(sagarun resume old --metrics-file counters 2>&1) == *'undo --force'* ]]; }

# The saga "old" times out after the saga "new" has committed, and so has the last record.
hold_rollback() {
	cat >s.json <<-'END'
		{"saga":"s","steps":[{"id":"s","run":"./note s","undo":"./note -s"},
		 {"id":"w","wait":{"signal":"go"},"timeout":"2s"}]}
	END
	run -4 sagarun run s.json -i old -w 0
	echo '{"saga":"s","steps":[{"id":"s","run":"./note s"}]}' >new.json
	sagarun run new.json -i new
	wait_for 60 is_held
}

@test "gc keeps a later run, although the older run has written a record since" {
	hold_rollback
	sagarun gc --older 0
	run sagarun resume --due
	did s s
	sagarun dismiss old --why superseded
	sagarun gc --older 0
	[ -z "$(sagarun list)" ]
}

@test "a held rollback is stuck in listings, metrics and doctor, and status shows the next step" {
	hold_rollback
	[ "$(ids stuck)" = old ]
	[ -z "$(ids waiting)" ]
	[[ $(sagarun status old) == 's old: stuck'*dismiss*'undo --force --why TEXT old'* ]]
	grep '^sagarun_sagas_stuck_total.* 1$' counters
	shoal metrics | grep 'state="stuck".* 1$'
	run -1 shoal doctor
	[[ $output == *'is stuck: sagarun status old'* ]]
	sagarun undo new --why test
	[ -z "$(ids stuck)" ]
}

@test "a saga whose rollback is held refuses a signal" {
	hold_rollback
	fails_with 1 'no longer accepts signals' sagarun signal old go
}
