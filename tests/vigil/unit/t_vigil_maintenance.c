/* jobs: reminders, muted hosts, and problems that several hosts find in one store. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "job_story.h"
#include "seeded.h"

#define LEADER(scope) "[{\"id\":\"raftd/leader\",\"text\":\"no leader\",\"scope\":\"" scope "\"}]"

/* Does what a server does once a second, and returns the notifications. */
static const char *poll_server(struct job_story *s, int64_t at)
{
	jobs_tick(s->j, day + at * S);
	jobs_merge_shared_problems(s->j);
	s->holds_news = false;
	return news(s, at);
}

static void report_host(struct job_story *s, const char *host, int64_t at)
{
	s->host = host;
	s->holds_news = true;
	(void)check_host(s, at);
}

static const char *report_and_poll(struct job_story *s, int64_t at)
{
	report_host(s, s->host, at);
	return poll_server(s, at);
}

static void mute_host(struct job_story *s, const char *host, int64_t at, int64_t until)
{
	take_record(s, &(struct run_record){.kind = RECORD_MUTE,
	                                    .host = span_str(host),
	                                    .at_ns = day + at * S,
	                                    .until_ns = day + until * S});
}

static void mute_on_server(struct job_story *s, int64_t at, int64_t until)
{
	take_record(s, &(struct run_record){.kind = RECORD_MUTE,
	                                    .host = span_str("db1"),
	                                    .at_ns = day + at * S,
	                                    .until_ns = day + until * S,
	                                    .is_from_server = true});
}

static void reload_table(struct job_story *s)
{
	struct buf b = {0};

	jobs_save(s->j, NULL, &b);
	jobs_free(s->j);
	s->j = jobs_load(buf_span(&b), &s->e);
	assert_non_null(s->j);
	buf_done(&b);
}

static void an_alert_is_repeated_at_the_interval_until_it_is_resolved(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	runs(&s, "backup", 0, 0, RUN_FAILED);
	for (int64_t at = MIN; at <= 4 * HOUR; at += MIN) {
		reload_table(&s);
		s.j->reminder_ns = HOUR * S;
		assert_string_equal(report_and_poll(&s, at),
		                    at % HOUR == MIN ? "failed backup;" : "");
		assert_int_equal(strncmp(s.text, "reminder: backup on db1", 23) == 0, at > HOUR);
	}
	runs(&s, "backup", 4 * HOUR, 0, RUN_SUCCEEDED);
	assert_string_equal(report_and_poll(&s, 4 * HOUR + MIN), "failed backup over;");
	assert_null(strstr(s.text, "reminder"));
	for (int64_t at = 4 * HOUR + 2 * MIN; at <= 6 * HOUR; at += MIN)
		assert_string_equal(report_and_poll(&s, at), "");
	end_story(&s);
}

static void a_mute_holds_back_reminders(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	s.j->reminder_ns = HOUR * S;
	runs(&s, "backup", 0, 0, RUN_FAILED);
	assert_string_equal(report_and_poll(&s, MIN), "failed backup;");
	mute_host(&s, RECORD_ALL_HOSTS, MIN, 5 * HOUR);
	for (int64_t at = 2 * MIN; at < 6 * HOUR; at += MIN)
		assert_string_equal(report_and_poll(&s, at),
		                    at == 5 * HOUR ? "failed backup;" : "");
	end_story(&s);
}

static void a_host_that_returns_during_its_mute_causes_no_message(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	assert_string_equal(report_and_poll(&s, 0), "");
	mute_host(&s, "db1", 0, HOUR);
	reload_table(&s);
	for (int64_t at = MIN; at < 30 * MIN; at += MIN)
		assert_string_equal(poll_server(&s, at), "");
	assert_true(incident_is_open(&jobs_host_at(s.j, 0)->gone));
	for (int64_t at = 30 * MIN; at < 2 * HOUR; at += MIN)
		assert_string_equal(report_and_poll(&s, at), "");
	end_story(&s);
}

static void a_host_that_does_not_return_is_reported_when_its_mute_ends(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	assert_string_equal(report_and_poll(&s, 0), "");
	mute_host(&s, "db1", 0, HOUR);
	for (int64_t at = MIN; at < 2 * HOUR; at += MIN)
		assert_string_equal(poll_server(&s, at), at == HOUR ? "gone db1;" : "");
	end_story(&s);
}

static void a_hosts_own_mute_does_not_undo_a_mute_or_unmute_made_on_the_server(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	mute_on_server(&s, MIN, 4 * HOUR);
	reload_table(&s);
	mute_host(&s, "db1", 0, 10 * MIN);
	mute_host(&s, "db1", HOUR, HOUR + MIN);
	assert_int_equal(host_muted_until(jobs_host_at(s.j, 0)), day + 4 * HOUR * S);
	mute_host(&s, "db1", HOUR, 5 * HOUR);
	assert_int_equal(host_muted_until(jobs_host_at(s.j, 0)), day + 5 * HOUR * S);
	mute_on_server(&s, 2 * HOUR, 2 * HOUR);
	mute_host(&s, "db1", 2 * HOUR - MIN, 9 * HOUR);
	assert_int_equal(host_muted_until(jobs_host_at(s.j, 0)), day + 2 * HOUR * S);
	end_story(&s);
}

