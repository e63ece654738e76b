# evlog project --rebuild in PostgreSQL never widens access, and keeps what was granted outside the
# schema file.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../../lib/common
load ../../lib/postgres
load ../../lib/released_stores

setup_file() {
	postgres_start
	admin_sql -c 'create role bi; create role web; create role "to b" in role bi;
	    create role keeper role shoal; create role limited role shoal; create role stranger;
	    create role deploy login in role shoal; create role guest login'
}
teardown_file() { postgres_stop; }

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	export EVLOG_STORE=$PWD/events
	echo '{upsert: "t", key: {k: .type}}' >p.jq
	evlog append -q s -t a -d n:=1
	begin_model "$(postgres_schema)"
}

# begin_model NAME: creates an empty schema, and a schema file with each kind of object.
begin_model() {
	name=$1
	sql -c "create schema $name; grant all on schema $name to public"
	cat >t.sql <<-END
	create table t (k text primary key, email text, id int generated always as identity);
	create view v as select k, email from t;
	create sequence s;
	create function f(int) returns bigint language sql security definer
	  as 'select count(*) from $name.t';
	END
}

url_of() { echo "${POSTGRES_URL/shoal@/$1@}?store=$name"; }
# project [OPTION]...: runs the projection as the role $runner.
project() {
	evlog project "$name" -j p.jq --schema t.sql --into "$(url_of "${runner-shoal}")" "$@"
}
# rebuild [SQL]: appends to the schema file, and rebuilds the model.
rebuild() {
	echo "${1-reset application_name;}" >>t.sql
	project --rebuild
}
model() { PGOPTIONS="-c search_path=$name" sql -c "$1"; }
admin() { PGOPTIONS="-c search_path=$name -c client_min_messages=error" admin_sql -c "$1"; }
can() { admin "set role $1; $2" >/dev/null; }
cannot() {
	run -1 can "$@"
	[[ $output == *'permission denied'* ]]
}

owners="select relname, relowner::regrole from pg_class where relname in ('t', 'v', 's')
    and pg_table_is_visible(oid) union select 'f', proowner::regrole from pg_proc
    where oid = 'f'::regproc order by 1"

# restore_model VERSION NAME: loads a model that this release has created, and its schema file.
restore_model() {
	name=$2
	rm -r events
	unpack_case "models-$1"
	cp "$name.sql" t.sql
	admin "drop schema if exists $name cascade"
	"$POSTGRES_BIN/pg_restore" --single-transaction -d "$POSTGRES_URL" "$name.dump"
}

keeps_restrictions() {
	model "alter default privileges in schema $name grant select on tables to web;
	    grant select on t to bi, limited; grant select on v to web;
	    revoke execute on function f from public; grant execute on function f to bi;
	    alter table t enable row level security; alter view v owner to limited"
	for _ in first second; do
		rebuild 'revoke all on t from bi; grant select (k) on t to bi;'
		can bi 'select k, f(1) from t'
		cannot bi 'select email from t'
		cannot web 'select from t'
		cannot web 'select f(1)'
		[ "$(admin 'set role web; select count(*) from v')" = 0 ]
	done
	[ "$(evlog query "$name" a | jq -r .k)" = a ]
}

@test "a rebuild keeps revocations and restricted owners, and applies the file's revocations" {
	project
	keeps_restrictions
}

@test "a rebuild upgrades the model of a past release, and keeps its restrictions" {
	for version in 0.2.0 0.3.0 0.4.0; do
		restore_model $version plain
		keeps_restrictions
	done
}

@test "the file's revocations win on columns, in DO blocks and over later manual grants" {
	echo 'revoke insert on t from bi;' >>t.sql
	project
	model 'grant select (k, email), insert on t to bi; grant select on v, s to bi'
	rebuild "revoke select (email) on t from bi; -- revoke select on s from bi;
	    comment on table t is '; revoke select on s from bi;'; /* ; /* */ revoke all; */
	    DO \$\$ begin execute format('revoke all on %I from bi', 'v'); end \$\$"
	can bi 'select k from t; select from s'
	cannot bi 'select email from t'
	cannot bi 'select from v'
	cannot bi "insert into t values ('x')"
}

@test "a schema file is split only between statements, and no text is lost" {
	project
	cat >parts <<-'END'
	 -- do not; grant
	|CREATE table "do; call" (a text default e'\'; revoke');|grant all on t to bi; /* ; do */
	|do $a$ begin perform $$; select $$; end $a$; set role none; -- ; create
	|insert into t values ('') on conflict -- ;
	do nothing;
	|create rule r as on update to t do also (select 1; select 2);
	|select 1 -- do
	END
	model "select string_agg(part, '|')
	    from evlog_split_script(\$x\$$(tr -d '|' <parts)\$x\$) part" | diff parts -
}

