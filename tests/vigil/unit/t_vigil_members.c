/* jobs: a job that several hosts share is one job on a server. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "job_story.h"

static const char *const hosts[] = {"db1", "db2", "db3"};

static void begin_shared_story(struct job_story *s)
{
	begin_story(s);
	s->share = "lock1";
}

/* All hosts report in each minute of the range.  Returns the alerts. */
static const char *check_hosts(struct job_story *s, int64_t from, int64_t to)
{
	static char all[256];

	all[0] = '\0';
	for (; from < to; from += MIN)
		for (int i = 0; i < 3; i++) {
			const size_t len = strlen(all);

			s->host = hosts[i];
			snprintf(all + len, sizeof(all) - len, "%.40s", check_host(s, from + 2));
		}
	return all;
}

/* Plays an hourly slot, whose winner ends its run with `end`.  Returns the alerts. */
static const char *run_slot(struct job_story *s, int hour, int winner, enum run_end end,
                            enum skip_reason of_others)
{
	s->skip = of_others;
	for (int i = 0; i < 3; i++) {
		s->host = hosts[i];
		runs(s, "report", hour * HOUR, HOUR, i == winner ? end : RUN_SKIPPED);
	}
	return check_hosts(s, hour * HOUR, (hour + 1) * HOUR);
}

static void control(struct job_story *s, enum run_record_kind kind, const char *host,
                    const char *job, int64_t at, int64_t length)
{
	take_record(s, &(struct run_record){.kind = kind,
	                                    .host = span_str(host),
	                                    .user = span_str(*job != '\0' ? "root" : ""),
	                                    .job = span_str(job),
	                                    .at_ns = day + at * S,
	                                    .until_ns = day + (at + length) * S});
}

static void a_shared_job_has_one_alert_until_any_host_succeeds(void **state)
{
	struct job_story s;

	(void)state;
	begin_shared_story(&s);
	assert_string_equal(run_slot(&s, 0, 2, RUN_SUCCEEDED, SKIP_SLOT_DONE), "");
	assert_string_equal(run_slot(&s, 1, 0, RUN_FAILED, SKIP_SLOT_FAILED), "failed report;");
	assert_string_equal(run_slot(&s, 2, 1, RUN_FAILED, SKIP_SLOT_FAILED), "");
	assert_string_equal(job_alert_host(jobs_at(s.j, 0)), "db1");
	assert_string_equal(run_slot(&s, 3, 2, RUN_SUCCEEDED, SKIP_SLOT_DONE),
	                    "failed report over;");
	assert_non_null(strstr(s.text, "report on db1 recovered"));
	assert_non_null(strstr(s.text, "on another host"));
	assert_string_equal(job_alert_host(jobs_at(s.j, 0)), "db3");
	assert_int_equal(jobs_count(s.j), 1);
	assert_int_equal(jobs_at(s.j, 0)->history_len, 4);
	end_story(&s);
}

static void a_job_with_the_same_name_but_another_or_no_lock_stays_separate(void **state)
{
	static const char *const shares[] = {NULL, "lock2", RECORD_SHARE_LOCAL,
	                                     RECORD_SHARE_OPTION};
	struct job_story s;

	(void)state;
	for (size_t i = 0; i < 4; i++) {
		begin_story(&s);
		s.host = "solo";
		s.share = shares[i];
		runs(&s, "report", -MIN, DAY, RUN_LOST);
		assert_string_equal(check_host(&s, 0), "failed report;");
		s.share = "lock1";
		assert_string_equal(run_slot(&s, 0, 0, RUN_SUCCEEDED, SKIP_SLOT_DONE), "");
		s.host = "solo";
		assert_string_equal(check_host(&s, HOUR), "");
		assert_int_equal(jobs_count(s.j), 2);
		end_story(&s);
	}
}

static void locks_that_belong_to_one_host_never_make_a_shared_job(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	s.share = RECORD_SHARE_LOCAL;
	(void)run_slot(&s, 0, 0, RUN_SUCCEEDED, SKIP_SLOT_DONE);
	assert_int_equal(jobs_count(s.j), 3);
	end_story(&s);
}

static void a_run_keeps_the_last_identity_unless_it_names_another(void **state)
{
	struct job_story s;

	(void)state;
	begin_shared_story(&s);
	(void)run_slot(&s, 0, 0, RUN_SUCCEEDED, SKIP_SLOT_DONE);
	control(&s, RECORD_MUTE, "db2", "report", HOUR, DAY);
	s.share = NULL;
	(void)run_slot(&s, 1, 1, RUN_SUCCEEDED, SKIP_SLOT_DONE);
	assert_int_equal(jobs_count(s.j), 1);
	s.share = "lock2";
	runs(&s, "report", 2 * HOUR - MIN, HOUR, RUN_SUCCEEDED);
	assert_int_equal(jobs_count(s.j), 2);
	assert_string_equal(run_slot(&s, 2, 1, RUN_FAILED, SKIP_SLOT_FAILED), "");
	assert_int_equal(jobs_count(s.j), 1);
	assert_int_equal(jobs_at(s.j, 0)->week.count, 3);
	end_story(&s);
}

