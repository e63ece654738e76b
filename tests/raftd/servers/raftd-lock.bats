# The locking protocol of Consul's own client, and Consul's tests for it, written with curl.  A lock
# is a key that a session holds, and contenders wait until the key is free.
bats_require_minimum_version 1.5.0

load ../lib/raftd

setup() {
	raftd_setup
	start_raftd
	flag=3304740253564472344 # This flag marks a key as a lock.
}

teardown() {
	raftd_teardown
}

# session: creates a session as Consul's client does, but without a lock-delay, to save time.
session() {
	answer PUT /v1/session/create 200 \
	    -d '{"Name":"Consul API Lock","TTL":"15s","LockDelay":"0s"}' | jq -r .ID
}
destroy() { [ "$(answer PUT "/v1/session/destroy/$1" 200)" = true ]; }

acquire() { answer PUT "/v1/kv/$1?acquire=$2&flags=$flag" 200 -d "${3-}"; }
release() { answer PUT "/v1/kv/$1?release=$2&flags=$flag" 200 -d "${3-}"; }

# holder KEY [PARAMETER...]: prints the key's session, null or nothing.  The index is in "head".
holder() {
	local key=$1
	shift
	http GET "/v1/kv/$key?$(IFS='&' && echo "$*")" | jq -r '.[0].Session'
}

# take KEY SESSION: waits until the lock is free and tries to acquire it, until that succeeds.
take() {
	local index=0
	while :; do
		while [[ $(holder "$1" wait=15000ms "index=$index") == ????????-* ]]; do
			index=$(header X-Consul-Index)
		done
		[ "$(acquire "$1" "$2")" != true ] || return 0
		index=0
	done
}

# lost KEY SESSION: waits until the session loses the lock, like the holder's background monitor.
lost() {
	local index=0
	mkdir monitor && cd monitor || return
	while [ "$(holder "$1" consistent "index=$index")" = "$2" ]; do
		index=$(header X-Consul-Index)
	done
}

@test "lock: a session can acquire a lock, release it once, and delete its key" {
	s=$(session)
	take lock "$s"
	[ "$(holder lock)" = "$s" ]
	[ "$(answer GET /v1/kv/lock 200 | grep -o '"Flags":[0-9]*')" = "\"Flags\":$flag" ]
	[ "$(release lock "$s")" = true ]
	[ "$(holder lock)" = null ]
	[ "$(release lock "$s")" = false ]
	index=$(answer GET /v1/kv/lock 200 | jq '.[0].ModifyIndex')
	[ "$(answer DELETE "/v1/kv/lock?cas=$index" 200)" = true ]
	destroy "$s"
}

@test "lock: the holder learns that the session was destroyed" {
	s=$(session)
	take lock "$s"
	lost lock "$s" 3>&- &
	monitor=$!
	destroy "$s"
	wait_for 60 gone $monitor
	wait $monitor
	[ "$(holder lock)" = null ]
}

@test "lock: the holder learns that the key was deleted" {
	s=$(session)
	take lock "$s"
	lost lock "$s" 3>&- &
	monitor=$!
	[ "$(answer DELETE /v1/kv/lock 200)" = true ]
	wait_for 60 gone $monitor
	wait $monitor
}

@test "lock: three contenders all acquire it, one after the other" {
	taker() {
		mkdir "$1" && cd "$1" || return
		local s
		s=$(session) && take lock "$s" || return
		# mkdir fails if another contender is in the critical section.
		mkdir ../inside || return
		[ "$(holder lock consistent)" = "$s" ] || return
		rmdir ../inside && [ "$(release lock "$s")" = true ]
	}
	for i in 1 2 3; do
		taker $i 3>&- &
		takers+=($!)
	done
	for pid in "${takers[@]}"; do wait "$pid"; done
	[ "$(holder lock)" = null ]
}

@test "lock: the same session can acquire it again, which updates the value" {
	s=$(session)
	[ "$(acquire lock "$s" first)" = true ]
	[ "$(acquire lock "$s" second)" = true ]
	answer GET /v1/kv/lock 200 >entry
	[ "$(jq -r '.[0].Value | @base64d' entry)" = second ]
	[ "$(jq '.[0].LockIndex' entry)" = 1 ]
}

@test "lock: deleting a released lock's key with an outdated cas index fails" {
	s=$(session)
	answer PUT /v1/kv/other 200 -d x
	[ "$(answer GET /v1/kv/other 200 | jq '.[0].Flags')" = 0 ]
	take lock "$s"
	index=$(answer GET /v1/kv/lock 200 | jq '.[0].ModifyIndex')
	release lock "$s"
	[ "$(answer DELETE "/v1/kv/lock?cas=$index" 200)" = false ]
}

@test "lock: it cannot be acquired during the lock-delay after its session ends" {
	s=$(answer PUT /v1/session/create 200 -d '{"LockDelay":"60s"}' | jq -r .ID)
	take lock "$s"
	destroy "$s"
	[ "$(holder lock)" = null ]
	[ "$(acquire lock "$(session)")" = false ]
}
