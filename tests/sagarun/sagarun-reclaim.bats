# gc and work --keep erase the records of the sagas that they remove, and nothing else.

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/jobs"

setup() { jobs_setup; }
teardown() { jobs_teardown; }

# stores TEXT: the store has this text, even if only in a hidden event.
stores() {
	if [[ $SAGARUN_STORE == postgresql:* ]]; then
		[ -n "$(sql -c "select seq from $(postgres_schema).log where data ~ '$1'")" ]
	else
		grep -rq "$1" "$SAGARUN_STORE"
	fi
}

lacks() { ! stores "$1"; }

# after_days DAYS COMMAND...: runs the command at that later time.
after_days() {
	if [[ $SAGARUN_STORE == postgresql:* ]]; then
		sql -c "update $(postgres_schema).log set time_us = time_us - $1 * 86400e6"
		"${@:2}"
	else
		faketime -f "+$1d" "${@:2}"
	fi
}

# bats test_tags=quick
@test "gc erases removed jobs and sagas, and the earlier journal of a repeated job" {
	define '{"id":"a","run":"true saga-secret"}'
	sagarun run s.json -i saga
	submit old t old-secret
	submit again t first-secret
	drain t -- true
	sagarun submit -q --again -i again t second-secret
	sagarun gc
	stores old-secret
	lacks first-secret
	sagarun gc --older 0
	lacks old-secret
	lacks saga-secret
	stores second-secret
	drain t -- ./note
	did second-secret
	evlog verify --deep
}

@test "gc erases no other stream, even if a retention rule selects all streams" {
	local stream
	for stream in order saga-mine; do
		evlog append -q $stream -t Mine -d "text=$stream-secret"
		evlog rm -q $stream
	done
	submit old u old-secret
	drain u -- true
	evlog retain '*' --max-count 1
	run sagarun gc --older 0
	lacks old-secret
	stores order-secret
	stores saga-mine-secret
}

@test "gc keeps the records that a consumer has not read, and says so" {
	submit old t old-secret
	drain t -- true
	evlog cursor set audit 0
	run -0 sagarun gc --older 0
	[[ $output == *"until consumer 'audit' has read"* ]]
	stores old-secret
	evlog cursor rm audit
	sagarun gc
	lacks old-secret
}

@test "gc erases the deletion of a job after 7 days" {
	submit old t
	drain t -- true
	sagarun gc --older 0
	submit new t
	after_days 6 sagarun gc
	evlog read --all | grep saga-old
	after_days 8 sagarun gc
	[ "$(evlog read --all | grep -c saga-old)" -eq 0 ]
	has_ids new
}

# bats test_tags=quick
@test "work --keep erases removed jobs while it goes on running jobs" {
	start_worker --keep 0 t -- ./note
	submit old t old-secret
	await_line old-secret
	wait_for 60 lacks old-secret
	submit new t new
	await_line new
	wait_for 60 has_ids
	kill "$worker"
	worker_exits_with 0
	[ ! -s worker.err ]
}

@test "work --keep compacts again after many jobs, but not after each job" {
	submit first t first-secret
	drain --keep 0 t -- true
	drain --keep 0 t -- true
	lacks first-secret
	submit second t second-secret
	drain --keep 0 t -- true
	drain --keep 0 t -- true
	has_ids
	stores second-secret
	seq 2000 | sagarun submit -q t --lines --in 1h >/dev/null
	sagarun abort --name t --why test
	seq 1000 | sagarun submit -q t --lines --in 1h >/dev/null
	sagarun abort --name t --why test
	drain --keep 0 t -- true
	lacks second-secret
}

@test "work --keep compacts once a day" {
	submit first t
	drain --keep 0 t -- true
	drain --keep 0 t -- true
	submit second t second-secret
	drain t -- true
	drain --keep 0 t -- true
	stores second-secret
	after_days 1 sagarun work --drain --keep 0 t -- true
	lacks second-secret
}
