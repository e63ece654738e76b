#include "manage/stalled.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/stall.h"
#include "manage/later_runs.h"
#include "sagarun/definition/step_kind.h"
#include "sagarun/run/attempt.h"
#include "store/catalog.h"
#include "tool/out.h"

/* ---- The workers for each name of jobs. */

struct served_queue {
	char name[SAGA_NAME_MAX + 1]; /* Empty for the jobs that bring their own command. */
	struct worker_list workers;
	struct buf stopped; /* The description of the worker that has stopped last. */
	int64_t stopped_ns;
	bool is_paused;
	struct served_queue *next;
};

/* Returns the workers for a job that is ready. */
static struct served_queue *find_served_queue(struct stall_view *v, const struct saga_journal *j)
{
	const char *name = j->job.request.command.len > 0 ? "" : j->job.request.name;
	struct evlog *log = v->store->log;
	struct served_queue *q = v->queues;
	struct frame f;

	while (q != NULL && strcmp(q->name, name) != 0)
		q = q->next;
	if (q != NULL)
		return q;
	q = tool_alloc(1, sizeof(*q));
	snprintf(q->name, sizeof(q->name), "%s", name);
	list_job_workers(&q->workers, v->store, &j->job.request);
	if (read_newest_event(log, join_store_name("$", q->workers.name.text).text, &f)) {
		buf_add(&q->stopped, f.data.p, f.data.len);
		q->stopped_ns = (int64_t)f.time_ns;
	}
	q->is_paused = is_job_name_paused(log, j->job.request.name);
	q->next = v->queues;
	return v->queues = q;
}

int64_t stall_find_unserved_time(struct stall_view *v, const struct saga_journal *j)
{
	const int64_t ready_ns = journal_is_job(j) ? find_ready_time(j) : 0;
	const struct served_queue *q = ready_ns != 0 ? find_served_queue(v, j) : NULL;

	if (q == NULL || q->workers.is_unknown)
		return 0;
	for (struct span rest = buf_span(&q->workers.lines), line; span_next_line(&rest, &line);)
		if (would_worker_take_job(line, j))
			return 0;
	/* The restart of a worker with a long queue must not look like an hour without a worker. */
	return q->stopped.len > 0 && would_worker_take_job(buf_span(&q->stopped), j)
	           ? stall_waiting_since(ready_ns, q->stopped_ns)
	           : ready_ns;
}

void stall_view_done(struct stall_view *v)
{
	for (struct served_queue *q; (q = v->queues) != NULL; free(q)) {
		v->queues = q->next;
		buf_done(&q->workers.lines);
		buf_done(&q->stopped);
	}
	buf_done(&v->moving);
}

/* ---- The progress of workers. */

/* A running step counts as progress until its timeout, which declares how long it may take. */
static int64_t find_progress_time(const struct saga_journal *j, int64_t now_ns)
{
	const struct saga_step *refused = saga_find_deferred_step(j->saga);

	for (size_t i = 0; i < j->def->count; i++) {
		const struct saga_step *st = &j->saga->steps[i];

		if (st->state == SAGA_STEP_ACTIVE &&
		    now_ns - st->started_ns <
		        saga_phase_command(&j->def->steps[i], st->phase)->timeout_ns)
			return now_ns;
	}
	return refused != NULL ? refused->refused_ns : j->saga->last_ns;
}

static void note_worker_progress(struct stall_view *v, const char *worker, int64_t time_ns)
{
	if (worker[0] == '\0' || buf_has_name(&v->moving, worker) ||
	    stall_is_overdue(time_ns, STALL_DEFAULT_NS, evlog_clock_ns(v->store->log)))
		return;
	buf_add(&v->moving, worker, strlen(worker) + 1);
	out_check_memory(&v->moving);
}

/* Progress is derived from the journals, so that workers need not write anything for it. */
static void load_worker_progress(struct stall_view *v)
{
	struct saga_catalog c;

	catalog_open(&c, v->store, CATALOG_SUMMARY);
	for (size_t i = 0; i < c.count; i++) {
		const struct catalog_entry *worker = catalog_get(&c, i, CATALOG_WORKER);
		const struct saga_journal *j = catalog_read(&c, i);

		if (worker != NULL)
			note_worker_progress(v, worker->name.p, worker->facts.number);
		if (j != NULL)
			note_worker_progress(v, j->job.worker,
			                     find_progress_time(j, evlog_clock_ns(j->store)));
	}
	catalog_close(&c);
	v->knows_progress = true;
}

