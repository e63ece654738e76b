# `dlock release` signals only processes of the lock, whatever the store says about its holder.

load lib/dlock

setup() { dlock_setup; }
teardown() { dlock_teardown; }

# orphan: leaves a process that holds "job" without a dlock; its pid is in job.pid.
orphan() {
	dlock job sh -c 'echo "$DLOCK_OWNER" >owner
	    sh -c "echo \$\$ >job.pid; exec sleep 1000" >/dev/null 2>&1 &' 3>&-
	started "$(pid_in job.pid)"
}

# bystander NAME VARIABLE=VALUE: a process with that variable; its pid is in NAME.pid.
bystander() {
	env "$2" sh -c 'echo $$ >"$0"; exec sleep 1000' "$1.pid" 3>&- &
	started $!
	wait_for 60 test -s "$1.pid"
}

@test "a forced release ends only processes that have the owner as a word of DLOCK_HELD" {
	orphan
	bystander member "DLOCK_HELD=other $(cat owner)"
	bystander variable "NOTE=$(cat owner)"
	bystander longer "DLOCK_HELD=$(cat owner)0"
	dlock release --force job --why test
	wait_for 60 ended job.pid
	wait_for 60 ended member.pid
	run ! ended variable.pid
	run ! ended longer.pid
}

@test "a user's lock file does not make root end a process of root" {
	((EUID == 0)) || skip "by design: only root can signal other users"
	orphan
	chown 61001 locks/job.lock
	bystander other "DLOCK_HELD=$(cat owner)"
	dlock release --force job --why test
	wait_for 60 ended job.pid
	run ! ended other.pid
}

@test "release does not signal a dlock of another store whose record was copied into the file" {
	hold job
	cat >script <<-'END'
		eval "$(dlock hold job --pid $$ || echo exit 75)"
		dd if=other/job.lock of=locks/job.lock bs=4096 count=2 conv=notrunc status=none
		dd if=other/job.lock of=locks/job.lock bs=4k skip=3 seek=3 conv=notrunc status=none
		dlock --store locks release job
		echo "status $?"
		dlock assert job && echo held
	END
	DLOCK_STORE=other run -0 sh script
	[[ $output == *$'status 69\nheld' ]]
}
