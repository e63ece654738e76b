/* Tests the rules of the state machine for jobs: queueing, cancelling and lost attempts. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/count.h"
#include "sagarun/state/owner.h"

#define NOW_NS INT64_C(1000000000)

static const char definition[] =
    "{\"saga\":\"s\",\"timeout\":\"1h\",\"retry\":{\"max\":0,\"delay\":0},\"steps\":["
    "{\"id\":\"a\",\"run\":\"x\",\"undo\":\"x\"},{\"id\":\"b\",\"wait\":{\"signal\":\"go\"}}]}";

static const struct saga_record submitted = {.kind = SAGA_SUBMITTED};
static const struct saga_record begun = {.kind = SAGA_BEGUN};
static const struct saga_record undoing = {.kind = SAGA_UNDOING, .step = SAGA_NO_STEP};
static const struct saga_record finished = {.kind = SAGA_FINISHED};

static struct saga_def *def;

static void apply_record(struct saga *s, struct saga_record r)
{
	struct err e;

	r.time_ns = NOW_NS;
	if (saga_apply(s, &r, &e) < 0)
		fail_msg("%s", e.msg);
}

static void assert_refused(struct saga *s, struct saga_record r)
{
	struct err e;

	r.time_ns = NOW_NS;
	assert_int_equal(saga_apply(s, &r, &e), -1);
	assert_int_equal(e.code, EBADMSG);
}

static struct saga *create_saga(struct saga_record first)
{
	struct saga *s = saga_new(def, span_str("one"));

	assert_non_null(s);
	apply_record(s, first);
	return s;
}

static enum saga_action next_action(struct saga *s, int64_t now_ns)
{
	struct saga_todo todo;

	saga_next(s, now_ns, &todo);
	return todo.action;
}

/* Starts the attempt of the first step that saga_next() asks for, and ends it as given. */
static void run_attempt(struct saga *s, enum saga_result result, enum saga_end_reason why)
{
	struct saga_todo todo;
	struct saga_record r;

	saga_next(s, NOW_NS, &todo);
	assert_int_equal(todo.action, SAGA_WRITE);
	assert_int_equal(todo.count, 1);
	r = todo.records[0];
	assert_int_equal(r.kind, SAGA_STARTED);
	apply_record(s, r);
	r.kind = SAGA_ENDED;
	r.result = result;
	r.why = why;
	apply_record(s, r);
}

static void lose_attempts(struct saga *s, unsigned count)
{
	for (; count > 0; count--)
		run_attempt(s, SAGA_UNKNOWN, SAGA_LOST);
}

static void a_job_is_queued_until_it_begins(void **state)
{
	struct saga *s = create_saga(submitted);
	struct err e;

	(void)state;
	assert_true(saga_is_queued(s));
	assert_int_equal(next_action(s, NOW_NS), SAGA_QUEUED);
	/* The time in the queue does not count towards the saga's timeout. */
	assert_int_equal(next_action(s, 100000 * NOW_NS), SAGA_QUEUED);
	assert_int_equal(saga_get_status(s, NOW_NS), SAGA_STATUS_QUEUED);
	apply_record(s, begun);
	assert_false(saga_is_queued(s));
	assert_int_equal(next_action(s, NOW_NS), SAGA_WRITE);
	assert_int_equal(saga_check_signal(s, span_str("\"go\""), &e), 0);
	saga_free(s);
}

static void a_queued_job_has_no_records_of_steps(void **state)
{
	static const enum saga_record_kind kinds[] = {
	    SAGA_STARTED, SAGA_ENDED, SAGA_RULED, SAGA_ADDED_STEP, SAGA_LEFT_OUT, SAGA_SIGNALLED};
	struct saga *s = create_saga(submitted);

	(void)state;
	for (size_t i = 0; i < COUNT(kinds); i++)
		assert_refused(s, (struct saga_record){.kind = kinds[i], .attempt = 1});
	assert_true(saga_is_queued(s));
	saga_free(s);
}

