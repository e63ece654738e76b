# Kills each writing verb of shoal at each system call; see tests/lib/killed.bash.

# shellcheck disable=SC2030,SC2031,SC2034,SC2317 # killed_at_each_call uses these definitions

load ../lib/killed

setup() {
	killed_setup
	export STATE_DIRECTORY=$PWD/state
	export DLOCK_STORE=$STATE_DIRECTORY
}
teardown() { killed_teardown; }

@test "shoal backup: a kill leaves only valid backups, and a retry removes partial copies" {
	world() {
		local old
		seq 3 | evlog append -q s -t T
		old=$(shoal backup copies)
		mv "$old" "${old%/*}/20200101T000000Z"
	}
	victim() { shoal backup --keep 1 copies; }
	may_stay='\.tmp\.[0-9]+$|/[0-9TZ]+(\.part)?/|/[0-9TZ]+(\.part)?$'
	promise() {
		for backup in copies/*/*Z; do evlog restore --check "$backup/evlog"; done
		until victim; do sleep 0.1; done # only one backup per second is possible
		rm -r s
		shoal restore copies
		[ "$(evlog read s -o data | paste -sd ' ')" = "1 2 3" ]
		[ -z "$(find copies -name '*.part')" ]
	}
	killed_at_each_call
}

@test "shoal restore: after a kill and at most one retry, the store has all events of the backup" {
	world() {
		seq 3 | evlog append -q s -t T
		shoal backup copies
		rm -r s
	}
	victim() { shoal restore copies; }
	promise() {
		# The evlog child of the killed shoal may still finish the restore, and create the
		# store.
		[ -e s/FORMAT ] || victim || [ $? -eq 73 ]
		[ "$(evlog read s -o data | paste -sd ' ')" = "1 2 3" ]
	}
	killed_at_each_call
}
