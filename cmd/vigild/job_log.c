/* job_log: collects the text that a running job has sent with /log pings. */

#include <stdlib.h>
#include <string.h>

#include "base/json/json.h"
#include "vigild.h"

#define SCAN_MAX 500 /* Maximum number of records of a job that are searched. */

/*
 * The state of the search.  Records are read newest first, so the buffer is filled backwards from
 * its end.
 */
struct job_log_search {
	struct span run;
	int64_t since_ns;
	char *buffer;
	size_t at;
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

static int prepend_logged_text(const struct run_record *r, void *arg, struct err *e)
{
	struct job_log_search *t = arg;
	struct buf text = {0};
	int result = 0;

	if (ends_log_search(t, r))
		return 1;
	if (r->kind != RECORD_LOGGED || !is_wanted_log_record(t, r) || r->output.len < 2 ||
	    json_unescape(&text, r->output.p + 1, r->output.len - 2, e) < 0) {
		buf_done(&text);
		return 0;
	}
	if (text.len > 0 && text.data[text.len - 1] != '\n')
		buf_add_char(&text, '\n');
	if (text.failed || text.len > t->at) {
		result = 1;
	} else if (text.len > 0) {
		t->at -= text.len;
		memcpy(t->buffer + t->at, text.data, text.len);
	}
	buf_done(&text);
	return result;
}

void job_log_put(struct job_store *s, const struct job_entry *job, struct span run,
                 int64_t since_ns, struct buf *to)
{
	struct job_log_search t = {.run = run, .since_ns = since_ns, .at = RECORD_OUTPUT_MAX};
	struct err ignored;

	if (job == NULL || (t.buffer = malloc(RECORD_OUTPUT_MAX)) == NULL)
		return;
	t.starts_left = job->running_count;
	(void)job_store_each(s, job, SCAN_MAX, prepend_logged_text, &t, &ignored);
	buf_add(to, t.buffer + t.at, RECORD_OUTPUT_MAX - t.at);
	buf_done(&t.ended);
	free(t.buffer);
}
