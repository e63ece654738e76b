# The verbs run, why and forget of dcache(1).  This file runs once for each kind of store: under its
# own name with a directory, and through the links dcache-run-KIND.bats with two servers or a
# bucket.

here=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$here/../lib/faults"
load "$here/../lib/s3"
load "$here/lib/dcache"
load "$here/lib/nodes"

setup() { dcache_setup_store dcache-run; }
teardown() {
	dcache_teardown
	end_nodes
}

# bats test_tags=quick
@test "a second run takes stdout, stderr and the status from the cache" {
	local i
	for i in 1 2; do
		run --separate-stderr -0 dcache run 1h -- sh -c 'sh count; echo err >&2'
		[ "$output" = 1 ]
		[ "$stderr" = err ]
	done
	for i in 1 2; do
		run --separate-stderr -1 dcache run 1h --ok 0,1 -- sh -c 'sh count; exit 1'
		[ "$output" = 2 ]
	done
	runs 2
}

@test "binary, large and empty output is cached intact" {
	local i
	for i in 1 2; do
		dcache run 1h -- cat "$B/bin/dcache" | cmp - "$B/bin/dcache"
		dcache run 1h -- seq 1000000 | cmp - <(seq 1000000)
		dcache run 1h -- sh -c 'sh count >/dev/null' >none
		[ ! -s none ]
	done
	runs 1
}

@test "output over 64 MiB is passed on but not cached" {
	local i
	for i in 1 2; do
		dcache run 1h -- sh -c 'sh count; head -c 70000000 /dev/zero' 2>err | wc -c >size
		[ "$(<size)" -eq 70000002 ]
		[ "$(<err)" = \
		    "dcache: the result is not cached: the command has written more than 64 MiB" ]
	done
	runs 2
}

# bats test_tags=quick
@test "the cache key covers arguments, directory, --env, --file and --stdin, or is set by --key" {
	dcache run 1h -- sh "$PWD/count"
	dcache run 1h -- sh "$PWD/count" ''
	runs 2
	mkdir other
	(cd other && dcache run 1h -- sh "$PWD/../count" && dcache run 1h -- sh "$PWD/../count")
	runs 2
	[ "$(wc -l <other/ran)" -eq 1 ]
	a=1 dcache run 1h --env a -- sh count
	a=2 dcache run 1h --env a -- sh count
	a='' dcache run 1h --env a -- sh count
	dcache run 1h --env a -- sh count
	a=2 dcache run 1h --env a -- sh count
	runs 6
	echo 1 >file
	dcache run 1h --file file -- sh count
	cp file copy
	touch -d 2000-01-01 copy
	dcache run 1h --file copy -- sh count
	runs 7
	echo 2 >file
	dcache run 1h --file file -- sh count
	runs 8
	seq 100000 | dcache run 1h --stdin -- sh -c 'sh count; cat' | tail -n +2 |
	    cmp - <(seq 100000)
	seq 100000 | dcache run 1h --stdin -- sh -c 'sh count; cat' | tail -n +2 |
	    cmp - <(seq 100000)
	seq 100001 | dcache run 1h --stdin -- sh -c 'sh count; cat' >/dev/null
	runs 10
	dcache run 1h --key k -- sh count
	(cd other && dcache run 1h --key k -- false)
	runs 11
	run -66 dcache run 1h --file nosuch -- sh count
	runs 11
}

@test "dcache does not consume the input of an enclosing read loop" {
	seq 3 | while read -r line; do
		dcache run 1h -- true
		echo "$line"
	done | cmp - <(seq 3)
	[ "$(echo hello | dcache run 1h -- cat)" = hello ]
}

# bats test_tags=quick
@test "if the command fails, dcache returns the expired result only with --stale" {
	echo 1.1 >rate
	dcache run 0 --key rate -- cat rate
	rm rate
	run --separate-stderr -0 dcache run 0 --stale 1h --key rate -- \
	    sh -c 'echo no; echo why >&2; exit 7'
	[ "$output" = 1.1 ]
	local prefix='dcache: using a stale result, '
	[[ $stderr =~ ^"$prefix"[0-9]+" s old: 'sh' has failed with exit status 7: why"$ ]]
	run --separate-stderr -0 dcache run 0 --stale 1h --key rate -- nosuch
	[ "$output" = 1.1 ]
	[[ $stderr == *" old: run 'nosuch': No such file or directory" ]]
	run --separate-stderr -7 dcache run 0 --key rate -- sh -c 'echo no; exit 7'
	[ "$output" = no ]
	# The failures have not changed the cached result.
	run --separate-stderr -0 dcache run 1h --key rate -- false
	[ "$output" = 1.1 ]
	[ -z "$stderr" ]
	dcache forget --key rate
	run -7 dcache run 0 --stale 1h --key rate -- sh -c 'exit 7'
}

