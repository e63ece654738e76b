/*
 * pipeline: moves batches from the log through the jq program to the target.
 *
 * Three batches are in progress at a time: the first is being applied to the target, the second is
 * in jq, and the third is being read from the log.  With a database as the target, each stage runs
 * in its own process, so jq, the slowest stage, never has to wait.
 */
#include <errno.h>

#include "consume/park.h"
#include "evlog.h"
#include "evlog/read/removed.h"
#include "evlog/store/remote.h"
#include "os/clock.h"
#include "project_impl.h"
#include "tool/out.h"
#include "util.h"

#define FLUSH_EVERY_LINES 32 /* Flush the target after reading this many lines from jq. */

/* A batch and its intermediate results as it moves through the pipeline. */
struct pipeline_slot {
	struct feed_batch batch;
	struct mapped mapped;
	struct target_change change;
};

#define PIPELINE_SLOTS 3

struct pipeline {
	struct pipeline_slot slots[PIPELINE_SLOTS];
	/* The batches in jq and in the target, or NULL. */
	struct pipeline_slot *mapping, *applying;
	size_t next;  /* Index of the next free slot. */
	bool no_more; /* Do not read any more batches. */
	int status;   /* Exit status once the pipeline has drained. */
};

/* ---- Applying a batch to the target. */

int project_check_lease(const struct project *p)
{
	return claim_is_lost(p->s) ? CLAIM_LOST : PROJECT_CONTINUE;
}

static int begin_change(struct project *p, const struct target_change *c)
{
	const int status = project_check_lease(p);

	if (status == PROJECT_CONTINUE && p->target->begin != NULL)
		p->target->begin(p, c);
	return status;
}

static int apply_change(struct project *p, const struct target_change *c, bool *ret_poison)
{
	int status = begin_change(p, c);

	return status == PROJECT_CONTINUE ? p->target->end(p, c, ret_poison) : status;
}

static size_t first_poison_index(const struct mapped *m, size_t count)
{
	size_t i = 0;

	while (i < count && m->events[i].why == NULL)
		i++;
	return i;
}

static int report_poison_event(const struct project *p, const struct pipeline_slot *r, size_t i)
{
	struct span stream = feed_stream(&r->batch, i);

	tool_warn("%ssequence %ju of stream '%.*s': %s: %s", p->park ? "parked: " : "",
	          (uintmax_t)r->batch.events[i].seq, (int)stream.len, stream.p, p->map.file,
	          r->mapped.events[i].why);
	return TOOL_DATA;
}

/*
 * Handles a poison event without --park: applies the events before it, reports it, and returns the
 * exit status.  This loops because the target may find an earlier poison event.
 */
static int stop_at_poison(struct project *p, struct pipeline_slot *r)
{
	struct target_change before = {.batch = &r->batch, .events = &r->mapped};
	bool poison = true;
	int status = PROJECT_CONTINUE;

	while (poison && status == PROJECT_CONTINUE) {
		before.count = first_poison_index(&r->mapped, r->mapped.count);
		poison = false;
		if (before.count == 0 || p->rebuild)
			break;
		before.to = project_checkpoint_at(p, r->batch.events[before.count - 1].seq);
		status = apply_change(p, &before, &poison);
		if (status == PROJECT_CONTINUE && !poison)
			status = project_record_progress(p, &before);
	}
	return status == PROJECT_CONTINUE ? report_poison_event(p, r, before.count) : status;
}

/* Parks the poison events of a batch that are not parked yet, and counts them in *parked. */
static int park_poison_events(struct project *p, struct pipeline_slot *r, size_t *parked)
{
	struct err e;
	int status;

	for (size_t i = 0; i < r->mapped.count; i++) {
		struct mapped_event *ev = &r->mapped.events[i];
		struct park how = {.name = p->name, .reason = ev->why};

		if (ev->why == NULL || ev->parked)
			continue;
		if (park_events(p->s, &how, &r->batch, i, 1, &e) < 0)
			return report_error_status(&e);
		report_poison_event(p, r, i);
		ev->parked = true;
		++*parked;
		status_begin(&p->status, "parked");
		status_seq(&p->status, "last", ev->seq);
		status = project_write_status(p);
		if (status != PROJECT_CONTINUE)
			return status;
	}
	return PROJECT_CONTINUE;
}

/* Starts applying a completely mapped batch to the target, after dealing with its poison events. */
static int begin_applying_batch(struct project *p, struct pipeline_slot *r)
{
	size_t parked = 0;

	r->change = (struct target_change){
	    .batch = &r->batch,
	    .events = &r->mapped,
	    .count = r->mapped.count,
	    .to = project_checkpoint_at(p, r->batch.events[r->batch.count - 1].seq)};
	if (first_poison_index(&r->mapped, r->mapped.count) < r->mapped.count) {
		int status = p->park ? park_poison_events(p, r, &parked) : stop_at_poison(p, r);

		if (status != PROJECT_CONTINUE)
			return status;
	}
	return begin_change(p, &r->change);
}

