# Backups that past releases have made; tests/cross/old-stores.bats restores them whole.
# shellcheck disable=SC2317 # each_release calls the functions

load lib/backup
load ../lib/released_stores

setup() { cd "$BATS_TEST_TMPDIR" || return; }

@test "a saga from a backup without owners and keys continues with --trust-store" {
	unpack_sample b2da2d5 ./backups
	export STATE_DIRECTORY=$PWD/state SAGARUN_STORE=$PWD/sagas DID=$PWD/did
	export DLOCK_STORE=$STATE_DIRECTORY
	shoal restore --only sagarun backups/db1
	run -77 sagarun resume waits
	[[ $output == *--trust-store* ]]
	sagarun signal --trust-store waits go
	sagarun resume --trust-store waits
	[ "$(<did)" = b ]
}

@test "a new backup supersedes the backup of a release, even if that is dated in the future" {
	check() {
		mv backups/db1/2* backups/db1/22000101T000000Z
		mv backups/db1 "backups/$(uname -n)"
		export EVLOG_STORE=$PWD/restored
		shoal restore --only evlog backups
		echo 1 | evlog append -q new -t T
		# The stores of sagarun and vigil are missing.
		exits_with 74 shoal backup backups
		rm -r restored
		shoal restore --only evlog backups
		[ "$(evlog read new -o data)" = 1 ]
	}
	each_release check backups
}
