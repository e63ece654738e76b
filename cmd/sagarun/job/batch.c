#include "job/batch.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "job/environments.h"
#include "os/clock.h"
#include "os/rand.h"
#include "tool/out.h"
#include "tool/report/json_row.h"

enum id_use { ID_IS_FREE, ID_IS_REPEATED, ID_IS_OTHER_JOB, ID_IS_NOT_A_JOB, ID_NEEDS_ENV };

static int fail_taken_id(const char *id, enum id_use use, struct err *e)
{
	return err_set(e, EEXIST, "the saga '%s' already exists %s", id,
	               use == ID_IS_NOT_A_JOB ? "and is not a job; use another id, or remove it "
	                                        "with 'sagarun gc' after it has ended"
	               : use == ID_NEEDS_ENV
	                   ? "and was submitted with --env; repeat those options, or use another id"
	                   : "with a different name, parameters or tags; use another id, or "
	                     "--again after it has ended");
}

/*
 * Returns true if the submitting job was itself submitted again, and this job is a part of its
 * earlier run that no longer counts: the part has failed, or the step that submits it was undone.
 */
static bool is_outdated_part(const struct saga_journal *j, struct span parent)
{
	const char *key = tool_env("SAGA_KEY");
	char id[SAGA_ID_MAX + 1];
	struct saga_journal outer;
	bool is_older;
	int ignored;

	if (parent.len == 0 || !span_has_prefix(span_str(j->id), parent) ||
	    !span_is(j->job.request.parent, parent) ||
	    (j->saga->state == SAGA_COMMITTED &&
	     (key == NULL || strchr(key, ':') == strrchr(key, ':'))))
		return false;
	snprintf(id, sizeof(id), "%.*s", (int)parent.len, parent.p);
	if (!list_read_saga(&outer, j->store, id, &ignored))
		return false;
	is_older = journal_job_order(j) < journal_job_order(&outer);
	journal_done(&outer);
	return is_older;
}

/* Finds out what has this id.  With `replaces`, a job that has ended is removed by the batch. */
static enum id_use examine_job_id(struct job_batch *b, const char *id, const struct job_request *r,
                                  bool replaces)
{
	enum id_use use = ID_IS_FREE;
	struct saga_journal j;
	struct err e;

	journal_init(&j, b->store->log, id);
	j.is_brief = !replaces && r->parent.len == 0;
	read_saga_journal(&j);
	if (j.def != NULL && !journal_is_job(&j)) {
		/* Only gc knows whether a script, a consumer or an outer saga still needs it. */
		use = ID_IS_NOT_A_JOB;
	} else if (j.def != NULL && j.job.request.env.len > 0 && r->env.len == 0) {
		use = ID_NEEDS_ENV;
	} else if (j.def != NULL && saga_has_ended(j.saga) &&
	           (replaces || is_outdated_part(&j, r->parent))) {
		if (journal_add_removal_with_inner(&j, b->commit, &b->keys, &e) < 0)
			tool_fail(&e);
		/* An approval or a payment must not apply to different work. */
		if (j.saga->state == SAGA_ROLLED_BACK && strcmp(j.job.request.name, r->name) == 0 &&
		    span_is(j.job.request.params, r->params))
			put_unused_signals(&b->signals, &j);
	} else if (j.def != NULL) {
		use = job_requests_match(&j.job.request, r) ? ID_IS_REPEATED : ID_IS_OTHER_JOB;
	}
	journal_done(&j);
	return use;
}

static bool has_job_in_batch(const struct job_batch *b, const char *id)
{
	for (size_t i = 0; i < b->count; i++)
		if (strcmp(b->jobs[i].id, id) == 0)
			return true;
	return false;
}

/* A job that is submitted again keeps its environment, which a concurrent gc could delete. */
static void add_job_environment(struct job_batch *b, struct span id)
{
	if (!span_has_prefix(buf_span(&b->environment), id)) {
		buf_clear(&b->environment);
		environments_read(&b->environment, b->store->log, id);
		b->has_added_environment = false;
	}
	if (b->has_added_environment || b->environment.len == 0)
		return;
	environments_add(b->commit, b->store->log, buf_span(&b->environment));
	b->bytes += b->environment.len;
	b->has_added_environment = true;
}

