# gc removes only what sagarun has created and nothing needs any longer.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/sagarun"

setup() { sagarun_setup; }
teardown() { sagarun_teardown; }

ids() { sagarun list | cut -d' ' -f1 | sort | paste -sd ' '; }

# The key, and the files with which the runs of `site` take turns, belong to no single saga.
has_no_saga_files() { [ "$(ls -I 'run-site.*' -I secret "$(local_dir)")" = steps ]; }

# Starts the saga p, in which s.json calls middle.json, which calls inner.json.  It then waits for
# the signal go, after which its last step fails.
nested() {
	define "$(step a)"
	mv s.json inner.json
	define '{"id":"in","saga":"inner.json"}'
	mv s.json middle.json
	define '{"id":"pay","saga":"middle.json"},{"id":"ok","wait":{"signal":"go"}},
	    {"id":"ship","run":"false"}'
	run -4 sagarun run s.json -i p -w 0 --parallel
}

# bats test_tags=quick
@test "gc keeps inner sagas as long as the outer saga, and removes them with it" {
	nested
	sagarun run inner.json -i p.other
	sagarun gc --older 0
	[ "$(ids)" = "p p.pay p.pay.in" ]
	sagarun signal p go
	run -1 sagarun resume p
	did a a -a
	sagarun gc --older 0
	[ -z "$(ids)" ]
}

@test "an outer saga becomes stuck if the journal of its inner saga was removed" {
	nested
	evlog -s "$SAGARUN_STORE" rm -q saga-p.pay
	sagarun signal p go
	run -3 sagarun resume p
	[[ $output == *"the journal of the inner saga was removed"* ]]
	is p stuck
	sagarun "done" p pay --why "refunded by hand"
	run -1 sagarun resume p
}

@test "a permanently deleted journal is reported with status 66" {
	local verb
	nested
	evlog -s "$SAGARUN_STORE" rm -q --hard saga-p.pay
	for verb in 'run inner.json -i' status log resume 'undo --why x'; do
		# shellcheck disable=SC2086 # the words of the verb
		run -66 sagarun $verb p.pay
		[[ $output == *"'p.pay' was deleted with 'evlog rm --hard'"*"use another id"* ]]
	done
	sagarun signal p go
	run -3 sagarun resume p
	[[ $output == *"the journal of the inner saga was removed"* ]]
}

@test "a saga is stuck if the journal of its waiting inner saga was permanently deleted" {
	define "$(step a),"'{"id":"ok","wait":{"signal":"go"}}'
	mv s.json inner.json
	define '{"id":"in","saga":"inner.json","retry":{"delay":"1h","cap":"1h"}}'
	run -4 sagarun run s.json -i p -w 0
	evlog -s "$SAGARUN_STORE" rm -q --hard saga-p.in
	sagarun retry p in --why now
	run -3 sagarun resume p
	did a
}

@test "gc keeps a saga while its script runs" {
	cat >job <<-'END'
	sagarun gc --older 0
	sagarun step a -- sh -c 'echo a >>did'
	END
	sagarun run site -i one -- sh -e job
	sagarun run site -i one -- sh -e job
	did a
	sagarun gc --older 0
	has_no_saga_files
}

@test "gc keeps a saga until the consumer's cursor has passed the event that started it" {
	define "$(step a)"
	echo 1 | evlog -s events append -q order -t Placed
	consume() {
		evlog -s events consume c order -- \
		    sh -c "sagarun run s.json -i o\$EVLOG_LAST; exit $1"
	}
	run -7 consume 7
	sagarun gc --older 0
	consume 0
	did a
	sagarun gc --older 0
	has_no_saga_files
	# gc also keeps the saga if the consumer has a saved cursor, until that cursor is removed.
	echo 2 | evlog -s events append -q order -t Placed
	run -7 consume 7
	sagarun gc --older 0
	[ -n "$(ids)" ]
	evlog -s events cursor rm c
	sagarun gc --older 0
	[ -z "$(ids)" ]
}

