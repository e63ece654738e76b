# Tests dlock hold and dlock release.  Like dlock-conformance.bats, this file runs once for each
# store: the symbolic links dlock-STORE-script.bats run it with real servers.

load "$(dirname "$(realpath "$BATS_TEST_FILENAME")")/lib/dlock"

setup() { dlock_setup; }
teardown() { dlock_teardown; }

# run_script: runs the script on stdin in the background, and sets $script to its pid.
run_script() {
	cat >script
	sh script >out 2>err 3>&- &
	script=$!
	started $script
}
ended_pid() { echo "$1" >ended_pid && ended ended_pid; }
is_free() { exits_with 1 dlock who job >/dev/null; }

# bats test_tags=quick
@test "hold keeps the lock until the script exits, and an inner dlock shares it" {
	run_script <<-'END'
	eval "$(dlock hold job --pid $$)"
	echo "$? $DLOCK_NAME" >got
	dlock assert && dlock -n job sh -c 'test "$1" = "$DLOCK_TOKEN"' - "$DLOCK_TOKEN" &&
	    echo inside >inside
	exec sleep 1000
	END
	wait_for 60 test -s inside
	[ "$(cat got)" = "0 job" ]
	dlock who job --json | jq -e --argjson pid $script \
	    '.for == $pid and (.command | split(" ")[0]) == "sh"'
	run -75 dlock -n job true
	kill -9 $script
	wait_for 60 is_free
	[ -z "$(cat err)" ]
}

# bats test_tags=quick
@test "release ends the lock that dlock hold took for a script, and the script continues" {
	run_script <<-'END'
	eval "$(dlock hold job --pid $$)"
	dlock release job
	echo $? >released
	dlock release job 2>again
	echo $? >>released
	exec sleep 1000
	END
	wait_for 60 eval '[ "$(paste -sd, released)" = 0,1 ]'
	is_free
	has_line again "'job' is not held by this script"
	kill -0 $script
	kill $script
	run -77 --separate-stderr dlock job dlock release job
	[[ $stderr == *"held by an enclosing command, and is released only when"* ]]
}

@test "a script ends although the messages of hold go into a pipe for which it waits" {
	local shell call
	for shell in bash dash; do
		for call in 'main 2>&1 | tee log' 'out=$(main 2>&1); echo "$out"'; do
			run -0 timeout 60 $shell -c \
			    'main() { eval "$(dlock hold job --pid $$)"; echo worked; }; '"$call"
			[ "$output" = worked ]
			wait_for 60 is_free
		done
	done
}

