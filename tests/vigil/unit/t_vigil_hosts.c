/* jobs: tests the alerts for hosts that are down or silent, and for clocks that jump. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "job_story.h"
#include "seeded.h"

static void a_host_that_was_asleep_gets_time_to_catch_up(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	runs(&s, "backup", 2 * HOUR, DAY, RUN_SUCCEEDED);
	runs(&s, "sync", 23 * HOUR, HOUR, RUN_SUCCEEDED);
	quiet(&s, 23 * HOUR, 23 * HOUR + 30 * MIN);
	/* It wakes up at 08:00. */
	quiet(&s, DAY + 8 * HOUR, DAY + 8 * HOUR + 59 * MIN);
	runs(&s, "sync", DAY + 9 * HOUR, HOUR, RUN_SUCCEEDED);
	quiet(&s, DAY + 9 * HOUR, DAY + 10 * HOUR);
	runs(&s, "sync", DAY + 10 * HOUR, HOUR, RUN_SUCCEEDED);
	quiet(&s, DAY + 10 * HOUR, DAY + 11 * HOUR);
	runs(&s, "sync", DAY + 11 * HOUR, HOUR, RUN_SUCCEEDED);
	quiet(&s, DAY + 11 * HOUR, DAY + 11 * HOUR + 24 * MIN);
	assert_string_equal(check_host(&s, DAY + 11 * HOUR + 25 * MIN), "missed backup;");
	quiet(&s, DAY + 11 * HOUR + 26 * MIN, DAY + 12 * HOUR);
	end_story(&s);
}

static void a_reboot_causes_no_alert(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	runs(&s, "often", 0, 5 * MIN, RUN_SUCCEEDED);
	quiet(&s, 0, 4 * MIN);
	s.boot = 2;
	s.off_ns = -6 * MIN * S;
	quiet(&s, 7 * MIN, 9 * MIN);
	runs(&s, "often", 10 * MIN, 5 * MIN, RUN_SUCCEEDED);
	quiet(&s, 10 * MIN, 16 * MIN);
	end_story(&s);
}

static void a_clock_jump_does_not_make_a_job_late(void **state)
{
	struct job_story s;

	(void)state;
	for (int back = 0; back < 2; back++) {
		begin_story(&s);
		runs(&s, "backup", 2 * HOUR, DAY, RUN_SUCCEEDED);
		quiet(&s, 2 * HOUR, 11 * HOUR);
		begins(&s, "long", 11 * HOUR, DAY);
		quiet(&s, 11 * HOUR, 12 * HOUR);
		s.ahead_ns = (back != 0 ? -3 : 3) * DAY * S;
		runs(&s, "new", 12 * HOUR + 30, HOUR, RUN_SUCCEEDED); /* by the new clock */
		quiet(&s, 12 * HOUR + MIN, 13 * HOUR + 6 * MIN);
		assert_string_equal(check_host(&s, 13 * HOUR + 8 * MIN), "late new;");
		assert_int_equal(jobs_host_at(s.j, 0)->jumped_ns, s.ahead_ns);
		ends(&s, "long", 11 * HOUR, DAY, 14 * HOUR, RUN_SUCCEEDED);
		quiet(&s, 13 * HOUR + 9 * MIN, DAY + 4 * HOUR + 23 * MIN);
		assert_string_equal(check_host(&s, DAY + 4 * HOUR + 25 * MIN), "late backup;");
		end_story(&s);
	}
}

static void a_daylight_saving_change_causes_no_alert(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	runs(&s, "backup", 2 * HOUR, DAY, RUN_SUCCEEDED);
	quiet(&s, 2 * HOUR, DAY + 3 * HOUR);
	runs(&s, "backup", DAY + 3 * HOUR, DAY, RUN_SUCCEEDED);
	quiet(&s, DAY + 3 * HOUR, 2 * DAY + 2 * HOUR);
	runs(&s, "backup", 2 * DAY + 2 * HOUR, DAY, RUN_SUCCEEDED);
	quiet(&s, 2 * DAY + 2 * HOUR, 2 * DAY + 5 * HOUR);
	end_story(&s);
}

static void a_silent_host_causes_one_alert_and_no_job_alerts(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	runs(&s, "often", 0, 5 * MIN, RUN_SUCCEEDED);
	assert_string_equal(check_host(&s, MIN), "");
	for (int at = MIN; at <= 6 * MIN; at += MIN) {
		jobs_tick(s.j, day + at * S);
		assert_string_equal(news(&s, at), "");
	}
	jobs_tick(s.j, day + 7 * MIN * S);
	assert_string_equal(news(&s, 7 * MIN), "gone db1;");
	assert_string_equal(job_state_name(jobs_at(s.j, 0)), "GONE");
	/* The runs were on time and only arrive late, so only the host is reported. */
	for (int at = 5 * MIN; at < DAY; at += 5 * MIN)
		runs(&s, "often", at, 5 * MIN, RUN_SUCCEEDED);
	assert_string_equal(check_host(&s, DAY), "gone db1 over;");
	end_story(&s);
}

static void downtime_of_the_server_does_not_count_as_silence_of_a_host(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	assert_string_equal(check_host(&s, MIN), "");
	jobs_tick(s.j, day + MIN * S);
	for (int at = DAY; at <= DAY + 5 * MIN; at += MIN) {
		jobs_tick(s.j, day + at * S);
		assert_string_equal(news(&s, at), "");
	}
	jobs_tick(s.j, day + (DAY + 6 * MIN) * S);
	assert_string_equal(news(&s, DAY + 6 * MIN), "gone db1;");
	end_story(&s);
}

