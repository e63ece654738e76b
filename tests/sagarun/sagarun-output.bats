# The output that workers keep, and that `sagarun log --output` prints.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/jobs"
load "$tests/../lib/faults"

setup() { jobs_setup; }
teardown() { jobs_teardown; }

# run_job ID CODE [OPTION]...: runs shell code as a job whose output is kept.
run_job() {
	submit "$1" t
	drain --log-size 1M "${@:3}" t -- sh -c "$2" sh 2>/dev/null
}

shows() { [ "$(sagarun log "$1" --output 2>/dev/null)" = "$2" ]; }

# Prints the ids of the jobs whose output is in the store.
kept() {
	if is_on_postgres; then
		sql -c "select distinct stream from $(postgres_schema).attachments order by 1"
	else
		ls sagas/attached 2>/dev/null
	fi | sed 's/^saga-//' | paste -sd ' '
}
has_kept() { [ "$(kept)" = "$*" ]; }

# bats test_tags=quick
@test "the stdout and stderr of each attempt of a job are saved byte for byte" {
	run_job a 'echo one; echo two >&2; printf "\0\377"'
	sagarun log a --output | cmp - <(printf 'one\ntwo\n\0\377')
	exits_with 1 run_job b 'printf "try $SAGA_ATTEMPT"; exit 75' --retry 2 --delay 0
	shows b $'==> run command, attempt 1 <==\ntry 1\n==> run command, attempt 2 <==\ntry 2'
	sagarun log b --output --json |
	    jq -se 'map([.attempt, .text]) == [[1, "try 1"], [2, "try 2"]]'
	run_job c 'echo result' --output
	shows c result
	run_job silent :
	run -0 sagarun log silent --output
	[ -z "$output" ]
	has_kept a b c
	fails_with 66 'there is no saga' sagarun log missing --output
}

@test "long output keeps its beginning and its end, and says how much is left out" {
	run_job a 'seq 1000000'
	seq 1000000 >all
	{
		head -c 512K all | awk 1
		echo "[sagarun: $(($(wc -c <all) - 1048576)) bytes left out]"
		tail -c 512K all
	} >expected
	sagarun log a --output | cmp - expected
}

@test "the output of a running job can be read and followed" {
	submit a t
	sagarun log a --output -f >followed 3>&- &
	local follower=$!
	started $follower
	start_worker --log-size 1K t -- sh -c 'echo first; ./gate x; seq 1000; ./gate y; echo last'
	wait_for 60 shows a first
	wait_for 60 grep -qx first followed
	touch go-x
	wait_for 60 grep -qx 1000 followed
	touch go
	wait $follower
	[ "$(tail -n 2 followed | xargs)" = '1000 last' ]
	[ "$(grep -c 'first\|left out' followed)" -eq 2 ]
	[ "$(sagarun log a --output | grep -v 'left out' | wc -c)" -le 1025 ]
}

@test "a job's output is saved even if its worker or its step supervisor is killed" {
	submit a t
	start_worker --log-size 1M t -- sh -c 'echo before; ./gate a; echo after'
	await_line a
	kill -KILL "$worker"
	touch go-a
	wait_for 60 shows a $'before\nafter'
	submit b u
	start_worker --log-size 1M --once u -- sh -c 'echo cause; ./gate b'
	wait_for 60 grep -qx cause worker.err
	pkill -KILL -P "$(runners)" -x shoal-step
	wait_for 60 is b stuck
	shows b cause
}

@test "output is removed with its job" {
	local id
	for id in a b c d; do run_job "$id" "echo $id"; done
	submit a --again
	has_kept b c d
	evlog rm saga-b
	has_kept c d
	evlog compact
	shows c c
	sagarun gc --older 0
	has_kept
	run_job e 'echo e' --keep 0
	drain --keep 0 t -- true
	has_kept
}

# bats test_tags=quick
@test "by default, a worker saves job output in a private store but not in a shared store" {
	submit a t
	drain t -- echo secret 2>/dev/null
	if ! is_on_postgres; then
		has_kept a
		[ -z "$(find sagas/attached -perm /077)" ]
		share_store
		submit a t
		drain t -- echo secret 2>/dev/null
	fi
	run_job b 'echo b' --log-size 0
	has_kept
	fails_with 1 --log-size sagarun log a --output
	[ "$output" = secret ]
	run_job c 'echo c'
	shows c c
}