# bats test_tags=quick
@test "a command that cannot run gives status 127 or 126, and death by signal is passed on" {
	run -127 dcache run 1h --status-fd 3 -- nosuch 3>status
	[ "$output" = "dcache: run 'nosuch': No such file or directory" ]
	[ "$(tail -n 1 status)" = '{"event":"ended","outcome":"failed","status":127}' ]
	: >file
	run -126 dcache run 1h -- ./file
	run -127 dcache run 1h -- sh -c 'exit 127'
	run -137 dcache run 1h -- sh -c 'kill -9 $$'
	run -1 dcache why -- sh -c 'kill -9 $$'
}

@test "output is streamed unless a stale result may have to replace it" {
	mkfifo back
	dcache run 0 --key k -- sh -c 'echo hello; read -r x <back; echo "$x"' |
	    { read -r x; echo "$x, too" >back; cat; } >got
	[ "$(<got)" = "hello, too" ]
	run -0 dcache run 0 --stale 1h --key k -- sh -c 'echo half; exit 1'
	[ "${lines[0]}" = hello ]
	[ "${lines[1]}" = "hello, too" ]
}

@test "output that was already passed on is not followed by a stale result" {
	dcache run 0 --key k -- echo old
	run -9 bash -c 'dcache run 0 --stale 1h --key k -- \
	    sh -c "head -c 70000000 /dev/zero; exit 9" | wc -c
	    exit "${PIPESTATUS[0]}"'
	[ "$output" = 70000000 ]
}

@test "dcache exits on SIGPIPE like any filter, and still caches the result" {
	set +o pipefail
	dcache run 1h -- sh -c 'sh count; seq 300000' | head -n 1 >first
	[ "${PIPESTATUS[0]}" -eq 141 ]
	dcache run 1h -- sh -c 'sh count; seq 300000' | tail -n 1 >last
	[ "$(cat first last)" = $'1\n300000' ]
	dcache run 1h -- yes | head -n 1 >first
	[ "${PIPESTATUS[0]}" -eq 141 ]
	run -74 bash -c 'dcache run 1h -- echo 1 >/dev/full'
	run -74 bash -c 'dcache run 1h -- echo 1 >/dev/full'
}

@test "a command that requests its own cache key does not deadlock" {
	[ "$(dcache run 1h --key k -- dcache run 1h --key k -- sh count)" = 1 ]
	[ "$(dcache run 1h --key k -- false)" = 1 ]
}

@test "a result is not cached while a background process can still write to the output" {
	mkfifo never
	dcache run 1h -- bash -c 'echo 1; cat never &' >out 2>err 3>&-
	[ "$(<out)" = 1 ]
	grep -q 'not cached: a process that the command has started can still write to its' err
	run -1 dcache why -- bash -c 'echo 1; cat never &'
	echo 2 >never
	wait_for 60 grep -q 2 out
}

@test "a daemon that keeps only stderr does not prevent caching" {
	mkfifo never
	dcache run 1h --key k -- bash -c 'cat never >&2 & echo 1' >out 2>err 3>&-
	[ "$(dcache run 1h --key k -- false)" = 1 ]
	echo late >never
	wait_for 60 grep -qx late err
}

@test "if the caller that runs the command is killed, 99 waiting callers share one new run" {
	local i pids=() leader
	skip_in_bucket leases
	# On a busy machine, 200 TLS handshakes can take longer than the usual timeout.  The late
	# callers would then share a second run without the cache.
	DCACHE_STORE=${DCACHE_STORE/timeout=5/timeout=60}
	mkfifo go
	cat >slow <<-'END'
	echo $PPID >>ran
	read -r _ <go
	echo answer
	END
	for ((i = 0; i < 100; i++)); do
		dcache run 1h --status-fd 3 -- bash slow 3>"status$i" >"got$i" 4>&- &
		started $!
		pids+=($!)
	done
	wait_for 60 eval '[ "$(grep -l event.:.wait status* | wc -l)" -eq 99 ]'
	leader=$(<ran)
	kill -9 "$leader"
	wait_for 60 runs 2
	echo >go
	for i in "${!pids[@]}"; do
		if [ "${pids[i]}" = "$leader" ]; then
			exits_with 137 wait "${pids[i]}"
		else
			wait "${pids[i]}"
			[ "$(<"got$i")" = answer ]
		fi
	done
	runs 2
}

