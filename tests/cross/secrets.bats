# The tools must not print passwords or tokens, or send them over the network unencrypted.
bats_require_minimum_version 1.5.0

load ../lib/common

setup() { cd "$BATS_TEST_TMPDIR" || exit; }

@test "no message reveals the password in a store's URL" {
	for url in http://u:hunter2@h 'http://h?password=hunter2' 'http://h?pass=hunter2' \
	    http://hunter2@h redis://:hunter2@h 'http://h/%zz?hunter2' 'http://u:hunter2@h:x'; do
		for tool in 'raftctl get a' 'chordctl get a' 'evlog streams' 'sagarun list' \
		    'dlock ls'; do
			# shellcheck disable=SC2086 # split into words on purpose
			run $tool --store "$url"
			[ "$status" -ge 64 ]
			[[ $output != *hunter2* ]] || {
				echo "$tool: $output"
				return 1
			}
		done
	done
}

# Starts a server that records what it receives in the file got, and replies as a web server does.
start_recorder() { # ADDRESS
	python3 -c '
import socket, sys
server = socket.create_server((sys.argv[1], 0))
print(server.getsockname()[1], file=open("port", "w"), flush=True)
while True:
    with server.accept()[0] as client, open("got", "ab", 0) as got:
        got.write(client.recv(65536))
        client.sendall(b"HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n")' "$1" 3>&- &
	recorder=$!
	wait_for 60 test -s port
}
teardown() { [ -z "${recorder-}" ] || stop "$recorder"; }

@test "a token is sent beyond loopback only when encrypted, or when explicitly allowed" {
	local here url
	needs python3
	here=$(non_loopback_address)
	start_recorder "$here"
	url=http://$here:$(<port)
	for tool in 'raftctl get k' 'chordctl get k' 'dlock ls' 'vigil ls'; do
		# shellcheck disable=SC2086 # The variable has several words.
		SHOAL_TOKEN=hunter2 run ! $tool --store "$url"
		[[ $output == *'would get the token unencrypted'* && $output != *hunter2* ]]
	done
	SHOAL_TOKEN=hunter2 run ! raftctl get k -s "http://127.0.0.1:1,${url#http://}"
	[ -s got ]
	run -1 grep -qa hunter2 got
	SHOAL_TOKEN=hunter2 SHOAL_ALLOW_PLAINTEXT=yes run ! raftctl get k -s "$url"
	grep -qa hunter2 got
}

@test "no message reveals an invalid or misplaced SHOAL_TOKEN" {
	local url
	url=http://127.0.0.1:$(free_port)
	for token in 'Bearer hunter2' $'hunter2\r\nmore' ' ' "hunter2$(printf %05000d 0)"; do
		SHOAL_TOKEN=$token run -78 raftctl get k -s "$url"
		[[ $output == *'SHOAL_TOKEN: must contain only one'* && $output != *hunter2* ]]
	done
	echo SHOAL_TOKEN=hunter2 >settings
	SHOAL_ENV=settings run -78 raftctl get k -s "$url"
	[[ $output == *SHOAL_TOKEN* && $output != *hunter2* ]]
}
