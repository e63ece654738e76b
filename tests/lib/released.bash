# released: runs the programs of the previous release (scripts/released) beside the current build.

released_top=$(realpath "${BASH_SOURCE[0]%/*}/../..")
released=$released_top/build-released
release=$(tail -n 1 "$released_top/tests/released/RELEASES" | cut -d ' ' -f 1)

use_previous_release() {
	[ -d "$released/$release/bin" ] ||
	    skip "by design: scripts/released has not built the release"
}

# The tests of a change in 0.6.0 need the release before it, which `make check-released` builds.
use_version_0_5() {
	release=7cdb036
	use_previous_release
}

# with_old COMMAND...: runs the command with the tools of the previous release first on PATH.  It
# fails if they are not built, because the current tools would run in their place.
with_old() {
	ls -d "$released/$release/bin" >/dev/null || return
	PATH=$released/$release/bin:$PATH "$@"
}
