# A dump of each kind of schema at revision 1, with one event and no grants.  Written by 59a4223
# (0.2.0).
export SHOAL_STORE=$POSTGRES_URL
unset DLOCK_STORE
echo '{upsert: "last", key: {id: .subject}, set: {value: .data}}' >last.jq
echo 'create table last (id text primary key, value int)' >last.sql
echo 1 | evlog append item-1 -q -t T
evlog init -s "$POSTGRES_URL?store=shoal_sagarun"
dlock setup true
ratelimit -N setup 1/s -- true
evlog project last 'item-*' -j last.jq --schema last.sql --into "$POSTGRES_URL?store=model"
"$POSTGRES_BIN/pg_dump" -Fc -f schemas.dump "$POSTGRES_URL"
