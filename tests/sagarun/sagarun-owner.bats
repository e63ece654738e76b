# Tests that only a script continues its own steps, and only a job continues the sagas that it has
# started.  Also tests the variables that are recorded for later steps and undos.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/wrapper"

setup() {
	jobs_setup
	# Like psql, this program reads a variable that no shell code names.
	printf '%s\n' '#!/bin/sh' './note "$1:${DB-default}"' >db
	chmod +x db
}

teardown() { jobs_teardown; }

run_script() { timeout 60 sagarun run site -i one -- ./job; }

# Stops the script during the step b.
interrupt_script() {
	rm -f did go
	run_script 3>&- &
	await_line b
	pkill -P $! timeout
	wait $! || :
	wait_for 60 is one waiting
	touch go
}

# ---- The steps of scripts.

# bats test_tags=quick
@test "a rerun script exits with status 5 if its interrupted step was removed or changed" {
	write_script "$slow_step"
	interrupt_script
	write_script 'sagarun step b -- ./note corrected'
	fails_with 5 "sagarun skip one b" run_script
	write_script 'sagarun step c -- ./note c'
	fails_with 5 "sagarun skip one b" run_script
	sagarun skip one b --why test
	run_script
	did a b c
}

@test "a rerun script may call its parallel steps in a different order, also after many steps" {
	many='for i in $(seq 20); do sagarun step "s$i" -- true; done'
	others='for s in c d; do sagarun step $s -- ./note $s; done'
	write_script "$many" "$slow_step"
	interrupt_script
	write_script "$many" "$others" "$slow_step" 'sagarun step e -- ./note e'
	run_script
	run_script
	did a b c d b b. e
}

@test "a script without set -e runs no further step after one of its steps is interrupted" {
	write_script "command $slow_step & echo \$! >pid" wait 'sagarun step c -- ./note c'
	sagarun run site -i one -- sh job 3>&- &
	await_line b
	wait_for 60 test -s pid
	kill "$(<pid)"
	exits_with 4 wait $!
	did a b
}

@test "resume --due reports a script's interrupted step, but only resume ID runs it again" {
	write_script "$slow_step"
	interrupt_script
	fails_with 3 "'one'" sagarun resume --due
	sagarun resume --all
	did a b
	exits_with 4 sagarun resume one
	did a b b b.
}

# ---- The sagas of jobs.

@test "cancelling a job rolls back the saga that the job's command is running" {
	write_script 'export DB=staging' "$slow_step"
	define "$(step x)"
	mv s.json x.json
	define "$(step y)"',{"id":"ok","wait":{"signal":"ok"}}'
	mv s.json y.json
	define "$(step a)"',{"id":"b","run":"./gate b","undo":"./note -b"},'"$(step c)"
	start_worker --trust-store
	for line in 'sagarun run s.json' 'sagarun run site -i two -- ./job' \
	    'sagarun run site -- ./job'; do
		rm -f did
		id=$(sagarun submit -- sh -c "sagarun run x.json; sagarun run y.json; $line")
		await_line b
		sagarun abort "$id" --why test
		exits_with 1 await "$id"
		sagarun signal "$(ids waiting)" ok
		sagarun resume --due
		did x y a b -b -a
	done
	[ "$(ids committed | wc -w)" -eq 6 ]
}

@test "resume --due does not continue a saga that an interrupted job had started" {
	define '{"id":"b","run":"./gate b"},'"$(step c)"
	submit one -- sh -c 'echo $$ >pid; sagarun run s.json; :'
	start_worker --delay 1h --trust-store
	await_line b
	kill "$(<pid)"
	wait_for 60 is one waiting
	touch go
	sagarun resume --due
	sagarun retry one "$(sagarun status one --json | jq -r .step)" --why test
	await one
	fails_with 3 'an interrupted job' sagarun resume --due
	sagarun resume --due
	did b b b. c
}

@test "the retry of a job first rolls back the script that its crashed attempt left unfinished" {
	write_script '[ -e crashed ] || { touch crashed; kill -KILL $PPID; }'
	submit one -- sagarun run site -- ./job
	drain --delay 1h --trust-store
	run -0 sagarun resume --due
	sagarun retry one command --why test
	drain --trust-store
	is one committed
	did a -a a
}

