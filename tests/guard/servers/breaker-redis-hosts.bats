# Tests a breaker that several hosts share on Redis, including failures of the server.

load ../lib/breaker

setup() { breaker_setup; }
teardown() { guard_teardown; }

redis() { redis-cli -s redis.sock "$@"; }
own_state="breaker: using this host's own state of 'api': redis"

# move_stored_time OFFSET SECONDS: adds SECONDS to the timestamp at this byte offset of the breaker
# state in Redis (lib/guard/breaker_text.c).
move_stored_time() {
	local ns bit bytes=
	redis hget breaker:api state | cut -c 6- | base64 -d >bytes
	ns=$(($(od -An -j "$1" -N 8 -t d8 --endian=little bytes) + $2 * 1000000000))
	for bit in {0..56..8}; do bytes+=$(printf '\\x%02x' $((ns >> bit & 255))); done
	printf '%b' "$bytes" | dd of=bytes bs=1 seek="$1" conv=notrunc status=none
	redis hset breaker:api state "bkr1:$(base64 -w 0 bytes)"
}
saved=0 until=24 probed=64

@test "the failures of all hosts count together, and no host calls once the breaker is open" {
	on_host a fail 3 --open 1h
	on_host b fail 2 --open 1h
	on_host c run -75 breaker -N api -- touch ran
	[ ! -e ran ]
	on_host d breaker reset api
	on_host a breaker -N api -- true
	run -0 ratelimit status
	[[ ${lines[1]} == "breaker  api "*"closed "*" 5 of 6 calls failed, 1 refused" ]]
	BREAKER_STORE=$PWD/host-a run -1 breaker status api
}

@test "if the host of the probe dies, other hosts send a probe after a minute" {
	fail 1 --in-a-row 1 --open 0.01
	wait_for 60 is half-open
	long_command
	STATE_DIRECTORY=$PWD/host-a breaker -N api -- sh long pid 3>&- &
	wait_for 60 test -e pid
	kill -9 $!
	wait_for 60 both_ended pid
	on_host b run -75 breaker -N api -- touch ran
	[[ $output == *"'api' is half-open, and another call "* ]]
	move_stored_time $probed -60
	on_host b breaker -N api -- true
	is closed
}

@test "the clocks of the hosts can be a day off without changing how long a breaker stays open" {
	local now
	needs_faketime
	now=$(date +%s)
	run -7 at $((now - 86400)) breaker -N api --in-a-row 1 --open 2h -- sh -c 'exit 7'
	run -75 breaker -N api -- true
	run -75 at $((now + 86400)) breaker -N api -- true
	[ "$(breaker status --json api | jq '.wait_ms > 3000000 and .wait_ms <= 7200000')" = true ]
}

@test "a server's clock that is set back does not keep the breaker open" {
	fail 1 --in-a-row 1 --open 0.2
	move_stored_time $saved 86400
	move_stored_time $until 86400
	wait_for 60 breaker -N api -- true
}

