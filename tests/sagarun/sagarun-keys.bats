# The idempotency keys of a job that is submitted again.
# shellcheck disable=SC2016 # other shells expand these strings

tests=$(dirname "$(realpath "$BATS_TEST_FILENAME")")
load "$tests/lib/jobs"

setup() { jobs_setup; }
teardown() { jobs_teardown; }

pay='{"id":"pay","run":["./note","${key}"],"undo":"./note -$SAGA_KEY"}'
ship='{"id":"ship","run":"test -e ok"}'

# bats test_tags=quick
@test "an undone step gets a new idempotency key when its job runs again; other steps do not" {
	define '{"id":"log","run":"./note $SAGA_KEY"},'"$pay,$ship"
	submit o s --tag eu
	exits_with 1 drain --tag eu s.json
	sagarun submit --failed
	job_has o '.tags == ["eu"]'
	exits_with 1 drain --tag eu s.json
	did o:log o:pay -o:pay o:log o:pay:2 -o:pay:2
	rm did
	touch ok
	submit o --again
	sagarun abort o --why 'a cancelled job keeps the generations'
	submit o s --again
	job_has o '.tags == null'
	drain s.json
	submit o --again
	drain s.json
	did o:log o:pay:3 o:log o:pay:3
}

@test "an undone step of a nested saga gets a new idempotency key when its job runs again" {
	define_inner "$pay"
	define '{"id":"in","saga":"inner.json"},'"$ship"
	for _ in 1 2 3; do
		submit o s --again
		exits_with 1 drain s.json
	done
	did o.in:pay -o.in:pay o.in:pay:2 -o.in:pay:2 o.in:pay:3 -o.in:pay:3
}

@test "an undone step of a child job gets a new idempotency key when the parent runs again" {
	define_inner "$pay,$ship"
	define '{"id":"in","run":"sagarun submit inner -i $SAGA_ID.in"}'
	for _ in 1 2; do
		submit o s --again
		exits_with 1 drain s.json inner.json
	done
	did o.in:pay -o.in:pay o.in:pay:2 -o.in:pay:2
}

@test "submit --again --wait reports that it does not restart an unfinished job" {
	local waiter
	submit x m a
	sagarun submit m a -i x --again --wait 2>err 3>&- &
	waiter=$!
	started "$waiter"
	wait_for 60 grep -qs 'not queued again (not ended yet)' err
	drain m -- ./note
	wait "$waiter"
	did a
}
