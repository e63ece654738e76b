# Kills dcache at each of its system calls; see tests/lib/killed.bash.

# shellcheck disable=SC2030,SC2031,SC2034,SC2317 # killed_at_each_call uses these definitions

load ../lib/killed
load ../lib/released_stores

setup() {
	killed_setup
	export DCACHE_STORE=cache
	may_stay+='|^cache/v-' # bookkeeping entries of `run`, which expire
}
teardown() { killed_teardown; }

# After any kill, the result is complete or absent, so the next caller gets it or runs the command.
@test "dcache run: a kill leaves either the complete output in the cache or no entry" {
	world() { dcache set a 0 x; }
	victim() { dcache run 1h --tag t --key k -- seq 2000; }
	promise() {
		if dcache why --key k >/dev/null; then
			dcache run 1h --key k -- false | cmp - <(seq 2000)
		fi
		dcache run 1h --tag t --key k -- seq 2000 | cmp - <(seq 2000)
		dcache run 1h --key k -- false | cmp - <(seq 2000)
	}
	killed_at_each_call
}

@test "dcache run: a kill during a failing refresh keeps the old cached output" {
	world() { dcache run 0 --key k -- seq 2000; }
	victim() { dcache run 0 --stale 1h --key k -- false; }
	promise() { dcache run 1h --key k -- false | cmp - <(seq 2000); }
	killed_at_each_call
}

@test "dcache run: a kill during a refresh with --early leaves complete output in the cache" {
	world() { dcache run 0 --key k -- seq 2000; }
	victim() { dcache run 0 --early --key k -- seq 2000; }
	promise() { dcache run 1h --key k -- false | cmp - <(seq 2000); }
	killed_at_each_call
}

@test "dcache forget: a retry after a kill removes the cached output" {
	world() { dcache run 1h --tag t --key k -- echo old; }
	victim() { dcache forget --key k && dcache forget --tag t; }
	promise() {
		[ "$status" -ne 0 ] || [ "$(dcache run 1h --key k -- echo new)" = new ]
		dcache forget --tag t
		[ "$(dcache run 1h --key k -- echo new)" = new ]
	}
	killed_at_each_call
}

@test "dcache set, dcache touch, dcache del, dcache pipe: a kill leaves no partial value" {
	world() { seq 2000 | dcache set a; }
	victim() {
		seq 3000 | dcache set a && dcache touch a 1h && echo 'set b 0 x' | dcache pipe &&
		    dcache del a
	}
	promise() {
		dcache get a >now || [ "$?" -eq 1 ]
		[ ! -s now ] || seq 2000 | cmp -s - now || seq 3000 | cmp - now
		dcache set a 0 again
		[ "$(dcache get a)" = again ]
	}
	killed_at_each_call
}

@test "dcache incr: after a kill, the counter has either the old or the incremented value" {
	world() { dcache incr n 5; }
	victim() { dcache incr n; }
	promise() { [[ $(dcache incr n) == [67] ]]; }
	killed_at_each_call
}

@test "dcache keygen: a retry after a kill succeeds, and a further call keeps the same key" {
	world() { :; }
	victim() { dcache keygen key; }
	promise() { [ "$(dcache keygen key)" = "$(dcache keygen key)" ]; }
	killed_at_each_call
}

@test "dcache get: a kill while the store moves out of STATE_DIRECTORY loses nothing" {
	unset DCACHE_STORE
	unpack_case dcache-state-directory
	world() { cp -a ../service .; }
	victim() { STATE_DIRECTORY=$PWD/service dcache get greeting; }
	promise() {
		[ "$(STATE_DIRECTORY=$PWD/service dcache get greeting)" = hello ]
		diff -r -x lock ../service service/dcache
	}
	killed_at_each_call
}
