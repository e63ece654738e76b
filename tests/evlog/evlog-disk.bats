# When a memory-mapped file cannot be written, evlog exits with status 74 and not by SIGBUS.

load lib/evlog

setup() { evlog_setup; }
teardown() { evlog_teardown; }

@test "mapped files are fully allocated even on a file system without preallocation" {
	can_trace
	strace -f -o /dev/null -e inject=fallocate:error=EOPNOTSUPP evlog append a -t T <<<1
	for file in s/ctl s/index/active; do
		read -r blocks size < <(stat -c '%b %s' $file)
		[ $((blocks * 512)) -ge "$size" ]
	done
}

@test "tail -f exits 74 with a message if another process truncates a memory-mapped store file" {
	evlog append a -q -t T <<<1
	evlog tail -f a -o data >out 2>said 3>&- &
	pid=$!
	started $pid
	wait_for 20 has_lines 1 out
	truncate -s 0 s/ctl
	status=0
	wait $pid || status=$?
	[ "$status" -eq 74 ]
	[[ "$(<said)" == "evlog: a mapped file cannot be read or written: "* ]]
}

@test "a reader finds all streams while a writer enlarges the index" {
	local before tracer count
	can_trace
	seq 256 | evlog append -q a -t T
	before=$(stat -c %i s/index/active)
	strace -f -o /dev/null -e inject=/rename:signal=STOP evlog append -q b -t T <<<1 3>&- &
	tracer=$!
	is_replaced() { [ "$(stat -c %i s/index/active)" != "$before" ]; }
	wait_for 60 is_replaced
	count=$(timeout 60 evlog read a | wc -l)
	pkill -KILL -P "$tracer"
	wait "$tracer" || true
	[ "$count" -eq 256 ]
	evlog append -q a -t T <<<257
	[ "$(evlog read a | wc -l)" -eq 257 ]
}

@test "compact removes nothing if it cannot list the cursors" {
	can_trace
	evlog append -q a -t T <<<1
	evlog consume c -- true
	evlog append -q a -t T <<<2
	evlog rm -q a
	run -74 strace -f -o /dev/null -P "$(realpath "$EVLOG_STORE")/cursors" \
		-e inject=getdents64:error=EIO evlog compact
	[ "$(evlog get 2 -o data)" = 2 ]
}

@test "cursor rm fails unless it has durably removed the link in cursors.last" {
	can_trace
	evlog append -q a -t T <<<1
	for call in unlinkat fsync; do
		evlog cursor set c 1
		run -74 strace -f -o /dev/null -P "$(realpath "$EVLOG_STORE")/cursors.last" \
			-e inject=$call:error=EIO evlog cursor rm c
		[ "$(evlog cursor lag c)" = 0 ]
	done
}
