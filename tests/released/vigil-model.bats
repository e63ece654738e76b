# The model of tests/vigil/vigil-model.bats finds the faults of version 0.2.0.  If the generator of
# histories changes, these tests may need other seeds.
bats_require_minimum_version 1.5.0

load ../lib/released
load ../vigil/lib/model

setup() {
	needs_model_host
	cd "$BATS_TEST_TMPDIR" || exit
}

# The same history must pass with the current programs, so that the cause is not the test itself.
fails_only_with_release() {
	play_history "$seed"
	run -3 with_old play_history "$seed"
}

@test "the model-based test detects that vigil 0.2.0 shows a late job as ok" {
	seed=16 with_release 59a4223 fails_only_with_release
	[[ $output == *'wrong state in ls'*'old:b=ok'*expected*'old:b=LATE'* ]]
}

@test "the model-based test detects that vigil 0.2.0 sends no alert for a late job" {
	seed=35 with_release 59a4223 fails_only_with_release
	[[ $output == *"wrong alerts: found [], expected ['old:a=LATE']"* ]]
}
