# Helpers for pages whose examples start servers and use daily slots: load lib/walkthrough

# shellcheck source=tests/lib/common.bash
source "${BASH_SOURCE[0]%/*}/common.bash"
# shellcheck source=tests/lib/examples.bash
source "${BASH_SOURCE[0]%/*}/examples.bash"

walkthrough_setup() {
	cd "$BATS_TEST_TMPDIR" || return
	export TMPDIR=$BATS_TEST_TMPDIR STATE_DIRECTORY=$BATS_TEST_TMPDIR/state
	export DLOCK_STORE=$STATE_DIRECTORY
	# A slot of `dlock --once=1d` ends at local midnight, so choose a zone in which it is noon.
	# The zone has a name from tzdata, because Miller refuses other forms.
	printf -v TZ Etc/GMT%+d $(($(date -u +%-H) - 12))
	export TZ
}

# walk_through PAGE: runs the examples of the page, and checks that they leave no process running.
walk_through() {
	WALKTHROUGH=$BATS_TEST_TMPDIR run_examples "$1" 3>&-
	wait_for 60 no_leftover_processes
}

leftover_processes() {
	grep -lszxF "WALKTHROUGH=$BATS_TEST_TMPDIR" /proc/[0-9]*/environ | cut -d/ -f3
}

no_leftover_processes() { [ -z "$(leftover_processes)" ]; }

walkthrough_teardown() {
	local pid
	for pid in $(leftover_processes); do kill -9 "$pid" 2>/dev/null || :; done
}

# keeps_other_deployments COMMAND...: checks that the command does not roll back an interrupted
# deployment of an application with a similar name in the same store.
keeps_other_deployments() {
	# shellcheck disable=SC2016 # The inner shell expands $PPID.
	run -137 sagarun run site-admin -- sh -c '
	    sagarun step create --undo "rm other" -- touch other; kill -9 $PPID'
	"$@"
	[ -e other ]
}