@test "a failure is shared with the waiting callers, but not with later callers" {
	skip_in_bucket leases
	mkfifo go
	echo 'echo run >>ran; read -r _ <go; echo broken; exit 9' >slow
	dcache run 1h -- sh slow >first 3>&- &
	first=$!
	wait_for 60 runs 1
	dcache run 1h --status-fd 4 -- sh slow 4>status >second 3>&- &
	second=$!
	wait_for 60 has_event status wait
	echo >go
	exits_with 9 wait "$first"
	exits_with 9 wait "$second"
	[ "$(cat first second)" = $'broken\nbroken' ]
	runs 1
	dcache run 1h -- sh slow >third 3>&- &
	third=$!
	wait_for 60 runs 2
	echo >go
	exits_with 9 wait "$third"
}

@test "--early: the caller does not wait, and the result is renewed in the background" {
	dcache run 0 --early -- sh count >got
	dcache run 0 --early -- sh count >>got
	wait_for 60 runs 2
	wait_for 60 eval '[ "$(dcache run 1h -- sh count)" = 2 ]'
	[ "$(<got)" = $'1\n1' ]
	# The background renewal does not keep the caller's pipes open, and reads the input that
	# --stdin saved.
	mkfifo never
	echo 'cat; [ ! -e block ] || cat never' >copy
	echo in | dcache run 0 --early --stdin -- sh copy >got
	touch block
	[ "$(echo in | dcache run 0 --early --stdin -- sh copy)" = in ]
	echo more >never
	wait_for 60 eval '[ "$(echo in | dcache run 1h --stdin -- sh copy | wc -l)" -eq 2 ]'
}

@test "--early: callers are warned after a failed refresh, until a refresh succeeds" {
	prints() { dcache run 0 --early -- ./get.sh 2>&1 | paste -sd ' ' | grep -x "$1"; }
	printf '#!/bin/sh\ncat f\n' >get.sh
	chmod +x get.sh
	echo old >f
	prints old
	rm f
	wait_for 60 prints 'old dcache: using a stale result.*exit status 1: cat: .*'
	echo new >f
	wait_for 60 prints new
}

@test "forget invalidates results by tag or command, including a result still being computed" {
	skip_in_bucket tags
	dcache run 1h --tag a --tag b -- sh count
	dcache run 1h -- sh count
	runs 1
	dcache forget --tag c
	dcache run 1h -- sh count
	runs 1
	dcache forget --tag c --tag b
	dcache run 1h --tag a --tag b -- sh count
	runs 2
	dcache forget -- sh count
	run -1 dcache forget -- sh count
	dcache run 1h -- sh count
	runs 3
	mkfifo go
	for void in '--tag t' '-- sh slow'; do
		echo 'echo run >>slows; read -r _ <go' >slow
		: >slows
		dcache run 1h --tag t -- sh slow 3>&- &
		wait_for 60 test -s slows
		# shellcheck disable=SC2086 # two words
		dcache forget $void || [ "$void" = '-- sh slow' ]
		echo >go
		wait $!
		run -1 dcache why -- sh slow
	done
}

@test "a result is a miss if it lacks the caller's --tag or has a status outside its --ok" {
	skip_in_bucket tags
	dcache run 1h -- sh count
	[ "$(dcache run 1h --tag t -- sh count)" = 2 ]
	[ "$(dcache run 1h -- sh count)" = 2 ]
	dcache forget --tag t
	[ "$(dcache run 1h --tag t -- sh count)" = 3 ]
	run -1 dcache run 1h --ok 0,1 --key k -- sh -c 'sh count; exit 1'
	run -0 dcache run 1h --key k -- sh count
	[ "$output" = 5 ]
}

@test "if a result cannot be cached, all its waiters run the command concurrently" {
	local i pids=()
	skip_in_bucket leases
	cat >slow <<-'END'
	echo run >>ran
	if [ -e go ]; then
		until [ "$(wc -l <ran)" -eq 3 ]; do read -rt 0.01 <>tick || :; done
	else
		mkfifo go
		read -r _ <go
		cat never &
	fi
	END
	mkfifo never tick
	for i in 1 2 3; do
		dcache run 1h --status-fd 4 -- bash slow 4>"status$i" >/dev/null 2>&1 3>&- &
		pids+=($!)
	done
	wait_for 60 eval '[ "$(grep -l event.:.wait status* | wc -l)" -eq 2 ]'
	wait_for 60 test -p go
	echo >go
	wait_for 60 runs 3
	wait "${pids[@]}"
	: >never
}

