# sample_stores: writes sample data for the job queue, PostgreSQL and S3, and checks it later.
# tests/released/write-stores writes it with the programs of a release.  The checks must therefore
# keep accepting the data of all earlier releases.
# shellcheck disable=SC2016 # The inner shells expand the variables.

work_on_squares() {
	sagarun work --drain --output "$@" square -- sh -c '[ "$1" != 0 ] && echo $(($1 * $1))' sh
}

# Creates a paused queue with a job that was delayed, then changed, and then sent a signal.
write_steered_jobs() {
	echo '{"saga":"refund","steps":[{"id":"approved","wait":{"signal":"approved"}}]}' \
	    >refund.json
	sagarun submit -q refund -i refund --in 3650d
	sagarun change refund --in 0 --priority 3
	sagarun signal refund approved
	sagarun pause refund
	sagarun submit -q greet -i greeting
	sagarun work --drain --log-size 1M greet -- sh -c 'echo hello >&2'
}

check_steered_jobs() {
	[ "$(sagarun log greeting --output)" = hello ]
	[ "$(sagarun queues --json | jq 'select(.name == "refund").paused')" = true ]
	[ "$(sagarun list refund --json | jq .priority)" = 3 ]
	sagarun continue refund
	sagarun work --drain refund.json
	sagarun wait -w 0 refund
}

# Creates a job that has recorded a variable of its submitter.
write_job_with_variable() {
	echo staging >variable.expected
	TARGET=staging sagarun submit -q migrate -i migrate --env TARGET
}

check_job_with_variable() {
	TARGET=other sagarun work --drain --output --trust-store migrate -- sh -c 'echo "$TARGET"'
	[ "$(sagarun wait -w 0 migrate)" = "$(<variable.expected)" ]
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
	work_on_squares || [ $? -eq 1 ]
	sagarun work --drain order.json
	sagarun submit -q square 3 -i queued
	sagarun submit -q square 4 -i tagged --tag gpu --priority 5
	sagarun submit -q square 5 -i delayed --in 3650d
	write_steered_jobs
	write_job_with_variable
}

sagas_in_state() { sagarun list --state "$1" --json | jq -r .id | sort | xargs; }

check_sample_jobs() {
	# Samples from version 0.2.0 lack these jobs, because it could not change queued jobs.
	[ ! -e refund.json ] || check_steered_jobs
	# Jobs have recorded variables since version 0.4.0.
	[ ! -e variable.expected ] || check_job_with_variable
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
	unset DLOCK_STORE
}

project_totals() {
	evlog project totals -j totals.jq --schema totals.sql \
	    --into "$POSTGRES_URL?store=shoal_totals" "$@"
}

totals_are() { [ "$(sql -c 'select n from shoal_totals.totals order by id' | xargs)" = "$1" ]; }

# Fills each kind of schema at POSTGRES_URL, and dumps those schemas.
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

# The command writes a file that differs in each run.
build_sample_site() {
	dcache run 3650d --key site --file source --output site -- sh -ec 'mkdir -p site/empty
	    date +%s%N >site/run; chmod 751 site/run; ln -s run site/link; echo built'
}

describe_sample_site() {
	find site ! -type d -printf '%p %m %l\n' -o -print | sort
	cat site/run
}

write_sample_result() {
	echo 'a page' >source
	build_sample_site
	describe_sample_site >site.expected
	rm -r site
}

check_sample_result() {
	[ "$(build_sample_site)" = built ]
	describe_sample_site | diff site.expected -
}

# The sample was packed with zstd, and the key of a result with files includes the architecture.
needs_sample_result() {
	needs zstd
	[ "$(uname -m)" = x86_64 ] || skip 'by design: the sample result was built on x86_64'
}

use_sample_bucket() { export DCACHE_STORE=s3://ci-data/cache DLOCK_STORE=s3://ci-data/locks; }

# Fills the bucket of s3.bash, and copies its objects into the directory "objects".  The holder of
# the lock "crashed" has been killed.
write_sample_bucket() {
	local key
	use_sample_bucket
	write_sample_result
	dlock job sh -c 'echo "$DLOCK_TOKEN"' >token
	dlock --once=7d weekly true
	bulkhead -N pool -j 2 -- true
	dlock --ttl 2 crashed sh -c 'echo "$DLOCK_TOKEN" >crashed.token; exec sleep 600' &
	wait_for 60 test -s crashed.token
	kill -9 $!
	for key in $(s3_curl '?list-type=2' | grep -oP '(?<=<Key>)[^<]+'); do
		s3_curl "$key" --create-dirs -o "objects/$key"
	done
}

# upload_objects DIRECTORY: uploads each file to the bucket, with its relative path as the key.
upload_objects() {
	local key
	find "$1" -type f -printf '%P\n' | while read -r key; do s3_curl "$key" -T "$1/$key"; done
}

check_sample_bucket() {
	use_sample_bucket
	check_sample_result
	[ "$(dlock -n job sh -c 'echo "$DLOCK_TOKEN"')" -eq $(($(<token) + 1)) ]
	[ "$(dlock -w 1m crashed sh -c 'echo "$DLOCK_TOKEN"')" -eq $(($(<crashed.token) + 1)) ]
	[ "$(dlock jobs --json | jq -r .name)" = weekly ]
	bulkhead -N pool -j 2 -w 0 -- bulkhead -N pool -j 2 -w 0 -- true
}
