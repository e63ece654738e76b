# Tests the input that the retries of backoff(1) get from pipes and here-documents.
# shellcheck disable=SC2016 # the inner shells expand the variables

load lib/guard

setup() {
	guard_setup
	mkfifo go
}
teardown() { guard_teardown; }

# third_succeeds SCRIPT [ARGUMENT]: runs the script in each attempt; the first two attempts fail.
third_succeeds() { backoff --delay 0 -- sh -c "$1; [ \$BACKOFF_TRY = 3 ]" "${@:2}"; }

# bats test_tags=quick
@test "each attempt gets a here-document of dash or bash, also through other guards" {
	export BREAKER_STORE=$PWD/breakers
	cat >job <<-'END'
	backoff --delay 0 -- "$@" sh -c 'cat; cat <&4; [ $BACKOFF_TRY = 3 ]' <<A 4<<B
	one
	A
	two
	B
	END
	for shell in dash bash; do
		run -0 $shell job deadline 1h --
		[ "$output" = $'one\ntwo' ]
	done
	run -0 dash job breaker -N api --in-a-row 1 --open 1h --else cat --
	[ "${lines[0]}" = one ]
}

@test "a long here-document of dash is passed to the retry in full" {
	{
		echo 'backoff --delay 0 -- sh -c "cat; [ \$BACKOFF_TRY = 2 ]" <<END'
		seq 30000
		echo END
	} >job
	dash job >got
	seq 30000 | cmp - got
}

@test "a replay of piped input consumes only the lines that the attempts have read" {
	{
		third_succeeds :
		third_succeeds 'for i in $(seq $BACKOFF_TRY); do read -r x; echo "got$x"; done'
		cat
	} <<<"$(seq 5)" >got 2>&1
	[ "$(paste -sd ' ' got)" = 'got1 got2 got3 4 5' ]
}

# bats test_tags=quick
@test "each attempt gets all of a pipe, however much the earlier attempts have read" {
	local script='[ $BACKOFF_TRY = 3 ] && cat || head -c $((size / BACKOFF_TRY)) >/dev/null'
	for size in 0 1 4097 300000 6000000 9000000; do
		seq 1000000 | size=$size third_succeeds "$script" 2>err | cmp - <(seq 1000000)
		[ ! -s err ]
	done
}

@test "an upload that the server cuts off is repeated in full" {
	cat >server.py <<-'END'
	import http.server, os
	class Upload(http.server.BaseHTTPRequestHandler):
	    protocol_version = 'HTTP/1.1'
	    def do_PUT(self):
	        body = b''
	        while size := int(self.rfile.readline(), 16):
	            body += self.rfile.read(size + 2)[:-2]
	            if len(body) > 200000 and not os.path.exists('cut'):
	                self.close_connection = True
	                return open('cut', 'w').close()
	        self.rfile.readline()
	        with open('stored', 'wb') as f:
	            f.write(body)
	        self.send_response(204)
	        self.end_headers()
	server = http.server.HTTPServer(('127.0.0.1', 0), Upload)
	server.timeout = 60
	print(server.server_port, flush=True)
	server.handle_request()
	server.handle_request()
	END
	read -r port < <(python3 server.py 3>&-)
	seq 1000000 | gzip -1 |
	    backoff --delay 0 -- curl -fsS --noproxy '*' -T - "http://127.0.0.1:$port/dump"
	[ -e cut ]
	gzip -d <stored | cmp - <(seq 1000000)
}

@test "the rest of a large pipe stays for the next reader" {
	seq 1000000 | {
		third_succeeds 'head -c 1000001'
		third_succeeds 'dd bs=1 count=3 status=none'
		cat
	} | cmp - <(seq 1000000)
}

@test "process substitutions, descriptors 3 to 9 and duplicates of a pipe are repeated" {
	third_succeeds 'cat "$0" - /dev/fd/7' <(seq 50000) < <(seq 50001 90000) \
	    7< <(seq 90001 200000) | cmp - <(seq 200000)
	seq 9 | third_succeeds 'read -r a; read -r b <&6; echo "$a$b"' 6<&0 >got
	[ "$(<got)" = 12 ]
}

@test "a socket on standard input is repeated, and its rest stays" {
	cat >feed.py <<-'END'
	import socket, subprocess, sys
	ours, theirs = socket.socketpair()
	child = subprocess.Popen(sys.argv[1:], stdin=theirs)
	ours.sendall(sys.stdin.buffer.read())
	ours.close()
	sys.exit(child.wait())
	END
	export -f third_succeeds
	seq 300000 | python3 feed.py bash -c 'third_succeeds "head -c 999999"; cat' |
	    cmp - <(seq 300000)
}

@test "a pipe that the command also writes, such as a jobserver, is left alone" {
	exec 7<>go
	third_succeeds '[ /dev/fd/6 -ef go ]' 6<go
}

@test "an attempt gets input as it arrives, and need not wait for its end" {
	third_succeeds '[ $BACKOFF_TRY != 1 ] || echo >go; cat' < <(read -r _ <go)
	[ "$(third_succeeds 'head -n 1' < <(yes))" = y ]
	third_succeeds 'read -r a; [ $BACKOFF_TRY != 2 ] || echo >go
	    [ $BACKOFF_TRY = 1 ] || read -r b; echo "$a$b"' < <(echo 1; read -r _ <go; echo 2) >got
	[ "$(<got)" = 12 ]
}

@test "nested backoffs give each attempt the whole input" {
	for option in --stdin --all-output; do
		seq 100000 | backoff --delay 0 -- backoff -n 2 $option --delay 0 -- \
		    sh -c 'wc -l >>counts; [ $(($(wc -l <counts) % 4)) = 0 ]'
	done
	[ "$(uniq counts)" = 100000 ]
}