@test "without the server each host uses its own state, until the server is back" {
	on_host a fail 4
	redis save
	remove_server
	on_host a run -7 breaker -N api --open 1h --metrics-file m.prom -- sh -c 'exit 7'
	[[ $output == "$own_state "* && ${#lines[@]} -eq 1 ]]
	grep -qx 'breaker_local_fallbacks_total{name="api"} 1' m.prom
	grep -qx 'breaker_open{name="api"} 1' m.prom
	on_host a run -75 breaker -N api -- touch ran
	on_host a run -75 breaker check api
	on_host b breaker -N api -- true
	on_host b breaker record --in-a-row 1 --open 1h api failed
	on_host b run -75 breaker check api
	run -69 breaker status
	run -69 breaker status api
	start_redis
	on_host a run -0 breaker -N api -- true
	[ -z "$output" ]
	[ "$(counts)" = 'closed 5 4 0' ]
}

@test "without the server an open breaker stays open, and trip and reset apply only locally" {
	on_host a fail 5 --open 2h
	run -75 breaker -N api -- true
	remove_server
	run -75 breaker -N api --status-fd 4 -- true 4>status
	[ "$(head -n 1 status | jq '.wait_ms > 3000000 and .wait_ms <= 7200000')" = true ]
	run -69 breaker reset api
	[[ $output == "breaker: 'api' was changed only on this host, "* ]]
	breaker -N api -- true
	run -69 breaker trip api
	run -75 breaker -N api -- true
	run -69 breaker reset unknown
	touch file
	STATE_DIRECTORY=$PWD/file/below run -0 breaker -N api -- echo ran
	[[ $output == "breaker: continuing without the breaker 'api': "*"local copy"*ran ]]
}

@test "the result of a call counts locally if the server fails during the call" {
	run -7 breaker -N api --in-a-row 1 --open 1h -- \
	    sh -c 'redis-cli -s redis.sock shutdown nosave; exit 7'
	[[ $output == "$own_state "* ]]
	run -75 breaker -N api -- true
}

@test "a server that hangs delays a call only by the timeout" {
	kill -STOP "$server"
	BREAKER_STORE=$DLOCK_STORE run -0 timeout 60 breaker -N api -- echo ran
	[ "$output" = "$own_state 'localhost': no reply in time"$'\n'ran ]
	run -124 timeout -s KILL 50 deadline 0.1 -- breaker -N api -- touch ran
	set_server_timeout 0.01
	fail 5 --open 1h
	run -75 breaker -N api -- true
	set_server_timeout 2m
	run -78 breaker -N api -- touch ran
	[ ! -e ran ]
}

@test "a breaker still opens if the server is full, or refuses writes or the login" {
	breaker -N api -- true
	redis config set maxmemory 1
	on_host a fail 5 --open 1h
	on_host a run -75 breaker -N api -- true
	[[ $output == "$own_state "*OOM* ]]
	redis config set maxmemory 0 min-replicas-to-write 1
	on_host c fail 5 --open 1h
	on_host c run -75 breaker -N api -- true
	redis config set min-replicas-to-write 0 requirepass secret
	on_host b fail 5 --open 1h
	on_host b run -75 breaker -N api -- true
	run -77 breaker status
}

@test "a host obeys an open breaker on a server that refuses or pauses writes" {
	on_host a fail 5 --open 1h
	redis config set maxmemory 1
	on_host b run -75 breaker -N api -- touch ran
	redis config set maxmemory 0 min-replicas-to-write 1
	on_host c run -75 breaker check api
	redis config set min-replicas-to-write 0
	redis client pause 600000 write
	# A busy machine can miss the short wait for the second reply.
	refuses() { on_host d run breaker check -s "$DLOCK_STORE" api && [ "$status" -eq 75 ]; }
	wait_for 60 refuses
	[ ! -e ran ]
}

@test "a write that is sent twice counts once" {
	redis-cli -s redis.sock monitor >requests 3>&- &
	started $!
	wait_for 60 test -s requests
	fail 1 --in-a-row 1 --open 1h
	run -75 breaker -N api -- true
	wait_for 60 eval '[ "$(grep -c "EVAL.*HINCRBY" requests)" -eq 2 ]'
	sed -n 's/^[^"]*\("EVAL".*HINCRBY\)/\1/p' requests >writes
	breaker reset api
	# Each repeated write must get the reply 1.  On 0, the client would record its result again.
	[ "$(redis <writes | paste -sd ' ')" = '1 1' ]
	[ "$(counts)" = 'closed 1 1 1' ]
}

@test "an unused breaker expires from Redis unless it was opened by breaker trip" {
	days() { echo $((($(redis ttl breaker:api) + 3600) / 86400)); }
	breaker check api
	[ "$(days)" -eq 30 ]
	fail 1 --in-a-row 1 --open 200d
	[ "$(days)" -ge 130 ]
	breaker trip api
	run -75 breaker -N api -- true
	[ "$(redis ttl breaker:api)" -eq -1 ]
	breaker reset api
	[ "$(days)" -eq 30 ]
	[ "$(breaker status --json | jq -r .name)" = api ]
	# A call that began before the state was lost does not open the new breaker.
	run -7 breaker -N api --in-a-row 1 -- sh -c 'redis-cli -s redis.sock flushall; exit 7'
	[ "$(counts)" = 'closed 1 1 0' ]
}

@test "a damaged state is reset, and the state of a newer version is refused" {
	fail 5
	redis hset breaker:api state bkr1:AAAA
	run -0 breaker -N api -- true
	[ "$output" = "breaker: 'api' was reset because its stored state was damaged" ]
	redis hset breaker:api state bkr2:AAAA
	run -78 breaker -N api -- touch ran
	[ "$output" = "breaker: 'api': the breaker's state was written by a newer version" ]
	[ ! -e ran ]
}

@test "watch reports the changes that other hosts make, and outlasts an outage" {
	breaker watch >changes 2>warnings 3>&- &
	started $!
	on_host a breaker trip api
	wait_for 60 grep -q 'api: tripped, was closed' changes
	redis save
	remove_server
	wait_for 60 grep -q 'trying again every second' warnings
	start_redis
	on_host a breaker reset api
	wait_for 60 grep -q 'api: closed, was tripped' changes
	wait_for 60 grep -q 'the server replies again' warnings
}

@test "shoal and vigil report an open shared breaker, a skipped run and an outage" {
	export VIGIL_STORE=$PWD/jobs
	use_state_dir_for_locks
	on_host a breaker trip api
	run -75 vigil run job -- breaker -N api -- true
	vigil ls --json | grep -q breaker-open
	shoal metrics | grep -q '^shoal_breaker_open{store="[^"]*redis://[^"]*",name="api"} 1$'
	run -1 shoal doctor --json
	[[ $output == *'"breaker/open/api"'* ]]
	remove_server
	run -1 shoal doctor --json
	[[ $output == *'"breaker/unavailable"'* ]]
}

@test "a saga step is refused by an open shared breaker, even after the server goes down" {
	export SAGARUN_STORE=$PWD/sagas SAGARUN_KEYS=$PWD/keys
	echo '{"saga":"s","steps":[{"id":"a","breaker":"api","run":"echo a >>did"}]}' >s.json
	sagarun run s.json
	[ "$(counts)" = 'closed 1 0 0' ]
	on_host a fail 5 --open 2h
	run -4 sagarun run s.json
	remove_server
	run -4 sagarun run s.json
	BREAKER_STORE=memcached://localhost run -78 sagarun run s.json
	[ "$(cat did)" = a ]
}