@test "secrets are masked, and control characters are escaped on a terminal" {
	needs_terminal
	define '{"id":"a","run":"./leak"}' '"secret":["TOKEN"]'
	printf '%s\n' '#!/bin/sh' 'printf "<hun"; ./gate x; printf "ter2>\\033[2J hun"' >leak
	chmod +x leak
	submit a s
	TOKEN=hunter2 start_worker --log-size 1M s.json
	wait_for 60 shows a '<'
	touch go
	await a
	shows a $'<***>\e[2J hun'
	[ "$(on_terminal 'sagarun log a --output')" = '<***>\u001b[2J hun' ]
}

@test "a log that cannot be written does not fail its job" {
	run_job a 'echo a'
	submit b t
	if is_on_postgres; then
		sql -c "alter table $(postgres_schema).attachments add check (length(bytes) < 9)"
		drain --log-size 1M t -- seq 1000 2>err
	else
		mkdir faults-of-sagas
		set_disk_faults sagas/attached 'full 100'
		with_faulty_disk sagas/attached drain t -- seq 1000 2>err
		[ -z "$(ls sagas/attached/saga-b)" ]
	fi
	await b
	[ "$(grep -c 'is not kept' err)" -eq 1 ]
	fails_with 1 'was not kept' sagarun log b --output
	[[ $output == '[sagarun: '*' bytes left out]'*1000 ]]
}

@test "saved job output does not fill a small disk, so all jobs still finish" {
	! is_on_postgres || skip 'by design: the server has the disk'
	mkdir small
	unshare -m mount -t tmpfs none small 2>/dev/null || skip 'by design: only root can mount'
	SAGARUN_STORE=small/jobs unshare -m sh -ec 'mount -t tmpfs -o size=8m none small
	    seq 300 | sagarun submit -q t --lines >ids
	    sagarun work --drain t -- sh -c "seq 8000" 2>err
	    sagarun wait - <ids
	    sagarun gc --older 0'
	grep -q 'the disk is almost full' err
}

@test "output that is printed during an outage is saved afterwards" {
	is_on_postgres || skip 'by design: a directory has no outages'
	submit a t
	start_worker --log-size 1M t -- sh -c 'echo before; ./gate a; echo during'
	wait_for 60 shows a before
	postgres_ctl stop
	touch go
	wait_for 60 grep -qx during worker.err
	postgres_ctl start
	await a
	wait_for 60 shows a $'before\nduring'
}

@test "output lines of concurrent jobs are never mixed within one line of the worker's output" {
	printf '%s\n' a b c d | sagarun submit -q t --lines >/dev/null
	drain -j 4 t -- sh -c 'for i in $(seq 300); do printf "$1"; printf "$1\n"; done
	    head -c 100000 /dev/zero | tr "\0" "$1"' sh 2>&1 | tr -s abcd | sort | uniq -c >counts
	[ "$(xargs <counts)" = '301 a 301 b 301 c 301 d' ]
}

@test "a daemon that a job has left does not write into the next job's output" {
	submit a t a
	submit b t b
	drain --log-size 1M t -- sh -c 'echo "$1"
	    if [ "$1" = a ]; then (./gate x; echo late) & else touch go
	    until grep -q late err; do sleep 0.05; done; fi' sh 2>err
	shows a a
	shows b b
}

@test "with --log-size 0 the store has no output of a job or of its inner saga" {
	define_inner '{"id":"a","run":"echo $((6 * 7))-private; exit 1"}'
	define '{"id":"a","run":"echo $((6 * 7))-private >&2"},{"id":"in","saga":"inner.json"}'
	submit a s
	run -1 drain --log-size 0 s.json
	[[ $output == *42-private* ]]
	[ "$(dump_store | grep -ac 42-private)" -eq 0 ]
	fails_with 1 --log-size sagarun log a --output
	[[ $output == *'11 bytes left out'* ]]
}
