# raftctl against a single raftd node, and against unreachable or invalid stores.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

here=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$here/lib/raftd"
load "$here/../lib/examples"
load "$here/../lib/faults"

setup() {
	raftd_setup
	watchers=()
}

teardown() {
	local pid
	for pid in "${watchers[@]}"; do
		if kill "$pid" 2>/dev/null; then wait "$pid" || :; fi
	done
	end_faults
	raftd_teardown
}

# Points RAFTD_STORE at a socket that does not exist.
nowhere() { export RAFTD_STORE=unix:$PWD/nowhere; }

# index KEY: prints the modify index of the key.
index() { raftctl get "$1" --json | jq -r .index; }

# ---- Usage errors and unreachable stores.

# bats test_tags=quick
@test "a usage error exits 64 and prints one line" {
	nowhere
	assert_usage_errors raftctl <<-'END'
		nosuchverb
		get
		get ''
		get a b
		get a --wait=x
		get a -w
		get a -w x
		put a
		put a b c
		put '' b
		put a b --ttl 0
		put a b --ttl x
		put a b --flags -1
		cas a 1
		cas a x b
		cas a -- -1 b
		del
		del ''
		del '' --recurse
		del a --all
		del a ''
		del a b -x 1
		del a b --recurse
		del a --recurse -x 1
		del a -x y
		ls a b
		ls --separator ''
		ls --json --separator /
		watch
		watch ''
		watch a --prefix b
		watch a --since x
		txn x
		session
		session make
		session create x
		session create --behavior keep
		session renew
		session renew ''
		session renew a --ttl 10s
		session renew a --json
		status x
		get a --timeout 1y
	END
}

# bats test_tags=quick
@test "an invalid store URL exits 78 before anything is sent" {
	local store
	for store in /x etcd://a redis://a http://a/path http://a?b=c http://u@a; do
		run --separate-stderr raftctl get k -s "$store"
		store=${store/u@a/...}
		[[ $status -eq 78 && $stderr == *"'${store%%\?*}"* ]] || {
			echo "$store: $status $stderr"
			return 1
		}
	done
}

# bats test_tags=quick
@test "an unreachable store exits 69 at once, and is named in the error" {
	nowhere
	local verb
	for verb in 'get k' 'put k v' 'cas k 0 v' 'del k' 'ls' \
	    'watch k --timeout 50ms' 'get k --wait=50ms' 'session ls' 'session create' 'status' \
	    'put k v --ttl 10s'; do
		# shellcheck disable=SC2086
		run --separate-stderr raftctl $verb
		[[ $status -eq 69 && -z $output && $stderr == *"'$PWD/nowhere'"* ]] ||
		    { echo "$verb: $status $stderr"; false; }
	done
	run -69 raftctl txn <<<'[]'
}

# bats test_tags=quick
@test "without a store, the error explains how to specify a store" {
	! (: 3<>/dev/tcp/127.0.0.1/8500) 2>/dev/null || skip "by design: this machine has a raftd"
	run -69 env -u RAFTD_STORE raftctl get k
	[[ $output == "raftctl: no -s given and \$RAFTD_STORE is not set: '127.0.0.1:8500': "* ]]
}

@test "with --timeout raftctl waits for a store that has not started yet" {
	export RAFTD_STORE=unix:$PWD/s
	raftctl put k v --timeout 60s 3>&- &
	waiter=$!
	raftd --dev --listen unix:s --port-file port 2>log 3>&- &
	nodes+=($!)
	exits_with 0 wait "$waiter"
	[ "$(raftctl get k)" = v ]
	run -69 raftctl get k -s "unix:$PWD/nowhere" --timeout 50ms
}

@test "an unsupported store type exits with status 78" {
	run -78 raftctl -s "http://127.0.0.1/x" get k
	run -78 raftctl -s redis://127.0.0.1 get k
}

# ---- Keys and values.

# bats test_tags=quick
@test "get prints what put has stored, byte for byte" {
	start_raftd
	raftctl put k hello
	[ "$(raftctl get k)" = hello ]
	printf 'a\0b\n\377' | raftctl put k -
	raftctl get k | cmp - <(printf 'a\0b\n\377')
	raftctl put k ''
	run -0 --separate-stderr raftctl get k
	[ -z "$output" ]
	head -c 524288 /dev/urandom >large
	raftctl put k - <large
	raftctl get k | cmp - large
}

