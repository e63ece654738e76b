/* queue: applies the log to a worker's table of jobs, and saves checkpoints of that table. */
#include <stdlib.h>
#include <string.h>

#include "os/rand.h"
#include "sagarun/job/checkpoint.h"
#include "worker/worker.h"

/*
 * A checkpoint is written after this many events plus one for each unfinished job.  The work of a
 * starting worker, and the cost of checkpoints per event, are then both bounded.
 */
#define CHECKPOINT_EVENTS 1000u

static uint8_t find_job_group(const struct worker *w, const char *name)
{
	for (size_t i = 0; i < w->group_count; i++)
		if (strcmp(w->groups[i].name, name) == 0)
			return (uint8_t)i;
	return 0;
}

void worker_update_group(struct worker *w, const struct worker_group *g)
{
	queue_pause_group(&w->queue, (uint8_t)(g - w->groups), g->is_paused || g->retry_ns != 0);
}

static void load_pauses(struct worker *w)
{
	w->feed.has_seen_pause = false;
	for (struct worker_group *g = w->groups; g < w->groups + w->group_count; g++) {
		g->is_paused = is_job_name_paused(w->store.log, g->name);
		worker_update_group(w, g);
	}
}

/* Adds the job whose SagaSubmitted is *f.  Does nothing if *f is another event. */
static void add_submitted_job(struct worker *w, const struct frame *f)
{
	const struct span id = saga_id_of_stream(f->stream);
	struct queue_job *job;
	struct job_request r;
	struct err e;

	if (id.len == 0 || !span_is(f->type, span_str(saga_record_type(SAGA_SUBMITTED))))
		return;
	if (job_request_decode(f->data, &r, &e) < 0) {
		tool_warn("skipping job '%.*s': %s", (int)id.len, id.p, e.msg);
		return;
	}
	job = queue_add(&w->queue, id, f->seq, r.priority, &e);
	if (job == NULL)
		tool_fail(&e);
	queue_set_parent(&w->queue, job, r.parent);
	job->group = find_job_group(w, r.name);
	if (r.order != 0 && r.order < job->order)
		job->order = r.order;
	job->fit = (uint8_t)worker_find_job_fit(w, &r, f->seq);
	if (job->fit == JOB_FITS)
		queue_schedule(&w->queue, job, (struct queue_time){r.at_ns, QUEUE_DELAYED});
	else
		w->has_left[job->fit] = true;
}

/* Adds a job that had committed and is now being undone, unless the saga is not a job. */
static void add_reopened_job(struct worker *w, const struct job_event *ev)
{
	struct evlog *log = w->store.log;
	const uint64_t seq = ev->frame.seq;
	const struct store_name stream = join_store_name(SAGA_STREAM_PREFIX, ev->id);
	struct err ignored;
	struct queue_job *job;
	struct frame f;
	uint32_t first;

	if (evlog_first_version(log, span_str(stream.text), seq, &first, &ignored) > 0 &&
	    evlog_get_version(log, span_str(stream.text), first, seq, &f, &ignored) > 0)
		add_submitted_job(w, &f);
	job = queue_find(&w->queue, span_str(ev->id));
	if (job != NULL)
		job->may_have_begun = true;
}

static bool is_own_failure(const struct worker *w, const struct frame *end)
{
	return end->seq > w->start_seq && saga_find_member(end->data, "failed").type != JSON_NONE &&
	       span_is(saga_find_text(end->data, "worker"), span_str(w->name));
}

/* `held` is the time at which to look at a job on which another runner has been working. */
static void apply_job_event(struct worker *w, const struct job_event *ev, struct queue_time held)
{
	struct queue_job *job = queue_find(&w->queue, span_str(ev->id));

	if (job != NULL)
		job->may_have_begun = true;
	if (ev->is_removal || ev->kind == SAGA_FINISHED) {
		w->has_seen_end |= !ev->is_removal;
		w->has_failed_job |= w->drains && is_own_failure(w, &ev->frame);
		if (job != NULL)
			queue_remove(&w->queue, job);
	} else if (ev->kind == SAGA_SUBMITTED) {
		add_submitted_job(w, &ev->frame);
	} else if (job == NULL) {
		if (ev->kind == SAGA_UNDOING)
			add_reopened_job(w, ev);
	} else if (ev->kind == SAGA_UNDOING || ev->kind == SAGA_RULED ||
	           ev->kind == SAGA_SIGNALLED) {
		queue_note_record(&w->queue, job, ev->frame.seq, (struct queue_time){0});
	} else {
		queue_note_record(&w->queue, job, ev->frame.seq, held);
	}
}

