# sagarun work: the content of the store never selects the commands that a worker runs, unless the
# store is private or the worker has --trust-store.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/jobs"

setup() {
	jobs_setup
	set_secret
}
teardown() {
	jobs_teardown
	[ -z "${open-}" ] || rm -r "$open"
}

forged='{"saga":"s","steps":[{"id":"a","run":"touch forged","undo":"touch forged"}]}'
command_step='"id":"command","run":["(the command of the job)"]'

# append_success ID STEP: writes the records of a successful attempt.
append_success() {
	local attempt="\"step\":\"$2\",\"phase\":\"run\",\"attempt\":1"
	append_record "$1" StepStarted "{\"token\":\"1\",$attempt}"
	append_record "$1" StepEnded "{$attempt,\"result\":\"ok\",\"why\":\"exit\",\"status\":0}"
}

# Writes arguments that look like code, options or placeholders to the file input.
write_suspicious_arguments() {
	printf '%s\0' '$(touch forged)' '`touch forged`' '; touch forged' "'; touch forged; '" \
	    '"],"undo":"touch forged' '${env.HOME}' '${params.arg}' '$$' '*' "a\\" --help -- \
	    --trust-store $'a\nb' >input
}

# bats test_tags=quick
@test "arguments that look like code or options reach a plain command unchanged" {
	write_suspicious_arguments
	sagarun submit -q t -0 <input
	submit dash t -- --again
	printf '%s\0' --again >>input
	drain t -- printf '%s\0' 2>got # The output of a step goes to the worker's standard error.
	cmp input got
	[ ! -e forged ]
}

@test "parameters stay text in arrays, shell commands and inner sagas" {
	write_suspicious_arguments
	define_inner '{"id":"a","run":"printf \"%s\\0\" \"$SAGA_PARAM_v\" >>inner"}' \
	    '"params":{"v":{}}'
	define '{"id":"a","run":["printf","%s\\0","${params.arg}"]},
	    {"id":"b","run":"printf \"%s\\0\" \"$SAGA_PARAM_arg\" >>shell"},
	    {"id":"c","saga":"inner.json","params":{"v":"${params.arg}"}}' '"params":{"arg":{}}'
	sagarun submit -q s -0 <input
	drain s.json 2>array
	cmp input array
	cmp input shell
	cmp input inner
	[ ! -e forged ]
}

@test "a worker neither expands placeholders in its command line nor writes it to the store" {
	submit a t -p PATH=/nosuch
	drain t -- ./note '${id}' '$$' '${env.HOME}' secret
	did '${id} $$ ${env.HOME} secret'
	[[ $(evlog read --all) != *secret* ]]
}

@test "a worker refuses a definition that lets job parameters choose the program or code to run" {
	local keys
	submit a s -p p=touch
	for keys in '"run":["${params.p}","forged"]' '"run":["./${id}"]' \
	    '"run":"true","undo":["/bin/${params.p}"]' '"run":"true","check":["${params.p}"]' \
	    '"run":["./note"],"dir":"${params.p}"'; do
		define "{\"id\":\"a\",$keys}" '"params":{"p":{}}'
		fails_with 65 'would be chosen by the job' drain s.json
	done
	for keys in '"sh","-c","echo ${params.p}"' '"/bin/bash","${params.p}"' \
	    '"env","bash","-o","pipefail","-ec","${params.p}"'; do
		define "{\"id\":\"a\",\"run\":[$keys]}" '"params":{"p":{}}'
		fails_with 65 'would execute a value of the job' drain s.json
	done
	define '{"id":"a","saga":"${params.p}"}' '"params":{"p":{}}'
	fails_with 65 'placeholder' drain s.json
	define_inner '{"id":"a","run":["${params.p}"]}' '"params":{"p":{}}'
	define '{"id":"a","saga":"inner.json","params":{"p":"${params.p}"}}' '"params":{"p":{}}'
	fails_with 65 "'inner.json': step 'a': the program" drain s.json
	fails_with 65 'would execute a value of the job' drain s -- sh -c
	fails_with 65 'would execute a value of the job' drain s -- sh
	is a queued
}

@test "the program of a step may come from the worker's environment" {
	define '{"id":"a","run":["${env.PROGRAM}","a"]}'
	submit a s
	PROGRAM=./note drain s.json
	did a
}

@test "a worker without --trust-store does not run a forged definition from a job's journal" {
	is_on_postgres || share_store
	define "$(step a)"
	submit a s
	append_begun a "$forged"
	fails_with 78 "'a' began with another version of 's'" drain s.json
	fails_with 78 'another version' drain s -- ./note
	fails_with 78 'another version' drain --trust-store s -- ./note
	drain --trust-store
	[[ ! -e forged && ! -e did ]]
	drain --trust-store s.json
	[ -e forged ]
}

