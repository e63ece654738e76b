# A model in PostgreSQL follows its schema file, and keeps the objects that others have added.
bats_require_minimum_version 1.5.0

load ../../lib/common
load ../../lib/postgres
load ../lib/model_rules

setup_file() { postgres_start; }
teardown_file() { postgres_stop; }

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	export EVLOG_STORE=$PWD/events
	name=$(postgres_schema)
	export into="$POSTGRES_URL?store=$name"
	model_setup
}

model() { PGOPTIONS="-c search_path=$name" sql -c "$1"; }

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

@test "a rebuild refuses to reset the replica identity that a publication relies on" {
	upsert t a '{"n":1}'
	project
	model 'alter table t replica identity full'
	echo 'create table other (k text primary key);' >>t.sql
	run -78 project --rebuild
	[[ $output == *'replica identity'* ]]
	echo 'alter table t replica identity full;' >>t.sql
	project --rebuild
}

@test "a rebuild refuses to revert the type of a column" {
	upsert t a '{"n":1}'
	project
	model 'alter table t alter n type numeric(12, 2)'
	echo 'create table other (k text primary key);' >>t.sql
	run -78 project --rebuild
	[[ $output == *'column n numeric(12,2)'* ]]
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

@test "a rebuild keeps added objects if the file is unchanged, and otherwise names them" {
	upsert t a '{"n":1}'
	project
	model "create index mine on t (n); create publication $name for table t;
	    alter table t add unique (n), add constraint small check (n < 9), alter n set not null;
	    create trigger quiet before update on t
	        for each row execute function suppress_redundant_updates_trigger()"
	echo '-- A comment.' >>t.sql
	project --rebuild
	echo 'create table u (k text);' >>t.sql
	for object in 'index mine' "publication $name" t_n_key small \
	    'NOT NULL on column n' quiet; do
		refuses_rebuild "$object"
	done
	model 'drop index mine; drop trigger quiet on t'
	echo "alter publication $name add table t; alter table t add unique (n),
	    add constraint small check (n < 99), alter n set not null" >>t.sql
	refuses_rebuild 'n < 9)'
	sed -i s/99/9/ t.sql
	project --rebuild
	model_setup
	project --rebuild
}

@test "a model that has only the hash of the file's text continues, and can drop its own objects" {
	echo 'create index by_n on t (n);' >>t.sql
	upsert t a
	project
	model "update evlog_projection set schema_hash = '\\x$(sha256sum <t.sql | cut -c-64)',
	    objects = array(select o from unnest(objects) o where o not like 'part %');
	    create index mine on t (n)"
	project
	echo '-- A comment.' >>t.sql
	project
	model_setup
	refuses_rebuild mine
	[[ $output != *by_n* ]]
	model 'drop index mine'
	project --rebuild
}
