# A store stays readable on a full disk, and a writer needs little address space.
# shellcheck disable=SC2016 # The scripts run in a mount namespace.

load lib/evlog

setup() { evlog_setup; }
teardown() { evlog_teardown; }

# assert_readable: checks the readers of a store whose stream a has the numbers up to 300.
assert_readable() {
	evlog read a -o data | cmp - <(seq 300) &&
	    evlog export a | wc -l | grep -qx 300 &&
	    evlog streams | grep -qx a &&
	    evlog export --move >/dev/null &&
	    evlog stat >/dev/null &&
	    evlog backup -q "$(mktemp -d -p "$BATS_TEST_TMPDIR")"
}

@test "a store stays readable wherever a full disk stops compact, append or reindex" {
	export -f assert_readable
	on_small_disk 2M 'set -e
	    for verb in "compact -q" "append b -q -t T $BATS_TEST_TMPDIR/input" reindex; do
		seq 5000 >"$BATS_TEST_TMPDIR/input"
		for pages in 0 1 2 3 5 8 13 21 34 55; do
			rm -rf s filler
			evlog init --segment-size 512K
			seq 300 | evlog append a -q -t T
			seq 2300 | evlog append big -q -t T
			evlog rm -q big
			cat /dev/zero >filler 2>/dev/null || truncate -s "-$((pages * 4096))" filler
			evlog $verb || [ $? = 74 ]
			cat /dev/zero >>filler 2>/dev/null || true
			assert_readable || { echo "after $verb with $pages free pages" && exit 1; }
			rm filler
			evlog append a -q -t T -x 299 -d n=1
			evlog verify -q
		done
	    done'
}

@test "a store without an index is readable on a disk without free blocks or inodes" {
	export -f assert_readable
	on_small_disk 2M,nr_inodes=100 'set -e
	    for missing in "index/*" "index lost" ctl; do
		rm -rf s filler*
		evlog init --segment-size 16K
		seq 300 | evlog append a -q -t T --commit 10
		(cd s && rm -r $missing)
		cat /dev/zero >filler 2>/dev/null || true
		touch filler{1..100} 2>/dev/null || true
		assert_readable
		evlog append a -q -t T -d n=1 || [ $? = 74 ]
		rm filler*
		evlog verify -q
	    done'
}

@test "a small store can be written and compacted with 32 MB of address space" {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers need more address space'
	seq 30000 | sed 's/.*/{"n":&}/' >input
	(
		ulimit -v 32000
		evlog append a -q -t T --id-from .n input input
		evlog append b -q -t T -d n=1
		evlog rm -q b
		evlog compact -q
	)
	evlog read a -o data | cmp - input
}