@test "input that cannot be kept reaches the attempt in full, but prevents a retry" {
	TMPDIR=$PWD/missing run -1 third_succeeds 'wc -l' < <(seq 1000000)
	[[ $output == 1000000*'on attempt 1, and is not retried'*'could not be kept'*missing* ]]
	TMPDIR=$PWD/missing run -0 backoff -- wc -l < <(seq 1000000)
	[ "$output" = 1000000 ]
}

@test "an attempt that has read more than 1 GiB is not retried" {
	run -1 third_succeeds 'wc -c' < <(head -c 1025M /dev/zero)
	[[ $output == $((1025 << 20))*'on attempt 1, and is not retried'*'larger than 1 GiB'* ]]
}

@test "a command with more than 20 pipes runs, but is not retried" {
	run -1 bash -c "backoff -- sh -c 'cat \"\$@\" | wc -l; false' sh $(
		printf '<(echo) %.0s' {1..21})" </dev/null
	[[ $output == 21*'is not retried'*'more than 20 pipes'* ]]
}

@test "--stream lets a retry continue where the failed attempt has stopped" {
	seq 9 | backoff --stream --delay 0 -- sh -c 'read -r x; echo "$x" >>got; [ "$x" = 3 ]'
	seq 3 | cmp - got
}

@test "the command sees no end of its input when backoff is killed" {
	local signal pid
	# The reader survives TERM, and the shell above it does not.
	echo 'trap "" TERM; read -r _; echo >started; cat >rest; echo >ended' >reader
	for signal in KILL TERM; do
		rm -f started ended
		backoff -- sh -c 'sh reader; true' 3>&- < <(echo 1; read -r _ <go; echo 2) &
		pid=$!
		wait_for 60 test -e started
		reader=$(pgrep -xf 'sh reader' -g "$(pgrep -P "$pid" -x sh)")
		kill -"$signal" "$pid"
		wait "$pid" || true
		if [ "$signal" = KILL ]; then
			wait_for 60 has_ended "$reader"
			[ ! -e ended ]
		fi
		echo >go
	done
	wait_for 60 test -e ended
	[ "$(<rest)" = 2 ]
}

@test "a reader that a failed attempt leaves behind is stopped, and sees no end of its input" {
	third_succeeds '[ $BACKOFF_TRY = 3 ] && { echo >go; cat; exit; }
	    exec 4<&0; { cat <&4; touch ended; } >/dev/null 2>&1 & echo $! >>pids' \
	    < <(echo 1; read -r _ <go; echo 2) >got
	seq 2 | cmp - got
	while read -r pid; do wait_for 60 has_ended "$pid"; done <pids
	[ ! -e ended ]
}

@test "a background command is retried even if the enclosing read loop drains the input pipe" {
	mkfifo ended
	cat >job <<-'END'
	in_function() { "$@" || exit; }
	{ echo first; read -r _ <go; echo second; } | {
		while read -r line; do
			[ "$line" = first ] || continue
			$1 backoff --delay 0 -- sh -c \
			    '[ $BACKOFF_TRY = 2 ] || { echo >go; read -r _ <ended; false; }' &
		done
		echo >ended
		wait $!
	}
	END
	run -0 bash job
	[ -z "$output" ]
	bash job in_function
}

@test "data that no attempt has seen stays in a pipe that another process also reads" {
	mkfifo started
	{
		backoff -- sh -c 'echo >started; read -r _ <go; read -r _' <&0 &
		read -r _ <started
		read -r _
		echo >go
		wait $!
		cat
	} <<<$'1\n2\n3' >got
	[ "$(paste -sd ' ' got)" = '2 3' ]
}

@test "a retry in the background does not rewind the file of the enclosing loop" {
	seq 3 >ids
	mkfifo started
	{
		read -r _
		third_succeeds '[ $BACKOFF_TRY != 1 ] || { echo >started; read x <go; }' <&0 &
		read -r _ <started
		read -r _
		echo >go
		wait $!
		[ "$(cat)" = 3 ]
	} <ids
	[ "$({ third_succeeds 'read x; echo $x' && cat; } <ids | paste -sd ' ')" = '1 2 3' ]
}

@test "backoffs that read one pipe at the same time get each byte once" {
	seq 200000 | {
		for i in 1 2 3; do backoff -- sh -c 'sleep 0.1; exec cat' <&0 >"part$i" & done
		wait
	}
	[ "$(cat part? | wc -c)" = "$(seq 200000 | wc -c)" ]
	[ "$(cat part? | tr -cd 7 | wc -c)" = "$(seq 200000 | tr -cd 7 | wc -c)" ]
}

@test "a backoff whose command does not read leaves a shared pipe to another backoff" {
	mkfifo started
	seq 200000 | {
		backoff -- sh -c 'echo >started; read -r _ <go; exec cat' <&0 >idle &
		read -r _ <started
		third_succeeds cat >got
		echo >go
		wait $!
	}
	seq 200000 | cmp - got
	[ ! -s idle ]
}

@test "a retry gets the whole of a pipe that no argument names" {
	local fd
	exec {fd}< <(seq 5)
	[ "$(backoff --delay 0 -- bash -c "wc -l <&$fd; [ \$BACKOFF_TRY = 2 ]")" = 5 ]
	count() { backoff --delay 0 -- sh -c "wc -l <$1; [ \$BACKOFF_TRY = 2 ]"; }
	[ "$(count <(seq 7))" = 7 ]
}
