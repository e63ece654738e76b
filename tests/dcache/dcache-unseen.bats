# dcache run: input that changes during the run, or that is read in ways that are hard to see.

load lib/dcache

setup() { dcache_setup; }
teardown() { dcache_teardown; }

# without_inotify COMMAND...: runs the command as if the limit on inotify instances were reached.
without_inotify() {
	unshare -Ur sh -c 'echo 0 >/proc/sys/user/max_inotify_instances && exec "$@"' - "$@"
}

# late TEXT: prints TEXT once the command has started, and keeps the pipe open until it has ended.
late() {
	wait_for 60 test -e started
	echo "$1"
	wait_for 60 test -e ended
	rm started ended
}

@test "a result is not cached if a file of the cache key changes while the command runs" {
	local option
	mkdir tree
	for option in --file=tree/in --file=tree --optional-file=tree/in; do
		echo old >tree/in
		run -0 dcache run 1h --key "$option" "$option" -- \
		    sh -c 'echo new >tree/in; cat tree/in'
		[[ $output == *"not cached: a file given with --file"*changed* ]]
		echo old >tree/in
		[ "$(dcache run 1h --key "$option" "$option" -- cat tree/in)" = old ]
	done
	dcache run 1h --key k --optional-file conf -- touch conf
	rm conf
	run -1 dcache why --key k --optional-file conf
}

@test "a result is not cached if an input file is changed and changed back during the run" {
	local i
	echo old >in
	for i in 1 2; do
		run -0 dcache run 1h --key k --file in -- sh -c "echo $i >in; cat in; echo old >in"
		[[ $output == *"not cached: a file given with --file"*"was written"* ]]
	done
	[ "$(dcache run 1h --key k --file in -- cat in)" = old ]
	for i in 1 2 3 4; do
		dcache run 1h --file in -- sh -c 'cp in new; mv new in; sh count >/dev/null'
	done
	runs 2
}

@test "--early: a renewal during which a file changes is not cached" {
	echo old >in
	dcache run 0 --key k --file in -- cat in
	dcache run 0 --early --key k --file in -- sh -c 'echo $PPID >pid; echo new >in; cat in'
	wait_for 60 grep -q new in
	wait_for 60 eval '[ ! -e "/proc/$(<pid)/fd/0" ]'
	echo old >in
	[ "$(dcache run 1h --key k --file in -- cat in)" = old ]
}

@test "the output of dcache may go to a file in a directory that the cache key covers" {
	mkdir tree
	for _ in 1 2; do dcache run 1h --file tree -- sh count >tree/log; done
	runs 1
}

@test "a result is not cached if the command reads a file through an inherited descriptor" {
	local word fd
	for word in one two; do
		echo $word >file
		[ "$(dcache run 1h -- sh -c 'cat /dev/stdin' <file)" = $word ]
		[ "$(dcache run 1h -- cat /dev/fd/7 7<>file)" = $word ]
		[ "$(dcache run 1h -- sh -c 'cat <&7' 7<>file)" = $word ]
		(
			for fd in {20..60}; do eval "exec $fd<count"; done
			[ "$(dcache run 1h -- bash -c 'cat <&61' 61<file)" = $word ]
		)
	done
}

@test "a read from an inherited descriptor as high as 254, 256 or 700 prevents caching" {
	local word fd
	for fd in 254 256 700; do
		for word in one two; do
			echo $word >file
			[ "$(eval "dcache run 1h -- bash -c 'cat <&$fd' $fd<file")" = $word ]
		done
	done
}

@test "a lock or a log that is open for reading and writing does not prevent caching" {
	echo text >log
	for _ in 1 2; do dcache run 1h -- sh -c 'sh count >&7' 7<>log 8<>lock; done
	runs 1
}

@test "without inotify, late data in a pipe prevents caching, and an idle pipe does not" {
	local word
	without_inotify true || skip "by design: it needs a user namespace"
	mkfifo idle
	seq 3 >list
	for word in one two; do
		late $word | {
			without_inotify dcache run 1h -- sh -c 'touch started; head -n 1' >out 2>err
			touch ended
		}
		[ "$(<out)" = $word ]
		grep -q 'may have been read.*--stdin' err
		echo $word >file
		[ "$(without_inotify dcache run 1h -- sh -c 'cat /dev/stdin' <file)" = $word ]
		without_inotify dcache run 1h -- sh count <>idle
	done
	while read -r _; do without_inotify dcache run 1h -- sh count loop; done <list
	runs 2
}

