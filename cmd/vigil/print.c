/* print: the table of jobs, which is the same for a directory and for a server. */
#include "base/json/json_each.h"
#include "os/clock.h"
#include "tool/report/table.h"
#include "vigil.h"
#include "vigil/member.h"

#define COLUMNS_WITH_USER 7
#define DAY_NS            (86400 * CLOCK_NS_PER_SEC)

void add_buf_cell(struct table *t, struct buf *text)
{
	table_add(t, text->data, text->len);
	buf_done(text);
}

/* Adds a cell with the time of day if the time is today, or else "yesterday" or the date. */
static void add_job_time_cell(struct table *t, int64_t wall_ns, int64_t now_ns)
{
	struct buf b = {0};
	int64_t day = (wall_ns + clock_utc_offset_s(wall_ns) * CLOCK_NS_PER_SEC) / DAY_NS;
	int64_t today = (now_ns + clock_utc_offset_s(now_ns) * CLOCK_NS_PER_SEC) / DAY_NS;

	if (wall_ns != 0)
		jobs_put_local_time(&b, wall_ns, clock_utc_offset_s);
	if (b.len == 0)
		table_add_str(t, "");
	else if (day == today)
		table_add(t, b.data + 11, 5);
	else if (day == today - 1)
		table_add_str(t, "yesterday");
	else
		table_add(t, b.data, 10);
	buf_done(&b);
}

void add_job_heading(struct table *t, bool users)
{
	static const char *const heads[] = {"HOST", "USER", "JOB",  "LAST OK",
	                                    "TOOK", "EXIT", "STATE"};

	t->columns = users ? COLUMNS_WITH_USER : COLUMNS_WITH_USER - 1;
	for (int i = 0; i < COLUMNS_WITH_USER; i++)
		if (i != 1 || users)
			table_add_str(t, heads[i]);
}

static void add_last_run_cells(struct table *t, const struct json_doc *job)
{
	const struct json_value *status = json_find(job, "status");
	struct buf took = {0};
	struct err ignored;
	int64_t took_ns;

	if (status != NULL && member_get_ms(job, "took_ms", &took_ns, &ignored) == 0)
		run_put_duration(&took, took_ns);
	add_buf_cell(t, &took);
	if (status != NULL)
		table_add(t, status->p, status->len);
	else
		table_add_str(t, member_is_true(job, "lost") ? "?" : "");
}

void put_incident_times(struct buf *b, int64_t since_ns, int64_t notified_ns)
{
	struct buf at = {0};

	buf_add_str(b, " since ");
	jobs_put_local_time(b, since_ns, clock_utc_offset_s);
	if (notified_ns != 0) {
		jobs_put_local_time(&at, notified_ns, clock_utc_offset_s);
		buf_printf(b, ", alerted %.*s", (int)at.len - 11, at.data + 11);
	}
	buf_done(&at);
}

static void add_job_state_cell(struct table *t, const struct json_doc *job, const char *note)
{
	const struct json_value *trouble = json_find(job, "trouble");
	const struct json_value *problems = json_find(job, "problems");
	const size_t count = problems != NULL ? json_each_count(problems) : 0;
	const struct span state = member_text(job, "state"), skip = member_text(job, "skipped");
	struct json_doc incident;
	struct buf b = {0};
	struct err ignored;

	buf_add(&b, state.p, state.len);
	if (trouble != NULL && json_scan(trouble->p, trouble->len, &incident, &ignored) == 0 &&
	    !span_is(member_text(&incident, "kind"), span_str("problems")))
		put_incident_times(&b, member_time(&incident, "since"),
		                   member_time(&incident, "told"));
	if (count > 0)
		buf_printf(&b, ", %zu problem%s", count, count > 1 ? "s" : "");
	if (skip.len > 0)
		buf_printf(&b, "%s: %s", span_is(state, span_str("skipped")) ? "" : ", skipped",
		           skip_reason_text(skip_reason_parse(skip)));
	buf_printf(&b, "%s%s", note, json_find(job, "muted") != NULL ? ", muted" : "");
	add_buf_cell(t, &b);
}

void add_job_row(struct table *t, const struct json_doc *job, const char *note)
{
	const struct span host = member_text(job, "host"), user = member_text(job, "user");
	const struct span name = member_text(job, "job");

	table_add(t, host.p, host.len);
	if (t->columns == COLUMNS_WITH_USER)
		table_add(t, user.p, user.len);
	table_add(t, name.p, name.len);
	add_job_time_cell(t, member_time(job, "last_ok"), clock_wall_ns());
	add_last_run_cells(t, job);
	add_job_state_cell(t, job, note);
}

struct json_doc parse_json_or_die(struct span text)
{
	struct json_doc doc;
	struct err e;

	if (json_scan(text.p, text.len, &doc, &e) < 0)
		tool_die(TOOL_DATA, &e);
	return doc;
}
