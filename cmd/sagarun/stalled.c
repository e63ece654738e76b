#include "stalled.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "base/json/json.h"
#include "base/stall.h"
#include "sagarun/run/attempt.h"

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

static void note_worker_progress(struct progress_list *l, const struct saga_journal *j)
{
	const int64_t now_ns = evlog_clock_ns(j->store);
	const int64_t time_ns = find_progress_time(j, now_ns);

	if (j->job.worker[0] == '\0' || stall_is_overdue(time_ns, STALL_DEFAULT_NS, now_ns))
		return;
	for (size_t i = l->count; i > 0; i--)
		if (strcmp(l->items[i - 1], j->job.worker) == 0)
			return;
	if (l->count == l->capacity) {
		l->capacity = l->capacity * 2 + 8;
		l->items = tool_grow_array(l->items, l->count, l->capacity, sizeof(*l->items));
	}
	memcpy(l->items[l->count++], j->job.worker, sizeof(j->job.worker));
}

/* Progress is derived from the journals, so that workers need not write anything for it. */
static void load_worker_progress(struct progress_list *l, struct evlog *log)
{
	struct buf ids = {0};
	int ignored;

	list_saga_ids(log, &ids);
	for (const char *id = NULL; span_next_name(buf_span(&ids), &id);) {
		struct saga_journal j;

		if (!list_read_saga(&j, log, id, &ignored))
			continue;
		note_worker_progress(l, &j);
		journal_done(&j);
	}
	buf_done(&ids);
	l->is_loaded = true;
}

/* Returns true if a worker that would take the job makes progress, with jobs of any name. */
static bool is_backlog_moving(struct progress_list *l, const struct worker_list *workers,
                              const struct saga_journal *j)
{
	struct span rest = buf_span(&workers->lines);
	struct err ignored;
	struct json_doc d;

	if (!l->is_loaded)
		load_worker_progress(l, j->store);
	for (struct span line; span_next_line(&rest, &line);) {
		const struct json_value *name = NULL;

		if (would_worker_take_job(line, j) &&
		    json_scan(line.p, line.len, &d, &ignored) == 0)
			name = json_find(&d, "worker");
		for (size_t i = l->count; name != NULL && i > 0; i--)
			if (json_string_is(name, l->items[i - 1]))
				return true;
	}
	return workers->is_unknown;
}

/* ---- Sagas. */

/* Returns true if the saga has a runner, or a step that has outlived its runner. */
static bool has_saga_process(struct saga_store *store, const struct saga_journal *j)
{
	char name[sizeof(SAGA_STREAM_PREFIX) + SAGA_ID_MAX];
	struct buf holders = {0};
	struct err ignored;
	bool has;
	int fd;

	snprintf(name, sizeof(name), SAGA_STREAM_PREFIX "%s", j->id);
	has = saga_store_list_holders(store, name, &holders, &ignored) != 0;
	buf_done(&holders);
	if (has || store->dir < 0)
		return has;
	fd = file_open(&io_os, store->dir, ATTEMPT_LOCK_NAME, O_RDONLY | O_NOFOLLOW | O_NONBLOCK, 0,
	               &ignored);
	for (size_t i = 0; fd >= 0 && i < j->def->count; i++)
		has |= j->saga->steps[i].state == SAGA_STEP_ACTIVE &&
		       file_is_locked(fd, (off_t)j->saga->steps[i].seq);
	file_close(&io_os, fd);
	return has;
}

int64_t saga_stalled_since(struct progress_list *progress, struct worker_list *workers,
                           struct saga_store *store, const struct saga_journal *j)
{
	const struct saga_step *st = saga_find_deferred_step(j->saga);
	const int64_t now_ns = evlog_clock_ns(store->log);
	/* Polling a lock is not progress.  An open breaker is reported as a problem of its own. */
	const int64_t due_ns = st == NULL ? find_ready_time(j)
	                       : st->refusal.guard == SAGA_GUARD_BREAKER || st->refusal.wait_ms > 0
	                           ? 0
	                           : st->refused_ns;
	struct saga_todo todo;
	bool is_stalled;

	if (!stall_is_overdue(due_ns, STALL_NO_RUNNER_NS, now_ns))
		return 0;
	saga_next(j->saga, now_ns, &todo);
	/* Only a script can continue such a saga, and it may do other work between its steps. */
	if (todo.action == SAGA_OPEN || saga_find_input_step(j->saga, &todo) != SAGA_NO_STEP)
		return 0;
	is_stalled = todo.active == 0 && stall_is_overdue(due_ns, STALL_DEFAULT_NS, now_ns);
	if (journal_is_job(j))
		is_stalled = is_stalled && job_unserved_since(workers, store, j) == 0 &&
		             !is_backlog_moving(progress, workers, j);
	else /* An inner saga continues with its outer saga, which is reported instead. */
		is_stalled =
		    !has_outer_saga(store, j->id) && (is_stalled || !has_saga_process(store, j));
	return is_stalled ? due_ns : 0;
}
