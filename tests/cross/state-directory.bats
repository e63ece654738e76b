# The tools of one systemd service share $STATE_DIRECTORY.
# shellcheck disable=SC2030,SC2031 # each test has its own environment
bats_require_minimum_version 1.5.0

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export STATE_DIRECTORY=$PWD/state SAGARUN_KEYS=$PWD/keys
	export DLOCK_STORE=$STATE_DIRECTORY
	mkdir state
}

@test "evlog and sagarun use subdirectories if another tool already uses the state directory" {
	vigil run job -- true
	vigil check --no-host
	dlock a sagarun submit x y
	echo 1 | evlog append s -t T
	[[ -e state/sagarun/FORMAT && -e state/evlog/FORMAT && ! -e state/FORMAT ]]
	touch state/lock state/index
	[ "$(evlog read s -o data)" = 1 ]
	[ "$(sagarun list --json | wc -l)" = 1 ]
}

@test "an event store at the top of the state directory stays there when other tools use it" {
	echo 1 | evlog append s -t T
	dlock a sagarun submit x y
	rm state/FORMAT
	run evlog append s -t T <<<2
	[[ ! -e state/sagarun && ! -e state/evlog ]]
	[ "$(evlog read s -o data | head -n 1)" = 1 ]
}

@test "shoal restore restores evlog and sagarun subdirectories into a new state directory" {
	dlock a sagarun submit x y
	echo 1 | evlog append s -t T
	shoal backup b
	export STATE_DIRECTORY=$PWD/new DLOCK_STORE=$PWD/new
	shoal restore b
	[ "$(evlog read s -o data)" = 1 ]
	[ "$(sagarun list --json | wc -l)" = 1 ]
}

@test "a combined evlog and sagarun store is not restored into a non-empty state directory" {
	sagarun submit x y
	shoal backup b
	export STATE_DIRECTORY=$PWD/new DLOCK_STORE=$PWD/new
	dlock a true
	run -73 shoal restore b
	[[ $output == *"is not empty"* ]]
}
