# `dlock release` signals only processes of the lock, whatever the store says about its holder.

load lib/dlock

setup() { dlock_setup; }
teardown() { dlock_teardown; }

# orphan: starts a process that still holds the lock "job" after dlock and its keeper process are
# gone.  The process writes its pid to job.pid.
orphan() {
	dlock job sh -c 'echo "$DLOCK_OWNER" >owner
	    sh -c "echo \$\$ >job.pid; exec sleep 1000" >/dev/null 2>&1 &' 3>&-
	started "$(pid_in job.pid)"
	for pid in $(pgrep -x shoal-guard); do
		[[ $(readlink "/proc/$pid"/fd/*) != *"$PWD/locks/job.lock"* ]] || kill -KILL "$pid"
	done
}

# bystander NAME VARIABLE=VALUE: starts an unrelated process with that variable in its environment.
# The process writes its pid to NAME.pid.
bystander() {
	env "$2" sh -c 'echo $$ >"$0"; exec sleep 1000' "$1.pid" 3>&- &
	started $!
	wait_for 60 test -s "$1.pid"
}

@test "a forced release stops only processes whose DLOCK_HELD lists the lock's exact owner id" {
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

@test "a user's lock file cannot make a forced release by root stop a process of root" {
	((EUID == 0)) || skip "by design: only root can signal other users"
	orphan
	chown 61001 locks/job.lock
	bystander other "DLOCK_HELD=$(cat owner)"
	dlock release --force job --why test
	wait_for 60 ended job.pid
	run ! ended other.pid
}

@test "release does not signal the holder of another store's lock, even if the file was copied" {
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
