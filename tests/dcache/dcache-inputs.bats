# dcache run: input that is not part of the key, failures that are results, and DEADLINE.

load lib/dcache

setup() { dcache_setup; }
teardown() { dcache_teardown; }

in_ms() { echo $(($(date +%s%3N) + $1)); }

@test "a command runs without the cache if an argument names a pipe or a descriptor" {
	local word
	mkfifo fifo
	for word in one two; do
		run --separate-stderr -0 dcache run 1h -- cat <(echo $word)
		[ "$output" = $word ]
		[[ $stderr == *"runs without the cache: '/dev/fd/"*"names a pipe"* ]]
		echo $word >file
		[ "$(dcache run 1h -- dd status=none if=/dev/fd/7 7<file)" = $word ]
		[ "$(dcache run 1h -- cat /dev/stdin <file)" = $word ]
		echo $word >fifo 3>&- &
		[ "$(dcache run 1h -- cat fifo)" = $word ]
	done
}

@test "an output descriptor, or input that the cache key covers, does not prevent caching" {
	local i
	echo one >file
	for i in 1 2; do
		dcache run 1h -- sh -c 'sh count >"$0"' /dev/stdout | cat
		dcache run 1h --key k -- sh -c 'sh count; cat "$0"' <(echo one)
		echo one | dcache run 1h --stdin -- sh -c 'sh count; cat "$0"' /dev/stdin
		# shellcheck disable=SC2094 # dcache only reads it
		dcache run 1h --file file -- sh -c 'sh count; cat' <file
		echo one | dcache run 1h --file /dev/stdin -- sh -c 'sh count; cat -' | grep -x one
	done
	runs 5
}

@test "a result is not cached if the command has read input outside the cache key" {
	local word
	mkfifo open
	for word in one two; do
		echo $word >file
		[ "$(dcache run 1h -- cat <file 2>err)" = $word ]
		grep -q 'not cached: standard input was read.*--stdin' err
		[ "$(dcache run 1h -- cat <<<$word)" = $word ]
		[ "$(yes $word | dcache run 1h -- head -n 1)" = $word ]
		[ "$(dcache run 1h -- sh -c 'cat <&7' 7<file)" = $word ]
		# The pipe is empty before and after the command.
		dcache run 1h -- sh -c 'cat file >open; head -n 1' <>open | grep -x $word
	done
}

@test "input that the command does not read does not prevent caching" {
	mkfifo open
	seq 3 >list
	yes | dcache run 1h -- sh count 1 || [ $? -eq 141 ]
	dcache run 1h -- sh count 2 <>open
	dcache run 1h -- sh count 3 <list 7<list
	for i in 1 2; do dcache run 1h -- sh count $i; done
	dcache run 1h -- sh count 3 <list
	runs 3
}

@test "watching a file on standard input takes no extra process, and leaves no process behind" {
	needs strace
	export ASAN_OPTIONS=${ASAN_OPTIONS-}:detect_leaks=0 # The leak check fails under strace.
	seq 3 >list
	dcache run 1h -- true 0 </dev/null
	strace -f -e trace=none -o without dcache run 1h -- true 1 </dev/null
	# strace ends only when all processes have exited.
	strace -f -e trace=none -o with dcache run 1h -- true 2 <list
	[ "$(grep -c exited with)" -eq "$(grep -c exited without)" ]
}

@test "dcache restarts its watchdog process if that is killed while the command runs" {
	needs_terminal
	seq 3 >list
	cat >job <<-'END'
		watchdog() { pgrep -P "$PPID" -x shoal-guard; }
		until old=$(watchdog); do :; done
		kill -KILL "$old"
		until watchdog | grep -qvx "$old"; do :; done
		echo replaced
	END
	script -qec 'timeout --foreground 60 dcache run 1h -- sh job <list >out' \
	    /dev/null </dev/null
	[ "$(<out)" = replaced ]
}

@test "--early: a background renewal reads the caller's files without moving their offsets" {
	printf 'skipped\nb\na\n' >list
	echo extra >other
	echo 'sort; cat <&7; sh count' >job
	{ read -r _; dcache run 0 --early --key k -- sh job; } <list 7<other
	{ read -r _; dcache run 0 --early --key k -- sh job >/dev/null; cat >rest; } <list 7<other
	wait_for 60 eval '[ "$(dcache run 1h --key k -- false | tail -n 1)" = 2 ]'
	[ "$(dcache run 1h --key k -- false)" = $'a\nb\nextra\n2' ]
	[ "$(<rest)" = $'b\na' ]
}

@test "--early: with input from a pipe the renewal runs in the foreground" {
	echo one | dcache run 0 --early --key k -- cat
	[ "$(echo two | dcache run 0 --early --key k -- cat)" = two ]
	[ "$(dcache run 0 --early --key k -- sh -c 'cat <&7' 7< <(echo three))" = three ]
	[ "$(dcache run 1h --key k -- false)" = three ]
}

@test "the order of --env does not matter" {
	a=1 b=2 dcache run 1h --env b --env a -- sh count
	a=1 b=2 dcache run 1h --env a --env b -- sh count
	runs 1
	a=2 b=1 dcache run 1h --env b --env a -- sh count
	runs 2
	a=1 b=2 dcache forget --env b --env a -- sh count
	a=1 b=2 run -1 dcache why --env a --env b -- sh count
}

