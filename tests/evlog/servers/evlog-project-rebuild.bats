# evlog project --rebuild in PostgreSQL: grants, and rows that change many times.
bats_require_minimum_version 1.5.0

load ../../lib/common
load ../../lib/postgres

setup_file() { postgres_start; }
teardown_file() { postgres_stop; }

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	export EVLOG_STORE=$PWD/events
	name=$(postgres_schema)
	echo '{upsert: "t", key: {k: .type}, add: {n: .data}}' >p.jq
}

project() { evlog project "$name" -j p.jq --schema t.sql --into "$POSTGRES_URL?store=$name" "$@"; }
model() { PGOPTIONS="-c search_path=$name" sql -c "$1"; }
table() { echo "create table t (k text primary key, $1);" >t.sql; }

# append VALUE...: appends each value twice, with alternating types.
append() { printf '%s\n' "$@" | jq -c '{type: ("a", "b"), data: .}' | evlog append -q s; }

describe_model() {
	model 'select * from t order by k'
	evlog read "\$parked-$name" | jq -c .data
}

# A first build applies each output separately, so it defines the expected result.
rebuild_equals_first_build() {
	name+=f
	project --park
	describe_model >expected
	name+=r
	project --park --rebuild
	describe_model | diff expected -
}

@test "a rebuild merges the increments of each row instead of writing every update" {
	table 'n bigint'
	append {1..5000}
	project --rebuild
	[ "$(model 'select n from t' | xargs)" = '12502500 12502500' ]
	# Without merging, the row versions would fill more than 50 pages.
	[ "$(model "select pg_relation_size('t')")" -eq 8192 ]
}

@test "a rebuild parks the same events as a first build on overflows and constraint violations" {
	append 1 2 2 5 30000 30000 4
	for columns in 'n smallint' 'n int check (n <> 5)' 'n int unique' \
	    'n int, g int generated always as (10 / (n - 5)) stored'; do
		table "$columns"
		rebuild_equals_first_build
		grep -q reason expected
	done
	append -30000 0.5
	table 'n smallint'
	rebuild_equals_first_build
}

@test "a rebuild rounds sums in the same way as a first build" {
	append 16777216 1 1 1 1
	table 'n real'
	rebuild_equals_first_build
	append 0.1 0.2 0.3 0.004 0.004
	for type in float numeric 'numeric(12, 2)'; do
		table "n $type"
		rebuild_equals_first_build
	done
}

@test "a rebuild keeps the order of upserts, deletions and statements" {
	append {1..9}
	table 'n int, m int'
	for change in '{delete: "t", key: {k: "a"}}' '{sql: "update t set n = n * 2"}' \
	    '{upsert: "t", key: {k: "a"}, set: {n: 0}}' '{upsert: "t", key: {k: "c"}}' \
	    '{upsert: "t", key: {k: "a"}, set: {m: "text"}}' '{upsert: "missing", key: {k: 1}}' \
	    '{sql: "select \(range(70))"}' empty; do
		echo '{upsert: "t", key: {k: .type}, add: {n: .data, m: 1}},' >p.jq
		echo "(select(.data == 5) | $change)" >>p.jq
		rebuild_equals_first_build
	done
}

@test "a trigger sees each change of a rebuild" {
	append {1..9}
	table 'n int, calls int default 0'
	cat >>t.sql <<-'END'
	create function f() returns trigger language plpgsql as
	  'begin new.calls := old.calls + 1; return new; end';
	create trigger f before update on t for each row execute function f();
	END
	project --rebuild
	[ "$(model 'select * from t order by k' | xargs)" = 'a|45|8 b|45|8' ]
}

@test "a rebuild keeps grants on tables, columns, views and sequences" {
	local rights="select relname, relacl, relrowsecurity, reloptions, attacl from pg_class
	    left join pg_attribute on attrelid = oid and attname = 'n'
	    where relnamespace = '$name'::regnamespace and relname <> 'gone' order by 1"
	local views='create view v as select k from t; create materialized view w as select 1;'
	admin_sql -c 'create role "the app"'
	append 1
	table 'n int, id serial, dropped int'
	echo "$views create table gone ()" >>t.sql
	project
	model 'grant select on t, gone, w to "the app" with grant option;
	    grant update (n, dropped) on t to "the app"; grant select on v to public;
	    alter view v set (security_barrier);
	    grant usage on t_id_seq to "the app"; alter table t enable row level security'
	model "$rights" >expected
	for column in first second; do
		table "$column int, n int, id serial"
		echo "$views" >>t.sql
		project --rebuild
		model "$rights" | diff expected -
	done
}

