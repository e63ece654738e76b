# Tests sagas in ordinary scripts, as documented in sagarun-script(1).

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/sagarun"
load "$tests/../lib/examples"

setup() { sagarun_setup; }
teardown() { sagarun_teardown; }

# script: writes the file job, with the common first lines and then the lines from stdin.
script() {
	{
		echo '#!/bin/sh -e'
		echo 'eval "$(sagarun begin -i "$1")"'
		cat
	} >job
	chmod +x job
}

# bats test_tags=quick
@test "a successful script runs each step once, even when it is run again" {
	script <<-'END'
	vol=$(sagarun step mkvol --undo 'echo "-$(cat "$SAGA_OUT")" >>did' -- \
	    sh -c 'echo vol >>did; echo v7')
	echo "got $vol" >>seen
	sagarun step attach --undo "echo -attach $vol >>did" -- \
	    sh -c 'echo attach $1 >>did' sh "$vol"
	sagarun commit
	END
	./job one
	is one committed
	./job one
	did vol attach v7
	[ "$(paste -sd, seen)" = "got v7,got v7" ]
	sed -i 's/commit/step more -- true \&\& &/' job
	run -5 --separate-stderr ./job one
	[[ $stderr == *"the script has changed: 'one' was committed without step 'more'"* ]]
	is one committed
}

# bats test_tags=quick
@test "a script that fails undoes its steps in reverse order and keeps its exit status" {
	script <<-'END'
	sagarun step a --undo 'echo -a >>did' -- sh -c 'echo a >>did'
	sagarun step b --undo 'echo -b >>did' -- sh -c 'echo b >>did'
	exit 7
	END
	run -7 ./job one
	did a b -b -a
	[ "$(events one SagaUndoing | jq -r .said)" = "the script exited with status 7" ]
	run -1 --separate-stderr ./job one
	[[ $stderr == *"'one' failed earlier and was rolled back; use a new id"* ]]
	did a b -b -a
}

# bats test_tags=quick
@test "a failed step exits with the status of its command, and the script can continue" {
	script <<-'END'
	sagarun step a --undo 'echo -a >>did' -- sh -c 'echo a >>did; exit 9' ||
	    echo "status $?" >>did
	sagarun step b --retry 1 -- no-such-command || echo "status $?" >>did
	sagarun step c -- sh -c 'echo c >>did'
	sagarun commit
	END
	run -0 ./job one
	did a status 9 status 127 c
	is one committed
	script <<-'END'
	sagarun step a --undo 'echo -a >>did' -- sh -c 'echo a >>did'
	sagarun step b -- sh -c 'exit 3'
	END
	rm did
	run -3 ./job two
	did a -a
}

# bats test_tags=quick
@test "a killed script continues where it stopped when it is run again" {
	script <<-'END'
	sagarun step a -- sh -c 'echo a >>did; echo 1'
	[ -e go ] || kill -9 $$
	sagarun step b -- sh -c 'echo b >>did'
	sagarun commit
	END
	run -137 ./job one
	is one open
	touch go
	./job one
	did a b
}

@test "a new run waits for a step that outlived its killed script" {
	script <<-'END'
	sagarun step b -- sh -c 'echo b >>did; until [ -e go ]; do sleep 0.01; done; echo b. >>did'
	sagarun commit
	END
	./job one 3>&- &
	wait_for 60 grep -qsx b did
	kill -9 $! "$(pgrep -P $! sagarun)"
	./job one 3>&- &
	touch go
	wait $!
	did b b.
}

# bats test_tags=quick
@test "a rerun script exits with status 5 if the command or undo of a recorded step has changed" {
	script <<<"sagarun step a -- true
	    kill -9 \$\$"
	run -137 ./job one
	script <<<"sagarun step a -- true again"
	run -5 --separate-stderr ./job one
	[[ $stderr == *"the script has changed: step 'a' had a different command"* ]]
	script <<<"sagarun step a --undo x -- true"
	run -5 ./job one
	script <<<"sagarun step a -- test"
	run -5 ./job one
}