/* Returns true if a worker that would take the job makes progress, with jobs of any name. */
static bool is_backlog_moving(struct stall_view *v, const struct saga_journal *j)
{
	const struct served_queue *q = find_served_queue(v, j);
	const struct worker_list *workers = &q->workers;
	struct span rest = buf_span(&workers->lines);

	if (q->is_paused)
		return false;
	if (!v->knows_progress)
		load_worker_progress(v);
	for (struct span line; span_next_line(&rest, &line);) {
		const struct span name = saga_find_text(line, "worker");

		for (const char *worker = NULL; span_next_name(buf_span(&v->moving), &worker);)
			if (span_is(name, span_str(worker)) && would_worker_take_job(line, j))
				return true;
	}
	return workers->is_unknown;
}

/* ---- Sagas. */

/* Returns true if the saga has a runner, or a step that has outlived its runner. */
static bool has_saga_process(struct saga_store *store, const struct saga_journal *j)
{
	const struct store_name name = j->def->wrapping == SAGA_WRAPPED_WITHOUT_ID
	                                   ? join_store_name(TURN_LOCK_PREFIX, j->def->name)
	                                   : join_store_name(SAGA_STREAM_PREFIX, j->id);
	struct buf holders = {0};
	struct err ignored;
	bool has;

	has = saga_store_list_holders(store, name.text, &holders, &ignored) != 0;
	buf_done(&holders);
	return has || (store->dir >= 0 && attempt_is_any_running(store->dir, j->saga));
}

int64_t saga_stalled_since(struct stall_view *v, const struct saga_journal *j)
{
	struct saga_store *store = v->store;
	const struct saga_step *st = saga_find_deferred_step(j->saga);
	const int64_t now_ns = evlog_clock_ns(store->log);
	/* Polling a lock is not progress.  An open breaker is reported as a problem of its own. */
	const int64_t due_ns = st == NULL ? find_ready_time(j)
	                       : st->refusal.guard == SAGA_GUARD_BREAKER || st->refusal.wait_ms > 0
	                           ? 0
	                           : st->refused_ns;
	struct saga_todo todo;
	bool is_stalled;

	/* A run that has crashed between two steps blocks all later runs of its name. */
	if (j->def->wrapping == SAGA_WRAPPED_WITHOUT_ID &&
	    saga_status_now(j->saga) == SAGA_STATUS_OPEN &&
	    stall_is_overdue(j->saga->last_ns, STALL_NO_RUNNER_NS, now_ns) &&
	    !has_saga_process(store, j))
		return j->saga->last_ns;
	if (!stall_is_overdue(due_ns, STALL_NO_RUNNER_NS, now_ns))
		return 0;
	saga_next(j->saga, now_ns, &todo);
	if (saga_awaits_script(j->saga, &todo) || is_rollback_superseded(j))
		return 0;
	/* Progress in the worker's other slots must not hide a job that hangs. */
	if (journal_is_job(j) && todo.active > 0) {
		is_stalled =
		    stall_is_overdue(find_progress_time(j, now_ns), STALL_DEFAULT_NS, now_ns);
		return is_stalled && stall_find_unserved_time(v, j) == 0 ? due_ns : 0;
	}
	is_stalled = todo.active == 0 && stall_is_overdue(due_ns, STALL_DEFAULT_NS, now_ns);
	if (journal_is_job(j))
		is_stalled =
		    is_stalled && stall_find_unserved_time(v, j) == 0 && !is_backlog_moving(v, j);
	else /* An inner saga continues with its outer saga, which is reported instead. */
		is_stalled = !has_outer_saga(store->log, j->id) &&
		             (is_stalled || !has_saga_process(store, j));
	return is_stalled ? due_ns : 0;
}

bool saga_has_hung_step(const struct saga_journal *j)
{
	for (size_t i = 0; !journal_is_job(j) && i < j->def->count; i++) {
		const struct saga_step *st = &j->saga->steps[i];
		const struct saga_command *c = saga_phase_command(&j->def->steps[i], st->phase);

		/* An inner saga may be waiting for a signal, and is examined on its own. */
		if (st->state == SAGA_STEP_ACTIVE && c->kind != &step_saga && c->timeout_ns == 0 &&
		    stall_is_overdue(st->started_ns, STALL_DEFAULT_NS, evlog_clock_ns(j->store)))
			return true;
	}
	return false;
}
