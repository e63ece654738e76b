/* jobs: tests which alerts runs cause and when, with the scenarios of job_story.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "job_story.h"

static void a_late_job_is_reported_once_and_then_resolved(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	runs(&s, "backup", 2 * HOUR, DAY, RUN_SUCCEEDED);
	quiet(&s, 2 * HOUR, DAY + 4 * HOUR + 24 * MIN); /* the grace is a tenth of a day */
	assert_string_equal(check_host(&s, DAY + 4 * HOUR + 25 * MIN), "late backup;");
	quiet(&s, DAY + 4 * HOUR + 26 * MIN, DAY + 9 * HOUR);
	runs(&s, "backup", DAY + 9 * HOUR, DAY, RUN_SUCCEEDED);
	assert_string_equal(check_host(&s, DAY + 9 * HOUR + MIN), "late backup over;");
	quiet(&s, DAY + 9 * HOUR + 2 * MIN, DAY + 10 * HOUR);
	end_story(&s);
}

static void a_failure_is_reported_once_even_if_the_job_has_already_recovered(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	runs(&s, "certs", 0, HOUR, RUN_FAILED);
	assert_string_equal(check_host(&s, MIN), "failed certs;");
	runs(&s, "certs", HOUR, HOUR, RUN_FAILED);
	assert_string_equal(check_host(&s, HOUR + MIN), "");
	runs(&s, "certs", 2 * HOUR, HOUR, RUN_SUCCEEDED);
	assert_string_equal(check_host(&s, 2 * HOUR + MIN), "failed certs over;");
	runs(&s, "certs", 3 * HOUR, HOUR, RUN_FAILED);
	runs(&s, "certs", 3 * HOUR + 10, HOUR, RUN_SUCCEEDED);
	assert_string_equal(check_host(&s, 3 * HOUR + MIN), "failed certs over;");
	assert_string_equal(check_host(&s, 3 * HOUR + 2 * MIN), "");
	runs(&s, "other", 4 * HOUR, HOUR, RUN_LOST);
	assert_string_equal(check_host(&s, 4 * HOUR + MIN), "failed other;");
	end_story(&s);
}

static void with_fails_set_to_three_only_the_third_consecutive_failure_alerts(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	s.fails = 3;
	for (int i = 0; i < 8; i++) {
		runs(&s, "sync", 5 * MIN * i, 5 * MIN, i % 3 == 2 ? RUN_SUCCEEDED : RUN_FAILED);
		assert_string_equal(check_host(&s, 5 * MIN * i + MIN), "");
	}
	runs(&s, "sync", 40 * MIN, 5 * MIN, RUN_FAILED);
	assert_string_equal(check_host(&s, 40 * MIN + MIN), "failed sync;");
	end_story(&s);
}

static void a_job_that_one_host_runs_and_another_skips_raises_no_alert(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	for (int i = 0; i < 5; i++) {
		s.host = "db2";
		runs(&s, "report", i * HOUR, HOUR, RUN_SUCCEEDED);
		runs(&s, "own", i * HOUR, HOUR, RUN_FAILED);
		assert_string_equal(check_host(&s, i * HOUR + MIN), i == 0 ? "failed own;" : "");
		s.host = "db1";
		runs(&s, "report", i * HOUR, HOUR, RUN_SKIPPED);
		runs(&s, "own", i * HOUR, HOUR, RUN_SUCCEEDED);
		for (int k = 1; k < 59; k++)
			assert_string_equal(check_host(&s, i * HOUR + k * MIN), "");
	}
	assert_int_equal(jobs_count(s.j), 4);
	end_story(&s);
}

