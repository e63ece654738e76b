# Replicated access tokens in a cluster: lagging followers, open watches, restores and restarts.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
# shellcheck disable=SC2154 # The helpers set the variables.
bats_require_minimum_version 1.5.0

load lib/raftd_load

setup() { raftd_setup; }

teardown() {
	end_faults
	stop_started
	raftd_teardown
}

# Starts three nodes.  Sets $follower, whose URL is $url, and a $RAFTD_STORE without that node.
start_three_nodes() {
	local first
	found_cluster 3
	first=$(wait_for 60 leader)
	follower=$(other_than "$first")
	url=http://${address[$follower]}
	export RAFTD_STORE=http://${address[$first]},${address[$(other_than "$first" "$follower")]}
}

# Holds all that the other nodes send to the follower.  Its own messages still arrive.
make_follower_lag() {
	link hold "$follower" up
	link hold '*' down from "X-Raftd-Name: $follower"
}

ctl() { raftctl --timeout 60s "$@"; }

# add_token NAME ARGUMENT...: saves the new token in the file NAME.token.
add_token() { (umask 077 && ctl token add "$@" >"$1.token"); }

token_names() { ctl token ls "$@" | cut -f 1 | sort | paste -sd ' '; }

# send_as NAME METHOD PATH [CURL-ARGUMENT...]: sends a request with NAME.token to $url, and prints
# the status.  A node without a leader replies with a server error, after which curl retries.
send_as() {
	curl -sS -m 60 --retry 30 --retry-delay 1 -o "body.$BASHPID" -w '%{http_code}' \
	    -H "X-Consul-Token: $(<"$1.token")" -X "$2" "${@:4}" "$url$3"
}

# gets STATUS NAME METHOD PATH [CURL-ARGUMENT...]: fails unless the reply has this status.
gets() {
	local found
	found=$(send_as "${@:2}")
	[ "$found" = "$1" ] || {
		echo "${*:2}: status $found, not $1" >&2
		return 1
	}
}

# has_waiting PATTERN COUNT [CURL-ARGUMENT...]: succeeds if that many requests wait on $url.
has_waiting() {
	curl -sS -m 60 "${@:3}" "$url/metrics" | awk -v pattern="^raftd_waiting_($1) " \
	    -v count="$2" '$0 ~ pattern { n += $2 } END { exit n < count }'
}

has_reached_follower() { gone "$1" || has_waiting 'reads|proposals' 1; }

# while_lagging COMMAND...: starts a request, and ends the lag when the follower has the request.
while_lagging() {
	local pid
	"$@" 3>&- &
	pid=$!
	wait_for 60 has_reached_follower "$pid"
	link pass '*'
	wait "$pid"
}

# ---- Followers that lag

@test "tokens: a lagging follower refuses each kind of write after token rm has returned" {
	local request
	start_three_nodes
	for request in 'PUT /v1/kv/shop/a -d new' 'DELETE /v1/kv/shop/?recurse' \
	    'PUT /v1/txn -d [{"KV":{"Verb":"delete","Key":"shop/a"}}]' 'PUT /v1/session/create'; do
		add_token ci --write shop/
		gets 200 ci PUT /v1/kv/shop/a -d old
		make_follower_lag
		ctl token rm ci
		read -ra request <<<"$request"
		while_lagging gets 403 ci "${request[@]}"
		[ "$(ctl get shop/a)" = old ]
	done
	[ -z "$(ctl session ls)" ]
}

@test "tokens: a removed administrator cannot add a token through a lagging follower" {
	start_three_nodes
	add_token ops --admin
	gets 200 ops GET /v1/tokens
	make_follower_lag
	ctl token rm ops
	while_lagging gets 403 ops PUT /v1/tokens/again -d "admin $(printf %064d 1) again"
	[ -z "$(token_names)" ]
}

@test "tokens: a new token works at once on a lagging follower" {
	local request count=0
	start_three_nodes
	for request in 'PUT /v1/kv/shop/a -d x' 'GET /v1/kv/shop/a' 'GET /v1/kv/shop/a?stale'; do
		make_follower_lag
		add_token "ci$((++count))" --write shop/
		read -ra request <<<"$request"
		while_lagging gets 200 "ci$count" "${request[@]}"
	done
}

