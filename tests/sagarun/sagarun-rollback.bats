# A rollback leaves neither the effect nor the processes of a step behind.
# shellcheck disable=SC2016 # other shells expand these strings

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/jobs"

# ./linger holds the lock of the file busy for as long as it lives.
setup() {
	jobs_setup
	printf '%s\n' '#!/bin/sh' 'exec 5>busy; flock -n 5 || echo overlap >>did' \
	    'exec ./gate "$1"' >linger
	chmod +x linger
}
teardown() { jobs_teardown; }

undo='"undo":"if flock -n busy true; then ./note undone; else ./note overlap; fi"'

# exiting_step STATUS [KEYS]: defines the steps a and b, of which b exits with this status.
exiting_step() {
	rm -f did
	define "$(step a)"',{"id":"b","run":"./note b; exit '"$1\"${2:+,$2}}"
}

# bats test_tags=quick
@test "abort ends descendants in other groups and sessions before the undo" {
	local wrapper n=0
	for wrapper in 'timeout 600' 'setsid -w' 'env -i timeout 600'; do
		rm -f did
		define '{"id":"a","run":"'"$wrapper"' ./linger a; :",'"$undo}"
		submit "j$((n += 1))" s
		start_worker --drain s.json
		await_line a
		sagarun abort "j$n" --why test
		worker_exits_with 0
		did a undone
	done
}

@test "the attempts of a job with a timeout never overlap" {
	submit x m
	exits_with 1 drain --timeout 300ms --retry 2 m -- sh -c 'timeout 600 ./linger a; :'
	flock -n busy true
	run ! grep -s overlap did
}

@test "if a reused step supervisor is killed, all descendants of the step end before its undo" {
	define '{"id":"first","run":"true"},{"id":"a","once":true,"on_unknown":"undo",
	    "run":"echo $PPID >supervisor; timeout 600 ./linger a; :",'"$undo}"
	submit x s
	start_worker --drain s.json
	await_line a
	kill -KILL "$(<supervisor)"
	worker_exits_with 1
	did a undone
}

@test "killing a step's shell does not stop a daemon that an earlier step started" {
	define '{"id":"first","run":"setsid ./gate daemon >/dev/null 2>&1 &"},
	    {"id":"a","retry":{"max":1},"run":"echo $$ >shell; ./linger a; :",'"$undo}"
	submit x s
	start_worker --drain s.json
	await_line a
	kill -KILL "$(<shell)"
	worker_exits_with 1
	grep -x undone did
	touch go-daemon
	await_line daemon.
}

# bats test_tags=quick
@test "a step that exits with status 124 or 129 to 192 is undone, and is not retried" {
	local code
	for code in 124 129 137 192; do
		exiting_step "$code" '"undo":"./note -b","check":"true"'
		run -1 sagarun run s.json
		did a b -b -a
	done
	for code in 1 123 125 128 193; do
		exiting_step "$code" '"undo":"./note -b"'
		run -1 sagarun run s.json
		did a b -a
	done
	rm did
	run -1 sagarun run x -- sagarun step b --undo './note -b' -- sh -c 'exit 124'
	did -b
}

@test "a step that exits with status 124 or 137 is treated as having an unknown outcome" {
	exiting_step 124 '"undo":"./note -b","undo_on":"done"'
	run -1 sagarun run s.json
	did a b -a
	exiting_step 124 '"undo":"./note -b","once":true'
	run -3 sagarun run s.json
	did a b
	exiting_step 137 '"undo":"./note -b","once":true,"on_unknown":"undo"'
	run -1 sagarun run s.json
	did a b -b -a
	exiting_step 124 '"pivot":true'
	run -3 sagarun run s.json
	did a b
	exiting_step 124 '"pivot":true,"check":"false"'
	run -1 sagarun run s.json
	did a b -a
	exiting_step 124 '"pivot":true,"check":"true"'
	sagarun run s.json
	did a b
}

@test "a job is retried if its program cannot start because of Text file busy" {
	submit x m a
	start_worker --retry 0 m -- ./note
	await x
	{
		submit y m b
		wait_for 60 grep -q 'Text file busy' worker.err
	} 5>>note
	await y
	did a b
}

@test "a step is undone if its curl command times out without a reply" {
	socat -d -d UNIX-LISTEN:service 'SYSTEM:./gate charged' 2>socat.err 3>&- &
	started $!
	wait_for 60 grep -qs listening socat.err
	define '{"id":"a","undo":"./note refunded",
	    "run":"curl -m 0.2 --unix-socket service localhost"}'
	run -1 sagarun run s.json
	grep -x refunded did
}

@test "an undo runs in the directory of its step, although the next worker has another" {
	! is_on_postgres || skip 'by design, a database is always shared'
	mkdir -p first second/out
	define '{"id":"a","run":"mkdir out","undo":"rmdir out"},{"id":"w","wait":{"signal":"go"}}'
	submit x s
	(cd first && drain ../s.json)
	sagarun abort x --why test
	(cd second && drain ../s.json)
	[[ ! -e first/out && -d second/out ]]
}

@test "after a signal, resume --due continues no further saga" {
	local resume
	define '{"id":"w","wait":{"signal":"go"}},{"id":"a","run":["./gate","a"]}'
	for id in x y; do
		exits_with 4 sagarun run s.json -i "$id"
		sagarun signal "$id" go
	done
	sagarun resume --due 3>&- &
	resume=$!
	await_line a
	kill "$resume"
	wait_for 60 gone "$resume"
	did a
}

@test "a step that runs curl is undone after an HTTP 504 reply, but not after a 409 reply" {
	local code
	for code in 409 504; do
		printf 'HTTP/1.1 %s No\r\nContent-Length: 0\r\n\r\n' "$code" >reply
		socat -d -d "UNIX-LISTEN:$code" 'SYSTEM:cat reply; cat >/dev/null' \
		    2>"$code.err" 3>&- &
		started $!
		wait_for 60 grep -qs listening "$code.err"
		define '{"id":"a","undo":"./note $SAGA_ID",
		    "run":"curl -fsS --unix-socket $SAGA_ID localhost"}'
		run -1 sagarun run s.json -i "$code"
	done
	did 504
}

@test "the child jobs that a killed step has submitted end before that step is undone" {
	define '{"id":"a","retry":{"max":1},'"$undo"',
	    "run":"echo $$ >shell && seq 3 | sagarun submit inner --lines --wait"}'
	define_inner '{"id":"a","run":["./linger","${params.arg}"]}' '"params":{"arg":{}}'
	submit x s
	start_worker --drain s.json inner.json
	await_line 1
	kill -KILL "$(<shell)"
	worker_exits_with 1
	did 1 undone
	[ "$(sagarun list --state undone | wc -l)" = 4 ]
}
