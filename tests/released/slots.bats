# Released and current dlock use --once on the same lock, and must run each period only once.
bats_require_minimum_version 1.5.0

load ../lib/common
load ../lib/released
load ../lib/verdict

setup() { cd "$BATS_TEST_TMPDIR" || exit; }

shares_slots() {
	local once=--once=365d
	export DLOCK_STORE=$PWD/locks
	run -3 with_old dlock $once job sh -c 'exit 3' || return
	if [ ! -e locks/job.runs ]; then
		# The first release records no exit status, so its run counts as a success.
		verdict_is '0 slot-done' dlock $once --rerun-failed job touch ran || return
		rm locks/job.note
		run -3 dlock $once job sh -c 'exit 3' || return
	fi
	verdict_is '0 slot-failed' dlock $once job touch ran || return
	run -4 dlock $once --rerun-failed job sh -c 'exit 4' || return
	with_old dlock $once job touch ran || return
	# The release rewrites job.note for another period, and must keep the recorded outcome.
	with_old dlock --once=1s job true || return
	rm locks/job.runs
	verdict_is '0 slot-failed' dlock $once job touch ran || return
	with_old dlock $once good true || return
	verdict_is '0 slot-done' dlock $once --rerun-failed good touch ran && [ ! -e ran ]
}

@test "released and current dlock --once each skip a period that the other version has run" {
	use_noon_zone
	each_old shares_slots
}