@test "a grant of both files stays revoked, and a new grant or default of the file applies" {
	echo 'grant select on t to bi;' >>t.sql
	model "alter default privileges in schema $name grant select on tables to web"
	project
	model 'revoke all on t, v from bi, web'
	rebuild
	rebuild 'grant select on v to web; create table added ();'
	cannot bi 'select from t'
	cannot web 'select from t'
	can web 'select from v, added'
	sed -i "1i alter default privileges in schema $name grant select on sequences to bi;" t.sql
	rebuild
	can bi 'select from s'
}

@test "a manual grant that moves into the file is withdrawn with that line" {
	project
	model 'grant select on t to bi'
	rebuild 'grant select on t to bi;'
	can bi 'select from t'
	sed -i '$d' t.sql
	rebuild
	cannot bi 'select from t'
}

@test "the file can choose an owner, and a later manual change of that owner survives" {
	project
	runner=postgres rebuild 'alter function f owner to limited; create table added ();'
	[ "$(model "$owners" | xargs)" = 'f|limited s|shoal t|shoal v|shoal' ]
	model 'drop table added; alter function f owner to keeper'
	rebuild
	[ "$(model "$owners" | xargs)" = 'f|keeper s|shoal t|shoal v|shoal' ]
}

@test "a file may change the role and the search path, and prepare statements" {
	sed -i '1i set role keeper;' t.sql
	echo "reset role; set search_path = ''; prepare one as select 1;
	    grant select on $name.v to web;" >>t.sql
	project
	model 'revoke all on function f from public; grant select on t to bi'
	rebuild
	cannot web 'select f(1)'
	can web 'select from v'
	can bi 'select from t'
}

@test "a table that the file drops and creates itself gains no default privileges" {
	model 'create table t (k text primary key)'
	evlog project "$name" -j p.jq --into "$(url_of shoal)"
	model "alter default privileges in schema $name grant select on tables to web;
	    grant select on t to bi"
	sed -i '1i drop table t;' t.sql
	rebuild
	cannot web 'select from t'
	can bi 'select from t'
}

# refuses STATUS TEXT: checks that a rebuild fails with this message, and keeps the old table.
refuses() {
	local table
	table=$(model "select 't'::regclass::oid, k from t")
	run "-$1" rebuild
	[[ $output == *"$2"* ]]
	[ "$(model "select 't'::regclass::oid, k from t")" = "$table" ]
}

@test "a rebuild that cannot restore an owner changes nothing" {
	project
	admin 'alter view v owner to stranger'
	refuses 77 'owner to stranger'
	runner=postgres rebuild
	[ "$(model "$owners" | xargs)" = 'f|shoal s|shoal t|shoal v|stranger' ]
}

@test "a rebuild that cannot restore a restrictive policy changes nothing" {
	echo 'create table allowed (k text);' >>t.sql
	project
	model 'create policy p on t as restrictive using (k in (table allowed))'
	sed -i '$d' t.sql
	refuses 78 'would expose hidden rows'
}

@test "a rebuild that cannot withdraw another grantor's grant changes nothing" {
	echo 'grant select on t to limited with grant option;
	    set role limited; grant select on t to web; reset role;' >>t.sql
	project
	model 'set role limited; revoke select on t from web'
	refuses 78 'would widen access'
}

@test "a rebuild is refused if one DO block creates a table and revokes a manual grant on it" {
	echo 'do $$ begin create table u (); revoke all on u from bi; end $$;' >>t.sql
	project
	model 'grant select on u to web'
	rebuild
	model 'grant select on u to bi'
	refuses 78 'move the REVOKE'
}

@test "a role that may not upgrade old functions cannot run a changed schema file" {
	restore_model 0.4.0 plain
	model "grant all on all tables in schema $name to guest;
	    grant execute on all functions in schema $name to guest"
	runner=guest project --rebuild
	admin "alter table t owner to guest; alter view v owner to guest;
	    alter sequence s owner to guest; alter function f owner to guest;
	    grant select on t to shoal"
	runner=guest refuses 78 "shoal upgrade '$(url_of guest)'"
	shoal upgrade "$(url_of shoal)"
	runner=guest rebuild
	# The revision of version 0.5.0 is sufficient.
	model "create or replace function evlog_projection_revision() returns int language sql
	    as 'select 4'"
	runner=guest rebuild
}