@test "why: shows the parts of the cache key, and which part has changed" {
	run -1 dcache why -- sh count
	[ "${lines[0]}" = "no result" ]
	a=1 dcache run 1h --env a -- sh count
	a=1 run -0 dcache why --env a -- sh count
	[[ ${lines[0]} =~ ^"fresh, "[0-9]+" s old, expires in "[0-9]+" min"$ ]]
	[[ $output != *different* ]]
	a=2 run -1 dcache why --env a -- sh count
	[ "$(grep -c 'was different' <<<"$output")" -eq 1 ]
	[[ $output == *"variable a "*"(set)"*"was different" ]]
	run -1 dcache why -- sh count
	[[ $output == *"variable a "*"was removed" ]]
	a=1 dcache why --env a --env a -- sh count
	a=2 dcache why --env a --json -- sh count >json || :
	jq -e '.answer == "none" and (.parts[] | select(.name == "variable a") | .differs)' json
}

@test "DEADLINE: no command starts after it, and no caller waits past it" {
	local past=$((($(date +%s) - 1) * 1000))
	DEADLINE=$past run -124 dcache run 1h -- sh count
	[[ $output == "dcache: 'sh' was not started: the deadline has passed; "*DEADLINE* ]]
	dcache run 1h -- sh count
	[ "$(DEADLINE=$past dcache run 1h -- sh count)" = 1 ]
	DEADLINE=$past run -0 --separate-stderr dcache run 0 --stale 1h -- sh count
	[ "$output" = 1 ]
	[[ $stderr == \
	    "dcache: using a stale result, "*": 'sh' was not started: the deadline"*DEADLINE* ]]
	runs 1
	# A bucket has no leases, so callers never wait.
	[[ $kind != @(s3|chordd) ]] || return 0
	mkfifo go
	dcache run 1h --key k -- sh -c 'echo run >>ran; read -r _ <go' 3>&- &
	leader=$!
	wait_for 60 runs 2
	DEADLINE=$(($(date +%s%3N) + 300)) run -124 dcache run 1h --key k -- sh count
	echo >go
	wait "$leader"
	runs 2
}

@test "signals stop the command, and its partial output is not cached" {
	cat >work <<-'END'
	trap 'echo stopped; exit 0' TERM
	echo $$ >pid.new; mv pid.new pid
	while :; do read -rt 0.01 <>never || :; done
	END
	mkfifo never
	dcache run 1h -- bash work >got 3>&- &
	pid=$!
	wait_for 60 test -e pid
	kill "$pid"
	exits_with 0 wait "$pid"
	[ "$(<got)" = stopped ]
	run -1 dcache why -- bash work
	rm pid
	dcache run 1h -- bash work 3>&- &
	pid=$!
	wait_for 60 test -e pid
	kill -9 "$pid"
	wait_for 60 gone "$(<pid)"
}

@test "on a terminal, the command can read input, and Ctrl-C stops it and the script" {
	needs_terminal
	cat >ask <<-'END'
	stty -echo
	dcache run 1h -- sh -c 'echo ready >>got; read -r x; echo "$x" >>got
	    while :; do sleep 0.01; done'
	echo "goes on" >>got
	END
	mkfifo in
	env --default-signal script -qc 'bash ask' /dev/null <in >/dev/null 3>&- &
	started $!
	exec 5>in
	wait_for 60 grep -qs ready got
	echo hello >&5
	wait_for 60 grep -q hello got
	printf '\003' >&5
	wait_for 60 gone $!
	exec 5>&-
	[ "$(paste -sd ' ' got)" = "ready hello" ]
}

@test "if the cache is unusable, the command runs without it" {
	: >file
	DCACHE_STORE=./file run -0 dcache run 1h -- sh count
	[[ ${lines[0]} == "dcache: 'sh' runs without the cache: "*"Not a directory" ]]
	[ "${lines[1]}" = 1 ]
	mkdir -m 777 open
	DCACHE_STORE=./open run -0 dcache run 1h --status-fd 3 -- sh count 3>status
	[[ $output == *"everybody can write there, and could forge the result of any command"* ]]
	has_event status alone
	run -78 dcache -s nosuch://a run 1h -- sh count
	run -78 dcache -s "file:$PWD/cache?size=1" run 1h -- sh count
	runs 2
}

