# Kills dlock, and its verbs that write, at each system call.  See tests/lib/killed.bash.

# shellcheck disable=SC2030,SC2031,SC2034,SC2317 # killed_at_each_call uses these definitions

load ../lib/killed

setup() {
	killed_setup
	helpers=(work goes_on)
	may_stay+='|^locks/job\.(waits|shares)$' # created when a caller has had to wait
	export TZ=UTC
}
teardown() { killed_teardown; }

# Writes the script "work", which appends a word to the file "did" and detects a concurrent run.
# After TERM, the script waits briefly before it exits.
work() {
	cat >work <<-'END'
	exec 9>>busy
	flock -n 9 || echo "two at once: $1" >>wrong
	trap 'read -rt 0.05 <>ends; exit 1' TERM
	[ -n "$DLOCK_TOKEN" ] || echo "without the lock: $1" >>wrong
	echo "$1" >>did
	read -rt 0.01 <>ends
	echo "$1." >>did
	END
	mkfifo ends
}

# Asserts that the next caller gets the lock without an overlap, and that the lock is then free.
goes_on() {
	dlock -w 30 job bash work next
	[ ! -e wrong ]
	[ "$(tail -n 1 did)" = next. ]
	if dlock who job; then false; else [ $? -eq 1 ]; fi
}

@test "dlock: after the holder is killed, the next caller gets the lock and no commands overlap" {
	world() { work; }
	victim() { dlock -k 0.3 job bash work one; }
	promise() { goes_on; }
	killed_at_each_call
}

@test "dlock: commands never overlap if one of two competing callers is killed" {
	world() { work; }
	victim() {
		dlock -k 0.3 job bash work one &
		dlock -k 0.3 job bash work two
		wait
	}
	promise() { goes_on; }
	killed_at_each_call
}

@test "dlock: the next caller gets the lock after a --fair or shared caller is killed" {
	world() { work; }
	victim() {
		dlock -k 0.3 -s job true &
		dlock -k 0.3 --fair job bash work one
		wait
	}
	promise() { goes_on; }
	killed_at_each_call
}

@test "dlock: a killed --once job is completed by a retry, and runs at most twice" {
	use_noon_zone
	world() { work; }
	victim() { dlock -k 0.3 --once=1d job bash work one; }
	promise() {
		victim
		[ ! -e wrong ]
		# The job has run.  It runs twice if dlock was killed before it recorded the run.
		[[ "$(paste -sd ' ' did)" =~ ^(one ("one. ")?)?"one one."$ ]]
		victim
		[ "$(grep -c 'one\.' did)" -le 2 ]
	}
	killed_at_each_call
}

@test "dlock hold, dlock release: after a kill in a script, the next caller gets the lock" {
	world() {
		work
		cat >job <<-'END'
		eval "$(dlock hold -k 0.3 job --pid $$ || echo exit 75)"
		bash work one
		dlock release job
		echo free >>did
		END
	}
	victim() { sh job; }
	promise() { goes_on; }
	killed_at_each_call
}

@test "dlock hold: after a kill while the lock is contended, the next caller gets the lock" {
	world() {
		work
		cat >job <<-'END'
		eval "$(dlock hold -k 0.3 job --pid $$ || echo exit 75)"
		bash work one
		END
	}
	victim() {
		dlock -k 0.3 job bash -c '. ./work; read -rt 0.05 <>ends' other &
		sh -e job
		wait
	}
	promise() { goes_on; }
	killed_at_each_call
}

@test "dlock release: the lock can still be taken after release --force is killed" {
	world() { work; }
	victim() {
		dlock -k 0.3 job bash -c '. ./work; read -rt 20 <>ends' other &
		until dlock who job >/dev/null || ! kill -0 $!; do :; done
		dlock release --force job --why "it is stuck"
		kill $!
		wait
	}
	promise() {
		goes_on
		[ "$(dlock audit job --json | wc -l)" -le 1 ]
	}
	killed_at_each_call
}

@test "dlock fence: after a kill, a newer token is accepted and an outdated token is refused" {
	world() { work; }
	victim() { dlock fence --token 5 state bash -c 'DLOCK_TOKEN=5 . ./work' one; }
	promise() {
		local code=0
		dlock fence --token 4 state true || code=$?
		[ "$code" -eq 77 ] || [ ! -e did ]
		dlock fence --token 6 state bash -c 'DLOCK_TOKEN=6 . ./work' next
		if dlock fence --token 5 state touch old; then false; else [ $? -eq 77 ]; fi
		[ ! -e wrong ] && [ ! -e old ]
	}
	killed_at_each_call
}

@test "dlock doctor: after a kill during its lock test, the next caller can get a lock" {
	world() { work; }
	victim() { dlock doctor; }
	promise() { goes_on; }
	killed_at_each_call
}

@test "dlock import: a retry after a kill imports the --once record and the fencing token" {
	use_noon_zone
	world() {
		dlock --store old --once=365d job sh -c 'echo "$DLOCK_TOKEN" >token'
		dlock export --store old >exported
	}
	victim() { dlock import <exported; }
	promise() {
		victim
		dlock -v --once=365d job sh -c 'echo "$DLOCK_TOKEN" >token' 2>skip
		grep -q 'was run already' skip
		[ "$(dlock job printenv DLOCK_TOKEN)" -gt "$(<token)" ]
		[ "$(dlock jobs --name job --json | wc -l)" -eq 1 ]
	}
	killed_at_each_call
}
