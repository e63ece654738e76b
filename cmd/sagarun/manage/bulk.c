#include "manage/bulk.h"

#include <string.h>

#include "base/json/json_out.h"
#include "job/batch.h"
#include "store/catalog.h"
#include "store/failures.h"
#include "tool/out.h"

struct bulk_state {
	const struct bulk_command *command;
	struct buf queued; /* An array of struct queued_job. */
	struct buf others; /* The ids of the sagas that are handled one at a time. */
	struct buf why;    /* The reason as a JSON string. */
	size_t count;      /* Number of jobs that were acted on. */
	int status;
};

int report_bulk_result(size_t count, const char *action, int status)
{
	if (count > 0)
		explain_no("%s %zu job%s", action, count, count == 1 ? "" : "s");
	if (count > 0 || status != TOOL_OK)
		return status;
	tool_warn("no job was %s; 'sagarun list' with the same options shows the selected jobs, "
	          "but a saga that is not a job is selected only by its id",
	          action);
	return TOOL_NO;
}

static void add_other_saga(struct bulk_state *b, const char *id)
{
	buf_add(&b->others, id, strlen(id) + 1);
	out_check_memory(&b->others);
}

/* Returns false if the saga is gone or damaged.  Only the records of a job need no signature. */
static bool read_saga_to_change(struct bulk_state *b, struct saga_journal *j, const char *id)
{
	const struct bulk_command *c = b->command;

	if (!list_read_saga(j, c->store->log, id, &b->status))
		return false;
	if (!journal_is_job(j) && !saga_has_ended(j->saga)) {
		journal_done(j);
		trust_read_journal(c->store, j, id, c->trusts);
	}
	return true;
}

static void report_refused_job(struct bulk_state *b, const char *id, const char *why)
{
	tool_warn("'%s': %s", id, why);
	if (b->status == TOOL_OK)
		b->status = TOOL_NO;
}

static int finish_bulk_command(struct bulk_state *b, const char *action, int listed)
{
	buf_done(&b->queued);
	buf_done(&b->others);
	buf_done(&b->why);
	return report_bulk_result(b->count, action, listed != TOOL_OK ? listed : b->status);
}

/* ---- abort */

static struct queued_job describe_queued_job(const struct saga_journal *j)
{
	struct queued_job job = {.next_version = j->next};

	memcpy(job.id, j->id, sizeof(job.id));
	return job;
}

static void note_job_to_abort(void *arg, struct saga_journal *j)
{
	const struct queued_job job = describe_queued_job(j);
	struct bulk_state *b = arg;

	if (saga_is_queued(j->saga))
		buf_add(&b->queued, &job, sizeof(job));
	else if (j->saga->state == SAGA_FORWARD || b->command->selection->has_ids)
		add_other_saga(b, j->id);
}

/* Returns false, without cancelling any of the jobs, if one of them has a new record. */
static bool cancel_queued_jobs(struct bulk_state *b, const struct queued_job *jobs, size_t count)
{
	const struct saga_record undoing = {.message = buf_span(&b->why),
	                                    .by = get_operator_name()};
	struct evlog *log = b->command->store->log;
	struct commit *c = new_store_commit();
	bool is_done;
	struct err e;

	for (size_t i = 0; i < count; i++)
		if (journal_add_cancellation(log, &jobs[i], &undoing, c, &e) < 0)
			tool_fail(&e);
	is_done = commit_job_changes(b->command->store, c);
	commit_free(c);
	b->count += is_done ? count : 0;
	return is_done;
}

/* Workers take the oldest jobs, so beginning with the newest avoids most conflicts. */
static void cancel_all_queued_jobs(struct bulk_state *b)
{
	const struct queued_job *jobs = (const void *)b->queued.data;

	out_check_memory(&b->queued);
	for (size_t left = b->queued.len / sizeof(*jobs), count; left > 0; left -= count) {
		count = left < BULK_JOBS_MAX ? left : BULK_JOBS_MAX;
		if (!cancel_queued_jobs(b, jobs + left - count, count))
			for (size_t i = left - count; i < left; i++)
				add_other_saga(b, jobs[i].id);
	}
}

/* Returns false if the saga has to be read again, because a worker was faster. */
static bool abort_one_saga(struct bulk_state *b, struct saga_journal *j)
{
	const struct saga_selection *s = b->command->selection;
	const struct queued_job job = describe_queued_job(j);
	struct err why;

	/* With --state queued, a job that has begun in the meantime must not be interrupted. */
	if (!selection_matches(s, j) || (!s->has_ids && j->saga->state != SAGA_FORWARD))
		return true;
	if (saga_is_queued(j->saga))
		return cancel_queued_jobs(b, &job, 1);
	if (j->saga->state == SAGA_ROLLED_BACK) /* Only its last record has been read. */
		reread_saga_journal(j);
	if (j->def == NULL || j->job.is_cancelled ||
	    try_to_abort_saga(j, b->command->why, false, &why) == 0)
		b->count++;
	else
		report_refused_job(b, j->id, why.msg);
	return true;
}