static void jobs_of_an_older_release_keep_their_alert_history_and_mute_when_they_join(void **state)
{
	const struct job_entry *job;
	struct job_story s;

	(void)state;
	begin_story(&s);
	assert_string_equal(run_slot(&s, 0, 0, RUN_SUCCEEDED, SKIP_SLOT_DONE), "");
	assert_string_equal(run_slot(&s, 1, 2, RUN_FAILED, SKIP_SLOT_FAILED), "failed report;");
	control(&s, RECORD_MUTE, "db2", "report", 2 * HOUR, HOUR);
	s.share = "lock1";
	assert_string_equal(run_slot(&s, 2, 1, RUN_FAILED, SKIP_SLOT_FAILED), "");
	job = jobs_at(s.j, 0);
	assert_true(jobs_count(s.j) == 1 && job_is_muted(job));
	assert_int_equal(job->week.count, 3);
	assert_int_equal(job->past[0].kind, INCIDENT_FAILED);
	assert_int_equal(job->past[1].kind, INCIDENT_NONE);
	assert_string_equal(run_slot(&s, 3, 0, RUN_SUCCEEDED, SKIP_SLOT_DONE),
	                    "failed report over;");
	assert_non_null(strstr(s.text, "report on db3 recovered"));
	end_story(&s);
}

static void a_job_that_every_host_skips_is_reported_once(void **state)
{
	struct job_story s;

	(void)state;
	begin_shared_story(&s);
	assert_string_equal(run_slot(&s, 0, 0, RUN_SUCCEEDED, SKIP_BREAKER_OPEN), "");
	assert_string_equal(run_slot(&s, 1, 0, RUN_SUCCEEDED, SKIP_BREAKER_OPEN), "");
	assert_string_equal(run_slot(&s, 2, -1, RUN_SUCCEEDED, SKIP_LOCKED_ELSEWHERE),
	                    "late report;");
	assert_non_null(strstr(s.text, skip_reason_text(SKIP_LOCKED_ELSEWHERE)));
	assert_string_equal(run_slot(&s, 3, -1, RUN_SUCCEEDED, SKIP_LOCKED_ELSEWHERE), "");
	assert_string_equal(run_slot(&s, 4, 2, RUN_SUCCEEDED, SKIP_LOCKED_ELSEWHERE),
	                    "late report over;");
	end_story(&s);
}

static void a_holder_that_reaches_the_store_by_another_address_keeps_the_job_on_time(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	for (int hour = 0; hour < 3; hour++) {
		s.host = "primary";
		s.share = RECORD_SHARE_LOCAL;
		runs(&s, "report", hour * HOUR, HOUR, RUN_SUCCEEDED);
		s.share = "lock1";
		assert_string_equal(run_slot(&s, hour, -1, RUN_SUCCEEDED, SKIP_LOCKED_ELSEWHERE),
		                    "");
	}
	end_story(&s);
}

static void a_job_whose_store_no_member_reaches_is_late_and_has_not_failed(void **state)
{
	struct job_story s;

	(void)state;
	begin_shared_story(&s);
	(void)run_slot(&s, 0, 0, RUN_SUCCEEDED, SKIP_SLOT_DONE);
	s.share = RECORD_SHARE_NO_STORE;
	for (int i = 0; i < 3; i++) {
		s.host = hosts[i];
		runs(&s, "report", HOUR, HOUR, RUN_FAILED);
	}
	assert_string_equal(check_hosts(&s, HOUR, 2 * HOUR), "late report;");
	assert_non_null(strstr(s.text, "dlock cannot use its store"));
	assert_int_equal(jobs_count(s.j), 1);
	end_story(&s);
}

static void consecutive_failures_are_counted_across_hosts(void **state)
{
	struct job_story s;

	(void)state;
	begin_shared_story(&s);
	s.fails = 2;
	assert_string_equal(run_slot(&s, 0, 0, RUN_FAILED, SKIP_SLOT_FAILED), "");
	assert_string_equal(run_slot(&s, 1, 2, RUN_SUCCEEDED, SKIP_SLOT_DONE), "");
	assert_string_equal(run_slot(&s, 2, 0, RUN_FAILED, SKIP_SLOT_FAILED), "");
	assert_string_equal(run_slot(&s, 3, 1, RUN_FAILED, SKIP_SLOT_FAILED), "failed report;");
	assert_non_null(strstr(s.text, "report on db2 failed"));
	assert_non_null(strstr(s.text, "2 times in a row"));
	end_story(&s);
}

