#!/usr/bin/env bats
# raftctl key: rotating the cluster key of running nodes, reporting nodes that lack the new key, and
# locking out the old key.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0
load lib/raftd

setup() {
	raftd_setup
	raftctl keygen own.key
	cp own.key old.key
	export SHOAL_KEY_FILE=$PWD/own.key
}
teardown() { raftd_teardown; }

# fleet: starts three nodes, each with its own key file, and lists them all in RAFTD_STORE.
fleet() {
	local name
	for name in a b c; do
		mkdir "etc.$name"
		cp own.key "etc.$name/key"
		begin "$name" --bootstrap-expect 3 ${address[a]+--join "${address[a]}"} || return
	done
	export RAFTD_STORE=http://${address[a]},${address[b]},${address[c]}
	raftctl put k begun --timeout 60s || return
	# A majority is enough for the write, and a test may stop the third node at once.
	for name in a b c; do wait_for 60 knows_members "$name" || return; done
}
knows_members() { [ "$(status_of "$1" '.Members | length')" = 3 ]; }
begin() { start_node "$1" --key-file "etc.$1/key" "${@:2}"; }
again() { begin "$1" --listen "${address[$1]}"; }

# is_new FILE...: succeeds if the caller's key has changed, and each file holds only that key.
is_new() {
	local file
	[ ! -e own.key.new ] && ! cmp -s own.key old.key || return
	for file in own.key "$@"; do
		[ "$(wc -l <"$file")" -eq 1 ] && cmp "$file" own.key || return
	done
}

# says N TEXT: succeeds if exactly N lines of $output contain TEXT.
says() {
	[ "$(grep -c -- "$2" <<<"$output")" -eq "$1" ] || {
		echo "not $1 times '$2': $output"
		return 1
	}
}

old() { SHOAL_KEY_FILE=old.key "$@"; }
is_out() {
	run -78 --separate-stderr old raftctl get k
	[[ $stderr == *"another cluster key"* ]]
}

# writes NAME: writes through this node until the file "stop" exists.  Every write must succeed.
writes() {
	local n=0
	while [ ! -e stop ]; do
		answer_of "$1" PUT "/v1/kv/w$1" 200 -d "$((n += 1))" >/dev/null || return
		echo "$n" >"wrote.$1"
	done
}

@test "key change rotates the cluster key under write load, and the old key stops working" {
	local name thief follower writers=()
	fleet
	for name in a b c; do
		mkdir "w.$name"
		(cd "w.$name" && writes "$name") 3>&- &
		writers+=($!)
	done
	old raftctl watch k 2>thief 3>&- &
	thief=$!
	raftctl watch k >seen 2>&1 3>&- &
	follower=$!
	for name in a b c; do wait_for 60 test -s "w.$name/wrote.$name"; done

	run -0 raftctl key change
	says 3 'accepts the new key'
	says 3 'uses the new key'
	says 3 'has the new key only'
	is_new etc.{a,b,c}/key
	[ "$(stat -c %a etc.a/key)" = 600 ]
	# The watcher with the old key is disconnected, although it was connected before.
	run -78 wait "$thief"
	grep -q 'another cluster key' thief
	is_out
	# Clients whose key file was updated keep working.
	raftctl put k after
	wait_for 60 grep -q after seen
	kill "$follower"

	touch w.{a,b,c}/stop
	for name in "${writers[@]}"; do wait "$name"; done
	for name in a b c; do
		[ "$(raftctl get "w$name")" = "$(<"w.$name/wrote.$name")" ]
	done
	run -0 raftctl key status
	says 3 'has the new key only'
}

