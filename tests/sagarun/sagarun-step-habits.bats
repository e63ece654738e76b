# Tests the names and values of steps under sagarun run, and starting an id again.
# shellcheck disable=SC2016 # The scripts expand the variables.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/wrapper"

setup() { jobs_setup; }
teardown() { jobs_teardown; }

run_in() { timeout 60 sagarun run site -- "$1" -ec "$2"$'\ntrue'; }

@test "an undo with an argument of the script in a path removes nothing" {
	mkdir -p data/Acme
	write_plain "sagarun step a --undo 'rm -rf \"data/\$1\"' -- true"
	sagarun run site -i one -- ./job bob
	fails_with 4 "undo of 'a' failed with status" sagarun undo one -w 0 --why test
	[ -d data/Acme ]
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
	END=true fails_with 1 --again sagarun run site -i one -- ./job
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

@test "--again takes a corrected definition, and repeats its inner saga" {
	define_inner '{"id":"a","run":"./note $SAGA_KEY","undo":"true"}'
	define '{"id":"in","saga":"inner.json"},{"id":"b","run":"false"}'
	run -1 sagarun run s.json -i one
	sed -i s/false/true/ s.json
	sagarun run s.json -i one --again
	sagarun run s.json -i one --again
	did one.in:a one.in:a:2
}
