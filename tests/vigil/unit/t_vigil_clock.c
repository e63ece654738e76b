/* jobs: schedules of cron fields under clocks that jump, and runs with wrong times. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "assert_range.h"
#include "job_story.h"
#include "seeded.h"

static void a_job_stays_due_at_the_same_time_of_day_after_the_clock_is_set_back(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	s.every = "0 * * * *";
	runs(&s, "hourly", 10 * HOUR, HOUR, RUN_SUCCEEDED);
	quiet(&s, 10 * HOUR, 10 * HOUR + 20 * MIN);
	s.ahead_ns = -10 * MIN * S;
	quiet(&s, 10 * HOUR + 21 * MIN, 11 * HOUR + 16 * MIN);
	assert_string_equal(check_host(&s, 11 * HOUR + 17 * MIN), "late hourly;");
	assert_non_null(strstr(s.text, "due at 2026-12-24 11:00"));
	end_story(&s);
}

static void a_run_just_after_the_clock_was_set_back_keeps_the_job_on_time(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	runs(&s, "poll", HOUR, 5 * MIN, RUN_SUCCEEDED);
	quiet(&s, HOUR, HOUR + 4 * MIN);
	s.ahead_ns = -20 * MIN * S;
	runs(&s, "poll", HOUR + 5 * MIN, 5 * MIN, RUN_SUCCEEDED);
	quiet(&s, HOUR + 5 * MIN + 2, HOUR + 11 * MIN);
	assert_string_equal(check_host(&s, HOUR + 11 * MIN + 2), "late poll;");
	end_story(&s);
}

/* cron runs the job at its next time by the new clock; a job that has stopped is still noticed. */
static void after_a_large_clock_jump_a_job_is_late_only_after_its_longest_gap(void **state)
{
	struct job_story s;

	(void)state;
	for (int sign = -1; sign <= 1; sign += 2) {
		begin_story(&s);
		s.every = "0 * * * *";
		runs(&s, "hourly", 10 * HOUR, HOUR, RUN_SUCCEEDED);
		quiet(&s, 10 * HOUR, 10 * HOUR + 49 * MIN);
		s.ahead_ns = sign * (30 * DAY + 15 * MIN) * S;
		quiet(&s, 10 * HOUR + 50 * MIN, 11 * HOUR + 56 * MIN);
		assert_string_equal(check_host(&s, 11 * HOUR + 57 * MIN), "late hourly;");
		end_story(&s);
	}
}

static void a_run_with_a_future_timestamp_does_not_hide_lateness(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	quiet(&s, 0, MIN);
	runs(&s, "poll", 30 * DAY, MIN, RUN_SUCCEEDED);
	for (int i = 2; i < 6; i++) {
		runs(&s, "poll", i * MIN, MIN, RUN_SUCCEEDED);
		assert_string_equal(check_host(&s, i * MIN + 1), "");
	}
	assert_string_equal(check_host(&s, 6 * MIN + 1), "");
	assert_string_equal(check_host(&s, 7 * MIN + 1), "late poll;");
	end_story(&s);
}

static void a_run_with_random_timestamps_causes_at_most_two_messages(void **state)
{
	const int64_t times[] = {S, day - DAY * S, day, day + DAY * S, INT64_C(4102444800) * S};
	uint64_t random = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(300); round > 0; round--) {
		const struct run_record r = {.kind = RECORD_ENDED,
		                             .host = span_str("db1"),
		                             .user = span_str("ann"),
		                             .job = span_str("odd"),
		                             .id = span_str("a"),
		                             .at_ns = times[seeded_below(&random, 5)],
		                             .due_ns = times[seeded_below(&random, 5)],
		                             .end_ns = times[seeded_below(&random, 5)],
		                             .end = (enum run_end)seeded_below(&random, 4),
		                             .skip = SKIP_REFUSED,
		                             .fails = 1};
		struct job_story s;
		int messages = 0;

		begin_story(&s);
		take_record(&s, &r);
		for (int i = 0; i < 10; i++)
			messages += *check_host(&s, i * MIN) != '\0';
		assert_uint_in_range(messages, 0, 2);
		assert_true(jobs_at(s.j, 0)->begin_ns <= day + 10 * MIN * S);
		end_story(&s);
	}
}

static void the_alert_for_a_hung_run_shows_the_start_of_that_run(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	begins(&s, "slow", 2 * HOUR, 10 * MIN);
	quiet(&s, 2 * HOUR, 2 * HOUR + 50 * MIN);
	runs(&s, "slow", 2 * HOUR + 50 * MIN, 10 * MIN, RUN_SUCCEEDED);
	quiet(&s, 2 * HOUR + 50 * MIN, 3 * HOUR);
	assert_string_equal(check_host(&s, 3 * HOUR + MIN), "hung slow;");
	assert_non_null(strstr(s.text, "since 2026-12-24 02:00"));
	end_story(&s);
}

static void a_scheduled_job_that_never_starts_is_late(void **state)
{
	const struct run_record r = {.kind = RECORD_SCHEDULED,
	                             .host = span_str("db1"),
	                             .user = span_str("root"),
	                             .job = span_str("backup"),
	                             .every = span_str("0 2 * * *"),
	                             .at_ns = day,
	                             .due_ns = day + 2 * HOUR * S,
	                             .grace_ns = 5 * MIN * S,
	                             .is_from_crontab = true,
	                             .fails = 1};
	struct job_story s;

	(void)state;
	begin_story(&s);
	take_record(&s, &r);
	quiet(&s, 0, 2 * HOUR + 5 * MIN);
	assert_string_equal(check_host(&s, 2 * HOUR + 6 * MIN), "late backup;");
	assert_non_null(strstr(s.text, "it has never started"));
	end_story(&s);
}

static void checks_that_are_minutes_apart_still_find_a_hung_run(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	begins(&s, "slow", 0, HOUR);
	for (int at = 0; at <= 90; at += 10)
		assert_string_equal(check_host(&s, at * MIN + 1), at == 70 ? "hung slow;" : "");
	end_story(&s);
}

static void infrequent_checks_still_give_a_job_time_to_catch_up_after_a_reboot(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	s.is_awake = true;
	runs(&s, "backup", 2 * HOUR, DAY, RUN_SUCCEEDED);
	quiet(&s, 22 * HOUR, 22 * HOUR);
	s.boot = 2;
	s.off_ns = -(DAY + 8 * HOUR - MIN) * S;
	for (int at = 0; at <= 220; at += 10)
		assert_string_equal(check_host(&s, DAY + 8 * HOUR + at * MIN),
		                    at == 210 ? "missed backup;" : "");
	end_story(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_job_stays_due_at_the_same_time_of_day_after_the_clock_is_set_back),
	    cmocka_unit_test(a_run_just_after_the_clock_was_set_back_keeps_the_job_on_time),
	    cmocka_unit_test(after_a_large_clock_jump_a_job_is_late_only_after_its_longest_gap),
	    cmocka_unit_test(a_run_with_a_future_timestamp_does_not_hide_lateness),
	    cmocka_unit_test(a_run_with_random_timestamps_causes_at_most_two_messages),
	    cmocka_unit_test(the_alert_for_a_hung_run_shows_the_start_of_that_run),
	    cmocka_unit_test(a_scheduled_job_that_never_starts_is_late),
	    cmocka_unit_test(checks_that_are_minutes_apart_still_find_a_hung_run),
	    cmocka_unit_test(infrequent_checks_still_give_a_job_time_to_catch_up_after_a_reboot),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
