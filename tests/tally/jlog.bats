# Tests the behavior that jlog(1) documents.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../lib/common
load ../lib/examples

setup() { cd "$BATS_TEST_TMPDIR" || exit; }

# bats test_tags=quick
@test "the examples of the man page run as they stand" {
	run_examples "$BATS_TEST_DIRNAME/../../man/jlog.1"
}

# bats test_tags=quick
@test "a line has the time, level, host, trace and span ids, and a message of any text" {
	export TRACEPARENT=00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01
	jlog error $'two\n"lines" \377' a_1='=x' --file log
	[ "$(wc -l <log)" = 1 ]
	jq -e --arg host "$(hostname)" '.level == "error" and .msg == "two\n\"lines\" \ufffd" and
	    .host == $host and .trace_id == "0af7651916cd43dd8448eb211c80319c" and
	    .span_id == "b7ad6b7169203331" and .a_1 == "=x" and
	    (.ts | test("^[0-9-]{10}T[0-9:.]{15}Z$"))' log
	TRACEPARENT=wrong jlog info x 2>&1 | jq -e 'has("trace_id") | not'
	[ -z "$(jlog debug x 2>&1)" ]
	SHOAL_LOG=debug jlog debug x 2>&1 | jq -e '.level == "debug"'
	[ -z "$(SHOAL_LOG=error jlog warn x 2>&1)" ]
	run -78 env SHOAL_LOG=loud jlog info x
	run -74 jlog info x --file /dev/full
}

# bats test_tags=quick
@test "run: logs each line with its stream, an unterminated last line, and the exit status" {
	run -3 jlog run --file log -- sh -c \
	    'printf "a\r\n\nb\0c\nlast"; echo oops >&2; exit 3'
	jq -s 'map(select(.stream == "stdout").msg)' log |
	    jq -e '. == ["a", "", "b\ufffdc", "last"]'
	jq -s 'map(select(.stream == "stderr").msg)' log | jq -e '. == ["oops"]'
	tail -n 1 log | jq -e '.msg == "ended" and .level == "error" and .status == 3'
	run -143 bash -c 'jlog run --file log -- sh -c "kill \$\$"'
	tail -n 1 log | jq -e '.status == 143'
	run -127 jlog run --file log -- nosuch
	tail -n 1 log | jq -e '.level == "error" and (.msg | test("nosuch"))'
}

@test "run: large output is logged completely, and long lines are split" {
	jlog run --file log -- sh -c 'seq 20000; head -c 70000 /dev/zero | tr "\0" x'
	jq -r 'select(.stream).msg' log | head -n 20000 | cmp - <(seq 20000)
	[ "$(jq -r 'select(.stream).msg' log | tail -n +20001 | tr -d '\n' | wc -c)" = 70000 ]
	[ "$(jq -r 'select(.stream).msg' log | tail -n +20001 | wc -l)" = 3 ]
}

@test "run: the command continues when its log cannot be written" {
	run -4 --separate-stderr jlog run --file /dev/full -- \
	    sh -c 'echo a; echo b; touch ran; exit 4'
	[ -e ran ]
	[[ $stderr == 'jlog: the log goes to standard error: '* ]]
	[ "${#stderr_lines[@]}" = 4 ]
	mkfifo pipe
	head -n 1 pipe >seen &
	jlog run -- sh -c 'seq 1000; touch finished' 2>pipe
	wait $!
	[ -e finished ]
}

@test "run: a signal is forwarded to the command, and jlog exits with the command's status" {
	mkfifo go
	jlog run --file log -- sh -c 'trap "echo bye; exit 5" TERM
	    echo >go; while :; do :; done' 3>&- &
	read -r _ <go
	kill $!
	exits_with 5 wait $!
	[ "$(jq -r .msg log | paste -sd ' ')" = 'bye ended' ]
}

@test "--journal: fields are sent in the native format of journald" {
	perl -MSocket -e 'socket(S, PF_UNIX, SOCK_DGRAM, 0); bind(S, sockaddr_un("sock"));
	    open(F, ">", "ready"); close(F);
	    for (1, 2) { recv(S, $b, 65536, 0); open(F, ">", "got.$_.new"); print F $b; close(F);
	    rename("got.$_.new", "got.$_") }' 3>&- &
	wait_for 60 test -e ready
	jlog warn started user=eve --journal=sock
	jlog info $'a\nbc' --journal=sock
	wait $!
	[ "$(<got.1)" = $'MESSAGE=started\nPRIORITY=4\nSYSLOG_IDENTIFIER=jlog\nUSER=eve' ]
	[ "$(head -c 21 got.2 | od -An -c | tr -d ' \n')" = 'MESSAGE\n004\0\0\0\0\0\0\0a\nbc\n' ] ||
	    [ "$(head -c 21 got.2 | od -An -tx1 | tr -d ' \n')" = \
	        4d4553534147450a0400000000000000610a62630a ]
	run -69 jlog info x --journal=nosuch
}

# The mock prints the entries that it gets, whether as a datagram or as a descriptor.
@test "--journal: a user's field never duplicates a built-in field such as MESSAGE" {
	needs python3
	python3 -c 'if True:
	    import os, socket, sys
	    s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
	    s.settimeout(60)
	    s.bind("sock")
	    for name in "small", "odd", "large":
	        data, fds, _, _ = socket.recv_fds(s, 1 << 24, 1)
	        open(name, "wb").write(os.pread(fds[0], 1 << 24, 0) if fds else data)' 3>&- &
	wait_for 60 test -S sock
	jlog info a priority=7 syslog_identifier=backup _x=1 http.method=GET --journal=sock
	jlog info a priority=high message=b --journal=sock
	long=$(printf '%0100000d' 0)
	jlog info a x="$long" y="$long" z="$long" --journal=sock
	wait $!
	[ "$(xargs <small)" = \
	    'MESSAGE=a PRIORITY=7 SYSLOG_IDENTIFIER=backup JLOG__X=1 HTTP_METHOD=GET' ]
	[ "$(xargs <odd)" = \
	    'MESSAGE=a PRIORITY=6 SYSLOG_IDENTIFIER=jlog JLOG_PRIORITY=high JLOG_MESSAGE=b' ]
	[ "$(tail -n 3 large)" = "$(printf '%s\n' {X,Y,Z}="$long")" ]
}

@test "messages that start with a dash, and keys with dots or dashes, are accepted" {
	jlog info 'done' status=200 stream=a host=db1 http.method=GET user-agent=x --file log
	jq -e '[.status, .stream, .host, ."http.method", ."user-agent"] ==
	    ["200", "a", "db1", "GET", "x"]' log
	[ "$(grep -o '"host"' log | wc -l)" = 1 ]
	jlog info '--- begin ---' --file dashes
	jlog info --file dashes -v a=1
	jlog info --file=dashes '-> x'
	jlog info --file dashes -- --file
	[ "$(jq -r .msg dashes | paste -sd ,)" = '--- begin ---,-v,-> x,--file' ]
}

@test "a usage error prints one line" {
	assert_usage_errors jlog <<-'LINES'
	info
	info a --file x --journal
	run
	run a=1
	LINES
}

@test "an invalid field is a warning, and the line is still written" {
	for field in failed =b 'b c=1' level=3 x=2; do
		run -0 jlog error --file log backup x=1 "$field" y=2
		[[ $output == 'jlog: a field is ignored: '* ]]
	done
	[ "$(jq -r '.level + .msg + .x + .y' log | uniq -c | xargs)" = '5 errorbackup12' ]
}
