# Tests of dlock and bulkhead that are specific to S3: expiry without clocks, the probe for
# conditional writes, and writes whose outcome is unknown.

load ../lib/dlock

setup() { dlock_setup; }
teardown() { dlock_teardown; }

record() { s3_curl locks/job.dlock | jq "$@"; }
faults() { printf '%s\n' "$@" >s3_faults; }

# bats test_tags=quick
@test "a server that ignores write conditions gives status 78, even for an existing lock" {
	dlock job true
	s3_curl locks/job.dlock -o object
	start_rclone
	run -78 dlock job touch ran
	[[ $output == *"ignores the conditions of writes"* ]]
	s3_curl locks/job.dlock -T object
	run -78 dlock --once job touch ran
	run -78 bulkhead -j 2 --on-away run -N job -- touch ran
	run -78 dlock doctor
	[ ! -e ran ]
	s3_curl locks/job.dlock | cmp - object
}

@test "a server that ignores only the If-Match condition is refused with status 78" {
	start_s3_proxy
	faults 'PUT pass' 'PUT pass' 'PUT blind'
	run -78 dlock job touch ran
	[ ! -e ran ]
	dlock doctor --json >findings || [ $? -eq 1 ] # A machine may be too slow for locks.
	grep 'S3, where 1 of 8 competing writes succeeded' findings
	echo not-atomic >s3_modes
	run -1 dlock doctor -q
	[[ $output == *"a lock can have two holders"* ]]
}

@test "-n takes the lock of a dead holder after waiting one TTL for a renewal" {
	use_short_ttl
	hold job --ttl "$ttl"
	kill -9 "$holder"
	wait_for 60 exits_with 1 dlock who job
	run -0 dlock -n job true
	[[ $output == "dlock: the holder of 'job' has stopped renewing it; waiting "* ]]
}

@test "release --force frees the lock of an overdue holder at once" {
	hold job --ttl 1h
	kill -9 "$holder"
	record -c '.holders[0].at = 1' | s3_curl locks/job.dlock -X PUT --data-binary @-
	dlock release --force job --why 'the runner is gone'
	timeout 60 dlock -n job true
	dlock audit job | grep " $holder .*the runner is gone"
}

@test "-n does not take the lock from a running holder whose renewal timestamp looks old" {
	hold job --ttl 20
	record -c '.holders[0].at = 1' | s3_curl locks/job.dlock -X PUT --data-binary @-
	run -75 dlock -n job touch ran
	[ ! -e ran ]
	kill -0 "$(<job.pid)"
}

@test "a dead holder expires although another holder keeps renewing the object" {
	use_short_ttl
	hold job --holders 2 --ttl "$ttl"
	local living=$holder
	hold job --holders 2 --ttl "$ttl"
	kill -9 "$holder"
	timeout 60 dlock --holders 2 job true
	kill -0 "$living"
	record -e --argjson pid "$living" '[.holders[].holder.pid] == [$pid]'
}

@test "a write whose reply is lost or is an error still grants the lock exactly once" {
	local fault before
	start_s3_proxy
	dlock job true
	for fault in lose fail late 409 429 503; do
		before=$(record -r .token)
		faults "PUT $fault" 'PUT pass' "PUT $fault"
		run -0 dlock -n job printenv DLOCK_TOKEN
		[ "$output" -eq $((before + 1)) ]
		record -e '.holders == []'
	done
	use_short_ttl
	hold job --ttl "$ttl"
	faults 'PUT lose' 'PUT fail' 'PUT 429' 'PUT pass'
	wait_for 60 test ! -s s3_faults
	kill "$holder"
	exits_with 143 wait "$holder"
}

@test "a holder that has lost its lock cannot record a run of --once" {
	export -f lose s3_curl
	export store
	run -70 dlock --once=365d job bash -c 'lose job'
	dlock --once=365d job touch ran
	[ -e ran ]
}