@test "on a terminal get ends a value with a newline, and reports a missing key" {
	needs_terminal
	start_raftd
	raftctl put k hello
	script -qec 'raftctl get k' /dev/null </dev/null >terminal
	cmp terminal - <<<$'hello\r'
	run script -qec 'raftctl get none' /dev/null
	[[ $output == "raftctl: no key 'none'"* ]]
}

@test "successful put, cas and del commands and an empty ls print nothing" {
	start_raftd
	run -0 bash -c 'for c in "put k v" "cas n 0 v" "del k" "del k" "ls zz"; do raftctl $c; done'
	[ -z "$output" ]
}

@test "keys may contain any bytes" {
	local key
	local keys=('a b' 'a/b' '/' 'a//b/' '..' '?x#y%41+z&' $'\xff\xfe' $'new\nline' 'ü' '-dash')
	start_raftd
	for key in "${keys[@]}"; do
		raftctl put -- "$key" "value of $key"
	done
	for key in "${keys[@]}"; do
		[ "$(raftctl get -- "$key")" = "value of $key" ]
		[ "$(raftctl get --json -- "$key" | jq -r '.key // (.key_base64 | @base64d)')" ]
	done
	[ "$(raftctl ls | wc -l)" = 10 ]
	[ "$(raftctl ls -0 | tr -dc '\0' | wc -c)" = 10 ]
	for key in "${keys[@]}"; do
		raftctl del -- "$key"
	done
	[ -z "$(raftctl ls)" ]
}

@test "a missing key exits 1 without a message" {
	start_raftd
	run -1 raftctl get k
	[ -z "$output" ]
	run -1 raftctl get k --json
	[ -z "$output" ]
}

@test "a value that is too large exits 65, and nothing is written" {
	start_raftd
	raftctl put k old
	head -c 524289 /dev/zero >large
	run -65 --separate-stderr raftctl put k - <large
	[[ $stderr == *524289* ]]
	run -65 raftctl put k - < <(head -c 20000000 /dev/zero)
	[ "$(raftctl get k)" = old ]
}

@test "unreadable stdin exits with status 66 or 74" {
	start_raftd
	run -66 raftctl put k - </
	run -74 bash -c 'raftctl put k - <&-'
	run -66 raftctl txn </
}

@test "output to a full disk exits with status 74" {
	start_raftd
	raftctl put k v
	local verb
	for verb in 'get k' 'get k --json' ls 'ls --json' 'session create' status 'status --json' \
	    'watch k --since 0 --once'; do
		run --separate-stderr bash -c "raftctl $verb >/dev/full"
		[[ $status -eq 74 && -n $stderr ]] || { echo "$verb: $status"; false; }
	done
}

