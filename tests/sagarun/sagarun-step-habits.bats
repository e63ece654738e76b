# Tests the input, names and values of steps under sagarun run, and starting an id again.
# shellcheck disable=SC2016 # The scripts expand the variables.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/wrapper"

setup() {
	jobs_setup
	seq 3 >rows
	printf '%s\n' '"$@" >>did' '[ "$SAGA_ATTEMPT" = 2 ] || exit 75' >flaky
}
teardown() { jobs_teardown; }

run_in() { timeout 60 sagarun run site -- "$1" -ec "$2"$'\ntrue'; }

@test "a step gets its own file, pipe or here-document" {
	for shell in dash bash; do
		run -0 run_in $shell \
		    'sagarun step a -- cat <rows; seq 99999 | sagarun step b -- wc -l'
		[ "${lines[*]}" = '1 2 3 99999' ]
	done
	run -0 run_in bash $'sagarun step a -- cat <<END\nhere\nEND'
	[ "$output" = here ]
}

@test "a step gets neither a loop's input nor the run's" {
	loop='while read -r i; do sagarun step "s$i" -- cat; echo "row$i"; done'
	for shell in dash bash; do
		for code in "$loop <rows" "seq 3 | $loop" "$loop"$' <<END\n1\n2\n3\nEND' \
		    "sagarun step first -- cat; $loop"; do
			[ "$(run_in $shell "$code" <rows | xargs)" = 'row1 row2 row3' ]
		done
	done
}

@test "a step is retried with its file or an unread pipe, but not with a used pipe" {
	run_in sh 'sagarun step a --delay 0 -- sh flaky cat <rows'
	run_in sh 'yes | sagarun step a --delay 0 -- sh flaky echo x'
	fails_with 1 'add --stdin' run_in sh 'yes | sagarun step a --delay 0 -- sh flaky head -n 1'
	did 1 2 3 1 2 3 x x y
	CI=true fails_with 0 'could not be retried' \
	    run_in sh 'seq 3 | sagarun step a --retry 2 -- cat'
}

@test "steps in a pipeline do not wait for each other forever" {
	run -0 run_in sh \
	    'sagarun step a -- seq 3 | sagarun step b -- tac | cat | sagarun step c -- xargs'
	[ "$output" = '3 2 1' ]
	fails_with 1 'add --stdin to that step' run_in sh \
	    '{ ./gate a; sagarun step a -- true; } | sagarun step b -- sh -c "touch go; cat"'
}

@test "a step is not done if its writer was killed, although its command has succeeded" {
	write_plain 'echo $$ >pid' '{ echo b; ./gate w; echo c; } | sagarun step a -- tee out'
	setsid sagarun run site -i one -- ./job 3>&- &
	wait_for 60 test -s out
	kill -KILL -- "-$(<pid)"
	exits_with 4 wait $!
	touch go
	sagarun run site -i one -- ./job
	[ "$(xargs <out)" = 'b c' ]
}

@test "a replayed step lets a finite writer finish, and does not wait for an endless writer" {
	write_plain 'yes | sagarun step a -- head -n 1' 'set -o pipefail' \
	    'seq 99999 | sagarun step b -- wc -l' "[ -e go ] || $crash"
	run -137 sagarun run site -i one -- bash job
	touch go
	[ "$(timeout 60 sagarun run site -i one -- bash job | xargs)" = 'y 99999' ]
	is one committed
}

@test "resume does not repeat a step without its input" {
	write_plain "sagarun step b -- sh -c './gate b; cat >>did' <rows"
	start_run site -i one -- ./job
	signal_run TERM 4
	touch go
	run -4 sagarun resume one
	sagarun run site -i one -- ./job
	did b b b. 1 2 3
}

@test "an undo with an argument of the script in a path removes nothing" {
	mkdir -p data/Acme
	write_plain "sagarun step a --undo 'rm -rf \"data/\$1\"' -- true"
	CI=true fails_with 0 on-rollback sagarun run site -i one -- ./job bob
	fails_with 4 'undo a: temporary failure' sagarun undo one -w 0 --why test
	[ -d data/Acme ]
	fails_with 0 on-rollback sagarun run site -- sagarun step a --undo 'rm data/$unset' -- true
}

