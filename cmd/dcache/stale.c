/*
 * stale: reports a failure that a stale result hides, to the user and to an enclosing `vigil run`.
 *
 * A background refresh has no standard error, so it stores the reason for later callers.  The
 * record begins with the time of the old result, so it never applies to a newer result.
 */
#include "base/le.h"
#include "base/le_buf.h"
#include "cached.h"
#include "tool/wrap/job_notice.h"

#define QUOTED_LINE_MAX 1000
#define RECORD_KIND     "refresh"

/* Returns the last non-empty line of a text. */
static struct span last_line(const struct span text)
{
	size_t end = text.len;
	size_t start;

	while (end > 0 && (text.p[end - 1] == '\n' || text.p[end - 1] == ' '))
		end--;
	start = end;
	while (start > 0 && text.p[start - 1] != '\n')
		start--;
	return (struct span){span_offset(text.p, start), end - start};
}

/* Returns true if another process ran the command, so that r->note describes the failure. */
static bool is_failure_noted(const struct cache_run *r)
{
	return !r->end.ran && r->end.why.code == 0;
}

static void put_failure_reason(struct buf *to, const struct cache_run *r)
{
	const struct span line = last_line(is_failure_noted(r) ? r->note.a.err : r->end.err);
	const int status = is_failure_noted(r) ? r->note.a.status : r->end.status;

	if (!r->end.ran && !is_failure_noted(r))
		buf_add_str(to, r->end.why.msg);
	else if (r->end.timed_out)
		buf_printf(to, "'%s' was stopped to meet the deadline", r->command[0]);
	else if (r->end.uncacheable != NULL && r->is_ok[r->end.status])
		buf_add_str(to, r->end.uncacheable);
	else
		buf_printf(to, "'%s' has failed with exit status %d%s%.*s", r->command[0], status,
		           line.len > 0 ? ": " : "",
		           (int)(line.len < QUOTED_LINE_MAX ? line.len : QUOTED_LINE_MAX), line.p);
}

static void report_stale_result(const struct cache_run *r, struct span why)
{
	char age[AGE_TEXT_SIZE], detail[JOB_DETAIL_MAX + 1];

	format_cache_age(age, r->cached.age_ns);
	tool_warn("using a stale result, %s old: %.*s", age, (int)why.len, why.p);
	/* The reason is left out, because the job's output may have to stay out of alerts. */
	job_detail_printf(detail, "dcache: '%s' has failed, and its result is %s old",
	                  r->command[0], age);
	job_notice_skipped(SKIP_STALE, r->cached.a.status, detail);
}

void stale_report_fallback(const struct cache_run *r)
{
	struct buf why = {0};

	put_failure_reason(&why, r);
	report_stale_result(r, buf_span(&why));
	buf_done(&why);
}

void stale_record_failed_refresh(const struct cache_run *r)
{
	struct buf record = {0};

	le_add64(&record, (uint64_t)r->cached.a.made_ns);
	put_failure_reason(&record, r);
	cached_save_note(r, RECORD_KIND, r->cache_key.id, buf_span(&record),
	                 r->state.rules.ttl_ns + r->state.rules.stale_ns);
	buf_done(&record);
}

void stale_report_failed_refresh(const struct cache_run *r)
{
	struct buf record = cached_load_note(r, RECORD_KIND, r->cache_key.id, BUDGET_NS);
	const size_t head = sizeof(uint64_t);

	if (record.len > head && le_get64(record.data) == (uint64_t)r->cached.a.made_ns)
		report_stale_result(r, (struct span){record.data + head, record.len - head});
	buf_done(&record);
}
