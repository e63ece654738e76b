/* overview_send: fits the overview of all parts into the record of a run, and sends it to vigil. */

#include "overview.h"
#include "tool/out.h"
#include "tool/wrap/job_notice.h"
#include "vigil/run/run_record.h"

#define CLOSING_BYTES 64 /* Room for the end of the object. */

/* Appends an element to an open array.  Returns false if the text would exceed `max` bytes. */
static bool add_overview_element(struct buf *json, struct span element, size_t max)
{
	out_check_memory(json);
	if (json->len + element.len >= max)
		return false;
	if (json->data[json->len - 1] != '[')
		buf_add_char(json, ',');
	buf_add(json, element.p, element.len);
	return true;
}

/* Appends either the parts that need attention or the others.  Returns how many did not fit. */
static size_t add_overview_parts(struct buf *json, struct span lines, bool wants_bad)
{
	static const char mark[] = "\"bad\":true";
	size_t omitted = 0;

	for (struct span line; span_next_line(&lines, &line);)
		if (span_contains(line, mark) == wants_bad)
			omitted +=
			    !add_overview_element(json, line, RECORD_OVERVIEW_MAX - CLOSING_BYTES);
	return omitted;
}

void overview_send(const struct part_view *views, size_t count)
{
	struct buf json = {0}, lines = {0}, problem = {0};
	size_t omitted;

	buf_add_str(&json, "{\"problems\":[");
	for (const struct part_view *l = views; l < views + count; l++) {
		if (l->part == NULL)
			continue;
		overview_put_parts(&lines, l);
		/* The page shows the plain text of a problem whose details do not fit. */
		for (size_t i = 0; i < l->report.problems.count; i++) {
			buf_clear(&problem);
			overview_put_problem(&problem, l, &l->report.problems.items[i]);
			out_check_memory(&problem);
			(void)add_overview_element(&json, buf_span(&problem),
			                           RECORD_OVERVIEW_MAX / 2);
		}
	}
	out_check_memory(&lines);
	buf_add_str(&json, "],\"parts\":[");
	omitted = add_overview_parts(&json, buf_span(&lines), true);
	omitted += add_overview_parts(&json, buf_span(&lines), false);
	buf_printf(&json, "],\"omitted\":%zu}", omitted);
	out_check_memory(&json);
	job_notice_overview(buf_span(&json));
	buf_done(&json);
	buf_done(&lines);
	buf_done(&problem);
}
