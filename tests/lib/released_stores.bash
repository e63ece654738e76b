# released_stores: unpacks the stores that past releases wrote (tests/released/write-stores).

release_samples=$(realpath "${BASH_SOURCE[0]%/*}/../released")

# dcache stores the expiry time of a value as the timestamp of its file, which is in the future.
unpack_sample() { tar -xJf "$release_samples/$1.tar.xz" --warning=no-timestamp "${@:2}"; }

# unpack_case CASE: unpacks the stores of tests/released/cases/CASE.bash into the current directory.
unpack_case() { unpack_sample "cases/$1"; }

# each_release FUNCTION [STORE]: for each release, or each that has STORE, runs the function in a
# subshell in the directory with that release's stores.  It must not be called in a condition or
# before ||, where bash would ignore failing commands in it.
each_release() {
	local releases release ran=0
	releases=$(grep -v '^#' "$release_samples/RELEASES" | cut -d ' ' -f 1)
	for release in $releases; do
		mkdir "$release"
		unpack_sample "$release" -C "$release"
		[ -e "$release/${2-}" ] || continue
		echo "of $release"
		(
			trap 'echo "failed in line $LINENO: $BASH_COMMAND"' ERR
			cd "$release" || exit
			# A restore writes to the default stores, which all suites would share.
			export STATE_DIRECTORY=$PWD/state
			export DLOCK_STORE=$STATE_DIRECTORY
			"$1"
		)
		ran=$((ran + 1))
	done
	[ "$ran" -gt 0 ]
}

# soon_after_writing FUNCTION: runs the function with the wall clock set to a minute after the
# stores were written, because their delays and TTLs end on fixed dates.  Unlike libfaketime,
# the fault library also works under sanitizers.  It needs faults.bash.
soon_after_writing() {
	set_disk_faults clock "wall $(($(<written) + 60 - EPOCHSECONDS))"
	with_faulty_disk clock "$1"
}