int abort_selected_jobs(const struct bulk_command *c)
{
	struct bulk_state b = {.command = c};
	const int listed = selection_each(c->selection, c->store, note_job_to_abort, &b);
	struct saga_journal j;

	json_out_string(&b.why, c->why, strlen(c->why));
	cancel_all_queued_jobs(&b);
	for (const char *id = NULL; span_next_name(buf_span(&b.others), &id);)
		for (bool is_done = false; !is_done && read_saga_to_change(&b, &j, id);) {
			is_done = abort_one_saga(&b, &j);
			journal_done(&j);
		}
	return finish_bulk_command(&b, "cancelled", listed);
}

/* ---- retry */

static bool can_retry_step(const struct saga *s, uint16_t step)
{
	struct err ignored;

	return (s->steps[step].state == SAGA_STEP_STUCK ||
	        s->steps[step].state == SAGA_STEP_SCHEDULED) &&
	       saga_check_verdict(s, step, SAGA_VERDICT_RETRY, &ignored) == 0;
}

static void note_job_to_retry(void *arg, struct saga_journal *j)
{
	struct bulk_state *b = arg;
	bool is_wanted = b->command->selection->has_ids || j->saga->state == SAGA_ROLLED_BACK;

	for (uint16_t i = 0; !is_wanted && i < j->def->count; i++)
		is_wanted = can_retry_step(j->saga, i);
	if (is_wanted)
		add_other_saga(b, j->id);
}

static bool retry_saga_steps(struct saga_journal *j, const char *why)
{
	struct saga_record r = {.kind = SAGA_RULED, .verdict = SAGA_VERDICT_RETRY};
	struct err ignored;
	bool has_retried = false;

	for (; !saga_has_ended(j->saga) && r.step < j->def->count; r.step++)
		if (can_retry_step(j->saga, r.step))
			has_retried |= try_operator_record(j, r, why, &ignored) == 0;
	return has_retried;
}

int retry_selected_jobs(const struct bulk_command *c)
{
	struct bulk_state b = {.command = c};
	const int listed = selection_each(c->selection, c->store, note_job_to_retry, &b);
	struct job_batch batch = {.store = c->store, .replaces = true, .is_silent = true};
	struct saga_journal j;

	json_out_string(&b.why, c->why, strlen(c->why));
	for (const char *id = NULL; span_next_name(buf_span(&b.others), &id);) {
		if (!read_saga_to_change(&b, &j, id))
			continue;
		/* An id also selects a job that was cancelled, or whose failure was cleared. */
		if (c->selection->has_ids ? journal_is_job(&j) && j.saga->state == SAGA_ROLLED_BACK
		                          : has_job_failed(&j)) {
			struct job_request r = j.job.request;

			r.at_ns = r.at_ns > evlog_clock_ns(j.store) ? r.at_ns : 0;
			r.by = get_operator_name();
			r.why = buf_span(&b.why);
			batch_add_job_again(&batch, &j, r);
		} else if (retry_saga_steps(&j, c->why)) {
			b.count++;
		} else if (c->selection->has_ids) {
			report_refused_job(&b, id, "it has not failed, and no step is stuck");
		}
		journal_done(&j);
	}
	batch_flush(&batch);
	b.count += batch.accepted - batch.repeated;
	batch_done(&batch);
	return finish_bulk_command(&b, "retried", listed != TOOL_OK ? listed : batch.status);
}

static bool has_failed_job(struct saga_store *store, const char *name)
{
	bool has = failures_have_history(store->log, name);
	struct saga_catalog c;

	catalog_open(&c, store, CATALOG_COMPLETE);
	for (size_t i = 0; !has && i < c.count; i++) {
		const struct saga_journal *j = catalog_read(&c, i);

		has = j != NULL && journal_is_job(j) && j->saga->state == SAGA_ROLLED_BACK &&
		      strcmp(j->job.request.name, name) == 0;
	}
	catalog_close(&c);
	return has;
}

void clear_failed_jobs(struct saga_store *store, const char *name, const char *why)
{
	if (!saga_name_is_valid(name, strlen(name)) || !has_failed_job(store, name))
		tool_dief(TOOL_NOINPUT,
		          "no job with the name '%s' has failed; see 'sagarun list --state undone'",
		          name);
	saga_store_put_decision(store, join_store_name(FAILURES_PREFIX, name).text,
	                        FAILURES_CLEARED, why);
}