static void a_run_that_lasts_too_long_is_reported_as_hung(void **state)
{
	struct job_story s;
	char first[32];

	(void)state;
	begin_story(&s);
	/* The run lasts longer than its period, but less than an hour, so there is no alert. */
	begins(&s, "slow", 0, 5 * MIN);
	quiet(&s, 0, 50 * MIN);
	ends(&s, "slow", 0, 5 * MIN, 50 * MIN, RUN_SUCCEEDED);
	quiet(&s, 51 * MIN, 52 * MIN);
	begins(&s, "slow", 55 * MIN, 5 * MIN);
	memcpy(first, s.last, sizeof(first));
	quiet(&s, 55 * MIN, 115 * MIN);
	assert_string_equal(check_host(&s, 116 * MIN), "hung slow;");
	/* The success of a concurrent run does not resolve the alert for the hung run. */
	runs(&s, "slow", 117 * MIN, 5 * MIN, RUN_SUCCEEDED);
	quiet(&s, 118 * MIN, 120 * MIN);
	memcpy(s.last, first, sizeof(first));
	ends(&s, "slow", 55 * MIN, 5 * MIN, 121 * MIN, RUN_SUCCEEDED);
	assert_string_equal(check_host(&s, 121 * MIN), "hung slow over;");
	end_story(&s);
}

static void overlapping_runs_that_never_end_are_reported_as_hung(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	for (int i = 0; i <= 60; i++) {
		begins(&s, "poll", i * MIN, MIN);
		assert_string_equal(check_host(&s, i * MIN), "");
	}
	assert_string_equal(check_host(&s, 61 * MIN), "hung poll;");
	end_story(&s);
}

/* A run that reported its start and was then killed must not hide the failures of later runs. */
static void a_start_without_an_end_is_reported_as_hung_until_the_next_run_succeeds(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	s.is_open = true;
	begins(&s, "backup", 0, DAY);
	quiet(&s, 0, DAY);
	begins(&s, "backup", DAY + 10, DAY);
	assert_string_equal(check_host(&s, DAY + MIN), "hung backup;");
	ends(&s, "backup", DAY + 10, DAY, DAY + 2 * MIN, RUN_SUCCEEDED);
	assert_string_equal(check_host(&s, DAY + 3 * MIN), "hung backup over;");
	assert_string_equal(job_state_name(jobs_at(s.j, 0)), "ok");
	runs(&s, "backup", 2 * DAY, DAY, RUN_FAILED);
	assert_string_equal(check_host(&s, 2 * DAY + MIN), "failed backup;");
	end_story(&s);
}

static void a_flapping_job_is_reported_once(void **state)
{
	struct job_story s;
	int told = 0, i = 0;

	(void)state;
	begin_story(&s);
	for (; i < 20; i++) {
		runs(&s, "web", i * HOUR, HOUR, i % 2 == 0 ? RUN_FAILED : RUN_SUCCEEDED);
		told += *check_host(&s, i * HOUR + MIN) != '\0';
	}
	assert_int_equal(told, 5); /* failed, resolved, failed, resolved, flapping */
	for (int good = 1; good < 4; good++, i++) {
		runs(&s, "web", i * HOUR, HOUR, RUN_SUCCEEDED);
		assert_string_equal(check_host(&s, i * HOUR + MIN), "");
	}
	runs(&s, "web", i * HOUR, HOUR, RUN_SUCCEEDED);
	assert_string_equal(check_host(&s, i * HOUR + MIN), "flapping web over;");
	end_story(&s);
}

static void a_muted_job_is_reported_when_the_mute_ends(void **state)
{
	struct run_record mute = {.kind = RECORD_MUTE,
	                          .host = span_str("db1"),
	                          .user = span_str("root"),
	                          .job = span_str("certs"),
	                          .at_ns = day,
	                          .until_ns = day + 2 * HOUR * S};
	struct run_record forget = mute;
	struct job_story s;

	(void)state;
	begin_story(&s);
	runs(&s, "certs", 0, HOUR, RUN_SUCCEEDED);
	take_record(&s, &mute);
	runs(&s, "certs", HOUR, HOUR, RUN_FAILED);
	quiet(&s, HOUR, HOUR + 10 * MIN);
	runs(&s, "certs", HOUR + 10 * MIN, HOUR, RUN_SUCCEEDED);
	runs(&s, "certs", HOUR + 20 * MIN, HOUR, RUN_FAILED);
	quiet(&s, HOUR + 20 * MIN, 2 * HOUR - MIN);
	assert_string_equal(check_host(&s, 2 * HOUR), "failed certs;");
	forget.kind = RECORD_FORGET;
	take_record(&s, &forget); /* ignored, because it predates the last run */
	assert_int_equal(jobs_count(s.j), 1);
	forget.at_ns = day + 2 * HOUR * S;
	take_record(&s, &forget);
	assert_int_equal(jobs_count(s.j), 0);
	end_story(&s);
}