@test "a rebuild keeps policies, and fails if the new schema lacks a policy's column" {
	local policies="select * from pg_policies where schemaname = current_schema() order by 3"
	append 1
	table 'n int, region text'
	project
	model "create policy a on t using (true) with check (n > 0);
	    create policy b on t as restrictive for select to shoal using (region = 'eu')"
	model "$policies" >expected
	[ "$(wc -l <expected)" -eq 2 ]
	table 'n int, extra int, region text'
	project --rebuild
	model "$policies" | diff expected -
	table 'n int'
	run -65 project --rebuild
	[[ $output == *'drop or change this policy'* ]]
	model "$policies" | diff expected -
}

@test "a rebuild does not grant a default privilege again after it was revoked" {
	admin_sql -c 'create role guest'
	model "create schema $name; grant usage on schema $name to guest;
	    alter default privileges in schema $name grant select on tables to guest"
	append 1 2
	table 'n int'
	project
	model 'revoke all on t from guest'
	table 'n bigint'
	project --rebuild
	table 'n numeric'
	project --rebuild
	[ "$(model "select has_table_privilege('guest', 't', 'select')")" = f ]
}

@test "a rebuild by an administrator keeps the table's owner and row security settings" {
	append 1
	table 'n int, id serial'
	project
	model "alter table t enable row level security, force row level security;
	    create policy everything on t using (true)"
	table 'n bigint, id serial'
	POSTGRES_URL=${POSTGRES_URL/shoal@/postgres@} project --rebuild
	[ "$(model "select relowner::regrole, relrowsecurity, relforcerowsecurity
	    from pg_class where oid = 't'::regclass")" = 'shoal|t|t' ]
	append 1
	project
	[ "$(model 'select sum(n) from t')" = 4 ]
}

@test "a grant that is removed from the schema file is withdrawn" {
	append 1
	table 'n int'
	echo 'grant select on t to public' >>t.sql
	project
	table 'n int'
	project --rebuild
	[ "$(model "select has_table_privilege('public', 't', 'select')")" = f ]
}

@test "a rebuild of 500 events needs fewer than 50 table scans, even if it cannot merge upserts" {
	append {1..500}
	# The last event records how often this transaction has searched the table by key.
	cat >>p.jq <<-'END'
	, (select(.data == 500) | {sql: "update t set scans = (select seq_scan + idx_scan
	    from pg_stat_xact_user_tables where relid = 't'::regclass)"})
	END
	table 'n float check (n > 0), scans int'
	project --rebuild
	[ "$(model 'select max(scans) from t')" -lt 50 ]
}

# guarded_schema VALUE: writes a file that creates each kind of object in a subtransaction.
guarded_schema() {
	local statement
	for statement in "type mood as enum ('$1')" "domain d as text default '$1'" \
	    "function f() returns text language sql as 'select ''$1'''" \
	    "view v as select '$1' as c" \
	    "table t (k text primary key, n int, m mood, c d, e text default '$1')"; do
		echo "do \$\$ begin create $statement; exception when others then null; end \$\$;"
	done >t.sql
}
guarded_values() { model 'select distinct enum_first(m), t.c, f(), v.c, e from t, v'; }

@test "a rebuild replaces the objects that a DO block with EXCEPTION has created" {
	append 1
	guarded_schema old
	project
	for value in new newer; do
		guarded_schema $value
		project --rebuild
		[ "$(guarded_values)" = "$value|$value|$value|$value|$value" ]
	done
}

@test "a type from a DO block with EXCEPTION stays while another table uses it" {
	append 1
	guarded_schema old
	project
	model 'create table other (m mood)'
	guarded_schema new
	CI=true run -0 project --rebuild
	[ "$(guarded_values)" = 'old|new|new|new|new' ]
	model 'drop table other'
	guarded_schema newer
	CI=true run -0 project --rebuild
	[ -z "$output" ]
	[ "$(guarded_values)" = 'newer|newer|newer|newer|newer' ]
}