@test "a script that exits with status 3, 4 or 5 is rolled back unless sagarun refused a step" {
	for status in 3 4 5; do
		script <<-END
		sagarun step a --undo 'echo -a >>did' -- sh -c 'echo a >>did'
		sh -c 'exit $status'
		sagarun commit
		END
		rm -f did
		run "-$status" ./job "command$status"
		did a -a
	done
	# A refusal that the script has ignored does not prevent the rollback.
	script <<-'END'
	sagarun step a --undo 'echo -a >>did' -- sh -c 'echo a >>did'
	sagarun step a -- other || :
	sagarun step b -- true
	exit 5
	END
	rm did
	run -5 ./job passed
	did a -a
	script <<-'END'
	sagarun step a --undo 'echo -a >>did' -- sh -c 'echo a >>did'
	sagarun step a -- other
	END
	rm did
	run -5 --separate-stderr ./job refused
	[[ $stderr == *"'refused' is not committed"* ]]
	did a
	# A refusal in an earlier run that was killed does not prevent the rollback either.
	script <<-'END'
	[ ! -e did ] || exit 5
	sagarun step a --undo 'echo -a >>did' -- sh -c 'echo a >>did'
	sagarun step a -- other || kill -9 $$
	END
	rm did
	run -137 ./job killed
	run -5 ./job killed
	did a -a
}

@test "a script that exits on a refused step is not rolled back, even if another step succeeds" {
	script <<-'END'
	sagarun step a --undo 'echo -a >>did' -- sh -c 'echo a >>did'
	sagarun step first -- sh -c 'echo x >in; read -r _ <go' &
	read -r _ <in
	sagarun step a -- other & # both wait for the first step
	refused=$!
	bash await 1
	sagarun step b -- true &
	bash await 2
	echo >go
	wait $!
	wait $refused
	END
	# `await N` waits until N processes are blocked on the locks of the saga.
	cat >await <<-'END'
	locks=$(stat -c ':%i ' "$SAGARUN_STORE"/sagarun/saga-one.{lock,waits})
	until [ "$(grep -e '->' /proc/locks | grep -cF "$locks")" -ge "$1" ]; do
		read -rt 0.01 <>tick || :
	done
	END
	mkfifo in go tick
	run -5 ./job one
	did a
}

@test "a script that fails after the pivot is not rolled back" {
	script <<-'END'
	sagarun step a --undo 'echo -a >>did' -- sh -c 'echo a >>did'
	sagarun pivot
	[ -e go ]
	sagarun commit
	END
	run -1 --separate-stderr ./job one
	[[ $stderr == *"cannot be rolled back, because its pivot"* ]]
	did a
	touch go
	./job one
	did a
	is one committed
}

@test "a script that exits without a commit gets a warning" {
	script <<<"sagarun step a -- true"
	run -0 --separate-stderr ./job one
	[[ $stderr == *"'one' is not committed: run the script again, or "*"'sagarun undo one"* ]]
	run -0 sagarun resume --due
	sagarun undo one --why x
}

# traps SHELL ID: runs a failing script that sets traps before and after begin.
traps() {
	cat >traps <<-'END'
	trap 'echo "before $?" >>did' EXIT
	main() {
		eval "$(sagarun begin -i "$1" || echo exit 75)"
		case $1 in *in) trap 'echo "it'"'"'s in $?" >>did' EXIT ;; esac
	}
	main "$1"
	trap 'echo hangup' HUP
	(trap 'echo "sub $?" >>did' EXIT; exit 4) || :
	case $1 in
	*behind) trap 'echo "behind $?" >>did' INT EXIT ;;
	*none) trap - EXIT ;;
	*own) trap 'sagarun leave $?; echo own >>did' EXIT ;;
	esac
	sagarun step a --undo 'echo -a >>did' -- sh -c 'echo a >>did'
	exit 7
	END
	# shellcheck disable=SC2086 # a shell and its options
	run -7 $1 traps "$2"
}

@test "a script is rolled back even if it sets its own traps before or after begin" {
	local shell
	for shell in 'sh -e' dash bash 'bash -e' 'bash --posix'; do
		remove_store
		rm -f did
		traps "$shell" before
		did sub 4 a -a before 7
		rm did
		traps "$shell" in
		did sub 4 a -a "it's" in 7
		rm did
		traps "$shell" behind
		did sub 4 a -a behind 7
		rm did
		traps "$shell" none
		did sub 4 a -a
		rm did
		traps "$shell" own
		did sub 4 a -a own
	done
}

@test "a subshell can be a saga without running the traps of its script" {
	local shell
	cat >job <<-'END'
	trap 'echo script >>did' EXIT
	(
		eval "$(sagarun begin -i one)"
		trap 'echo subshell >>did' EXIT
		sagarun step a --undo 'echo -a >>did' -- sh -c 'echo a >>did'
		exit 7
	) || echo "$?" >>did
	END
	for shell in dash bash 'bash --posix'; do
		remove_store
		rm -f did
		$shell job
		did a -a subshell 7 script
		remove_store
		rm -f did
		sed /subshell/d job >short
		$shell short
		did a -a 7 script
	done
}

