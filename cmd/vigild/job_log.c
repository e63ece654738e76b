/* job_log: collects the text that a running job has sent with /log pings. */

#include "base/json/json.h"
#include "vigild.h"

struct job_log_search {
	struct span run;
	int64_t since_ns;
	uint32_t starts_left; /* The starts of open runs that the search has yet to pass. */
	struct buf ended;     /* The ids of the ended runs that it has passed, each with a NUL. */
};

static bool is_open_run(const struct job_log_search *t, struct span run)
{
	for (const char *id = NULL; span_next_name(buf_span(&t->ended), &id);)
		if (span_is(run, span_str(id)))
			return false;
	return t->starts_left > 0;
}

static bool is_wanted_log_record(const struct job_log_search *t, const struct run_record *r)
{
	if (r->run.len == 0)
		return r->at_ns >= t->since_ns;
	return t->run.len > 0 ? span_is(r->run, t->run) : is_open_run(t, r->run);
}

/* Returns true if all wanted text is newer than this record, so that the search can stop. */
static bool ends_log_search(struct job_log_search *t, const struct run_record *r)
{
	if (t->run.len > 0)
		return (r->kind == RECORD_BEGAN && span_is(r->id, t->run)) ||
		       (r->kind == RECORD_ENDED && span_is(r->rid, t->run));
	if (r->kind == RECORD_ENDED)
		buf_printf(&t->ended, "%.*s%c", (int)r->id.len, r->id.p, '\0');
	if (t->starts_left > 0)
		return r->kind == RECORD_BEGAN && is_open_run(t, r->id) && --t->starts_left == 0;
	return r->kind == RECORD_ENDED && r->end_ns <= t->since_ns;
}

/* Inserts an entry at the offset `at`.  Returns false if the text after `at` would be too long. */
static bool insert_logged_text(struct buf *to, size_t at, struct span json)
{
	struct buf text = {0};
	struct err ignored;
	bool fits;

	if (json.len > 2)
		(void)json_unescape(&text, json.p + 1, json.len - 2, &ignored);
	if (text.len > 0 && text.data[text.len - 1] != '\n')
		buf_add_char(&text, '\n');
	buf_add(&text, span_offset(to->data, at), to->len - at);
	fits = !text.failed && text.len <= RECORD_OUTPUT_MAX;
	if (fits) {
		to->len = at;
		buf_add(to, text.data, text.len);
	}
	buf_done(&text);
	return fits;
}

void job_log_put(struct job_store *s, const struct job_entry *job, struct span run,
                 int64_t since_ns, struct buf *to)
{
	struct job_log_search t = {
	    .run = run, .since_ns = since_ns, .starts_left = job->running_count};
	struct job_records it = {.store = s, .job = job, .count_max = JOB_STORE_RUNS};
	const size_t start = to->len;
	struct run_record r;
	struct err ignored;

	while (job_records_next(&it, &r, &ignored) > 0 && !ends_log_search(&t, &r))
		if (r.kind == RECORD_LOGGED && is_wanted_log_record(&t, &r) &&
		    !insert_logged_text(to, start, r.output))
			break;
	buf_done(&t.ended);
}
