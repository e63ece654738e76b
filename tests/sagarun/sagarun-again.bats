# `sagarun run --again` neither repeats work that remains nor omits work that was undone.
# shellcheck disable=SC2016 # The scripts expand the variables.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/wrapper"

setup() { jobs_setup; }
teardown() { jobs_teardown; }

run_job() { sagarun run site -i one "$@" -- ./job; }

# bats test_tags=quick
@test "--again continues at the failed step if nothing was undone" {
	write_plain 'for c in a b c d; do' \
	    'sagarun step "$c" -- sh -ec "test ! -e broken-$c; ./note $c \$TARGET"' 'done'
	touch broken-c broken-d
	TARGET=staging run -1 run_job
	rm broken-c
	TARGET=other run -1 run_job --again
	rm broken-d
	run_job --again
	did a staging b staging c staging d staging
}

@test "--again gives the script the short and long outputs of its completed steps" {
	write_plain 'sagarun step short -- date +%N >>short' \
	    'sagarun step long -- head -c 2000000 /dev/urandom | cksum >>long' \
	    'sagarun step check -- test -e fixed'
	run -1 run_job
	touch fixed
	run_job --again
	[ "$(uniq -d short | wc -l) $(uniq -d long | cut -d ' ' -f 2)" = '1 2000000' ]
}

@test "--again refuses to keep a step whose file or --stdin has changed" {
	n=0
	for step in 'sagarun step load -- cat <data' \
	    'cat data | sagarun step load --stdin -- cat'; do
		write_plain "$step >loaded" 'sagarun step publish -- test -e fixed'
		rm -f fixed
		echo old >data
		run -1 sagarun run site -i $((n += 1)) -- ./job
		echo new >data
		touch fixed
		fails_with 1 'completed with other input' sagarun run site -i $n --again -- ./job
		fails_with 1 'completed with other input' sagarun run site -i $n --again -- ./job
		sagarun run site -i $n --again --force -- ./job
		[ "$(<loaded)" = new ]
	done
}

@test "--again keeps no step over a later run, unless the runs are declared independent" {
	write_plain 'sagarun step build -- ./note "$SAGA_ID"' 'sagarun step upload -- test -e fixed'
	run -1 run_job
	touch fixed
	sagarun run site -i two -- ./job
	fails_with 5 "the later run 'two'" run_job --again
	run_job --again --parallel
	did one two
}

@test "--again starts from the beginning if all completed work was undone" {
	write_script 'sagarun step build --undo : -- ./note build' 'sagarun step b -- test -e fixed'
	run -1 run_job
	touch fixed
	run_job --again
	did a build -a a build
}

@test "--again refuses if a registration may have undone a step without an undo" {
	write_plain 'sagarun step charge -- ./note charge' 'sagarun on-rollback ./note refund' \
	    'sagarun step ship -- test -e fixed'
	run -1 run_job
	touch fixed
	fails_with 5 "step 'charge' has no undo" run_job --again
	did charge refund
	run_job --again --force
	did charge refund charge
}

@test "--again keeps the completed steps and signals of a JSON saga, unless they have changed" {
	steps='{"id":"w","wait":{"signal":"go"}},{"id":"b","run":"test -e fixed"}'
	define '{"id":"a","run":"./note a"},'"$steps"
	run -4 sagarun run s.json -i one
	sagarun signal one go
	run -1 sagarun resume one
	touch fixed
	define '{"id":"a","run":"./note changed"},'"$steps"
	fails_with 5 --force sagarun run s.json -i one --again
	define '{"id":"a","run":"./note a"},'"$steps"
	HOME=/other fails_with 0 'saved values of HOME;' sagarun run s.json -i one --again
	did a
}

@test "a step that the script starts in the background belongs to the run" {
	for n in $(seq 10); do
		sagarun run site -- sh -c 'sagarun step a -- ./note "$0" &' "$n"
	done
	did {1..10}
}