# bats test_tags=quick
@test "gc keeps streams and files that sagarun did not create" {
	local name names=(notes.key saga-notes.lock notes.shell notes:a.output one.key one.event)
	define "$(step a)"
	sagarun run s.json -i one
	echo 1 | evlog -s "$SAGARUN_STORE" append -q saga-x -t Mine
	echo '{"outcome":"committed"}' | evlog -s "$SAGARUN_STORE" append -q saga-y -t SagaEnded
	for name in "${names[@]}"; do echo mine >"$(local_dir)/$name"; done
	run -74 sagarun gc --older 0
	[[ $output == *"skipping saga 'x'"* ]]
	run -66 sagarun status one
	for name in "${names[@]}"; do [ "$(cat "$(local_dir)/$name")" = mine ]; done
	[ "$(events x)" = 1 ]
	events y | jq -e .outcome
}

@test "gc keeps unrelated files that are named like the files of a removed saga" {
	local name text
	local names=(one.shell one.run one.context one.refused3 one:a.output one:a.output.tmp.1
	    saga-one.note saga-one.runs saga-two.lock)
	define "$(step a)"
	for text in 'mine' ''; do
		sagarun run s.json -i two
		sagarun gc --older 0
		sagarun run s.json -i one
		for name in "${names[@]}"; do printf %s "$text" >"$(local_dir)/$name"; done
		sagarun gc --older 0
		[ -z "$(ids)" ]
		for name in "${names[@]}"; do
			printf %s "$text" | cmp - "$(local_dir)/$name"
			rm "$(local_dir)/$name"
		done
	done
}

@test "the files of a killed script are removed with its saga" {
	run -137 sagarun run site -i one -- sh -c '
	    for n in $(seq 15); do sagarun step "s$n" -- echo x; done
	    kill -9 $PPID $$' </dev/null
	sagarun undo one --why test
	run ! has_no_saga_files
	sagarun gc --older 0
	has_no_saga_files
}

@test "gc in a copy of a shared store keeps the signing keys that the original store needs" {
	remove_store
	evlog init --shared sagas
	cp -a sagas copy
	define '{"id":"ok","wait":{"signal":"go"}}'
	run -4 sagarun run s.json -i one -w 0
	sagarun -s copy gc
	sagarun signal one go
	sagarun resume one
	evlog -s "$SAGARUN_STORE" rm -q saga-one
	sagarun gc
	[ -z "$(find keys -type f ! -path "*/secret/key")" ]
}

@test "gc keeps a saga that an event started if that event's store is missing or was replaced" {
	define "$(step a)"
	echo 1 | evlog -s events append -q order -t Placed
	run -7 evlog -s events consume c order -- sh -c 'sagarun run s.json -i one; exit 7'
	sagarun gc --older 0 --lost-store "$PWD/events"
	mv events away
	run -0 sagarun gc --older 0 --lost-store "$PWD/other"
	[[ $output == *"'one' is kept"*"--lost-store '$PWD/events'"* ]]
	echo 1 | evlog -s events append -q order -t Placed
	evlog -s events consume c order -- true
	run -0 sagarun gc --older 0
	[[ $output == *"'one' is kept"*"a different store"* ]]
	[ "$(ids)" = one ]
	sagarun gc --older 0 --lost-store "$PWD/events"
	has_no_saga_files
}

@test "gc removes the files and inner sagas of a permanently deleted saga" {
	sagarun run site -i a -- sagarun step big -- head -c 1100000 /dev/zero >/dev/null </dev/null
	[ -e "$(local_dir)"/a:big.output ]
	define "$(step a)"
	sagarun run s.json -i a.big
	evlog -s "$SAGARUN_STORE" rm -q --hard saga-a
	sagarun gc --older 0
	[ -z "$(ids)" ]
	has_no_saga_files
}

