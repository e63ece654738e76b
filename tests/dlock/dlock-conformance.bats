# Tests the behavior that dlock(1) documents for every store.  Under its own name, this file uses a
# directory store.  The symbolic links dlock-STORE.bats run it with real servers.

load "$(dirname "$(realpath "$BATS_TEST_FILENAME")")/lib/dlock"

setup() { dlock_setup; }
teardown() { dlock_teardown; }

# --- the lock ---

# bats test_tags=quick
@test "a second caller waits and runs after the first" {
	hold job
	dlock --status-fd 4 job sh -c 'echo second >order' 4>status 3>&- &
	started $!
	wait_for 60 has_line status '"event":"held"'
	[ ! -e order ]
	kill "$holder"
	wait_for 60 test -s order
}

@test "a name is a path only in a directory store" {
	local status=0
	dlock ./file flock -n -E 9 file true || status=$?
	if [ "$store" = file ]; then [ $status = 9 ]; else [ $status = 0 ]; fi
}

@test "release --force returns, and a waiter starts, only after the old command has ended" {
	local status=0 old forcer waiter
	dlock --ttl 60 -k 20 job sh -c 'trap "touch stopping
	    until [ -e proceed ]; do sleep 0.05; done; echo v1 >>live; exit" TERM
	    touch running; sleep 1000 & wait' 3>&- &
	old=$!
	started $old
	wait_for 60 test -e running
	dlock --status-fd 4 job sh -c 'echo v3 >>live' 4>status 3>&- &
	waiter=$!
	started $waiter
	wait_for 60 has_line status '"event":"held"'
	(dlock release --force job --why stuck && cp live seen) 3>&- &
	forcer=$!
	started $forcer
	wait_for 60 test -e stopping
	run -75 dlock -w 0.2 job true
	touch proceed
	wait "$old" || status=$?
	[ "$status" -eq 70 ]
	wait "$forcer"
	wait "$waiter"
	[ "$(head -n 1 seen)" = v1 ]
	[ "$(xargs <live)" = "v1 v3" ]
	dlock -n job true
}

@test "after release --force, a holder with --on-lost warn blocks only until its lease expires" {
	[ "$store" != file ] || return 0
	use_short_ttl
	hold job --ttl "$ttl" --on-lost warn
	timeout 60 dlock release --force job --why stuck
	dlock -n job kill -0 "$(<job.pid)"
	dlock audit job | grep -q stuck
}

@test "the command inherits no connection to the store, also after a wait" {
	local sockets='find /proc/self/fd/ -lname "socket:*" -printf "%f\n"'
	sh -c "$sockets" >bare 3>&-
	hold job
	dlock --status-fd 4 job sh -c "$sockets" >wrapped 4>status 3>&- &
	started $!
	wait_for 60 has_line status '"event":"held"'
	kill "$holder"
	wait $!
	diff bare wrapped
}

# bats test_tags=quick
@test "locks with different names are independent" {
	hold job
	dlock -n other true
	dlock -n job2 true
	dlock -n 'a b/"c" %7B{}' true
}

# bats test_tags=quick
@test "-n does not wait and -w times out; both exit with status 75 or the value of -E" {
	hold job
	run -75 --separate-stderr dlock -n job touch ran
	[ -z "$output$stderr" ]
	run -75 dlock -w 0 job touch ran
	run -75 dlock -w 0.05 job touch ran
	run -75 dlock --wait=50ms job touch ran
	run -0 dlock -n -E 0 job touch ran
	run -255 dlock -n -E 255 job touch ran
	run -64 dlock -n -E 256 job touch ran
	[ ! -e ran ]
}

# bats test_tags=quick
@test "-w gets a lock that becomes free" {
	hold job
	dlock --status-fd 4 -w 1000 job touch ran 4>status 3>&- &
	started $!
	wait_for 60 has_line status '"event":"held"'
	kill "$holder"
	wait_for 60 test -e ran
}

# bats test_tags=quick
@test "-s shares the lock with other -s holders, and -x is exclusive" {
	hold job -s
	dlock -n -s job true
	run -75 dlock -n job true
	run -75 dlock -n -s -x job true
	dlock -n -x -s job true
	kill "$holder"
	dlock job true
	hold job -x
	run -75 dlock -n -s job true
}

