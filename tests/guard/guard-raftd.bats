# Tests ratelimit and bulkhead with a server as the store.  Under its own name, this file uses
# raftd.  The symbolic links servers/guard-STORE.bats run it with other servers.

load "$(dirname "$(realpath "$BATS_TEST_FILENAME")")/lib/servers"
load "$(dirname "$(realpath "$BATS_TEST_FILENAME")")/lib/places"
load "$(dirname "$(realpath "$BATS_TEST_FILENAME")")/lib/rates"
load "$(dirname "$(realpath "$BATS_TEST_FILENAME")")/../lib/verdict"

setup() { servers_setup; }
teardown() { dlock_teardown; }

@test "ratelimit: all clients of a server share one rate limit per name" {
	has_limits || return 0
	ratelimit -N api -w 0 1/h -- true
	run -75 ratelimit -N api -w 30m --status-fd 3 1/h -- touch ran 3>status
	local why="the rate limit 'api' allows the next call in"
	[[ $output == "ratelimit: 'touch' was not run: $why 3"*" s" ]]
	grep -q '^{"event":"refused","name":"api","wait_ms":3[0-9]*,"why":"the rate limit' status
	run -75 ratelimit check -N api 1/h
	ratelimit check -N other 1/h
	ratelimit reset api
	ratelimit check -N api 2/h
	run -1 ratelimit reset nosuch
	[ "$output" = "ratelimit: there is no limit 'nosuch'" ]
	[ ! -e ran ]
}

@test "ratelimit: each caller applies its own rate to a shared limit" {
	has_limits || return 0
	each_caller_applies_its_rate
}

@test "ratelimit: a name may contain slashes" {
	has_limits || return 0
	names_may_contain_slashes
}

@test "ratelimit: a cancelled waiter leaves its turn to the next call" {
	has_limits || return 0
	cancelled_waiters_use_no_turn
}

@test "ratelimit: concurrent callers are admitted exactly up to the --burst limit" {
	local i pids=()
	has_limits || return 0
	for i in {1..20}; do
		(! ratelimit check -N api --burst 5 1/h 2>/dev/null || echo >>"turn.$i") 3>&- &
		pids+=($!)
	done
	wait "${pids[@]}"
	[ "$(cat turn.* | wc -l)" -eq 5 ]
}

@test "ratelimit: the server's clock is used, not the client's" {
	local now
	has_limits || return 0
	[ "$store" != consul ] || skip "by design: Consul tells no time"
	needs_faketime
	now=$(date +%s)
	ratelimit check -N api 1/h
	run -75 at $((now + 86400)) ratelimit check -N api 1/h
	at $((now + 86400)) ratelimit check -N later 1/h
	run -75 ratelimit check -N later 1/h
	[[ $output == *" next call in 3"*" s" ]]
}

@test "ratelimit: used quota stays used after the raftd session of the limit is destroyed" {
	local clock
	[ "$store" = raftd ] || skip "by design: only limits in raftd have a session"
	clock() { raftctl --store "$RATELIMIT_STORE" get ratelimit/api | jq -r .clock; }
	ratelimit check -N api --burst 2 1/h
	clock=$(clock)
	curl -fsS -X PUT "$RATELIMIT_STORE/v1/session/destroy/$clock"
	ratelimit check -N api --burst 2 1/h
	[ "$(clock)" != "$clock" ]
	run -75 ratelimit check -N api --burst 2 1/h
}

@test "ratelimit: a saga step uses the quota on the server, and does not run if it is used up" {
	has_limits || return 0
	export SAGARUN_STORE=$PWD/sagas SAGARUN_KEYS=$PWD/keys
	echo '{"saga":"s","steps":[{"id":"a","ratelimit":"api:1/h","run":"echo a >>did"}]}' >s.json
	sagarun run s.json
	run -75 ratelimit check -N api 1/h
	run -4 sagarun run s.json
	[ "$(cat did)" = a ]
}

@test "an unreachable server gives status 69, which backoff retries" {
	local tool words
	remove_server
	for tool in ratelimit bulkhead; do
		[ "$tool" = bulkhead ] || has_limits || continue
		words="-j 1"
		[ "$tool" = bulkhead ] || words=1/h
		# shellcheck disable=SC2086 # one or two words
		run -69 "$tool" -N api $words -- touch ran
		[ ! -e ran ]
		# shellcheck disable=SC2086
		run -0 --separate-stderr "$tool" -N api --on-away run $words -- echo ran
		[ "$output" = ran ]
		# shellcheck disable=SC2086
		run -69 backoff -n 2 --delay 0 --status-fd 3 -- "$tool" -N api $words -- \
		    true 3>status
		has_line status '"event":"again","try":1,"status":69'
	done
}