@test "evlog backup refuses to omit the files that link sagas to consumed events" {
	define "$(step a)"
	sagarun run s.json -i plain
	run -0 --separate-stderr evlog -s "$SAGARUN_STORE" backup copy
	[ -z "$stderr" ]
	echo 1 | evlog -s events append -q order -t Placed
	evlog -s events consume c order -- sagarun run s.json -i one
	run -78 --separate-stderr evlog -s "$SAGARUN_STORE" backup second
	[[ $stderr == *"need the files in"*"shoal backup"* && ! -e second ]]
	evlog -s "$SAGARUN_STORE" backup --log-only second
}

@test "gc keeps a consumer's saga if it lacks the file that names the event" {
	define "$(step a)"
	echo 1 | evlog -s events append -q order -t Placed
	printf '%s\n' 'sagarun run s.json -i one' \
		'sagarun run site -i two -- sh -c "echo b >>did"' >job
	run -7 evlog -s events consume c order -- sh -c '. ./job; exit 7'
	rm "$(local_dir)"/{one,two}.event
	sagarun gc --older 0
	evlog -s events consume c order -- sh job
	did a b
}

@test "a consumer's saga does not start if its event cannot be recorded" {
	define "$(step a)"
	sagarun run site -- true
	mkdir "$(local_dir)/one.event"
	echo 1 | evlog -s events append -q order -t Placed
	run -74 evlog -s events consume c order -- sagarun run s.json -i one
	[[ $output == *'nothing was started'* && ! -e did ]]
}

@test "gc keeps a committed saga while its event is parked" {
	define "$(step a)"
	echo 1 | evlog -s events append -q order -t Placed
	run evlog -s events consume c order -- sh -c 'sagarun run s.json -i one; exit 65'
	sagarun gc --older 0
	evlog -s events consume c order --parked -- sagarun run s.json -i one
	did a
	sagarun gc --older 0
	[ -z "$(ids)" ]
}

# stream STATUS_OR_REPLY [OPTION]...: runs a saga for each event of `consume --stream`, unless the
# file "skip" exists.  It then replies, or exits with the status.
stream() {
	cat >handler <<-'END'
		while read -r event; do
			if [ -n "$event" ]; then
				id=o$(echo "$event" | jq .data)
				[ -e skip ] || sagarun run s.json -i "$id" </dev/null || exit
			else
				case $1 in [0-9]*) exit "$1" ;; *) echo "$1" >&3 ;; esac
			fi
		done
	END
	evlog -s events consume c order --stream "${@:2}" -- sh handler "$1"
}

@test "gc keeps a saga until a consumer with --stream has passed its event" {
	define "$(step a)"
	seq 2 | evlog -s events append -q order -t Placed
	echo 3 | evlog -s events append -q other -t Placed
	run -7 stream 7
	sagarun gc --older 0
	stream ok
	did a a
	echo 4 | evlog -s events append -q order -t Placed
	sagarun gc --older 0
	[ -z "$(ids)" ]
}

@test "gc keeps a saga while its event of --stream is parked, but not for an earlier event" {
	define "$(step a)"
	seq 2 | evlog -s events append -q order -t Placed
	run stream park
	seq 3 4 | evlog -s events append -q order -t Placed
	stream ok
	sagarun gc --older 0
	[ "$(ids)" = 'o1 o2' ]
	stream ok --parked --force
	did a a a a
	sagarun gc --older 0
	[ -z "$(ids)" ]
}

@test "gc keeps a saga that a retry of parked events has begun with --stream" {
	define "$(step a)"
	echo 1 | evlog -s events append -q order -t Placed
	touch skip
	run stream park
	rm skip
	run -7 stream 7 --parked
	stream ok
	sagarun gc --older 0
	stream ok --parked
	did a
	sagarun gc --older 0
	[ -z "$(ids)" ]
}