policies() { model "select policyname, qual from pg_policies where schemaname = '$name'" | xargs; }
settings() { model "select prosecdef, proconfig from pg_proc where oid = 'f'::regproc"; }

keeps_manual_changes() {
	model "alter policy p on t using (id > 5);
	    alter function f security invoker set search_path = public, pg_temp"
	for _ in first second; do
		rebuild
		[ "$(policies)" = 'p|(id > 5)' ]
		[ "$(settings)" = 'f|{"search_path=public, pg_temp"}' ]
	done
	model 'drop policy p on t; create policy p2 on t using (false)'
	rebuild
	[ "$(policies)" = 'p2|false' ]
	model 'alter policy p2 on t rename to p'
	sed -i 's/using (true)/using (id > 7)/' t.sql
	rebuild "alter function f set search_path = '';"
	[ "$(policies)" = 'p|(id > 7)' ]
	[ "$(settings)" = 'f|{"search_path=\"\""}' ]
	model 'alter function f reset all'
	rebuild
	[ "$(settings)" = 'f|' ]
}

@test "a manual change of a policy or of a function's setting stays until the file changes it" {
	echo 'alter table t enable row level security; create policy p on t using (true);' >>t.sql
	project
	keeps_manual_changes
	restore_model 0.4.0 policy
	keeps_manual_changes
}

@test "the file can change the settings of a function that 0.4.0 has created" {
	restore_model 0.4.0 settings
	sed -i 's/set work_mem = 100/security definer/' t.sql
	rebuild
	[ "$(settings)" = 't|' ]
}

@test "removing a GRANT from the file withdraws it on a function that 0.4.0 has created" {
	restore_model 0.4.0 grants
	project --rebuild
	sed -i '$d' t.sql
	rebuild
	can bi 'select f(1)'
	cannot web 'select f(1)'
	# That release recorded this default privilege as a grant of the file.
	can web 'select from t'
}

@test "a function with new arguments gets the rights that all of its predecessors had" {
	echo "create function f(text) returns int language sql as 'select 1';" >>t.sql
	project
	model 'revoke all on function f(int), f(text) from public;
	    grant execute on function f(int), f(text) to web, limited;
	    grant execute on function f(int) to bi; alter function f(int) owner to keeper'
	sed -i -e '$d' -e 's/f(int)/f(a int, b int default 1)/' t.sql
	refuses 78 'different owners'
	model 'alter function f(text) owner to keeper; grant select on t to keeper'
	rebuild
	can web 'select f(1)'
	cannot bi 'select f(1)'
	sed -i 's/b int/b bigint/' t.sql
	rebuild 'revoke all on function f from web; grant execute on function f to bi;'
	can bi 'select f(1)'
	can limited 'select f(1)'
	cannot web 'select f(1)'
	[[ $(model "$owners") == 'f|keeper'* ]]
}

@test "the file's REVOKE also withdraws the grants that the role has passed on" {
	project
	admin 'grant select on t, v to web with grant option; grant select on v to bi;
	    set role web; grant select on t, v to bi with grant option;
	    set role bi; grant select (k) on t to stranger'
	rebuild 'revoke all on v from web cascade;'
	can stranger 'select k from t'
	can bi 'select from t, v'
	rebuild 'revoke all on t from web cascade;'
	cannot bi 'select from t'
	cannot stranger 'select k from t'
}

@test "a partitioned table is created again, unless it has partitions from outside the file" {
	echo "create table t (k text primary key) partition by list (k);
	    create table t_a partition of t for values in ('a');" >t.sql
	project
	model 'grant select on t to bi'
	sed -i 's/primary key/&, added int/' t.sql
	rebuild
	[ "$(admin 'set role bi; select k, added from t')" = 'a|' ]
	model "create table t_b partition of t for values in ('b')"
	sed -i '1s/table/& if not exists/' t.sql
	rebuild
	model 'table t_b'
}

# ---- Random grants.  The generators set variables, because a subshell would reseed RANDOM.

