# The rows of servers/outages.bats: one for each long-running verb.
#
# A row NAME has these functions:
#
#     start_NAME   starts the verb with `launch`
#     ready_NAME   succeeds when the verb has reached the state in which the fault is to find it
#     during_NAME  acts during the fault (optional)
#     check_NAME   checks the verb after the server has returned
#
# The file `during` is created when the fault has begun, and the file `after` when it has ended.
# Leases last $ttl seconds, and $outlasts_lease is set if the fault lasts longer than that.

# launch NAME COMMAND...: runs the command in the background.  The files NAME.pid, NAME.out,
# NAME.err and NAME.status get its process id, its output and its exit status.
launch() {
	local name=$1
	shift
	{
		set +e
		trap - ERR DEBUG
		"$@" >"$name.out" 2>"$name.err" &
		echo $! >"$name.pid"
		wait $!
		echo $? >"$name.status"
	} >/dev/null 2>&1 3>&- &
	wait_for 60 test -s "$name.pid"
}

stop_launched() {
	local file
	for file in *.pid; do
		[[ ! -s $file || -e ${file%.pid}.status ]] || kill "$(<"$file")" 2>/dev/null || :
	done
	for file in *.pid; do
		[ ! -s "$file" ] || wait_for 20 test -e "${file%.pid}.status" ||
		    kill -KILL "$(<"$file")"
	done
}

# Creates the command `./work NAME FILE`, which adds a line to NAME.runs and waits for the file.
write_work_script() {
	printf '%s\n' '#!/bin/sh' 'echo run >>"$1.runs"' \
	    'until [ -e "$2" ]; do sleep 0.2; done' >work
	chmod +x work
}

# exited NAME STATUS: waits until the launched command has exited, and checks its status.
exited() {
	wait_for 90 test -s "$1.status"
	[ "$(<"$1.status")" -eq "$2" ]
}
is_running() { [ ! -e "$1.status" ]; }
has_run() { [ -s "$1.runs" ]; }
ran_once() { [ "$(wc -l <"$1.runs")" -eq 1 ]; }
# has_words FILE WORDS: succeeds if the file consists of exactly these words.
has_words() { [ "$(xargs <"$1")" = "$2" ]; }

count_reports() { grep -cE 'retrying|trying again|worker waits' "$1.err" || :; }
has_reported_or_exited() { [ "$(count_reports "$1")" -gt 0 ] || ! is_running "$1"; }

# ---- dlock and bulkhead.

# A holder survives a fault that is shorter than its lease.  Otherwise its command is stopped.
check_lease_holder() {
	if [ -n "$outlasts_lease" ]; then exited "$1" 70; else exited "$1" 0; fi
	ran_once "$1"
}

start_holder() {
	launch holder dlock --ttl "$ttl" job ./work holder after
	wait_for 60 has_run holder
}
ready_holder() { :; }
check_holder() { check_lease_holder holder; }

start_waiter() { launch waiter dlock -v job ./work waiter after; }
ready_waiter() { grep -q 'is held by' waiter.err; }
check_waiter() {
	exited waiter 0
	ran_once waiter
}

# The command ends during the fault, and its slot must not run again.
start_once() { launch once dlock --ttl "$ttl" --once=1d bill ./work once during; }
ready_once() { has_run once; }
check_once() {
	exited once 0
	dlock --once=1d bill ./work once during
	ran_once once
}

# The command ends during the fault, and its lock must not stay held for the rest of the hour.
start_release() { launch release dlock --ttl 1h report ./work release during; }
ready_release() { has_run release; }
check_release() {
	exited release 0
	dlock -n report true
}

# The lease is so short that the service loses it, and needs a new login for its next round.
start_restart() { launch restart dlock --ttl 2 --restart service ./work restart after; }
ready_restart() { has_run restart; }
check_restart() { exited restart 0; }

start_watch() { launch watch dlock watch job; }
ready_watch() { grep -q '"taken"' watch.out; }
check_watch() {
	wait_for 90 grep -q '"released"' watch.out
	is_running watch
}

start_bulkhead() {
	launch bulkhead bulkhead -N pool -j 1 --ttl "$ttl" -- ./work bulkhead after
	wait_for 60 has_run bulkhead
}
ready_bulkhead() { :; }
check_bulkhead() { check_lease_holder bulkhead; }

start_bulkhead_waiter() {
	launch bulkhead_waiter bulkhead -N pool -j 1 -- ./work bulkhead_waiter after
}
ready_bulkhead_waiter() { dlock who pool --json | grep -q '"waits"'; }
check_bulkhead_waiter() {
	exited bulkhead_waiter 0
	ran_once bulkhead_waiter
}

# ---- ratelimit.  With --no-reserve, the waiter contacts the server again when its wait ends.

sleep_state() { grep -E '^State|^voluntary_ctxt' "/proc/$1/status"; }

# The waiter has made its first request, and sleeps without a connection.  The state is read twice,
# because the process must not run while its descriptors are listed.
is_asleep_offline() {
	local state files
	state=$(sleep_state "$1")
	files=$(readlink "/proc/$1/fd/"*)
	[[ $files == *signalfd* && $files != *socket:* && $state == *sleeping* ]] &&
	    [ "$(sleep_state "$1")" = "$state" ]
}

