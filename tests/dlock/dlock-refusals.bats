# Calls that would silently take another lock or limit than the user meant.
bats_require_minimum_version 1.5.0

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export DLOCK_STORE=$PWD/locks STATE_DIRECTORY=$PWD/state
}

@test "dlock and the guards refuse an empty store variable before anything runs" {
	local variable words
	while read -r variable words; do
		# shellcheck disable=SC2086 # The command has several words.
		run -78 env "$variable=" $words touch ran
		[[ $output == *"$variable is empty"* ]]
	done <<-END
		DLOCK_STORE dlock job
		DLOCK_STORE bulkhead -N job -j 1 --
		RATELIMIT_STORE ratelimit -N job 1/s --
		RATELIMIT_STORE ratelimit -N job --on-away run 1/s --
		BREAKER_STORE breaker -N job --
		BACKOFF_STORE backoff --budget job:10% --
	END
	DLOCK_STORE='' run -78 dlock hold --pid $$ job
	DLOCK_STORE='' run -78 dlock who job
	[[ ! -e ran && ! -e state ]]
}

@test "an empty store variable does not stop a call that would not use it" {
	export DLOCK_STORE='' RATELIMIT_STORE='' BREAKER_STORE='' BACKOFF_STORE=''
	dlock --store locks job true
	bulkhead -s locks -N job -j 1 -- true
	ratelimit -s limits -N job 1/s -- true
	breaker -s breakers -N job -- true
	backoff -- deadline 1h -- true
}

@test "a URL after -s is refused, but is a lock's name after --shared" {
	local name
	for name in redis://127.0.0.1:1 http://127.0.0.1:1,127.0.0.1:2 unix:raftd.sock file:dir; do
		run -64 dlock -s "$name" touch ran
		[[ $output == *'write --store for a store'* && ! -e ran ]]
		dlock --shared "$name" true
	done
	run -0 dlock -s "$PWD" true
	[ -z "$output" ]
}

@test "--once is refused with a lock that several callers can hold" {
	run -64 dlock --once=1d -s job touch ran
	run -64 dlock --once --holders 2 job touch ran
	[[ $output == *'needs an exclusive lock'* && ! -e ran ]]
	dlock --once --holders 1 job touch ran
	[ -e ran ]
}

@test "a duration separated from --once by a space is refused" {
	run -64 dlock --once 1d touch ran
	[[ $output == *'write --once=1d'* && ! -e ran ]]
	run -0 sh -ec 'dlock --once=1d 2d true; dlock --once 42 true; dlock --once -- 1d true'
	[ -z "$output" ]
}

@test "dlock audit refuses the path of a program, which it would not run" {
	printf '#!/bin/sh\ntouch ran\n' >job
	dlock audit ./job
	chmod +x job
	run -64 dlock audit ./job
	[[ $output == *"'dlock -- audit COMMAND'"* ]]
	run -64 dlock audit -- ./job
	dlock audit --json ./job
	dlock audit true
	[ ! -e ran ]
	dlock -- audit ./job
	[ -e ran ]
}
