# Tests what the guards report to an enclosing vigil run when they do not run their command.

load lib/guard
load ../lib/verdict

setup() {
	guard_setup
	export BREAKER_STORE=$PWD/state RATELIMIT_STORE=$PWD/state DLOCK_STORE=$PWD/locks
	breaker -N open -- true
	breaker trip open
}
teardown() { guard_teardown; }

# bats test_tags=quick
@test "an open breaker is reported to vigil as breaker-open, also with a fallback or in a chain" {
	verdict_is '75 breaker-open' breaker -N open -- touch ran
	[[ $(jq -r .skip_detail record) == "breaker: 'touch' was not run: 'open' is open"* ]]
	verdict_is '0 breaker-open' breaker -N open --else 'deadline 1m -- true' -- touch ran
	breaker -N closed --else-last last -- touch ran
	rm ran
	verdict_is '0 breaker-open' breaker -N open --else-last last -- touch ran
	verdict_is '75 breaker-open' deadline 1m -- backoff -n 2 --delay 1ms -- \
	    breaker -N open -- touch ran
	verdict_is '0 breaker-open' deadline 1m -- sh -c 'breaker -N open -- touch ran; true'
	[ ! -e ran ]
}

# bats test_tags=quick
@test "a fallback that fails is reported to vigil as a failure, not as a skipped run" {
	verdict_is '3 -' breaker -N open --else 'exit 3' -- true
}

@test "a rate limit, a full bulkhead and an expired deadline are reported to vigil as refused" {
	verdict_is '0 -' ratelimit -N api -w 0 1/h -- true
	verdict_is '75 refused' ratelimit -N api -w 0 1/h -- touch ran
	bulkhead -N db -j 1 -- sh -c ': >holds; exec sleep 1000' 3>&- &
	started $!
	wait_for 60 test -e holds
	verdict_is '75 refused' bulkhead -N db -j 1 -w 0 -- touch ran
	verdict_is '124 refused' env DEADLINE=1000000000000 backoff -- touch ran
	[ ! -e ran ]
}

@test "a command that a deadline stops is reported as a failure" {
	scenario() {
		verdict_is '124 -' deadline "$limit" -- \
		    sh -c 'breaker -N open -- true; : >refused; sleep 1000'
	}
	with_enough_time 100 scenario test -e refused
}

# bats test_tags=quick
@test "a refusal followed by a successful retry is reported to vigil as a success" {
	echo 'breaker -N open -- true || { breaker reset open; exit 75; }' >try
	verdict_is '0 -' backoff --delay 1ms -- sh try
	ratelimit -N api 5/s -- true
	verdict_is '0 -' backoff -n 0 --delay 1ms -- ratelimit -N api -w 0 5/s -- true
}

@test "a failure followed by refused retries is reported to vigil as a failure" {
	verdict_is '75 failed' backoff -n 2 --for 1m --delay 1ms -- \
	    breaker -N api --in-a-row 1 --open 1h -- sh -c 'exit 3'
	[[ $(jq -r .skip_detail record) == 'a command exited with status 3; then breaker: '* ]]
	verdict_is '75 failed' dlock job backoff -n 2 --delay 1ms -- \
	    sh -c 'breaker -N other --in-a-row 1 --open 1h -- false'
}

@test "the last attempt of backoff determines the skip reason that is reported to vigil" {
	use_noon_zone
	dlock --once=365d job true
	echo '[ "$BACKOFF_TRY" = 2 ] || exec breaker -N open -- true
	    dlock --once=365d job true' >try
	verdict_is '0 slot-done' backoff --delay 1ms -- sh try
}

@test "without an enclosing vigil run, the guards do not set VIGIL_NOTICE" {
	run -1 deadline 1m -- printenv VIGIL_NOTICE
}
