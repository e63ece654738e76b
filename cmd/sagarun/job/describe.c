/* describe: shows what a job was submitted with. */
#include <stdio.h>

#include "base/json/json_each.h"
#include "base/json/json_out.h"
#include "base/printable.h"
#include "base/text.h"
#include "base/utf8_cut.h"
#include "job/job.h"
#include "store/failures.h"
#include "tool/out.h"
#include "tool/report/json_row.h"

#define SUMMARY_MAX 200u

/* Appends the strings of an array or object, with the names of all parameters but the argument. */
static void put_json_words(struct buf *to, struct span json)
{
	struct json_each it;
	struct json_member m;

	saga_json_begin(&it, json);
	while (json_each_next(&it, &m)) {
		if (to->len > 0)
			buf_add_char(to, ' ');
		if (it.object && !json_key_is(&m, JOB_ARGUMENT))
			buf_printf(to, "%.*s=", (int)m.key_len, m.key);
		out_add_json_text(to, &m.value);
	}
}

void put_job_summary(struct buf *to, const struct job_request *r)
{
	struct buf text = {0};
	struct span shown;

	put_json_words(&text, r->command);
	put_json_words(&text, r->params);
	if (text.len > 0) {
		shown = utf8_head(buf_span(&text), SUMMARY_MAX);
		printable_add(to, shown.p, shown.len);
		buf_add_str(to, shown.len < text.len ? "..." : "");
	}
	buf_done(&text);
}

void put_job_members(struct buf *to, const struct saga_journal *j)
{
	const struct job_request *r = &j->job.request;

	json_add_optional(to, "params", r->params);
	json_add_optional(to, "command", r->command);
	json_out_key(to, "priority");
	buf_printf(to, "%d", r->priority);
	json_add_optional(to, "tags", r->tags);
	if (r->at_ns != 0)
		json_row_time(to, "at", r->at_ns);
	if (j->job.worker[0] != '\0')
		json_add_str(to, "worker", j->job.worker);
}

struct job_age format_job_age(int64_t ns)
{
	const intmax_t s = ns / TEXT_NS_PER_S;
	static const int seconds[] = {1, 60, 3600, 86400};
	const int unit = s < 120 ? 0 : s < 7200 ? 1 : s < 172800 ? 2 : 3;
	struct job_age age;

	snprintf(age.text, sizeof(age.text), "%jd%c", s / seconds[unit], "smhd"[unit]);
	return age;
}

bool has_job_failed(struct saga_journal *j)
{
	if (j->saga->state != SAGA_ROLLED_BACK || failure_is_cleared(j))
		return false;
	reread_saga_journal(j);
	return journal_is_job(j) && j->saga->state == SAGA_ROLLED_BACK && !j->job.is_cancelled;
}
