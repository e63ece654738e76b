/* Tests which status a saga shows, and which process continues it, after each kind of history. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/count.h"
#include "sagarun/state/owner.h"

#define NOW_NS INT64_C(1000000000)
#define STEPS  "\"steps\":[{\"id\":\"a\",\"run\":\"x\",\"undo\":\"x\"}]}"

static const char file[] = "{\"saga\":\"s\"," STEPS;
static const char script[] = "{\"saga\":\"s\",\"script\":true," STEPS;
static const char wrapped[] = "{\"saga\":\"s\",\"script\":true,\"x-run\":\"parallel\"," STEPS;

enum saga_event {
	END,
	SUBMIT,
	BEGIN,
	START,
	SUCCEED,
	PAUSE,
	POLL,
	ABORT,
	UNDO,
	GIVE_UP,
	FINISH,
	COMMIT
};

static const struct saga_record records[] = {
    [SUBMIT] = {.kind = SAGA_SUBMITTED},
    [BEGIN] = {.kind = SAGA_BEGUN},
    [START] = {.kind = SAGA_STARTED},
    [SUCCEED] = {.kind = SAGA_ENDED},
    [PAUSE] = {.kind = SAGA_ENDED, .result = SAGA_AGAIN, .after_s = 60},
    [POLL] = {.kind = SAGA_ENDED,
              .result = SAGA_UNKNOWN,
              .why = SAGA_ONGOING,
              .status = SAGA_INNER_IS_STUCK},
    [ABORT] = {.kind = SAGA_UNDOING, .step = SAGA_NO_STEP},
    [UNDO] = {.kind = SAGA_STARTED, .phase = SAGA_UNDO},
    [GIVE_UP] = {.kind = SAGA_ENDED, .phase = SAGA_UNDO, .result = SAGA_FAIL},
    [FINISH] = {.kind = SAGA_FINISHED},
    [COMMIT] = {.kind = SAGA_FINISHED, .committed = true},
};

static const struct owner_case {
	const char *definition;
	enum saga_event events[8];
	const char *status;
	enum saga_owner owner;
	bool is_due;
} histories[] = {
    {file, {BEGIN}, "waiting", SAGA_OWNER_RUNNER, true},
    {file, {BEGIN, START}, "running", SAGA_OWNER_RUNNER, true},
    {file, {BEGIN, START, PAUSE}, "waiting", SAGA_OWNER_RUNNER, false},
    {file, {BEGIN, START, SUCCEED, ABORT}, "undoing", SAGA_OWNER_RUNNER, true},
    {file, {BEGIN, START, SUCCEED, ABORT, UNDO, GIVE_UP}, "stuck", SAGA_OWNER_OPERATOR, false},
    {file, {BEGIN, START, SUCCEED, COMMIT}, "committed", SAGA_NO_OWNER, false},
    {file, {BEGIN, ABORT, FINISH}, "undone", SAGA_NO_OWNER, false},
    {file, {SUBMIT}, "queued", SAGA_OWNER_WORKER, false},
    {file, {SUBMIT, BEGIN, START}, "running", SAGA_OWNER_WORKER, true},
    {script, {BEGIN, START}, "running", SAGA_OWNER_SCRIPT, true},
    {script, {BEGIN, START, SUCCEED}, "open", SAGA_OWNER_SCRIPT, false},
    {script, {BEGIN, START, SUCCEED, ABORT}, "undoing", SAGA_OWNER_RUNNER, true},
    {wrapped, {BEGIN, START, SUCCEED}, "open", SAGA_OWNER_SCRIPT, false},
    {wrapped, {BEGIN, START, SUCCEED, ABORT}, "undoing", SAGA_OWNER_SCRIPT, true},
    {wrapped, {BEGIN, START, SUCCEED, ABORT, UNDO, GIVE_UP}, "stuck", SAGA_OWNER_SCRIPT, false},
    {wrapped, {BEGIN, START, SUCCEED, COMMIT}, "committed", SAGA_NO_OWNER, false},
};

static struct saga *replay_events(const struct saga_def *def, const enum saga_event *events)
{
	struct saga *s;
	struct err e;

	assert_non_null(def);
	s = saga_new(def, span_str("one"));
	assert_non_null(s);
	for (; *events != END; events++) {
		struct saga_record r = records[*events];

		r.time_ns = NOW_NS;
		r.attempt = 1;
		if (saga_apply(s, &r, &e) < 0)
			fail_msg("%s", e.msg);
	}
	return s;
}

static void each_history_has_its_status_and_owner(void **state)
{
	(void)state;
	for (const struct owner_case *h = histories; h < histories + COUNT(histories); h++) {
		struct saga_def *def = saga_def_parse(span_str(h->definition), &(struct err){0});
		struct saga *s = replay_events(def, h->events);
		const enum saga_status status = saga_get_status(s, NOW_NS);
		struct saga_todo todo;

		saga_next(s, NOW_NS, &todo);
		assert_string_equal(saga_status_words[status], h->status);
		assert_int_equal(saga_find_owner(s, &todo, (struct saga_relations){0}), h->owner);
		assert_int_equal(saga_is_due(&todo), h->is_due);
		assert_int_equal(saga_awaits_script(s, &todo), status == SAGA_STATUS_OPEN);
		assert_int_equal(saga_find_polled_step(s, &todo), SAGA_NO_STEP);
		saga_free(s);
		saga_def_free(def);
	}
}

static void an_outer_job_or_a_stuck_inner_saga_changes_the_owner(void **state)
{
	struct saga_def *def = saga_def_parse(span_str(file), &(struct err){0});
	struct saga *s = replay_events(def, (const enum saga_event[]){BEGIN, START, POLL, END});
	struct saga_relations relations = {0};
	struct saga_todo todo;

	(void)state;
	saga_next(s, 1000 * NOW_NS, &todo);
	assert_int_equal(saga_find_polled_step(s, &todo), 0);
	assert_int_equal(saga_find_owner(s, &todo, relations), SAGA_OWNER_RUNNER);
	relations.is_inner_stuck = true;
	assert_int_equal(saga_find_owner(s, &todo, relations), SAGA_OWNER_OPERATOR);
	relations.is_inside_job = true;
	assert_int_equal(saga_find_owner(s, &todo, relations), SAGA_OWNER_WORKER);
	saga_free(s);
	saga_def_free(def);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(each_history_has_its_status_and_owner),
	    cmocka_unit_test(an_outer_job_or_a_stuck_inner_saga_changes_the_owner),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