put_value_through_follower() { SHOAL_TOKEN_FILE=other.token ctl -s "$url" put shop/b - <value; }

# A node does not read a large body for an unknown token, so the client has to retry.
@test "tokens: a new token can write a large value at once on a lagging follower" {
	start_three_nodes
	head -c 100000 /dev/zero >value
	make_follower_lag
	add_token ci --write shop/
	while_lagging gets 200 ci PUT /v1/kv/shop/a --data-binary @value
	make_follower_lag
	add_token other --write shop/
	while_lagging put_value_through_follower
	ctl get shop/b | cmp - value
	ctl token rm ci
	gets 403 ci PUT /v1/kv/shop/a --data-binary @value
}

@test "tokens: a lagging follower refuses another team's session that it does not know yet" {
	local session
	start_three_nodes
	add_token shop --write shop/
	add_token bank --write bank/
	gets 200 shop PUT /v1/kv/shop/a -d x
	make_follower_lag
	session=$(SHOAL_TOKEN_FILE=bank.token ctl session create --ttl 1h)
	while_lagging gets 403 shop PUT "/v1/session/destroy/$session"
	ctl session ls | grep "$session"
}

# write_with_current_token NAME: writes through this node until the file `stop` exists.  Prints the
# token, whether its removal had returned before the request, and the status.
write_with_current_token() {
	local token state
	until [ -e stop ]; do
		token=$(<current) state=valid
		[ ! -e "removed.$token" ] || state=removed
		curl -s -m 60 -o /dev/null -w "$token $state %{http_code}\n" -X PUT -d x \
		    -H "X-Consul-Token: $token" "http://${address[$1]}/v1/kv/shop/$1" || :
	done
}

all_writers_saw() {
	local name
	for name in "${members[@]}"; do grep -qs "^$(<current) $1" "writes.$name" || return; done
}

@test "tokens: under load, no node accepts a write that was sent after token rm had returned" {
	local name round writers=()
	start_three_nodes
	start_load -t 1000 unix:a.sock unix:b.sock unix:c.sock
	link delay=200 "$follower" up
	link delay=200 '*' down from "X-Raftd-Name: $follower"
	echo raftd-none-"$(printf %064d 0)" >current
	for name in "${members[@]}"; do
		write_with_current_token "$name" >"writes.$name" 3>&- &
		writers+=("$!")
		started "$!"
	done
	for ((round = 0; round < $(rounds 5); round++)); do
		add_token ci --write shop/
		mv ci.token current
		wait_for 60 all_writers_saw 'valid 200'
		ctl token rm ci
		touch "removed.$(<current)"
		wait_for 60 all_writers_saw 'removed 403'
	done
	touch stop
	wait "${writers[@]}"
	run -1 grep 'removed 200' writes.*
	end_load
}

# ---- Open watches and streams

# open_reader FILE TOKEN PATH: starts a GET on $url, whose body and then status go to FILE.
open_reader() {
	curl -sN -w ' %{http_code}' -H "X-Consul-Token: $(<"$2.token")" "$url$3" >"$1" 3>&- &
	readers+=("$!")
	started "$!"
}

# Opens blocking queries with ci.token and a stream with audit.token, and waits until all wait.
open_readers() {
	local index
	readers=()
	ctl put shop/a old
	index=$(ctl get --json shop/a | jq -r .index)
	open_reader seen.key ci "/v1/kv/shop/a?index=$index&wait=10m"
	open_reader seen.tree ci "/v1/kv/shop/?recurse&stale&index=$index&wait=10m"
	open_reader seen.changes ci "/v1/changes/shop/?since=$index&wait=10m"
	open_reader seen.log audit '/v1/log?follow&index=1'
	wait_for 60 has_waiting watches 3 -H "X-Consul-Token: $(<ci.token)"
	wait_for 60 grep -q shop/a seen.log
}

readers_have_ended() {
	local pid
	for pid in "${readers[@]}"; do wait_for 60 gone "$pid" || return; done
}

