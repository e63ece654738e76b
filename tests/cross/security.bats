# The table of SECURITY.md, row by row: each test has the name of its row, checks that row briefly,
# and names the tests that cover it in detail.
# shellcheck disable=SC2030,SC2031,SC2034 # bats runs each test in a subshell; lib/raftd ends nodes
bats_require_minimum_version 1.5.0

load ../raftd/lib/raftd

setup() { raftd_setup; }
teardown() {
	raftd_teardown
	[ -z "${open-}" ] || rm -r "$open"
}

# more NAME...: fails unless these bats or unit tests exist.  A final '*' matches any suffix.
more() {
	local name
	for name; do
		if [[ $name == *'*' ]]; then name=${name%?}; else name=$name'"'; fi
		grep -rqF --include='*.bats' --include='t_*.c' -e "@test \"$name" \
		    -e "cmocka_unit_test(${name%?})" "$BATS_TEST_DIRNAME/.." || {
			echo "no test is called '$name any more"
			return 1
		}
	done
}

# Creates a directory that another user can access, and copies the programs into it.
open_directory() {
	[ "$(id -u)" -eq 0 ] || skip 'by design: only root can be two users'
	open=$(mktemp -d /tmp/shoal-security.XXXXXX)
	chmod 755 "$open"
	cp "$B"/bin/{evlog,dlock,raftctl} "$open"
	chmod 755 "$open"/*
}
# Runs a command as that other user, without any of our groups.
other() { (cd "$open" && setpriv --reuid 65534 --regid 65534 --clear-groups "$@"); }

@test "each row of SECURITY.md has a test, and each test has a row" {
	sed -n '/^| attacker or fault |/,/^$/s/^| \([^|]*\) |.*/\1/p' \
	    "$BATS_TEST_DIRNAME/../../SECURITY.md" |
	    tail -n +2 | tr -d '\140' >rows
	sed -n 's/^@test "\(.*\)" {$/\1/p' "$BATS_TEST_FILENAME" | tail -n +2 | diff rows -
	[ "$(wc -l <rows)" -ge 8 ]
}

@test "the author of a tool's input (events, log lines, file names)" {
	mkdir work
	cd work
	export EVLOG_STORE=$PWD/s
	evlog init
	local evil="\$(touch pwned)'; touch pwned; '\`touch pwned\`"
	run -64 evlog append ../../a <<<1
	jq -nc --arg x "$evil" '{$x}' | evlog append .. -t '$(touch${IFS}pwned)'
	run -65 evlog append a <<<'{"a":'
	[[ $output == 'evlog: '*'line 1'* ]]
	run -65 bash -c 'head -c 300000000 /dev/zero | tr "\0" x | evlog append a'
	# The hostile text must be treated as data, and never executed.
	evlog consume reader -- sh -c 'cat >seen'
	grep -qF 'touch pwned' seen
	dlock --shared ../../b true
	jq -n '{saga: "s", params: {x: {}},
		steps: [{id: "a", run: ["echo", "${params.x}"]}]}' >s.json
	sagarun run s.json -s s -p "x=$evil"
	run -0 evlog verify --deep
	[ -z "$(find .. -name 'pwned*')" ]
	[ "$(cd .. && echo *)" = work ]
	more 'names from events are treated as identifiers, never as SQL' \
	    'names from events stay inside the directory of the model' \
	    'evlog: streams, types, events, cursors and states are printed safely' \
	    'sagarun: the output of a step is printed safely'
}

@test "another local user, outside the store's group" {
	open_directory
	export EVLOG_STORE=$open/s
	evlog init
	evlog append a -t T <<<1
	evlog init --shared "$open/shared"
	for store in s shared; do
		other test -d $store
		run -77 other ./evlog read --all -s $store
		run -77 other ./evlog append a -s $store <<<2
		run ! other ls $store
	done
	start_raftd --data "$open/data"
	run ! other ls data
	start_raftd --listen "unix:$open/socket"
	run ! other ./raftctl get a -s unix:socket
	[ "$(evlog read a -o data)" = 1 ]
	more 'a daemon with secrets leaves no core file'
}

@test "a member of the group of a store made with --shared" {
	open_directory
	export EVLOG_STORE=$open/s
	evlog init --shared
	chgrp -R 65534 "$EVLOG_STORE"
	other ./evlog append a -s s -t T <<<1
	[ "$(evlog read a -o data)" = 1 ]
	# A symlink that the member puts in place of a file must not redirect another user's writes.
	echo mine >own
	chmod 600 own
	other sh -c 'mv s/ctl s/was && ln -s "$0" s/ctl' "$PWD/own"
	run -78 evlog append a -t T <<<2
	[ "$(<own)" = mine ]
	more "a member of the store's group cannot access another member's files" \
	    "another user's saga is refused with status 77 unless --trust-store is given" \
	    'root does not run a saga that a group member wrote, and names the group' \
	    'a removed saga cannot be restarted by replaying its signed records' \
	    'symlinks inside a store are never followed, and their targets stay unchanged'
}

# code CURL-ARGUMENT...: prints the HTTP status, and saves the reply in the file body.
code() { curl -s -m 60 -o body -w '%{http_code}' "$@"; }

