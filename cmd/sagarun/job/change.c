/*
 * change: changes the priority or time of queued jobs, and keeps signals for them.
 *
 * Workers of 0.2.0 accept no further record in the journal of a queued job.  A change therefore
 * replaces the journal by one with the new request, in one commit that fails if a worker has begun
 * the job.  The request keeps the job's place in the queue.
 */
#include <errno.h>
#include <string.h>

#include "base/json/json_out.h"
#include "job/steer.h"
#include "os/wait.h"
#include "stalled.h"
#include "tool/out.h"

/* Returns false, after reading the journal again, if another writer was faster. */
static bool replace_queued_job(struct saga_store *store, struct saga_journal *j,
                               struct job_request r)
{
	const int64_t now_ns = evlog_clock_ns(store->log), due_ns = find_due_time(j);
	struct err e;
	int n;

	/* A job that stays due keeps its waiting time, so that an alert about it stays too. */
	if (r.at_ns <= now_ns)
		r.at_ns = due_ns < now_ns ? due_ns : now_ns;
	r.order = journal_job_order(j);
	r.keys = j->keys;
	n = journal_replace_request(j, &r, &e);
	if (n < 0)
		tool_die(e.code == EINVAL ? TOOL_DATA : tool_status_of(&e), &e);
	saga_store_sync(store);
	journal_rewind(j);
	if (journal_read(j, &e) < 0)
		tool_fail(&e);
	if (n == 0 && j->def == NULL)
		tool_dief(TOOL_NOINPUT, "there is no saga '%s'", j->id);
	return n > 0;
}

/* ---- Signals. */

static void put_signals_with(struct buf *to, struct span earlier, const struct saga_record *signal)
{
	struct buf by = {0};

	put_operator_name(&by);
	buf_clear(to);
	buf_add(to, earlier.p, earlier.len > 2 ? earlier.len - 1 : 0);
	buf_add_str(to, to->len > 0 ? ",{" : "[{");
	json_add_optional(to, "name", signal->name);
	json_add_optional(to, "output", signal->output);
	json_add_optional(to, "by", buf_span(&by));
	buf_add_str(to, "}]");
	out_check_memory(to);
	buf_done(&by);
}

bool keep_signal_for_job(struct saga_store *store, struct saga_journal *j,
                         const struct saga_record *signal)
{
	struct job_signal earlier[JOB_SIGNALS_MAX];
	char worker[JOB_WORKER_MAX + 1];
	struct buf signals = {0};
	bool is_kept = false;

	while (!is_kept && saga_is_queued(j->saga)) {
		struct job_request r = j->job.request;

		if (r.command.len > 0)
			tool_dief(TOOL_NOINPUT, "no step waits for %.*s", (int)signal->name.len,
			          signal->name.p);
		if (find_old_worker(store, r.name, worker))
			tool_dief(TOOL_TEMPFAIL,
			          "the job is still queued, and the worker %s is too old to keep a "
			          "signal for it; upgrade that worker, or send the signal after a "
			          "worker has begun the job",
			          worker);
		if (job_list_signals(&r, earlier) == JOB_SIGNALS_MAX)
			tool_dief(TOOL_TEMPFAIL,
			          "the job is still queued, and already has %u signals; send the "
			          "signal after a worker has begun it",
			          JOB_SIGNALS_MAX);
		put_signals_with(&signals, r.signals, signal);
		r.signals = buf_span(&signals);
		is_kept = replace_queued_job(store, j, r);
	}
	buf_done(&signals);
	return is_kept;
}

/* ---- The verb. */

const struct opt change_options[] = {SCHEDULE_OPTIONS, SELECTION_OPTIONS, {0}};

struct job_change {
	struct saga_selection selection;
	struct job_schedule schedule;
	struct saga_store store;
	struct buf ids;
	size_t count;
	int status;
};

static void note_job_to_change(void *arg, struct saga_journal *j)
{
	struct job_change *c = arg;

	if (saga_is_queued(j->saga) || c->selection.has_ids)
		buf_add(&c->ids, j->id, strlen(j->id) + 1);
}

static void change_one_job(struct job_change *c, const char *id)
{
	struct saga_journal j;
	bool is_changed = false;

	read_saga(&j, c->store.log, id);
	while (!is_changed && saga_is_queued(j.saga)) {
		struct job_request r = j.job.request;

		if (!check_job_origin(&j)) {
			c->status = TOOL_NOPERM;
			break;
		}
		r.priority = c->schedule.has_priority ? c->schedule.priority : r.priority;
		r.at_ns = c->schedule.at_ns != 0 ? c->schedule.at_ns : r.at_ns;
		is_changed = replace_queued_job(&c->store, &j, r);
	}
	c->count += is_changed;
	if (!is_changed && !saga_is_queued(j.saga) && c->selection.has_ids) {
		tool_warn(
		    "'%s' is %s; only a queued job can be changed%s", id, saga_state_name(j.saga),
		    saga_has_ended(j.saga) ? "" : ", but 'sagarun retry' ends a step's pause");
		c->status = c->status != TOOL_OK ? c->status : TOOL_NO;
	}
	journal_done(&j);
}

int sagarun_change(struct opts *o)
{
	struct job_change c = {0};
	const char *store_url = NULL;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == 's')
			store_url = o->arg;
		else if (!selection_parse_option(&c.selection, o, id))
			schedule_parse_option(&c.schedule, o, id);
	opts_need(o, !selection_has_conditions(&c.selection), -1, "ID");
	if (!c.schedule.has_priority && c.schedule.at_ns == 0)
		tool_usage("missing --priority, --in or --at");
	selection_add_operands(&c.selection, o, WAIT_FOREVER);
	saga_store_open(&c.store, store_url, false);
	saga_store_sync(&c.store);
	schedule_use_store_clock(&c.schedule, c.store.log);
	c.status = selection_each(&c.selection, &c.store, note_job_to_change, &c);
	out_check_memory(&c.ids);
	for (const char *id = NULL; span_next_name(buf_span(&c.ids), &id);)
		change_one_job(&c, id);
	buf_done(&c.ids);
	selection_done(&c.selection);
	saga_store_done(&c.store);
	return report_bulk_result(c.count, "changed", c.status);
}
