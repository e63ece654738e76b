# Unfinished sagas and queued jobs of each kind, in a directory and in a dump of PostgreSQL.
# Written by 7cdb036 (0.5.0).
#
# Everything runs in /, and finds its programs through PATH, so the sample works in any directory.
# shellcheck disable=SC2016 # The inner shells expand the variables.

# program NAME: writes standard input to a program in bin.
program() { { echo '#!/bin/sh -e' && cat; } >"bin/$1" && chmod +x "bin/$1"; }

write_programs() {
	mkdir bin
	# `note WORD...` logs its words, and two variables that no shell code names.
	program note <<-'END'
	printf '%s\n' "$*${TARGET:+@$TARGET}${REGION:+@$REGION}" >>"${0%/*}/../did"
	END
	program steps <<-'END'
	sagarun step text --undo 'note -text' -- note text
	TARGET=staging sagarun step env --env TARGET --undo 'note -env' -- note env
	echo hello | sagarun step input --stdin --undo 'note "-$(cat "$SAGA_OUT")"' -- cat
	sagarun step long --undo 'note "-$(wc -l <"$SAGA_OUT")"' -- seq 200000 | tail -n 1
	END
	program crashes <<-'END'
	steps
	[ -e "${0%/*}/../go" ] || kill -KILL $PPID $$
	sagarun step last -- note last
	END
	program begins <<-'END'
	eval "$(sagarun begin -i "$1")"
	steps
	[ -e "${0%/*}/../go" ] || kill -KILL $$
	sagarun step last -- note last
	sagarun commit
	END
	program pay <<<'note "$SAGA_KEY"'
	program ship <<<'[ -e "${0%/*}/../go" ]'
}

write_definitions() {
	local steps='"steps":[{"id":"a","run":"note a","undo":"note -a"},
	    {"id":"go","wait":{"signal":"go"}},{"id":"b","run":["note","b"]}]'
	echo "{\"saga\":\"waits\",$steps}" >waits.json
	echo "{\"saga\":\"waits\",\"secret\":[\"HOME\"],$steps}" >secret.json
	echo "{\"secret\":[],\"saga\":\"waits\",$steps}" >no-secret.json
	echo '{"saga":"order","steps":[{"id":"pay","run":"pay","undo":"true"},
	    {"id":"ship","run":["ship"]}]}' >order.json
}

write_sagas() {
	local name
	exits_with 4 sagarun run "$work/waits.json" -i plain -w 0 -q
	for name in waits secret no-secret; do
		TARGET=staging exits_with 4 sagarun run "$work/$name.json" -i $name -w 0 -q \
		    --env TARGET
	done
	exits_with 137 sagarun run site -- crashes
	exits_with 137 sagarun run shop -i crashed -- crashes
	exits_with 137 begins open
}

write_jobs() {
	sagarun submit -q order -i order --tag bank
	sagarun work --drain --tag bank "$work/order.json"
	sagarun submit --failed
	sagarun submit -q -i command -- note command
	sagarun submit -q -i command-tag --tag gpu -- note command-tag
	TARGET=staging sagarun submit -q -i command-env --env TARGET -- note command-env
	TARGET=staging sagarun submit -q -i command-both --env TARGET --tag gpu -- note command-both
	TARGET=staging sagarun submit -q named env -i env --env TARGET
	sagarun submit -q named $'caf\xe9' -i bytes
	sagarun submit -q named $'th\xe9' -i bytes-tag --tag gpu
}

# shellcheck disable=SC2154 # write-stores sets $work.
export PATH=$work/bin:$PATH SAGARUN_KEYS=$work/keys
write_programs
write_definitions
for SAGARUN_STORE in "$work/sagas" "$POSTGRES_URL?store=shoal_sagarun"; do
	export SAGARUN_STORE
	(cd / && write_sagas && write_jobs) </dev/null
done
rm did
# The leases of the killed processes would last until a fixed date.
"$POSTGRES_BIN/pg_dump" -Fc -n shoal_sagarun --exclude-table-data '*.lock_holds' -f sagas.dump \
    "$POSTGRES_URL"
