# Tests a dlock that runs inside another dlock for the same lock.

load lib/dlock

setup() { dlock_setup; }
teardown() { dlock_teardown; }

# bats test_tags=quick
@test "an exclusive lock is refused inside a command that holds the same lock with --holders 2" {
	run -75 dlock --holders 2 db dlock db touch ran
	[[ $output == *"cannot be taken exclusively"* ]]
	run -75 dlock --holders 2 db dlock --holders 1 db touch ran
	run -75 dlock --holders 2 db dlock cache,db touch ran
	run -75 dlock --holders 2 db sh -c 'eval "$(dlock hold db --pid $$)"; touch ran'
	[ ! -e ran ]
	dlock --holders 2 db dlock --holders 2 db dlock -s db true
	dlock --holders 1 db dlock db true
}

@test "an inner --max-hold ends only the inner command" {
	run -0 dlock q sh -c 'dlock --max-hold 0.1 q sleep 1000; echo "went on after $?"'
	[[ $output == *"went on after 124" ]]
	dlock q sh -c 'dlock --max-hold 1h q \
	    sh -c "dlock assert && test \$DLOCK_OWNER = $DLOCK_OWNER"'
}

# bats test_tags=quick
@test "a fence inside the same fence is refused instead of waiting forever" {
	run -75 timeout 120 dlock fence --token 5 f dlock fence --token 5 ./f touch ran
	[[ $output == *"would deadlock"* && ! -e ran ]]
	dlock fence --token 5 f dlock fence --token 5 g true
	# shellcheck disable=SC2094 # an inherited descriptor without the lock is not an obstacle
	dlock fence --token 5 f true 8<f
}

@test "--once inside a command that already holds the same lock is refused with status 75" {
	run -75 dlock a dlock --once a true
	[[ $output == *"so --once cannot be used here"* ]]
}

@test "calls that share a turn with their producer still exclude each other" {
	echo 'mkdir busy || touch overlap; seq 10000 >/dev/null; echo >>ran; rmdir busy' >work
	timeout 120 dlock job sh -c 'dlock job seq 200000 | xargs -P4 -n 10000 dlock job sh work'
	[[ ! -e overlap && $(wc -l <ran) -eq 20 ]]
}

@test "an inner call shares the turn of a command that has opened its FIFO" {
	mkfifo fifo
	timeout 120 dlock job sh -c 'dlock job seq 3 >fifo & dlock job cat fifo >got; wait'
	seq 3 | cmp - got
}

@test "the jobs of make take turns, although they share its pipe" {
	needs make
	echo 'mkdir busy || touch overlap; seq 100000 >/dev/null; rmdir busy' >work
	printf 'all: a b c d e f\na b c d e f:\n\t+@dlock job sh work\n' >Makefile
	MAKEFLAGS='' timeout 120 dlock job make -s -j 4
	[ ! -e overlap ]
}

@test "a service that an inner call starts keeps the outer lock, but blocks no later inner call" {
	local inner
	mkfifo gate
	for inner in 'dlock job' 'bulkhead -N job -j 1 --'; do
		timeout 120 dlock job sh -c "$inner sh -c 'cat gate &'; $inner touch second" 3>&-
		rm second
		run -75 dlock -n job true
		: >gate
		dlock -w 60 job true
	done
}