static void add_submission_event(struct job_batch *b, struct batch_job *job,
                                 const struct job_request *r)
{
	struct job_submission submission = {.id = job->id, .trace = tool_env("TRACEPARENT")};
	struct job_request request = *r;
	struct err e;

	if (r->environment.len > 0)
		add_job_environment(b, r->environment);
	add_inherited_keys(&b->keys, job->id);
	request.keys = buf_span(&b->keys);
	request.signals = buf_span(&b->signals);
	buf_clear(&b->data);
	job_request_encode(&b->data, &request);
	/* A request nests a signal more deeply than its record did, and must stay readable. */
	if (request.signals.len > 0 &&
	    job_request_decode(buf_span(&b->data), &(struct job_request){0}, &e) < 0) {
		tool_warn("'%s': dropping its signals: %s", job->id, e.msg);
		request.signals.len = b->data.len = 0;
		job_request_encode(&b->data, &request);
	}
	buf_clear(&b->signals);
	buf_clear(&b->keys);
	out_check_memory(&b->data);
	submission.request = buf_span(&b->data);
	job->is_new = true;
	job->event = commit_count(b->commit);
	b->bytes += b->data.len;
	if (journal_add_submission(b->store->log, &submission, b->commit, &e) < 0)
		tool_fail(&e);
}

int batch_add_job(struct job_batch *b, const char *id, const struct job_request *r, size_t line,
                  struct err *e)
{
	enum id_use use = ID_IS_FREE;
	struct batch_job *job;

	if (b->jobs == NULL) {
		b->jobs = tool_alloc(BATCH_JOBS_MAX, sizeof(*b->jobs));
		b->commit = new_store_commit();
	}
	job = &b->jobs[b->count];
	*job = (struct batch_job){.line = line};
	if (id == NULL && rand_uuid7(job->id, clock_wall_ns(), e) < 0)
		tool_fail(e);
	if (id != NULL) {
		snprintf(job->id, sizeof(job->id), "%s", id);
		/* Within one batch, equal ids come from equal lines. */
		use = has_job_in_batch(b, id) ? ID_IS_REPEATED
		                              : examine_job_id(b, id, r, b->replaces);
	}
	if (use != ID_IS_FREE && use != ID_IS_REPEATED)
		return fail_taken_id(id, use, e);
	if (use == ID_IS_FREE)
		add_submission_event(b, job, r);
	if (++b->count == BATCH_JOBS_MAX || b->bytes > BATCH_BYTES_MAX ||
	    commit_count(b->commit) > COMMIT_EVENTS_MAX / 2)
		batch_flush(b);
	return 0;
}

void batch_add_job_again(struct job_batch *b, const struct saga_journal *j, struct job_request r)
{
	struct err e;

	r.order = 0;
	if (!check_job_origin(j)) {
		b->status = TOOL_NOPERM;
	} else if (batch_add_job(b, j->id, &r, 0, &e) < 0) {
		tool_warn("%s", e.msg);
		b->status = STATUS_CONFLICT;
	}
}

/*
 * Handles a job whose event the store has rejected, because another process has just used its id.
 * Returns true if that process has submitted the same job.
 */
static bool check_rejected_job(struct job_batch *b, const struct batch_job *job,
                               const struct event *ev)
{
	struct job_request r;
	enum id_use use;
	struct err e;

	if (job_request_decode(ev->data, &r, &e) < 0)
		tool_fail(&e);
	r.parent.len = 0; /* The commit is over, so no job can be replaced any more. */
	use = examine_job_id(b, job->id, &r, false);
	if (use == ID_IS_REPEATED)
		return true;
	fail_taken_id(job->id, use, &e);
	if (job->line > 0)
		err_wrap(&e, "line %zu", job->line);
	tool_warn("%s", e.msg);
	b->status = STATUS_CONFLICT;
	return false;
}

static void print_accepted_job(struct job_batch *b, const struct batch_job *job)
{
	struct buf row = {0};

	b->accepted++;
	b->repeated += !job->is_new;
	if (b->wait != NULL) {
		buf_add(&b->wait->ids, job->id, strlen(job->id) + 1);
	} else if (b->json) {
		json_row_str(&row, "id", job->id);
		if (job->line > 0)
			json_row_number(&row, "line", job->line);
		json_row_bool(&row, "new", job->is_new);
		json_row_print(&row);
	} else if (!b->is_silent) {
		tool_printf("%s\n", job->id);
	}
}

void batch_flush(struct job_batch *b)
{
	struct commit_result result;
	struct event ev;
	struct err e;

	if (b->count == 0)
		return;
	if (evlog_commit(b->store->log, b->commit, COMMIT_REST, clock_wall_ns(), &result, &e) < 0)
		tool_fail(&e);
	saga_store_sync(b->store);
	for (struct batch_job *job = b->jobs; job < b->jobs + b->count; job++) {
		if (job->is_new && commit_get_event(b->commit, job->event, &ev)) {
			if (!check_rejected_job(b, job, &ev))
				continue;
			job->is_new = false;
		}
		print_accepted_job(b, job);
	}
	tool_flush();
	commit_clear(b->commit);
	b->count = b->bytes = 0;
	b->has_added_environment = false;
}

void batch_done(struct job_batch *b)
{
	commit_free(b->commit);
	buf_done(&b->environment);
	buf_done(&b->data);
	buf_done(&b->keys);
	buf_done(&b->signals);
	free(b->jobs);
}
