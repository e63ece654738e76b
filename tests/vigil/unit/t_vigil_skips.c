/* jobs: skipped runs, on one host and on a server that sees several. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "job_story.h"

static void skips(struct job_story *s, int64_t at, enum skip_reason reason)
{
	s->skip = reason;
	runs(s, "report", at, HOUR, RUN_SKIPPED);
}

static void a_job_is_not_late_while_its_runs_are_skipped_because_another_host_runs_it(void **state)
{
	static const enum skip_reason reasons[] = {SKIP_LOCKED_ELSEWHERE, SKIP_SLOT_DONE,
	                                           SKIP_NONE};
	struct job_story s;

	(void)state;
	for (size_t k = 0; k < 3; k++) {
		begin_story(&s);
		for (int i = 0; i < 5; i++) {
			skips(&s, i * HOUR, reasons[k]);
			quiet(&s, i * HOUR, i * HOUR + 59 * MIN);
		}
		assert_int_equal(jobs_at(s.j, 0)->ok_ns, 0);
		quiet(&s, 5 * HOUR, 5 * HOUR + 6 * MIN);
		assert_string_equal(check_host(&s, 5 * HOUR + 7 * MIN), "late report;");
		skips(&s, 5 * HOUR + 8 * MIN, reasons[k]);
		quiet(&s, 5 * HOUR + 8 * MIN, 6 * HOUR);
		runs(&s, "report", 6 * HOUR, HOUR, RUN_SUCCEEDED);
		assert_string_equal(check_host(&s, 6 * HOUR + MIN), "late report over;");
		end_story(&s);
	}
}

static void a_job_whose_runs_are_all_skipped_is_reported_as_late_once(void **state)
{
	struct job_story s;

	(void)state;
	for (enum skip_reason reason = SKIP_LOCKED_HERE; reason < SKIP_REASONS; reason++) {
		begin_story(&s);
		runs(&s, "report", 0, HOUR, RUN_SUCCEEDED);
		quiet(&s, 0, HOUR);
		skips(&s, HOUR, reason);
		assert_string_equal(job_state_name(jobs_at(s.j, 0)), "skipped");
		quiet(&s, HOUR, HOUR + 6 * MIN);
		assert_string_equal(check_host(&s, HOUR + 7 * MIN), "late report;");
		assert_non_null(strstr(s.text, skip_reason_text(reason)));
		assert_non_null(strstr(s.text, "due at 2026-12-24 01:00"));
		for (int i = 2; i < 6; i++) {
			quiet(&s, i * HOUR - 52 * MIN, i * HOUR);
			skips(&s, i * HOUR, reason);
			quiet(&s, i * HOUR, i * HOUR + 7 * MIN);
		}
		runs(&s, "report", 5 * HOUR + 8 * MIN, HOUR, RUN_SUCCEEDED);
		assert_string_equal(check_host(&s, 5 * HOUR + 9 * MIN), "late report over;");
		end_story(&s);
	}
}

/* cron starts the check together with the job, so the check may always see a run in progress. */
static void a_job_blocked_by_a_breaker_is_late_even_while_a_run_is_in_progress(void **state)
{
	struct job_story s;
	int reported = 0;

	(void)state;
	begin_story(&s);
	s.skip = SKIP_BREAKER_OPEN;
	for (int i = 0; i < 10; i++) {
		begins(&s, "poll", i * MIN, MIN);
		reported += strcmp(check_host(&s, i * MIN + 1), "late poll;") == 0;
		ends(&s, "poll", i * MIN, MIN, i * MIN + 2, RUN_SKIPPED);
	}
	assert_int_equal(reported, 1);
	end_story(&s);
}

static void runs_skipped_by_a_breaker_after_a_failure_raise_no_second_alert(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	runs(&s, "report", 0, HOUR, RUN_FAILED);
	skips(&s, 10, SKIP_BREAKER_OPEN);
	assert_string_equal(check_host(&s, MIN), "failed report;");
	assert_non_null(strstr(s.text, "failed: exit 1 "));
	for (int i = 1; i < 4; i++) {
		quiet(&s, i * HOUR - 59 * MIN, i * HOUR);
		skips(&s, i * HOUR, SKIP_BREAKER_OPEN);
	}
	assert_string_equal(job_state_name(jobs_at(s.j, 0)), "FAILED");
	end_story(&s);
}