# bats test_tags=quick
@test "key change names a stopped node, keeps both keys valid, and can be resumed" {
	fleet
	stop_node c
	run -75 raftctl key change
	says 1 'c at .* has not confirmed the new key'
	says 0 'uses the new key'
	says 2 'accepts the new key'
	old raftctl put k by-old
	raftctl put k by-own
	run -1 raftctl key status
	says 1 'c at .* has not confirmed the new key'
	run -1 --separate-stderr raftctl key status --json
	steps=$(jq -r '[.name, .step, .old_clients] | join(" ")' <<<"$output" | sort | paste -sd ,)
	[ "$steps" = 'a add 0,b add 0,c  ' ]
	[[ $(jq -r 'select(.step == null).why' <<<"$output") == *refused* ]]
	again c
	run -1 raftctl key status
	says 1 'c .*does not know the new key'
	run -0 raftctl key change --timeout 60s
	is_new etc.{a,b,c}/key
	is_out
}

doctor_names_key() {
	run raftctl doctor
	[[ $output == *"another cluster key"* ]]
}

@test "doctor does not advise emptying the directory of a member with the wrong key" {
	fleet
	stop_node c
	rm etc.c/key
	raftctl keygen etc.c/key
	again c
	RAFTD_STORE=http://${address[a]},${address[b]}
	wait_for 60 doctor_names_key
	[[ $output == *"give it the cluster key"* && $output != *"the directory aside"* ]]
}

@test "key status lists all members even if a host in the URL has not joined the cluster" {
	fleet
	start_node d --bootstrap-expect 3 --key-file own.key
	RAFTD_STORE=http://${address[d]},${address[a]}
	for _ in {1..20}; do # Each call starts with a random host.
		run -0 raftctl key status
		says 3 'has the new key only'
	done
}

@test "status and doctor report a host that has not joined the cluster" {
	start_node d --bootstrap-expect 3 --key-file own.key
	export RAFTD_STORE=http://${address[d]}
	run -1 raftctl status
	says 1 '^no leader: waiting for 2 more of 3 nodes'
	run -1 raftctl doctor
	says 1 'there is no leader: waiting for 2 more of 3 nodes'
	says 1 'start the other members, with --join'
}

@test "key change excludes a stolen node, which can then no longer communicate" {
	fleet
	RAFTD_STORE=http://${address[a]},${address[b]}
	run -1 raftctl key change --without nobody
	[[ $output == *"no member 'nobody'"* ]]
	[ ! -e own.key.new ]
	run -0 raftctl key change --without c
	says 0 '^c '
	is_new etc.{a,b}/key
	cmp etc.c/key old.key
	wait_for 60 is_cut
	raftctl put k new
	[ "$(answer_of c GET '/v1/kv/k?stale&raw' 200)" = begun ]
	is_out
	raftctl member rm c
}
is_cut() {
	local link
	link=$(status_of c '.Members[] | select(.Name == "a").Link')
	[[ $link == *"another cluster key"* ]]
}

# by_hand FILE...: manually replaces the keys of b with those in the files, and waits for a reload.
by_hand() {
	local before
	before=$(grep -c 'cluster key reloaded' log.b || :)
	cat "$@" >"$file"
	kill -HUP "${pid_of[b]}"
	wait_for 60 has_read "$before"
}
has_read() { [ "$(grep -c 'cluster key reloaded' log.b)" -gt "$1" ]; }

@test "key change finishes after the operator edits a key file that the node cannot write" {
	local name file
	# Even root cannot replace this file: a temporary file's name would be too long.
	file=$PWD/etc.b/$(printf 'k%.0s' {1..250})
	begin() {
		[ "$1" != b ] || mv etc.b/key "$file"
		name=etc.$1/key
		[ "$1" != b ] || name=$file
		start_node "$1" --key-file "$name" "${@:2}"
	}
	fleet
	run -75 raftctl key change
	says 1 'b at .* has not confirmed the new key: .*cannot be written'
	says 2 'accepts the new key'
	says 0 'uses the new key'
	is_told 'second line'
	by_hand old.key own.key.new
	run -75 raftctl key change
	says 3 'accepts the new key'
	says 2 'uses the new key'
	is_told 'before the old one'
	by_hand own.key.new old.key
	run -75 raftctl key change
	says 3 'uses the new key'
	is_told 'only the new key'
	by_hand own.key.new
	raftctl key change
	is_new etc.{a,c}/key "$file"
}
# is_told TEXT: succeeds if $output contains TEXT, followed by the advice to send SIGHUP.
is_told() { [[ $output == *"$1"*SIGHUP* ]]; }

