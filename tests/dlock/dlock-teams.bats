# Tests dlock, bulkhead, ratelimit and raftctl with raftd tokens that are limited to prefixes.
# shellcheck disable=SC2154 # The helpers set $holder and $ttl.

load "$(dirname "$(realpath "$BATS_TEST_FILENAME")")/lib/dlock"

setup() {
	dlock_setup
	local port listen=()
	port=$(free_port)
	# A client encrypts with its token only if the server's address is not a loopback address.
	if [[ $BATS_TEST_DESCRIPTION == *'over the encrypted channel'* ]]; then
		address=$(non_loopback_address)
		raftctl keygen key
		listen=(--listen "$address:$port" --key-file key)
	fi
	raftd --dev --listen "127.0.0.1:$port" "${listen[@]}" --port-file port \
	    --session-ttl-min 500ms 2>>raftd.log 3>&- &
	started $!
	wait_for 60 test -s port
	export {DLOCK,RAFTD,RATELIMIT}_STORE="http://127.0.0.1:$port"
	team_store=http://${address:-127.0.0.1}:$port
	add_token ci --write shop/ --read shared/
	add_token mate --write shop/
	add_token rival --write bank/
}
teardown() { dlock_teardown; }

add_token() { (umask 077 && raftctl token add "$@" >"$1.token"); }

# as TOKEN COMMAND...: runs a command or function with the token in the file TOKEN.token.
as() {
	local -x SHOAL_TOKEN_FILE=$PWD/$1.token {DLOCK,RAFTD,RATELIMIT}_STORE="$team_store"
	"${@:2}"
}

names() { "$@" --json | jq -r .name | sort -u | paste -sd ' '; }
has_queued() { [ "$(raftctl ls dlock,queue/ | wc -l)" -eq "$1" ]; }
# in_background NAME COMMAND...: writes the output to NAME.out and NAME.err, and sets $pid.
in_background() {
	"${@:2}" >"$1.out" 2>>"$1.err" 3>&- &
	pid=$!
	started $pid
}
hold_in() {
	mkdir -p "${1%/*}"
	hold "$@"
}

@test "a lock outside the prefixes is refused, and the error names the right 'write'" {
	local name
	as ci dlock shop/deploy true
	for name in bank/deploy shared/deploy deploy; do
		run -77 as ci dlock "$name" touch ran
		[[ $output == *"the token 'ci' lacks the right 'write' for 'dlock/$name'"* ]]
		run -77 as ci dlock --once "$name" touch ran
		[[ $output == *"lacks the right 'write'"* ]]
		run -77 as ci bulkhead -N "$name" -j 2 -- touch ran
	done
	hold_in shared/deploy
	run -77 as ci dlock shared/deploy touch ran
	[ ! -e ran ]
}

@test "a teammate sees and releases the lock of root or of another token" {
	local owner
	for owner in command 'as ci'; do
		if [ "$owner" = command ]; then hold_in shop/job; else as ci hold_in shop/job; fi
		[ "$(as mate dlock who shop/job --json | jq .pid)" = "$holder" ]
		run -77 as rival dlock who shop/job
		run -77 as rival dlock release --force shop/job --why rival
		as mate dlock release --force shop/job --why "stuck $owner"
		exits_with 70 wait "$holder"
		as mate dlock -w 60 shop/job true
	done
	grep -q 'stuck as ci' shop/job.err
}

