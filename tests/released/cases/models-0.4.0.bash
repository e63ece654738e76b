# Read models in PostgreSQL with views, functions, policies and grants, each as a dump with its
# schema file.  Written by f3ce62b (0.4.0).
export EVLOG_STORE=$PWD/events
echo '{upsert: "t", key: {k: .type}}' >p.jq
evlog append -q s -t a <<<1
POSTGRES_URL=${POSTGRES_URL/shoal@/postgres@} sql -c 'create role bi; create role web'

# write_model NAME FUNCTION_CLAUSE [FILE_SQL [SETUP_SQL]]
write_model() {
	sql -c "create schema $1; grant all on schema $1 to public; ${4-}"
	cat >"$1.sql" <<-END
	create table t (k text primary key, email text, id int generated always as identity);
	create view v as select k, email from t;
	create sequence s;
	create function f(int) returns bigint language sql $2 as 'select count(*) from $1.t';
	${3-}
	END
	evlog project "$1" -j p.jq --schema "$1.sql" --into "$POSTGRES_URL?store=$1"
	"$POSTGRES_BIN/pg_dump" -Fc -n "$1" -f "$1.dump" "$POSTGRES_URL"
}

write_model plain 'security definer'
write_model settings 'set work_mem = 100'
write_model policy 'security definer' \
    'alter table t enable row level security; create policy p on t using (true);'
write_model grants 'security definer' 'revoke all on function f from public;
    grant execute on function f to bi;
    grant execute on function f to web;' \
    'alter default privileges in schema grants grant select on tables to web'
