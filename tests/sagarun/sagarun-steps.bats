# A step of a script either behaves as its command line suggests, or prints a warning or an error.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/wrapper"

setup() { jobs_setup; }
teardown() { jobs_teardown; }

count() { grep -cF -- "$1" <<<"$stderr" || :; }

# bats test_tags=quick
@test "--stdin gives the whole input to each attempt, also when another step writes it" {
	write_job <<-'END'
	sagarun step make -- cat big | sagarun step copy --stdin --on 7 -- \
	    sh -c 'cat >"copy$SAGA_ATTEMPT"; [ "$SAGA_ATTEMPT" = 2 ] || exit 7'
	sagarun step empty --stdin -- wc -c </dev/null
	echo port=80 | sagarun step conf --stdin -- tee app.conf
	[ -e go ] || kill -9 $PPID $$
	END
	head -c 5000000 /dev/urandom >big
	run -137 --separate-stderr run_job one </dev/null
	[ "$output" = $'0\nport=80' ]
	cmp big copy1
	cmp big copy2
	echo other >app.conf
	touch go
	run -0 --separate-stderr run_job one </dev/null
	[ "$output" = $'0\nport=80' ]
	[ "$(cat app.conf)" = other ]
}

@test "an interrupted step with --stdin is retried by rerunning its script, and not by resume" {
	write_plain "echo port=80 | sagarun step conf --stdin -- sh -c './gate b; cat >app.conf'"
	start_run site -i one -- ./job
	signal_run TERM 4
	touch go
	run -3 sagarun resume --due
	fails_with 4 'repeat its command line' sagarun resume one
	[ ! -e app.conf ]
	run_job one
	[ "$(cat app.conf)" = port=80 ]
}

# bats test_tags=quick
@test "a continued script may replay a step only once" {
	write_script "[ -e go ] || $crash" "sagarun step a --undo './note -a' -- ./note a"
	run -137 run_job one
	touch go
	fails_with 1 "step 'a' is named twice" run_job one
	did a -a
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

@test "step --on selects the exit statuses and other failures that are retried" {
	write_job <<-'END'
	sagarun step a --optional --retry 5 -- sh -c 'echo a >>did; exit 7' || echo $?
	sagarun step b --optional --retry 2 --on 7,timeout --on signal -- \
	    sh -c 'echo b >>did; exit 7' || echo $?
	sagarun step c --optional --on 7 -- sh -c 'echo c >>did; kill -9 $$' || echo $?
	END
	run -64 sagarun step d --on 0 -- true
	[[ $output == *--on* ]]
	run -0 --separate-stderr run_job one
	[ "$output" = $'7\n7\n1' ]
	did a b b c
	[[ $stderr == *"step 'a' failed with status 7"$'\n'* ]]
	[[ $stderr == *"step 'b' failed with status 7, and will be retried"* ]]
}

@test "a step's output is preserved byte for byte, also when the script is rerun and for its undo" {
	write_job <<-'END'
	for f in bare blank lines latin long; do
		sagarun step $f --undo "cat \$SAGA_OUT >$f.undo" -- cat $f >$f.out
		cmp $f $f.out
	done
	[ -e go ] || kill -9 $PPID $$
	END
	printf x >bare
	echo >blank
	printf 'x\n\n\n' >lines
	printf 'caf\351\0\n' >latin
	seq 200000 >long
	run -137 run_job one
	touch go
	mv "$(local_dir)"/one:long.output away
	run -74 run_job one
	[[ $output == *"the output of step 'long' is lost"* ]]
	cmp long long.out
	mv away "$(local_dir)"/one:long.output
	run_job one
	sagarun undo one --why test
	head -c -1 latin | cmp - latin.undo
	head -c -1 long | cmp - long.undo
	sagarun gc --older 0
	[ "$(local_files)" = "run-site.lock steps" ]
}

@test "wait.until accepts the time formats of date(1) and databases if they have a zone" {
	define '{"id":"a","wait":{"until":"2020-03-04 10:00:00+0000"}},
	    {"id":"b","wait":{"until":"${params.at}"}}' '"params":{"at":{}}'
	sagarun run s.json -p 'at=2020-03-04 10:00+01'
	run -4 sagarun run s.json -p 'at=2200-03-04 10:00:00+00:00'
	run -64 sagarun run s.json -p 'at=2020-03-04 10:00:00'
}