static void a_failure_that_arrives_after_a_later_success_is_reported_as_resolved(void **state)
{
	struct job_story s;

	(void)state;
	begin_shared_story(&s);
	(void)run_slot(&s, 0, 0, RUN_SUCCEEDED, SKIP_SLOT_DONE);
	runs(&s, "report", HOUR + 20, HOUR, RUN_SUCCEEDED);
	s.host = "db2";
	runs(&s, "report", HOUR, HOUR, RUN_FAILED);
	assert_string_equal(news(&s, HOUR + MIN), "failed report over;");
	assert_string_equal(job_state_name(jobs_at(s.j, 0)), "ok");
	assert_int_equal(jobs_at(s.j, 0)->history[1].end, RUN_FAILED);
	end_story(&s);
}

static void a_run_that_hangs_is_reported_for_its_own_host(void **state)
{
	struct job_story s;

	(void)state;
	begin_shared_story(&s);
	(void)run_slot(&s, 0, 0, RUN_SUCCEEDED, SKIP_SLOT_DONE);
	s.host = "db2";
	begins(&s, "report", HOUR, HOUR);
	assert_string_equal(check_hosts(&s, HOUR, 2 * HOUR + 5 * MIN), "hung report;");
	assert_non_null(strstr(s.text, "report on db2 hangs"));
	end_story(&s);
}

static void the_mute_of_a_host_covers_only_the_failures_on_that_host(void **state)
{
	struct job_story s;

	(void)state;
	begin_shared_story(&s);
	(void)run_slot(&s, 0, 0, RUN_SUCCEEDED, SKIP_SLOT_DONE);
	control(&s, RECORD_MUTE, "db1", "", HOUR, DAY);
	assert_string_equal(run_slot(&s, 1, 0, RUN_FAILED, SKIP_SLOT_FAILED), "");
	assert_string_equal(run_slot(&s, 2, 0, RUN_SUCCEEDED, SKIP_SLOT_DONE), "");
	assert_string_equal(check_hosts(&s, 3 * HOUR, 4 * HOUR), "late report;");
	end_story(&s);
}

static void a_mute_by_name_covers_hosts_that_run_the_job_later(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	runs(&s, "report", 0, DAY, RUN_SUCCEEDED);
	control(&s, RECORD_MUTE, RECORD_ALL_HOSTS, "report", 10, HOUR);
	s.host = "db2";
	runs(&s, "report", MIN, DAY, RUN_FAILED);
	assert_string_equal(check_hosts(&s, MIN, HOUR), "");
	assert_string_equal(check_hosts(&s, HOUR, 2 * HOUR), "failed report;");
	end_story(&s);
}

static void a_host_removes_only_itself_from_a_shared_job(void **state)
{
	struct job_story s;

	(void)state;
	begin_shared_story(&s);
	assert_string_equal(run_slot(&s, 0, 0, RUN_FAILED, SKIP_SLOT_FAILED), "failed report;");
	control(&s, RECORD_FORGET, "db1", "", HOUR, 0);
	control(&s, RECORD_FORGET, "db2", "report", HOUR, 0);
	assert_int_equal(jobs_count(s.j), 1);
	assert_false(job_is_shared(jobs_at(s.j, 0)));
	runs(&s, "report", HOUR, HOUR, RUN_SUCCEEDED);
	assert_string_equal(news(&s, HOUR + MIN), "failed report over;");
	assert_non_null(strstr(s.text, "report on db1 recovered"));
	end_story(&s);
}

/* Sends the last run and the state of the job, as a host does when a new server requests them. */
static void resync(struct job_story *server, const struct job_story *host, struct run_record last)
{
	const struct job_entry *job = jobs_at(host->j, 0);
	struct run_record r = job_make_record(job, RECORD_STATE, job->end_ns);
	struct buf b = {0};

	take_record(server, &last);
	job_put_state(&b, job);
	r.state = buf_span(&b);
	take_record(server, &r);
	buf_done(&b);
}

/* Applies the end of a run of an hourly shared job, and returns its record. */
static struct run_record end_run(struct job_story *s, const char *id, int64_t from, int64_t to,
                                 int status, enum skip_reason skip)
{
	struct run_record r = {.kind = RECORD_ENDED,
	                       .host = span_str(s->host),
	                       .user = span_str("root"),
	                       .job = span_str("report"),
	                       .id = span_str(id),
	                       .share = span_str("lock1"),
	                       .at_ns = day + from * S,
	                       .end_ns = day + to * S,
	                       .due_ns = day + (from + HOUR) * S,
	                       .grace_ns = MIN * S,
	                       .fails = 1,
	                       .status = status,
	                       .skip = skip};

	r.end = record_classify_end(&r);
	take_record(s, &r);
	return r;
}

