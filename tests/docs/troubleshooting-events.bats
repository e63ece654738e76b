# "Events are not processed" in docs/troubleshooting.md.  The link in servers/ runs these tests in
# PostgreSQL, with the role worker.  troubleshooting.bats has the repairs of a damaged directory.
# shellcheck disable=SC2030,SC2031,SC2034,SC2154 # The libraries share the variables.
bats_require_minimum_version 1.5.0

tests=${BATS_TEST_DIRNAME%/docs*}
load "$tests/lib/common"
load "$tests/lib/postgres"
load "$tests/shoal/lib/doctor"
load "$tests/docs/lib/troubleshooting"

on_postgres() { [[ $BATS_TEST_DIRNAME == */servers ]]; }

setup_file() {
	on_postgres || return 0
	postgres_start fsync=on
	admin_sql -c 'create role worker login'
}
teardown_file() { ! on_postgres || postgres_stop; }

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	doctor_setup
	use_section 'Events are not processed'
	# from_page cannot fill in a placeholder between single quotes.
	section=${section//parked-NAME/parked-mail}
	if on_postgres; then
		EVLOG_STORE=$(postgres_store events)
		evlog init
		shoal grants worker | sql
		EVLOG_STORE=${EVLOG_STORE/shoal@/worker@}
	fi
	the_NAME=mail the_COMMAND='jq .data'
	for n in {1..6}; do evlog append "order-$n" -q -t T <<<"$n"; done
}
teardown() { stop_started; }

park_all() {
	exits_with 65 evlog consume mail 'order-*' "$@" -- sh -c 'echo no route >&2; exit 65'
}
last_version() { from_page 'evlog read' | jq -rs 'last.streamversion'; }
discard_up_to() { section=${section//VERSION/$1} from_page 'evlog rm'; }

@test "doctor reports lagging consumers, until they are run or removed" {
	for the_NAME in active retired; do evlog consume $the_NAME -n 100 -- true; done
	seq 1100 | evlog append orders -q -t T
	doctor_reports evlog/lag 'events behind'
	from_page 'shoal doctor --max-lag'
	[[ $(from_page 'evlog cursor ls') == *retired*idle* ]]
	from_page 'evlog cursor rm'
	evlog consume active -n 100 -- jq .data | diff - <(seq 1100)
	doctor_is_silent
}

@test "doctor reports group members that are stalled or have never run, until they run" {
	evlog consume mail --group 1/2 -n 100 -- true
	for n in {1..6}; do evlog append "order-$n" -q -t T <<<"$n"; done
	shoal() { command shoal "$@" --max-age 1ms; }
	wait_for 60 doctor_reports evlog/lag 'is stalled'
	wait_for 60 doctor_reports evlog/lag 'has never run'
	for k in 1 2; do evlog consume mail --group $k/2 -n 100 -- true; done
	doctor_is_silent
}

@test "parked events are retried while the consumer runs" {
	park_all
	evlog consume mail 'order-*' -f --status-fd 4 -n 100 -- true 3>&- 4>status &
	started $!
	wait_for 60 grep -q taken status
	doctor_reports evlog/parked 'has parked'
	[[ $(from_page 'evlog read') == *'no route'* ]]
	from_page 'evlog consume' >handled
	seq 6 | diff - handled
	doctor_is_silent
}

@test "doctor reports the parked events of all members of a consumer group as one problem" {
	for k in 1 2; do park_all --group $k/2; done
	ids_are evlog/parked/mail@1-2
	run -1 shoal doctor
	[[ $output == *"consumer mail has parked 6 events: evlog read '\$parked-mail'"* ]]
	from_page 'evlog consume' | sort | diff - <(seq 6)
	doctor_is_silent
}

@test "the documented discard of parked events fails if more events were parked meanwhile" {
	park_all
	seen=$(last_version)
	evlog append order-7 -q -t T <<<7
	park_all
	run -10 discard_up_to "$seen"
	doctor_reports evlog/parked 'has parked'
	discard_up_to "$(last_version)"
	doctor_is_silent
}

@test "a rebuild processes a projection's parked events" {
	the_FILE=model.jq the_URL=file:model
	echo 'error("bad")' >model.jq
	evlog project mail -j model.jq --into file:model --park
	doctor_reports evlog/parked 'has parked'
	echo '{upsert: "orders", key: {id: .subject}, set: {n: .data}}' >model.jq
	from_page 'evlog project'
	grep -rq order-6 model/
	discard_up_to "$(last_version)"
	doctor_is_silent
}
