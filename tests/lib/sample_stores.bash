# sample_stores: writes sample data for the job queue and for PostgreSQL, and checks it later.
# tests/released/write-stores writes it with the programs of a release.  The checks must therefore
# keep accepting the data of all earlier releases.
# shellcheck disable=SC2016 # The inner shells expand the variables.

work_on_squares() {
	sagarun work --drain --output "$@" square -- sh -c '[ "$1" != 0 ] && echo $(($1 * $1))' sh
}

# The jobs are in the default store.  The job "order" has begun, and waits for a signal.
write_sample_jobs() {
	cat >order.json <<-'END'
	{"saga":"order","steps":[{"id":"pack","run":"echo pack >>order.log"},
	{"id":"paid","wait":{"signal":"paid"}},{"id":"ship","run":"echo ship >>order.log"}]}
	END
	sagarun submit -q square 2 -i finished
	sagarun submit -q square 0 -i failed
	sagarun submit -q order -i order
	work_on_squares
	sagarun work --drain order.json
	sagarun submit -q square 3 -i queued
	sagarun submit -q square 4 -i tagged --tag gpu --priority 5
	sagarun submit -q square 5 -i delayed --in 3650d
}

sagas_in_state() { sagarun list --state "$1" --json | jq -r .id | sort | xargs; }

check_sample_jobs() {
	[ "$(sagarun wait -w 0 finished)" = 4 ]
	[ "$(sagarun submit -q square 2 -i finished --json | jq .new)" = false ]
	[ "$(sagas_in_state failed)" = failed ]
	[ "$(sagarun list --json | jq 'select(.id == "tagged").priority')" = 5 ]
	work_on_squares
	[ "$(sagas_in_state queued)" = 'delayed tagged' ]
	work_on_squares --tag gpu
	[ "$(sagarun wait -w 0 queued tagged | xargs)" = '9 16' ]
	sagarun signal order paid
	sagarun work --drain order.json
	[ "$(xargs <order.log)" = 'pack ship' ]
}

use_sample_database() {
	unset {EVLOG,SAGARUN,DLOCK,BULKHEAD,RATELIMIT}_STORE
	export SHOAL_STORE=$POSTGRES_URL SAGARUN_KEYS=$PWD/keys
}

project_totals() {
	evlog project totals -j totals.jq --schema totals.sql \
	    --into "$POSTGRES_URL?store=shoal_totals" "$@"
}

totals_are() { [ "$(sql -c 'select n from shoal_totals.totals order by id' | xargs)" = "$1" ]; }

# Fills each kind of schema at POSTGRES_URL, and dumps them as shoal-postgresql(7) describes.
write_sample_database() {
	use_sample_database
	echo 'def init: 0; def evolve($e): . + $e.data.n;' >sum.jq
	echo '{upsert: "totals", key: {id: .subject}, add: {n: .data.n}}' >totals.jq
	echo 'CREATE TABLE totals(id TEXT PRIMARY KEY, n INTEGER);' >totals.sql
	evlog init
	seq -f '{"n":%.0f}' 30 | evlog append -q order-1 -t Placed
	sql -c "select shoal_evlog.append('order-2', 'Paid', '{\"n\": 7}', id => 'payment-1')"
	evlog fold order-1 -e sum.jq --snapshot-every 10
	evlog consume mail 'order-*' -n 100 -- wc -l
	project_totals
	write_sample_jobs
	dlock job sh -c 'echo "$DLOCK_TOKEN"' >token
	dlock --once=7d weekly true
	ratelimit -N mail --burst 2 1/24h -- true
	"$POSTGRES_BIN/pg_dump" -Fc -n 'shoal_*' -f shoal.dump "$POSTGRES_URL"
}

# Restores that dump into the empty database at POSTGRES_URL, and continues to use the stores.
check_sample_database() {
	use_sample_database
	"$POSTGRES_BIN/pg_restore" --single-transaction -d "$POSTGRES_URL" shoal.dump
	evlog verify
	[ "$(evlog read order-1 -o data | jq -s 'map(.n) == [range(1; 31)]')" = true ]
	sql -c "select shoal_evlog.append('order-2', 'Paid', '{\"n\": 7}', id => 'payment-1')"
	echo '{"n":35}' | evlog append -q order-1 -t Placed -x 29
	[ "$(evlog fold order-1 -e sum.jq)" = 500 ]
	[ "$(evlog consume mail 'order-*' -- jq .data.n)" = 35 ]
	project_totals
	totals_are '500 7'
	project_totals --rebuild
	totals_are '500 7'
	check_sample_jobs
	sql -c "select shoal_sagarun.submit('square', '{\"arg\": 6}', id => 'from-sql')"
	work_on_squares
	[ "$(sagarun wait -w 0 from-sql)" = 36 ]
	[ "$(dlock job sh -c 'echo "$DLOCK_TOKEN"')" -gt "$(<token)" ]
	[ "$(dlock jobs --json | jq -r .name)" = weekly ]
	[ "$(ratelimit status mail --json | jq .burst)" = 2 ]
	ratelimit -N mail --burst 2 -w 0 1/24h -- true
}
