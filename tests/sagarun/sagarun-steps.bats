# A step of a script either behaves as its command line suggests, or prints a warning or an error.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/sagarun"

setup() { sagarun_setup; }
teardown() { sagarun_teardown; }

# script: writes the file job, with the lines from stdin after `begin`.
script() {
	{
		echo '#!/bin/sh -e'
		echo 'eval "$(sagarun begin -i "$1" || echo exit 75)"'
		cat
	} >job
	chmod +x job
}

count() { grep -cF -- "$1" <<<"$stderr" || :; }

# bats test_tags=quick
@test "--stdin gives the whole input to each attempt, also when another step writes it" {
	script <<-'END'
	sagarun step make -- cat big | sagarun step copy --stdin --on 7 -- \
	    sh -c 'cat >"copy$SAGA_ATTEMPT"; [ "$SAGA_ATTEMPT" = 2 ] || exit 7'
	sagarun step empty --stdin -- wc -c </dev/null
	echo port=80 | sagarun step conf --stdin -- tee app.conf
	sagarun commit
	END
	head -c 5000000 /dev/urandom >big
	run -0 --separate-stderr ./job one </dev/null
	[ "$output" = $'0\nport=80' ]
	cmp big copy1
	cmp big copy2
	[ "$(count 'standard input')" = 0 ]
	echo other >app.conf
	run -0 --separate-stderr ./job one </dev/null
	[ "$(cat app.conf)" = other ]
	[ "$(count 'has changed')" = 0 ]
}

@test "a rerun script warns that it ignores the changed stdin of a step that is already done" {
	script <<-'END'
	echo "$2" | sagarun step conf --stdin -- tee app.conf
	sagarun commit
	END
	./job one port=80
	run -0 --separate-stderr ./job one port=81
	[ "$output" = port=80 ]
	[[ $stderr == *"input of step 'conf' has changed"*"new input is ignored"* ]]
	[ "$(cat app.conf)" = port=80 ]
}

@test "an interrupted step with --stdin is retried by rerunning its script, and not by resume" {
	script <<-'END'
	echo "port=${2:-80}" >input
	sagarun step conf --stdin -- \
	    sh -c '[ -e go ] || { touch started; exec sleep 600; }; cat >app.conf' <input
	sagarun commit
	END
	./job one 3>&- &
	wait_for 60 test -e started
	pid=$(pgrep -P $! sagarun)
	kill "$pid"
	exits_with 4 wait $!
	touch go
	run -3 sagarun resume --due
	run -4 sagarun resume one
	[[ $output == *"'one' is open: run its script again"* ]]
	[ ! -e app.conf ]
	run -0 ./job one 81
	[[ $output == *"input of step 'conf' has changed"*"further attempts get the new input"* ]]
	[ "$(cat app.conf)" = port=81 ]
}

@test "without --stdin a step warns once about each pipe or file, and leaves it unread" {
	script <<-'END'
	sagarun step plain -- cat
	echo lost | sagarun step piped -- cat
	while read -r host; do sagarun step "to-$host" -- cat; echo "$host"; done <hosts
	sagarun step quiet -- cat </dev/null
	sagarun commit
	END
	printf '%s\n' a b c >hosts
	run -0 --separate-stderr sh -c ': | ./job one'
	[ "$output" = $'a\nb\nc' ]
	[ "$(count "step 'piped' does not get the pipe")" = 1 ]
	[ "$(count "step 'to-a' does not get the file")" = 1 ]
	[ "$(count 'add --stdin')" = 2 ]
	run -0 --separate-stderr ./job two <hosts
	[ "$(count "step 'plain' does not get the file")" = 1 ]
}

# bats test_tags=quick
@test "a script gets one warning if it uses the same step name twice" {
	script <<-'END'
	sagarun step first -- true
	for H in a b; do export H; sagarun step deploy -- sh -c 'echo $H >>did'; done
	[ -e go ] || kill -9 $$
	sagarun commit
	END
	run -137 --separate-stderr ./job one </dev/null
	[ "$(count "step 'deploy' is named twice")" = 1 ]
	[ "$(count "'one'")" = 0 ]
	touch go
	run -0 --separate-stderr ./job one </dev/null
	[ "$(count 'named twice')" = 1 ]
	[ "$(count "'one' continues an earlier run")" = 1 ]
	run -0 --separate-stderr ./job one </dev/null
	[ "$(count 'named twice')" = 1 ]
	[ "$(count "'one' was already committed at 20")" = 1 ]
	did a
}