# begin_and_edit SED_SCRIPT: begins the job a, which waits for a signal, and then edits s.json.
begin_and_edit() {
	define '{"id":"w","comment":"v1","wait":{"signal":"go"}},
	    {"id":"a","run":"./note old $comment"}' '"comment":"v1","env":{"comment":"data"}'
	submit a s
	drain s.json
	sed -i "$1" s.json
}

# bats test_tags=quick
@test "in a private store, a job that has begun survives any edit of its definition" {
	! is_on_postgres || skip 'by design, a database is always shared'
	begin_and_edit s/old/new/
	sagarun signal a go
	drain s.json
	did old data
}

@test "a running worker stops trusting the journals when the store becomes shared" {
	! is_on_postgres || skip 'by design, a database is always shared'
	begin_and_edit s/old/new/
	start_worker s.json
	wait_for 60 worker_is_ready
	chmod -R a+rwX "$SAGARUN_STORE"
	sagarun signal a go
	wait_for 60 grep -q 'another version' worker.err
	[ ! -e did ]
}

@test "in a shared store, a started job is refused if its definition changed beyond comments" {
	is_on_postgres || share_store
	begin_and_edit s/data/other/
	sagarun signal a go
	fails_with 78 'another version' drain s.json
	sed -i 's/other/data/; s/"comment":"v1",//; s/v1/v2/' s.json
	drain s.json
	did old data
}

@test "a nested saga that has begun still commits after a parameter is added to its file" {
	define_inner '{"id":"w","wait":{"signal":"go"}}'
	define '{"id":"in","saga":"inner.json"}'
	submit a s
	drain s.json
	define_inner "$(step new)" '"params":{"n":{"default":"1"}}'
	sagarun signal a.in go
	sagarun retry a in --why 'poll now'
	drain s.json
	is a committed
}

@test "resume, run and undo never run the definition in a job's journal" {
	echo "$forged" >s.json
	submit a s
	append_begun a "$forged"
	fails_with 4 'only a worker continues' sagarun resume a
	fails_with 4 'only a worker continues' sagarun resume a --trust-store
	fails_with 5 'belongs to a submitted job' sagarun run s.json -i a
	sagarun resume --due
	sagarun resume --all
	run -5 sagarun run s -i a -- touch forged
	append_success a a
	append_record a SagaEnded '{"token":"1","outcome":"committed"}'
	is a committed
	fails_with 4 'only a worker continues' sagarun undo a --why test -w 0s
	sagarun resume --all
	is a undoing
	[ ! -e forged ]
}

@test "a forged undo, check or directory in the definition of a plain command is never used" {
	local key
	for key in undo check dir; do
		submit "$key" s
		submit "stored-$key" -- ./note
	done
	for key in undo check dir; do
		local steps="\"steps\":[{$command_step,\"$key\":\"touch forged\"}]"
		append_begun "$key" "{\"saga\":\"s\",$steps}"
		append_begun "stored-$key" "{\"saga\":\"command\",$steps}"
	done
	for key in undo stored-undo; do
		append_success "$key" command
		sagarun abort "$key" --why test
	done
	[ "$(drain s -- ./note 2>&1 | grep -c 'began with another version')" -eq 3 ]
	[ "$(drain 2>&1 | grep -c 'began with another version')" -eq 3 ]
	[[ ! -e forged && ! -e did ]]
}

@test "a worker runs a job in its own directory, not in a forged directory from the journal" {
	mkdir other
	printf '#!/bin/sh\ntouch ../forged\n' >other/note
	chmod +x other/note
	define '{"id":"a","run":["./note","file"]}'
	submit a s
	append_begun a "$(<s.json)" "$PWD/other"
	drain s.json
	submit b s
	append_begun b "{\"saga\":\"s\",\"steps\":[{$command_step}]}" "$PWD/other"
	drain s -- ./note command
	did file command
	[ ! -e forged ]
}

@test "a worker exits with status 78 if a job's journal has the definition of another saga" {
	define "$(step a)"
	define_inner "$(step i)"
	submit a s
	append_begun a "$(<inner.json)"
	fails_with 78 'another version' drain s.json inner.json
	[ ! -e did ]
}

@test "a job does not adopt or undo an ordinary saga that has the id of its inner saga" {
	define_inner "$(step i)"
	define '{"id":"in","saga":"inner.json"},{"id":"fail","run":"false"}'
	sagarun run inner.json -i a.in
	submit a s
	run -1 drain -w 0s s.json
	[[ $output == *"'a.in' exists, but was not begun by a job"* ]]
	is a.in committed
	did i
}