/* Sending a notification takes time, during which the job's state can change. */
static void a_problem_that_begins_while_an_alert_is_being_sent_is_not_lost(void **state)
{
	struct job_story s;
	struct incident_ref n;
	struct run_record told;
	size_t at = 0;

	(void)state;
	begin_story(&s);
	runs(&s, "sync", 0, HOUR, RUN_SUCCEEDED);
	quiet(&s, 0, HOUR + 6 * MIN);
	s.holds_news = true;
	(void)check_host(&s, HOUR + 7 * MIN);
	assert_true(jobs_next_to_notify(s.j, &at, &n));
	assert_int_equal(n.kind, INCIDENT_LATE);
	jobs_make_notified_record(&n, day + (HOUR + 7 * MIN) * S, &told);
	runs(&s, "sync", HOUR + 8 * MIN, HOUR, RUN_FAILED);
	take_record(&s, &told);
	s.holds_news = false;
	assert_string_equal(check_host(&s, HOUR + 9 * MIN), "failed sync;");
	end_story(&s);
}

static void a_service_is_reported_for_each_crash_and_not_for_a_reboot(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	s.every = "@reboot";
	runs(&s, "service", 0, 0, RUN_LOST);
	for (int boot = 1; boot < 3; boot++) {
		begins(&s, "service", boot * DAY, 0);
		assert_string_equal(check_host(&s, boot * DAY + MIN),
		                    boot == 1 ? "" : "failed service over;");
		ends(&s, "service", boot * DAY, 0, boot * DAY + HOUR, RUN_FAILED);
		assert_string_equal(check_host(&s, boot * DAY + HOUR), "failed service;");
	}
	end_story(&s);
}

static void after_a_mute_ends_the_failure_is_reported_first_and_then_the_lateness(void **state)
{
	const struct run_record mute = {.kind = RECORD_MUTE,
	                                .host = span_str("db1"),
	                                .user = span_str("root"),
	                                .job = span_str("certs"),
	                                .at_ns = day,
	                                .until_ns = day + 10 * MIN * S};
	struct job_story s;

	(void)state;
	begin_story(&s);
	runs(&s, "certs", 0, 5 * MIN, RUN_FAILED);
	take_record(&s, &mute);
	quiet(&s, 0, 9 * MIN);
	assert_string_equal(check_host(&s, 10 * MIN), "failed certs;");
	assert_string_equal(check_host(&s, 11 * MIN), "late certs;");
	end_story(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_late_job_is_reported_once_and_then_resolved),
	    cmocka_unit_test(a_failure_is_reported_once_even_if_the_job_has_already_recovered),
	    cmocka_unit_test(with_fails_set_to_three_only_the_third_consecutive_failure_alerts),
	    cmocka_unit_test(a_job_that_one_host_runs_and_another_skips_raises_no_alert),
	    cmocka_unit_test(a_run_that_lasts_too_long_is_reported_as_hung),
	    cmocka_unit_test(overlapping_runs_that_never_end_are_reported_as_hung),
	    cmocka_unit_test(
		a_start_without_an_end_is_reported_as_hung_until_the_next_run_succeeds),
	    cmocka_unit_test(a_flapping_job_is_reported_once),
	    cmocka_unit_test(a_muted_job_is_reported_when_the_mute_ends),
	    cmocka_unit_test(a_problem_that_begins_while_an_alert_is_being_sent_is_not_lost),
	    cmocka_unit_test(a_service_is_reported_for_each_crash_and_not_for_a_reboot),
	    cmocka_unit_test(after_a_mute_ends_the_failure_is_reported_first_and_then_the_lateness),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