# bats test_tags=quick
@test "run reports a saga that was already committed" {
	define "$(step a)"
	run -0 sagarun run s.json -i one
	[ -z "$output" ]
	run -0 --separate-stderr sagarun run s.json -i one
	[[ $stderr == *"'one' was already committed at "*"use a new id" ]]
	run -0 sagarun run s.json -i one -q
	[ -z "$output" ]
	did a
}

@test "a commit warns about each failed step, unless --failed names that step" {
	script <<-'END'
	sagarun step dump -- false | cat
	sagarun step known -- false || :
	sagarun commit --failed known
	END
	run -0 --separate-stderr ./job one
	is one committed
	[ "$(count "committed although step 'dump' has failed")" = 1 ]
	[ "$(count although)" = 1 ]
}

@test "a literal placeholder can be escaped as the error message suggests" {
	script <<-'END'
	sagarun step a --undo "$2" -- true
	false
	END
	run -64 ./job one "echo '\${id}' >>did"
	[[ $output == *'write \${ outside single quotes'* ]]
	run -64 ./job two "echo '\${steps.a.output}' >>did"
	[[ $output == *'write \${ outside single quotes'* ]]
	run -1 ./job three 'echo "\${id}" \${steps.a.output} >>did'
	define '{"id":"a","run":"echo \"\\${key}\" >>did"}'
	sagarun run s.json
	did '${id}' '${steps.a.output}' '${key}'
}

@test "step --on selects the exit statuses and other failures that are retried" {
	script <<-'END'
	sagarun step a --retry 5 -- sh -c 'echo a >>did; exit 7' || echo $?
	sagarun step b --retry 2 --on 7,timeout --on signal -- \
	    sh -c 'echo b >>did; exit 7' || echo $?
	sagarun step c --on 7 -- sh -c 'echo c >>did; kill -9 $$' || echo $?
	sagarun step d --on 0 -- true || echo $?
	sagarun commit
	END
	run -0 --separate-stderr ./job one
	[ "$output" = $'7\n7\n1\n64' ]
	did a b b c
	[[ $stderr == *"'a' is not retried: status 7 is a final failure unless --on lists it"* ]]
	[[ $stderr == *"'b' has failed in all 2 attempts"* ]]
	[[ $stderr == *"'c' is not retried: --on does not list 'signal'"* ]]
}

@test "a step's output is preserved byte for byte, also when the script is rerun and for its undo" {
	script <<-'END'
	for f in bare blank lines latin long; do
		sagarun step $f --undo "cat \$SAGA_OUT >$f.undo" -- cat $f >$f.out
		cmp $f $f.out
	done
	sagarun commit
	END
	printf x >bare
	echo >blank
	printf 'x\n\n\n' >lines
	printf 'caf\351\0\n' >latin
	seq 200000 >long
	./job one
	./job one
	mv "$(local_dir)"/one:long.output away
	run -74 ./job one
	[[ $output == *"the output of step 'long' is lost"* ]]
	cmp long long.out
	mv away "$(local_dir)"/one:long.output
	sagarun undo one --why test
	head -c -1 latin | cmp - latin.undo
	head -c -1 long | cmp - long.undo
	sagarun gc --older 0
	[ "$(ls "$(local_dir)")" = steps ]
}

@test "check warns of two steps that wait for the same signal" {
	define '{"id":"b","wait":{"signal":"ok"}},{"id":"c","wait":{"signal":"ok"}}'
	run -0 --separate-stderr sagarun check s.json
	[[ $stderr == *"'b' and 'c' both wait for the signal 'ok'"* ]]
}

@test "a definition in YAML is refused with a command that converts it" {
	printf 'saga: s\nsteps:\n' >s.yaml
	run -65 sagarun run s.yaml
	[[ $output == *"yq -o json FILE | sagarun run -"* ]]
}

@test "wait.until accepts the time formats of date(1) and databases if they have a zone" {
	define '{"id":"a","wait":{"until":"2020-03-04 10:00:00+0000"}},
	    {"id":"b","wait":{"until":"${params.at}"}}' '"params":{"at":{}}'
	sagarun run s.json -p 'at=2020-03-04 10:00+01'
	run -4 sagarun run s.json -p 'at=2200-03-04 10:00:00+00:00'
	run -64 sagarun run s.json -p 'at=2020-03-04 10:00:00'
}