@test "a result written by a clock that was a day ahead does not stay fresh for a day" {
	set_disk_faults cache 'wall 86400'
	[ "$(with_faulty_disk cache dcache run 1h -- sh count)" = 1 ]
	[ "$(dcache run 1h -- sh count)" = 2 ]
	[ "$(dcache run 1h -- sh count)" = 2 ]
}

@test "--trust accepts only results that --sign has signed with a trusted key" {
	dcache keygen ours >trusted
	dcache keygen ours | cmp - trusted
	dcache keygen theirs >others
	dcache run 1h --sign theirs -- echo poison
	[ "$(dcache run 1h -- echo poison)" = poison ]
	DCACHE_TRUST=trusted run -1 dcache why -- echo poison
	# Without a signing key the result would not be trusted, so it is not stored.
	run -0 dcache run 1h --trust trusted --key k --status-fd 3 -- sh count 3>status
	[ "$output" = 1 ]
	grep -qF '{"event":"alone","why":"there is no key to sign the result with"}' status
	dcache run 1h --sign ours --trust trusted --key k -- sh count
	[ "$(dcache run 1h --trust trusted --key k -- sh count)" = 2 ]
	[ "$(DCACHE_TRUST=trusted dcache run 1h --key k -- sh count)" = 2 ]
	run -0 dcache run 1h --trust others --key k -- sh count
	[ "$output" = 3 ]
	run -78 dcache run 1h --trust ours.none -- true
	run -78 dcache run 1h --sign trusted -- true
	[[ $output == *"others may have read it"* ]]
}

@test "--status-fd reports runs, cache hits and the outcome" {
	dcache run 1h --status-fd 3 -- true 3>status
	cmp status - <<-'END'
	{"event":"run"}
	{"event":"ended","outcome":"command","status":0}
	END
	dcache run 1h --status-fd 3 -- true 3>status
	sed 's/:[0-9]*}/:N}/' status | cmp - <(printf '%s\n' '{"event":"hit","age_ms":N}' \
	    '{"event":"ended","outcome":"cache","status":N}')
}

@test "invalid arguments are usage errors" {
	assert_usage_errors dcache <<-'END'

	nosuch
	run
	run 1h
	run -- true
	run x -- true
	run 1h 2h -- true
	run 1h --
	run 1h --ok 0,,1 -- true
	run 1h --ok 256 -- true
	run 1h --tag a/b -- true
	run 1h --stale x -- true
	run 1h --status-fd 77 -- true
	why
	forget
	forget --tag a -- true
	keygen
	END
}

@test "--prefix keeps the results and tags of each prefix separate, also for forget" {
	skip_in_bucket tags
	[ "$(dcache run 1h --tag t -- sh count)" = 1 ]
	[ "$(dcache --prefix a/: run 1h --tag t -- sh count)" = 2 ]
	[ "$(DCACHE_PREFIX=b: dcache run 1h --tag t -- sh count)" = 3 ]
	[ "$(DCACHE_PREFIX=b: dcache run --prefix a/: 1h --tag t -- sh count)" = 2 ]
	[ "$(DCACHE_PREFIX=b: dcache run --prefix '' 1h --tag t -- sh count)" = 1 ]
	dcache why --prefix b: -- sh count | grep '^prefix  *b: '
	dcache forget --prefix a/: --tag t
	run -1 dcache why --prefix a/: -- sh count
	dcache forget --prefix b: -- sh count
	run -1 dcache forget --prefix b: -- sh count
	[ "$(dcache run 1h --tag t -- sh count)" = 1 ]
}

@test "--prefix precedes the keys of plain values, and is not printed" {
	skip_in_bucket values
	dcache set k 1h plain
	dcache set --prefix a: k 1h prefixed
	[ "$(dcache get k) $(dcache get a:k)" = 'plain prefixed' ]
	export DCACHE_PREFIX=a:
	[ "$(echo get k | dcache pipe)" = '{"key":"k","found":true,"value":"prefixed"}' ]
	[[ $(dcache stat k --json) == '{"key":"k","found":true,"size":8'* ]]
	dcache del k
	run -1 dcache touch k 1h
	[ "$(dcache get --prefix '' k)" = plain ]
}