@test "many concurrent callers get the lock one at a time, with rising tokens" {
	local n all=()
	n=$(callers 60)
	cat >work <<-'END'
	mkdir busy || echo "not alone" >>wrong
	echo "$DLOCK_TOKEN" >>tokens
	rmdir busy
	END
	for ((i = 0; i < n; i++)); do
		dlock job sh work 3>&- &
		all+=($!)
	done
	wait "${all[@]}"
	[ ! -e wrong ]
	[ "$(wc -l <tokens)" -eq "$n" ]
	has_tokens || return 0
	sort -n -u tokens | cmp - tokens
}

@test "among many shared and exclusive callers, an exclusive holder always runs alone" {
	local i n all=()
	n=$(callers 20)
	cat >share <<-'END'
	mkdir share.$$
	[ ! -e alone ] || echo "beside one alone" >>wrong
	rmdir share.$$
	echo share >>runs
	END
	cat >alone.sh <<-'END'
	mkdir alone || echo "two alone" >>wrong
	! ls -d share.* 2>/dev/null || echo "beside who share" >>wrong
	rmdir alone
	echo alone >>runs
	END
	for ((i = 0; i < n; i++)); do
		dlock -s job sh share 3>&- &
		all+=($!)
		dlock job sh alone.sh 3>&- &
		all+=($!)
	done
	wait "${all[@]}"
	[ ! -e wrong ]
	[ "$(wc -l <runs)" -eq $((2 * n)) ]
}

# bats test_tags=quick
@test "tokens rise across both shared and exclusive holders" {
	local i
	has_tokens || return 0
	for i in 1 2 3; do
		dlock -s job sh -c 'echo $DLOCK_TOKEN'
		dlock job sh -c 'echo $DLOCK_TOKEN'
	done >tokens
	sort -n -u tokens | cmp - tokens
}

@test "long names of up to 255 bytes that differ only at the end are different locks" {
	local name
	name=$(printf 'ü%.0s' {1..126})
	run -75 dlock "$name." env -u DLOCK_HELD sh -c 'dlock -n "$1.ab" touch longer &&
	    dlock -n "$1" touch shorter && dlock -n "$1." touch same' - "$name"
	[ -e longer ] && [ -e shorter ] && [ ! -e same ]
}