@test "ratelimit: a server that does not reply counts as unreachable after 5 seconds" {
	has_limits || return 0
	kill -STOP "$server"
	run -124 deadline 0.2 -- ratelimit -N api --on-away run 1/h -- touch ran
	[ "$output" = "ratelimit: 'touch' was not started: the deadline has passed" ]
	run -69 ratelimit check -N api 1/h
}

@test "the command inherits no connection to the server" {
	local sockets=(find /proc/self/fd/ -lname 'socket:*' -printf '%f\n')
	"${sockets[@]}" >bare
	bulkhead -N disk -j 1 --queue 5 -- "${sockets[@]}" >wrapped
	diff bare wrapped
	has_limits || return 0
	ratelimit -N api 1/h -- "${sockets[@]}" >wrapped
	diff bare wrapped
}

@test "bulkhead: at most N commands run at once, and all of them run" {
	local i pids=()
	cat >work <<-'END'
	mkdir "run.$$"
	set -- run.*
	[ $# -le 3 ] || echo "$#" >>wrong
	echo >>ended
	rmdir "run.$$"
	END
	for ((i = 0; i < 8; i++)); do
		bulkhead -N disk -j 3 -- sh work 3>&- &
		pids+=($!)
	done
	wait "${pids[@]}"
	[ "$(wc -l <ended)" -eq 8 ]
	[ ! -e wrong ]
}

@test "bulkhead: a timeout gives status 75, --queue limits waiters, and they run in order" {
	hold_place disk 1 one
	run -75 bulkhead -N disk -j 1 -w 0 --status-fd 3 -- touch ran 3>status
	[[ $output == *": no place was free in 'disk' (limit: 1); try again when "* ]]
	grep -q '^{"event":"refused","name":"disk","why":"no place was free' status
	run -75 bulkhead -N disk -j 1 --queue 0 -- touch ran
	run -75 deadline 0.5 -- bulkhead -N disk -j 1 -- touch ran
	run -75 dlock -n --holders 1 disk touch ran
	[ ! -e ran ]
	bulkhead -N disk -j 1 -- sh -c 'echo 1 >>order' 3>&- &
	started $!
	wait_for 60 waiting disk 1
	run -75 bulkhead -N disk -j 1 --queue 1 -- true
	[[ $output == *"too many commands are waiting for a place in 'disk' (limit: 1)"* ]]
	bulkhead -N disk -j 1 -- sh -c 'echo 2 >>order' 3>&- &
	started $!
	wait_for 60 waiting disk 2
	echo >one
	wait_for 60 has_line order 2
	[ "$(paste -sd ' ' order)" = "1 2" ]
}

@test "bulkhead: no free place is reported to vigil as refused, and a server outage as a failure" {
	hold_place disk 1 one
	verdict_is '75 refused' bulkhead -N disk -j 1 -w 0 -- touch ran
	verdict_is '75 refused' deadline 0.3 -- bulkhead -N disk -j 1 -- touch ran
	verdict_is '0 -' bulkhead -N other -j 1 -- true
	verdict_is '75 refused' bulkhead -N other -j 1 -- bulkhead -N disk -j 1 -w 0 -- touch ran
	verdict_is '69 -' bulkhead -s "unix:$PWD/none" -N disk -j 1 -w 0 -- touch ran
	verdict_is '0 -' bulkhead -s "unix:$PWD/none" -N disk -j 1 -w 0 --on-away run -- true
	[ ! -e ran ]
}

@test "bulkhead: guards such as breaker and backoff can be chained with a bulkhead on a server" {
	run -3 breaker -N api --in-a-row 1 -- bulkhead -N disk -j 1 -- \
	    backoff -n 2 --delay 0 -- \
	    sh -c 'bulkhead -N disk -j 1 -- echo "try $BACKOFF_TRY" >>tries; exit 3'
	[ "$(paste -sd ' ' tries)" = "try 1 try 2" ]
	[ "$(breaker status --json api | jq -r .state)" = open ]
	run -3 bulkhead --metrics-file m.prom -N disk -j 1 -- deadline 100 -- sh -c 'exit 3'
	grep -qx 'deadline_commands_total{outcome="in-time"} 1' m.prom
	grep -qx 'bulkhead_commands_total{name="disk",outcome="run"} 1' m.prom
	run -127 bulkhead -N disk -j 1 -- nosuch
	run -124 bulkhead -N disk -j 1 -- deadline 0.1 -- sleep 1000
	bulkhead -N disk -j 1 -- true
}

@test "bulkhead: nested commands stay in the limit" { nested_calls_keep_the_limit; }

@test "bulkhead: --close frees the place although a daemon still runs" { close_frees_the_place; }

@test "bulkhead: --slow of a breaker does not count the wait for a place" {
	[ "$store" = raftd ] || skip 'by design: all servers share this code'
	slow_ignores_the_wait
}

@test "bulkhead: --ttl sets the lease of a place" {
	[ "$(bulkhead -N disk -j 1 --ttl 1m -- printenv DLOCK_TTL_MS)" = 60000 ]
	run -64 bulkhead -N disk -j 1 --ttl 0 -- true
}

@test "bulkhead: an enclosing dlock's DLOCK_NAME and DLOCK_TOKEN reach the command unchanged" {
	local url=$DLOCK_STORE
	dlock --store ./locks db sh -c 'bulkhead -s "$0" -N disk -j 1 -- \
	    sh -c "echo \$DLOCK_NAME \$DLOCK_TOKEN; dlock assert"' "$url" >out
	[ "$(<out)" = 'db 1' ]
}

@test "bulkhead: earlier guards in a chain can tell a later guard's refusal from a failure" {
	local -x RATELIMIT_STORE=$PWD/limits
	ratelimit check -N slow 1/h
	run -75 breaker -N api --in-a-row 1 --status-fd 4 -- bulkhead -N disk -j 1 -- \
	    ratelimit -N slow -w 0 1/h -- touch ran 4>status
	[[ $output == "ratelimit: 'touch' was not run: "* && ${#lines[@]} -eq 1 ]]
	grep -q '"outcome":"refused"' status
	breaker check api
	run -0 backoff -n 3 --delay 0 -- bulkhead -N disk -j 1 -- \
	    breaker -N api --in-a-row 1 --open 0.5 -- \
	    sh -c '[ $BACKOFF_TRY != 1 ] && [ -z "$SHOAL_GUARD_HANDOFF" ]'
	backoff -n 2 --delay 0 --on signal -- bulkhead -N disk -j 1 -- \
	    sh -c '[ $BACKOFF_TRY = 2 ] || kill -9 $$'
	bulkhead --metrics-file m.prom -N disk -j 1 -- ratelimit check -N other 1/h
}

@test "assert uses the server that the enclosing dlock was given with --store" {
	local -a outer=(dlock --store "$DLOCK_STORE" job)
	use_state_dir_for_locks
	"${outer[@]}" dlock assert
}

@test "bulkhead: the store of -s does not become the store of the command's locks" {
	local server=$DLOCK_STORE
	use_state_dir_for_locks
	bulkhead -s "$server" -N disk -j 1 -- dlock inner sh -c 'test -d "$DLOCK_HELD_STORE"'
}

@test "bulkhead: without an enclosing lock, it sets DLOCK_NAME and DLOCK_TOKEN for the command" {
	run -0 bulkhead -N disk -j 1 -- sh -c 'echo "$DLOCK_NAME $DLOCK_TOKEN"; dlock assert'
	[[ $output == 'disk '[1-9]* ]]
}

@test "--store before assert overrides the store of the enclosing lock" {
	mkdir other
	run -1 dlock job dlock --store ./other assert
}

@test "bulkhead: the wait for a background process prints one message that suggests --close" {
	mkfifo go
	bulkhead -N disk -j 1 -- sh -c 'cat go &' 2>err 3>&- &
	started $!
	wait_for 60 grep -q 'waiting for process [0-9]* (.*--close' err
	echo >go
	wait $!
	[ "$(wc -l <err)" -eq 1 ]
}

@test "backoff: psql gets its here-document again after a failure" {
	[ "$store" = postgres ] || return 0
	cat >job <<-'END'
	backoff --delay 0 -- "$1" -XqAt -v ON_ERROR_STOP=1 "$POSTGRES_URL" <<'SQL'
	\set try `echo $BACKOFF_TRY`
	select 42 / (:try - 1);
	SQL
	END
	for shell in dash bash; do [ "$($shell job "$POSTGRES_BIN/psql")" = 42 ]; done
}