static int finish_applying_batch(struct project *p, struct pipeline_slot *r)
{
	bool poison = false;
	size_t parked = 0;
	int status = p->target->end(p, &r->change, &poison);

	while (status == PROJECT_CONTINUE && poison) {
		if (!p->park)
			return stop_at_poison(p, r);
		parked = 0;
		status = park_poison_events(p, r, &parked);
		if (status == PROJECT_CONTINUE && parked == 0) {
			tool_warn("the target rejected a batch without giving a reason");
			status = TOOL_INTERNAL;
		}
		if (status == PROJECT_CONTINUE)
			status = apply_change(p, &r->change, &poison);
	}
	return status == PROJECT_CONTINUE ? project_record_progress(p, &r->change) : status;
}

/* ---- Running a batch through the jq program. */

static int start_mapper_if_needed(struct project *p)
{
	struct err e;

	if (p->map.running || mapper_start(&p->map, &p->sig, &e) == 0)
		return PROJECT_CONTINUE;
	tool_warn("%s: %s", p->map.file, e.msg);
	return e.code == E2BIG ? TOOL_DATA : tool_status_of(&e);
}

/*
 * Reads all of jq's output for a batch, unless a signal arrives.  Meanwhile it flushes pending data
 * to the target.
 */
static int receive_mapped_batch(struct project *p, struct pipeline_slot *r)
{
	int64_t deadline = project_deadline(p);
	unsigned lines = 0;
	bool whole = false;
	struct err e;

	mapped_reset(&r->mapped);
	while (!whole && p->signal == 0) {
		enum coproc_result got =
		    mapper_receive_line(&p->map, &r->batch, &r->mapped, &whole, deadline, &e);
		int status;

		/*
		 * The position is approximate, because output that jq had still buffered is lost.
		 */
		if (got == COPROC_FAILED && r->mapped.count < r->batch.count)
			err_wrap(&e, "at sequence %ju or later",
			         (uintmax_t)r->batch.events[r->mapped.count].seq);
		status = got == COPROC_READY ? PROJECT_CONTINUE
		                             : project_check_wait_result(p, got, p->map.file, &e);
		if (status != PROJECT_CONTINUE)
			return status;
		if (++lines % FLUSH_EVERY_LINES == 0 && p->target != NULL &&
		    p->target->flush != NULL)
			p->target->flush(p);
	}
	return PROJECT_CONTINUE;
}

int pipeline_check_program(struct project *p)
{
	struct pipeline_slot r = {.batch = {.count = 0}};
	int status = start_mapper_if_needed(p);

	if (status == PROJECT_CONTINUE) {
		mapper_send_batch(&p->map, &r.batch);
		status = receive_mapped_batch(p, &r);
	}
	mapped_done(&r.mapped);
	return status;
}

/* ---- The pipeline. */

static bool is_pipeline_busy(const struct pipeline *l)
{
	return l->mapping != NULL || l->applying != NULL;
}

/* Commits the checkpoint at a sequence, with all buffered batches.  No batch may be in progress. */
static int commit_checkpoint(struct project *p, uint64_t sequence)
{
	static struct mapped nothing;
	const struct target_change c = {.events = &nothing,
	                                .to = project_checkpoint_at(p, sequence)};
	bool poison;
	int status;

	p->buffers_until = 0;
	status = apply_change(p, &c, &poison);
	return status == PROJECT_CONTINUE ? project_record_progress(p, &c) : status;
}

/* Advances the checkpoint past events that were read but not selected. */
static int skip_checkpoint_past_unselected(struct project *p)
{
	const uint64_t passed = feed_scanned_sequence(p->feed);

	return passed > p->checkpoint.sequence ? commit_checkpoint(p, passed) : PROJECT_CONTINUE;
}

/* Keeps the progress of a run that stops early, unless the model itself has failed. */
static int commit_buffered_batches(struct project *p, int status)
{
	int committed;

	if (!p->has_buffered_batches || status == TOOL_IOERR)
		return status;
	committed = commit_checkpoint(p, p->checkpoint.sequence);
	return status == PROJECT_CONTINUE ? committed : status;
}

int pipeline_require_whole_streams(const struct project *p)
{
	/*
	 * A projection also reads hidden events, but only the cursor of a first run keeps them from
	 * compaction.  The cursor of a rebuild stays at the end of the old model.
	 */
	const uint64_t after = p->rebuild ? CUT_INCLUDES_HIDDEN : p->checkpoint.sequence;
	/* A move closes the gaps between sequences, so only the old store shows what is missing. */
	const bool has_moved = p->sequence_before_move > 0;
	char stream[FRAME_NAME_MAX + 1];
	struct err e;
	int r;

	if (p->map.program.accepts_partial)
		return PROJECT_CONTINUE;
	/* A rule or a compaction may be newer than the end that a server has last reported. */
	if (evlog_refresh(p->s, &e) < 0)
		return report_error_status(&e);
	r = evlog_find_cut_stream(has_moved ? p->old : p->s, span_str(p->selector),
	                          has_moved ? p->sequence_before_move : after, stream, &e);
	if (r <= 0)
		return r < 0 ? report_error_status(&e) : PROJECT_CONTINUE;
	tool_warn(
	    "%s: cannot build the model, because the first events of '%s' have expired; begin "
	    "'%s' with 'def partial: true;' if the remaining events are enough, or run "
	    "'evlog compact' if the stream was deleted",
	    p->name, stream, p->map.file);
	return TOOL_CONFIG;
}

