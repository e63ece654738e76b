/*
 * loop_turn: a task that does a little work in each iteration makes progress, however slow the
 * other tasks are.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "daemon/loop_turn.h"

static void on_idle(uv_idle_t *idle)
{
	(void)idle; /* An active idle handle keeps the loop from blocking. */
}

static void end_turn(uv_loop_t *loop)
{
	uv_run(loop, UV_RUN_NOWAIT);
}

/* Spins until this iteration of the loop is over its time budget. */
static void use_up(const struct loop_turn *t)
{
	while (!loop_turn_is_over_budget(t))
		;
}

static void a_task_is_never_deferred_in_two_consecutive_loop_iterations(void **state)
{
	struct loop_turn t = {0};
	uv_loop_t loop;
	uv_idle_t idle;
	bool passed = false;

	(void)state;
	assert_int_equal(uv_loop_init(&loop), 0);
	assert_int_equal(uv_idle_init(&loop, &idle), 0);
	assert_int_equal(uv_idle_start(&idle, on_idle), 0);
	loop_turn_open(&t, &loop);
	loop_turn_begin(&t);
	assert_false(loop_turn_should_skip(&t, &passed));
	for (int i = 0; i < 3; i++) {
		use_up(&t);
		assert_true(loop_turn_should_skip(&t, &passed));
		end_turn(&loop);
		use_up(&t);
		assert_false(loop_turn_should_skip(&t, &passed));
		end_turn(&loop);
	}
	assert_true(loop_turn_longest_ns(&t) > LOOP_TURN_NS);
	loop_turn_close(&t);
	uv_close((uv_handle_t *)&idle, NULL);
	uv_run(&loop, UV_RUN_DEFAULT);
	assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_task_is_never_deferred_in_two_consecutive_loop_iterations),
	};

	return cmocka_run_group_tests_name("loop_turn", tests, NULL, NULL);
}
