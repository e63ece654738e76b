/* jobs: skipped runs, as a single host sees them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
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
		skips(&s, 5 * HOUR + 8 * MIN, SKIP_LOCKED_ELSEWHERE);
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
	assert_string_equal(check_host(&s, HOUR + MIN), "failed report over;");
	assert_non_null(strstr(s.text, "on another host"));
	runs(&s, "report", 2 * HOUR, HOUR, RUN_FAILED);
	assert_string_equal(check_host(&s, 2 * HOUR + MIN), "failed report;");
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
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
