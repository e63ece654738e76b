# Locks and slots of --once that releases wrote (tests/released/cases) still work.

load lib/dlock
load ../lib/released_stores
load ../lib/verdict

setup() {
	dlock_setup
	export TZ=UTC # The samples were written in this zone.
}
teardown() { dlock_teardown; }

counts_as_success() { verdict_is '0 slot-done' dlock --once=365d --rerun-failed bad false; }

@test "a slot whose outcome was not recorded counts as a success" {
	unpack_case once-without-history
	soon_after_writing counts_as_success
}

uses_history() {
	verdict_is '0 slot-done' dlock --once=365d --rerun-failed good false
	verdict_is '3 slot-failed' dlock --once=365d bad false
	run -4 dlock --once=365d --rerun-failed bad sh -c 'exit 4'
}

@test "the outcome of a slot is read from the run history if the note lacks it" {
	unpack_case once-in-history
	soon_after_writing uses_history
}

@test "tokens keep increasing in a lock file that has lost its last grants in a power loss" {
	local next
	unpack_case lock-after-power-loss
	# The tokens of a copied file jump to the current time, so the sample gets the identity slot
	# of a new lock file, and is written into that file.
	dlock job true
	dd if=locks/job.lock of=job.lock bs=4096 skip=2 seek=2 count=1 conv=notrunc
	cp job.lock locks/job.lock
	next=$(dlock job printenv DLOCK_TOKEN)
	((next > $(<token) && next < 1000))
}