@test "late data on a socket prevents caching, and an idle socket does not" {
	local word
	needs socat
	# socat leaks further sockets to its command, and may close their peers during the run.
	echo 'for fd in {3..30}; do exec {fd}>&-; done' | tee idler >reader
	echo 'dcache run 1h -- sh -c "touch started; head -n 1" >out; touch ended' >>reader
	echo 'touch started; dcache run 1h --ignore-env SOCAT_* -- sh count; touch ended' >>idler
	for word in one two; do
		late $word | socat -u - EXEC:'bash reader'
		[ "$(<out)" = $word ]
		wait_for 60 test -e ended | socat -u - EXEC:'bash idler'
		rm started ended
	done
	runs 1
}

@test "a command that reads only a part of a --file through a descriptor is not cached" {
	seq 3 >in
	# shellcheck disable=SC2094 # dcache only reads it
	for _ in 1 2 3; do
		dcache run 1h --file in -- sh -c 'read x; echo $x' 2>>err
	done <in >out
	cmp in out
	grep -q 'only a part of a --file' err
	# shellcheck disable=SC2094
	while read -r _; do dcache run 1h --file in -- sh -c 'cat in; sh count'; done <in
	runs 1
}

@test "a stale result does not replace a failure if the command read input outside the cache key" {
	dcache run 0 -- sh -c 'if read x; then echo "$x"; exit 3; fi' <&-
	run -3 dcache run 0 --stale 1h -- sh -c 'if read x; then echo "$x"; exit 3; fi' <<<bad
	[ "$output" = bad ]
}

@test "a command runs without the cache if an argument such as if=fifo names a pipe" {
	local word
	mkfifo fifo
	for word in one two; do
		echo $word >fifo 3>&- &
		[ "$(dcache run 1h -- dd status=none if=fifo)" = $word ]
	done
}

# closed_pipe COMMAND...: runs the command with an empty, closed pipe as its input, as cron does.
closed_pipe() {
	: | {
		cat
		"$@"
	}
}

@test "a result for empty input is cached, but not used for a caller with data" {
	seq 5 >five
	: >empty
	[ "$(closed_pipe dcache run 1h -- wc -l)" = 0 ]
	[ "$(seq 5 | dcache run 1h -- wc -l)" = 5 ]
	[ "$(dcache run 1h -- wc -l <five)" = 5 ]
	dcache why -- wc -l
	dcache forget -- wc -l
	[ "$(dcache run 1h -- wc -l <empty)" = 0 ]
	[ "$(seq 5 | dcache run 1h -- wc -l)" = 5 ]
	for _ in 1 2; do closed_pipe dcache run 1h -- sh count; done
	dcache run 1h -- sh count </dev/null
	runs 1
	for _ in 1 2; do dcache run 1h -- sh count <<<unread; done
	closed_pipe dcache run 1h -- sh count
	runs 2
}

@test "a waiting caller with data on stdin does not get a result computed from empty stdin" {
	local script='touch started; grep -c x' pid
	{ wait_for 60 grep -qs wait events; } | dcache run 1h -- sh -c "$script" >first 3>&- &
	pid=$!
	wait_for 60 test -e started
	[ "$(dcache run 1h --status-fd 7 -- sh -c "$script" <<<x 7>events)" = 1 ]
	wait "$pid" || [ $? = 1 ]
	[ "$(<first)" = 0 ]
}

@test "a result for a file on standard input is used only while the file is unchanged" {
	local script='sh count >/dev/null; stat -c %s -'
	echo a >file
	for _ in 1 2; do [ "$(dcache run 1h -- sh -c "$script" <file)" = 2 ]; done
	runs 1
	echo b >>file
	[ "$(dcache run 1h -- sh -c "$script" <file)" = 4 ]
	[ "$(dcache run 1h -- sh -c "$script" </dev/null)" = 0 ]
}

@test "--stdin needs TMPDIR only for large input, and reports why it cannot keep a copy" {
	[ "$(TMPDIR=$PWD/missing dcache run 1h --stdin -- cat <<<hi)" = hi ]
	truncate -s 5M large
	[ "$(dcache run 1h --stdin -- wc -c <large)" = 5242880 ]
	TMPDIR=$PWD/missing run -73 dcache run 1h --stdin -- wc -c <large
	[[ $output == *"copy of standard input"*"set TMPDIR"* ]]
	run -74 sh -c 'ulimit -f 1; exec dcache run 1h --stdin -- wc -c' <large
	[[ $output == *"copy of standard input"*"ulimit -f"* ]]
}

@test "in a deleted directory the command runs without the cache" {
	mkdir gone
	run -0 sh -c 'cd gone && rmdir ../gone && exec dcache run 1h -- echo ran'
	[[ $output == *"without the cache: cannot find the current directory"*ran ]]
}
