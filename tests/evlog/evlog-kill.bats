# Kills the evlog command with SIGKILL during bulk input, while a second thread syncs.
# tests/evlog/crash/evlog_kill.c kills the library's writers at chosen points.

load lib/evlog

COUNT=60000

setup() { evlog_setup; }

# killed_append MILLISECONDS: appends all lines, and kills evlog after that time (status 137).
killed_append() {
	timeout -s KILL "$(printf '0.%03d' "$1")" evlog append s --commit 100 \
	    <lines >>receipts 2>>notes
}

# Checks that the events of the last completely printed receipt are in the store.
assert_receipts_hold() {
	local last
	last=$(grep '}$' receipts | tail -n 1 | jq -r .sequence)
	[[ -z $last || ! $(evlog head) < $last ]] || {
		echo "head $(evlog head) is behind the receipt of $last"
		return 1
	}
}

@test "a bulk append that is killed again and again writes each event once" {
	local seed=${SEED-$RANDOM} status killed=0 i
	echo "SEED=$seed"
	RANDOM=$seed
	events 1 $COUNT >lines
	evlog init --segment-size 1M
	for ((i = $(rounds 20); i > 0; i--)); do
		status=0
		killed_append $((1 + RANDOM % 80)) || status=$?
		[ "$status" -eq 137 ] || [ "$status" -eq 0 ]
		[ "$status" -eq 0 ] || killed=$((killed + 1))
		# Terminate a truncated receipt line, so that it does not merge with the next
		# receipt.
		[ ! -s receipts ] || [ -z "$(tail -c 1 receipts)" ] || echo >>receipts
		assert_receipts_hold
	done
	echo "# killed $killed times" >&3
	[ "$killed" -gt 0 ]
	evlog append s -q <lines
	evlog verify --deep
	evlog read s -o tsv | LC_ALL=C awk -F '\t' '
	$3 != NR - 1 || $5 != "e-" NR { print; bad = 1 }
	END { exit bad || NR != '$COUNT' }'
}

# dies_unsynced COMMAND...: kills the command at its first sync, after it has written its events.
dies_unsynced() {
	run -137 strace -f -o /dev/null -e inject=fdatasync:signal=KILL:when=1 "$@"
}

@test "version, append -x, --batch and fold see the events that a killed writer left" {
	can_trace
	evlog append a -q -t T <<<1
	dies_unsynced evlog append a -q -t T <<<2
	[ "$(evlog version a)" = 1 ]
	evlog append a -q -x 1 -t T <<<3
	dies_unsynced evlog append a -q -t T <<<4
	[ "$(evlog fold a -e <(echo 'def init: 0; def evolve($e): . + $e.data;'))" = 10 ]

	# A writer that has not read the stream first also sees them, and gets a conflict.
	dies_unsynced evlog append b -q -t T <<<1
	run -10 evlog append b -x none -t T <<<2
	[ "$(evlog read b -o data)" = 1 ]
	dies_unsynced evlog append b -q -t T <<<2
	run -10 evlog append --batch <<<'{"stream":"b","type":"T","data":3,"expect":"0"}'
	[ "$(evlog read b -o data | digits)" = "1 2" ]
}

@test "a stream stays deleted if rm is killed between its write and its sync" {
	can_trace
	evlog append a -q -t T <<<1
	evlog append b -q -t T <<<1
	dies_unsynced evlog rm a
	run -1 evlog rm a
	run -1 evlog read a
	dies_unsynced evlog rm --hard b
	run -12 evlog append b -t T <<<2
	run -12 evlog read b
}

# stop_in CALL COMMAND...: runs the command with the input 1 to count its system calls. Then runs it
# with the input 2, and stops it after its first CALL, while it holds the lock for that call.
stop_in() {
	local call=$1 at
	shift
	[ -z "${SHOAL_SAN-}" ] || skip "by design: sanitizers do not work under a tracer"
	"$B/tests/programs/kill_at" calls - "$@" <<<1
	at=$(awk -v call="$call" '$2 == call { print $1; exit }' calls)
	rm -f stopped
	"$B/tests/programs/kill_at" -t 600 -s 19 stopped "$at" "$@" <<<2 3>&- &
	tracer=$!
	wait_for 60 grep -q killed stopped
}

# stopped_pid prints the pid of the stopped process, and goes_on resumes it.
stopped_pid() { pgrep -P "$(pgrep -P "$tracer" kill_at)" evlog; }
goes_on() {
	kill -CONT "$(stopped_pid)"
	wait "$tracer"
}

