# Sagas in a store that was restored from a backup which other users may have written.
load lib/sagarun

setup() {
	sagarun_setup
	set_secret
	define '{"id":"go","wait":{"signal":"go"}},
	    {"id":"who","run":"echo $SAGA_ID >>ran"}'
}
teardown() { sagarun_teardown; }

# restore_old_backup: replaces the store with a backup in the old format, which records no owner.
restore_old_backup() {
	evlog -s "$SAGARUN_STORE" backup backup
	rm -r backup/ORIGIN "$SAGARUN_STORE"
	evlog restore -s "$SAGARUN_STORE" backup
}

# begin_due ID: leaves a saga whose last step is due.
begin_due() {
	run -4 sagarun run s.json -i "$1" -w 0s
	sagarun signal "$1" go
}

@test "restored sagas need --trust-store, and sagas begun later do not" {
	begin_due old
	restore_old_backup
	begin_due new
	run -77 sagarun resume --due
	[[ $output == *"saga 'old'"*restore*--trust-store*'resume old'* ]]
	for verb in 'resume old' 'run s.json -i old' 'undo old --why x' 'signal old go'; do
		# shellcheck disable=SC2086 # the words of the verb
		run -77 sagarun $verb
		[[ $output == *backup*--trust-store* ]]
	done
	[ "$(<ran)" = new ]
	[[ $(sagarun list) == *old* && $(sagarun log old) == *go* ]]
	sagarun resume --trust-store old
	[ "$(xargs <ran)" = 'new old' ]
}

@test "the id of a restored saga can be used again after gc" {
	begin_due same
	sagarun resume same
	restore_old_backup
	sagarun gc --older 0s
	begin_due same
	sagarun resume --due
	[ "$(xargs <ran)" = 'same same' ]
}

@test "a restored saga is not trusted if its signing key is found only inside the store" {
	chmod 777 "$SAGARUN_STORE"
	begin_due signed
	begin_due forged
	restore_old_backup
	mkdir -p "$SAGARUN_STORE/sagarun"
	mv "$SAGARUN_KEYS"/*/forged.* "$SAGARUN_STORE/sagarun"
	run -77 sagarun resume --due
	[ "$(<ran)" = signed ]
}

@test "if a restored store's UNTRUSTED file is damaged, resume exits with status 77" {
	begin_due old
	restore_old_backup
	echo damaged >"$SAGARUN_STORE/UNTRUSTED"
	run -77 sagarun resume old
	[ ! -e ran ]
}

# interrupt_pipeline: leaves the saga "one" open after a step whose output is in a file.
interrupt_pipeline() {
	cat >job <<-'END'
	make() { sagarun step make --undo 'wc -l <"$SAGA_OUT" >undone' -- seq 200000; }
	[ -e go ] || { make >/dev/null; kill $$; }
	make | sagarun step copy --stdin -- sh -c 'cat >copy'
	END
	run -4 sagarun run site -i one -- sh -e job </dev/null
	touch go
}

@test "a restored saga cannot continue or roll back while a step's output file is missing" {
	interrupt_pipeline
	cp sagas/sagarun/one:make.output kept
	evlog -s sagas backup --log-only backup
	rm -r sagas
	evlog restore -s sagas backup
	run -74 sagarun run site -i one -- sh -e job </dev/null
	[[ $output == *"'one:make.output' is missing"* ]]
	[ ! -e copy ]
	is one open
	run -3 sagarun undo one --why test
	[[ $output == *"'one:make.output' is missing"* ]]
	[ "$(events one StepEnded | grep -c '"undo"')" = 1 ]
	: >sagas/sagarun/one:make.output
	run -3 sagarun undo one --why test
	[[ $output == *"'one:make.output' is damaged"* ]]
	[ ! -e undone ]
	cp kept sagas/sagarun/one:make.output
	sagarun undo one --why test
	[ "$(<undone)" = 199999 ]
}
