/* saga: tests how outcomes are classified, the delays between retries, and the order of undos. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "sagarun/run/dry_run.h"
#include "sagarun/state/saga.h"

#define S INT64_C(1000000000)

static struct saga_def *parse(const char *text)
{
	struct err e;
	struct saga_def *d = saga_def_parse(span_str(text), &e);

	if (d == NULL)
		fail_msg("%s", e.msg);
	return d;
}

static void exit_and_http_statuses_are_classified_as_ok_fail_retry_or_unknown(void **state)
{
	static const struct {
		size_t step;
		enum saga_phase phase;
		enum saga_end_reason why;
		int status;
		enum saga_result result;
	} cases[] = {
	    /* These cases are for step 0, which runs a command. */
	    {0, SAGA_RUN, SAGA_EXIT, 0, SAGA_OK},
	    {0, SAGA_RUN, SAGA_EXIT, 1, SAGA_FAIL},
	    {0, SAGA_RUN, SAGA_EXIT, 75, SAGA_AGAIN},
	    {0, SAGA_RUN, SAGA_EXIT, 7, SAGA_AGAIN},
	    {0, SAGA_RUN, SAGA_SIGNAL, 9, SAGA_UNKNOWN},
	    {0, SAGA_RUN, SAGA_TIMEOUT, 0, SAGA_UNKNOWN},
	    {0, SAGA_RUN, SAGA_LOST, 0, SAGA_UNKNOWN},
	    {0, SAGA_RUN, SAGA_NOT_RUN, 127, SAGA_FAIL},
	    {0, SAGA_RUN, SAGA_NOT_RUN, 71, SAGA_AGAIN},
	    {0, SAGA_RUN, SAGA_BAD_OUTPUT, 0, SAGA_FAIL},
	    {0, SAGA_RUN, SAGA_REFUSED, 0, SAGA_AGAIN},
	    {0, SAGA_CHECK, SAGA_REFUSED, 0, SAGA_UNKNOWN},
	    {0, SAGA_UNDO, SAGA_REFUSED, 0, SAGA_AGAIN},
	    {0, SAGA_CHECK, SAGA_EXIT, 0, SAGA_OK},
	    {0, SAGA_CHECK, SAGA_EXIT, 1, SAGA_FAIL},
	    {0, SAGA_CHECK, SAGA_EXIT, 2, SAGA_UNKNOWN},
	    {0, SAGA_UNDO, SAGA_EXIT, 1, SAGA_AGAIN},
	    {0, SAGA_UNDO, SAGA_NOT_RUN, 127, SAGA_AGAIN},
	    /* These cases are for step 1, which sends an HTTP request. */
	    {1, SAGA_RUN, SAGA_HTTP, 201, SAGA_OK},
	    {1, SAGA_RUN, SAGA_HTTP, 302, SAGA_FAIL},
	    {1, SAGA_RUN, SAGA_HTTP, 409, SAGA_FAIL},
	    {1, SAGA_RUN, SAGA_HTTP, 408, SAGA_UNKNOWN},
	    {1, SAGA_RUN, SAGA_HTTP, 429, SAGA_AGAIN},
	    {1, SAGA_RUN, SAGA_HTTP, 500, SAGA_UNKNOWN},
	    {1, SAGA_RUN, SAGA_HTTP, 503, SAGA_FAIL}, /* listed in `fail` */
	    {1, SAGA_RUN, SAGA_DISCONNECTED, 0, SAGA_UNKNOWN},
	    {1, SAGA_RUN, SAGA_ONGOING, 425, SAGA_UNKNOWN},
	    {1, SAGA_CHECK, SAGA_HTTP, 404, SAGA_FAIL},
	    {1, SAGA_CHECK, SAGA_HTTP, 400, SAGA_UNKNOWN},
	    {1, SAGA_UNDO, SAGA_HTTP, 404, SAGA_OK}, /* listed in `expect` */
	    {1, SAGA_UNDO, SAGA_HTTP, 200, SAGA_AGAIN},
	};
	struct saga_def *d = parse(
	    "{\"saga\":\"s\",\"steps\":[{\"id\":\"a\",\"run\":\"x\",\"check\":\"x\",\"undo\":\"x\","
	    "\"retry\":{\"on\":[\"temp\",7]}},"
	    "{\"id\":\"b\",\"http\":{\"url\":\"x\",\"fail\":[503]},\"check\":{\"http\":{\"url\":"
	    "\"x\"}},"
	    "\"undo\":{\"http\":{\"url\":\"x\",\"expect\":[404]}}}]}");

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		if (saga_classify(&d->steps[cases[i].step], cases[i].phase, cases[i].why,
		                  cases[i].status) != cases[i].result)
			fail_msg("case %zu", i);
	saga_def_free(d);
}

