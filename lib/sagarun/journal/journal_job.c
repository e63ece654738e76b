/* journal_job: the parts of a journal that only a job has. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/count.h"
#include "sagarun/job/keys.h"
#include "sagarun/journal/journal_impl.h"

/* ---- Reading. */

int journal_load_submission(struct saga_journal *j, const struct frame *f, struct err *e)
{
	const struct span trace = saga_find_text(f->attrs, "traceparent");
	char empty[SAGA_NAME_MAX + 64];

	buf_add(&j->job.text, f->data.p, f->data.len);
	if (buf_ok(&j->job.text, e) < 0 ||
	    job_request_decode(buf_span(&j->job.text), &j->job.request, e) < 0)
		return -1;
	if (trace.len == TRACE_TEXT_LEN)
		memcpy(j->job.trace, trace.p, trace.len);
	/* The parser accepts a definition without steps only for a script. */
	snprintf(empty, sizeof(empty), "{\"saga\":\"%s\",\"script\":true,\"steps\":[]}",
	         j->job.request.name);
	j->def = saga_def_parse(span_str(empty), e);
	if (j->def == NULL)
		return -1;
	j->def->script = false;
	j->job.seq = f->seq;
	j->saga = saga_new(j->def, span_str(j->id));
	return j->saga == NULL ? err_set(e, ENOMEM, "out of memory") : 0;
}

void journal_note_job_record(struct saga_journal *j, const struct saga_record *r)
{
	struct journal_job *job = &j->job;

	if (r->worker.len > 2)
		snprintf(job->worker, sizeof(job->worker), "%.*s", (int)r->worker.len - 2,
		         r->worker.p + 1);
	if (r->kind == SAGA_BEGUN)
		memcpy(job->first_worker, job->worker, sizeof(job->worker));
	if (r->kind == SAGA_UNDOING && r->by.len > 0 && journal_is_job(j))
		job->is_cancelled = true;
}

/* ---- Writing. */

int journal_add_submission(const struct evlog *store, const struct job_submission *job,
                           struct commit *c, struct err *e)
{
	const struct span type = span_str(saga_record_type(SAGA_SUBMITTED));
	char stream[sizeof(SAGA_STREAM_PREFIX) + SAGA_ID_MAX];
	char attributes[TRACE_TEXT_LEN + 32] = "-";
	char trace[TRACE_TEXT_LEN + 1];
	struct trace_context context;

	snprintf(stream, sizeof(stream), SAGA_STREAM_PREFIX "%s", job->id);
	if (trace_context_parse(&context, job->trace)) {
		trace_context_format(trace, &context);
		snprintf(attributes, sizeof(attributes), "{\"traceparent\":\"%s\"}", trace);
	}
	return commit_add(c, store,
	                  &(struct event){.stream = span_str(stream),
	                                  .type = type,
	                                  .id = type,
	                                  .attrs = span_str(attributes),
	                                  .data = job->request,
	                                  .expect = {EXPECT_NONE, 0}},
	                  e);
}

struct journal_removal {
	struct commit *commit;
	struct buf *keys;
	struct buf ids; /* The ids that inner sagas would have, each terminated by NUL. */
	bool is_of_job; /* Any step of a job may submit a job with such an id. */
};

static int remove_and_list_inner(const struct saga_journal *j, struct journal_removal *r,
                                 struct err *e)
{
	if (r->keys != NULL)
		keys_renew(r->keys, j->keys, span_str(j->id), j->saga);
	for (const struct saga_step_def *d = j->def->steps; d < j->def->steps + j->def->count; d++)
		if ((r->is_of_job || d->run.kind == &step_saga) &&
		    strlen(j->id) + 1 + strlen(d->name) <= SAGA_ID_MAX)
			buf_printf(&r->ids, "%s.%s%c", j->id, d->name, '\0');
	return buf_ok(&r->ids, e) < 0 ? -1 : journal_add_removal(j, r->commit, e);
}

/* A user may have run an unrelated saga whose id only looks like that of a job's inner saga. */
static bool is_ended_inner_saga(const struct saga_journal *j, const struct journal_removal *r)
{
	if (j->def == NULL || !saga_has_ended(j->saga))
		return false;
	return r->is_of_job ? journal_is_job(j) || j->job.first_worker[0] != '\0'
	                    : j->saga->state == SAGA_ROLLED_BACK;
}

int journal_add_removal_with_inner(const struct saga_journal *j, struct commit *c,
                                   struct buf *ret_keys, struct err *e)
{
	struct journal_removal all = {
	    .commit = c, .keys = ret_keys, .is_of_job = journal_is_job(j)};
	int r = remove_and_list_inner(j, &all, e);

	/* The list grows while it is read, because inner sagas have inner sagas too. */
	for (size_t at = 0; r == 0 && at < all.ids.len; at += strlen(all.ids.data + at) + 1) {
		struct saga_journal inner;

		journal_init(&inner, j->store, all.ids.data + at);
		inner.is_brief = ret_keys == NULL;
		if (journal_read(&inner, e) < 0)
			r = e->code == EVLOG_DELETED ? 0 : -1;
		else if (is_ended_inner_saga(&inner, &all))
			r = remove_and_list_inner(&inner, &all, e);
		journal_done(&inner);
	}
	buf_done(&all.ids);
	return r;
}

int journal_cancel_queued(struct saga_journal *j, const struct saga_record *undoing, struct err *e)
{
	const struct saga_record records[] = {*undoing, {.kind = SAGA_FINISHED}};

	return journal_append_and_sync(j, records, COUNT(records), e);
}