@test "anyone who can reach a daemon's port" {
	printf 'write %s all\n' "$(printf secret | b2sum -l 256 | cut -d ' ' -f 1)" >tokens
	start_raftd --token-file tokens
	[ "$(code -X PUT -d v -H 'Authorization: Bearer secret' "$url/v1/kv/a")" = 200 ]
	for what in 'GET /v1/kv/a' 'PUT /v1/kv/a' 'GET /v1/snapshot' 'PUT /v1/snapshot' \
	    'GET /v1/log' 'DELETE /v1/kv/?recurse'; do
		[ "$(code -X "${what% *}" "$url${what#* }")" = 403 ]
	done
	[ "$(code -H 'Authorization: Bearer secret' "$url/v1/kv/a?raw")$(<body)" = 200v ]
	more 'each route of a running daemon requires the right that the table lists' \
	    'a daemon does not accept a request body from an unauthorized client' \
	    'more idle or slow unauthenticated clients than descriptors do not*' \
	    'a client that stalls mid-request blocks no other, and is disconnected*' \
	    'junk is refused without affecting other clients' \
	    'a node keeps serving after junk, incomplete requests and*' \
	    'listening on a non-local address requires a cluster key' \
	    'without a token file, other local users get only health checks and metrics' \
	    'remote clients need a certificate or token, and a daemon must require*' \
	    'raftd: a node without a token cannot join a cluster that uses tokens' \
	    'chordd: a node without a token cannot join a ring that uses tokens'
}

@test "anyone who has an access token with prefixes" {
	start_raftd
	raftctl put bank/password hunter2
	raftctl token add ci --write shop/ >ci.token
	SHOAL_TOKEN_FILE=ci.token dlock --store "$url" shop/deploy raftctl put shop/a v
	for call in 'get bank/password' 'put bank/password x' ls 'token add more write'; do
		# shellcheck disable=SC2086 # The variable has several words.
		SHOAL_TOKEN_FILE=ci.token run -77 raftctl $call
		[[ $output != *hunter2* ]]
	done
	raftctl token rm ci
	SHOAL_TOKEN_FILE=ci.token run -77 raftctl get shop/a
	more 'a token alone encrypts the connection, and its removal locks the client out'
}

@test "a web page in a browser on the node's machine" {
	start_raftd
	local browser=(-H 'Accept-Language: en' -H 'Accept: text/html')
	raftctl put a v
	[ "$(code "${browser[@]}" "$url/")" = 200 ]
	[ "$(code "${browser[@]}" -H 'Origin: http://evil.example' -X PUT "$url/v1/kv/a")" = 403 ]
	[ "$(code "${browser[@]}" -H 'Host: evil.example' "$url/v1/kv/a?raw")" = 403 ]
	[ "$(raftctl get a)" = v ]
	more 'a cross-origin web page cannot write, and cannot read under its own host name' \
	    'the status page escapes HTML in a node name'
}

@test "anyone who can read and change network traffic" {
	raftctl keygen key
	start_raftd --key-file key
	export SHOAL_KEY_FILE=key
	"$B/tests/programs/wiretap" tap "${url##*:}" 3>&- &
	local tap=$!
	wait_for 60 test -s tap
	raftctl put a-secret-key a-secret-value -s "http://127.0.0.1:$(<tap)"
	raftctl get a-secret-key
	stop "$tap"
	[ -s up.0 ]
	run -1 grep -qa -e secret -e HTTP up.0 down.0
	more 'an eavesdropper can read nothing, and can neither replay nor reflect messages' \
	    'an eavesdropper between two nodes can neither replay nor reflect messages' \
	    a_modified_handshake_is_rejected \
	    a_modified_record_is_rejected \
	    repeated_or_reordered_records_are_rejected \
	    truncated_input_is_rejected \
	    'a token is sent beyond loopback only when encrypted, or when*'
}

@test "anyone who has the cluster key" {
	local here
	here=$(non_loopback_address)
	raftctl keygen key
	start_node a --key-file key --listen "$here:0"
	SHOAL_KEY_FILE=key raftctl put a v --timeout 60s -s "http://$here:$(<port.a)"
	# Each connection has its own session keys, which the cluster key does not reveal.  A stolen
	# key can be rotated.
	more a_replayed_session_is_rejected \
	    ciphertext_hides_data_and_never_repeats \
	    'key change rotates the cluster key under write load, and the old key*'
}

@test "anyone who has the key of vigil's hosts" {
	local here
	here=$(non_loopback_address)
	vigil keygen key
	vigil serve -s v --listen "$here:0" --key-file key --port-file port 2>log 3>&- &
	local server=$!
	wait_for 60 test -s port
	VIGIL_STORE=h vigil ping a
	here=http://$here:$(<port)
	run -0 env VIGIL_STORE=h vigil check --no-host --server "$here" --key-file key
	run -77 env SHOAL_KEY_FILE=key vigil ls -s "$here"
	[ "$(VIGIL_STORE=v/server vigil ls --json | jq -r .job)" = a ]
	stop "$server"
	more "the hosts' key allows adding records, but not remote reading" \
	    'hostile text in runs, problems and URLs stays text'
}

@test "a killed process, a full disk or a power cut" {
	start_raftd --data d
	raftctl put a v
	kill -9 "$raftd"
	wait "$raftd" || :
	nodes=()
	start_raftd --data d
	[ "$(raftctl get a)" = v ]
	more 'after kill -9 no acknowledged event is lost or duplicated' \
	    'each verb either has a test that kills it at each system call, or is read-only' \
	    'on a full disk append exits 74, keeps acknowledged events, and works*' \
	    appended_events_survive_a_power_loss_at_every_point \
	    synced_appends_and_truncations_survive_a_power_loss \
	    synced_records_survive_a_power_loss \
	    what_was_saved_survives_a_power_loss
}
