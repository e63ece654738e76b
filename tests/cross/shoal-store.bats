# SHOAL_STORE, and the rules of shoal-postgresql(7) that need no server.
# shellcheck disable=SC2030,SC2031 # each test is a process
bats_require_minimum_version 1.5.0
load ../lib/common

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export SHOAL_ENV=$PWD/settings STATE_DIRECTORY=$PWD/state
	unset DLOCK_STORE
	umask 022
	: >settings
	# This directory has no socket, so no server replies.
	url="postgresql:///shop?host=$PWD"
}

# store_is TEXT: shoal status shows this store for locks.
store_is() { [ "$(shoal status --json | jq -r 'select(.part == "dlock").store')" = "$1" ]; }

@test "RATELIMIT_STORE takes precedence over SHOAL_STORE" {
	echo "SHOAL_STORE=$url" >settings
	run ratelimit check -N api 1/h
	[[ $status != 0 && $output == *PostgreSQL* && ! -e state ]]
	RATELIMIT_STORE=$PWD/state ratelimit check -N api 1/h
	RATELIMIT_STORE=$PWD/state run -75 ratelimit check -N api 1/h
	[ -e state/api.rate ]
	echo "RATELIMIT_STORE=$PWD/own" >settings
	SHOAL_STORE=$url ratelimit check -N api 1/h
	[ -e own/api.rate ]
}

@test "an empty SHOAL_STORE or SAGARUN_STORE is refused before anything runs" {
	local words
	for words in 'dlock job' 'bulkhead -N job -j 1 --' 'ratelimit -N job 1/s --' \
	    'evlog consume c --' 'sagarun run site --' 'sagarun submit --'; do
		# shellcheck disable=SC2086 # The command has several words.
		SHOAL_STORE='' run -78 $words touch ran
		[[ $output == *'SHOAL_STORE is empty'* ]]
	done
	for words in 'sagarun run site -- touch ran' 'sagarun list' 'shoal backup copy'; do
		# shellcheck disable=SC2086
		SHOAL_STORE=$url SAGARUN_STORE='' run -78 $words
		[[ $output == *'SAGARUN_STORE is empty'* ]]
	done
	[[ ! -e ran && ! -e state ]]
}

@test "an empty SHOAL_STORE or SAGARUN_STORE does not stop a call that would not use it" {
	local words
	export SHOAL_STORE='' SAGARUN_STORE='' SHOAL_TRACE=1
	for words in 'vigil run job --' 'span run job --' 'jlog run --' 'tally time t_seconds --' \
	    'deadline 1h --' 'backoff --' 'breaker -N job --' 'dcache run 1h --' \
	    'sagarun -s sagas run site --' 'env DLOCK_STORE=locks dlock job'; do
		# shellcheck disable=SC2086 # The command has several words.
		$words touch ran
		rm ran
	done
}

@test "an empty store in a settings file selects the default directory" {
	printf '%s\n' "SHOAL_STORE=$url" SAGARUN_STORE= >settings
	sagarun run site -- true
	echo SHOAL_STORE= >settings
	use_state_dir_for_locks
	dlock job true
}

@test "with both SHOAL_STORE and FLEET=1, a lock needs DLOCK_STORE" {
	printf '%s\n' FLEET=1 "RAFTD_STORE=$PWD/fleet" >settings
	SHOAL_STORE=$url run -78 dlock job touch ran
	[[ $output == *'select different stores for locks'* ]]
	SHOAL_STORE=$url run -78 bulkhead -N job -j 1 -- touch ran
	[ ! -e ran ]
	SHOAL_STORE=$url DLOCK_STORE=$PWD/fleet dlock job true
	SHOAL_STORE=$url dlock --store fleet job true
	SHOAL_STORE=$url sagarun -s sagas run job -- true
}

@test "SHOAL_STORE must be a URL of PostgreSQL" {
	local value
	for value in "$PWD/dir" redis://u:secret@127.0.0.1:1 '"postgresql://u:secret@/shop"'; do
		SHOAL_STORE=$value run -78 ratelimit -N api 1/h -- touch ran
		[[ $output == *'must begin with postgresql://'* && $output != *secret* ]]
		SHOAL_STORE=$value run -78 dlock job touch ran
	done
	[[ ! -e ran && ! -e dir ]]
}

@test "breaker, dcache and vigil ignore SHOAL_STORE and refuse a PostgreSQL URL" {
	export SHOAL_STORE=$url
	breaker -N api -- true
	vigil run job -- true
	DCACHE_STORE=$PWD/cache dcache run 1m -- true
	url="postgresql://u:secret@/shop?host=$PWD"
	DCACHE_STORE=$url run -78 dcache run 1m -- touch ran
	[[ $output == *postgresql* && $output != *secret* ]]
	BREAKER_STORE=$url run -78 breaker check api
	[[ $output == *postgresql* && $output != *secret* ]]
	VIGIL_STORE=$url run -78 vigil ls
	[[ $output == *postgresql* && $output != *secret* ]]
	[[ ! -e ran && ! -e postgresql: ]]
}

@test "a password is refused in an argument and in the settings, and is never shown" {
	local secret
	for secret in "postgresql://u:secret@/shop?host=$PWD" "$url&password=secret"; do
		run -78 ratelimit check -s "$secret" -N api 1/h
		[[ $output == *password-file* && $output != *secret* ]]
		echo "SHOAL_STORE='$secret'" >settings
		run -78 ratelimit check -N api 1/h
		[[ $output == *password-file* && $output != *secret* ]]
		: >settings
		EVLOG_STORE=$PWD/events SAGARUN_STORE=$PWD/sagas SHOAL_STORE=$secret \
		    run -0 shoal status
		[[ $output == *postgresql://* && $output != *secret* ]]
	done
	for secret in '"postgresql://u:secret@/shop"' postgresql://u:secret@/shop?=1 \
	    postgresql://u:a@secret/b@/shop postgresql://u:secret/a@/shop; do
		RATELIMIT_STORE=$secret run -78 ratelimit check -N api 1/h
		[[ $output != *secret* ]]
	done
}

@test "without libpq, a store in PostgreSQL gives status 78, and a directory still works" {
	# The loader gives up at the first file with the library's name.
	: >libpq.so.5
	export LD_LIBRARY_PATH=$PWD
	SHOAL_STORE=$url run -78 ratelimit -N api 1/h -- touch ran
	[[ $output == *'needs libpq 12 or later'* && ! -e ran ]]
	ratelimit -N api 1/h -- true
}

@test "shoal backup names the stores in PostgreSQL that it does not include" {
	local warning='shoal: stores in PostgreSQL are not included; back them up with pg_dump'
	export SHOAL_STORE=$url SHOAL_ENV=/dev/null
	run -66 shoal backup backups
	[ "${lines[0]}" = "$warning: evlog, sagarun, dlock, ratelimit" ]
	export EVLOG_STORE=$PWD/events
	evlog init
	run -0 --separate-stderr shoal backup backups
	[ "$stderr" = "$warning: sagarun, dlock, ratelimit" ]
	[ "$(jq -r 'select(.name == "evlog").state' "$output/CONTENTS")" = saved ]
	shoal restore --list backups | grep -q '^sagarun .*pg_dump'
	[ ! -e postgresql: ]
}
