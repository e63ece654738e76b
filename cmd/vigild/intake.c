#include "intake.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "os/clock.h"
#include "os/file.h"
#include "vigild.h"

/* ---- Waiting clients */

/* Removes the wait of a client that has disconnected.  Its records are still committed. */
static void cancel_intake_wait(struct pending_call *p)
{
	struct intake_wait *w = (struct intake_wait *)p;

	*w->prev_next = w->next;
	if (w->next != NULL)
		w->next->prev_next = w->prev_next;
	else
		w->intake->last = w->prev_next;
	free(w);
}

static void on_intake_idle(uv_idle_t *awake)
{
	(void)awake;
}

void intake_wait_for(struct intake *in, const void *owner, size_t size, struct http_call *c)
{
	struct intake_wait *w = malloc(size);

	if (w == NULL) {
		api_reply_text(c, 503, "out of memory");
		return;
	}
	memcpy(w, owner, size);
	w->pending = (struct pending_call){.call = c, .cancel = cancel_intake_wait};
	w->intake = in;
	w->next = NULL;
	w->prev_next = in->last;
	*in->last = w;
	in->last = &w->next;
	http_call_set_user(c, w);
	/*
	 * A pipelined request is handled after this iteration's commit, and so needs another
	 * iteration of the loop.
	 */
	uv_idle_start(&in->awake, on_intake_idle);
}

/*
 * Replies to all waiting clients.  The list is detached first, because a reply may start the next
 * request on its connection, which belongs to the next commit.
 */
static void reply_to_waiting_clients(struct intake *in, const struct err *why)
{
	struct intake_wait *w = in->first;

	in->first = NULL;
	in->last = &in->first;
	while (w != NULL) {
		struct intake_wait *next = w->next;

		http_call_set_user(w->pending.call, NULL);
		if (why != NULL)
			api_reply_store_error(w->pending.call, why);
		else if (w->done == NULL)
			api_reply_text(w->pending.call, 200, w->reply);
		else
			w->done(in->d, w);
		free(w);
		w = next;
	}
}

/* ---- Records. */

int intake_commit(struct intake *in, struct err *e)
{
	if (in->failed)
		return err_set(e, EIO, "the store cannot accept any more records");
	if (!in->has_records)
		return 0;
	memset(in->has_ping_records, 0, sizeof(in->has_ping_records));
	in->has_records = false; /* The store drops the records even if the commit fails. */
	if (job_store_commit(&in->d->store, clock_wall_ns(), e) == 0) {
		in->is_full = false;
		return 0;
	}
	in->has_lost = in->first != NULL;
	in->why = *e;
	in->is_full = file_is_full(e);
	if (!in->is_full) {
		in->failed = true;
		service_fail(&in->d->service, e, tool_status_of(e));
	}
	return -1;
}

static size_t ping_bucket_of_job(struct span job)
{
	return crc32c(0, job.p, job.len) % INTAKE_PING_BUCKETS;
}

int intake_flush_ping_job(struct intake *in, struct span job, struct err *e)
{
	/* A record without a job forgets the whole host, and so affects all ping jobs. */
	if (!in->has_ping_records[ping_bucket_of_job(job)] &&
	    !in->has_ping_records[ping_bucket_of_job(span_str(""))])
		return 0;
	/*
	 * A full disk is not an error here: the records were still applied to the table, as the
	 * next record will be.
	 */
	return intake_commit(in, e) < 0 && in->failed ? -1 : 0;
}

int intake_add(struct intake *in, const struct run_record *r, struct err *e)
{
	if (job_store_batch_is_full(&in->d->store) && intake_commit(in, e) < 0)
		return -1;
	if (job_store_add(&in->d->store, r, e) < 0)
		return -1;
	in->has_records = true;
	if (span_is(r->host, span_str(PING_HOST)))
		in->has_ping_records[ping_bucket_of_job(r->job)] = true;
	return 0;
}

static void commit_and_reply(struct intake *in)
{
	struct err e;
	int r;

	if (in->first == NULL && !in->has_records)
		return;
	r = intake_commit(in, &e);
	/* An earlier commit in this iteration, made because the batch was full, may have failed. */
	if (r == 0 && in->has_lost) {
		e = in->why;
		r = -1;
	}
	in->has_lost = false;
	reply_to_waiting_clients(in, r < 0 ? &e : NULL);
}

static void on_loop_iteration_end(uv_check_t *turn)
{
	struct intake *in = turn->data;

	commit_and_reply(in);
	if (in->first == NULL)
		uv_idle_stop(&in->awake);
	vigild_work_if_due(in->d);
}

void intake_open(struct intake *in, struct vigild *d)
{
	*in = (struct intake){.d = d, .last = &in->first};
	(void)uv_check_init(&d->service.serve.loop, &in->turn);
	(void)uv_idle_init(&d->service.serve.loop, &in->awake);
	in->turn.data = in;
	uv_check_start(&in->turn, on_loop_iteration_end);
}

void intake_close(struct intake *in)
{
	uv_close((uv_handle_t *)&in->turn, NULL);
	uv_close((uv_handle_t *)&in->awake, NULL);
}