@test "--fair orders the waiters of different tokens, also if JSON escapes the name" {
	local name='shop/"a"//b/job' pids=() token
	mkdir -p "${name%/*}"
	hold "$name"
	for token in mate ci; do
		as "$token" in_background "$token" dlock --fair "$name" sh -c "echo $token >>order"
		pids+=("$pid")
		wait_for 60 has_queued ${#pids[@]}
	done
	[ "$(as ci dlock who "$name" --json | jq -r .state | grep -c waits)" -eq 2 ]
	kill "$holder"
	wait "${pids[0]}"
	wait "${pids[1]}"
	[ "$(paste -sd ' ' order)" = 'mate ci' ]
	has_queued 0
}

@test "--once runs a job once for all tokens, and jobs lists the readable jobs" {
	local name
	local job=(sh -c 'echo >>runs')
	for name in shop/job shared/job bank/job job; do dlock --once=1d "$name" "${job[@]}"; done
	as ci dlock --once=1d shop/job "${job[@]}"
	as ci dlock --once=1d shop/other "${job[@]}"
	as mate dlock --once=1d shop/other "${job[@]}"
	[ "$(wc -l <runs)" -eq 5 ]
	[ "$(names as ci dlock jobs)" = 'shared/job shop/job shop/other' ]
	[ "$(names as rival dlock jobs)" = bank/job ]
}

@test "ls and audit show the readable names, and root also sees the records of 0.5.0" {
	local name
	[ -z "$(as ci dlock ls)$(as ci dlock audit)$(as ci dlock jobs)" ]
	for name in shop/job shared/job bank/job; do hold_in "$name" --ttl 300; done
	[ "$(names as ci dlock ls)" = 'shared/job shop/job' ]
	[ "$(names dlock ls)" = 'bank/job shared/job shop/job' ]
	raftctl put dlock,forced/00000000000000000001 '{"name":"shop/old"}'
	for name in shop/job bank/job shared/job; do
		dlock release --force "$name" --why stuck
	done
	[ "$(as ci dlock audit --json | jq -r .name | paste -sd ' ')" = 'shop/job shared/job' ]
	[ "$(names as ci dlock audit shop/job)" = shop/job ]
	run -77 as ci dlock audit bank/job
	[ "$(names dlock audit)" = 'bank/job shared/job shop/job shop/old' ]
}

requests() { curl -sS "$RAFTD_STORE/metrics" | sed -n 's/^raftd_http_requests_total //p'; }
requests_of() {
	local before
	before=$(requests)
	"$@" >/dev/null
	echo $(($(requests) - before))
}

@test "only a limited token needs requests for its prefixes" {
	add_token all write
	[ "$(requests_of as all dlock jobs)" -eq "$(requests_of dlock jobs)" ]
	[ "$(requests_of as mate dlock jobs)" -gt "$(requests_of dlock jobs)" ]
}

@test "the doctors and status work with a limited token" {
	run -0 as ci dlock doctor
	[[ $output == *'a lock is acquired and released'* ]]
	add_token reader --read shop/
	run -77 as reader dlock doctor
	as ci raftctl status
	[ "$(as ci raftctl doctor --json)" = "$(raftctl doctor --json)" ]
}

@test "teammates share rate limits and bulkheads, and status lists the readable names" {
	local clock
	ratelimit check -N shop/api --burst 3 1/h
	clock=$(raftctl get ratelimit/shop/api | jq .clock)
	as ci ratelimit check -N shop/api --burst 3 1/h
	as mate ratelimit check -N shop/api --burst 3 1/h
	run -75 as ci ratelimit check -N shop/api --burst 3 1/h
	[ "$(raftctl get ratelimit/shop/api | jq .clock)" = "$clock" ]
	run -77 as rival ratelimit -N shop/api 1/h -- touch ran
	as rival ratelimit check -N bank/api 1/h
	ratelimit check -N shared/api 1/h
	as mate hold_in shop/db --holders 1
	as rival hold_in bank/db --holders 1
	run -75 as ci bulkhead -N shop/db -j 1 -w 0 -- touch ran
	[ "$(names as ci ratelimit status)" = 'shared/api shop/api shop/db' ]
	[ "$(names as rival bulkhead status)" = 'bank/api bank/db' ]
	as mate ratelimit reset shop/api
	as ci ratelimit check -N shop/api 1/h
	[ ! -e ran ]
}

@test "raftctl: a teammate renews, changes and removes a time to live" {
	raftctl put shop/k 1 --ttl 1h
	as ci raftctl put shop/k 2 --ttl 1h
	as mate raftctl put shop/k 3 --ttl 2h
	[ "$(as ci raftctl export shop/)" = "$(raftctl export shop/)" ]
	as ci raftctl put shop/k 4
	[ "$(raftctl get shop/k --json | jq -c '[.value, .session]')" = '["4",null]' ]
	[ -z "$(as rival raftctl session ls)" ]
}

@test "raftctl: the verbs for keys stay within the prefix" {
	as ci raftctl put shop/a 1
	as ci raftctl cas shop/a "$(as ci raftctl get shop/a --json | jq -r .index)" 2
	as ci raftctl txn <<<'[{"KV":{"Verb":"set","Key":"shop/d/b","Value":"Mw=="}}]'
	[ "$(as ci raftctl get shop/a -w 60)" = 2 ]
	[ "$(as ci raftctl ls shop/ | paste -sd ' ')" = 'shop/a shop/d/b' ]
	as ci raftctl watch shop/a --since 0 --once
	as ci raftctl watch shop/ --since 0 --once
	as ci raftctl elect shop/leader -- true
	as ci raftctl export shop/ >dump
	as ci raftctl del --recurse shop/d
	as ci raftctl del --recurse shop/
	as mate raftctl import dump
	raftctl export shop/ | cmp - dump
	run -77 as rival raftctl import dump
	run -77 as ci raftctl export
}

@test "raftctl: a key that a hidden session locks is treated as locked by a client" {
	local session
	session=$(as mate raftctl session create)
	raftctl put shop/k old
	raftctl export shop/ >dump
	curl -fsS -X PUT -d held "$RAFTD_STORE/v1/kv/shop/k?acquire=$session"
	run -1 as ci raftctl import dump
	[ "$(raftctl get shop/k)" = held ]
	run -1 as ci raftctl put shop/k new --ttl 1h
	as ci raftctl put shop/k new
	[ "$(raftctl get shop/k --json | jq -r .session)" = "$session" ]
}

@test "raftctl: deleting a teammate's lock stops its holder first" {
	as mate hold_in shop/job
	as ci raftctl del dlock/shop/job
	ended shop/job.pid
}

# ---- Changing a token

# Starts a holder, a waiter and a watch with the token ci.
start_clients() {
	as ci hold_in shop/job --ttl "$1"
	as ci in_background waiter dlock --ttl "$1" shop/job touch ran
	waiter=$pid
	as ci in_background watch raftctl watch shop/ --since 0
	watch=$pid
	wait_for 60 has_queued 1
	watch_reports first
}

watch_reports() {
	raftctl put "shop/$1" 1
	wait_for 60 has_line watch.out "shop/$1"
}

holder_left_ms() { dlock who shop/job --json | jq 'select(.state != "waits").left_ms'; }
holder_has_renewed() {
	local before=$left_ms
	left_ms=$(holder_left_ms)
	[ "$left_ms" -gt "$before" ]
}

clients_survive_token_changes() {
	start_clients 30
	add_token next --write shop/
	mv next.token ci.token
	raftctl token rm ci
	watch_reports second
	left_ms=$(holder_left_ms)
	wait_for 60 holder_has_renewed

	raftctl token rm next
	raftctl put shop/during-gap 1
	wait_for 60 has_line waiter.err 'token is unknown'
	add_token next --write shop/
	mv next.token ci.token
	wait_for 60 has_line watch.out during-gap
	watch_reports third
	left_ms=$(holder_left_ms)
	wait_for 60 holder_has_renewed

	[ ! -e ran ]
	kill "$holder"
	exits_with 143 wait "$holder"
	wait "$waiter"
	[ -e ran ]
}

clients_stop_after_removal() {
	use_short_ttl
	start_clients "$ttl"
	expect_expiry
	raftctl token rm ci
	raftctl put shop/secret 1
	as mate dlock shop/job true
	ended shop/job.pid
	exits_with 70 wait "$holder"
	grep -q 'token is unknown' shop/job.err
	exits_with 77 wait "$watch"
	exits_with 77 wait "$waiter"
	run -1 grep secret watch.out
	[ ! -e ran ]
}

@test "a holder, a waiter and a watch survive changes of their token" {
	clients_survive_token_changes
}

@test "a holder, a waiter and a watch survive changes of their token over the encrypted channel" {
	clients_survive_token_changes
}

@test "a holder and a watch stop after their token is removed" {
	clients_stop_after_removal
}

@test "a holder and a watch stop after their token is removed over the encrypted channel" {
	clients_stop_after_removal
}

@test "all that wait for a lock, a seat or a turn exit with 77 after their token is removed" {
	local name pids=()
	hold_in shop/job
	ratelimit -N shop/rate 1/15s -- true
	in_background seat bulkhead --store "$DLOCK_STORE" -N shop/seats -j 1 -- \
	    sh -c 'touch seated; exec sleep 600'
	wait_for 60 test -e seated
	as ci in_background plain dlock shop/job touch ran
	pids+=("$pid")
	as ci in_background restart dlock --restart=always shop/job touch ran
	pids+=("$pid")
	as ci in_background limited dlock -w 10m shop/job touch ran
	pids+=("$pid")
	as ci in_background bulkhead bulkhead --store "$DLOCK_STORE" -N shop/seats -j 1 -- touch ran
	pids+=("$pid")
	as ci in_background watch dlock watch shop/job
	pids+=("$pid")
	wait_for 60 has_queued 4
	wait_for 60 test -s watch.out
	as ci in_background rate ratelimit -N shop/rate 1/15s -- touch ran
	pids+=("$pid")
	raftctl token rm ci
	for name in "${pids[@]}"; do exits_with 77 wait "$name"; done
	[ ! -e ran ]
}

@test "--on-away run does not apply to a refused token, and a token that is cut off is refused" {
	run -77 as ci ratelimit --on-away run -N bank/rate 1/h -- touch ran
	run -77 as ci ratelimit check --on-away run -N bank/rate 1/h
	SHOAL_TOKEN=$(cut -c 1-40 ci.token) run -77 dlock bank/job touch ran
	[ ! -e ran ]
}

@test "a wrapped command finds a relative token file from another directory" {
	SHOAL_TOKEN_FILE=ci.token dlock shop/job \
	    sh -c 'cd / && dlock assert && raftctl put shop/a 1'
	run -77 as ci raftctl ls shop
	[[ $output == *'end the prefix with a slash'* ]]
}
