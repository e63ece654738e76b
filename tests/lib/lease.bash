# Helpers for tests in which dlock must keep a short lease, which can expire if the machine stalls.
# shellcheck disable=SC2034 # tests use $ttl, and bats uses BATS_TEST_RETRIES

# use_short_ttl: sets $ttl to 3 seconds, or to more if bats is repeating the test.  The holder's
# stderr must go to a file *.err, and waits that have to outlast the lease must grow with $ttl.
use_short_ttl() {
	ttl=$((3 * BATS_TEST_TRY_NUMBER * BATS_TEST_TRY_NUMBER))
	expiry_is_unexpected=1
}

# expect_expiry: declares that from here on the test makes the lease expire on purpose.
expect_expiry() { expiry_is_unexpected=; }

# suspect_expiry: allows retries of a test that saw signs of an expiry that dlock does not report.
suspect_expiry() { BATS_TEST_RETRIES=2; }

# repeat_if_lease_expired: retries a failed test only if dlock reported an expiry.  Call it in
# teardown, after the holders have exited.  Retries cannot hide a renewal bug, which fails with
# every TTL.
repeat_if_lease_expired() {
	if [ -n "${expiry_is_unexpected-}" ] &&
	    grep -qsE 'not renewed in time|takes longer to reply than' ./*.err; then
		BATS_TEST_RETRIES=2
	fi
}