static void mutes_from_a_clock_that_was_ahead_last_only_as_long_as_requested(void **state)
{
	struct job_story s;
	struct run_record r;

	(void)state;
	begin_story(&s);
	runs(&s, "backup", 0, 0, RUN_FAILED);
	mute_on_server(&s, 29 * DAY, 29 * DAY + HOUR);
	mute_host(&s, "db1", 30 * DAY, 30 * DAY + HOUR);
	mute_host(&s, RECORD_ALL_HOSTS, 30 * DAY, 30 * DAY + HOUR);
	r = job_make_record(jobs_at(s.j, 0), RECORD_MUTE, day + 30 * DAY * S);
	r.until_ns = r.at_ns + HOUR * S;
	take_record(&s, &r);
	reload_table(&s);
	for (int64_t at = 0; at < 2 * HOUR; at += MIN)
		assert_string_equal(report_and_poll(&s, at), at == HOUR ? "failed backup;" : "");
	end_story(&s);
}

static void list_problems(struct job_story *s, const char *host, int64_t at, const char *list)
{
	/* The server is running already, because it would not trust an earlier finding. */
	jobs_tick(s->j, day + at * S);
	s->host = host;
	s->problems = list;
	runs(s, "doctor", at, 0, RUN_SUCCEEDED);
	report_host(s, host, at + 1);
}

static void problems_of_different_stores_are_not_merged(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	list_problems(&s, "a", 0, LEADER("1"));
	list_problems(&s, "b", 0, LEADER("2"));
	list_problems(&s, "c", 0, LEADER(""));
	list_problems(&s, "d", 0, LEADER(""));
	assert_string_equal(poll_server(&s, 1), "host raftd/leader;host raftd/leader;"
	                                        "host raftd/leader;host raftd/leader;");
	end_story(&s);
}

static void muting_the_host_that_reported_a_shared_problem_does_not_repeat_the_alert(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	list_problems(&s, "a", 0, LEADER("1"));
	list_problems(&s, "b", 0, LEADER("1"));
	assert_string_equal(poll_server(&s, 1), "host raftd/leader;");
	mute_host(&s, "a", 1, 2 * MIN);
	list_problems(&s, "a", 10, "[]");
	assert_string_equal(poll_server(&s, 11), "");
	list_problems(&s, "b", 20, "[]");
	assert_string_equal(poll_server(&s, 21), "");
	assert_string_equal(poll_server(&s, 2 * MIN), "host raftd/leader over;");
	assert_int_equal(jobs_at(s.j, 1)->past[0].kind, INCIDENT_LISTED);
	assert_int_equal(jobs_at(s.j, 1)->past[0].resolved_ns, day + 21 * S);
	end_story(&s);
}

static void a_shared_problem_is_resolved_even_if_the_host_that_reported_it_is_gone(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	list_problems(&s, "a", 0, LEADER("1"));
	assert_string_equal(poll_server(&s, 1), "host raftd/leader;");
	for (int64_t at = MIN; at <= 10 * MIN; at += MIN) {
		list_problems(&s, "b", at, at < 9 * MIN ? LEADER("1") : "[]");
		assert_string_equal(poll_server(&s, at + 1), at == 6 * MIN ? "gone a;"
		                                             : at == 9 * MIN
		                                                 ? "host raftd/leader over;"
		                                                 : "");
	}
	end_story(&s);
}

/* The alert is open exactly while some host lists the problem, whichever hosts those are. */
static void a_shared_problem_has_one_alert_and_one_resolution(void **state)
{
	static const char *const hosts[] = {"a", "b", "c"};
	uint64_t rand = seeded();
	unsigned listing = 0; /* A bit is set for each host that lists the problem. */
	struct job_story s;

	(void)state;
	begin_story(&s);
	for (int64_t at = 0; at < 2 * (3000 + (int64_t)seeded_rounds(10000)); at += 2) {
		const unsigned host = (unsigned)seeded_below(&rand, 3), before = listing;
		const bool lists = seeded_below(&rand, 3) == 0;

		listing = lists ? listing | 1u << host : listing & ~(1u << host);
		if (seeded_below(&rand, 10) == 0)
			reload_table(&s);
		list_problems(&s, hosts[host], at, lists ? LEADER("1") : "[]");
		assert_string_equal(poll_server(&s, at + 1), (before == 0) == (listing == 0) ? ""
		                                             : listing != 0
		                                                 ? "host raftd/leader;"
		                                                 : "host raftd/leader over;");
	}
	end_story(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(an_alert_is_repeated_at_the_interval_until_it_is_resolved),
	    cmocka_unit_test(a_mute_holds_back_reminders),
	    cmocka_unit_test(a_host_that_returns_during_its_mute_causes_no_message),
	    cmocka_unit_test(a_host_that_does_not_return_is_reported_when_its_mute_ends),
	    cmocka_unit_test(a_hosts_own_mute_does_not_undo_a_mute_or_unmute_made_on_the_server),
	    cmocka_unit_test(mutes_from_a_clock_that_was_ahead_last_only_as_long_as_requested),
	    cmocka_unit_test(problems_of_different_stores_are_not_merged),
	    cmocka_unit_test(
		muting_the_host_that_reported_a_shared_problem_does_not_repeat_the_alert),
	    cmocka_unit_test(
		a_shared_problem_is_resolved_even_if_the_host_that_reported_it_is_gone),
	    cmocka_unit_test(a_shared_problem_has_one_alert_and_one_resolution),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