@test "a writer that was stopped in its sync does not stop the others" {
	evlog init
	evlog append s -t T <<<0 # The first append creates the index.
	stop_in fdatasync evlog append s -q -t T
	first=$tracer
	run -0 evlog append s -x 2 -t T <<<3
	[[ $output == *'"first":"3"'*'"durable":true'* ]]
	[ "$(evlog version s)" = 3 ]
	# Two stopped writers do not block the others either.
	stop_in fdatasync evlog append s -q -t T
	run -0 timeout 300 evlog append s -q -t T <<<6
	goes_on
	tracer=$first goes_on
	[ "$(evlog read s -o data | paste -sd ' ')" = "0 1 2 3 1 2 6" ]
	run -0 evlog verify --deep
	[ -z "$output" ]
}

says_it_waits() { grep -q waiting said; }
has_read_input() { grep -q '^pos:.2$' "/proc/$1/fdinfo/0"; }

# term_when CONDITION COMMAND...: runs the command with the input 3, sends it SIGTERM once CONDITION
# PID succeeds, and expects status 143.
term_when() {
	: >said
	echo 3 >input
	"${@:2}" <input 2>>said 3>&- &
	wait_for 60 "$1" $!
	kill $!
	exits_with 143 wait $!
}

@test "a writer that is suspended during a write does not block readers" {
	evlog init
	evlog append s -t T <<<0
	stop_in pwrite64 evlog append s -q -t T
	pid=$(stopped_pid)
	why="process $pid (evlog) was stopped while it was writing: 'kill -CONT $pid' resumes it"
	[ "$(timeout 60 evlog read s -o data | paste -sd ' ')" = "0 1" ]
	[ "$(timeout 60 evlog version s)" = 1 ]
	[ "$(timeout 60 evlog fold s -e <(echo 'def init: 0; def evolve($e): . + $e.data;'))" = 1 ]
	[ "$(timeout 60 evlog tail s -f --take 1 --after 1 -o data)" = 1 ]
	timeout 60 evlog verify --deep
	timeout 60 evlog backup copy

	run -75 --separate-stderr evlog append s -w 100ms -t T <<<3
	[ "$stderr" = "evlog: wait for other writers: $why" ]
	term_when says_it_waits evlog rm s
	[ "$(<said)" = "evlog: waiting: $why" ]
	# SIGTERM arrives during the first second of the wait, unless the machine is slow.
	term_when has_read_input evlog append s -t T
	[[ $(<said) == "evlog: "@(wait for other writers|waiting)": $why" ]]
	# An alarm that evlog inherits from its caller still fires.
	! command -v perl || run -142 timeout 60 perl -e 'alarm 1; exec @ARGV' \
	    evlog append s -t T <<<3
	goes_on
	run -0 timeout 60 evlog append s -q -t T <<<4
	[ "$(evlog read s -o data | paste -sd ' ')" = "0 1 2 4" ]
}

@test "readers continue while a writer is stopped in the middle of creating a segment" {
	[ -z "${SHOAL_SAN-}" ] || skip "by design: sanitizers do not work under a tracer"
	evlog init --segment-size 16K
	seq 150 | evlog append s -q -t T
	cp -r s before
	# Input from a pipe would change the number of reads, and with it the numbers of all calls.
	seq 300 >input
	"$B/tests/programs/kill_at" calls - evlog append s -q -t T <input
	# Select the system calls between the first write and the last rename, except the renames.
	# At the last rename no index matches the log, so readers have to wait.
	awk '$2 == "pwrite64" { seen = 1 }
	    $2 == "renameat" { if (kept != "") print kept; kept = ""; next }
	    seen { kept = kept (kept == "" ? "" : "\n") $0 }' calls >points
	for ((i = $(rounds 3); i > 0; i--)); do
		at=$(shuf -n 1 points)
		echo "$at"
		rm -rf stopped s
		cp -r before s
		evlog version s
		"$B/tests/programs/kill_at" -t 600 -s 19 stopped "${at%% *}" \
		    evlog append s -q -t T <input 3>&- &
		tracer=$!
		wait_for 60 grep -q killed stopped
		had=$(timeout 60 evlog read s -o data | wc -l)
		[ "$had" -ge 150 ]
		goes_on
		[ "$(evlog read s | wc -l)" -gt "$had" ]
	done
	run -0 evlog verify --deep
	[ -z "$output" ]
}
