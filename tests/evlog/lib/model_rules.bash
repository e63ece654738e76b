# Tests that hold for a model in SQLite and in PostgreSQL.  The suite sets $into, and defines the
# function `model SQL`.

project() { evlog project m -j p.jq --schema t.sql --into "$into" "$@"; }
# change OUTPUT...: appends an event for each output of the program.
change() { printf '%s\n' "$@" | evlog append -q s -t T; }
upsert() { change "{\"upsert\":\"$1\",\"key\":{\"k\":\"$2\"},\"set\":${3-{\}}}"; }

model_setup() {
	echo .data >p.jq
	echo 'create table t (k text primary key, n int);' >t.sql
}

check_changed_schema() {
	upsert t a '{"n":1}'
	project
	printf '%s\n' $'\xef\xbb\xbf-- Orders.' 'create  table t(' \
	    ' k text primary key, /* key */ n int )' ';;' >t.sql
	run -0 project
	[ -z "$output" ]
	echo "create unique index by_n on t (n) where k <> 'a  b';" >>t.sql
	upsert t b '{"n":2}'
	run -78 project
	[[ $output == *"'t.sql' has changed"*--rebuild* ]]
	[ "$(model 'select count(*) from t')" = 1 ]
	project --rebuild
	project
	sed -i "s/a  b/a b/" t.sql
	run -78 project
}

check_own_objects_can_go() {
	cat >t.sql <<-'END'
	create table t (k text primary key, n int not null unique check (n > 0),
	  old text default 'x');
	create index by_old on t (old);
	create table gone (k text primary key);
	END
	upsert t a '{"n":1}'
	project
	model_setup
	run -0 project --rebuild
	[ -z "$output" ]
	upsert t b '{"n":1}'
	project
	run ! model 'select old from t'
	run ! model 'drop index by_old'
}

# refuses_rebuild TEXT: the rebuild fails with this text, and leaves the model as it was.
refuses_rebuild() {
	local before
	before=$(model 'select * from t; select * from evlog_projection')
	run -78 project --rebuild
	[[ $output == *"$1"* ]]
	[ "$(model 'select * from t; select * from evlog_projection')" = "$before" ]
}

check_added_column() {
	upsert t a '{"n":1}'
	project
	model "alter table t add column note text; update t set note = 'mine'"
	echo 'create index by_n on t (n);' >>t.sql
	refuses_rebuild note
	sed -i 's/n int/n int, note text/' t.sql
	project --rebuild
}

check_objects_of_program() {
	change '{"sql":"alter table t add column extra int"}' '{"sql":"create index by_n on t (n)"}'
	project
	echo 'create table u (k text);' >>t.sql
	project --rebuild
	model 'select extra from t; drop index by_n'
}

check_constraints() {
	cat >t.sql <<-'END'
	create table t (k text primary key, n int not null default 7 check (n > 0), u text unique);
	create table cascades (k text primary key, t text references t on delete cascade);
	create table clears (k text primary key, t text references t on delete set null);
	create table restricts (k text primary key, t text references t);
	END
	upsert t a '{"u":"x"}'
	upsert t b
	upsert t null '{"n":null}'
	upsert t check '{"n":0}'
	upsert t unique '{"u":"x"}'
	change "{\"sql\":\"insert into t (k) values ('a')\"}"
	upsert cascades orphan '{"t":"nobody"}'
	upsert cascades c '{"t":"a"}'
	upsert clears c '{"t":"a"}'
	upsert restricts c '{"t":"b"}'
	change '{"delete":"t","key":{"k":"'{a,b}'"}}'
	run -65 project
	for option in --once --rebuild; do
		run project --park $option
		[ "$(model 'select k, n from t')" = 'b|7' ]
		[ "$(model 'select count(*) from cascades')" = 0 ]
		[ "$(model 'select count(*), count(t) from clears')" = '1|0' ]
		[ "$(grep -c 'parked: sequence' <<<"$output")" = 6 ]
	done
}

check_deferred_constraint() {
	echo 'create table c (k text primary key, t text references t
	    deferrable initially deferred)' >>t.sql
	upsert c early '{"t":"a"}'
	upsert t a
	project
	upsert c orphan '{"t":"b"}'
	run -65 project
	[ "$(model 'select k from c')" = early ]
}

# queried_keys KEY...: prints the sorted keys of the rows that a query finds.
queried_keys() { evlog query m "$@" | jq -r '"\(.a[-4:]):\(.b):\(.c)"' | LC_ALL=C sort | xargs; }

tenants_and_ids() { evlog query m "$@" | jq -c '[.tenant, .id]' | sort | xargs; }

# check_named_columns COMMAND...: the command runs the projection.
check_named_columns() {
	echo 'create table t (id int, tenant text, primary key (tenant, id))' >t.sql
	printf '{"upsert":"t","key":{"tenant":"%s","id":%s}}\n' 1 2 1 3 2 1 a=b 1 |
	    evlog append -q s -t T
	"$@"
	[ "$(tenants_and_ids tenant=1)" = '[1,2] [1,3]' ]
	[ "$(tenants_and_ids t/id=1)" = '[2,1] [a=b,1]' ]
	[ "$(tenants_and_ids tenant=1 id=2)" = '[1,2]' ]
	[ "$(tenants_and_ids tenant=a=b)" = '[a=b,1]' ]
	[ "$(tenants_and_ids 1 a=b)" = '[a=b,1]' ]
	run -1 evlog query m tenant=3
}

# check_leading_columns COMMAND...: the command runs the projection.
check_leading_columns() {
	local long
	long=$(printf %0250d 0)
	echo 'create table t (c text, b int, a text, primary key (a, b, c))' >t.sql
	printf '{"upsert":"t","key":{"c":"%s","b":%s,"a":"%s"}}\n' x 1 acme y 1 acme x 12 acme \
	    x 1 acme2 x 1 acme,1 x 1 7 x 1 "${long}1" x 2 "${long}1" x 3 "${long}2" |
	    evlog append -q s -t T
	"$@"
	[ "$(queried_keys acme)" = 'acme:12:x acme:1:x acme:1:y' ]
	[ "$(queried_keys t/acme 1)" = 'acme:1:x acme:1:y' ]
	[ "$(queried_keys acme 1 y)" = acme:1:y ]
	[ "$(queried_keys "${long}1")" = '0001:1:x 0001:2:x' ]
	run -1 evlog query m acm
	run -1 evlog query m 007
	run -1 evlog query m acme 2
}

# check_numbers COMMAND...: the command runs the projection.
check_numbers() {
	echo 'create table t (k text primary key, n int, s text)' >t.sql
	echo '{upsert: "t", key: {k: .data}, add: {n: 1.0}, set: {s: "\(.data)"}}' >p.jq
	change 42 42.0 4.2e1 1.50 1.5 0.1 0.10000000000000001 1e17 100000000000000000
	"$@"
	[ "$(evlog query m 42 | jq -c '[.n, .s]')" = '[3,"42"]' ]
	[ "$(evlog query m 1.5 | jq -c '[.n, .s]')" = '[2,"1.5"]' ]
	[ "$(evlog query m 0.1 | jq -c '[.n, .s]')" = '[2,"0.1"]' ]
	[ "$(evlog query m 100000000000000000 | jq .n)" = 2 ]
	# jq 1.6 cannot print this number, and later versions can.
	change 50000000014435128
	run "$@"
	run -1 evlog query m 50000000014435130
}
