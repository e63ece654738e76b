# Helpers for the suites of dcache: load lib/dcache
bats_require_minimum_version 1.5.0
# shellcheck source=tests/lib/common.bash
source "${BASH_SOURCE[0]%/*}/../../lib/common.bash"

# Each test has a directory and a store of its own.
dcache_setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	unset DEADLINE SHOAL_GUARDS DCACHE_SIGN DCACHE_TRUST
	export DCACHE_STORE=$PWD/cache
	# With servers, `why` reads the last run of a command from the user's own directory.
	export STATE_DIRECTORY=$BATS_TEST_TMPDIR/own-state
	# Most tests cache this command, which prints how many times it has run.
	cat >count <<-'END'
	echo run >>ran
	wc -l <ran
	END
}

# dcache_setup_store SUITE: also starts the store that the name of the file, SUITE-KIND.bats,
# selects, and sets $kind.  It needs nodes.bash and s3.bash.
dcache_setup_store() {
	kind=${BATS_TEST_FILENAME##*"$1"}
	kind=${kind%.bats}
	kind=${kind#-}
	kind=${kind%-https}
	dcache_setup
	if [ "$kind" = s3 ]; then
		start_s3_server
		# shellcheck disable=SC2154 # start_s3_server sets it.
		DCACHE_STORE=s3://$s3_root/cache
	elif [ "$kind" = chordd ]; then
		chordd --dev --listen 127.0.0.1:0 --port-file ring.port 2>ring.log 3>&- &
		started $!
		wait_for 60 test -s ring.port
		export CHORDD_STORE
		CHORDD_STORE=127.0.0.1:$(<ring.port)
		DCACHE_STORE=chordd://$CHORDD_STORE
	elif [ -n "$kind" ]; then
		start_nodes "$kind" 2 'copies=2&timeout=5'
		# shellcheck disable=SC2154 # start_nodes sets it.
		DCACHE_STORE=$nodes_store
	fi
}

# skip_in_bucket FEATURE: skips the test in an S3 bucket and in a ring, which lack the feature.
skip_in_bucket() { [[ $kind != @(s3|chordd) ]] || skip "by design: this store has no $1"; }

dcache_teardown() {
	stop_started
}

# runs N: succeeds if the file "ran" has N lines.  The script `count` adds a line on each run.
runs() { [ -e ran ] && [ "$(wc -l <ran)" -eq "$1" ]; }

has_event() { grep -q "\"event\":\"$2\"" "$1" 2>/dev/null; }

# Makes git independent of the user's settings, and of any repository around the current directory.
dcache_isolate_git() {
	export GIT_CEILING_DIRECTORIES=${PWD%/*} GIT_CONFIG_NOSYSTEM=1
	export GIT_CONFIG_GLOBAL=$PWD/gitconfig
	git config --global user.name test
	git config --global user.email test@example.org
	git config --global init.defaultBranch main
}
