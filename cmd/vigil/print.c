/* print: the table cells and the output of runs that several verbs print. */
#include "os/clock.h"
#include "tool/report/table.h"
#include "vigil.h"

#define DAY_NS (86400 * CLOCK_NS_PER_SEC)

void add_buf_cell(struct table *t, struct buf *text)
{
	table_add(t, text->data, text->len);
	buf_done(text);
}

void add_job_time_cell(struct table *t, int64_t wall_ns, int64_t now_ns)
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

	t->columns = users ? 7 : 6;
	for (int i = 0; i < 7; i++)
		if (i != 1 || users)
			table_add_str(t, heads[i]);
}

void print_run_output(const struct run_record *r, const struct output_format *format)
{
	struct buf text = {0};

	(void)output_text_put_json(&text, r->output, format);
	if (!text.failed)
		tool_write(text.data, text.len);
	buf_done(&text);
}