@test "step saves only the variables of --env" {
	write_plain 'export name="$1" PASSWORD=hunter2' \
	    "sagarun step a --env name --undo './note \"\$name\"' -- true" "$crash"
	run -137 sagarun run site -- ./job "O'Brien Labs"
	run -1 grep -ra hunter2 "$(local_dir)" <(dump_store)
	PASSWORD=hunter2 sagarun run site --recover -- true
	fails_with 1 'not exported' run_in sh 'D=x; sagarun step a --env D -- ./note a'
	did "O'Brien Labs"
}

@test "any text names a step, also for the operator" {
	write_plain 'for n in web1.example.org web1_example_org "a b" a/b é "$(seq -s . 99)"; do' \
	    'sagarun step "$n" -- ./note x; done' 'sagarun pivot' 'sagarun step v1.2 -- false'
	run -3 sagarun run site -i one -- ./job
	sagarun skip one v1.2 --why test
	sagarun run site -i one -- ./job
	did x x x x x x
	sh -c 'eval "$(sagarun begin -i b)"; sagarun step a.b -- false; sagarun commit --failed a.b'
	is b committed
}

@test "the last message names a failed step whose undo did not run" {
	run -1 sagarun run site -- sagarun step up --undo './note x' -- false
	[[ ${lines[-1]} == *"the undo of the failed step 'up' did not run" && ! -e did ]]
}

@test "abort stops the running step, also in a long script" {
	for count in 0 20; do
		rm -f did
		write_script "for i in \$(seq $count); do sagarun step s\$i -- true; done" \
		    "$slow_step"
		start_run site -i "after$count" -- ./job
		await_line b
		sagarun abort "after$count" --why test
		wait_for 60 gone "$wrapper"
		did a b -b -a
	done
}

@test "deadline limits an attempt of an undo" {
	echo '[ "$SAGA_ATTEMPT" -gt 1 ] || ./gate b' >undo
	fails_with 1 'status 124' run_in sh 'sagarun on-rollback deadline 1s -- sh undo; false'
}

@test "--again starts a rolled-back id with new keys, but no committed or dismissed id" {
	write_plain "sagarun step a --undo true -- sh -c './note \$SAGA_KEY'" 'eval "$END"'
	END=false run -1 sagarun run site -i one --again -- ./job
	CI=true END=true fails_with 1 --again sagarun run site -i one -- ./job
	END=true run -5 sagarun run other -i one --again -- ./job
	END=false run -1 sagarun run site -i one --again -- ./job
	END=true sagarun run site -i one --again -- ./job
	END=true fails_with 0 'already committed' sagarun run site -i one --again -- ./job
	END=$crash run -137 sagarun run site -i two -- ./job
	sagarun dismiss two --why repaired
	END=true fails_with 1 dismissed sagarun run site -i two --again -- ./job
	did one:a one:a:2 one:a:3 two:a
	[ "$(ids committed)" = one ]
	fails_with 64 'needs -i' sagarun run site --again -- ./job
}

@test "--again warns that a step keeps its key although a registration may have reversed it" {
	write_plain 'sagarun step charge -- true' 'sagarun on-rollback true' false
	run -1 sagarun run site -i one -- ./job
	CI=true fails_with 1 "'charge' keeps its" sagarun run site -i one --again -- ./job
}

@test "--again takes a corrected definition, and repeats its inner saga" {
	define_inner '{"id":"a","run":"./note $SAGA_KEY","undo":"true"}'
	define '{"id":"in","saga":"inner.json"},{"id":"b","run":"false"}'
	run -1 sagarun run s.json -i one
	sed -i s/false/true/ s.json
	sagarun run s.json -i one --again
	sagarun run s.json -i one --again
	did one.in:a one.in:a:2
}

@test "check warns if the key required contradicts the default" {
	define "$(step a)" '"params":{"a":{"required":true},"b":{"required":false},
	    "c":{"required":true,"default":""}}'
	run -0 sagarun check s.json
	[[ $output == *"'b'"*"'c'"* && $output != *"'a'"* ]]
}
