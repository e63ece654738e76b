# In the queue, a refusal by a rate limit, a breaker or a lock uses no attempt and holds no slot.
# shellcheck disable=SC2016 # other shells expand these strings

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/jobs"

setup() {
	jobs_setup
	export DLOCK_STORE=$PWD/locks BREAKER_STORE=$PWD/breakers RATELIMIT_STORE=$PWD/rates
	echo '{"saga":"other","steps":[{"id":"a","run":["./note","other"]}]}' >other.json
}
teardown() { jobs_teardown; }

# guarded KEYS [SAGA_KEYS]: defines a job with one attempt, which notes its argument and attempt.
guarded() {
	define '{"id":"a","retry":{"max":1},"run":"./note $SAGA_PARAM_arg/$SAGA_ATTEMPT",'"$1}" \
	    '"params":{"arg":{"default":"x"}}'"${2:+,$2}"
}

count_refusals() { evlog read -t StepEnded -o data | grep -c '"cause":"deferred"'; }
has_refusals() { (($(count_refusals) >= $1)); }

hold_lock() {
	dlock "$@" ./gate holder 3>&- &
	started $!
	await_line holder
}

# bats test_tags=quick
@test "rate-limited jobs all succeed, and the limiter refuses each job only a few times" {
	guarded '"ratelimit":"mail:8/s"'
	seq 20 | sagarun submit -q s --lines
	run -0 drain -j 4 -w 0 s.json
	[ -z "$output" ]
	diff <(seq -f %g/1 20) <(sort -n did)
	(($(count_refusals) <= 20 * 5))
}

@test "jobs that wait for a slow rate limit block neither other jobs nor the exit of --drain" {
	guarded '"ratelimit":"mail:1/h"'
	seq 5 | sagarun submit -q s --lines
	submit o other
	drain .
	did 1/1 other
	[ "$(sagarun list --state waiting | wc -l)" = 4 ]
}

@test "jobs stay queued while their breaker is open, and all run after it is reset" {
	guarded '"breaker":"api"'
	breaker trip api
	seq 20 | sagarun submit -q s --lines >list
	drain -w 0 s.json
	sagarun status "$(head -n 1 list)" --json | jq -se 'map(select(.step))[0].attempts == 0'
	sagarun status "$(head -n 1 list)" | grep 'is open'
	local before
	before=$(count_refusals)
	drain -w 0 s.json
	(($(count_refusals) - before < 20))
	breaker reset api
	drain s.json
	diff <(seq -f %g/1 20) <(sort -n did)
}

# bats test_tags=quick
@test "a job that waits for a lock holds no slot, and --drain waits for it" {
	guarded '"lock":"db","timeout":"1m"'
	hold_lock db
	submit x s
	submit o other
	start_worker --drain -w 0 .
	await o
	wait_for 60 has_refusals 3
	touch go
	worker_exits_with 0
	did holder other holder. x/1
	[ ! -s worker.err ]
}

@test "two workers share a limit and a bulkhead without failing a job" {
	local key
	for key in '"limit":"a:1"' '"lock":"b","bulkhead":"c:2"'; do
		define '{"id":"a","retry":{"max":1},"run":"mkdir busy && rmdir busy",'"$key}" \
		    '"params":{"arg":{}}'
		seq 15 | sagarun submit -q s --lines >list
		start_worker --drain -j 3 s.json
		drain -j 3 s.json
		await - <list
		worker_exits_with 0
	done
}

@test "a job with an HTTP step waits in the queue while the step's lock is held" {
	define '{"id":"a","lock":"db","retry":{"max":1},
	    "http":{"socket":"none","url":"http://localhost/"}}'
	hold_lock db
	submit x s
	start_worker s.json
	wait_for 60 has_refusals 2
	touch go
	run -1 await x
}

@test "a job uses up no attempt when a breaker refuses its command" {
	breaker trip api
	submit x m 0
	start_worker --retry 1 m -- breaker -N api -- sh -c './note "$0"; exit "$0"'
	wait_for 60 has_refusals 2
	breaker reset api
	await x
	submit y m 75
	run -1 await y
	define '{"id":"a","lock":"db","retry":{"max":1},"run":"exit 75"}'
	submit z s
	exits_with 1 drain s.json
	is z undone
}

@test "a saga timeout or abort ends a job that is waiting for a lock" {
	guarded '"lock":"db","undo":"./note undo","undo_on":"started"'
	hold_lock db
	submit first s
	submit second s
	sed 's/"saga":"s"/"saga":"t","timeout":"1s"/' s.json >t.json
	submit third t
	start_worker .
	run -1 await third
	sagarun abort second --why test
	run -1 await second
	touch go
	await first
	did holder holder. x/1
}

@test "a step that waits for its lock does not consume its rate limit" {
	guarded '"lock":"db","ratelimit":"mail:1/h"'
	hold_lock db
	submit x s
	start_worker s.json
	wait_for 60 has_refusals 2
	touch go
	await x
	did holder holder. x/1
}
