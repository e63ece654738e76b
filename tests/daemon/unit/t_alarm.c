/* Each alarm fires once and in order, even if alarms are set while others are pending or firing. */
#include "daemon/alarm.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#define SOON_NS UINT64_C(2000000)

struct bell {
	struct alarm alarm; /* must be the first member */
	struct alarms *as;
	char name;
	struct bell *sets; /* an alarm to set when this alarm fires */
};

static char heard[16];

static void on_ring(struct alarm *a)
{
	struct bell *b = (struct bell *)a;

	strncat(heard, &b->name, 1);
	if (b->sets != NULL)
		alarms_set(b->as, &b->sets->alarm, 0);
	if (b->name == 'z')
		alarms_close(b->as);
}

static void no_memory(void *ctx)
{
	(void)ctx;
	fail();
}

/* Runs the loop with the alarms a, b, c and z.  z fires last and ends the loop. */
static void run(void (*set)(struct alarms *as, struct bell *b))
{
	struct bell b[4];
	uv_loop_t loop;
	struct alarms as = {.loop = &loop, .failed = no_memory};

	assert_int_equal(uv_loop_init(&loop), 0);
	alarms_open(&as);
	heard[0] = '\0';
	for (int i = 0; i < 4; i++)
		b[i] = (struct bell){.alarm.fire = on_ring, .as = &as, .name = "abcz"[i]};
	set(&as, b);
	alarms_set(&as, &b[3].alarm, alarms_now() + 20 * SOON_NS);
	uv_run(&loop, UV_RUN_DEFAULT);
	assert_int_equal(uv_loop_close(&loop), 0);
}

static void at_once(struct alarms *as, struct bell *b)
{
	alarms_set(as, &b[1].alarm, 0);
	alarms_set(as, &b[2].alarm, alarms_now());
	alarms_set(as, &b[0].alarm, alarms_now() + SOON_NS);
}

/* The time 0 has no special meaning, so alarms with later times still fire. */
static void alarm_at_time_zero_does_not_cancel_later_alarms(void **state)
{
	(void)state;
	run(at_once);
	assert_string_equal(heard, "bcaz");
}

static void from_within(struct alarms *as, struct bell *b)
{
	b[0].sets = &b[2];
	b[2].sets = &b[1];
	alarms_set(as, &b[0].alarm, alarms_now() + SOON_NS);
}

static void callback_can_set_other_alarms(void **state)
{
	(void)state;
	run(from_within);
	assert_string_equal(heard, "acbz");
}

static void again(struct alarms *as, struct bell *b)
{
	alarms_set(as, &b[0].alarm, alarms_now());
	alarms_set(as, &b[1].alarm, alarms_now() + SOON_NS);
	alarms_set(as, &b[2].alarm, alarms_now() + SOON_NS);
	alarms_set(as, &b[0].alarm, alarms_now() + 2 * SOON_NS);
	alarms_clear(as, &b[2].alarm);
}

static void setting_an_alarm_again_replaces_its_time(void **state)
{
	(void)state;
	run(again);
	assert_string_equal(heard, "baz");
}

static void clearing_or_setting_an_alarm_after_close_schedules_nothing(void **state)
{
	struct alarm cleared = {0};
	struct alarm set_again = {0};
	uv_loop_t loop;
	struct alarms as = {.loop = &loop, .failed = no_memory};

	(void)state;
	assert_int_equal(uv_loop_init(&loop), 0);
	alarms_open(&as);
	alarms_set(&as, &cleared, alarms_now());
	alarms_set(&as, &set_again, alarms_now());
	alarms_close(&as);
	alarms_clear(&as, &cleared);
	alarms_set(&as, &set_again, 0);
	assert_null(heap_first(&as.heap));
	uv_run(&loop, UV_RUN_DEFAULT);
	assert_int_equal(uv_loop_close(&loop), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(alarm_at_time_zero_does_not_cancel_later_alarms),
	    cmocka_unit_test(callback_can_set_other_alarms),
	    cmocka_unit_test(setting_an_alarm_again_replaces_its_time),
	    cmocka_unit_test(clearing_or_setting_an_alarm_after_close_schedules_nothing),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
