# The unfinished sagas and jobs of version 0.5.0; see tests/released/cases/unfinished.bash.
# shellcheck disable=SC2030,SC2031 # Each test is a process.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/jobs"
load "$tests/../lib/released_stores"

# The command `note` appends the values of TARGET and REGION to its words.  Only TARGET is recorded.
setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	unpack_case unfinished
	export PATH=$PWD/bin:$PATH SAGARUN_STORE=$PWD/sagas SAGARUN_KEYS=$PWD/keys REGION=eu
	touch go
	is_on_postgres || return 0
	SAGARUN_STORE=$POSTGRES_URL
	sql -c 'drop schema if exists shoal_sagarun cascade' 2>/dev/null
	"$POSTGRES_BIN/pg_restore" --single-transaction -d "$POSTGRES_URL" sagas.dump
}

undos=(-199999@eu -hello@eu -env@staging@eu -text@eu)

# bats test_tags=quick
@test "waiting sagas of 0.5.0 continue or roll back with their recorded variables" {
	sagarun signal plain go
	sagarun signal waits go
	TARGET=other sagarun resume plain
	TARGET=other sagarun resume waits
	sagarun undo secret --why test --force # A later saga of its name still waits.
	did b@other@eu b@staging@eu -a@staging@eu
}

@test "the command line of a saga of 0.5.0 continues it" {
	for id in waits secret no-secret; do
		sagarun signal $id go
		TARGET=staging sagarun run $id.json -i $id --env TARGET
	done
	did b@staging@eu{,,}
	TARGET=staging exits_with 5 sagarun run secret.json -i waits --env TARGET
}

@test "a crashed script of 0.5.0 is rolled back only if the caller accepts its own variables" {
	! is_on_postgres || shoal upgrade "$POSTGRES_URL"
	fails_with 78 "SAGARUN_FRESH='*'" sagarun run site --recover -- true
	[ ! -e did ]
	SAGARUN_FRESH='*' sagarun run site --recover -- true
	did "${undos[@]}"
}

@test "a crashed script of 0.5.0 with an id continues with its outputs" {
	! is_on_postgres || shoal upgrade "$POSTGRES_URL"
	[ "$(env -C / sagarun run shop -i crashed -- crashes | xargs)" = 'hello 200000' ]
	is crashed committed
	did last@eu
}

@test "an open script of 0.5.0 that used begin is listed, rolled back and removed" {
	[[ " $(ids open) " == *' open '* && $(sagarun log open) == *"'long' succeeded"* ]]
	fails_with 4 'cannot be continued' sagarun resume open
	[[ $stderr == *'to undo it: sagarun undo open '* ]]
	run -64 begins open
	fails_with 78 "SAGARUN_FRESH='*'" sagarun undo open --why test
	[ ! -e did ]
	SAGARUN_FRESH='*' sagarun undo open --why test
	did "${undos[@]}"
	sagarun gc --older 0
	run -66 sagarun status open
	[ -z "$(find sagas keys -name 'open[.:]*' -path "*$(local_dir)/*")" ]
}

@test "an open script of 0.5.0 that used begin can be dismissed" {
	sagarun dismiss open --why test
	is open dismissed
	[ ! -e did ]
}

@test "a script commits although 0.5.0 was killed in the empty step after a long output" {
	is_on_postgres && skip 'by design: the records of a script in a shared store are signed'
	exits_with 137 sagarun run x -i x -- sh -c '[ -e did ] || kill -KILL $PPID'
	evlog -s sagas read saga-open -t StepAdded -o data | grep sagarun-long-output |
	    evlog -s sagas append -q saga-x -t StepAdded
	touch did
	sagarun run x -i x -- sh -c '[ -e did ] || kill -KILL $PPID'
	is x committed
}

@test "queued commands of 0.5.0 run with their tags and recorded variables" {
	TARGET=other drain --trust-store
	did command@other@eu command-env@staging@eu
	rm did
	TARGET=other drain --trust-store --tag gpu
	did command-tag@other@eu command-both@staging@eu
}

@test "named jobs of 0.5.0 run with their tags, variables, exact bytes and renewed keys" {
	drain --trust-store named -- note
	drain order.json
	did env@staging@eu $'caf\xe9@eu'
	rm did
	drain --tag gpu named -- note
	drain --tag bank order.json
	did $'th\xe9@eu' order:pay:2@eu
	is order committed
}

@test "the view jobs has the real tags of the jobs of 0.5.0 after shoal upgrade" {
	is_on_postgres || skip 'by design: only PostgreSQL has the view'
	shoal upgrade "$POSTGRES_URL"
	[ "$(sql -c "select id, tags from shoal_sagarun.jobs where tags <> '{}' order by id" |
	    xargs)" = 'bytes-tag|{gpu} command-both|{gpu} command-tag|{gpu} order|{bank}' ]
}