pick() {
	shift $((RANDOM % $#))
	picked=$1
}

# random_right [ROLE]...: sets $right to "PRIVILEGE on OBJECT", and $role to a role.
random_right() {
	pick {select,select,update,all}' on '{t,v} 'select ('{k,email}') on '{t,v} \
	    {usage,all}' on sequence '{s,t_id_seq} 'execute on function f'{,,,}
	right=$picked
	pick bi web '"to b"' public "$@"
	role=$picked
}

# random_statement [ROLE]...: sets $statement to a GRANT or REVOKE.
random_statement() {
	random_right "$@"
	pick "grant $right to $role"{,} "revoke $right from $role" \
	    "grant $right to ${role/public/web} with grant option" \
	    "revoke grant option for $right from $role"
	statement="$picked;"
}

# Adds a random default privilege, and sets $statement to the equivalent GRANT.
add_random_default() {
	local objects
	pick tables sequences functions
	objects=$picked
	random_right
	pick shoal shoal postgres deploy
	admin "alter default privileges for role $picked in schema $name
	    grant all on $objects to $role"
	statement="grant all on all $objects in schema $name to $role;"
}

# rights_after SQL: lists the effective rights of all roles after the SQL, and rolls it back.
rights_after() {
	admin "begin; $1
	    select r, o, p || g from
	      unnest('{bi,web,to b,public,keeper,limited,shoal,deploy}'::name[]) r,
	      unnest('{\"\", \" with grant option\"}'::text[]) g, lateral (
	        select o, p from unnest('{t,v}'::text[]) o,
	          unnest('{select,insert,update,delete,truncate,references,trigger}'::text[]) p
	          where has_table_privilege(r, o, p || g)
	        union select o || '.' || c, p from unnest('{t,v}'::text[]) o,
	          unnest('{k,email}'::text[]) c, unnest('{select,update}'::text[]) p
	          where has_column_privilege(r, o, c, p || g)
	        union select o, p from unnest('{s,t_id_seq}'::text[]) o,
	          unnest('{usage,select,update}'::text[]) p
	          where has_sequence_privilege(r, o, p || g)
	        union select 'f', 'execute'
	          where has_function_privilege(r, 'f(int)', 'execute' || g)
	      ) held; rollback" | sort
}

change_rights_at_random() {
	local object owner manual=''
	add_random_default
	for object in 'view v' 'sequence s' 'function f' 'table t'; do
		pick shoal shoal keeper limited
		owner=$picked
		manual+="alter $object owner to $owner;"
	done
	for _ in {1..10}; do
		random_statement limited deploy
		manual+=$statement
	done
	echo "manual: $manual"
	# The projection must still be able to write.
	admin "$manual grant select, insert, update, delete on t to $owner"
}

# The expected rights come from running the new file's statements on the old objects.  That gives
# the most that any role may have.  For the least, the old file's grants are withdrawn first, and
# are not granted again, because an administrator may have revoked them.
check_random_rebuild() {
	local old_grants=$1 most='' least line
	least=$(sed -E 's/ with grant option//; s/^grant (.*) to (".*"|\w*);/revoke \1 from \2;/' \
	    <<<"$old_grants")
	while read -r line; do ((RANDOM % 3 == 0)) || most+=$line$'\n'; done <rights.sql
	for _ in {1..4}; do
		random_statement
		most+=$statement$'\n'
	done
	printf %s "$most" | tee rights.sql
	while read -r line; do
		role=${line% with grant option;}
		role=${role%;}
		[[ $line == grant* && $old_grants == *" ${role##* }"* ]] || least+=$line
	done <rights.sql
	rights_after "$most" >allowed
	rights_after "$least" >required
	admin "$owners" >before
	cat objects.sql rights.sql >t.sql
	pick shoal postgres deploy
	echo "runner: $picked"
	runner=$picked rebuild "-- $RANDOM"
	rights_after '' >actual
	admin "$owners" | diff before -
	comm -13 allowed actual | sed 's/^/gained: /' | (! grep .)
	comm -23 required actual | sed 's/^/lost: /' | (! grep .)
}

check_random_model() {
	local old_grants=''
	begin_model "${name%_*}_$1"
	cp t.sql objects.sql
	add_random_default
	for _ in {1..4}; do
		random_statement
		echo "$statement"
	done >rights.sql
	tee -a t.sql <rights.sql
	project
	admin "grant execute on all functions in schema $name to shoal"
	for _ in first second; do
		old_grants+=$(sed -n '/^grant/p' rights.sql)$'\n'
		change_rights_at_random
		check_random_rebuild "$old_grants"
	done
}

@test "with random grants, defaults and owners, a rebuild neither widens nor loses access" {
	local seed=${SEED-$RANDOM} round
	echo "SEED=$seed"
	RANDOM=$seed
	for ((round = 0; round < ${MODELS-15}; round++)); do
		echo "model $round"
		check_random_model $round
	done
}