@test "key change --keep-old keeps the old key valid until a second key change finishes" {
	fleet
	raftctl keygen given.key
	run -0 raftctl key change given.key --keep-old
	says 3 'uses the new key'
	says 0 'only'
	cmp own.key.new given.key
	old raftctl put k old
	SHOAL_KEY_FILE=given.key raftctl put k new
	raftctl keygen third.key
	run -75 raftctl key change third.key
	[[ $output == *"finished first"* ]]
	raftctl key change
	cmp own.key given.key
	is_new etc.{a,b,c}/key
	is_out
}

@test "key change generates a new key despite a leftover file from the previous key change" {
	fleet
	raftctl key change
	cp own.key own.key.new
	cp own.key old.key
	run -0 raftctl key change
	says 3 'has the new key only'
	is_new etc.{a,b,c}/key
}

@test "key change finishes although the previous key change left one node on the old key" {
	fleet
	raftctl key change --keep-old --without c
	raftctl key change --timeout 600s
	is_new etc.{a,b,c}/key
}

@test "a lock stays held across a key change" {
	local holder other
	start_node a --session-ttl-min 1s
	export RAFTD_STORE=http://${address[a]}
	mkfifo end
	exec 5<>end # writing to it must not block if the holder has ended
	use_short_ttl
	dlock --store "$RAFTD_STORE" --ttl $((ttl + 1)) -w 60s job \
	    sh -c 'echo >held; read -r _ <end' 3>&- 2>job.err &
	holder=$!
	wait_for 60 test -e held
	raftctl key change
	# Wait for two sessions to expire in turn, which takes longer than the lock's TTL.
	for _ in 1 2; do
		other=$(raftctl session create --ttl $((ttl + 1))s)
		wait_for 60 is_over "$other"
	done
	run -75 dlock --store "$RAFTD_STORE" -n job true
	echo >end
	wait "$holder"
}
is_over() { ! raftctl session info "$1" >/dev/null; }

@test "nodes and their clients may share one key file" {
	start_cluster 3
	export RAFTD_STORE=http://${address[a]}
	raftctl key change --timeout 60s
	is_new
	raftctl put k new --timeout 60s
	is_out
}

@test "key change is refused with a read token, and succeeds with an admin token" {
	raftctl token add t read --file tokens >reader
	raftctl token add w --admin --file tokens >writer
	chmod 600 reader writer
	start_node a --token-file tokens
	export RAFTD_STORE=http://${address[a]}
	wait_for 60 has_leader "${address[a]}"
	answer_of a GET /v1/operator/key 403 -H "X-Consul-Token: $(<reader)"
	answer_of a PUT '/v1/operator/key?step=add' 403 -H "X-Consul-Token: $(<writer)" -d @own.key
	SHOAL_TOKEN_FILE=reader raftctl key status
	run -75 env SHOAL_TOKEN_FILE=reader raftctl key change
	says 1 'Permission denied'
	SHOAL_TOKEN_FILE=writer raftctl key change
	is_new
}

@test "key change is refused without a cluster key or over https://" {
	run -78 env -u SHOAL_KEY_FILE raftctl key change
	[[ $output == *SHOAL_KEY_FILE* ]]
	run -78 raftctl --store https://127.0.0.1:1 key change
	run -64 raftctl key
	run -64 raftctl key status --keep-old
	run -64 raftctl key turn
	cmp own.key old.key
	[ ! -e own.key.new ]
}

@test "after key change, SIGHUP makes a chordd that shares the key file use the new key" {
	start_raftd --key-file own.key
	CHORDD_STORE=http://127.0.0.1:$(free_port)
	export CHORDD_STORE
	chordd --data ring --listen "${CHORDD_STORE#http://}" --replicas 1 \
	    --key-file own.key 2>log.ring 3>&- &
	nodes+=("$!")
	chordctl put k v --timeout 1m
	raftctl key change
	kill -HUP "${nodes[-1]}"
	wait_for 60 chordctl get k
}