# The waiter is suspended until the fault begins, so that it cannot pass the rate limit earlier.
start_ratelimit() {
	ratelimit -N api 1/4s -- true
	launch ratelimit ratelimit -N api --no-reserve 1/4s -- ./work ratelimit during
	wait_for 60 eval 'has_run ratelimit || is_asleep_offline "$(<ratelimit.pid)"'
	kill -STOP "$(<ratelimit.pid)"
}
ready_ratelimit() { :; }
during_ratelimit() { kill -CONT "$(<ratelimit.pid)"; }
check_ratelimit() {
	exited ratelimit 0
	ran_once ratelimit
}

# ---- evlog.  The writer appends an event before, during and after the fault.

start_append() {
	evlog init >/dev/null
	echo .data >data.jq
	mkfifo pipe
	launch producer sh -c 'exec >pipe; echo 1; ./work pipe during; echo 2
	    ./work pipe after; echo 3'
	launch append sh -c 'exec evlog append -q numbers -t T <pipe'
}
ready_append() { [ "$(evlog read numbers -o data 2>/dev/null)" = 1 ]; }
check_append() {
	exited append 0
	has_words <(evlog read numbers -o data) '1 2 3'
}

check_follower() {
	wait_for 90 has_words "$1.out" '1 2 3'
	is_running "$1"
}

start_tail() { launch tail evlog tail -f numbers -o data; }
ready_tail() { has_words tail.out 1; }
check_tail() { check_follower tail; }

# The first batch ends during the fault, and must not be delivered again.
start_consume() {
	launch consume evlog consume batches numbers -f -n 100 -- \
	    sh -c 'jq .data; ./work consume during'
}
ready_consume() { has_run consume; }
check_consume() { check_follower consume; }

# A consumer without -f waits for a cursor that another consumer holds.
start_successor() {
	wait_for 60 ready_append
	launch predecessor evlog consume shared numbers -n 100 -- ./work predecessor after
	wait_for 60 has_run predecessor
	launch successor evlog consume shared numbers -- true
}
ready_successor() { [ -n "$(sql -c 'select name from shoal_evlog.lock_waits')" ]; }
check_successor() { exited successor 0; }

start_stream() {
	launch stream evlog consume stream numbers -f --stream -- sh -c 'while read -r line; do
	    if [ -n "$line" ]; then echo "$line" | jq .data; else echo ok >&3; fi; done'
}
ready_stream() { has_words stream.out 1; }
check_stream() { check_follower stream; }

start_project() { launch project evlog project copy numbers -f -j data.jq --into cmd:cat; }
ready_project() { has_words project.out 1; }
check_project() { check_follower project; }

# ---- sagarun.  The jobs of the waiters get a worker only after the fault.

# The advice that no worker runs shows that the waiter has opened the store and read its job.
is_waiting_for_job() { grep -q 'still waiting' "$1.err"; }
check_job_waiter() {
	sagarun work --drain late -- true
	exited "$1" 0
}

start_wait() {
	sagarun submit -q -i first late >/dev/null 2>&1
	launch wait sagarun wait first
}
ready_wait() { is_waiting_for_job wait; }
check_wait() { check_job_waiter wait; }

start_submit() { launch submit sagarun submit --wait -i second late; }
ready_submit() { is_waiting_for_job submit; }
check_submit() { check_job_waiter submit; }

start_queues() {
	sagarun submit -q counted >/dev/null 2>&1
	launch queues sagarun queues -f --json
}
ready_queues() { grep -q '"counted".*"queued":1' queues.out; }
check_queues() {
	sagarun submit -q counted >/dev/null
	wait_for 90 grep -q '"counted".*"queued":2' queues.out
}

# ---- sagarun's workers and runners.

has_committed() { sagarun wait -q -w 90s "$@"; }
# used_one_attempt ID [STEPS]: succeeds if the job has started exactly STEPS steps (default 1), so
# that no step was repeated.
used_one_attempt() {
	[ "$(sagarun log "$1" --json | grep -c StepStarted)" -eq "${2-1}" ]
}

# The first job ends during the fault, and the second job cannot start until the server returns.
start_work() {
	sagarun submit -q -i ending brief >/dev/null 2>&1
	sagarun submit -q -i queued brief >/dev/null 2>&1
	launch work sagarun work --ttl "$ttl" brief -- sh -c './work "$SAGA_ID" during'
}
ready_work() { has_run ending; }
check_work() {
	local id
	for id in ending queued; do
		has_committed $id
		ran_once $id
		used_one_attempt $id
	done
	is_running work
}

# The job runs throughout the fault.  It is stopped and repeated only if its lease expires.
start_busy() {
	sagarun submit -q -i spanning long >/dev/null 2>&1
	launch busy sagarun work --ttl "$ttl" long -- ./work spanning after
}
ready_busy() { has_run spanning; }
check_busy() {
	has_committed spanning
	[ -n "$outlasts_lease" ] || ran_once spanning
	is_running busy
}

# The first step ends during the fault, and the second step cannot start until the server returns.
start_run() {
	cat >order.json <<-'END'
	{"saga": "order", "steps": [{"id": "pay", "run": ["./work", "pay", "during"]},
	  {"id": "ship", "run": ["./work", "ship", "during"]}]}
	END
	launch run sagarun run order.json -i order
}
ready_run() { has_run pay; }
# The runner waits for one lease of 60 seconds.  Even after that, the first outcome must be kept.
check_run() {
	if [[ -n $outlasts_lease && $ttl -gt 60 ]]; then
		exited run 69
		wait_for 90 sagarun run order.json -i order
	else
		exited run 0
	fi
	ran_once pay
	ran_once ship
	used_one_attempt order 2
}
