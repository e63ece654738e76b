# Random requests on every route of raftd, with random rights, against the model of model/rights.py.
bats_require_minimum_version 1.5.0

load lib/raftd

setup() {
	needs python3
	raftd_setup
}

teardown() {
	raftd_teardown
}

# play_requests [TOKEN-FILE]: reads the routes from stdin.
play_requests() {
	local seed=${SEED:-$RANDOM}
	echo "SEED=$seed"
	python3 -B "$BATS_TEST_DIRNAME/model/rights.py" "${url#http://}" "$seed" \
	    "$(rounds 2000)" "$@"
}

@test "rights: random requests with replicated tokens agree with the model" {
	start_raftd
	raftd --routes | play_requests
}

@test "rights: random requests with replicated tokens and a token file agree with the model" {
	echo 'admin key operators' >tokens
	start_raftd --token-file tokens
	raftd --routes | play_requests tokens
}

@test "a route that has no rule in the model of rights fails the test" {
	url=unused
	run -1 play_requests < <(raftd --routes && echo 'GET /v1/new read')
	[[ $output == *"routes without a rule: found ['GET /v1/new']"* ]]
}
