/*
 * job_store: an alert that was sent is not repeated, even if the saved table is lost or is older
 * than the events.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "job_story.h"
#include "tmp_dir.h"
#include "vigil/store/job_store.h"

static struct err e;

static void open_store(struct job_store *s, const char *dir)
{
	assert_int_equal(job_store_open(s, dir, true, day, &e), 0);
}

static void hear_host(struct job_store *s, int64_t at)
{
	const struct heartbeat w = {
	    .host = span_str("db1"), .received_ns = day + at * S, .time_ns = day + at * S};

	assert_int_equal(jobs_apply_heartbeat(s->jobs, &w, &e), 0);
}

static void be_silent(struct job_store *s, int64_t from, int64_t to)
{
	for (int64_t at = from; at <= to; at += MIN)
		jobs_tick(s->jobs, day + at * S);
}

/* Records all pending alerts as sent, checks that no alert is left, and returns their number. */
static int tell_news(struct job_store *s, int64_t at)
{
	struct run_record told;
	struct incident_ref n;
	size_t i = 0;
	int count = 0;

	for (; jobs_next_to_notify(s->jobs, &i, &n); count++) {
		jobs_make_notified_record(&n, day + at * S, &told);
		assert_int_equal(job_store_add(s, &told, &e), 0);
	}
	assert_int_equal(job_store_commit(s, day, &e), 0);
	i = 0;
	assert_false(jobs_next_to_notify(s->jobs, &i, &n));
	return count;
}

static void the_return_of_a_host_is_reported_once(void **state)
{
	char *dir = tmp_dir_new();
	struct job_store s;

	(void)state;
	open_store(&s, dir);
	hear_host(&s, 0);
	be_silent(&s, 0, 7 * MIN);
	assert_int_equal(tell_news(&s, 7 * MIN), 1);
	assert_int_equal(job_store_save(&s, &e), 0);
	hear_host(&s, 8 * MIN);
	assert_int_equal(tell_news(&s, 8 * MIN), 1);
	/* Simulate a kill: the saved table predates the host's return. */
	job_store_close(&s);
	open_store(&s, dir);
	hear_host(&s, 9 * MIN);
	assert_int_equal(tell_news(&s, 9 * MIN), 0);
	job_store_close(&s);
	tmp_dir_free(dir);
}

/* A clock that was set back can give a second failure the time of the first. */
static void a_recurring_problem_is_reported_again(void **state)
{
	char *dir = tmp_dir_new();
	struct job_store s;
	struct run_record r = {.kind = RECORD_ENDED,
	                       .host = span_str("db1"),
	                       .user = span_str("root"),
	                       .job = span_str("sync"),
	                       .grace_ns = MIN * S,
	                       .fails = 1};
	static const enum run_end ends[] = {RUN_SUCCEEDED, RUN_FAILED, RUN_SUCCEEDED, RUN_FAILED};
	static const int told[] = {0, 1, 1, 1};
	static const char *const ids[] = {"a", "b", "c", "d"};

	(void)state;
	open_store(&s, dir);
	for (int64_t i = 0; i < 4; i++) {
		r.id = span_str(ids[i]);
		r.at_ns = day;
		r.end_ns = r.at_ns + S;
		r.end = ends[i];
		r.status = ends[i] == RUN_FAILED;
		assert_int_equal(job_store_add(&s, &r, &e), 0);
		assert_int_equal(job_store_commit(&s, day, &e), 0);
		hear_host(&s, i * 2 * HOUR + MIN);
		assert_int_equal(tell_news(&s, i * 2 * HOUR + MIN), told[i]);
	}
	job_store_close(&s);
	tmp_dir_free(dir);
}

/* The name of a problem can contain a mount point, and a host can send any bytes. */
static void a_problem_with_any_name_is_reported_once(void **state)
{
	static const struct host_problem notes[] = {{.name = "disk /a\"b\\c"},
	                                            {.name = "a\tb\nc"},
	                                            {.name = "cut \xc3"},
	                                            {.name = "\xc3\xa4"}};
	struct heartbeat w = {.host = span_str("db1"),
	                      .received_ns = day,
	                      .time_ns = day,
	                      .problems = notes,
	                      .problem_count = 4};
	char *dir = tmp_dir_new();
	struct job_store s;

	(void)state;
	open_store(&s, dir);
	for (int i = 0; i < 2; i++) {
		assert_int_equal(jobs_apply_heartbeat(s.jobs, &w, &e), 0);
		assert_int_equal(tell_news(&s, i), i == 0 ? 4 : 0);
	}
	w.problem_count = 0;
	assert_int_equal(jobs_apply_heartbeat(s.jobs, &w, &e), 0);
	assert_int_equal(tell_news(&s, MIN), 4);
	assert_int_equal(jobs_host_at(s.jobs, 0)->problem_count, 0);
	job_store_close(&s);
	tmp_dir_free(dir);
}

