/* jobs: the state that a host sends to a server, and machines that share a name. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "job_story.h"
#include "seeded.h"

static void send_state(struct job_story *server, const struct job_entry *job, struct span text)
{
	const struct run_record r = {.kind = RECORD_STATE,
	                             .host = span_str(job->host->name),
	                             .user = span_str(job->user),
	                             .job = span_str(job->name),
	                             .at_ns = job->host->time_ns,
	                             .state = text};

	take_record(server, &r);
}

static void resync(struct job_story *server, const struct job_story *host)
{
	for (size_t i = 0; i < jobs_count(host->j); i++) {
		struct buf b = {0};

		job_put_state(&b, jobs_at(host->j, i));
		send_state(server, jobs_at(host->j, i), (struct span){b.data, b.len});
		buf_done(&b);
	}
}

static void a_new_server_reports_only_current_problems(void **state)
{
	struct job_story s, server;

	(void)state;
	begin_story(&s);
	begin_story(&server);
	runs(&s, "recovered", 0, DAY, RUN_FAILED);
	runs(&s, "broken", 0, DAY, RUN_FAILED);
	runs(&s, "stopped", 0, HOUR, RUN_SUCCEEDED);
	runs(&s, "recovered", 10, DAY, RUN_SUCCEEDED);
	runs(&s, "shared", 0, DAY, RUN_FAILED);
	s.skip = SKIP_SLOT_DONE;
	runs(&s, "shared", 10, DAY, RUN_SKIPPED);
	s.problems = "[{\"id\":\"raftd/leader\"}]";
	runs(&s, "doctor", 0, DAY, RUN_SUCCEEDED);
	(void)check_host(&s, MIN);
	resync(&server, &s);
	assert_string_equal(check_host(&server, MIN), "failed broken;host raftd/leader;");
	resync(&server, &s);
	quiet(&server, MIN, HOUR + 6 * MIN);
	assert_string_equal(check_host(&server, HOUR + 7 * MIN), "late stopped;");
	end_story(&s);
	end_story(&server);
}

static void a_restored_server_resolves_what_has_recovered_since(void **state)
{
	struct job_story s, server;

	(void)state;
	begin_story(&s);
	begin_story(&server);
	runs(&server, "backup", 0, HOUR, RUN_FAILED);
	assert_string_equal(check_host(&server, MIN), "failed backup;");
	runs(&s, "backup", DAY, HOUR, RUN_SUCCEEDED);
	assert_string_equal(check_host(&s, DAY + MIN), "");
	resync(&server, &s);
	assert_string_equal(check_host(&server, DAY + MIN), "failed backup over;");
	end_story(&s);
	end_story(&server);
}

static void a_failure_is_still_reported_after_a_host_of_the_same_name_sends_a_success(void **state)
{
	struct job_story s, server;

	(void)state;
	begin_story(&s);
	begin_story(&server);
	runs(&server, "backup", 0, HOUR, RUN_FAILED);
	runs(&s, "backup", 5, HOUR, RUN_SUCCEEDED);
	(void)check_host(&s, MIN);
	resync(&server, &s);
	assert_string_equal(check_host(&server, MIN), "failed backup over;");
	end_story(&s);
	end_story(&server);
}

/* A host can send any state; the server has to remain able to describe and save its table. */
static void a_mutated_state_is_handled_safely(void **state)
{
	uint64_t random = seeded();
	struct job_story s, server;

	(void)state;
	begin_story(&s);
	s.problems = "[{\"id\":\"a\",\"text\":\"b\"}]";
	runs(&s, "a", 0, HOUR, RUN_FAILED);
	begins(&s, "a", 10, HOUR);
	(void)check_host(&s, MIN);
	for (unsigned round = seeded_rounds(2000); round > 0; round--) {
		struct buf b = {0};
		struct json_doc doc;
		struct jobs *copy;

		job_put_state(&b, jobs_at(s.j, 0));
		for (uint64_t k = 1 + seeded_below(&random, 3); k-- > 0;)
			b.data[seeded_below(&random, b.len)] =
			    "0189-a\" "[seeded_below(&random, 8)];
		begin_story(&server);
		if (json_scan(b.data, b.len, &doc, &s.e) == 0)
			send_state(&server, jobs_at(s.j, 0), (struct span){b.data, b.len});
		/* A failure is reported first, and then that the job hangs or is late. */
		(void)check_host(&server, DAY);
		(void)check_host(&server, DAY);
		assert_string_equal(check_host(&server, DAY), "");
		buf_clear(&b);
		jobs_save(server.j, NULL, &b);
		copy = jobs_load((struct span){b.data, b.len}, &s.e);
		assert_non_null(copy);
		assert_int_equal(jobs_count(copy), jobs_count(server.j));
		jobs_free(copy);
		end_story(&server);
		buf_done(&b);
	}
	end_story(&s);
}

struct machine {
	unsigned char boot;
	uint64_t source;
	uint32_t uid;
};

