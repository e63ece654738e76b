# The objects that releases have written to a bucket still work.
bats_require_minimum_version 1.5.0

load ../../lib/faults
load ../../lib/s3
load ../../lib/released_stores
load ../../lib/sample_stores

setup() { cd "$BATS_TEST_TMPDIR" || exit; }

opens_bucket() {
	trap stop_started EXIT
	start_minio
	upload_objects bucket/objects
	soon_after_writing check_bucket
}

check_bucket() {
	cd bucket || return
	check_sample_bucket
}

@test "cached results and locks that a release wrote to S3 still work" {
	needs minio
	needs_sample_result
	each_release opens_bucket bucket
}
