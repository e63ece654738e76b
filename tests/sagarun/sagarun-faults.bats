# sagarun on a full or failing disk: no step starts without a journal record, and no step is lost.

load lib/sagarun
load ../lib/faults

setup() {
	sagarun_setup
	define "$(step a)"
	sagarun run s.json -i before
	rm did
}
teardown() {
	rm -f hold
	sagarun_teardown
}

@test "a full disk gives status 74 before any step starts, and the saga runs once space is free" {
	set_disk_faults sagas "full 0"
	run -74 with_faulty_disk sagas sagarun run s.json -i one
	[ ! -e did ]
	set_disk_faults sagas
	with_faulty_disk sagas sagarun run s.json -i one
	did a
	is one committed
}

@test "if the disk fills up during a step, its outcome is unknown and it runs again" {
	define "{\"id\":\"b\",$waiting}"
	with_faulty_disk sagas sagarun run s.json -i one 2>log 3>&- &
	wait_for 60 grep -qsx b did
	set_disk_faults sagas "full 0"
	touch go
	exits_with 74 wait $!
	set_disk_faults sagas
	sagarun resume one
	did b b. b b.
}

@test "a step is not undone if its supervisor process cannot record its outcome" {
	define '{"id":"a","run":"prlimit -p $PPID --fsize=1; echo a >>did","retry":{"max":1},
	    "undo":"echo undo >>did"}'
	run -74 sagarun run s.json -i one
	[[ $output == *'is not recorded'*'sagarun resume one'* ]]
	did a
}

@test "a failed sync before a step gives status 74, and the step does not start" {
	set_disk_faults sagas fail
	run -74 with_faulty_disk sagas sagarun run s.json -i one
	[ ! -e did ]
	set_disk_faults sagas
	sagarun run s.json -i one
	did a
}

@test "a command does not start if only the sync of its attempt record fails" {
	define "$(step a '"retry":{"on":[9],"delay":"2s","jitter":"none"}')"
	sed -i 's/>>did"/>>did; [ -e go ] || exit 9"/' s.json
	run -4 sagarun run s.json -i one -w 0
	touch go
	set_disk_faults sagas fail
	# Only the log fails, so the lock can still be saved. `run` returns only after all processes
	# have closed its output, so a step that had started would be noticed.
	run -74 with_faulty_disk sagas env FAULT_DIR="$PWD/sagas/log" sagarun resume one
	did a
}

@test "after a failed sync at the end of a step, the saga cannot resume until a repair" {
	define "{\"id\":\"b\",$waiting},$(step c)"
	with_faulty_disk sagas sagarun run s.json -i one 2>log 3>&- &
	wait_for 60 grep -qsx b did
	set_disk_faults sagas fail
	touch go
	exits_with 74 wait $!
	set_disk_faults sagas
	run -74 sagarun resume one
	did b b.
	evlog -s sagas repair
	sagarun resume one
	did b b. b b. c
}

# killed_unsynced TEXT COMMAND...: kills the command after it has written a record with this text,
# but before that record is synced.
killed_unsynced() {
	local text=$1 victim
	shift
	set_disk_faults sagas hang
	with_faulty_disk sagas exec env FAULT_DIR="$PWD/sagas/log" "$@" >/dev/null 2>&1 3>&- &
	victim=$!
	wait_for 60 grep -q "$text" sagas/log/*.evl
	wait_for 60 grep -q '^State:.S' "/proc/$victim/status" # It has reached the sync.
	kill -9 "$victim"
	wait "$victim" || [ $? -eq 137 ]
	set_disk_faults sagas
}

@test "a saga resumes and commits if sagarun was killed between writing and syncing a record" {
	define "$(step a '"retry":{"on":[9],"delay":"2s","jitter":"none"}')"
	sed -i 's/>>did"/>>did; [ -e go ] || exit 9"/' s.json
	run -4 sagarun run s.json -i one -w 0
	touch go
	killed_unsynced '"attempt":2' sagarun resume one
	timeout 60 sagarun resume one
	is one committed
	did a a
}

@test "a script continues if a verb was killed before it synced its record" {
	export -f killed_unsynced set_disk_faults with_faulty_disk wait_for
	cat >job <<-'END'
	# The first call with each text is killed, which interrupts the run.
	call() {
		grep -q "$1" sagas/log/*.evl || { killed_unsynced "$@"; exit; }
		"${@:2}"
	}
	call '"id":"one"' sagarun step one -- sh -c 'echo one >>did'
	call '"wait":{"for":0}' sagarun pivot
	END
	for code in 4 4 0; do
		run "-$code" timeout 60 sagarun run site -i x -- bash -e job
	done
	did one
	is x committed
	[ "$(events x StepAdded | wc -l)" -eq 2 ]
}

@test "a script does not run again if its wrapper was killed before it synced the commit" {
	local command=(sagarun run site -i x -- bash -c 'echo x >>did; set_disk_faults sagas hang')
	export -f set_disk_faults
	count_ends() { grep -ao SagaEnded sagas/log/*.evl | wc -l; }
	has_more_ends() { [ "$(count_ends)" -gt "$1" ]; }
	before=$(count_ends)
	set_disk_faults sagas
	with_faulty_disk sagas exec env FAULT_DIR="$PWD/sagas/log" "${command[@]}" 3>&- &
	wait_for 60 has_more_ends "$before"
	wait_for 60 grep -q '^State:.S' "/proc/$!/status" # It has reached the sync.
	kill -9 $!
	exits_with 137 wait $!
	timeout 60 "${command[@]}"
	did x
	[ "$(events x SagaEnded | wc -l)" -eq 1 ]
}

@test "a step's retry does not wait for the supervisor processes of earlier attempts to exit" {
	# The fourth attempt succeeds and lets all four watchers exit.
	define '{"id":"a","run":"echo a >>did; [ $(wc -l <did) = 4 ] && rm hold || exit 9",
	    "retry":{"on":[9],"max":4,"delay":"1ms","jitter":"none"}}'
	touch hold
	LD_PRELOAD=$B/tests/programs/exit_preload.so SLOW_EXIT_PROGRAM=sagarun \
	    SLOW_EXIT_FILE=$PWD/hold ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0 \
	    sagarun run s.json -i one 3>&-
	did a a a a
	is one committed
}