static int publish_rebuilt_model(struct project *p)
{
	int status = skip_checkpoint_past_unselected(p);

	/* No cursor has kept the events from a compaction during the rebuild. */
	if (status == PROJECT_CONTINUE)
		status = pipeline_require_whole_streams(p);
	if (status == PROJECT_CONTINUE)
		status = project_check_lease(p);
	if (status == PROJECT_CONTINUE)
		status = p->target->publish(p);
	if (status != PROJECT_CONTINUE)
		return status;
	p->rebuild = false;
	status_begin(&p->status, "rebuilt");
	status_seq(&p->status, "last", p->checkpoint.sequence);
	status = project_register_model(p);
	return status == PROJECT_CONTINUE ? project_write_status(p) : status;
}

/*
 * Runs when no batch is available or in progress: publishes a rebuilt model, and updates the
 * checkpoint and the cursor.  Returns PROJECT_CONTINUE or an exit status.
 */
static int handle_idle_pipeline(struct project *p, struct pipeline *l)
{
	int status = project_check_lease(p);

	if (status == PROJECT_CONTINUE && p->rebuild)
		status = publish_rebuilt_model(p);
	if (status == PROJECT_CONTINUE)
		status = skip_checkpoint_past_unselected(p);
	if (status == PROJECT_CONTINUE)
		status = project_update_cursor(p);
	l->no_more = !p->follow;
	return status;
}

static int64_t next_batch_deadline(const struct project *p, const struct pipeline *l)
{
	if (is_pipeline_busy(l) || p->rebuild || !p->follow)
		return 0;
	return clock_mono_ns() + PROJECT_CURSOR_SAVE_NS;
}

/*
 * Reads the next batch and sends it to jq.  Sets *ret to its slot, or to NULL if there is no batch.
 */
static int read_and_send_next_batch(struct project *p, struct pipeline *l,
                                    struct pipeline_slot **ret)
{
	struct pipeline_slot *r = &l->slots[l->next];
	struct err e;
	int status;

	*ret = NULL;
	if (l->no_more)
		return PROJECT_CONTINUE;
	switch (feed_next(p->feed, &r->batch, next_batch_deadline(p, l), &e)) {
	case FEED_BATCH:
		status = start_mapper_if_needed(p);
		if (status != PROJECT_CONTINUE)
			return status;
		mapper_send_batch(&p->map, &r->batch);
		l->next = (l->next + 1) % PIPELINE_SLOTS;
		*ret = r;
		return PROJECT_CONTINUE;
	case FEED_END:
		return is_pipeline_busy(l) ? PROJECT_CONTINUE : handle_idle_pipeline(p, l);
	case FEED_SIGNAL:
		l->no_more = true;
		return project_read_signals(p) ? TOOL_SIGNAL + p->signal : PROJECT_CONTINUE;
	case FEED_DAMAGED:
		l->no_more = true;
		l->status = STATUS_DAMAGED;
		return PROJECT_CONTINUE;
	default:
		return report_error_status(&e);
	}
}

int pipeline_run(struct project *p)
{
	struct pipeline l = {.status = TOOL_OK};
	struct pipeline_slot *next;
	int status;

	do {
		status = read_and_send_next_batch(p, &l, &next);
		if (status == PROJECT_CONTINUE && l.mapping != NULL)
			status = receive_mapped_batch(p, l.mapping);
		if (status == PROJECT_CONTINUE && l.applying != NULL)
			status = finish_applying_batch(p, l.applying);
		if (p->signal != 0)
			/* Batches that have not reached the target are left for the next run. */
			break;
		if (status == PROJECT_CONTINUE && l.mapping != NULL)
			status = begin_applying_batch(p, l.mapping);
		l.applying = l.mapping;
		l.mapping = next;
	} while (status == PROJECT_CONTINUE && (is_pipeline_busy(&l) || !l.no_more));
	for (size_t i = 0; i < PIPELINE_SLOTS; i++) {
		feed_batch_done(&l.slots[i].batch);
		mapped_done(&l.slots[i].mapped);
	}
	status = commit_buffered_batches(p, status);
	if (status != PROJECT_CONTINUE)
		return status;
	if (p->signal != 0)
		return TOOL_SIGNAL + p->signal;
	return l.status == TOOL_OK && feed_has_skipped_damage(p->feed) ? STATUS_DAMAGED : l.status;
}