/* Applies an attempt of the only step with the outcome `r`.  Returns the delay until the retry. */
static int64_t pause_after(struct saga *s, int64_t now_ns, struct saga_record r)
{
	struct saga_record start = {
	    .kind = SAGA_STARTED, .time_ns = now_ns, .attempt = s->steps[0].attempts[0] + 1};
	struct err e;

	r.kind = SAGA_ENDED;
	r.time_ns = now_ns;
	r.attempt = start.attempt;
	assert_int_equal(saga_apply(s, &start, &e), 0);
	assert_int_equal(saga_apply(s, &r, &e), 0);
	assert_int_equal(s->steps[0].state, SAGA_STEP_SCHEDULED);
	return s->steps[0].due_ns - now_ns;
}

static void retry_delays_use_the_delay_factor_and_cap_of_the_definition(void **state)
{
	struct saga_def *d =
	    parse("{\"saga\":\"s\",\"steps\":[{\"id\":\"a\",\"run\":\"x\",\"retry\":"
	          "{\"max\":0,\"delay\":2,\"factor\":3,\"cap\":10,\"jitter\":\"none\"}}]}");
	struct saga *s = saga_new(d, span_str("one"));
	const struct saga_record again = {.result = SAGA_AGAIN, .status = 75};
	struct err e;

	(void)state;
	assert_int_equal(saga_apply(s, &(struct saga_record){.kind = SAGA_BEGUN, .time_ns = S}, &e),
	                 0);
	assert_int_equal(pause_after(s, S, again), 2 * S);
	assert_int_equal(pause_after(s, S, again), 6 * S);
	assert_int_equal(pause_after(s, S, again), 10 * S);
	saga_free(s);
	saga_def_free(d);
}

static void retry_delays_double_up_to_the_cap_and_obey_retry_after(void **state)
{
	struct saga_def *d =
	    parse("{\"saga\":\"s\",\"steps\":[{\"id\":\"a\",\"run\":\"x\",\"retry\":"
	          "{\"max\":0,\"delay\":2,\"cap\":\"10s\"}}]}");
	struct saga *s = saga_new(d, span_str("one"));
	const struct saga_record again = {.result = SAGA_AGAIN, .status = 75};
	struct err e;

	(void)state;
	assert_int_equal(saga_apply(s, &(struct saga_record){.kind = SAGA_BEGUN, .time_ns = S}, &e),
	                 0);
	for (int64_t most = 2 * S; most < 50 * S; most *= 2) {
		int64_t pause = pause_after(s, S, again);
		int64_t cap = most < 10 * S ? most : 10 * S;

		assert_true(pause >= cap / 2 && pause <= cap);
	}
	assert_int_equal(
	    pause_after(s, S,
	                (struct saga_record){
			    .result = SAGA_AGAIN, .why = SAGA_HTTP, .status = 429, .after_s = 60}),
	    60 * S);
	/* A request in progress is polled at a fixed interval, and does not use up attempts. */
	assert_int_equal(
	    pause_after(s, S, (struct saga_record){.result = SAGA_UNKNOWN, .why = SAGA_ONGOING}),
	    2 * S);
	assert_int_equal(s->steps[0].tries[SAGA_RUN], s->steps[0].attempts[SAGA_RUN] - 1);
	/* An attempt that was lost with its runner is retried without a delay. */
	assert_int_equal(
	    pause_after(s, S, (struct saga_record){.result = SAGA_UNKNOWN, .why = SAGA_LOST}), 0);
	saga_free(s);
	saga_def_free(d);
}

static void steps_are_undone_in_the_reverse_order_of_their_start(void **state)
{
	struct saga_def *d = parse("{\"saga\":\"s\",\"steps\":["
	                           "{\"id\":\"a\",\"run\":\"x\",\"undo\":\"x\"},"
	                           "{\"id\":\"b\",\"run\":\"x\",\"undo\":\"x\",\"needs\":[\"c\"]},"
	                           "{\"id\":\"c\",\"run\":\"x\",\"undo\":\"x\",\"needs\":[]},"
	                           "{\"id\":\"d\",\"run\":\"x\",\"needs\":[\"a\",\"b\"]}]}");
	static const uint16_t order[] = {1, 2, 0};
	struct dry_run_result drill;
	struct err e;

	(void)state;
	assert_int_equal(dry_run_with_fault(d, 3, DRY_RUN_FAILS, &drill, &e), 0);
	assert_int_equal(drill.state, SAGA_ROLLED_BACK);
	assert_int_equal(drill.undone_count, 3);
	assert_memory_equal(drill.undone, order, sizeof(order));
	saga_def_free(d);
}