write_secret() { ctl put shop/a secret && ctl put shop/secret x; }
readers_saw_no_secret() { run -1 grep -e secret -e "$(printf secret | base64)" seen.*; }
queries_were_refused() {
	[ "$(grep -l '^Permission denied.* 403$' seen.key seen.tree seen.changes | wc -l)" = 3 ]
}

@test "tokens: token rm ends open blocking queries and streams on a follower" {
	start_three_nodes
	add_token ci --read shop/
	add_token audit read
	open_readers
	ctl token rm ci
	ctl token rm audit
	readers_have_ended
	queries_were_refused
}

# The follower applies the removals and the writes together.
@test "tokens: open blocking queries and streams on a lagging follower see no later write" {
	start_three_nodes
	add_token ci --read shop/
	add_token audit read
	open_readers
	make_follower_lag
	ctl token rm ci
	ctl token rm audit
	write_secret
	link pass '*'
	readers_have_ended
	readers_saw_no_secret
}

@test "tokens: a removal from the token file ends open blocking queries and streams" {
	local name
	(
		umask 077
		raftctl token add ops --admin --file tokens >ops.token
		raftctl token add ci --read shop/ --file tokens >ci.token
		raftctl token add audit read --file tokens >audit.token
	)
	export SHOAL_TOKEN_FILE=$PWD/ops.token
	for name in a b c; do
		start_node "$name" --bootstrap-expect 3 --token-file tokens --election-timeout 1s \
		    ${address[a]+--join "${address[a]}"}
	done
	export RAFTD_STORE=http://${address[a]},${address[b]}
	url=http://${address[c]}
	open_readers
	raftctl token rm audit --file tokens
	raftctl token rm ci --file tokens
	write_secret
	readers_have_ended
	readers_saw_no_secret
	gets 403 ci GET /v1/kv/shop/a
}

@test "tokens: the removal of another token does not end a stream" {
	start_raftd
	add_token audit read
	add_token old read
	open_reader seen.log audit '/v1/log?follow&index=1'
	wait_for 60 grep -q old seen.log
	ctl token rm old
	ctl put later x
	wait_for 60 grep -q later seen.log
}

# ---- Tokens are not data

# Saves old.snap with the tokens `kept` and `removed`, and then replaces `removed` with `later`.
save_snapshot_and_change_tokens() {
	add_token kept --write shop/
	add_token removed --write shop/
	ctl put shop/a old
	ctl snapshot save old.snap
	ctl token rm removed
	add_token later --write shop/
	ctl put shop/a new
}

# tokens_work_as_changed NODE...: checks the result of save_snapshot_and_change_tokens.
tokens_work_as_changed() {
	local name url
	for name; do
		url=http://${address[$name]}
		[ "$(token_names -s "$url")" = "kept later" ]
		gets 200 kept PUT /v1/kv/shop/b -d x
		gets 200 later PUT /v1/kv/shop/b -d x
		gets 403 later PUT /v1/kv/bank/b -d x
		gets 403 removed GET /v1/kv/shop/b
	done
}

@test "tokens: a restore keeps the current tokens and revives no removed token" {
	start_three_nodes
	save_snapshot_and_change_tokens
	ctl snapshot restore old.snap
	[ "$(ctl get shop/a)" = old ]
	tokens_work_as_changed a b c
}

@test "tokens: a restore or an import into a new cluster brings no tokens" {
	start_raftd
	save_snapshot_and_change_tokens
	start_raftd
	add_token own --read shop/
	ctl snapshot restore old.snap
	ctl import old.snap
	[ "$(token_names)" = own ]
	gets 200 own GET /v1/kv/shop/a
	gets 403 kept GET /v1/kv/shop/a
	gets 403 removed GET /v1/kv/shop/a
}