@test "tokens grow even after the lock's S3 object was deleted" {
	local first
	first=$(dlock job printenv DLOCK_TOKEN)
	s3_curl locks/job.dlock -X DELETE
	wait_for 60 eval '((EPOCHSECONDS > first / 1000 + 1))'
	[ "$(dlock job printenv DLOCK_TOKEN)" -gt "$first" ]
	s3_curl locks/job.dlock -X PUT -d '{"mine":1}'
	run -74 dlock job true
	record -e .mine
}

@test "bulkhead limits the number of concurrent commands with an S3 store" {
	hold db --holders 2
	bulkhead -j 2 -N db -- sh -c 'echo $$ >pid; exec sleep 1000' 3>&- &
	started $!
	pid_in pid >/dev/null
	run -75 bulkhead -j 2 -w 0.2 -N db -- touch ran
	bulkhead status db --json | grep '"db"'
	kill "$holder"
	bulkhead -j 2 -N db -- touch ran
	[ -e ran ]
}

# The command holds a kernel lock, which a second command at the same time cannot get.  dlock and
# its watchdog are never suspended together, so dlock(1) predicts no overlap at all.
@test "16 clients never hold the lock at the same time despite kills, pauses and server errors" {
	local grants i pid clients=()
	grants=$(rounds 200)
	start_s3_proxy
	echo 0.05 >s3_fault_rate
	cat >work <<-'END'
	exec 9>busy
	flock -n 9 || echo "$DLOCK_TOKEN" >>overlaps
	echo "$DLOCK_TOKEN" >>tokens
	case $(wc -l <tokens) in
	*10) echo KILL >>signals; kill -KILL $PPID; exec sleep 1000 ;;
	*20) echo STOP >>signals; echo $PPID $$ >>paused; kill -STOP $PPID; exec sleep 1000 ;;
	*15) exec sleep 1 ;;
	esac
	END
	is_done() { [ "$(wc -l <tokens)" -ge "$grants" ]; }
	# A holder that is woken within its lease would keep the lock, so it stays paused until the
	# watchdog has killed its command.
	wake_expired_holders() {
		local holder command
		while read -r holder command; do ! gone "$command" || wake "$holder"; done <paused
	}
	touch tokens paused
	for ((i = 0; i < 16; i++)); do
		until is_done; do
			# shellcheck disable=SC2046 # The option may be missing.
			dlock --ttl 3 -w 5 $( ((i % 4)) || echo --fair) job sh work &
			echo $! >"client$i"
			wait $! || :
		done 2>>log 3>&- &
		clients+=($!)
		started $!
	done
	until is_done; do
		pid=$(cat "client$((RANDOM % 16))" 2>/dev/null) || continue
		if ((RANDOM % 2)); then i=KILL; else i=STOP; fi
		! kill -$i "$pid" 2>/dev/null || echo $i >>signals
		hold_fault_for 4
		wake "$pid"
		wake_expired_holders
	done
	for pid in "${clients[@]}"; do
		wait_for 60 eval 'wake_expired_holders; gone $pid'
	done
	echo "# $(wc -l <tokens) grants; faults:" "$({ cat signals; cut -d ' ' -f 3 s3_requests; } |
	    grep -v pass | sort | uniq -c | xargs)" >&3
	[ ! -e overlaps ]
	sort -n -u tokens | cmp - tokens
}

@test "ls and jobs show their progress on a terminal while they read the locks" {
	local verb lister age
	needs_terminal
	dlock --once=1d job true
	for verb in ls jobs; do
		rm -f seen pid
		# Progress appears only after a second, so the server is stopped until then.
		kill -STOP "$server"
		script -qefc "echo \$\$ >pid; exec dlock $verb" seen </dev/null >/dev/null 3>&- &
		lister=$!
		# On a busy machine, dlock may begin to read long after its process has started.
		wait_for 60 sh -c 'test -s pid && ls -l "/proc/$(cat pid)/fd" | grep -q socket:'
		age=$(ps -o etimes= -p "$(<pid)")
		wait_for 60 sh -c "[ \$(ps -o etimes= -p $(<pid)) -ge $((age + 2)) ]"
		kill -CONT "$server"
		wait "$lister"
		grep -a 'reading the store: 1 locks' seen
	done
}
