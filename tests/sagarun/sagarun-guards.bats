# Tests the guards that are set as keys of a step, as documented in sagarun-format(5).  They share
# their state with the guard commands.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/sagarun"

setup() {
	sagarun_setup
	export BREAKER_STORE=$PWD/breakers RATELIMIT_STORE=$PWD/limits DLOCK_STORE=$PWD/places
}
teardown() { sagarun_teardown; }

state() { breaker status --json "$1" | jq -r .state; }
results() { events "$1" StepEnded | jq -r .why | paste -sd ' '; }

@test "breaker: a breaker that a script has tripped refuses the step until it is reset" {
	define '{"id":"a","breaker":"${params.b}","run":"echo a >>did","undo":"echo -a >>did",
	    "retry":{"max":0,"delay":"50ms","cap":"50ms"}}' '"params":{"b":{}}'
	breaker trip shop/api
	sagarun run s.json -i one -p b=shop/api 3>&- &
	runner=$!
	wait_for 60 refused one
	[ ! -e did ]
	breaker reset shop/api
	wait "$runner"
	[[ $(results one) =~ ^(refused )+exit$ ]]
	did a
	run -1 sagarun run s.json -i two -p b=../b
}
refused() { results "$1" | grep -q refused; }

@test "breaker: a step that an open breaker refuses is retried when the breaker allows it" {
	run -7 breaker -N api --in-a-row 1 --open 2h --open-max 2h -- sh -c 'exit 7'
	define '{"id":"a","breaker":"api","run":"echo a >>did"}'
	run -4 --separate-stderr sagarun run s.json -i one
	[[ $stderr == *"was refused"*": breaker: 'api' is open because calls have failed; try"* ]]
	[ "$(events one StepEnded | jq '.after > 3000 and .after <= 7200')" = true ]
	breaker trip api
	define '{"id":"a","breaker":"api","run":"echo a >>did","retry":{"max":3,"delay":0}}'
	run -1 sagarun run s.json -i two
	[ "$(results two)" = "refused refused refused" ]
	[ ! -e did ]
}

@test "breaker: the failed attempts of a step open the breaker, also for breaker(1)" {
	define '{"id":"a","breaker":"api","run":"exit 75","retry":{"max":5,"delay":0}}'
	run -1 sagarun run s.json -i one
	[ "$(results one)" = "exit exit exit exit exit" ]
	run -75 breaker -N api -- touch ran
	[ ! -e ran ]
	breaker reset api
	define '{"id":"a","breaker":"api","run":["nosuch"],"retry":{"max":1}}'
	run -1 sagarun run s.json -i two
	[ "$(breaker status --json api | jq -r .calls)" = 5 ]
}

@test "breaker: a refused connection counts as a failure, but a 404 reply does not" {
	define '{"id":"a","breaker":"api","http":{"url":"http://127.0.0.1:1/"},
	    "retry":{"max":5,"delay":0}}'
	run -1 sagarun run s.json -i one
	[[ $(state api) == *open ]]
	echo 404 >script
	"$B/tests/programs/answers" port script asked 3>&- &
	server=$!
	wait_for 60 test -s port
	define '{"id":"a","breaker":"web","http":{"url":"http://127.0.0.1:'"$(<port)"'/"}}'
	run -1 sagarun run s.json -i three
	stop "$server"
	[ "$(breaker status --json web | jq -r '.calls + .failures')" = 10 ]
}

@test "ratelimit: a step over its rate limit is delayed, and ratelimit(1) shares that limit" {
	define '{"id":"a","ratelimit":"shop/mail:5/s:2","run":"echo a >>did"},
	    {"id":"b","ratelimit":"shop/mail:5/s:2","run":"echo b >>did"},
	    {"id":"c","ratelimit":"shop/mail:5/s:2","run":"echo c >>did"}'
	sagarun run s.json -i one
	did a b c
	[ "$(results one)" = "exit exit exit" ]
	run -75 ratelimit check -N shop/mail 1/d
	define '{"id":"a","ratelimit":"once:1/h","run":"echo a >>did"}'
	ratelimit check -N once 1/h
	run -4 sagarun run s.json -i two
	[ "$(results two)" = refused ]
	[[ $(events two StepEnded | jq .after) == 3[56]?? ]]
	ratelimit reset once
	sagarun retry two a --why "there is room again"
	sagarun resume two
	did a b c a
	define '{"id":"a","ratelimit":"once:2/h","run":"echo a >>did"}'
	run -4 sagarun run s.json -i three
	[[ $(events three StepEnded | jq .after) == 1[78]?? ]]
}

@test "bulkhead: a step waits while bulkhead(1) holds the only slot of the same bulkhead" {
	define '{"id":"a","bulkhead":"disk:1","run":"echo a >>did"}'
	mkfifo go
	bulkhead -N disk -j 1 -- sh -c 'touch ready; read -r _ <go; echo first >>did' 3>&- &
	wait_for 60 test -e ready
	sagarun run s.json -i one 3>&- &
	runner=$!
	wait_for 60 eval '[ "$(dlock who disk | grep -c ^waits)" -eq 1 ]'
	echo >go
	wait "$runner"
	did first a
}