@test "--file with a directory makes the cache key depend on its file names and contents" {
	mkdir -p tree/sub
	echo 1 >tree/sub/a
	ln -s absent tree/dangling
	cp -a tree copy
	dcache run 1h --file tree -- sh count
	[ "$(dcache run 1h --file copy -- sh count)" = 1 ]
	echo 2 >tree/sub/a
	[ "$(dcache run 1h --file tree -- sh count)" = 2 ]
	mv tree/sub/a tree/sub/b
	[ "$(dcache run 1h --file tree -- sh count)" = 3 ]
	ln -s .. tree/sub/loop
	run -66 dcache run 1h --file tree -- sh count
	run -66 dcache run 1h --file conf -- sh count
	[[ $output == *--optional-file* ]]
	dcache run 1h --optional-file conf -- sh count
	[ "$(dcache run 1h --optional-file conf -- sh count)" = 4 ]
	: >conf
	[ "$(dcache run 1h --optional-file conf -- sh count)" = 5 ]
}

@test "--stale-on returns a stale result only for the listed exit statuses" {
	echo 'test -e f' >check
	touch f
	dcache run 0 -- sh check
	rm f
	run -1 dcache run 0 --stale-on 2,124 -- sh check
	[ -z "$output" ]
	run -0 dcache run 0 --stale-on 1 -- sh check
}

# bats test_tags=quick
@test "--sign without --trust accepts only results with its own key" {
	dcache keygen ours
	dcache keygen theirs
	dcache run 1h --key unsigned -- echo 1
	dcache run 1h --key theirs --sign theirs -- echo 1
	dcache run 1h --key ours --sign ours -- echo 1
	run -1 dcache run 1h --key unsigned --sign ours -- false
	run -1 dcache run 1h --key theirs --sign ours -- false
	run -0 dcache run 1h --key ours --sign ours -- false
	[ "$output" = 1 ]
}

@test "--finish caches the whole output even if the reader of the pipe exits early" {
	# The script keeps writing until the test creates the file `enough`.
	cat >slow <<-'END'
	until [ -e enough ]; do echo line; read -rt 0.05 <>tick || :; done
	echo last
	END
	mkfifo tick
	set +o pipefail
	dcache run 1h --finish --key a -- bash slow 3>&- | { head -n 1 >first; } 3>&- &
	wait_for 60 test -s first
	for _ in 1 2; do dcache run 1h --key b -- bash slow 2>err | head -n 1; done
	grep -q "not cached: the reader of the command's output has exited.*--finish" err
	touch enough
	[ "$(dcache run 1h --key a -- false | tail -n 1)" = last ]
}

@test "DEADLINE: a hanging command is stopped in time to return the stale result" {
	mkfifo never
	dcache run 0 --key k -- echo old
	DEADLINE=$(in_ms 500) run --separate-stderr -0 dcache run 0 --stale 1d --key k -- \
	    sh -c 'cat never'
	[ "$output" = old ]
	[[ $stderr == "dcache: using a stale result, "*deadline* ]]
	hang() { deadline 1 -- dcache run 0 --stale 1d --key k -- sh -c 'cat never'; }
	wait_for 60 eval '[ "$(hang)" = old ]'
	run -124 deadline 0.3 -- dcache run 0 --stale-on 1 --key k -- sh -c 'cat never'
}

@test "DEADLINE is enforced while dcache waits for its input or its reader" {
	mkfifo idle stalled
	DEADLINE=$(in_ms 100) exits_with 124 dcache run 1h --stdin -- sh count <>idle
	DEADLINE=$(in_ms 100) exits_with 124 dcache run 1h --file idle -- sh count
	DEADLINE=$(in_ms 100) exits_with 124 dcache set k <>idle
	DEADLINE=$(in_ms 100) exits_with 124 dcache pipe <>idle
	[ ! -e ran ]
	dcache run 1h -- seq 100000 | dcache set k
	exec 6<>stalled
	DEADLINE=$(in_ms 100) exits_with 124 dcache run 1h -- seq 100000 >stalled 6<&-
	DEADLINE=$(in_ms 100) exits_with 124 dcache get k >stalled 6<&-
	DEADLINE=$(in_ms 300) exits_with 124 dcache run 1h -- seq 100001 >stalled 6<&- 3>&-
	exec 6<&-
}

@test "reading the lock file of an enclosing dlock or bulkhead does not prevent caching" {
	export DLOCK_STORE=$PWD/locks
	for _ in 1 2; do
		dlock a dcache run 1h -- sh -c 'cat locks/* >/dev/null; sh count'
		dlock a dlock fence f dcache run 1h -- sh -c 'cat ./[f] >/dev/null; sh count'
		bulkhead -s "$PWD/places" -N b -j 2 -- \
		    dcache run 1h -- sh -c 'cat places/* >/dev/null; sh count'
	done
	runs 3
	printf '%8192s' data >data.lock
	run -0 dcache run 1h -- sh -c 'wc -c <data.lock; cat <&5' 5<>data.lock
	[[ $output == *'an inherited descriptor was read'* ]]
}
