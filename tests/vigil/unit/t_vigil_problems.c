/* jobs: each problem that a run lists gets a separate alert. */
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

#define SAGA   "{\"id\":\"sagarun/stuck/a\",\"text\":\"saga a is stuck\"}"
#define LEADER "{\"id\":\"raftd/leader\",\"text\":\"there is no leader\"}"
#define UNREAD "{\"id\":\"sagarun/unreadable\",\"partial\":true}"

static const char *lists(struct job_story *s, int64_t at, const char *problems)
{
	s->problems = problems;
	runs(s, "doctor", at, 5 * MIN, RUN_SUCCEEDED);
	return check_host(s, at + 1);
}

static void each_problem_is_reported_once_and_resolved_once(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	assert_string_equal(lists(&s, 0, "[" SAGA "]"), "host sagarun/stuck/a;");
	assert_string_equal(s.text, "db1: saga a is stuck");
	assert_string_equal(job_state_name(jobs_at(s.j, 0)), "FAILED");
	assert_string_equal(lists(&s, MIN, "[" LEADER "," SAGA "]"), "host raftd/leader;");
	assert_string_equal(lists(&s, 2 * MIN, "[" LEADER "," SAGA "]"), "");
	assert_string_equal(lists(&s, 3 * MIN, NULL), "");
	assert_string_equal(lists(&s, 4 * MIN, "[" SAGA "]"), "host raftd/leader over;");
	assert_string_equal(s.text, "db1: resolved at 2026-12-24 00:04: there is no leader");
	assert_string_equal(lists(&s, 5 * MIN, "[]"), "host sagarun/stuck/a over;");
	assert_string_equal(job_state_name(jobs_at(s.j, 0)), "ok");
	assert_string_equal(lists(&s, 6 * MIN, "[" SAGA "]"), "host sagarun/stuck/a;");
	end_story(&s);
}

static void problems_of_an_unreadable_store_are_not_reported_as_resolved(void **state)
{
	struct job_story s;

	(void)state;
	begin_story(&s);
	(void)lists(&s, 0, "[" SAGA "," LEADER "]");
	assert_string_equal(lists(&s, MIN, "[" UNREAD "]"),
	                    "host raftd/leader over;host sagarun/unreadable;");
	assert_string_equal(lists(&s, 2 * MIN, "[" SAGA "]"), "host sagarun/unreadable over;");
	end_story(&s);
}

static void muting_the_job_mutes_its_problems(void **state)
{
	const struct run_record mute = {.kind = RECORD_MUTE,
	                                .host = span_str("db1"),
	                                .user = span_str("root"),
	                                .job = span_str("doctor"),
	                                .at_ns = day,
	                                .until_ns = day + 3 * MIN * S};
	struct job_story s;

	(void)state;
	begin_story(&s);
	take_record(&s, &mute);
	assert_string_equal(lists(&s, 0, "[" SAGA "," LEADER "]"), "");
	assert_string_equal(lists(&s, MIN, "[" SAGA "]"), "");
	assert_string_equal(lists(&s, 3 * MIN, "[" SAGA "]"), "host sagarun/stuck/a;");
	end_story(&s);
}

/* Whatever bytes a tool sends, the list can be read back, and a user's share stays bounded. */
static void arbitrary_problem_lists_stay_within_the_limits(void **state)
{
	uint64_t random = seeded();
	struct job_story s;
	size_t all = 0;

	(void)state;
	begin_story(&s);
	s.holds_news = true;
	for (int round = 0; round < 40; round++) {
		char job[16], text[2 * PROBLEM_TEXT_MAX];
		struct problem_reader reader;
		struct listed_problem p;
		struct buf list = {0};
		struct json_doc doc;
		size_t count = 0;

		for (int i = 0; i < PROBLEMS_MAX + 5; i++) {
			for (size_t k = 0; k < sizeof(text); k++)
				text[k] = (char)seeded_below(&random, 256);
			p = (struct listed_problem){
			    .id = {text, 1 + seeded_below(&random, sizeof(text))},
			    .text = {text, seeded_below(&random, sizeof(text))}};
			problem_list_add(&list, &p);
		}
		assert_int_equal(json_scan(list.data, list.len, &doc, &s.e), 0);
		problem_list_begin(&reader, (struct span){list.data, list.len});
		while (problem_list_next(&reader, &p))
			count++;
		assert_int_equal(count, PROBLEMS_MAX);
		buf_add_char(&list, '\0');
		s.problems = list.data;
		snprintf(job, sizeof(job), "job%d", round % 8);
		runs(&s, job, round, 0, RUN_SUCCEEDED);
		buf_done(&list);
	}
	for (size_t i = 0; i < jobs_count(s.j); i++)
		all += jobs_at(s.j, i)->problem_count;
	assert_uint_in_range(all, PROBLEMS_MAX, JOBS_PROBLEMS_MAX);
	end_story(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(each_problem_is_reported_once_and_resolved_once),
	    cmocka_unit_test(problems_of_an_unreadable_store_are_not_reported_as_resolved),
	    cmocka_unit_test(muting_the_job_mutes_its_problems),
	    cmocka_unit_test(arbitrary_problem_lists_stay_within_the_limits),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