static void apply_new_events(struct worker *w, struct queue_time held)
{
	const uint64_t last = evlog_durable(w->store.log);
	struct job_event ev;

	while (job_feed_next(&w->feed, last, &ev))
		apply_job_event(w, &ev, held);
	worker_report_left_jobs(w);
}

/* ---- Checkpoints. */

/* Reads the newest checkpoint.  Returns false if the store has no valid checkpoint. */
static bool read_checkpoint(struct worker *w, struct job_checkpoint *ret)
{
	struct evlog *log = w->store.log;
	struct frame f;

	if (!read_newest_event(log, JOB_CHECKPOINT_STREAM, &f) ||
	    !job_checkpoint_decode(f.data, f.seq, ret))
		return false;
	if (memcmp(ret->store, evlog_uuid(log), ID_LEN) == 0) {
		w->checkpoint_seq = f.seq;
		return true;
	}
	free(ret->seqs);
	return false;
}

/* Adds the jobs of the newest checkpoint.  Returns the sequence up to which it covers the log. */
static uint64_t load_checkpoint(struct worker *w)
{
	struct job_checkpoint c;

	if (!read_checkpoint(w, &c))
		return 0;
	for (size_t i = 0; i < c.count; i++) {
		struct frame f;
		struct err e;
		const int found = evlog_get(w->store.log, c.seqs[i], &f, &e);

		w->is_incomplete |= found < 0;
		if (found < 0)
			tool_warn("skipping the job at sequence %ju: %s", (uintmax_t)c.seqs[i],
			          e.msg);
		if (found > 0)
			add_submitted_job(w, &f);
	}
	free(c.seqs);
	return c.through;
}

static bool is_checkpoint_due(const struct worker *w)
{
	return !w->is_incomplete && !w->feed.has_damage &&
	       w->feed.position > w->checkpoint_seq + CHECKPOINT_EVENTS + w->queue.count;
}

/* Errors are ignored, because a missing checkpoint only slows down the next start. */
static void save_checkpoint_if_due(struct worker *w)
{
	struct job_checkpoint c;
	struct buf data = {0};
	struct err ignored;

	/* Another worker may have written one in the meantime. */
	if (is_checkpoint_due(w) && read_checkpoint(w, &c))
		free(c.seqs);
	if (!is_checkpoint_due(w))
		return;
	c = (struct job_checkpoint){.through = w->feed.position,
	                            .seqs = tool_alloc(w->queue.count + 1, sizeof(*c.seqs)),
	                            .count = w->queue.count};
	memcpy(c.store, evlog_uuid(w->store.log), ID_LEN);
	queue_list_seqs(&w->queue, c.seqs);
	job_checkpoint_encode(&data, &c);
	if (!data.failed)
		(void)saga_store_replace_stream(&w->store, JOB_CHECKPOINT_STREAM,
		                                JOB_CHECKPOINT_TYPE, buf_span(&data), &ignored);
	(void)evlog_maintain_index(w->store.log, &ignored);
	w->checkpoint_seq = w->feed.position;
	free(c.seqs);
	buf_done(&data);
}

/* ---- The table. */

void worker_open_queue(struct worker *w)
{
	struct err e;

	if (rand_bytes(w->queue.key, sizeof(w->queue.key), &e) < 0)
		tool_fail(&e);
	if (journal_sync_store(w->store.log, &e) < 0)
		fail_unless_stopping(w->store.log, &e);
	job_feed_open(&w->feed, w->store.log, load_checkpoint(w));
	/* The workers that wrote these records may be gone, so all their jobs are looked at. */
	apply_new_events(w, (struct queue_time){0});
	load_pauses(w);
}

void worker_update_queue(struct worker *w, int64_t gap_ms)
{
	struct evlog *log = w->store.log;
	struct err e;

	if ((gap_ms < 0 ? evlog_refresh(log, &e) : evlog_poll(log, gap_ms, &e)) < 0) {
		fail_unless_stopping(log, &e);
		return;
	}
	apply_new_events(w, (struct queue_time){evlog_clock_ns(log) + w->recheck_ns, QUEUE_HELD});
	if (w->feed.has_lost_events) {
		worker_close_queue(w);
		w->checkpoint_seq = 0;
		worker_open_queue(w);
	}
	if (w->feed.has_seen_pause)
		load_pauses(w);
	save_checkpoint_if_due(w);
}

void worker_close_queue(struct worker *w)
{
	job_feed_close(&w->feed);
	queue_done(&w->queue);
}
