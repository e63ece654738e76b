# Helpers for the suites of vigil: load lib/vigil
bats_require_minimum_version 1.5.0
# shellcheck source=tests/lib/common.bash
source "${BASH_SOURCE[0]%/*}/../../lib/common.bash"

vigil_setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export VIGIL_STORE=$PWD/store
	export TZ=UTC
}

# check: prints the job alerts of vigil check, with placeholders for the host name and all times.
check() {
	vigil check --no-host "$@" |
	    sed -E 's/ on [^ ]+/ on HOST/; s/[0-9]{4}-[0-9]{2}-[0-9]{2} [0-9:]{5}/TIME/g;
	        s/after [0-9.a-z]+/after TOOK/'
}

state() { vigil ls --json | jq -r --arg job "$1" 'select(.job == $job) | .state'; }

# last JOB FILTER: prints the job's last run through a jq filter.
last() { vigil log -n 1 --json "$1" | jq -r "$2"; }

# files: prints the number of run files that no check has collected yet.
files() { find store/runs -type f | wc -l; }

# later OFFSET COMMAND...: runs the command with both clocks ahead by OFFSET, such as +5m.
# Run all checks of a test this way, because libfaketime gives the boot clock another origin.
later() { faketime -f "$@"; }
needs_faketime() {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers want to be loaded first'
	needs faketime
}
