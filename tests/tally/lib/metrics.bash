# metrics: helpers for the suites that test tally with real servers.
#
# bats: load ../lib/metrics

bats_require_minimum_version 1.5.0
# shellcheck source=tests/lib/common.bash
source "${BASH_SOURCE[0]%/*}/../../lib/common.bash"

metrics_setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export TALLY_STORE=$PWD/counts
	servers=()
}

metrics_teardown() {
	local pid
	for pid in "${servers[@]}"; do stop "$pid"; done
}

# answers_at URL TEXT: succeeds if the reply from the URL contains the text.
answers_at() { curl -sf -m 10 "$1" | grep -qF -- "$2"; }
