# dcache run: a guard or dlock that skips the command produces no result.
# shellcheck disable=SC2016,SC2086 # Inner shells expand variables, and wrappers are lists of words.

load lib/dcache
load ../lib/verdict

setup() {
	dcache_setup
	export BREAKER_STORE=$PWD/guards RATELIMIT_STORE=$PWD/guards DLOCK_STORE=$PWD/locks
	export VIGIL_STORE=$PWD/runs TALLY_STORE=$PWD/counters SPAN_STORE=$PWD/spans
	guarded=(breaker -N api --else 'echo fallback' -- sh count)
}
teardown() { dcache_teardown; }

# prints TEXT COMMAND...: checks that the command succeeds with this standard output.
prints() {
	run -0 --separate-stderr "${@:2}" </dev/null
	[ "$output" = "$1" ]
}

# hold COMMAND...: keeps this wrapper running until `release` is called.
hold() {
	mkfifo gate
	"$@" sh -c ': >holds; read -r _ <gate' 3>&- &
	holder=$!
	started $holder
	wait_for 60 test -e holds
}

release() {
	echo >gate
	wait "$holder"
	rm gate holds
}

# bats test_tags=quick
@test "a breaker's fallback is not cached, directly or through other wrappers" {
	for wrappers in '' 'env A=1' 'timeout -s INT 60' 'nice -n 1' 'span run s --' \
	    'tally time t --' 'jlog run --' 'deadline 1m --' 'backoff --' 'vigil run job --' \
	    'dlock job' 'dcache run 2h --' 'bulkhead -N b -j 1 --' \
	    'vigil run job -- backoff -- timeout 60 dlock job span run s -- deadline 1m -- env'; do
		echo "wrappers: $wrappers"
		rm -rf ran cache
		breaker trip api
		run -0 dcache run 1h -- $wrappers "${guarded[@]}" </dev/null
		[[ $output == *fallback* ]]
		breaker reset api
		dcache run 1h -- $wrappers "${guarded[@]}" </dev/null
		runs 1
		dcache run 1h -- $wrappers "${guarded[@]}" </dev/null
		runs 1
	done
}

@test "a skip by dlock, ratelimit or bulkhead is not cached, even if its status is a success" {
	hold dlock job
	prints '' dcache run 1h -- dlock -n -E 0 job sh count
	release
	prints 1 dcache run 1h -- dlock -n -E 0 job sh count

	(mkdir empty && cd empty && touch count && dlock --once=1000d daily sh count)
	prints '' dcache run 1h -- dlock --once=1000d daily sh count
	DLOCK_STORE=$PWD/other prints 2 dcache run 1h -- dlock --once=1000d daily sh count

	hold bulkhead -N db -j 1 --
	run -75 dcache run 1h --ok 0,75 -- bulkhead -N db -j 1 -w 0 -- sh count
	release
	prints 3 dcache run 1h --ok 0,75 -- bulkhead -N db -j 1 -w 0 -- sh count

	ratelimit -N api 1/h -- true
	run -75 dcache run 1h --ok 0,75 -- ratelimit -N api -w 0 1/h -- sh count
	RATELIMIT_STORE=$PWD/other prints 4 dcache run 1h --ok 0,75 -- \
	    ratelimit -N api -w 0 1/h -- sh count
}

@test "a script that contains a skipped command is cached" {
	breaker trip api
	echo 'sh count; exec breaker -N api --else true -- false' >job
	for wrappers in '' 'deadline 1m --' 'dlock job' 'vigil run job --'; do
		rm -f ran
		prints 1 dcache run 1h -- $wrappers sh job
		prints 1 dcache run 1h -- $wrappers sh job
	done
}

@test "a result is cached if a retry has run the command after a skip" {
	line=(backoff --delay 0 --between 'breaker reset api' -- env breaker -N api -- sh count)
	breaker trip api
	prints 1 dcache run 1h -- "${line[@]}"
	prints 1 dcache run 1h -- "${line[@]}"
}

@test "a skip does not replace a stale result, also in a background refresh" {
	prints 1 dcache run 0 --stale 1h -- "${guarded[@]}"
	breaker trip api
	prints fallback dcache run 0 --stale 1h -- "${guarded[@]}"
	refresh_was_skipped() {
		dcache run 0 --stale 1h --early -- "${guarded[@]}" </dev/null >>out 2>err
		grep -q 'using a stale result.*has skipped the command' err
	}
	wait_for 60 refresh_was_skipped
	[ "$(sort -u out)" = 1 ]
}

@test "the stale result of an inner dcache is not stored as fresh" {
	local inner=(dcache run 0 --key inner --stale 1h -- sh -c 'test ! -e down && sh count')
	prints 1 "${inner[@]}"
	touch down
	prints 1 dcache run 1h --key outer -- "${inner[@]}"
	rm down
	prints 2 dcache run 1h --key outer -- "${inner[@]}"
	prints 2 dcache run 1h --key outer -- "${inner[@]}"
}

@test "the files that a fallback writes are not stored for --output" {
	line=(dcache run 1h --output made -- breaker -N api --else 'echo fallback >made' --
	    sh -c 'echo live >made')
	breaker trip api
	"${line[@]}" </dev/null
	breaker reset api
	"${line[@]}" </dev/null
	[ "$(<made)" = live ]
}

@test "a skip causes no warning of dcache, which cron would mail" {
	hold dlock job
	run -0 env -i PATH="$PATH" DCACHE_STORE="$DCACHE_STORE" DLOCK_STORE="$DLOCK_STORE" \
	    dcache run 1h -- dlock -n -E 0 job true </dev/null
	[ -z "$output" ]
	CI=true run -0 dcache run 1h -- dlock -n -E 0 job true </dev/null
	[[ $output != *dcache:* ]]
	release
}

@test "an enclosing vigil run learns of each skip" {
	breaker trip api
	verdict_is '0 breaker-open' dcache run 1h -- "${guarded[@]}"
	verdict_is '0 breaker-open' dcache run 1h -- "${guarded[@]}"
	verdict_is '0 breaker-open' dcache run 1h -- deadline 1m -- \
	    sh -c 'breaker -N api -- true; :'
	breaker reset api
	verdict_is '0 -' dcache run 1h -- "${guarded[@]}"
}
