# A model in SQLite or in files follows its schema file, and does not depend on jq's setup.

load lib/evlog
load lib/model_rules

setup() {
	evlog_setup
	model_setup
	export into=sqlite:m.db
}
teardown() { evlog_teardown; }

model() { sqlite3 m.db "$1"; }
into_files() { evlog project m -j p.jq --into file:m "$@"; }

@test "a changed schema file needs --rebuild, unless only comments or white space differ" {
	check_changed_schema
}

@test "a rebuild drops the objects that only the previous schema file had" {
	check_own_objects_can_go
}

@test "a rebuild refuses to drop a column that was added outside the schema file" {
	check_added_column
}

@test "a rebuild accepts the columns and indexes that the program creates" {
	check_objects_of_program
}

@test "each kind of constraint is enforced, also in a rebuild" {
	check_constraints
}

@test "a deferred foreign key is checked at the end of a batch" {
	check_deferred_constraint
}

@test "query prints all rows whose key begins with the given columns" {
	check_leading_columns project
}

@test "query selects by named columns, and refuses a value that is not for the leading column" {
	check_named_columns project
	run -64 evlog query m 1
	[[ $output == *"column 'id'"*COLUMN=VALUE* ]]
}

@test "the spellings of a number give one row" {
	check_numbers project
}

@test "a rebuild refuses to break the foreign key of a table that others have added" {
	upsert t a '{"n":1}'
	project
	model "create table notes (k text references t); insert into notes values ('a')"
	project --rebuild
	echo '.data | .key.k = "b"' >p.jq
	run -78 project --rebuild
	[[ $output == *"'notes'"* && $(model 'select count(*) from t') = 1 ]]
}

@test "a rebuild keeps added indexes and views, or names the object that it cannot keep" {
	upsert t a '{"n":1}'
	upsert t b '{"n":2}'
	project
	model 'create unique index mine on t (n); create view v as select k from t; vacuum'
	project --rebuild
	project --rebuild
	[ "$(model 'select count(*) from v')" = 2 ]
	echo '.data | .set.n = 1' >p.jq
	refuses_rebuild "index 'mine'"
	model 'drop index mine; create trigger mask after insert on t begin update t set n = 0; end'
	refuses_rebuild "trigger 'mask'"
	model 'drop table t; create table t (k text primary key, n int check (n < 5))'
	refuses_rebuild 'n < 5'
}

@test "a rebuild keeps tables whose foreign keys refer to each other and to the model" {
	upsert t a
	project
	model "create table child (p references parent on delete cascade, t references t);
	    create table parent (p primary key);
	    insert into parent values (1); insert into child values (1, 'a')"
	project --rebuild
	[ "$(model 'select * from child')" = '1|a' ]
}

@test "a comment in SQLite's schema file ends at the first closing mark" {
	sed -i '1i /* a /* b */' t.sql
	upsert t a
	project
	sed -i 's/n int/n text/' t.sql
	run -78 project
}

@test "query prints all files whose key begins with the given columns" {
	check_leading_columns into_files
}

@test "query selects files by named columns" {
	check_named_columns into_files
}

@test "query by leading columns includes the changes of an interrupted batch" {
	change '{"upsert":"t","key":{"a":"x","b":'{1,2,3}'}}'
	into_files
	cp -a m/t old
	change '{"delete":"t","key":{"a":"x","b":1}}' '{"upsert":"t","key":{"a":"x","b":'{2,4}'}}'
	into_files
	rm -r m/t
	mv old m/t
	sed -i '1,2s/applied/pending/' m/.evlog/state
	[ "$(evlog query m x | jq .b | sort | xargs)" = '2 3 4' ]
}

@test "the spellings of a number give one file" {
	check_numbers into_files
}

@test "definitions in the home directory's .jq reach neither a projection nor a handler" {
	echo 'def length: 99;' >.jq
	echo '{upsert: "t", key: {k: "a"}, set: {n: (.data | length)}}' >p.jq
	echo 'def init: 0; def evolve($e): . + ($e.data | length);
	    def decide: {type: "T", data: [.state, ([] | length)]};' >h.jq
	change '"abc"'
	HOME=$PWD into_files
	[ "$(jq .n m/t/a.json)" = 3 ]
	HOME=$PWD evlog handle s -e h.jq -d a=1
	[ "$(evlog read s | jq -c .data | tail -n 1)" = '[3,0]' ]
}

count_events() {
	echo '{upsert: "t", key: {k: (.data % 100)}, add: {n: 1}}' >p.jq
	seq "$1" | evlog append -q s -t T
}
# The leak check fails under strace.
traced() { ASAN_OPTIONS=${ASAN_OPTIONS-}:detect_leaks=0 strace -o calls "$@"; }
total() { jq -s 'map(.n) | add' m/t/*.json; }

@test "a first run into files writes each row once, and syncs the rows before it renames them" {
	count_events 3000
	traced -e trace=fsync,syncfs,renameat,renameat2 \
	    evlog project m -j p.jq --into file:m
	[ "$(total)" = 3000 ]
	[ "$(grep -c '^rename.*\.json' calls)" = 100 ]
	grep -q ^syncfs calls || skip 'this file system has no reliable syncfs'
	(($(grep -c ^fsync calls) < 30))
	order=$(grep -oE '^syncfs|"state"|\.json' calls | uniq | xargs)
	[ "$order" = 'state syncfs .json syncfs' ]
}

@test "a first run into files that fails to sync shows no row, and the next run completes it" {
	count_events 3000
	run traced -e inject=syncfs:error=EIO \
	    evlog project m -j p.jq --into file:m
	grep -q ^syncfs calls || skip 'this file system has no reliable syncfs'
	[ "$status" = 74 ]
	[ -z "$(ls m/t)" ]
	[ "$(evlog cursor lag m)" = 3000 ]
	# A power cut at this point could leave the temporary files empty.
	truncate -s 0 m/t/.new*
	into_files
	[ "$(total)" = 3000 ]
	[ "$(find m/t -type f | wc -l)" = 100 ]
}

@test "a first run into files commits the events before one that fails" {
	count_events 2500
	change '"text"' 1
	run -65 into_files --status-fd 1
	[[ $output == *'"applied"'*'"count":2500'* ]]
	[ "$(total)" = 2500 ]
	[ "$(evlog cursor lag m)" = 2 ]
}

@test "root's run and rebuild leave a model in files to its owner and its readers" {
	[ "$(id -u)" = 0 ] || skip 'needs root'
	upsert old a
	(umask 022 && into_files)
	chown -R 1:2 m
	upsert new a
	for option in --once --rebuild; do
		(umask 077 && into_files $option)
		[ -f m/new/a.json ]
		[ -z "$(find m ! -user 1 -o ! -perm -044)" ]
	done
}

@test "a rebuild leaves no copy of the old model, even if the store has lost its events" {
	export EVLOG_STORE=$PWD/original
	upsert t a
	evlog backup copy
	upsert t secret
	project
	evlog project f -j p.jq --into file:m
	rm -r original
	evlog restore copy
	project --rebuild
	evlog project f -j p.jq --into file:m --rebuild
	run -1 grep -r secret m*
}
