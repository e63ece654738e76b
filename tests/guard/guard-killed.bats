# Kills backoff, breaker, bulkhead, ratelimit and deadline at each system call; see
# tests/lib/killed.bash.

# shellcheck disable=SC2030,SC2031,SC2034,SC2317 # killed_at_each_call uses these definitions

load ../lib/killed

setup() { killed_setup; }
teardown() { killed_teardown; }

# Writes the script "work", which logs each attempt and succeeds on the third.
work() {
	cat >work <<-'END'
	echo "$BACKOFF_TRY" >>did
	[ "$BACKOFF_TRY" = 3 ] || exit 1
	echo done
	END
}

# After any kill, no attempt has run twice, and only the output of the last attempt is shown.  A
# command that is killed before it begins also counts as an attempt.
in_order() {
	[ ! -e did ] || sort -cnu did
	[ ! -s ../out ] || [ "$(cat ../out)" = 'done' ]
}

@test "backoff: a kill neither repeats an attempt nor prints partial output" {
	helpers=(work in_order)
	world() { work; }
	victim() { backoff --delay 0 -- bash work; }
	promise() { in_order; }
	killed_at_each_call
}

# After any kill, the breaker still works, and has counted each call at most once.
breaker_goes_on() {
	breaker reset api 2>/dev/null || breaker trip api
	breaker reset api
	breaker -N api -- true 2>err
	[ ! -s err ]
	[ "$(breaker status --json api | jq -r .calls)" -le "$1" ]
}

@test "breaker: after a kill, the breaker can be reset and counts no call twice" {
	export BREAKER_STORE=breakers
	helpers=(breaker_goes_on)
	world() { :; }
	victim() { breaker -N api --in-a-row 1 -- false; }
	promise() { breaker_goes_on 2; }
	killed_at_each_call
}

@test "breaker: after a kill during a probe call, a later success closes the breaker" {
	export BREAKER_STORE=breakers
	world() {
		breaker record --in-a-row 1 --open 0.001 api failed
		until breaker check api 2>/dev/null; do :; done
	}
	victim() { breaker -N api --open 0.001 --open-max 0.001 -- true; }
	promise() { # A killed command counts as a failed probe.
		backoff --delay 0.01 -- breaker -N api -- true
		[ "$(breaker status --json api | jq -r .state)" = closed ]
	}
	killed_at_each_call
}

@test "breaker: the output that --else-last saves is never partial after breaker is killed" {
	export BREAKER_STORE=breakers
	world() { n=1000 breaker -N api --else-last last -- sh -c 'seq $n'; }
	victim() { n=2000 breaker -N api --else-last last -- sh -c 'seq $n'; }
	promise() {
		breaker trip api
		breaker -N api --else-last last -- sh -c 'seq $n' >now
		seq 1000 | cmp -s - now || seq 2000 | cmp - now
	}
	killed_at_each_call
}

@test "breaker trip, breaker reset, breaker record: the breaker still works after a kill" {
	export BREAKER_STORE=breakers
	helpers=(breaker_goes_on)
	world() { breaker -N api -- true; }
	victim() { breaker trip api && breaker reset api && breaker record api failed; }
	promise() { breaker_goes_on 3; }
	killed_at_each_call
}

# After any kill, no two commands overlap, and the slot becomes free again.
@test "bulkhead: after a kill, the slot becomes free and no commands overlap" {
	world() {
		cat >work <<-'END'
		exec 9>>busy
		flock -n 9 || echo "two at once" >>wrong
		read -rt 0.01 <>ends || :
		END
		mkfifo ends
	}
	victim() {
		bulkhead -N disk -j 1 -- bash work &
		bulkhead -N disk -j 1 -- bash work
		wait
	}
	promise() {
		bulkhead -N disk -j 1 -w 30 -- bash work
		[ ! -e wrong ]
	}
	may_stay+='|^locks/disk\.(waits|shares)$' # created when a caller has had to wait
	killed_at_each_call
}

# After any kill, the limiter still admits a call within its burst, and can be reset.
@test "ratelimit, ratelimit check, ratelimit reset: the limiter still works after a kill" {
	export RATELIMIT_STORE=limits
	world() { ratelimit check -N api --burst 9 1/h; }
	victim() {
		ratelimit -N api --burst 9 1/h -- true && ratelimit check -N api --burst 9 1/h &&
		    ratelimit reset api
	}
	promise() {
		ratelimit -N api --burst 9 -w 0 1/h -- true 2>err
		[ ! -s err ]
		ratelimit reset api
		ratelimit check -N api 2/h
	}
	killed_at_each_call
}

@test "ratelimit lines: after a kill, the output is the start of the input, in whole lines" {
	world() { :; }
	victim() { seq 3 | ratelimit lines 1000/s; }
	promise() { seq 3 | head -n "$(wc -l <../out)" | cmp - ../out; }
	killed_at_each_call
}

@test "deadline: after a kill, the hanging command ends and the exit status is not 0" {
	world() { mkfifo never; }
	victim() { deadline -k 0.1 0.2 -- bash -c 'setsid cat never & read -r _ <never'; }
	promise() {
		[ "$status" -ne 0 ]
		# TERM is passed on to the command's process group only, as shoal(7) says.  If that
		# ends the command before the limit, its daemon remains, and exits at end of file.
		if [[ $KILL_MODE == "-s 15" && $status -eq 143 ]]; then
			: >empty
			mv empty never <>./never
		fi
	}
	killed_at_each_call
}