static void a_job_is_submitted_once_and_begins_once(void **state)
{
	struct saga *job = create_saga(submitted);
	struct saga *plain = create_saga(begun);

	(void)state;
	assert_refused(job, submitted);
	apply_record(job, begun);
	assert_refused(job, submitted);
	assert_refused(job, begun);
	assert_refused(plain, submitted);
	assert_false(plain->is_job);
	saga_free(job);
	saga_free(plain);
}

static void a_cancelled_job_never_begins(void **state)
{
	struct saga *s = create_saga(submitted);
	struct saga_todo todo;
	struct err e;

	(void)state;
	assert_int_equal(saga_check_abort(s, &e), 0);
	apply_record(s, undoing);
	assert_false(saga_is_queued(s));
	assert_refused(s, begun);
	saga_next(s, NOW_NS, &todo);
	assert_int_equal(todo.count, 1);
	assert_int_equal(todo.records[0].kind, SAGA_FINISHED);
	assert_false(todo.records[0].committed);
	apply_record(s, finished);
	assert_int_equal(s->state, SAGA_ROLLED_BACK);
	assert_int_equal(next_action(s, NOW_NS), SAGA_OVER);
	assert_refused(s, begun);
	saga_free(s);
}

static void a_job_is_stuck_after_three_attempts_end_without_a_recorded_outcome(void **state)
{
	struct saga *s = create_saga(submitted);

	(void)state;
	apply_record(s, begun);
	for (int round = 0; round < 2; round++) {
		lose_attempts(s, 2);
		/* A worker that is stopped on purpose does not count, or reset the count. */
		run_attempt(s, SAGA_UNKNOWN, SAGA_STOPPED);
		lose_attempts(s, 1);
		assert_int_equal(s->steps[0].state, SAGA_STEP_STUCK);
		assert_int_equal(next_action(s, NOW_NS), SAGA_STUCK);
		apply_record(
		    s, (struct saga_record){.kind = SAGA_RULED, .verdict = SAGA_VERDICT_RETRY});
	}
	run_attempt(s, SAGA_OK, SAGA_EXIT);
	assert_int_equal(s->steps[0].state, SAGA_STEP_DONE);
	saga_free(s);
}

static void a_job_is_stuck_after_three_undo_attempts_end_without_a_recorded_outcome(void **state)
{
	struct saga *s = create_saga(submitted);

	(void)state;
	apply_record(s, begun);
	run_attempt(s, SAGA_OK, SAGA_EXIT);
	apply_record(s, undoing);
	lose_attempts(s, 3);
	assert_int_equal(s->steps[0].phase, SAGA_UNDO);
	assert_int_equal(next_action(s, NOW_NS), SAGA_STUCK);
	saga_free(s);
}

static void a_saga_that_is_not_a_job_is_still_retried_after_ten_lost_attempts(void **state)
{
	struct saga *s = create_saga(begun);

	(void)state;
	lose_attempts(s, 10);
	assert_int_equal(s->steps[0].state, SAGA_STEP_SCHEDULED);
	saga_free(s);
}

static int parse_definition(void **state)
{
	struct err e;

	(void)state;
	def = saga_def_parse(span_str(definition), &e);
	return def != NULL ? 0 : -1;
}

static int free_definition(void **state)
{
	(void)state;
	saga_def_free(def);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_job_is_queued_until_it_begins),
	    cmocka_unit_test(a_queued_job_has_no_records_of_steps),
	    cmocka_unit_test(a_job_is_submitted_once_and_begins_once),
	    cmocka_unit_test(a_cancelled_job_never_begins),
	    cmocka_unit_test(a_job_is_stuck_after_three_attempts_end_without_a_recorded_outcome),
	    cmocka_unit_test(
		a_job_is_stuck_after_three_undo_attempts_end_without_a_recorded_outcome),
	    cmocka_unit_test(a_saga_that_is_not_a_job_is_still_retried_after_ten_lost_attempts),
	};

	return cmocka_run_group_tests(tests, parse_definition, free_definition);
}
