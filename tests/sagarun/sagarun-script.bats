# Tests sagas in ordinary scripts, as documented in sagarun-script(1).

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/wrapper"
load "$tests/../lib/examples"

setup() { jobs_setup; }
teardown() { jobs_teardown; }

# bats test_tags=quick
@test "a killed script continues where it stopped, and gets the outputs of its earlier steps" {
	write_job <<-'END'
	vol=$(sagarun step mkvol -- sh -c './note vol; echo v7')
	./note "got $vol"
	[ -e go ] || kill -9 $PPID $$
	sagarun step attach -- ./note attach "$vol"
	END
	run -137 run_job one
	is one open
	touch go
	fails_with 0 "'one' continues an earlier run" run_job one
	is one committed
	did vol got v7 got v7 attach v7
}

# bats test_tags=quick
@test "a script that fails undoes its steps in reverse order, and uses up its id" {
	write_script "sagarun step b --undo './note -b' -- ./note b" 'exit 7'
	run -1 run_job one
	did a b -b -a
	[ "$(events one SagaUndoing | jq -r .said)" = "the command exited with status 7" ]
	fails_with 1 "'one' failed earlier and was rolled back; use a new id" run_job one
	did a b -b -a
}

@test "a step exits with the status of its command, 124 after a timeout, or 127" {
	write_job <<-'END'
	sagarun step a --optional -- sh -c 'exit 9' || ./note $?
	sagarun step b --optional --timeout 50ms --retry 1 -- sleep 100 || ./note $?
	sagarun step c --optional --retry 1 -- no-such-command || ./note $?
	END
	run_job one
	did 9 124 127
}

@test "a script is rolled back if a step's command has a status that sagarun uses for refusals" {
	for code in 3 4 5; do
		write_script "sagarun step b -- sh -c 'exit $code'"
		run -1 run_job "id$code"
	done
	did a -a a -a a -a
}

@test "a new run waits for a step that outlived its killed script" {
	write_script "setsid -w $slow_step"
	crash_run site -i one -- ./job
	start_run site -v -i one -- ./job
	wait_for 60 grep -q 'waiting for a step' run.err
	touch go
	wait "$wrapper"
	did a b b.
}

# bats test_tags=quick
@test "a rerun script exits with status 5 if the command or undo of a recorded step has changed" {
	write_plain 'sagarun step a -- true' "$crash"
	run -137 run_job one
	for words in '-- true again' '--undo x -- true' '-- test'; do
		write_plain "sagarun step a $words"
		fails_with 5 "the script has changed: step 'a' had a different" run_job one
	done
	is one open
}

@test "sagarun step does not expand placeholders in the arguments of its command" {
	[ "$(sagarun run site -- sagarun step a -- echo '${id}' '$${id}' 'a  b')" = \
	    '${id} $${id} a  b' ]
}

@test "--check decides whether a killed step with --once has happened" {
	sagarun run site -- sagarun step a --once --check 'exit 0' -- sh -c './note a; kill -9 $$'
	did a
}

@test "a script and a definition cannot continue each other's sagas" {
	define "$(step a)"
	sagarun run s.json -i one
	run -5 sagarun run s -i one -- ./note x
	did a
	run -65 sagarun run - <<<'{"saga":"s","script":true,"steps":[]}'
}

# bats test_tags=quick
@test "a script that evaluates sagarun begin exits before its work, and learns what to write" {
	while read -r line; do
		printf '%s\n' "$line" './note work' >job
		for shell in sh bash; do
			fails_with 64 'sagarun run NAME [-i ID] -- SCRIPT' "$shell" job </dev/null
		done
	done <<-'END'
	eval "$(sagarun begin -i one)"
	eval "$(sagarun begin -i one site || echo exit 75)"
	eval $(sagarun begin -i one || echo exit 75)
	eval "$(sagarun -s other begin --trust-store --id=one)"
	f() { eval "$(sagarun begin)"; }; f || :
	END
	[[ ! -e did && ! -e other && -z $(ids) ]]
	run -1 sagarun run site -- sh job
	[ ! -e did ]
}

