# The tools of one systemd service share $STATE_DIRECTORY.
# shellcheck disable=SC2030,SC2031 # each test has its own environment
bats_require_minimum_version 1.5.0

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export STATE_DIRECTORY=$PWD/state SAGARUN_KEYS=$PWD/keys
	mkdir state
}

@test "evlog and sagarun use subdirectories if another tool came first" {
	vigil run job -- true
	vigil check --no-host
	dlock a sagarun submit x y
	echo 1 | evlog append s -t T
	[[ -e state/sagarun/FORMAT && -e state/evlog/FORMAT && ! -e state/FORMAT ]]
	touch state/lock state/index
	[ "$(evlog read s -o data)" = 1 ]
	[ "$(sagarun list --json | wc -l)" = 1 ]
}

@test "a store that was created in the empty directory stays there" {
	echo 1 | evlog append s -t T
	dlock a sagarun submit x y
	rm state/FORMAT
	run evlog append s -t T <<<2
	[[ ! -e state/sagarun && ! -e state/evlog ]]
	[ "$(evlog read s -o data | head -n 1)" = 1 ]
}

@test "stores in subdirectories are restored into an empty directory" {
	dlock a sagarun submit x y
	echo 1 | evlog append s -t T
	shoal backup b
	export STATE_DIRECTORY=$PWD/new
	shoal restore b
	[ "$(evlog read s -o data)" = 1 ]
	[ "$(sagarun list --json | wc -l)" = 1 ]
}

@test "a store of both evlog and sagarun is not restored where only evlog would find it" {
	sagarun submit x y
	shoal backup b
	export STATE_DIRECTORY=$PWD/new
	dlock a true
	run -73 shoal restore b
	[[ $output == *"is not empty"* ]]
}
