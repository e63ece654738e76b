# docs/postgresql.md and docs/evlog/sql.md with the documented rights, and `make demo-postgres`.
bats_require_minimum_version 1.5.0

load ../../lib/common
load ../../lib/postgres

# block PAGE HEADING N: prints the Nth code block of a section.
block() {
	awk -v heading="$2" -v wanted="$3" '
	/^```/ { count += !open; open = !open; next }
	!open && /^#/ { section = $0; sub(/^#+ /, "", section); count = 0 }
	open && section == heading && count == wanted' "$BATS_TEST_DIRNAME/../../../docs/$1" |
	    grep .
}

url_of() { echo "${POSTGRES_URL/shoal@/$1@}"; }

# sql_as ROLE [ARGUMENT]...: runs psql as this role.
sql_as() {
	POSTGRES_URL=$(url_of "$1") sql "${@:2}"
}

# is_denied ROLE STATEMENT: checks that the statement fails with "permission denied" for this role.
is_denied() {
	run -1 sql_as "$1" -c "$2"
	[[ $output == *'permission denied'* ]] || { echo "$2: $output"; false; }
}

setup_file() {
	postgres_start
	cd "$BATS_FILE_TMPDIR" || return
	unset EVLOG_STORE SAGARUN_STORE DLOCK_STORE RATELIMIT_STORE
	export STATE_DIRECTORY=$PWD/state SAGARUN_KEYS=$PWD/keys
	admin_sql -c 'create role worker login; create role app login; create role reader login'
	block postgresql.md 'Create the stores' 1 >create
	sed "s|postgresql://shoal@db/shop|$POSTGRES_URL|" create | bash -e 3>&-
	block postgresql.md 'Grant the rights' 1 >grants
	SHOAL_STORE=$POSTGRES_URL PATH=$PATH:$POSTGRES_BIN bash -eo pipefail grants
}

teardown_file() { postgres_stop; }

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	SHOAL_STORE=$(url_of worker)
	export SHOAL_STORE
	# It is noon in this zone, so the day of --once=1d cannot end during a test.
	TZ=XXX$(($(date -u +%-H) - 12))
	export TZ
}

teardown() { stop_started; }

@test "the example commands of postgresql.md work with only the grants of the worker role" {
	local arguments
	read -ra arguments < <(block postgresql.md 'Set up each host' 1 |
	    sed -n "s/.*'ARGUMENTS=\(.*\)'.*/\1/p")
	sagarun work "${arguments[@]}" >worker.log 2>&1 3>&- &
	started $!
	block postgresql.md 'Try it' 1 >try
	run -0 timeout 120 bash -e try
	[[ $output == *'hello world'*'{"cents":1200}'*'on one host only' ]]
	run -0 bash -ec "$(tail -n 1 try)"
	[[ $output != *'on one host only' ]]
	run ! grep -i denied worker.log
	sagarun log --output "$(sagarun list --name greet | cut -d ' ' -f 1)" | grep hello
	run shoal doctor
	echo "$output"
	[[ $output == *postgresql* && $output != *denied* ]]
}

@test "a worker can use cursors, snapshots, sagas, locks and limits, but cannot alter the log" {
	seq 3 | evlog append item-1 -t T -q
	[ "$(evlog consume items 'item-*' -- cat | wc -l)" -eq 3 ]
	evlog cursor rm items
	echo '{upsert: "last", key: {id: .subject}, set: {value: .data}}' >last.jq
	evlog project last 'item-*' --into file:model -j last.jq
	echo 'def init: 0; def evolve($e): . + 1;' >count.jq
	[ "$(evlog fold item-1 -e count.jq --snapshot-every 1)" = 3 ]
	[ "$(sql -c 'select count(*) from shoal_evlog.snapshots')" -eq 1 ]
	evlog rm item-1
	echo '{"saga":"one","steps":[{"id":"a","run":["true"]}]}' >one.json
	sagarun run one.json -i one
	sagarun gc --older 0s
	[ "$(sql -c "select count(*) from shoal_sagarun.log where stream = 'saga-one'")" -eq 1 ]
	dlock busy sh -c 'touch held; until [ -e release ]; do sleep 0.05; done' 3>&- &
	started $!
	wait_for 60 test -e held
	run -75 dlock -w 0.1 busy true
	touch release
	dlock -w 60 busy true
	ratelimit -N api 10/s -- true
	is_denied worker 'delete from shoal_evlog.log'
	is_denied worker "update shoal_sagarun.log set data = '-'"
	is_denied worker 'insert into shoal_evlog.marks values (1000)'
}

@test "an application can only append and submit, and a reader can only read" {
	sql -c 'create table orders (id int, state text); grant all on orders to app'
	block evlog/sql.md 'Events and jobs from SQL' 1 >transaction
	sql_as app -f transaction
	sagarun work --drain --output invoice -- echo
	[ "$(sagarun wait invoice-7)" = order-7 ]
	block evlog/sql.md 'The view events' 1 >query
	[[ $(sql_as reader -f query) == *'|order-7|Paid|1200'* ]]
	is_denied app 'select from shoal_evlog.events'
	is_denied app "select shoal_sagarun.append('saga-x', 'SagaBegun', '{}')"
	is_denied app 'select shoal_evlog.mark()'
	is_denied reader "select shoal_evlog.append('a', 'T', '1')"
	is_denied reader 'select from shoal_sagarun.log'

	block evlog/sql.md 'submit and schedule' 1 >later
	sql_as app -f later
	block evlog/sql.md 'The view jobs' 1 >query
	[[ $(sql_as reader -f query) == *'remind|queued|1'* ]]
	is_denied app 'select from shoal_sagarun.jobs'
	is_denied reader 'select from shoal_sagarun.attachments'

	SHOAL_STORE=$(url_of reader)
	[ "$(evlog read order-7 -o data)" = '{"cents":1200}' ]
	evlog tail --all | grep -q order-7
	evlog streams | grep -q order-7
	run -77 evlog append a -t T <<<1
}

@test "the demo finishes all jobs after one of three workers is killed" {
	mkdir scratch
	cd "$BATS_TEST_DIRNAME/../../.."
	DEMO=postgres TMPDIR=$BATS_TEST_TMPDIR/scratch run -0 scripts/demo 3>&-
	echo "$output"
	[ "$(grep -c '^order-[1-6] was sent by web[13]$' <<<"$output")" -eq 6 ]
	[[ $output =~ host=(/tmp/shoal-demo\.[[:alnum:]]+) ]]
	[ ! -e "${BASH_REMATCH[1]}" ]
}

@test "the examples in the help of shoal init and shoal upgrade run" {
	local example verb
	cd "$BATS_TEST_TMPDIR" || return
	for verb in init upgrade; do
		example=$(shoal "$verb" --help | sed -n '/^Example:$/,/^$/s/^  //p')
		[[ $example == *' postgresql://db1/shop'* ]]
		bash -ec "${example/postgresql:\/\/db1\/shop/"$POSTGRES_URL"}"
	done
}
