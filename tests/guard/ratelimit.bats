# Tests the behavior that ratelimit(1) documents.

load lib/guard
load lib/rates
load ../lib/examples
load ../lib/faults
load ../lib/released_stores

setup() {
	guard_setup
	export RATELIMIT_STORE=$PWD/limits
}
teardown() { guard_teardown; }

@test "the examples of the man page run as they stand" {
	run_examples "$BATS_TEST_DIRNAME/../../man/ratelimit.1"
}

# bats test_tags=quick
@test "a turn (permitted call) later than the -w timeout is refused with status 75" {
	run -7 ratelimit -N api 1/h -- sh -c 'exit 7'
	for i in 1 2; do
		run -75 ratelimit -N api -w 30m --status-fd 3 1/h -- touch ran 3>status
		local why="the rate limit 'api' allows the next call in"
		[[ $output == *"'touch' was not run: $why 3"*" s" ]]
		[[ $(head -n 1 status) == '{"event":"refused","name":"api","wait_ms":3'* ]]
	done
	[ ! -e ran ]
	ratelimit -N other -w 0 1/h -- true
}

@test "a turn (permitted call) later than an enclosing deadline is refused with status 75" {
	ratelimit -N api 1/h -- true
	run -75 deadline 30m -- ratelimit -N api 1/h -- touch ran
	run -75 deadline 30m -- sh -c 'ratelimit -N api 1/h -- touch ran'
	[ ! -e ran ]
}

@test "waiters whose turns are too far away to reserve all run, each with one turn" {
	seq 30 | xargs -P 30 -n 1 ratelimit -N api 10/s -- echo >got
	sort -n got | cmp - <(seq 30)
	[ "$(turns api)" -eq 30 ]
}

@test "a cancelled waiter leaves its turn to the next call" {
	cancelled_waiters_use_no_turn
}

@test "a store that cannot be written refuses the command, unless --on-away run is given" {
	mkdir -p limits/api.rate
	touch file
	for store in limits file/limits; do
		run ! ratelimit -s $store -N api 1/h -- touch ran
		[[ $output == *"'touch' was not run"*'--on-away run'* && ! -e ran ]]
		ratelimit -s $store -N api --on-away run 1/h -- true
		run ! ratelimit check -s $store -N api 1/h
		ratelimit check -s $store -N api --on-away run 1/h
	done
	run -74 sh -c 'ulimit -f 0; exec ratelimit -N sms 1/h -- touch ran'
	[ ! -e ran ]
}

# turns NAME: prints how many calls the rate limit has admitted or scheduled.  The number is read
# from the state file (lib/guard/rate.h).
turns() { od -An -j 56 -N 8 -t u8 "limits/$1.rate" | tr -d ' '; }

# bats test_tags=quick
@test "--burst: N calls can run at once after an idle period" {
	for i in 1 2 3; do
		ratelimit -N api --burst 3 -w 0 1/h -- true
	done
	run -75 ratelimit -N api --burst 3 -w 0 1/h -- true
}

# bats test_tags=quick
@test "each caller applies its own rate to a shared limit" {
	each_caller_applies_its_rate
}

# The sample is from another boot, so its turns count only up to a full burst.
keeps_reserved_turns() { waits_minutes 30 ratelimit check -N api --burst 2 2/h; }

@test "a limit that a release wrote for callers with different rates keeps its turns" {
	unpack_case rate-of-second-caller
	soon_after_writing keeps_reserved_turns
}

# bats test_tags=quick
@test "reset removes a limit" {
	ratelimit -N api 1/h -- true
	ratelimit reset api
	ratelimit -N api -w 0 2/h -- true
	run -1 ratelimit reset nosuch
	[ "$output" = "ratelimit: there is no limit 'nosuch'" ]
}