static void a_new_server_does_not_report_a_job_as_late_before_its_last_worker_reports(void **state)
{
	static const enum skip_reason skips[] = {SKIP_SLOT_DONE, SKIP_LOCKED_ELSEWHERE};
	static const char *const ids[][3] = {{"a0", "a1", "a2"}, {"b0", "b1", "b2"}};
	struct job_story s, server;
	struct run_record last;

	(void)state;
	/* db1 or db2 works in the first hour, and db3 in the next two hours. */
	for (int variant = 0; variant < 4; variant++) {
		const enum skip_reason skip = skips[variant / 2];

		begin_story(&server);
		for (int i = 0; i < 2; i++) {
			begin_story(&s);
			server.host = s.host = hosts[i];
			for (int hour = 0; hour < 3; hour++)
				last = end_run(&s, ids[i][hour], hour * HOUR, hour * HOUR + 1, 0,
				               hour == 0 && i == variant % 2 ? SKIP_NONE : skip);
			resync(&server, &s, last);
			assert_string_equal(check_host(&server, 2 * HOUR + MIN), "");
			end_story(&s);
		}
		assert_true(job_is_shared(jobs_at(server.j, 0)));
		assert_string_equal(check_hosts(&server, 2 * HOUR + MIN, 3 * HOUR), "");
		assert_string_equal(check_hosts(&server, 3 * HOUR, 4 * HOUR), "late report;");
		end_story(&server);
	}
}

static void the_run_that_made_dlock_refuse_a_call_does_not_resolve_its_alert(void **state)
{
	struct job_story s, server;
	struct run_record refused;

	(void)state;
	/* The first call releases the lock before it ends, so either end may be recorded first. */
	for (int is_refusal_first = 0; is_refusal_first < 2; is_refusal_first++) {
		begin_story(&s);
		if (!is_refusal_first)
			(void)end_run(&s, "first", 0, 11, 0, SKIP_NONE);
		refused = end_run(&s, "second", 1, 10, 78, SKIP_NONE);
		if (is_refusal_first)
			(void)end_run(&s, "first", 0, 11, 0, SKIP_NONE);
		assert_string_equal(check_host(&s, MIN), "failed report;");

		begin_story(&server);
		server.host = "db2";
		(void)end_run(&server, "earlier", -MIN, -MIN + 1, 0, SKIP_NONE);
		server.host = s.host;
		resync(&server, &s, refused);
		assert_string_equal(check_host(&server, MIN), "failed report;");
		(void)end_run(&server, "next", HOUR, HOUR + 1, 0, SKIP_NONE);
		assert_string_equal(news(&server, HOUR + MIN), "failed report over;");
		end_story(&s);
		end_story(&server);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_shared_job_has_one_alert_until_any_host_succeeds),
	    cmocka_unit_test(a_job_with_the_same_name_but_another_or_no_lock_stays_separate),
	    cmocka_unit_test(locks_that_belong_to_one_host_never_make_a_shared_job),
	    cmocka_unit_test(a_run_keeps_the_last_identity_unless_it_names_another),
	    cmocka_unit_test(
		jobs_of_an_older_release_keep_their_alert_history_and_mute_when_they_join),
	    cmocka_unit_test(a_job_that_every_host_skips_is_reported_once),
	    cmocka_unit_test(
		a_holder_that_reaches_the_store_by_another_address_keeps_the_job_on_time),
	    cmocka_unit_test(a_job_whose_store_no_member_reaches_is_late_and_has_not_failed),
	    cmocka_unit_test(consecutive_failures_are_counted_across_hosts),
	    cmocka_unit_test(a_failure_that_arrives_after_a_later_success_is_reported_as_resolved),
	    cmocka_unit_test(a_run_that_hangs_is_reported_for_its_own_host),
	    cmocka_unit_test(the_mute_of_a_host_covers_only_the_failures_on_that_host),
	    cmocka_unit_test(a_mute_by_name_covers_hosts_that_run_the_job_later),
	    cmocka_unit_test(a_host_removes_only_itself_from_a_shared_job),
	    cmocka_unit_test(
		a_new_server_does_not_report_a_job_as_late_before_its_last_worker_reports),
	    cmocka_unit_test(the_run_that_made_dlock_refuse_a_call_does_not_resolve_its_alert),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