/* The step was waiting for a retry when the rollback began. */
static void a_step_that_an_operator_marks_done_during_a_rollback_is_undone(void **state)
{
	struct saga_def *d = parse("{\"saga\":\"s\",\"retry\":{\"max\":0},\"steps\":["
	                           "{\"id\":\"a\",\"run\":\"x\",\"undo\":\"x\"},"
	                           "{\"id\":\"b\",\"run\":\"x\",\"undo\":\"x\"}]}");
	const struct saga_record before[] = {
	    {.kind = SAGA_BEGUN},
	    {.kind = SAGA_STARTED, .step = 0, .attempt = 1},
	    {.kind = SAGA_ENDED, .step = 0, .attempt = 1},
	    {.kind = SAGA_STARTED, .step = 1, .attempt = 1},
	    {.kind = SAGA_ENDED, .step = 1, .attempt = 1, .result = SAGA_AGAIN, .status = 75},
	    {.kind = SAGA_UNDOING, .step = SAGA_NO_STEP},
	    {.kind = SAGA_STARTED, .step = 0, .phase = SAGA_UNDO, .attempt = 1},
	    {.kind = SAGA_ENDED, .phase = SAGA_UNDO, .attempt = 1, .result = SAGA_AGAIN},
	    {.kind = SAGA_RULED, .step = 1, .verdict = SAGA_VERDICT_DONE},
	};
	struct saga *s = saga_new(d, span_str("one"));
	struct saga_todo todo;
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(before) / sizeof(before[0]); i++) {
		struct saga_record r = before[i];

		r.time_ns = S;
		assert_int_equal(saga_apply(s, &r, &e), 0);
		saga_next(s, S, &todo);
	}
	assert_int_equal(todo.count, 1);
	assert_int_equal(todo.records[0].kind, SAGA_STARTED);
	assert_int_equal(todo.records[0].phase, SAGA_UNDO);
	assert_int_equal(todo.records[0].step, 1);
	saga_free(s);
	saga_def_free(d);
}

static void a_dry_run_passes_conditions_and_signals(void **state)
{
	struct saga_def *d =
	    parse("{\"saga\":\"s\",\"jobs\":3,\"steps\":["
	          "{\"id\":\"a\",\"run\":\"x\",\"undo\":\"x\",\"when\":\"x\"},"
	          "{\"id\":\"b\",\"run\":\"x\",\"undo\":\"x\",\"needs\":[]},"
	          "{\"id\":\"c\",\"wait\":{\"signal\":\"go\"},\"needs\":[]},"
	          "{\"id\":\"d\",\"run\":\"x\",\"undo\":\"x\",\"check\":\"x\"},"
	          "{\"id\":\"e\",\"run\":\"x\",\"undo\":\"x\",\"needs\":[\"a\",\"b\"]},"
	          "{\"id\":\"f\",\"run\":\"x\",\"needs\":[\"d\",\"e\"]}]}");
	struct dry_run_result drill;
	struct err e;

	(void)state;
	/*
	 * The condition of step a has to be evaluated first, so b starts earlier and is undone
	 * last.
	 */
	assert_int_equal(dry_run_with_fault(d, 5, DRY_RUN_FAILS, &drill, &e), 0);
	assert_int_equal(drill.undone_count, 4);
	assert_int_equal(drill.undone[3], 1);
	saga_def_free(d);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(exit_and_http_statuses_are_classified_as_ok_fail_retry_or_unknown),
	    cmocka_unit_test(retry_delays_use_the_delay_factor_and_cap_of_the_definition),
	    cmocka_unit_test(retry_delays_double_up_to_the_cap_and_obey_retry_after),
	    cmocka_unit_test(steps_are_undone_in_the_reverse_order_of_their_start),
	    cmocka_unit_test(a_step_that_an_operator_marks_done_during_a_rollback_is_undone),
	    cmocka_unit_test(a_dry_run_passes_conditions_and_signals),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