static void delete_for_good(struct job_store *s, const char *stream)
{
	struct event ev = {.stream = span_str(stream), .id = span_str("gone"), .attrs = {"-", 1}};
	struct commit *c = commit_new();
	struct commit_result r;

	event_make_deletion(&ev, true);
	assert_int_equal(commit_add(c, s->events, &ev, &e), 0);
	assert_int_equal(evlog_commit(s->events, c, COMMIT_ATOMIC, day, &r, &e), 0);
	assert_int_equal(evlog_sync(s->events, r.sequence, &e), 0);
	commit_free(c);
}

static void add_failure(struct job_store *s, const char *job, int64_t at)
{
	char id[32];
	struct run_record r = {.kind = RECORD_ENDED,
	                       .host = span_str("db1"),
	                       .user = span_str("root"),
	                       .job = span_str(job),
	                       .at_ns = day + at * S,
	                       .end_ns = day + (at + 1) * S,
	                       .end = RUN_FAILED,
	                       .status = 1,
	                       .fails = 1};

	snprintf(id, sizeof(id), "%s-%d", job, (int)at);
	r.id = span_str(id);
	assert_int_equal(job_store_add(s, &r, &e), 0);
}

/*
 * The records of the other jobs are stored, and each failure is reported once, even if a later
 * batch has more records of these jobs.
 */
static void a_hard_deleted_stream_does_not_block_other_jobs(void **state)
{
	static const char *const jobs[] = {"a", "b", "c"};
	char *dir = tmp_dir_new();
	struct job_store s;

	(void)state;
	open_store(&s, dir);
	add_failure(&s, "b", 0);
	assert_int_equal(job_store_commit(&s, day, &e), 0);
	assert_int_equal(tell_news(&s, MIN), 1);
	delete_for_good(&s, "db1:root:b");
	for (int at = 10; at < 13; at++)
		for (int i = 0; i < 3; i++)
			add_failure(&s, jobs[i], at);
	assert_int_equal(job_store_commit(&s, day, &e), 0);
	assert_int_equal(tell_news(&s, 2 * MIN), 2);
	for (size_t i = 0; i < 3; i++) {
		const struct job_entry *job = jobs_at(s.jobs, i);
		struct job_records it = {.store = &s, .job = job};
		struct run_record stored;
		int count = 0, found;

		assert_int_equal(job->failed, i == 1 ? 4 : 3);
		while ((found = job_records_next(&it, &stored, &e)) > 0)
			count++;
		assert_int_equal(found, 0);
		assert_int_equal(count, i == 1 ? 0 : 4); /* includes the notification record */
		assert_int_equal(job_store_get_run(&s, job, job->last, &stored, &e),
		                 i == 1 ? 0 : 1);
	}
	job_store_close(&s);
	tmp_dir_free(dir);
}

static void a_table_that_is_saved_in_several_parts_is_loaded_again(void **state)
{
	char *dir = tmp_dir_new();
	struct buf before = {0}, after = {0};
	struct job_store s;
	char name[16];

	(void)state;
	open_store(&s, dir);
	for (int i = 0; i < 2000; i++) {
		snprintf(name, sizeof(name), "job%d", i);
		add_failure(&s, name, 0);
		if (i % 100 == 99)
			assert_int_equal(job_store_commit(&s, day, &e), 0);
	}
	/* A heartbeat is not an event, so replaying the events would give another table. */
	hear_host(&s, MIN);
	jobs_save(s.jobs, NULL, &before);
	assert_true(before.len > 512 << 10);
	assert_int_equal(job_store_save(&s, &e), 0);
	job_store_close(&s);
	open_store(&s, dir);
	jobs_save(s.jobs, NULL, &after);
	assert_true(span_is(buf_span(&before), buf_span(&after)));
	job_store_close(&s);
	buf_done(&before);
	buf_done(&after);
	tmp_dir_free(dir);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(the_return_of_a_host_is_reported_once),
	    cmocka_unit_test(a_recurring_problem_is_reported_again),
	    cmocka_unit_test(a_problem_with_any_name_is_reported_once),
	    cmocka_unit_test(a_hard_deleted_stream_does_not_block_other_jobs),
	    cmocka_unit_test(a_table_that_is_saved_in_several_parts_is_loaded_again),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