@test "in bash, ERR, DEBUG and RETURN traps behave the same with and without sagarun begin" {
	cat >traps <<-'END'
	trap 'echo err1' ERR
	$begin
	trap 'echo "err2 $?"' ERR
	false
	trap - ERR
	false
	trap 'echo debug' DEBUG
	:
	trap - DEBUG
	f() { trap 'echo "return $1"' RETURN; echo in; }
	f x
	echo out
	trap - RETURN
	trap 'echo "usr1 $?"' USR1
	kill -USR1 $$
	trap -p USR1
	END
	sed 's/^\$begin$/eval "$(sagarun begin -i one)"/' traps >with
	sed '/^\$begin$/d' traps >without
	bash without >native
	bash with >saga
	diff native saga
}

@test "in a script without set -e, commit fails after a failed step unless --failed names it" {
	cat >job <<-'END'
	eval "$(sagarun begin -i "$1")"
	sagarun step a --undo 'echo -a >>did' -- sh -c 'echo a >>did'
	sagarun step b -- false
	sagarun step c -- false
	sagarun commit $2
	END
	run -1 --separate-stderr sh job one
	[[ $stderr == *"step 'b' has failed, and the shell runs without -e; "*"--failed b'"* ]]
	did a -a
	run -1 sh job two '--failed b'
	run -0 sh job three '--failed b --failed c'
	is three committed
	run -64 sh job four '--failed x'
	sed -i 's/false$/false || :/' job
	run -0 sh -e job five
	run -1 sh job six
}

@test "resume --due reports only once that the script of an unfinished saga was killed" {
	script <<-'END'
	sagarun step a --undo 'echo -a >>did' -- sh -c 'echo a >>did'
	until [ -e go ]; do sleep 0.01; done
	sagarun commit
	END
	./job one 3>&- &
	wait_for 60 grep -qs a did
	run -4 --separate-stderr sagarun resume one
	[ "$stderr" = "sagarun: 'one' is open: its script is still running" ]
	run -0 sagarun resume --due
	kill -9 $!
	wait $! || [ $? -eq 137 ]
	run -4 --separate-stderr sagarun resume one
	[[ $stderr == *"'one' is open: run its script again, or "*"'sagarun undo one --why TEXT'" ]]
	run -4 --separate-stderr sagarun resume -q one
	[ -z "$stderr" ]
	run -3 --separate-stderr sagarun resume --due
	[[ $stderr == *"'one' is not committed, and its script is no longer running: "* ]]
	[[ $stderr == *"no longer running: run it again, or "* ]]
	run -0 --separate-stderr sagarun resume --due
	[ -z "$stderr" ]
	touch go
	./job one
	did a
	is one committed
}

@test "sagarun step does not expand placeholders in the arguments of its command" {
	script <<-'END'
	sagarun step a -- echo '${id}' '$${id}' "a  b"
	sagarun step b --timeout 50ms --retry 1 -- sleep 100 || echo "status $?"
	sagarun step c --once --check 'exit 0' --undo true -- sh -c 'kill -9 $$'
	sagarun commit
	END
	run -0 --separate-stderr ./job one
	[ "$output" = '${id} $${id} a  b
status 124' ]
}

@test "when begin fails the script ends" {
	printf 'eval "$(sagarun begin -i "$1")"\necho here >>did\n' >job
	run -64 sh job "a b"
	run -64 sh job ""
	define "$(step a)"
	sagarun run s.json -i one
	run -5 sh job one
	did a
	run -65 sagarun run - <<<'{"saga":"s","script":true,"steps":[]}'
}

@test "step, pivot and commit need an existing saga and valid arguments" {
	run -64 sagarun begin
	run -64 sagarun begin -i x a b
	assert_usage_errors sagarun <<-'END'
	step a -- true
	pivot
	commit
	END
	SAGA_ID=one assert_usage_errors sagarun <<-'END'
	step
	step a
	step "" -- true
	step a --timeout soon -- true
	END
	SAGA_ID=one run -66 sagarun step a -- true
}

# done_steps N: generates the journal of a script with N completed steps, in the format that all
# releases write.
done_steps() {
	awk -v n="$1" 'function event(type, id, data) {
		printf "{\"type\":\"%s\",\"id\":\"%s\",\"data\":{%s}}\n", type, id, data
	}
	BEGIN {
		event("SagaBegun", "SagaBegun-0", "\"saga\":\"script\",\"params\":{}," \
		    "\"definition\":{\"saga\":\"script\",\"script\":true,\"steps\":[]}")
		for (i = 1; i <= n; i++) {
			step = "\"step\":\"s" i "\",\"phase\":\"run\",\"attempt\":1"
			event("StepAdded", "StepAdded-" i * 3 - 2, \
			    "\"definition\":{\"id\":\"s" i "\",\"run\":[\"echo\",\"" i "\"]," \
			    "\"output\":\"text\",\"dir\":\"/\"}")
			event("StepStarted", "StepStarted-" i * 3 - 1, step)
			event("StepEnded", "one:s" i ":1", step ",\"result\":\"ok\"," \
			    "\"why\":\"exit\",\"status\":0,\"output\":\"" i "\"")
		}
	}' | evlog -s "$SAGARUN_STORE" append -q saga-one
}

