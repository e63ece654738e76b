# A lock file that has lost its last three grants, which were not synced.  7cdb036 writes it.
# Tokens are reserved in ranges only if /var/tmp is on ext4, XFS or Btrfs, with Linux 6.8 or later.
locks=$(mktemp -d /var/tmp/shoal-locks.XXXXXX)
for _ in 1 2 3; do dlock --store "$locks" job true; done
cp "$locks/job.lock" .
for _ in 1 2 3; do dlock --store "$locks" job printenv DLOCK_TOKEN >token; done
cmp -n 8192 job.lock "$locks/job.lock" # The synced token slots have not changed.
rm -r "$locks"
