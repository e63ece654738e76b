# The table of variations detects the faults that trials have found, if it runs with version 0.4.0.

load ../lib/common
load ../lib/released
load ../variations/lib/table

setup() {
	use_release f3ce62b
	needs redis-server
	needs_terminal
	# That release has no on-rollback, so its sagas are written as its own manual taught them.
	export OLD_RECIPES=$BATS_TEST_DIRNAME/recipes
	cd "$BATS_TEST_TMPDIR" || return
}

# detects CELL wrong|hang TEXT: with the release, the plain recipe passes and the cell fails for
# this reason.
detects() {
	printf '%s\n' "${1%/*}/plain" "$1" >cells
	echo "$1 $2" >expected
	with_old check_cells cells expected
	grep -F "$1 $2" results | grep -F -e "$3"
}

@test "dlock hold hangs in a function that is piped to tee" {
	detects dlock-hold/tee hang 'the script does not end'
}

@test "dlock --once records a success for background work that is then killed" {
	detects dlock-once/background+kill wrong 'status 0 with the effect [] instead of [v1;]'
}

@test "after Ctrl-C, a loop starts the next saga" {
	detects saga-deploy/ctrl-c wrong 'the loop continues after Ctrl-C'
}

@test "a value in an undo command deletes other data" {
	detects saga-rollback/value:space wrong 'Acme is deleted'
	detects saga-rollback/quoted-undo wrong 'Acme is deleted'
}

@test "a script's EXIT trap removes a file that the rollback needs" {
	detects saga-restore/exit-trap hang 'app.conf is not restored'
}

@test "a step with redirected input commits without its data" {
	detects saga-resume/input-file wrong 'status 0 with the effect [v1 without its data;]'
}

@test "an alert remains after another host has completed an interrupted job" {
	detects fleet-job/other-host+kill wrong 'an alert remains'
}

@test "a restore after a join moves the store that the old settings named" {
	unshare -m true 2>/dev/null || skip 'by design: only root can create mount namespaces'
	detects evlog-append/restored wrong 'status 0 with the effect [v2;]'
}

@test "dcache stores a skipped command as a result" {
	detects breaker-fallback/around:dcache-run wrong 'status 0 with the effect []'
}