static void a_job_is_late_after_it_has_failed_on_other_hosts_for_two_periods(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	skips(&s, 0, SKIP_SLOT_DONE);
	quiet(&s, 0, HOUR);
	skips(&s, HOUR, SKIP_SLOT_FAILED);
	quiet(&s, HOUR, 2 * HOUR);
	skips(&s, 2 * HOUR, SKIP_SLOT_FAILED);
	quiet(&s, 2 * HOUR, 2 * HOUR + 6 * MIN);
	assert_string_equal(check_host(&s, 2 * HOUR + 7 * MIN), "late report;");
	end_story(&s);
}

static void a_job_that_fails_again_after_a_success_on_another_host_alerts_again(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	runs(&s, "report", 0, HOUR, RUN_FAILED);
	assert_string_equal(check_host(&s, MIN), "failed report;");
	skips(&s, HOUR, SKIP_SLOT_DONE);
	assert_string_equal(check_host(&s, HOUR + MIN), "");
	runs(&s, "report", 2 * HOUR, HOUR, RUN_FAILED);
	assert_string_equal(check_host(&s, 2 * HOUR + MIN), "failed report;");
	end_story(&s);
}

/*
 * Three hosts report their runs for one hourly slot.  The host that wins the slot ends its run with
 * `end`.  Returns the alerts.
 */
static const char *run_slot(struct job_story *s, int hour, int winner, enum run_end end,
                            enum skip_reason of_others)
{
	static const char *const hosts[] = {"db1", "db2", "db3"};
	static char all[256];

	all[0] = '\0';
	for (int minute = 0; minute < 60; minute++)
		for (int i = 0; i < 3; i++) {
			const size_t len = strlen(all);

			s->host = hosts[i];
			s->skip = of_others;
			if (minute == 0)
				runs(s, "report", hour * HOUR, HOUR,
				     i == winner ? end : RUN_SKIPPED);
			if (*check_host(s, hour * HOUR + minute * MIN + 1) != '\0')
				snprintf(all + len, sizeof(all) - len, "%s %.40s", hosts[i],
				         s->told);
		}
	return all;
}

static void a_job_shared_by_several_hosts_has_one_alert_until_any_host_succeeds(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	assert_string_equal(run_slot(&s, 0, 2, RUN_SUCCEEDED, SKIP_SLOT_DONE), "");
	assert_string_equal(run_slot(&s, 1, 0, RUN_FAILED, SKIP_SLOT_FAILED), "db1 failed report;");
	assert_string_equal(run_slot(&s, 2, 0, RUN_FAILED, SKIP_SLOT_FAILED), "");
	assert_string_equal(run_slot(&s, 3, 0, RUN_FAILED, SKIP_LOCKED_ELSEWHERE), "");
	assert_string_equal(run_slot(&s, 4, 1, RUN_SUCCEEDED, SKIP_SLOT_DONE),
	                    "db1 failed report over;");
	assert_non_null(strstr(s.text, "on another host"));
	assert_string_equal(run_slot(&s, 5, 2, RUN_SUCCEEDED, SKIP_LOCKED_ELSEWHERE), "");
	end_story(&s);
}

static void a_success_on_another_host_resolves_the_failure_of_a_shared_job(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	s.host = "other";
	runs(&s, "report", 0, DAY, RUN_FAILED);
	assert_string_equal(check_host(&s, MIN), "failed report;");
	assert_string_equal(run_slot(&s, 2, 0, RUN_FAILED, SKIP_SLOT_FAILED), "db1 failed report;");
	s.host = "db2";
	runs(&s, "report", 3 * HOUR - 30, HOUR, RUN_SUCCEEDED);
	assert_string_equal(check_host(&s, 3 * HOUR - 20), "failed report over;");
	assert_non_null(strstr(s.text, "on another host"));
	s.host = "other";
	assert_string_equal(check_host(&s, 3 * HOUR - 20), "");
	assert_string_equal(run_slot(&s, 3, 0, RUN_FAILED, SKIP_SLOT_FAILED), "db1 failed report;");
	end_story(&s);
}