static const char *report_from(struct job_story *s, struct machine m, int64_t at)
{
	const struct heartbeat w = {.host = span_str("ubuntu"),
	                            .received_ns = day + at * S,
	                            .time_ns = day + at * S,
	                            .boot_id = {m.boot},
	                            .source = m.source,
	                            .uid = m.uid};

	assert_int_equal(jobs_apply_heartbeat(s->j, &w, &s->e), 0);
	return news(s, at);
}

static void two_machines_with_one_name_are_reported_once(void **state)
{
	static const struct machine first = {1, 1, 0}, others[] = {{2, 1, 0}, {1, 2, 0}, {2, 2, 9}};
	struct job_story s;

	(void)state;
	for (size_t k = 0; k < 3; k++) {
		begin_story(&s);
		for (int i = 0; i < 30; i++) {
			assert_string_equal(report_from(&s, first, i * MIN),
			                    i == 1 ? "host name;" : "");
			assert_string_equal(report_from(&s, others[k], i * MIN + 1), "");
		}
		for (int i = 30; i < 50; i++)
			assert_string_equal(report_from(&s, first, i * MIN),
			                    i == 40 ? "host name over;" : "");
		end_story(&s);
	}
}

static void many_machines_with_the_same_host_name_cause_one_alert(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	for (unsigned char i = 0; i < 20; i++)
		assert_string_equal(report_from(&s, (struct machine){i, 1, 0}, i),
		                    i == 4 ? "host name;" : "");
	end_story(&s);
}

static void reboots_and_per_user_stores_cause_no_duplicate_host_name_alert(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	for (unsigned char i = 0; i < 60; i++) {
		assert_string_equal(
		    report_from(&s, (struct machine){i / 2, 1 + i / 20, 0}, i * MIN), "");
		assert_string_equal(report_from(&s, (struct machine){i / 2, 9, 1000}, i * MIN), "");
	}
	end_story(&s);
}

static void a_new_server_does_not_repeat_a_failure_if_another_host_has_run_since(void **state)
{
	static const enum skip_reason reasons[] = {SKIP_SLOT_DONE, SKIP_LOCKED_ELSEWHERE};
	struct job_story s, server;

	(void)state;
	for (size_t k = 0; k < 2; k++) {
		begin_story(&s);
		begin_story(&server);
		runs(&s, "report", 0, HOUR, RUN_FAILED);
		assert_string_equal(check_host(&s, MIN), "failed report;");
		s.skip = reasons[k];
		runs(&s, "report", HOUR, HOUR, RUN_SKIPPED);
		s.skip = SKIP_SLOT_FAILED;
		runs(&s, "report", 2 * HOUR, HOUR, RUN_SKIPPED);
		assert_string_equal(check_host(&s, 2 * HOUR + MIN),
		                    k == 0 ? "failed report over;" : "");
		resync(&server, &s);
		assert_string_equal(check_host(&server, 2 * HOUR + MIN), "");
		end_story(&s);
		end_story(&server);
	}
}

static void a_new_server_does_not_report_a_failure_below_the_jobs_threshold(void **state)
{
	struct job_story s, server;

	(void)state;
	begin_story(&s);
	begin_story(&server);
	s.fails = 2;
	runs(&s, "report", 0, HOUR, RUN_FAILED);
	runs(&s, "report", HOUR, HOUR, RUN_FAILED);
	assert_string_equal(check_host(&s, HOUR + MIN), "failed report;");
	s.skip = SKIP_SLOT_DONE;
	runs(&s, "report", 2 * HOUR, HOUR, RUN_SKIPPED);
	runs(&s, "report", 3 * HOUR, HOUR, RUN_FAILED);
	assert_string_equal(check_host(&s, 3 * HOUR + MIN), "failed report over;");
	resync(&server, &s);
	assert_string_equal(check_host(&server, 3 * HOUR + MIN), "");
	runs(&s, "report", 4 * HOUR, HOUR, RUN_FAILED);
	assert_string_equal(check_host(&s, 4 * HOUR + MIN), "failed report;");
	end_story(&s);
	end_story(&server);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_new_server_reports_only_current_problems),
	    cmocka_unit_test(a_restored_server_resolves_what_has_recovered_since),
	    cmocka_unit_test(
		a_failure_is_still_reported_after_a_host_of_the_same_name_sends_a_success),
	    cmocka_unit_test(a_mutated_state_is_handled_safely),
	    cmocka_unit_test(two_machines_with_one_name_are_reported_once),
	    cmocka_unit_test(many_machines_with_the_same_host_name_cause_one_alert),
	    cmocka_unit_test(reboots_and_per_user_stores_cause_no_duplicate_host_name_alert),
	    cmocka_unit_test(a_new_server_does_not_repeat_a_failure_if_another_host_has_run_since),
	    cmocka_unit_test(a_new_server_does_not_report_a_failure_below_the_jobs_threshold),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