@test "a lost lock stops the script's subshells that run under it, but not an earlier subshell" {
	local call
	mkfifo gate
	for call in '{ lock; body; } 2>&1 | cat' '( (lock; body); touch continued)' \
	    'lock; x=$(body)' 'lock; (trap : TERM; while :; do body || :; done) | cat'; do
		rm -f ./*.pid
		run_script <<-END
		own_pid() { sh -c 'echo \$PPID' >\$1; }
		lock() { eval "\$(dlock hold job -k 200ms --pid \$\$)"; }
		body() { own_pid body.pid; read -r _ <>gate; }
		(own_pid earlier.pid; read -r _ <>gate) &
		$call
		END
		started "$(pid_in earlier.pid)"
		started "$(pid_in body.pid)"
		dlock release --force job --why test
		wait_for 60 ended body.pid
		wait_for 60 is_free
		[ ! -e continued ]
		run ! ended earlier.pid
	done
}

@test "hold fails instead of waiting for a lock that an ended subshell of its script has kept" {
	local shell
	for shell in bash dash; do
		run -75 timeout 60 $shell -c 'main() { eval "$(dlock hold job --pid $$)"; echo $1; }
		    main a | cat; (main b)'
		[[ $output == $'a\n'"dlock: 'job' is still held for this script"*substitution ]]
		wait_for 60 is_free
	done
}

@test "a subshell waits for its sibling's lock, until the sibling releases it or ends" {
	local ending
	mkfifo gate
	for ending in 'dlock release job:0' 'exit 1:75'; do
		rm -f locked status err
		run_script <<-END
		(eval "\$(dlock hold job --pid \$\$)"; : >locked; read -r _ <gate; ${ending%:*}) &
		until [ -e locked ]; do sleep 0.01; done
		(eval "\$(dlock hold -v job --pid \$\$)")
		echo \$? >status
		END
		wait_for 60 has_line err "'job' is held by"
		[ ! -e status ]
		echo >gate
		wait_for 60 test -s status
		[ "$(<status)" = "${ending#*:}" ]
		wait_for 60 is_free
	done
}

@test "a lost lock is reported on the script's own stderr if hold has left a pipe" {
	run_script <<-'END'
	lock=$(dlock hold job --pid $$ 2>&1) && eval "$lock"
	trap 'printf "%0200d\n" 0 >&2; exit' TERM
	touch locked
	sleep 1000 & wait
	END
	wait_for 60 test -e locked
	dlock release --force job --why test
	wait_for 60 ended_pid $script
	wait_for 60 has_line err "'job' was released by"
	# An ordinary user may have to reopen the file, in which the trap then overwrites a line.
	((EUID != 0)) || has_line err "lost 'job'"
}

@test "a script does not run without its lock: it exits with the status of hold" {
	local answer
	hold job
	echo 'eval "$(dlock hold -n job --pid $$)"; touch ran' >script
	run -75 sh script
	echo 'eval "$(dlock hold -n -E 0 job --pid $$)"; touch ran' >script
	run -0 sh script
	echo 'eval "$(dlock hold --no-such-option job --pid $$)"; touch ran' >script
	run -64 sh script
	echo 'eval "$(dlock hold job --pid 1999999999)"; touch ran' >script
	run -64 sh script
	[ ! -e ran ]
	answer=$(dlock hold -n job --pid $$) || [ $? -eq 75 ]
	run -75 sh -c "$answer; touch ran"
	[ ! -e ran ]
}

@test "hold waits for the lock, and gives up if the requesting process is killed" {
	hold job
	dlock hold --ttl 3 job --pid $$ >answer 3>&- &
	local asker=$!
	[ "$store" = s3 ] || wait_for 60 eval 'dlock who job | grep -q ^waits'
	wait_for 60 test -s answer
	kill -9 $asker
	wait_for 60 gone $asker
	kill "$holder"
	dlock job true
	is_free
	run -75 sh -c "$(cat answer); touch ran"
	[ ! -e ran ]
}

@test "a script that loses its lock gets a signal, and KILL if it does not exit" {
	local status=0
	run_script <<-'END'
	trap 'echo lost >>got; while :; do sleep 0.01; done' TERM
	eval "$(dlock hold -k 3 job --pid $$)"
	sh -c 'echo $$ >child; exec sleep 1000'
	END
	wait_for 60 test -s child
	dlock release --force job --why 'it is stuck'
	wait $script || status=$?
	[ "$status" -eq 137 ]
	has_line got lost
	wait_for 60 ended child
	wait_for 60 has_line err "dlock: 'job' was released by .* at $(hostname): it is stuck"
}

@test "a script that loses its lock stops, even if its TERM trap returns" {
	local shell call
	for shell in dash bash; do
		for call in main 'main 2>&1 | cat'; do
			rm -f child traps
			$shell -c 'main() {
				trap "echo TERM >>traps" TERM; trap "echo EXIT >>traps" EXIT
				eval "$(dlock hold job --pid $$)"
				sh -c "echo \$\$ >child; exec sleep 1000"
				touch continued
			}; '"$call" >/dev/null 2>&1 3>&- &
			wait_for 60 test -s child
			dlock release --force job --why test
			[ "$call" != main ] || exits_with 70 wait $!
			[ ! -e continued ]
			[[ $call != main || $(paste -sd, traps) == TERM,EXIT ]]
		done
	done
}

@test "a script with a TERM trap stops if the lock that its subshell has acquired is lost" {
	run_script <<-'END'
	trap : TERM
	main() { eval "$(dlock hold job --pid $$)"; sh -c 'echo $$ >child; exec sleep 1000'; }
	main 2>&1 | cat
	touch continued
	END
	wait_for 60 test -s child
	dlock release --force job --why test
	wait_for 60 ended_pid $script
	[ ! -e continued ]
}

@test "the lock of hold lasts until the script's commands have ended, except for daemons" {
	local ending
	for ending in TERM HUP KILL exit; do
		rm -f ./*.pid
		run_script <<-END
		eval "\$(dlock hold job --pid \$\$)"
		setsid sh -c 'echo \$\$ >daemon.pid; exec sleep 1000' 2>/dev/null &
		sh -c 'echo \$\$ >copy.pid; exec sleep 1000' &
		[ $ending = exit ] || wait
		END
		started "$(pid_in daemon.pid)"
		started "$(pid_in copy.pid)"
		[ $ending = exit ] || kill -$ending $script
		wait_for 60 ended_pid $script
		wait_for 60 eval '[ "$(dlock who job --json | jq .kept_by)" = "$(<copy.pid)" ]'
		run -75 dlock -n -E 0 job true
		[[ $output == *"process $(<copy.pid) "* ]]
		kill "$(<copy.pid)"
		dlock -w 60 job true
		run ! ended daemon.pid
	done
}

@test "a script that follows the previous run at once gets the lock with -n" {
	for _ in 1 2 3 4 5; do sh -c 'eval "$(dlock hold -n job --pid $$)"'; done
}

@test "nested holds are counted, also under a wrapping dlock" {
	cat >script <<-'END'
	set -e
	hold() { eval "$(dlock hold job --pid $$)"; }
	is_taken() { env -u DLOCK_HELD dlock -n job true && exit 9; dlock assert job; }
	hold
	hold
	hold
	dlock release job
	dlock release job
	is_taken
	hold
	dlock release job
	is_taken
	dlock release job
	END
	sh -c '. ./script; env -u DLOCK_HELD dlock -n job true'
	run -77 dlock job sh -c '. ./script; is_taken; dlock release job'
}

@test "a nested hold in a subshell gives its turn back when the subshell ends" {
	run -0 timeout 60 dlock job sh -c 'main() { eval "$(dlock hold job --pid $$)"; echo $1; }
	    main a | cat; (main b); dlock job echo c'
	[ "$output" = $'a\nb\nc' ]
}

# bats test_tags=quick
@test "parallel inner calls take turns, and each can lend its turn again" {
	echo 'mkdir busy || touch overlap; dlock job echo >>ran; rmdir busy' >work
	timeout 120 dlock job sh -c 'seq 8 | xargs -P4 -I{} dlock job sh work | cat'
	[[ ! -e overlap && $(wc -l <ran) -eq 8 ]]
	mkfifo gate
	run -0 timeout 120 dlock job sh -c 'dlock job sh -c "echo >gate; read -r _ <gate" &
	    read -r _ <gate; dlock -n job echo second; echo "status $?"; echo >gate; wait'
	[ "$output" = 'status 75' ]
}

@test "inner calls that a pipe joins share a turn" {
	local line
	for line in 'dlock job seq 100000 | dlock job tail -n 1' \
	    'dlock job seq 100000 | gzip | dlock job gunzip | cat | dlock job tail -n 1' \
	    'dlock job seq 100000 | backoff -- dlock job tail -n 1' \
	    'seq 100000 | tee >(dlock job cat >/dev/null) | dlock job tail -n 1' \
	    'dlock job tail -n 1 <(dlock job seq 100000)' \
	    'x() { y=$(dlock job echo 100000); echo $y; }; x | dlock job cat' \
	    'dlock job seq 100000 | { read -r _; dlock job true </dev/null; tail -n 1; }'; do
		run -0 timeout 120 dlock job bash -o pipefail -c "$line"
		[ "$output" = 100000 ]
	done
}

@test "kill -9 of the background process of hold also stops the script" {
	local status=0
	use_short_ttl
	ttl=$ttl run_script <<-'END'
	eval "$(dlock hold --ttl "$ttl" job --pid $$ 2>job.err)"
	touch taken
	sh -c 'exec sleep 1000'
	END
	wait_for 60 test -e taken
	kill -9 "$(dlock who job --json | jq .pid)"
	wait_for 60 ended_pid $script
	wait $script || status=$?
	[ "$status" -eq 143 ]
	dlock job true
}

@test "a signal URG does not make dlock give up a lock that the store has not revoked" {
	local status=0
	hold job
	kill -URG "$holder"
	kill "$holder"
	wait "$holder" || status=$?
	[ "$status" -eq 143 ]
}

# bats test_tags=quick
@test "release --force stops the holder's command, and records the user and the reason" {
	local status=0
	run -1 dlock release --force job --why 'nobody has it'
	run -0 dlock audit
	[ -z "$output" ]
	hold job
	dlock release --force job --why 'say "hello" to o'\''neil'
	dlock -n job true
	wait "$holder" || status=$?
	[ "$status" -eq 70 ]
	ended job.pid
	has_line job.err "dlock: 'job' was released by .* at $(hostname): say \"hello\" to o'neil"
	hold other
	dlock release other --force --why again
	dlock audit --json | jq -s -e --slurpfile s job.status --arg host "$(hostname)" \
	    '[.[].name] == ["job", "other"] and .[0].why == "say \"hello\" to o'\''neil" and
	     .[0].by.host == $host and .[0].from[0].owner == $s[0].owner and
	     (.[0].time | startswith("20"))'
	[ "$(dlock audit job --json | jq -r .name)" = job ]
	[[ $(dlock audit other) == TIME*" other "*" again" ]]
}

@test "release --force revokes a lock from all its holders" {
	has_places || return 0
	dlock watch job >changes 3>&- &
	started $!
	hold job --holders 2
	local first=$holder
	hold job --holders 2
	wait_for 60 eval '[ "$(grep -c taken changes)" -eq 2 ]'
	dlock release --force job --why both
	wait "$first" || [ $? -eq 70 ]
	wait "$holder" || [ $? -eq 70 ]
	wait_for 60 eval '[ "$(grep -c released changes)" -eq 2 ]'
	dlock -n job true
	dlock audit --json | jq -e '.from | length == 2'
}

@test "hold refuses a --pid that names its own command substitution, but accepts a subshell" {
	for rest in '' '|| echo exit 75'; do
		run -64 bash -c '( eval "$(dlock hold job --pid $BASHPID '"$rest"')"; touch ran )'
		[[ $output == *'p=$BASHPID'* && ! -e ran ]]
	done
	bash -ec 'for _ in 1 2; do
		( p=$BASHPID; eval "$(dlock hold job --pid $p || echo exit 75)"; dlock assert job )
	done'
}

@test "a script can run itself under a lock, and TERM to the script also stops its child" {
	cat >script <<-'END'
	#!/bin/sh
	dlock assert nightly 2>/dev/null || exec dlock -n nightly "$0" "$@"
	sh -c 'echo $$ >"$0"; exec sleep 1000' "$1"; :
	END
	chmod +x script
	./script 'the work.pid' 3>&- &
	started $!
	wait_for 60 test -s 'the work.pid'
	run -75 ./script other.pid
	kill $!
	wait_for 60 dlock -n nightly true
	ended 'the work.pid'
}