# bats test_tags=quick
@test "check takes one call from the quota, and exits with status 75 if the quota is used up" {
	ratelimit check -N api 1/h
	run -75 ratelimit check -N api 1/h
	[[ $output == "ratelimit: the rate limit 'api' allows the next call in "*" s" ]]
	run -75 ratelimit -N api -w 0 1/h -- true
}

@test "concurrent callers are admitted exactly up to the --burst limit" {
	local i pids=()
	for i in {1..20}; do
		(! ratelimit check -N api --burst 5 1/h 2>/dev/null || echo >>"turn.$i") 3>&- &
		pids+=($!)
	done
	wait "${pids[@]}"
	[ "$(cat turn.* | wc -l)" -eq 5 ]
}

# bats test_tags=quick
@test "lines passes all input through unchanged" {
	seq 2000 | ratelimit lines 1000000/s | cmp - <(seq 2000)
	printf 'a\n\0b\n\nno end' >odd
	ratelimit lines --burst 9 1/h <odd >same
	cmp odd same
	run -74 bash -c 'echo a | ratelimit lines 1/s >/dev/full'
}

@test "a signal ends the wait" {
	ratelimit -N api 1/h -- true
	ratelimit -N api --status-fd 4 1/h -- touch ran 4>status 3>&- &
	waiter=$!
	wait_for 60 is_waiting_for_turn "$waiter"
	kill "$waiter"
	exits_with 143 wait "$waiter"
	[ "$(<status)" = '{"event":"ended","outcome":"stopped","status":143}' ]
	[ ! -e ran ]
}

@test "--no-reserve: a waiter that is killed uses none of the quota" {
	ratelimit -N api 1/h -- true
	exits_with 124 timeout 0.3 ratelimit -N api --no-reserve 1/h -- touch ran
	[ "$(turns api)" -eq 1 ]
	run -75 ratelimit -N api --no-reserve -w 30m 1/h -- touch ran
	[ ! -e ran ]
	for i in 1 2 3; do ratelimit -N fast --no-reserve 20/s -- echo "$i"; done >order
	[ "$(paste -sd ' ' order) $(turns fast)" = '1 2 3 3' ]
}

@test "check --early admits a call that is almost due, without raising the overall rate" {
	ratelimit check -N api 1/h
	run -75 ratelimit check -N api --early 1m 1/h
	ratelimit check -N api --early 61m 1/h
	run -75 ratelimit check -N api --early 61m 1/h
}

@test "lines does not write the next line until the reader has taken the previous line" {
	# shellcheck disable=SC1091
	source "$BATS_TEST_DIRNAME/../lib/faults.bash"
	seq 50 | ratelimit lines 500/s | {
		wait_for 60 read -rt 0
		hold_fault_for 0.2
		dd bs=4096 count=1 status=none >first
		cat >rest
	}
	[ "$(<first)" = 1 ]
	cmp rest <(seq 2 50)
}

@test "a name with slashes has its own file" {
	names_may_contain_slashes
	ratelimit check -N shop/eu/api 1/h
	[ -f limits/shop+eu+api.rate ]
}

@test "a damaged state file is reset" {
	ratelimit -N api 1/h -- true
	flip_bit limits/api.rate 30
	run -0 ratelimit -N api -w 0 1/h -- true
	[ "$output" = "ratelimit: 'api' was reset because its stored state was damaged" ]
}

@test "invalid arguments are usage errors" {
	assert_usage_errors ratelimit <<-'END'

	5/s -- true
	-N api -- true
	-N api 5 -- true
	-N api 5/x -- true
	-N api 0/s -- true
	-N api 5/s
	-N api 5/s true
	-N a//b 5/s -- true
	-N a/../b 5/s -- true
	-N a/ 5/s -- true
	-N a+b 5/s -- true
	-N api --burst 0 5/s -- true
	-N api --on-away x 5/s -- true
	-N api check 5/s
	check 5/s
	check -N api
	check -N api -w 5 5/s
	lines
	lines 5/s file
	reset
	reset /b
	END
	[ ! -e limits ]
}
