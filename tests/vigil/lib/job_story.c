#include "job_story.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

const int64_t day = INT64_C(1798070400) * S;

static int64_t utc(int64_t wall_ns)
{
	(void)wall_ns;
	return 0;
}

void begin_story(struct job_story *s)
{
	*s = (struct job_story){.j = jobs_new(), .boot = 1, .fails = 1, .host = "db1"};
	assert_non_null(s->j);
}

void end_story(struct job_story *s)
{
	jobs_free(s->j);
}

void take_record(struct job_story *s, const struct run_record *r)
{
	assert_int_equal(jobs_apply_record(s->j, r, &s->e), 0);
}

static struct run_record run_of(struct job_story *s, const char *job, int64_t at, int64_t every)
{
	int64_t grace = every / 10;

	if (grace < MIN)
		grace = MIN;
	if (every >= 12 * HOUR && grace < 70 * MIN)
		grace = 70 * MIN;
	return (struct run_record){.kind = RECORD_BEGAN,
	                           .host = span_str(s->host),
	                           .user = span_str("root"),
	                           .job = span_str(job),
	                           .id = span_str(s->last),
	                           .at_ns = day + at * S + s->ahead_ns,
	                           .due_ns = every != 0 ? day + (at + every) * S + s->ahead_ns : 0,
	                           .grace_ns = grace * S,
	                           .fails = s->fails,
	                           .every = span_str(s->every != NULL ? s->every : ""),
	                           .is_open = s->is_open};
}

void begins(struct job_story *s, const char *job, int64_t at, int64_t every)
{
	struct run_record r;

	snprintf(s->last, sizeof(s->last), "run-%d", ++s->runs);
	r = run_of(s, job, at, every);
	take_record(s, &r);
}

void ends(struct job_story *s, const char *job, int64_t from, int64_t every, int64_t to,
          enum run_end end)
{
	struct run_record r = run_of(s, job, from, every);

	r.kind = RECORD_ENDED;
	r.end = end;
	r.end_ns = day + to * S + s->ahead_ns;
	r.took_ns = (to - from) * S;
	r.status = end == RUN_SUCCEEDED ? 0 : end == RUN_SKIPPED ? 75 : 1;
	r.skip = end == RUN_SKIPPED ? s->skip : SKIP_NONE;
	r.share = span_str(s->share != NULL ? s->share : "");
	r.problems = span_str(s->problems != NULL ? s->problems : "");
	take_record(s, &r);
}

void runs(struct job_story *s, const char *job, int64_t at, int64_t every, enum run_end end)
{
	snprintf(s->last, sizeof(s->last), "run-%d", ++s->runs);
	ends(s, job, at, every, at + 1, end);
}

const char *news(struct job_story *s, int64_t at)
{
	struct incident_ref n;
	size_t i = 0;

	s->told[0] = '\0';
	while (!s->holds_news && jobs_next_to_notify(s->j, &i, &n)) {
		size_t len = strlen(s->told);
		struct run_record r;
		struct buf b = {0};

		snprintf(s->told + len, sizeof(s->told) - len, "%s %s%s;",
		         incident_kind_name(n.kind),
		         n.problem != NULL        ? n.problem->id
		         : n.job != NULL          ? n.job->name
		         : n.host_problem != NULL ? n.host_problem->name
		                                  : n.host->name,
		         n.is_resolved ? " over" : "");
		jobs_put_alert_summary(&b, s->j, &n, utc);
		assert_true(b.len > 0);
		snprintf(s->text, sizeof(s->text), "%.*s", (int)b.len, b.data);
		buf_done(&b);
		jobs_make_notified_record(&n, day + at * S, &r);
		assert_true(r.since_ns > 0); /* Otherwise a store would reject the record. */
		take_record(s, &r);
	}
	return s->told;
}

const char *check_host(struct job_story *s, int64_t at)
{
	struct heartbeat w = {.host = span_str(s->host),
	                      .received_ns = day + at * S,
	                      .time_ns = day + at * S + s->ahead_ns,
	                      .boot_ns = s->off_ns + at * S,
	                      .awake_ns = s->is_awake ? s->off_ns + at * S + 1 : 0,
	                      .boot_id = {(unsigned char)s->boot}};

	heartbeat_compare_with_previous(&w, s->j);
	assert_int_equal(jobs_apply_heartbeat(s->j, &w, &s->e), 0);
	return news(s, at);
}

void quiet(struct job_story *s, int64_t from, int64_t to)
{
	for (; from <= to; from += MIN)
		assert_string_equal(check_host(s, from), "");
}