static void a_silent_host_is_detected_after_the_server_clock_is_set_back(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	assert_string_equal(check_host(&s, DAY), "");
	jobs_tick(s.j, day + DAY * S);
	for (int at = 0; at <= 5 * MIN; at += MIN) {
		jobs_tick(s.j, day + at * S);
		assert_string_equal(news(&s, at), "");
	}
	jobs_tick(s.j, day + 6 * MIN * S);
	assert_string_equal(news(&s, 6 * MIN), "gone db1;");
	end_story(&s);
}

static void host_problems_are_reported_and_resolved(void **state)
{
	const struct host_problem full = {.name = "disk /", .text = "95% full"};
	struct heartbeat w = {.host = span_str("db1"),
	                      .received_ns = day,
	                      .time_ns = day,
	                      .problems = &full,
	                      .problem_count = 1};
	struct job_story s;

	(void)state;
	begin_story(&s);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(jobs_apply_heartbeat(s.j, &w, &s.e), 0);
		assert_string_equal(news(&s, 0), i == 0 ? "host disk /;" : "");
	}
	w.problem_count = 0;
	assert_int_equal(jobs_apply_heartbeat(s.j, &w, &s.e), 0);
	assert_string_equal(news(&s, MIN), "host disk / over;");
	assert_int_equal(jobs_host_at(s.j, 0)->problem_count, 0);
	end_story(&s);
}

static void a_table_survives_saving_and_loading(void **state)
{
	uint64_t rand = seeded();
	struct job_story s;

	(void)state;
	begin_story(&s);
	for (int at = 0; at < 3 * DAY; at += 10 * MIN) {
		static const char *const names[] = {"a", "b", "c"};
		struct buf one = {0}, two = {0};
		struct jobs *copy;

		runs(&s, names[seeded_below(&rand, 3)], at, HOUR,
		     (enum run_end)seeded_below(&rand, 4));
		if (seeded_below(&rand, 3) != 0)
			check_host(&s, at);
		if (seeded_below(&rand, 20) != 0)
			continue;
		jobs_save(s.j, NULL, &one);
		copy = jobs_load((struct span){one.data, one.len}, &s.e);
		assert_non_null(copy);
		jobs_free(s.j);
		s.j = copy;
		jobs_save(s.j, NULL, &two);
		assert_int_equal(one.len, two.len);
		one.data[seeded_below(&rand, one.len)] ^= 4;
		assert_null(jobs_load((struct span){one.data, one.len}, &s.e));
		assert_null(jobs_load((struct span){two.data, seeded_below(&rand, two.len)}, &s.e));
		buf_done(&one);
		buf_done(&two);
	}
	end_story(&s);
}

static int add_job(struct job_story *s, const char *user, int number)
{
	char job[32];
	const struct run_record r = {.kind = RECORD_ENDED,
	                             .host = span_str(s->host),
	                             .user = span_str(user),
	                             .job = {job, (size_t)snprintf(job, sizeof(job), "%d", number)},
	                             .id = span_str("a"),
	                             .at_ns = day,
	                             .end_ns = day + S,
	                             .fails = 1};

	return jobs_apply_record(s->j, &r, &s->e);
}

/* When a user reaches the job limit, other users are unaffected, and one alert is sent. */
static void a_user_who_reaches_the_job_limit_does_not_block_other_users(void **state)
{
	const struct run_record forget = {.kind = RECORD_FORGET,
	                                  .host = span_str("db1"),
	                                  .user = span_str("many"),
	                                  .job = span_str("7"),
	                                  .at_ns = day + S};
	struct job_story s;

	(void)state;
	begin_story(&s);
	for (int i = 0; i < JOBS_USER_MAX; i++)
		assert_int_equal(add_job(&s, "many", i), 0);
	quiet(&s, 0, MIN);
	for (int i = 0; i < 3; i++) {
		assert_int_equal(add_job(&s, "many", JOBS_USER_MAX + i), -1);
		assert_int_equal(s.e.code, ENOSPC);
	}
	assert_int_equal(add_job(&s, "many", 5), 0);
	assert_int_equal(add_job(&s, "other", 5), 0);
	assert_string_equal(check_host(&s, 2 * MIN), "host jobs;");
	assert_int_equal(add_job(&s, "many", JOBS_USER_MAX), -1);
	quiet(&s, 3 * MIN, 5 * MIN);
	take_record(&s, &forget);
	assert_int_equal(add_job(&s, "many", JOBS_USER_MAX), 0);
	for (int i = 0; i < JOBS_USER_MAX; i++)
		(void)add_job(&s, "second", i);
	assert_int_equal(jobs_count(s.j), JOBS_HOST_MAX);
	assert_int_equal(add_job(&s, "root", 1), 0);
	end_story(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_host_that_was_asleep_gets_time_to_catch_up),
	    cmocka_unit_test(a_reboot_causes_no_alert),
	    cmocka_unit_test(a_clock_jump_does_not_make_a_job_late),
	    cmocka_unit_test(a_daylight_saving_change_causes_no_alert),
	    cmocka_unit_test(a_silent_host_causes_one_alert_and_no_job_alerts),
	    cmocka_unit_test(downtime_of_the_server_does_not_count_as_silence_of_a_host),
	    cmocka_unit_test(a_silent_host_is_detected_after_the_server_clock_is_set_back),
	    cmocka_unit_test(host_problems_are_reported_and_resolved),
	    cmocka_unit_test(a_table_survives_saving_and_loading),
	    cmocka_unit_test(a_user_who_reaches_the_job_limit_does_not_block_other_users),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