@test "a name that looks like a path is used literally, without normalization" {
	local name=/var/lock//a/../b
	[ "$store" != file ] || name=${name#/} # A directory store would lock that file.
	use_short_ttl
	dlock --ttl "$ttl" --status-fd 4 "$name" sh -c 'echo $$ >pid; exec sleep 1000' \
	    3>&- 4>status 2>job.err &
	started $!
	pid_in pid >/dev/null
	dlock -n "${name%/a/../b}b" true
	run -75 dlock -w $((ttl + 1)) "$name" true
	dlock who "$name" | grep -q holds
	dlock "$name" touch came 3>&- &
	started $!
	kill "$(cat pid)"
	wait_for 60 test -e came
	wait_for 60 grep -q ended status # dlock writes this event after it has released the lock.
	[ "$(jq -r .event status | paste -sd ' ')" = "taken ended" ]
	has_places || return 0
	dlock --holders 2 "$name" dlock -n --holders 2 "$name" true
	dlock --once=365d "$name" sh -c 'echo >>runs'
	dlock --once=365d "$name" sh -c 'echo >>runs'
	[ "$(wc -l <runs)" -eq 1 ]
}

# --- the command ---

@test "the command gets the name, TTL, owner and token of its lock in the environment" {
	dlock --ttl 300s job sh -c 'echo "$DLOCK_NAME $DLOCK_TTL_MS $DLOCK_OWNER $DLOCK_TOKEN"
	    dlock who --json "$DLOCK_NAME"' >got
	read -r name ttl_ms owner token <got
	[ "$name $ttl_ms" = "job 300000" ]
	sed 1d got | jq -e --arg owner "$owner" --arg token "$token" \
	    '.owner == $owner and (.token // "") == $token'
}

@test "the exit status is passed on, including 128+N, 126 and 127, and the lock is released" {
	run -7 dlock job sh -c 'exit 7'
	run -137 dlock -n job sh -c 'kill -9 $$'
	run -143 dlock -n job sh -c 'kill $$'
	run -127 --separate-stderr dlock -n job no-such-command
	[ "$stderr" = "dlock: run 'no-such-command': No such file or directory" ]
	touch plain
	run -126 dlock -n job ./plain
	dlock -n job true
}

@test "the command inherits stdin, stdout and stderr" {
	[ "$(echo hello | dlock job cat)" = hello ]
	run --separate-stderr dlock job sh -c 'echo out; echo err >&2'
	[ "$output" = out ]
	[ "$stderr" = err ]
}

@test "who shows the command's arguments only with --show-command or in a directory store" {
	# shellcheck disable=SC2016 # The inner shell expands this.
	tell='dlock who job --json | jq -r .command; : hunter2'
	told=$(dlock job sh -c "$tell")
	[ "$told" = sh ] || [[ $store == "file" && $told == *hunter2 ]]
	told=$(dlock --show-command job sh -c "$tell")
	[[ $told == "sh -c "*hunter2 ]]
}

@test "signals are passed on, and the exit status is the command's" {
	dlock job sh -c 'trap "echo usr1 >>got" USR1; trap "echo term >>got; exit 5" TERM
	    echo $$ >pid; while :; do sleep 0.01; done' 3>&- &
	local dlock=$! status=0
	started $dlock
	wait_for 60 test -s pid
	kill -USR1 $dlock
	wait_for 60 has_line got usr1
	kill $dlock
	wait $dlock || status=$?
	[ "$status" -eq 5 ]
	[ "$(paste -sd ' ' got)" = "usr1 term" ]
}

@test "a process that the command leaves running keeps the lock, except with -o" {
	dlock job sh -c 'sleep 1000 >/dev/null 2>&1 3>&- &
	    echo $! >left; echo $$ >pid' 3>&- &
	started $!
	wait_for 60 test -s pid
	wait_for 60 ended pid
	run -75 dlock -n job true
	kill "$(cat left)"
	dlock job true
	dlock -o job sh -c 'sleep 1000 >/dev/null 2>&1 3>&- & echo $! >left'
	dlock -n job true
	kill "$(cat left)"
}

@test "a nested call inherits the store, unless a store is configured" {
	local outer=$DLOCK_STORE
	unset DLOCK_STORE
	use_state_dir_for_locks
	dlock --store "$outer" job dlock inner dlock --store "$outer" assert inner
	run -75 flock file dlock --store "$outer" job dlock -n ./file true
	echo "DLOCK_STORE=$PWD/fleet" >settings
	for variable in "DLOCK_STORE=$PWD/fleet" "SHOAL_ENV=$PWD/settings"; do
		env "$variable" dlock --store "$outer" job \
		    sh -c 'dlock assert && dlock inner dlock --store fleet assert inner'
	done
}

@test "a command can take its own lock again without waiting" {
	local show='echo $DLOCK_NAME $DLOCK_TOKEN'
	dlock job sh -c "$show; dlock job sh -c '$show'" >got
	[ "$(uniq got | wc -l)" -eq 1 ]
	dlock a sh -c "$show; dlock b dlock -n a sh -c '$show'" >got
	[ "$(uniq got | wc -l)" -eq 1 ]
	dlock job dlock --status-fd 4 job true 4>status
	[ "$(jq -r .event status)" = $'inside\nended' ]
	run -7 dlock job dlock job sh -c 'exit 7'
	dlock job dlock -n -s job true
	run -75 --separate-stderr dlock -s job dlock job true
	[[ $stderr == *"would deadlock"* ]]
}

# --- who and assert ---

@test "who shows the holder, and exits with status 1 if the lock is free" {
	run -1 --separate-stderr dlock who job
	[ -z "$output$stderr" ]
	hold job
	[[ $(dlock who job) == *" $(hostname) "*" $holder "*" 20"*"Z "*" sh"* ]]
	dlock who job --json | jq -e --slurpfile s job.status --argjson pid "$holder" \
	    '.token == $s[0].token and .owner == $s[0].owner and .name == "job" and .pid == $pid'
	kill "$holder"
	wait_for 60 exits_with 1 dlock who job
}

@test "assert exits with status 0 inside the lock, and 1 if the caller does not hold it" {
	run -1 dlock assert job
	dlock job dlock assert
	dlock job dlock assert job
	run -1 dlock job dlock assert other
	dlock a dlock b sh -c 'dlock assert && dlock assert a && dlock assert b'
	run -1 env DLOCK_NAME=job DLOCK_HELD=0123456789abcdef0123456789abcdef dlock assert
	dlock -s job dlock -s job sh -c 'dlock assert'
	hold job -s
	dlock -s job dlock assert
}

# --- dlock is killed ---

@test "kill -9 of dlock stops the command before the next caller gets the lock" {
	use_short_ttl
	hold job --ttl "$ttl"
	kill -9 "$holder"
	dlock job true
	ended job.pid
}

@test "kill -9 of dlock also stops descendants in other process groups or sessions" {
	use_short_ttl
	dlock --ttl "$ttl" job sh -c 'setsid sh -c "echo \$\$ >pid1; exec sleep 1000" &
	    timeout 1000 sh -c "echo \$\$ >pid2; exec sleep 1000" &
	    (setsid sh -c "echo \$\$ >pid3; exec sleep 1000" &) ; wait' 3>&- 2>job.err &
	local dlock=$! pid
	for pid in 1 2 3; do pid_in pid$pid >/dev/null; done
	kill -9 $dlock
	dlock job true
	for pid in 1 2 3; do ended pid$pid; done
}

@test "kill -9 of an outer dlock also stops an inner dlock and its command" {
	use_short_ttl
	dlock --ttl "$ttl" outer dlock --ttl "$ttl" inner sh -c 'echo $$ >pid; exec sleep 1000' \
	    3>&- 2>job.err &
	pid_in pid >/dev/null
	kill -9 $!
	dlock outer true
	ended pid
	dlock inner true
}

# --- leases ---

@test "a lock is renewed as long as the command runs" {
	needs_server
	use_short_ttl
	hold job --ttl "$ttl"
	run -75 dlock -n job true
	run -75 dlock -w $((2 * ttl)) job true
	kill "$holder"
}

@test "a lost lock stops the command, and dlock exits with status 70" {
	local status=0
	needs_server
	use_short_ttl
	hold job --ttl "$ttl"
	lose job
	wait "$holder" || status=$?
	[ "$status" -eq 70 ]
	ended job.pid
	[[ $(cat job.err) == "dlock: lost 'job' while the command ran: "* ]]
	[ "$(jq -r .event job.status | paste -sd ' ')" = "taken lost ended" ]
	jq -s -e '.[2] == {event: "ended", outcome: "lost", status: 70}' job.status
}

@test "a lock that is lost just before the command exits is still reported" {
	needs_server
	export -f lose redis redis_at consul_call etcd_call etcd_queue sql s3_curl
	export store DLOCK_STORE
	run -70 --separate-stderr dlock job bash -c 'lose job'
	[[ $stderr == *"lost 'job' while the command ran"* ]]
}

# The delay depends on the machine, so it is only printed.  t_lock_lease.c checks the timing rules.
@test "if the store stops replying, the command is stopped before the lock changes owner" {
	local status=0 last lost
	needs_server
	use_short_ttl
	dlock --ttl "$ttl" -k 0.5 job sh -c 'trap "" TERM; echo $$ >job.pid
	    while :; do date +%s%N >now; mv now last; done' 2>job.err 3>&- &
	local dlock=$!
	started $dlock
	wait_for 60 test -s last
	expect_expiry
	kill -STOP "$server"
	lost=$(date +%s%N)
	wait $dlock || status=$?
	[ "$status" -eq 70 ]
	last=$(cat last)
	echo "# of ${ttl}000 ms, the command ran $(((last - lost) / 1000000)) without the store" >&3
	ended job.pid
	kill -CONT "$server"
	dlock job true
}

@test "if dlock is suspended, its watchdog stops the command before the lease expires" {
	local status=0
	needs_server
	use_short_ttl
	hold job --ttl "$ttl"
	kill -STOP "$holder"
	expect_expiry
	dlock job true
	ended job.pid
	kill -CONT "$holder"
	wait "$holder" || status=$?
	[ "$status" -eq 70 ]
}

@test "an unreachable store gives status 69, and nothing runs" {
	needs_server
	kill -9 "$server"
	wait_for 60 gone "$server"
	run -69 --separate-stderr dlock -n job touch ran
	[[ $stderr == "dlock: "* && ! -e ran ]]
	run -69 --separate-stderr dlock --status-fd 4 -w 0.2 -E 0 job touch ran 4>status
	[ ! -e ran ]
	[ "$(grep -c 'trying again' <<<"$stderr")" -eq 1 ]
	[ "$(jq -r .event status | paste -sd ' ')" = "waiting ended" ]
}

# --- holders ---

@test "--holders N admits N holders at once, and the next caller when a holder exits" {
	has_places || return 0
	hold job --holders 2
	local first=$holder
	dlock --holders 2 -n job true
	hold job --holders 2
	run -75 dlock --holders 2 -n job true
	run -75 dlock --holders 2 -w 0.1 job true
	dlock --holders 2 job touch ran 3>&- &
	started $!
	wait_for 60 eval 'dlock who job --json | jq -s -e "length == 2 or length == 3"'
	[ ! -e ran ]
	kill "$first"
	wait_for 60 test -e ran
	dlock --holders 2 job dlock assert
}

@test "an exclusive caller and callers with --holders wait for each other" {
	has_places || return 0
	hold job --holders 2
	run -75 dlock -n job true
	dlock job touch ran 3>&- &
	started $!
	kill "$holder"
	wait_for 60 test -e ran
	hold job
	run -75 dlock -n --holders 2 job true
}

@test "with --holders 3, at most three of many callers run at once" {
	local i n all=()
	has_places || return 0
	n=$(callers 30)
	for ((i = 0; i < n; i++)); do
		dlock --holders 3 job sh -c 'mkdir at.$$; ls -d at.* | wc -l >>seen; sleep 0.02
		    rmdir at.$$' 3>&- &
		all+=($!)
	done
	wait "${all[@]}"
	[ "$(wc -l <seen)" -eq "$n" ]
	[ "$(sort -n seen | tail -n 1)" -le 3 ]
}

@test "--fair: waiters get the lock in arrival order, and later callers cannot overtake" {
	local i
	has_order || return 0
	hold job --fair
	for i in 1 2 3 4 5 6; do
		dlock --fair --status-fd 4 job sh -c "echo $i >>order" 3>&- 4>status.$i &
		started $!
		wait_for 60 has_line status.$i '"event":"held"'
		wait_for 60 waits $i
	done
	kill "$holder"
	while [ "$(wc -l <order 2>/dev/null || echo 0)" -lt 6 ]; do
		dlock --fair -n job sh -c 'echo 7 >>order' 2>/dev/null || [ $? -eq 75 ]
	done
	[ "$(head -n 6 order | paste -sd '')" = 123456 ]
}

@test "--fair: a killed waiter does not block the queue" {
	has_order || return 0
	hold job --fair
	dlock --fair --ttl 300 job true 3>&- 2>/dev/null &
	started $!
	wait_for 60 waits 1
	kill -9 $!
	dlock --fair job sh -c 'echo 2 >>order' 3>&- &
	started $!
	kill "$holder"
	wait_for 60 has_line order 2
}

# --- several locks ---

@test "several locks are taken together in byte order, each with its own token" {
	dlock b true
	dlock --status-fd 4 c,a,b,a sh -c 'echo "$DLOCK_NAME $DLOCK_TOKEN"
	    dlock assert' 4>status >got
	[ "$(cut -d ' ' -f 1 got)" = a,b,c ]
	[ "$(jq -r 'select(.event == "taken").name' status | paste -sd ,)" = a,b,c ]
	jq -r 'select(.event == "taken") | .token // ""' status | paste -sd , >tokens
	! has_tokens || cut -d ' ' -f 2 got | cmp - tokens
	dlock -n a,b,c true
	run -7 dlock a dlock b,c dlock -n a,b,c sh -c 'dlock assert && exit 7'
	run -1 dlock a,b dlock assert b,c
}

@test "if one of several locks is busy, the other locks are released" {
	hold b
	run -75 dlock -n a,b,c touch ran
	dlock -n a,c true
	[ ! -e ran ]
	kill "$holder"
	wait_for 60 dlock -n a,b,c true
}

@test "callers that list the same locks in different orders do not deadlock" {
	local i n all=()
	n=$(callers 10)
	for ((i = 0; i < n; i++)); do
		dlock a,b sh -c 'echo >>runs' 3>&- &
		all+=($!)
		dlock b,a sh -c 'echo >>runs' 3>&- &
		all+=($!)
	done
	wait "${all[@]}"
	[ "$(wc -l <runs)" -eq $((2 * n)) ]
}

@test "locks already taken are renewed while dlock waits for the next lock" {
	needs_server
	hold b
	use_short_ttl
	dlock --ttl "$ttl" --status-fd 4 a,b touch ran 4>status 3>&- &
	started $!
	wait_for 60 has_line status '"name":"a"'
	run dlock -w $((ttl + 1)) a true
	# A waiter that loses a lock takes it again without a message, so an unexpected status may
	# mean that the lease has expired on a busy machine.
	[ "$status" -eq 75 ] || suspect_expiry
	[ "$status" -eq 75 ]
	kill "$holder"
	wait_for 60 test -e ran
}

# --- hold times ---

@test "--max-hold stops the command and its descendants, and exits with status 124" {
	scenario() {
		run -124 dlock --status-fd 4 --max-hold "$limit" job sh -c '
		    setsid sleep 1000 >/dev/null 3>&- & echo $! >pid; exec sleep 1000' 4>status
	}
	with_enough_time 200 scenario test -s pid
	jq -s -e '.[-1] == {event: "ended", outcome: "late", status: 124}' status
	ended pid
	dlock -n job true
	run -7 dlock --max-hold 1000 job sh -c 'exit 7'
}

@test "--min-hold keeps the lock after the command exits, until a signal releases it" {
	local status=0
	dlock --min-hold 1000 job sh -c 'echo $$ >pid; exit 7' 3>&- &
	local dlock=$!
	started $dlock
	pid_in pid >/dev/null
	wait_for 60 ended pid
	run -75 dlock -n job true
	run -75 dlock -w 0.5 job true
	kill $dlock
	wait $dlock || status=$?
	[ "$status" -eq 7 ]
	dlock -n job true
}

@test "--takeover-delay delays the takeover of a lock that was not released" {
	needs_server
	use_short_ttl
	hold job --ttl "$ttl" --takeover-delay 1000
	kill -9 "$holder"
	wait_for 60 ended job.pid
	run -75 dlock -w $((ttl + 1)) job true
	dlock --takeover-delay 1000 other true
	dlock -n other true
}

# --- once ---

@test "--once runs a job once per time slot, and later callers in that slot exit with its status" {
	local job=(sh -c 'echo "$n" >>runs; echo "$DLOCK_SLOT" >slot; [ "$n" != 1 ] || exit 7')
	needs_faketime
	n=1 run -7 at 1797000000 dlock --once job "${job[@]}"
	n=2 exits_with 7 at 1797000059 dlock --once --status-fd 4 job "${job[@]}" 4>status
	jq -s -e '. == [{event: "ended", outcome: "done", status: 7}]' status
	n=3 at 1797000100 dlock --once job "${job[@]}"
	[ "$(<slot)" = 1797000060 ]
	n=4 at 1796999999 dlock --once job "${job[@]}"
	n=5 run -7 at 1797000030 dlock --once job "${job[@]}"
	n=6 at 1797000030 dlock --once=1h other "${job[@]}"
	n=7 at 1797001199 dlock --once=1h other "${job[@]}"
	n=8 at 1797001200 dlock --once=1h other "${job[@]}"
	[ "$(paste -sd '' runs)" = 13468 ]
}

# bats test_tags=quick
@test "jobs shows where --once jobs ran, and -v says why a run was skipped" {
	has_notes || return 0
	run -0 dlock jobs
	[ -z "$output" ]
	run -3 dlock --once=365d job sh -c 'exit 3'
	dlock --once=365d 'a "b"' true
	run -0 --separate-stderr dlock -v --once=365d 'a "b"' true
	[[ $stderr == "dlock: 'a "*" was run already on $(hostname) at 20"*" with status 0" ]]
	[[ $(dlock jobs) == NAME*'a "b"  '*job*3 ]]
	dlock jobs --json | jq -s -e --arg host "$(hostname)" 'map(.name) == ["a \"b\"", "job"] and
	    .[1].status == 3 and .[1].host == $host and .[1].began <= .[1].ended'
	run -1 dlock jobs --name other
	[ "$(dlock jobs sh -c 'echo $DLOCK_NAME')" = jobs ]
}

@test "a waiter runs the --once job if the lock holder dies before finishing it" {
	has_notes || return 0
	use_short_ttl
	hold job --ttl "$ttl" --once=365d
	dlock --once=365d --status-fd 4 job touch ran 4>status 3>&- &
	local second=$!
	started $second
	wait_for 60 has_line status '"event":"held"'
	kill -9 "$holder"
	wait $second
	[ -e ran ]
	rm ran
	dlock --once=365d job touch ran
	[ ! -e ran ]
	run -143 dlock --once=365d killed sh -c 'kill $$'
	dlock --once=365d killed touch ran
	[ -e ran ]
}

# --- --on-lost ---

@test "--on-lost=warn lets the command continue, but the exit status is still 70" {
	local status=0
	needs_server
	use_short_ttl
	hold job --ttl "$ttl" --on-lost=warn
	lose job
	wait_for 60 has_line job.status '"event":"lost"'
	[[ $(cat job.err) == "dlock: lost 'job' while the command ran: "* ]]
	dlock job true
	kill -0 "$(cat job.pid)"
	kill "$(cat job.pid)"
	wait "$holder" || status=$?
	[ "$status" -eq 70 ]
}

@test "--on-lost=exec:STRING also runs a handler, which outlives the command" {
	local status=0
	needs_server
	use_short_ttl
	hold job --ttl "$ttl" --on-lost='exec:while kill -0 $(cat job.pid); do sleep 0.01; done
	    echo "$DLOCK_LOST" >why'
	lose job
	wait "$holder" || status=$?
	[ "$status" -eq 70 ]
	[[ $(cat why) == "lost 'job' while the command ran: "* ]]
}

# --- leaders ---

@test "--restart: one candidate runs the command, and another takes over when it dies" {
	local pid
	use_short_ttl
	for i in 1 2; do
		dlock --restart --ttl "$ttl" job sh -c "echo \$\$ >>leaders; exec sleep 1000" \
		    3>&- 2>>job.err &
		started $!
	done
	for i in 1 2; do
		wait_for 60 eval '[ "$(wc -l <leaders)" -eq $i ]'
		run -75 dlock -n job true
		pid=$(dlock who job --json | jq 'select(.state == "holds").pid')
		kill -9 "$pid"
	done
	dlock job true
}

@test "--restart: the command runs again after a failure, but not after a success" {
	dlock --restart --status-fd 4 job sh -c 'echo >>runs; [ "$(wc -l <runs)" -eq 2 ]' \
	    4>status 2>err
	grep -x "dlock: 'sh' ended with status 1; restarting in [0-9.]* s" err
	[ "$(jq -r .event status | paste -sd ' ')" = "taken again taken ended" ]
	run -127 dlock --restart job no-such-command
	hold job
	run -75 dlock -n --restart job true
}

@test "--restart: a lock that is lost is taken again" {
	local status=0
	needs_server
	use_short_ttl
	hold job --ttl "$ttl" --restart
	rm job.pid
	lose job
	pid_in job.pid >/dev/null
	[ "$(jq -r .event job.status | paste -sd ' ')" = "taken lost again taken" ]
	kill "$holder"
	wait "$holder" || status=$?
	[ "$status" -eq 143 ]
}

@test "--restart: TERM stops dlock without a restart" {
	local status=0
	hold job --restart
	kill "$holder"
	wait "$holder" || status=$?
	[ "$status" -eq 143 ]
}

@test "--restart: the processes that a failed command has left are stopped before the restart" {
	cat >service <<-'END'
	[ ! -e worker ] || { ! grep -qs '^State:.[^ZX]' "/proc/$(cat worker)/status"; exit; }
	trap '' TERM
	setsid sleep 100 >/dev/null 2>&1 3>&- &
	echo $! >worker
	eval "$1"
	END
	timeout -s KILL 60 dlock --restart -k 50ms job sh service 'exit 1'
	rm worker
	timeout -s KILL 60 dlock --restart -k 50ms -o job sh service 'kill -9 $$'
}
