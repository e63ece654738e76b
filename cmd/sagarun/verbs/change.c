/* change: the verb `change`, which changes the priority or time of queued jobs. */
#include <string.h>

#include "job/batch.h"
#include "manage/bulk.h"
#include "os/wait.h"
#include "tool/out.h"
#include "tool/progress.h"
#include "verbs/verbs.h"

const struct opt change_options[] = {SCHEDULE_OPTIONS, SELECTION_OPTIONS, {0}};

struct job_change {
	struct saga_selection selection;
	struct job_schedule schedule;
	struct saga_store store;
	struct commit *commit;
	struct buf batch; /* The ids of the jobs in the commit, each followed by a NUL. */
	size_t batch_count, batch_bytes;
	struct buf rejected; /* The ids of the jobs whose commit has failed. */
	size_t count;
	int status;
};

static void flush_job_changes(struct job_change *c)
{
	out_check_memory(&c->batch);
	if (c->batch_count == 0 || commit_job_changes(&c->store, c->commit))
		c->count += c->batch_count;
	else
		buf_add(&c->rejected, c->batch.data, c->batch.len);
	out_check_memory(&c->rejected);
	progress_step(c->count);
	commit_clear(c->commit);
	c->batch.len = c->batch_count = c->batch_bytes = 0;
}

static void add_job_change(void *arg, struct saga_journal *j)
{
	struct job_request r = j->job.request;
	struct job_change *c = arg;

	if (!saga_is_queued(j->saga) && c->selection.has_ids) {
		tool_warn("'%s' is %s; only a queued job can be changed%s", j->id,
		          saga_state_name(j->saga),
		          saga_has_ended(j->saga) ? ""
		                                  : ", but 'sagarun retry' ends a step's pause");
		c->status = c->status != TOOL_OK ? c->status : TOOL_NO;
	}
	if (!saga_is_queued(j->saga))
		return;
	if (!check_job_origin(j)) {
		c->status = TOOL_NOPERM;
		return;
	}
	r.priority = c->schedule.has_priority ? c->schedule.priority : r.priority;
	r.at_ns = c->schedule.at_ns != 0 ? c->schedule.at_ns : r.at_ns;
	add_job_replacement(c->commit, j, r);
	buf_add(&c->batch, j->id, strlen(j->id) + 1);
	c->batch_bytes += j->job.text.len;
	if (++c->batch_count == BULK_JOBS_MAX || c->batch_bytes > BATCH_BYTES_MAX)
		flush_job_changes(c);
}

static void change_selected_jobs(struct job_change *c)
{
	const int listed = selection_each(&c->selection, &c->store, add_job_change, c);
	struct saga_journal j;

	flush_job_changes(c);
	/* The list grows while it is read, because a single job can be rejected again. */
	for (size_t at = 0; at < c->rejected.len; at += strlen(c->rejected.data + at) + 1) {
		read_saga(&j, c->store.log, c->rejected.data + at);
		add_job_change(c, &j);
		flush_job_changes(c);
		journal_done(&j);
	}
	if (listed != TOOL_OK && c->status != TOOL_NOPERM)
		c->status = listed;
}

int sagarun_change(struct opts *o)
{
	struct job_change c = {0};

	for (int id; (id = next_verb_option(o)) != -1;)
		if (!selection_parse_option(&c.selection, o, id))
			schedule_parse_option(&c.schedule, o, id);
	opts_need(o, !selection_has_conditions(&c.selection), -1, "ID");
	if (!c.schedule.has_priority && c.schedule.at_ns == 0)
		tool_usage("missing --priority, --in or --at");
	selection_add_operands(&c.selection, o, WAIT_FOREVER);
	saga_store_open(&c.store, false);
	saga_store_sync(&c.store);
	schedule_use_store_clock(&c.schedule, c.store.log);
	c.commit = new_store_commit();
	progress_begin("change", "jobs", 0);
	change_selected_jobs(&c);
	progress_clear();
	commit_free(c.commit);
	buf_done(&c.batch);
	buf_done(&c.rejected);
	selection_done(&c.selection);
	saga_store_done(&c.store);
	return report_bulk_result(c.count, "changed", c.status);
}
