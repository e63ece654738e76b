# Shell text stops at a failed command or an unset variable, wherever it is written.
# shellcheck disable=SC2016 # other shells expand these strings

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/wrapper"

setup() {
	jobs_setup
	mkdir -p data/keep
}
teardown() { jobs_teardown; }

# The shell must stop before the command ./note in each of these texts.
texts=('./note data/$UNSET' './note data/$1' './note data/${id}' 'cd gone; ./note here')

# await_failure ID TEXT: waits until an attempt has failed with a message that contains the text.
await_failure() { wait_for 60 has_failure "$@"; }
has_failure() { events "$1" StepEnded | jq -r .said | grep -qF -- "$2"; }

# bats test_tags=quick
@test "the text of a step, an undo, a check and a hook stops at the first error" {
	local text once='"retry":{"max":1}'
	for text in "${texts[@]}"; do
		define '{"id":"a","run":"'"$text"'"}' '"on":{"undone":"'"$text"'"}'
		run -1 sagarun run s.json
		define '{"id":"a","run":"true","undo":{"run":"'"$text\",$once"'}},
		    {"id":"b","run":"false"}'
		run -3 sagarun run s.json
		define '{"id":"a","run":"kill -9 $$","check":{"run":"'"$text\",$once"'}}' "$once"
		run ! sagarun run s.json
	done
	[ ! -e did ]
}

@test "the text of a worker's definition stops at the first error" {
	local text n=0
	for text in "${texts[@]}"; do
		define '{"id":"a","run":"'"$text"'"}'
		submit "x$((n += 1))" s
		run drain s.json
		is "x$n" undone
	done
	[ ! -e did ]
}

@test "the text of --undo and --check stops at the first error" {
	start_run a -i a -- sh -ec 'sagarun step a --undo "$0" -- true; false' \
	    'rm -rf data/$UNSET' </dev/null
	start_run b -i b -- sagarun step b --check 'cd gone; ./note here' -- sh -c 'kill -9 $$' \
	    </dev/null
	await_failure a UNSET
	await_failure b gone
	[ -d data/keep ]
	[ ! -e did ]
}

@test "a shell that on-rollback starts stops at an unset variable" {
	local shell n=0
	for shell in 'sh -c' 'bash -c' '/bin/sh -ec' 'bash --norc -c' 'bash -o pipefail -c' \
	    'bash --rcfile none -c' 'sh -c --'; do
		start_run "s$((n += 1))" -i "s$n" -- sh -euc \
		    'sagarun on-rollback $0 "rm -rf data/\$UNSET"; false' "$shell" </dev/null
		await_failure "s$n" UNSET
		kill -9 "$wrapper" # TERM would not interrupt the retries of the undo.
	done
	[ -d data/keep ]
}

@test "on-rollback changes neither the arguments of a shell nor the options of a script" {
	echo './note "file$UNSET" "$@"' >undo
	write_plain 'sagarun on-rollback sh undo -c x' \
	    "sagarun on-rollback bash --norc -c './note \$0 \$1 \${UNSET-none}' a b" \
	    "sagarun on-rollback sh -c 'false; ./note next'" false
	run -1 sagarun run s -- ./job </dev/null
	did next a b none file -c x
}

@test "the key shell replaces the options -eu" {
	define '{"id":"a","run":"false; ./note a$UNSET"}' '"shell":["sh","-c"]'
	sagarun run s.json
	did a
}

@test "a hook can use the variables of sagarun that have no value for its outcome" {
	local hook='"./note $SAGA_OUTCOME:$SAGA_SIGNAL:$SAGA_FAILED_STEP"'
	define '{"id":"w","wait":{"signal":"go"}}' "\"on\":{\"waiting\":$hook,\"committed\":$hook}"
	run -4 sagarun run s.json -i x
	sagarun signal x go
	sagarun resume x
	did waiting:go: committed::
}

@test "no verb warns of shell text" {
	define '{"id":"a","run":"id=7; false | cat; ./note ${id}","undo":"rm -r data/$UNSET"}'
	run -0 --separate-stderr sagarun run -q s.json
	[ -z "$stderr" ]
	[ -z "$(sagarun check s.json 2>&1 && drain s.json 2>&1)" ]
	did 7
}

@test "text in a journal of format 1 runs with plain sh -c, in a saga and in a job" {
	define '{"id":"a","run":"false; ./note $SAGA_ID$UNSET"}'
	append_record saga SagaBegun "$(jq -c --arg dir "$PWD" \
	    '{token: "1", saga, $dir, params: {}, definition: .}' s.json)"
	sagarun resume saga
	submit job s
	append_begun job "$(<s.json)"
	drain s.json
	did saga job
}