@test "a saga has at most 10,000 steps, and the last step sees all earlier outputs" {
	done_steps 9999
	export SAGA_ID=one
	run -0 sagarun step s7 -- echo 7
	[ "$output" = 7 ]
	run -5 sagarun step s7 -- echo 8
	run -0 sagarun step last -- jq -r '.steps | length, .s9999.output' /dev/fd/8
	[ "$output" = $'9999\n9999' ]
	run -65 --separate-stderr sagarun step more -- sh -c 'echo more >>did'
	[ "$stderr" = "sagarun: 'one' has 10000 steps, which is the limit" ]
	[ ! -e did ]
	run -0 sagarun step last -- jq -r '.steps | length, .s9999.output' /dev/fd/8
	sagarun commit
	is one committed
	run -0 sagarun step s9999 -- echo 9999
	[ "$output" = 9999 ]
	define "$(printf '{"id":"s%d","run":"x"},' {1..10000}){\"id\":\"more\",\"run\":\"x\"}"
	run -65 sagarun plan s.json
	[[ $output == *"expected an array of 1 to 10000 steps"* ]]
}

@test "each step of a script sees all earlier outputs, also after the script is killed and rerun" {
	mkfifo go
	printf '#!/bin/sh\ngrep -o output "$SAGA_CONTEXT" | wc -l\n' >outputs
	chmod +x outputs
	script <<-'END'
	i=0
	while [ $((i += 1)) -le 25 ]; do
		case $i in
		17) sagarun step s17 -- sh -c 'sh -c "read -r _ <go; cat <&8" >late 2>&1 &' ;;
		20) sagarun step s20 -- ./outputs && [ -e killed ] || { : >killed; kill -9 $$; } ;;
		*) sagarun step "s$i" -- ./outputs ;;
		esac
		[ $i != 22 ] || touch "$(local_dir)"/one.context # makes the file look outdated
	done
	sagarun commit
	END
	run -137 ./job one
	run -0 --separate-stderr ./job one
	[ "$output" = "$(seq 0 24 | sed '/^16$/d')" ]
	[ "$(events one StepStarted | wc -l)" -eq 25 ]
	echo >go
	wait_for 60 jq -e '.steps | length == 16' late
}

@test "sagarun step obeys TERM even if it is about to write output to a full pipe" {
	script <<-'END'
	sagarun step big -- sh -c 'seq 100000; echo $$ $PPID >began; read x <release' ||
	    echo $? >status
	END
	mkfifo release stalled
	exec 6<>stalled
	./job a >stalled 2>messages 3>&- 6<&- &
	started $!
	wait_for 60 test -s began
	read -r command watcher <began
	read -r runner < <(ps -o ppid= -p "$watcher")
	# While the watcher is stopped, sagarun cannot learn that the command has ended.
	kill -STOP "$watcher"
	echo >release
	wait_for 60 gone "$command"
	kill -TERM "$runner"
	# Wait until sagarun has read TERM, which is bit 0x4000 of the pending signals.
	wait_for 60 grep -q '^ShdPnd:.*[0-38-b]...$' "/proc/$runner/status"
	wake "$watcher"
	wait_for 60 test -s status
	[ "$(<status)" -eq 4 ]
	exec 6<&-
}

@test "the examples of the man page run" {
	run_examples "$tests/../../man/sagarun-script.1"
	is vol7 undone
}