static void a_job_that_every_host_skips_as_locked_elsewhere_is_reported_once(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	assert_string_equal(run_slot(&s, 0, 0, RUN_SUCCEEDED, SKIP_LOCKED_ELSEWHERE), "");
	assert_string_equal(run_slot(&s, 1, -1, RUN_SUCCEEDED, SKIP_LOCKED_ELSEWHERE),
	                    "db1 late report;");
	assert_string_equal(run_slot(&s, 2, -1, RUN_SUCCEEDED, SKIP_LOCKED_ELSEWHERE), "");
	assert_string_equal(run_slot(&s, 3, 2, RUN_SUCCEEDED, SKIP_LOCKED_ELSEWHERE),
	                    "db1 late report over;");
	end_story(&s);
}

static void a_job_skipped_by_an_open_breaker_is_late_even_if_another_host_ran_it(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	assert_string_equal(run_slot(&s, 0, 0, RUN_SUCCEEDED, SKIP_BREAKER_OPEN), "");
	assert_string_equal(run_slot(&s, 1, 0, RUN_SUCCEEDED, SKIP_BREAKER_OPEN),
	                    "db2 late report;db3 late report;");
	end_story(&s);
}

static void consecutive_failures_of_a_shared_job_are_counted_across_hosts(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	s.fails = 2;
	assert_string_equal(run_slot(&s, 0, 0, RUN_FAILED, SKIP_SLOT_FAILED), "");
	assert_string_equal(run_slot(&s, 1, 2, RUN_SUCCEEDED, SKIP_SLOT_DONE), "");
	assert_string_equal(run_slot(&s, 2, 0, RUN_FAILED, SKIP_SLOT_FAILED), "");
	assert_string_equal(run_slot(&s, 3, 1, RUN_FAILED, SKIP_SLOT_FAILED), "db2 failed report;");
	assert_non_null(strstr(s.text, "2 times in a row"));
	assert_string_equal(run_slot(&s, 4, 1, RUN_FAILED, SKIP_SLOT_FAILED), "");
	end_story(&s);
}

static void a_host_that_was_off_gets_no_alert_for_a_run_that_another_host_did(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	s.skip = SKIP_SLOT_DONE;
	runs(&s, "report", 2 * HOUR, DAY, RUN_SKIPPED);
	quiet(&s, DAY, DAY);
	s.host = "db2";
	runs(&s, "report", DAY + 2 * HOUR, DAY, RUN_SUCCEEDED);
	s.host = "db1";
	s.boot = 2;
	quiet(&s, DAY + 8 * HOUR, 2 * DAY + 10 * HOUR + 24 * MIN);
	assert_string_equal(check_host(&s, 2 * DAY + 10 * HOUR + 25 * MIN), "missed report;");
	end_story(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(
		a_job_is_not_late_while_its_runs_are_skipped_because_another_host_runs_it),
	    cmocka_unit_test(a_job_whose_runs_are_all_skipped_is_reported_as_late_once),
	    cmocka_unit_test(a_job_blocked_by_a_breaker_is_late_even_while_a_run_is_in_progress),
	    cmocka_unit_test(runs_skipped_by_a_breaker_after_a_failure_raise_no_second_alert),
	    cmocka_unit_test(a_job_is_late_after_it_has_failed_on_other_hosts_for_two_periods),
	    cmocka_unit_test(a_job_that_fails_again_after_a_success_on_another_host_alerts_again),
	    cmocka_unit_test(a_job_shared_by_several_hosts_has_one_alert_until_any_host_succeeds),
	    cmocka_unit_test(a_success_on_another_host_resolves_the_failure_of_a_shared_job),
	    cmocka_unit_test(a_job_that_every_host_skips_as_locked_elsewhere_is_reported_once),
	    cmocka_unit_test(a_job_skipped_by_an_open_breaker_is_late_even_if_another_host_ran_it),
	    cmocka_unit_test(consecutive_failures_of_a_shared_job_are_counted_across_hosts),
	    cmocka_unit_test(a_host_that_was_off_gets_no_alert_for_a_run_that_another_host_did),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