@test "the worker finishes a cancelled job's rollback if the job's command is killed during it" {
	# The first attempt of this undo hangs until the worker kills the command.
	write_script "sagarun step b --undo '! mkdir first || ./gate hung' -- ./gate b"
	submit one -- sagarun run site -- ./job
	start_worker --trust-store
	await_line b
	sagarun abort one --why test
	exits_with 1 sagarun wait -w 3m one
	did a b hung -a
}

@test "if the rollback of a cancelled job's saga is stuck, new runs of that saga are refused" {
	# Losing the output file makes an undo stuck at once, without pauses for retries.
	write_script "sagarun step x --undo './note -x' -- head -c 2000000 /dev/zero >/dev/null" \
	    'mkdir away; find "$1" -size +1900k -exec mv -t away {} +' "$slow_step"
	submit one -- sagarun run site -- ./job "$(local_dir)"
	start_worker --trust-store
	await_line b
	sagarun abort one --why test
	exits_with 1 await one
	run -1 shoal doctor
	[[ $output == *"$(ids stuck | grep site-)"*stuck* ]]
	fails_with 3 'nothing was started' sagarun run site -- ./note x
	mv away/* "$(local_dir)"
	follow_advice undo
	did a b -b -x -a
}

# ---- Variables.

# bats test_tags=quick
@test "an undo gets the environment variables that the script had when it ran the step" {
	write_script 'export DB=staging' "sagarun step b --undo './db -b' -- ./db b" 'unset DB' \
	    "sagarun step c --undo './db -c' -- ./db c" false
	DB=prod exits_with 1 sagarun run site -- ./job
	did a b:staging c:default -c:default -b:staging -a
	dump_store | exits_with 1 grep -aq staging
}

@test "run --env applies to resumed steps, inner sagas and undos" {
	define_inner '{"id":"ok","wait":{"signal":"ok"}},{"id":"i","run":["./db","i"]}'
	define '{"id":"a","run":"./db a","undo":"./db -a"},{"id":"in","saga":"inner.json"}' \
	    '"secret":["HOME"]'
	DB=staging exits_with 4 sagarun run s.json -i one --env DB -w 0
	DB=prod exits_with 5 sagarun run s.json -i one --env DB
	exits_with 4 sagarun run s.json -i one -w 0
	sagarun signal one.in ok
	sagarun resume one.in
	DB=prod sagarun undo one --why test
	did a:staging i:staging -a:staging
}

# bats test_tags=quick
@test "submit --env passes a variable to the submitted job and to no other job" {
	mkdir bin
	ln -s ../db bin/own-db
	DB=staging PATH=$PWD/bin:$PATH submit one --env DB --env PATH -- own-db one
	submit two --env DB -- ./db two
	DB=staging submit three -- ./db three
	DB=other exits_with 5 submit two --env DB -- ./db two
	sagarun change one --priority 1
	DB=worker drain --trust-store
	fails_with 5 'submitted with --env' submit one --again -- ./db one
	submit one --again
	drain --trust-store
	did one:staging two:default three:staging one:staging
	usage_errors submit <<<'--failed --env DB | keeps its variables'
	usage_errors submit <<<'task --env DB=x | without its value'
	DB=$'\xff' fails_with 65 UTF-8 sagarun submit task --env DB
}

@test "a worker accepts variables from a shared store only with --trust-store" {
	is_on_postgres || share_store
	DB=staging submit one task one --env DB
	submit two task two
	start_worker task -- ./db
	await two
	sagarun status one | grep -q 'accepts a job with --env'
	[[ $(CI='' drain task -- ./db 2>&1) == *'jobs with --env are left'* ]]
	[[ $(drain other -- ./db 2>&1) != *--env* ]]
	drain --trust-store task -- ./db
	[[ $(drain task -- ./db 2>&1) != *--env* ]]
	did two:default one:staging
}

@test "on a terminal, a worker reports a failed command in one line" {
	needs_terminal
	[ "$(on_terminal 'sagarun submit -i bad -- false')" = bad ]
	[[ $(on_terminal 'sagarun work --drain --trust-store' | grep bad) =~ ^[^$'\n']*status\ 1 ]]
	submit bad --again
	[[ $(on_terminal 'sagarun work --drain --trust-store') == *'failed and was rolled back'* ]]
}

@test "setting SAGA_ENV in the environment does not record variables in the journal" {
	define "$(step a)"
	SAGA_ENV=staging sagarun run s.json -i one
	SAGA_ENV=production sagarun run s.json -i one
	events one SagaBegun | jq -e 'has("env") | not'
}