@test "get --json prints the entry as one line" {
	start_raftd
	raftctl put 'k"1' $'v\n' --flags 18446744073709551615
	[ "$(raftctl get 'k"1' --json | jq -c 'del(.index, .created)')" = \
	    '{"key":"k\"1","value":"v\n","flags":"18446744073709551615","locks":"0"}' ]
	printf '\377' | raftctl put b -
	[ "$(raftctl get b --json | jq -r .value_base64)" = /w== ]
	raftctl put e ''
	[ "$(raftctl get e --json | jq -c .value)" = '""' ]
	local was
	was=$(index e)
	raftctl put e x
	[ "$(index e)" -gt "$was" ]
	[ "$(raftctl get e --json | jq -r .created)" = "$was" ]
}

@test "get --wait waits until the key exists, but no longer than its timeout" {
	start_raftd
	run -1 raftctl get k --wait=20ms
	raftctl get k --wait >got 3>&- &
	local waiter=$!
	raftctl put other 1
	raftctl put k v
	wait "$waiter"
	[ "$(<got)" = v ]
	[ "$(raftctl get k --wait=1m)" = v ]
	{ raftctl put other 2; raftctl put later v; } 3>&- &
	[ "$(raftctl get -w 1m later)" = v ]
	run -1 raftctl get never -w 20ms
	[ "$(raftctl get k --wait --json | jq -r .value)" = v ]
}

# bats test_tags=quick
@test "cas writes only if the key is unchanged" {
	start_raftd
	raftctl cas k 0 a
	run -1 raftctl cas k 0 b
	[ -z "$output" ]
	local at
	at=$(index k)
	echo c | raftctl cas k "$at" - --flags 5
	run -1 raftctl cas k "$at" d
	run -1 raftctl cas none 7 d
	[ "$(raftctl get k)" = c ]
	[ "$(raftctl get k --json | jq -r .flags)" = 5 ]
}

@test "exactly one of many concurrent cas calls succeeds" {
	start_raftd
	local pids=() pid won=0
	for i in $(seq 8); do
		raftctl cas k 0 "$i" 3>&- &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do
		if wait "$pid"; then won=$((won + 1)); fi
	done
	[ "$won" = 1 ]
}

@test "del deletes several keys, also after a missing key" {
	start_raftd
	for k in a b x/1 x/2; do raftctl put $k v; done
	raftctl ls x/ | xargs raftctl del
	[ "$(raftctl ls | paste -sd' ')" = 'a b' ]
	raftctl del a missing b
	[ -z "$(raftctl ls)" ]
}

@test "del deletes one key, a prefix, all keys, or a key only if it is unchanged" {
	start_raftd
	for k in a a/1 a/2 b c; do raftctl put $k v; done
	run -1 raftctl del b -x 1
	raftctl del b -x "$(index b)"
	raftctl del b -x 1 # Succeeds, because the key no longer exists.
	raftctl del a
	[ "$(raftctl ls | paste -sd' ')" = 'a/1 a/2 c' ]
	raftctl del a/ --recurse
	[ "$(raftctl ls)" = c ]
	raftctl del --all
	[ -z "$(raftctl ls)" ]
}

@test "ls lists keys in byte order, by level, or as full entries" {
	start_raftd
	for k in a/x/1 a/x/2 a/y b 'a/z/1'; do raftctl put "$k" "v $k"; done
	[ "$(raftctl ls | paste -sd' ')" = 'a/x/1 a/x/2 a/y a/z/1 b' ]
	[ "$(raftctl ls a/ --separator / | paste -sd' ')" = 'a/x/ a/y a/z/' ]
	[ "$(raftctl ls --separator / | paste -sd' ')" = 'a/ b' ]
	[ "$(raftctl ls a/x --json | jq -r '"\(.key)=\(.value)"' | paste -sd,)" = \
	    'a/x/1=v a/x/1,a/x/2=v a/x/2' ]
	raftctl ls a/x -0 | cmp - <(printf 'a/x/1\0a/x/2\0')
	[ -z "$(raftctl ls none/)" ]
}

# ---- watch

@test "ls -0 prints the exact bytes of each key, and plain ls prints one key per line" {
	start_raftd
	for key in a%0Ab %FF%1Bx/1 %FF%1Bx/2 %EF%BF%BD plain; do
		curl -sf -X PUT -d v "$url/v1/kv/$key" >/dev/null
	done
	printf '%s\0' $'a\nb' plain $'\xEF\xBF\xBD' $'\xFF\ex/1' $'\xFF\ex/2' |
	    cmp - <(raftctl ls -0)
	printf '%s\0' $'\xFF\ex/' | cmp - <(raftctl ls -0 --separator / $'\xFF')
	printf '%s\n' 'a\u000ab' plain $'\xEF\xBF\xBD' $'\xFF\ex/1' $'\xFF\ex/2' |
	    cmp - <(raftctl ls)
	raftctl ls -0 | while IFS= read -r -d '' key; do raftctl del "$key"; done
	[ -z "$(raftctl ls)" ]
}

@test "ls prints the keys from a Consul server unchanged" {
	# U+FFFD has 3 bytes.
	printf '%s\r\n' 'HTTP/1.1 200 OK' 'X-Consul-Index: 1' 'Content-Length: 15' \
	    'Connection: close' '' >answer
	printf '["\xEF\xBF\xBD","plain"]' >>answer
	python3 -c 'import socket
s = socket.socket(); s.bind(("127.0.0.1", 0)); s.listen()
print(s.getsockname()[1], flush=True)
while True: c = s.accept()[0]; c.recv(9999); c.sendall(open("answer", "rb").read()); c.close()' \
	    >other 3>&- &
	watchers+=($!)
	wait_for 30 test -s other
	[ "$(raftctl -s "http://127.0.0.1:$(<other)" ls)" = $'\xEF\xBF\xBD\nplain' ]
}

@test "watch KEY reports puts and deletes of that key, and ignores other keys" {
	start_raftd
	raftctl put k old
	raftctl watch k >told 3>&- &
	watchers+=($!)
	# The first reported change shows that the watch has started.
	wait_for 60 eval 'raftctl put k "$RANDOM"; [ -s told ]'
	raftctl put other x
	raftctl put k new
	wait_for 60 eval 'grep -q "\"value\":\"new\"" told'
	raftctl del k
	wait_for 60 eval 'grep -q delete told'
	run ! grep -v '"key":"k"' told
	[ "$(tail -n 1 told | jq -r '.event, .key' | paste -sd' ')" = 'delete k' ]
	jq -s -e 'map(.index | tonumber) | . == sort' told
}

@test "watch --since reports all changes after an index, and --once exits after the first" {
	start_raftd
	raftctl put p/a 1
	local at
	at=$(index p/a)
	raftctl put p/b 2
	raftctl put p/c 3
	[ "$(raftctl watch --prefix p/ --since "$at" --once | jq -r .key)" = p/b ]
	[ "$(raftctl watch --prefix p/ --since 0 --timeout 100ms | jq -r .key | paste -sd' ')" = \
	    'p/a p/b p/c' ]
	[ "$(raftctl watch --prefix '' --since 0 --once | jq -r .value)" = 1 ]
	# A trailing slash implies --prefix.
	[ "$(raftctl watch p/ --since 0 --timeout 100ms | wc -l)" = 3 ]
}

@test "watch --timeout exits 1 if nothing changes" {
	start_raftd
	raftctl put k v
	run -1 raftctl watch k --timeout 50ms
	[ -z "$output" ]
	run -1 raftctl watch none --once --timeout 50ms
}

@test "watch runs the given command for each change, with the change on stdin" {
	start_raftd
	raftctl put k v
	[ "$(raftctl watch k --since 0 --once -- jq -r .value)" = v ]
	run -7 raftctl watch k --since 0 --once -- sh -c 'cat >/dev/null; exit 7'
	run -127 raftctl watch k --since 0 --once -- ./nosuchcommand
	run -75 --separate-stderr raftctl watch k --since 0 --timeout 300ms -- sh -c 'exit 3'
	[[ $stderr == *"exited with status 3"* ]]
	# A command that does not read its stdin is not an error.
	run -0 raftctl watch k --since 0 --once -- true
}

@test "SIGTERM ends both watch and its command" {
	start_raftd
	raftctl put k v
	raftctl watch k --since 0 -- sh -c 'echo $$ >pid; exec tail -f /dev/null' 3>&- &
	local watcher=$!
	wait_for 60 test -s pid
	kill "$watcher"
	exits_with 143 wait "$watcher"
	wait_for 60 gone "$(<pid)"
}

@test "watch and get --wait wait for a store that has not started, and report that once" {
	export RAFTD_STORE=unix:$PWD/s
	raftctl watch --prefix p/ --since 0 >told 2>said 3>&- &
	watchers+=($!)
	raftctl get k --wait >got 2>/dev/null 3>&- &
	local waiter=$!
	wait_for 60 grep -q 'trying again' said
	raftd --dev --listen unix:s --port-file port 2>log 3>&- &
	nodes+=($!)
	raftctl put p/a 1 --timeout 60s
	raftctl put k v
	exits_with 0 wait "$waiter"
	[ "$(<got)" = v ]
	wait_for 60 grep -q '"p/a"' told
	grep -q 'is reachable again' said
	[ "$(wc -l <said)" = 2 ]
}

@test "a restarted watch reports keys that were deleted in the meantime" {
	start_raftd
	local at
	raftctl put p/a 1
	raftctl put p/b 2
	at=$(index p/b)
	raftctl del p/a
	raftctl put p/c 3
	events() { jq -r '.event + " " + .key'; }
	[ "$(raftctl watch --prefix p/ --since "$at" --timeout 50ms | events)" = \
	    $'delete p/a\nput p/c' ]
	# A watch from index 0 also reports the deletion.
	[ "$(raftctl watch --prefix p/ --since 0 --timeout 50ms | events)" = \
	    $'put p/b\ndelete p/a\nput p/c' ]
	[ "$(raftctl watch --prefix p/ --since 0 --once | jq -r .key)" = p/b ]
	# A watch of a single key also reports the deletion.
	raftctl put p/ab 1
	raftctl del p/ab
	[ "$(raftctl watch p/a --since "$at" --once | events)" = 'delete p/a' ]
	run -1 raftctl watch none --since 0 --timeout 50ms

	# Keys that a restore has removed are reported as deleted.
	raftctl snapshot save backup
	raftctl put p/new 1
	at=$(index p/new)
	raftctl snapshot restore backup
	[ "$(raftctl watch p/new --since "$at" --timeout 50ms | events)" = 'delete p/new' ]
	run -0 --separate-stderr raftctl watch --prefix p/ --since "$at" --timeout 50ms
	[ "$(events <<<"$output")" = $'put p/b\nput p/c\ndelete p/new' ]
	[ -z "$stderr" ]
	[ "$(raftctl watch --prefix p/n --since "$at" --once | events)" = 'delete p/new' ]
	# The store never had this index, so it cannot know which keys the client has seen.
	run -69 --separate-stderr raftctl watch --prefix p/ --since 1000 --timeout 50ms
	[[ $stderr == *'no longer knows which keys were deleted'* ]]
}

@test "watch --synced marks the start and the end of the initial listing" {
	start_raftd
	raftctl put p/a 1
	raftctl put q 1
	raftctl watch --prefix p/ --since 0 --synced --timeout 50ms >told
	[ "$(jq -r '.event + " " + (.key // "")' told)" = $'syncing \nput p/a\nsynced ' ]
	local at
	at=$(jq -r 'select(.event == "synced").index' told)
	raftctl put p/b 2
	[ "$(raftctl watch --prefix p/ --since "$at" --synced --timeout 50ms | jq -r .event)" = \
	    $'put\nsynced' ]
	run -1 raftctl watch --prefix none --since 0 --synced --timeout 50ms
	[ "$(jq -r .event <<<"$output")" = $'syncing\nsynced' ]
}

@test "the cost of a prefix watch depends on the changes, not on the number of keys" {
	start_raftd
	seq 20000 | jq -c '{key: "p/\(.)", value: "x"}' | raftctl import
	raftctl watch --prefix p/ >told 2>said 3>&- &
	watchers+=($!)
	wait_for 60 eval 'raftctl put p/1 "$RANDOM"; [ -s told ]'
	local i before
	before=$(sent_bytes)
	for i in $(seq 20); do raftctl put "p/$i" new; done
	wait_for 60 eval 'grep -q p/20 told'
	# A full listing would be over a megabyte.
	[ $(($(sent_bytes) - before)) -lt 100000 ]
}
# Prints the number of bytes that raftd has written to files and clients.
sent_bytes() { sed -n 's/^wchar: //p' "/proc/$raftd/io"; }

@test "watch survives a restart of the store" {
	start_raftd --data d
	local port=${url##*:}
	raftctl put k 1
	raftctl watch k >told 2>said 3>&- &
	watchers+=($!)
	wait_for 60 eval 'raftctl put k "$RANDOM"; [ -s told ]'
	stop "$raftd"
	wait_for 60 grep -q 'trying again' said
	raftd --data d --listen "127.0.0.1:$port" 2>>log 3>&- &
	nodes+=($!)
	raftctl put k after --timeout 60s
	wait_for 60 grep -q '"after"' told
	[ "$(wc -l <said)" = 2 ]
	grep -q 'is reachable again' said
}

# ---- put --ttl and sessions

@test "put --ttl ties a key to a session, and a later put can set a different TTL" {
	start_raftd
	raftctl put k 1 --ttl 60s
	local session
	session=$(raftctl get k --json | jq -r .session)
	[ "$(raftctl session info "$session" | jq -r .behavior)" = delete ]
	raftctl put k 2 --ttl 1m --flags 3
	[ "$(raftctl get k --json | jq -r '"\(.value) \(.flags) \(.session)"')" = "2 3 $session" ]
	raftctl put k 3 --ttl 90s
	[ "$(raftctl get k)" = 3 ]
	[ "$(raftctl get k --json | jq -r .session)" != "$session" ]
	[ "$(raftctl session ls | wc -l)" = 1 ]
	raftctl session destroy "$(raftctl session ls)"
	run -1 raftctl get k
}

@test "put --ttl does not change a key that another client has locked" {
	start_raftd
	local id
	id=$(raftctl session create)
	answer PUT "/v1/kv/k?acquire=$id" 200 -d theirs
	run -1 raftctl put k ours --ttl 60s
	run -1 raftctl put k ours --ttl never
	[ "$(raftctl get k --json | jq -r '"\(.value) \(.session)"')" = "theirs $id" ]
	[ "$(raftctl session ls)" = "$id" ]
}

@test "put --ttl never makes a key permanent, and --ttl 0 is an error" {
	start_raftd
	raftctl put k 1 --ttl 60s
	raftctl put k 2 --ttl never --flags 3
	raftctl session destroy "$(raftctl session ls)"
	[ "$(raftctl get k --json | jq -r '"\(.value) \(.flags) \(.session)"')" = '2 3 null' ]
	raftctl put k 3 --ttl never
	raftctl put $'new\xff' 4 --ttl never
	[[ $(raftctl get k) == 3 && $(raftctl get $'new\xff') == 4 && -z $(raftctl session ls) ]]
	run -64 raftctl put k 5 --ttl 0
	[[ $output == *"leave out --ttl"* ]]
}

@test "a TTL that the store refuses exits 65 with the store's message" {
	start_raftd
	run -65 --separate-stderr raftctl put k v --ttl 2d
	[[ $stderr == *"Session TTL"* ]]
	run -65 raftctl session create --ttl 2d
}

# bats test_tags=quick
@test "sessions are created, renewed, listed and destroyed" {
	start_raftd
	local id
	id=$(raftctl session create --ttl 30s --name me --behavior delete --lock-delay 1500ms)
	[[ $id =~ ^[0-9a-f]{8}-[0-9a-f-]{27}$ ]]
	[ "$(raftctl session ls)" = "$id" ]
	[ "$(raftctl session info "$id" | jq -c '[.id, .name, .behavior, .lock_delay]')" = \
	    "[\"$id\",\"me\",\"delete\",\"1500ms\"]" ]
	[ "$(raftctl session ls --json | jq -r .name)" = me ]
	raftctl session renew "$id"
	raftctl session destroy "$id"
	raftctl session destroy "$id"
	run -1 raftctl session renew "$id"
	run -1 raftctl session info "$id"
	[ -z "$(raftctl session ls)" ]
}

# ---- txn

@test "txn is atomic, and reports which operation failed and why" {
	start_raftd
	run -0 raftctl txn <<-'END'
		[{"KV":{"Verb":"set","Key":"a","Value":"MQ=="}},
		 {"KV":{"Verb":"get","Key":"a"}}, {"KV":{"Verb":"check-not-exists","Key":"b"}}]
	END
	[ "$(jq -c '[.key, .value]' <<<"$output" | paste -sd' ')" = '["a",null] ["a","1"]' ]
	run -1 --separate-stderr raftctl txn <<-'END'
		[{"KV":{"Verb":"set","Key":"c","Value":"MQ=="}},
		 {"KV":{"Verb":"cas","Key":"a","Index":1}},
		 {"KV":{"Verb":"check-not-exists","Key":"a"}}]
	END
	[ -z "$output" ]
	[ "$(jq -c .operation <<<"$stderr" | paste -sd' ')" = '1 2' ]
	run -1 raftctl get c
	run -0 raftctl txn <<<'[]'
}

@test "txn exits 65 if its input is not an array of operations" {
	start_raftd
	local text
	for text in '' '{}' '[' '[{"KV":{"Verb":"nosuch","Key":"a"}}' 'x'; do
		run -65 --separate-stderr raftctl txn <<<"$text"
		[ -n "$stderr" ]
	done
}

# ---- Outcomes when a reply is lost.

@test "without a reply, a write exits 76 and a read exits 75" {
	start_raftd
	raftctl put k v
	kill -STOP "$raftd"
	if [[ $BATS_TEST_FILENAME == *-hosts.bats ]]; then
		# Nothing is sent before a host has said which cluster it belongs to.
		run -69 raftctl cas k 0 w --timeout 200ms
	else
		run -76 --separate-stderr raftctl cas k 0 w --timeout 200ms
		[[ $stderr == *"not known"* ]]
	fi
	run -75 raftctl put k w --timeout 200ms # The read before the write gets no reply.
	run -75 raftctl get k --timeout 200ms
	kill -CONT "$raftd"
}

@test "a write whose reply was lost is retried, and applied once" {
	start_raftd
	start_proxy "a=${url#http://}"
	link drop a down
	raftctl -s "http://127.0.0.1:$(link_port a)" cas k 0 v --timeout 60s 3>&- &
	put=$!
	arrived() { [ "$(raftctl get k)" = v ]; }
	wait_for 30 arrived
	before=$(raftctl get k --json)
	raftctl put k w
	link cut a
	link pass a
	wait "$put"
	[ "$(raftctl get k)" = w ]
	[ "$(jq .created <<<"$before")" = "$(raftctl get k --json | jq .created)" ]
}

@test "raftctl tries the next host when a host is down" {
	start_raftd
	export RAFTD_STORE=http://127.0.0.1:1,${url#http://},127.0.0.1:2
	for i in $(seq 6); do
		raftctl put k "$i"
		[ "$(raftctl get k)" = "$i" ]
	done
}

@test "an access token is read from a file that other users cannot read" {
	(umask 077 && printf 'hush\n' >token)
	printf 'write %s me\n' "$(printf hush | b2sum -l 256 | cut -d ' ' -f 1)" >tokens
	start_raftd --token-file tokens
	run -77 --separate-stderr raftctl put k v
	[[ $stderr == *"Permission denied"* ]]
	export SHOAL_TOKEN_FILE=token
	raftctl put k v
	[ "$(raftctl get k)" = v ]
	chmod 644 token
	run -78 --separate-stderr raftctl get k
	[[ $stderr == *"'token' has mode 0644"* && $stderr != *hush* ]]
	printf 'a\nb\n' >two && chmod 600 two
	SHOAL_TOKEN_FILE=two run -78 raftctl get k
	SHOAL_TOKEN_FILE=none run -78 raftctl get k
}

# ---- The manual pages.

@test "the examples in raftctl(1) work as documented" {
	start_raftd
	run_examples "$here/../../man/raftctl.1"
}

@test "the examples in raftctl-admin(1) work as documented" {
	start_raftd
	raftctl put k v --timeout 1m
	run_examples "$here/../../man/raftctl-admin.1"
	[ "$(raftctl snapshot verify kv.snap | jq -r .keys)" = 1 ]
}

@test "every verb and option of --help is in the manual page" {
	mandoc -T ascii -O width=200 "$here"/../../man/raftctl{,-admin}.1 | col -bx >page
	# shoal(7) describes the options that all tools have.
	mandoc -T ascii "$here/../../man/shoal.7" | col -bx | grep -oE -- '--(help|version)' >>page
	local verb option
	for verb in $(raftctl --help | awk '/^  [a-z]/ && $1 != "help" { print $1 }'); do
		grep -q "raftctl $verb" page || { echo "no $verb"; false; }
		for option in $(raftctl "$verb" --help | grep -o -- '--[a-z-]*'); do
			grep -qe "$option" page || { echo "no $option"; false; }
		done
	done
}
