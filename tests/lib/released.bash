# released: runs the programs of past releases (scripts/released) together with the current build.

released_top=$(realpath "${BASH_SOURCE[0]%/*}/../..")
released=$released_top/build-released

skip_without_release() { skip "by design: scripts/released has not built the release"; }

# Skips the test if $release is not built, or, without that variable, if no release is built.
needs_released() { compgen -G "$released/${release:-*}/bin" >/dev/null || skip_without_release; }

# use_release REVISION: selects the release for with_old, or skips the test if it is not built.
use_release() {
	release=$1
	needs_released
}

# Selects the previous release for with_old, or skips the test if it is not built.
use_previous_release() {
	use_release "$(tail -n 1 "$released_top/tests/released/RELEASES" | cut -d ' ' -f 1)"
}

# with_old COMMAND...: runs the command with the tools of $release first on PATH.  It fails if they
# are not built, because the current tools would run in their place.
with_old() {
	ls -d "$released/$release/bin" >/dev/null || return
	PATH=$released/$release/bin:$PATH "$@"
}

# Succeeds if $release is one of the two releases of version 0.1.0.
is_version_0_1() { [[ $release == cc249fb || $release == b2da2d5 ]]; }

# built_releases [PROGRAM]: prints the releases that are built and have the program, oldest first.
built_releases() {
	local revision
	while read -r revision _; do
		[ ! -e "$released/$revision/bin/${1-}" ] || echo "$revision"
	done <"$released_top/tests/released/RELEASES"
}

# with_release REVISION FUNCTION: runs the function in its own directory, with $release set.  It
# must not be called in a condition or before ||, where bash would ignore each command that fails in
# it.
with_release() {
	local release=$1 parent_dir=$PWD
	needs_released
	echo "beside $release"
	mkdir -p "$release"
	cd "$release" || return
	"$2"
	cd "$parent_dir" || return
}

# each_old FUNCTION [PROGRAM]: runs the function for each release, or for each that has the program.
each_old() {
	local revision revisions
	revisions=$(built_releases "${2-}")
	[ -n "$revisions" ] || skip_without_release
	for revision in $revisions; do with_release "$revision" "$1"; done
}

# each_old_in_soak FUNCTION: like each_old, for long tests.  Outside a soak run it uses only the
# oldest release, which differs most from the current programs.
each_old_in_soak() {
	needs_released
	if [ -n "${SOAK-}" ]; then
		each_old "$1"
	else
		with_release "$(built_releases | head -n 1)" "$1"
	fi
}