@test "a job with forged script steps in its journal is skipped, even with --trust-store" {
	define "$(step a)"
	local id
	for id in added script good; do submit "$id" s; done
	append_begun added "$(<s.json)"
	append_begun script '{"saga":"s","script":true,"steps":[]}'
	for id in added script; do
		append_record "$id" StepAdded '{"definition":{"id":"x","run":["touch","forged"]}}'
	done
	run -74 drain --trust-store s.json
	[[ $output == *"skipping job 'added'"* && $output == *"skipping job 'script'"* ]]
	for id in added script; do
		run ! sagarun resume "$id"
		run ! sagarun undo "$id" --why test -w 0s
	done
	did a
	[ ! -e forged ]
}

@test "invalid requests are skipped or rolled back, and later jobs run" {
	append_record name SagaSubmitted '{"saga":"../t"}'
	append_record type SagaSubmitted '{"saga":"t","params":{"arg":["x"]}}'
	append_record rank SagaSubmitted '{"saga":"t","priority":1001}'
	append_record key SagaSubmitted '{"saga":"t","params":{"a=b\"":"x"}}'
	append_record nul SagaSubmitted '{"saga":"t","params":{"arg":"a\u0000b"}}'
	append_record own SagaSubmitted '{"saga":"t","command":["touch","forged"]}'
	submit good t good
	run -1 drain t -- ./note
	[ "$(grep -c 'skipping job .*invalid job' <<<"$output")" -eq 3 ]
	is key undone
	is nul undone
	is own queued
	did good
	[ ! -e forged ]
}

@test "in a private store, work without operands runs stored commands in their directory" {
	mkdir sub
	(cd sub && submit a -- ../note '${id}' '$(x)' && sagarun submit --lines -- ../note to <<<b)
	submit named t
	drain command -- ./note
	drain
	[ "$(<sub/did)" = $'${id} $(x)\nto b' ]
	[ ! -e did ]
	is named queued
	job_has a '.command == ["../note", "${id}", "$(x)"]'
	fails_with 5 'already exists' sagarun submit -i a -- ../note '${id}' '$(x)'
}

@test "in a shared store, stored commands need --trust-store, and named jobs do not" {
	share_store
	submit stored -- ./note stored
	submit named t named
	fails_with 77 'can write to the store' drain
	drain t -- ./note
	did named
	drain --trust-store
	did named stored
}

@test "a worker of stored commands exits with status 77 if other users get write access" {
	start_worker
	submit a -- ./note a
	await a
	chmod 1777 "$SAGARUN_STORE"
	submit b -- ./note b
	worker_exits_with 77
	did a
}

@test "commands from a backup without an owner need --trust-store, also when submitted again" {
	submit failed -- false
	exits_with 1 drain
	submit old -- ./note old
	evlog backup backup
	rm -r backup/ORIGIN sagas
	evlog restore backup
	submit new -- ./note new
	run -77 drain
	[[ $output == *'commands from a backup'*--trust-store* ]]
	did new
	fails_with 77 "'failed' has a command from a backup" sagarun submit --failed
	fails_with 77 "'failed' has a command from a backup" sagarun submit --again -i failed
	drain --trust-store
	did new old
	is failed undone
}

@test "a job that another user submitted runs under the user id of the worker" {
	[ "$(id -u)" -eq 0 ] || skip 'by design: only root can be two users'
	open=$(mktemp -d /tmp/shoal-jobs.XXXXXX) # Other users cannot reach the test's directory.
	cp -r "${B:?}/bin" "$B/libexec" "$open"
	define_inner '{"id":"a","run":"id -u","output":"text"}'
	define '{"id":"in","saga":"inner.json"},{"id":"a","run":"id -u","output":"text"}'
	cp s.json inner.json "$open"
	chmod -R a+rX "$open"
	cd "$open"
	SAGARUN_STORE=$open/store
	evlog init --shared "$SAGARUN_STORE"
	chgrp -R 65534 "$SAGARUN_STORE"
	install -d -o 65532 65532
	install -d -o 65533 65533
	as() {
		(umask 077 && SAGARUN_KEYS=$open/$1/keys timeout 120 setpriv --reuid "$1" \
		    --regid 65534 --clear-groups bin/sagarun "${@:2}")
	}
	as 65533 submit -q -i a s
	as 65533 submit -q -i b s
	as 65533 submit -q -i stored -- id -u
	fails_with 77 --trust-store as 65532 work --drain
	as 65533 abort b --why 'not needed'
	as 65532 work --drain s.json
	[ "$(as 65533 wait a)" = 65532 ]
	as 65533 submit --again -i b
	as 65533 work --drain s.json
	[ "$(as 65532 wait b)" = 65533 ]
	is stored queued
}
