# A lock or a fence keeps its holders when its file is replaced, as by rsync or a restore.
# shellcheck disable=SC2016,SC2154 # scripts for sh; variables of lib/dlock

load lib/dlock

setup() { dlock_setup; }
teardown() { dlock_teardown; }

# replace FILE...: replaces each file with a copy, which has a new inode.
replace() {
	local file
	for file; do cp -a "$file" copy && mv copy "$file"; done
}
replace_lock_file() { replace locks/job.lock; }
replace_all_files() { replace locks/* locks/.*.last; }
replace_directory() { cp -a locks copy && rm -r locks && mv copy locks; }

# end_holder PID: sends TERM to a lock holder, and waits for it to exit.
end_holder() {
	kill "$1"
	wait "$1" || :
}

# is_awaited INODE [N]: succeeds if at least N processes wait in the kernel for a lock on the file.
is_awaited() { [ "$(grep -c -e "-> OFDLCK .*:$1 " /proc/locks)" -ge "${2-1}" ]; }

@test "a replaced lock file keeps its holder, and tokens keep rising" {
	local way token
	for way in replace_lock_file replace_all_files replace_directory; do
		hold job
		token=$(dlock who job --json | jq -r .token)
		$way
		run -75 dlock -n job true
		run -75 dlock -n --shared job true
		[ "$(dlock who job --json | jq .pid)" = "$holder" ]
		[ "$(dlock ls --json | jq .pid)" = "$holder" ]
		end_holder "$holder"
		[ "$(dlock -w 60 job printenv DLOCK_TOKEN)" -gt "$token" ]
	done
}

@test "an inner dlock still shares the outer lock after the store is restored from a backup" {
	dlock job true
	cp -a locks backup
	dlock job sh -c 'rm -r locks && cp -a backup locks && dlock -n job dlock assert'
	hold job
	rm -r locks
	cp -a backup locks
	run -75 dlock -n job true
	dlock release --force job --why test
	dlock -w 60 job true
}

@test "a slot of --once is recorded as done even if the command replaces the lock directory" {
	dlock --once=21000d job sh -c 'cp -a locks copy && rm -r locks && mv copy locks'
	run -78 dlock --once=21000d job false
}

@test "waiters from before and after a replacement of the lock file run one at a time" {
	local waiters=() i inode
	hold job
	inode=$(stat -c %i locks/job.lock)
	for i in 1 2 3; do
		dlock job flock -n running sh -c 'sleep 0.1; echo >>runs' 3>&- &
		started $!
		waiters+=($!)
		wait_for 60 is_awaited "$inode" $i
		replace_all_files
	done
	[ ! -e runs ]
	end_holder "$holder"
	for i in "${waiters[@]}"; do wait "$i"; done
	[ "$(wc -l <runs)" -eq 3 ]
}

@test "shared locks with --holders keep their limit when their files are replaced" {
	local first
	hold job --holders 2
	first=$holder
	replace_all_files
	run -75 dlock -n job true
	hold job --holders 2
	run -75 dlock -n --holders 2 job true
	end_holder "$first"
	run -75 dlock -n job true
	dlock -w 60 --holders 2 job true
	end_holder "$holder"
	dlock -w 60 job true
}

@test "a place in a bulkhead stays taken if the bulkhead's lock files are replaced" {
	bulkhead -s locks -j 1 --name job -- sh -c 'echo $$ >pid; exec sleep 1000' 3>&- &
	local pool=$!
	started $pool
	wait_for 60 test -s pid
	cp -a locks other
	replace_all_files
	run -75 dlock -n job true
	dlock --store other -n job true
	end_holder $pool
	bulkhead -s locks -j 1 --name job -- true
	[ locks/job.lock -ef locks/.job.last ]
}

@test "a fence still refuses older tokens if its file is removed or replaced while in use" {
	local way first second inode
	for way in rm replace; do
		rm -f state pid ran
		dlock fence --token 5 state sh -c 'echo $$ >pid; exec sleep 1000' 3>&- &
		first=$!
		started $first
		wait_for 60 test -s pid
		inode=$(stat -c %i state)
		$way state
		run -77 timeout 60 dlock fence --token 4 state
		dlock fence --token 6 state touch ran 3>&- &
		second=$!
		started $second
		wait_for 60 is_awaited "$inode"
		[ ! -e ran ]
		end_holder $first
		wait $second
		run -77 dlock fence --token 5 state
	done
	run -75 timeout 60 dlock fence --token 6 state sh -c 'rm state; dlock fence --token 6 state'
}

# need_attributes FILE: skips the test if the file system may lack extended attributes.
need_attributes() {
	grep -qE '^(ext2/ext3|xfs|btrfs)$' <(stat -f -c %T "$1") ||
	    skip "by design: this file system may have no extended attributes"
}

@test "tokens keep rising after a backup was copied over the lock file" {
	local option token
	need_attributes .
	for option in -r -p -a; do
		dlock "job$option" true
		cp -a "locks/job$option.lock" backup
		[ "$(dlock "job$option" printenv DLOCK_TOKEN)" = 2 ]
		[ "$(dlock --shared "job$option" printenv DLOCK_TOKEN)" = 3 ]
		cp "$option" backup "locks/job$option.lock"
		token=$(dlock "job$option" printenv DLOCK_TOKEN)
		[ "$token" -gt 3 ]
		[ "$(dlock "job$option" printenv DLOCK_TOKEN)" = $((token + 1)) ]
	done
}

@test "a fence keeps its token after a backup was copied over its file" {
	need_attributes .
	dlock fence --token 5 state
	cp -a state backup
	dlock fence --token 12 state cp -a backup state
	run -77 dlock fence --token 7 state
	dlock fence --token 12 state
	rm state
	dlock fence --token 1 state
}

@test "the error for a damaged lock file names both files to remove" {
	dlock job true
	: >locks/job.lock
	run -74 dlock job true
	[[ $output == *"'job.lock'"*"'.job.last'"* ]]
	rm locks/job.lock locks/.job.last
	dlock job true
}