@test "tokens: an export, a deletion of all keys and the session routes do not touch tokens" {
	local id
	start_raftd
	add_token ci --write shop/
	add_token all write
	ctl put shop/a 1
	[ "$(ctl export | jq -r '.key // empty')" = shop/a ]
	[ -z "$(ctl session ls)" ]
	for id in $(answer GET /v1/log 200 | jq -r '.Session.ID // empty'); do
		answer PUT "/v1/session/destroy/$id" 200
		answer PUT "/v1/session/renew/$id" 404
		[ "$(answer GET "/v1/session/info/$id" 200)" = '[]' ]
		answer PUT "/v1/kv/shop/lock?acquire=$id" 403
	done
	[ -n "$id" ]
	SHOAL_TOKEN_FILE=all.token ctl del --all
	[ -z "$(ctl ls)" ]
	[ "$(token_names)" = "all ci" ]
	gets 200 ci PUT /v1/kv/shop/a -d x
}

@test "tokens: all nodes have the same tokens after a restart" {
	local name
	start_three_nodes
	save_snapshot_and_change_tokens
	for name in a b c; do down "$name" KILL; done
	for name in a b c; do up "$name"; done
	tokens_work_as_changed a b c
}

has_compacted_past() { [ "$(send_as ops GET "/v1/log?index=$1")" = 410 ]; }

@test "tokens: a follower that catches up by a snapshot gets the additions and removals" {
	local last
	start_three_nodes
	add_token ops --admin
	gets 200 ops GET /v1/tokens
	last=$(applied "$follower")
	down "$follower" TERM
	save_snapshot_and_change_tokens
	start_load -t 1000 "unix:$(other_than "$follower").sock"
	for name in "${!address[@]}"; do
		url=http://${address[$name]} wait_for 120 has_compacted_past $((last + 50))
	done
	end_load
	ctl token rm ops
	up "$follower"
	tokens_work_as_changed "$follower"
}

# ---- Teams and administrators

@test "tokens: two teams can use the same Idempotency-Key, and each retry is applied once" {
	local team header='Idempotency-Key: build-1'
	start_raftd
	for team in shop bank; do
		add_token "$team" --write "$team/"
		gets 200 "$team" PUT "/v1/kv/$team/a" -d first -H "$header"
		ctl put "$team/a" second
	done
	for team in shop bank; do
		gets 200 "$team" PUT "/v1/kv/$team/a" -d first -H "$header"
		gets 422 "$team" PUT "/v1/kv/$team/a" -d other -H "$header"
		[ "$(ctl get "$team/a")" = second ]
	done
}

@test "tokens: the log names the token of an administrative change, and shows no secret" {
	start_raftd
	add_token ops --admin
	SHOAL_TOKEN_FILE=ops.token add_token ci --write shop/
	gets 403 ci DELETE /v1/tokens/ops
	answer DELETE "/v1/tokens/ci?token=$(<ops.token)" 200
	wait_for 60 grep -E 'DELETE /v1/tokens/ci.* token=ops ' log
	grep -E 'PUT /v1/tokens/ci.* token=ops ' log
	grep -E 'PUT /v1/tokens/ops.* by="the local user"' log
	run -1 grep -e 'DELETE /v1/tokens/ops' -f ops.token -f ci.token log
}

@test "tokens: a deposed leader checks a write again before it forwards the write" {
	local deposed
	found_cluster 3
	deposed=$(wait_for 60 leader)
	url=http://${address[$deposed]}
	RAFTD_STORE=$url add_token ci --write shop/
	gets 200 ci PUT /v1/kv/shop/a -d old
	follower=$(other_than "$deposed")
	export RAFTD_STORE=http://${address[$follower]}
	RAFTD_STORE+=,${address[$(other_than "$deposed" "$follower")]}
	# The stopped leader reads the request before it can learn of the election.
	kill -STOP "${pid_of[$deposed]}"
	wait_for 60 ctl put other/a v
	ctl token rm ci
	exec 5<>"/dev/tcp/${address[$deposed]/://}"
	printf '%s\r\n' 'PUT /v1/kv/shop/a HTTP/1.1' 'Host: a' "X-Consul-Token: $(<ci.token)" \
	    'Content-Length: 0' '' >&5
	kill -CONT "${pid_of[$deposed]}"
	read -r -t 60 _ status _ <&5
	[ "$status" != 200 ]
	[ "$(ctl get shop/a)" = old ]
}
