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

@test "a token is sent beyond loopback only when encrypted, or when explicitly allowed" {
	printf 'secret\n' >token
	chmod 600 token
	export SHOAL_TOKEN_FILE=token
	local here
	here=$(non_loopback_address)
	# Nothing listens on port 1, so status 69 shows that the tool tried to connect.
	for url in "http://$here:1" "http://127.0.0.1:1,$here:1"; do
		run -78 raftctl get k -s "$url"
		[[ $output == *"'$here' would get the token unencrypted"*SHOAL_KEY_FILE* ]]
		run -78 chordctl get k -s "$url"
		run -78 dlock ls --store "$url"
		SHOAL_ALLOW_PLAINTEXT=yes run -69 raftctl get k -s "$url"
	done
	for url in http://127.0.0.1:1 http://localhost:1 'http://[::1]:1' "https://$here:1"; do
		run -69 raftctl get k -s "$url"
	done
	raftctl keygen key
	SHOAL_KEY_FILE=key run -69 raftctl get k -s "http://$here:1"
}

@test "SHOAL_TOKEN is not sent unencrypted beyond loopback" {
	unshare -n true || skip 'by design: only root can create a network namespace'
	for tool in 'raftctl get k' 'chordctl get k' 'dlock ls' 'vigil ls'; do
		# shellcheck disable=SC2086 # The variable has several words.
		SHOAL_TOKEN=hunter2 run -78 unshare -n $tool --store http://192.0.2.1:1
		[[ $output == *'SHOAL_TOKEN: '*unencrypted* && $output != *hunter2* ]]
	done
}

@test "no message reveals an invalid or misplaced SHOAL_TOKEN" {
	local url
	url=http://127.0.0.1:$(free_port)
	for token in 'Bearer hunter2' $'hunter2\r\nmore' ' ' "hunter2$(printf %05000d 0)"; do
		SHOAL_TOKEN=$token run -78 raftctl get k -s "$url"
		[[ $output == *'SHOAL_TOKEN must contain only one'* && $output != *hunter2* ]]
	done
	echo SHOAL_TOKEN=hunter2 >settings
	SHOAL_ENV=settings run -78 raftctl get k -s "$url"
	[[ $output == *SHOAL_TOKEN* && $output != *hunter2* ]]
}