@test "commit and leave, and step and pivot without a wrapper, name the line to write" {
	for words in commit 'commit --failed a' 'leave 0' 'step a -- ./note a' pivot; do
		# shellcheck disable=SC2086 # The variable has several words.
		SAGA_ID=one fails_with 64 'sagarun run NAME [-i ID] -- SCRIPT' sagarun $words
	done
	define '{"id":"a","run":"sagarun step b -- ./note b"}'
	fails_with 1 'sagarun run NAME [-i ID] -- SCRIPT' sagarun run s.json
	[ ! -e did ]
}

@test "a script runs no step after its wrapper has died" {
	write_script 'export -p >variables' "$crash"
	run -137 run_job one
	fails_with 4 'has ended' sh -c '. ./variables; sagarun step b -- ./note b'
	did a
}

@test "step and pivot refuse invalid arguments" {
	usage_errors step <<-'END'
	-- true | missing NAME
	a | belongs before the command
	"" -- true | name is empty
	a --timeout soon -- true | soon
	END
	usage_errors pivot <<<'x | unexpected'
}

# done_steps N: adds N completed steps to the journal of the saga "one", in the format that all
# releases write.
done_steps() {
	awk -v n="$1" 'function event(type, id, data) {
		printf "{\"type\":\"%s\",\"id\":\"%s\",\"data\":{%s}}\n", type, id, data
	}
	BEGIN {
		for (i = 1; i <= n; i++) {
			step = "\"step\":\"s" i "\",\"phase\":\"run\",\"attempt\":1"
			event("StepAdded", "StepAdded-" i * 3 - 2, \
			    "\"definition\":{\"id\":\"s" i "\",\"run\":[\"echo\",\"" i "\"]," \
			    "\"output\":\"text\",\"x-optional\":false,\"dir\":\"/\"}")
			event("StepStarted", "StepStarted-" i * 3 - 1, step)
			event("StepEnded", "one:s" i ":1", step ",\"result\":\"ok\"," \
			    "\"why\":\"exit\",\"status\":0,\"output\":\"" i "\"")
		}
	}' | evlog -s "$SAGARUN_STORE" append -q saga-one
}

@test "a saga has at most 10,000 steps, and the last step sees all earlier outputs" {
	write_plain "$crash"
	run -137 run_job one
	done_steps 9999
	write_plain 'sagarun step s7 -- echo 7' \
	    "sagarun step last -- jq -r '.steps | length, .s9999.output' /dev/fd/8" \
	    'sagarun step more -- ./note more || ./note $?'
	fails_with 1 "'one' has 10000 steps, which is the limit" run_job one
	[ "$output" = $'7\n9999\n9999' ]
	did 65
	define "$(printf '{"id":"s%d","run":"x"},' {1..10000}){\"id\":\"more\",\"run\":\"x\"}"
	run -65 sagarun plan s.json
	[[ $output == *"expected an array of 1 to 10000 steps"* ]]
}

@test "each step of a script sees all earlier outputs, also after the script is killed and rerun" {
	mkfifo go
	printf '#!/bin/sh\ngrep -o output "$SAGA_CONTEXT" | wc -l\n' >outputs
	chmod +x outputs
	write_job <<-'END'
	i=0
	while [ $((i += 1)) -le 25 ]; do
		case $i in
		17) sagarun step s17 -- sh -c 'sh -c "read -r _ <go; cat <&8" >late 2>&1 &' ;;
		*) sagarun step "s$i" -- ./outputs ;;
		esac
		[ $i != 20 ] || [ -e killed ] || { : >killed; kill -9 $PPID $$; }
		[ $i != 22 ] || touch "$1"/one.context # This makes the file look outdated.
	done
	END
	run -137 run_job one "$(local_dir)"
	run -0 --separate-stderr run_job one "$(local_dir)"
	[ "$output" = "$(seq 0 24 | sed '/^16$/d')" ]
	[ "$(events one StepStarted | wc -l)" -eq 25 ]
	echo >go
	wait_for 60 jq -e '.steps | length == 16' late
}

@test "sagarun step obeys TERM even if it is about to write output to a full pipe" {
	write_job <<-'END'
	sagarun step big -- sh -c 'seq 100000; echo $$ $PPID >began; read x <release' ||
	    echo $? >status
	END
	mkfifo release stalled
	exec 6<>stalled
	sagarun run site -- ./job >stalled 2>messages 3>&- 6<&- &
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
