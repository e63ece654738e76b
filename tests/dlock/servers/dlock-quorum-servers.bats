# Tests redis+quorum:// when some of the servers are down or have restarted empty.

load ../lib/dlock

setup() { dlock_setup; }
teardown() { dlock_teardown; }

# end_one I, begin_one I: stop and start server I, which loses all its data.
end_one() { redis_at "$1" shutdown nosave || :; }
begin_one() {
	(one_of_three "$1") &
	started $!
	wait_for 60 redis_serves "redis$1"
}

# knows I: succeeds if server I has recorded a holder of the lock.
knows() { [ "$(redis_at "$1" hlen dlock:job)" -gt 1 ]; }

@test "locks work with a minority of servers down; a majority down gives status 69" {
	hold job
	end_one 1
	run -75 dlock -n job true
	dlock -n other true
	dlock who job
	kill "$holder"
	dlock job true
	run -1 --separate-stderr dlock doctor --json
	jq -s -e 'any(.state == "bad" and (.text | startswith("some servers do")))' <<<"$output"
	end_one 3
	run -69 --separate-stderr dlock job touch ran
	[[ $stderr == "dlock: redis+quorum: 1 of 3 servers replied: '127.0.0.1': "* && ! -e ran ]]
	run -69 dlock who job
}

@test "dlock does not wait for a single unresponsive server" {
	link drop s1
	use_short_ttl
	hold job --ttl "$ttl"
	run -75 dlock -w $((ttl + 1)) job true
	kill "$holder"
	dlock job true
	link drop s2
	run -69 --separate-stderr dlock -n job touch ran
	[[ $stderr == "dlock: redis+quorum: 1 of 3 servers replied" && ! -e ran ]]
}

@test "servers that restart without their data, one at a time, do not free a held lock" {
	local i
	use_short_ttl
	hold job --ttl "$ttl"
	for i in 1 2 3; do
		end_one $i
		begin_one $i
		wait_for 60 knows $i
	done
	run -75 dlock -n job true
	[ "$(jq -r .event job.status)" = taken ]
}

@test "a caller that does not get a majority releases its partial lock" {
	local i
	for i in 2 3; do redis_at $i hset dlock:job other "9999999999999 x 1 {}"; done
	run -75 dlock -w 0.1 job touch ran
	[ ! -e ran ]
	run ! knows 1
}

@test "the password and the database number apply to all servers" {
	local i
	(umask 077 && echo secret >password)
	dlock --store "$DLOCK_STORE/1" job redis-cli -s redis2 -n 1 hlen dlock:job >got
	[ "$(cat got)" -eq 2 ]
	for i in 1 2 3; do redis_at $i config set requirepass secret; done
	run -77 --separate-stderr dlock job touch ran
	[[ $stderr == *"Authentication required"* && ! -e ran ]]
	dlock --store "$DLOCK_STORE?password-file=password" job true
	run -77 --separate-stderr dlock --store "redis://localhost?socket=$PWD/redis1" job true
	[[ $stderr == *"Authentication required"* ]]
	echo wrong >password
	run -77 dlock --store "$DLOCK_STORE?password-file=password" job true
}

@test "a server that is slower than the majority to accept the login still records the lock" {
	local i
	(umask 077 && echo secret >password)
	for i in 1 2 3; do redis_at $i config set requirepass secret; done
	export REDISCLI_AUTH=secret
	link delay=20 s3 up
	# The key remains after the release, so it shows whether server 3 granted the lock.  On a
	# busy machine the replies arrive in random order, and the server can miss its short
	# deadline, so the test looks for three successes in a row.
	all_have_it() {
		for i in 1 2 3; do
			redis_at 3 del dlock:job
			dlock --store "$DLOCK_STORE?password-file=password" job true || return
			[ "$(redis_at 3 exists dlock:job)" = 1 ] || return
		done
	}
	wait_for 60 all_have_it
}

@test "a quorum needs at least three distinct servers" {
	local store=redis+quorum://
	run -78 --separate-stderr dlock --store ${store}a,b job true
	[[ $stderr == "dlock: redis+quorum:// needs three servers or more, but 2 were given"* ]]
	run -78 --separate-stderr dlock --store ${store}a,b:1,a job true
	[[ $stderr == "dlock: redis+quorum://: 'a' is listed twice"* ]]
	run -78 dlock --store "${store}a,b,c?socket=x" job true
	run -78 --separate-stderr dlock --store redis://a,b,c job true
	[[ $stderr == *"for several, use "*redis+quorum:// ]]
}

@test "unknown host names fail immediately, without retries" {
	local names=$B/tests/programs/resolver_preload.so url
	local -x ASAN_OPTIONS=${ASAN_OPTIONS-}:verify_asan_link_order=0
	for url in redis+quorum://a,b,c redis://a etcd://a; do
		run -69 env LD_PRELOAD="$names" FAULT_NAMES=none dlock --store "$url" job touch ran
		[[ $output == "dlock: "*"'a"* && $output != *"trying again"* && ! -e ran ]]
	done
}
