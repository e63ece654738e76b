#include "vigil/notify/receiver_queue.h"

#include <stdlib.h>

#include "os/clock.h"
#include "os/file.h"
#include "os/wait.h"
#include "vigil/notify/message_format.h"

/* A round waits for a short rate limit to end, and leaves a longer one to a later round. */
/* A mail server that uses greylisting commonly defers a recipient for five minutes. */
#define DEFERRAL_NS     (480 * CLOCK_NS_PER_SEC)
#define SHORT_WAIT_NS   (5 * CLOCK_NS_PER_SEC)
#define SHORT_WAITS_MAX 3

/* ---- Messages on disk and in memory */

static struct held_message *find_held_message(struct receiver_queue *q, uint64_t id)
{
	for (size_t i = 0; i < QUEUE_HELD_MAX; i++)
		if (q->held[i].id == id)
			return &q->held[i];
	return NULL;
}

static void store_message(struct receiver_queue *q, uint64_t id, struct span message)
{
	struct held_message *slot = find_held_message(q, 0);
	struct err e;

	if (queue_dir_write(q->dir, id, message, &e) == 0)
		return;
	if (slot == NULL) {
		q->warn(q->ctx, QUEUE_LOST, q->label, e.msg);
		return;
	}
	buf_clear(&slot->text);
	buf_add(&slot->text, message.p, message.len);
	slot->id = id;
}

void receiver_queue_add(struct receiver_queue *q, struct span message, int64_t now_ns)
{
	const struct queue_listing l = queue_dir_list(q->dir, NULL);
	const uint64_t last = l.last > q->last_id ? l.last : q->last_id;
	struct err ignored;

	/* The order of the ids must not depend on a clock that may have been set back. */
	q->last_id = (uint64_t)now_ns > last ? (uint64_t)now_ns : last + 1;
	store_message(q, q->last_id, message);
	if (l.count >= QUEUE_MESSAGES_MAX && queue_dir_remove(q->dir, l.first, &ignored) == 0)
		q->warn(q->ctx, QUEUE_OVERFLOWED, q->label, "");
}

size_t receiver_queue_count(const struct receiver_queue *q)
{
	size_t count = queue_dir_list(q->dir, NULL).count;

	for (size_t i = 0; i < QUEUE_HELD_MAX; i++)
		count += q->held[i].id != 0;
	return count;
}

static int read_message(struct receiver_queue *q, uint64_t id, struct buf *to, struct err *e)
{
	const struct held_message *held = find_held_message(q, id);

	if (held == NULL)
		return queue_dir_read(q->dir, id, to, e);
	buf_add(to, held->text.data, held->text.len);
	return buf_ok(to, e);
}

static void remove_stored_message(void *ctx, const struct queued_message *m, enum queue_result last)
{
	struct receiver_queue *q = ctx;
	struct held_message *held = find_held_message(q, m->id);
	struct err e;

	if (last == QUEUE_REJECTED)
		q->warn(q->ctx, QUEUE_DISCARDED, q->label, q->status.error);
	/* A write that has failed to sync leaves a file as well as a copy in memory. */
	if (queue_dir_remove(q->dir, m->id, &e) < 0 && held == NULL)
		q->warn(q->ctx, QUEUE_NOT_REMOVED, q->label, e.msg);
	if (held != NULL)
		held->id = 0;
}

void receiver_queue_move_held(struct receiver_queue *q, struct receiver_queue *to)
{
	for (struct held_message *m = q->held; m < q->held + QUEUE_HELD_MAX; m++) {
		if (m->id != 0 && to != NULL)
			store_message(to, m->id, buf_span(&m->text));
		else if (m->id != 0)
			q->warn(q->ctx, QUEUE_LOST, q->label, q->status.error);
		m->id = 0;
	}
}

void receiver_queue_close(struct receiver_queue *q)
{
	for (size_t i = 0; i < QUEUE_HELD_MAX; i++)
		buf_done(&q->held[i].text);
	free(q->policy.messages);
	file_close(&io_os, q->dir);
}

/* ---- Loading the messages of a round */

static int compare_message_ids(const void *a, const void *b)
{
	const struct queued_message *x = a, *y = b;

	return (x->id > y->id) - (x->id < y->id);
}

/* Copies the state that a message had in the previous round, or reads the subjects of a new one. */
static void load_message_state(struct receiver_queue *q, struct queued_message *m)
{
	struct notification n = {0};
	struct buf json = {0};
	struct err ignored;

	for (size_t i = 0; i < q->policy.count; i++)
		if (q->policy.messages[i].id == m->id) {
			*m = q->policy.messages[i];
			return;
		}
	if (read_message(q, m->id, &json, &ignored) == 0)
		(void)notification_parse(&n, buf_span(&json), &ignored);
	for (size_t i = 0; i < n.count; i++)
		subject_set_add(&m->subjects, alert_subject_hash(&n.alerts[i]));
	notification_done(&n);
	buf_done(&json);
}

static void load_messages(struct receiver_queue *q)
{
	const bool is_first_round = q->policy.ctx == NULL;
	struct buf list = {0};
	struct err ignored;

	for (struct held_message *held = q->held; held < q->held + QUEUE_HELD_MAX; held++) {
		const struct queued_message m = {.id = held->id};

		if (m.id != 0 &&
		    queue_dir_write(q->dir, m.id, buf_span(&held->text), &ignored) == 0)
			held->id = 0;
		else if (m.id != 0)
			buf_add(&list, &m, sizeof(m));
	}
	(void)queue_dir_list(q->dir, &list);
	for (size_t at = 0; at < list.len; at += sizeof(struct queued_message))
		load_message_state(q, (void *)(list.data + at));
	free(q->policy.messages);
	q->policy.messages = (void *)list.data;
	q->policy.count = list.len / sizeof(struct queued_message);
	if (list.len > 0)
		qsort(list.data, q->policy.count, sizeof(struct queued_message),
		      compare_message_ids);
	/* Later rounds use the status in memory, because a full disk cannot store it. */
	if (is_first_round)
		q->status = queue_dir_read_status(q->dir, &q->policy);
}

/* ---- Delivering */

static enum queue_result send_with_short_waits(struct receiver_queue *q, struct span json,
                                               struct err *e)
{
	struct alert_delivery *d = &q->delivery;

	while (delivery_send(d, json, e) < 0) {
		if (d->wait_ns == 0)
			return d->is_rejected && e->code != ECANCELED ? QUEUE_REJECTED
			                                              : QUEUE_UNAVAILABLE;
		if (d->wait_ns > SHORT_WAIT_NS || q->short_waits++ >= SHORT_WAITS_MAX ||
		    wait_ready(NULL, 0, clock_mono_ns() + d->wait_ns, e) != 0) {
			q->status.retry_at_ns = (uint64_t)(clock_wall_ns() + d->wait_ns);
			return QUEUE_UNAVAILABLE;
		}
	}
	memcpy(q->status.warning, d->warning.msg, ERR_MSG_MAX);
	return QUEUE_ACCEPTED;
}

static enum queue_result send_stored_message(void *ctx, struct queued_message *m)
{
	struct receiver_queue *q = ctx;
	enum queue_result result = QUEUE_REJECTED;
	struct buf json = {0};
	struct err e;

	if (q->is_closing)
		return QUEUE_UNAVAILABLE;
	q->delivery.requests_done = m->progress;
	q->delivery.is_last_try =
	    m->rejections + 1 >= QUEUE_TRIES && clock_wall_ns() - (int64_t)m->id >= DEFERRAL_NS;
	if (read_message(q, m->id, &json, &e) == 0)
		result = send_with_short_waits(q, buf_span(&json), &e);
	buf_done(&json);
	if (result != QUEUE_ACCEPTED)
		memcpy(q->status.error, e.msg, ERR_MSG_MAX);
	/* The server's pauses stay short as long as each round makes progress. */
	if (q->status.failures > 1 &&
	    (result == QUEUE_ACCEPTED || q->delivery.requests_done != m->progress))
		q->status.failures = 1;
	m->progress = result == QUEUE_ACCEPTED ? 0 : q->delivery.requests_done;
	return result;
}

enum queue_result receiver_queue_deliver(struct receiver_queue *q)
{
	const uint64_t now_ns = (uint64_t)clock_wall_ns();
	struct queue_status *s = &q->status;
	enum queue_result result;

	load_messages(q);
	q->policy.send = send_stored_message;
	q->policy.remove = remove_stored_message;
	q->policy.ctx = q;
	/* A wait that is longer than any receiver can ask for means that the clock was set back. */
	if (s->retry_at_ns > now_ns && s->retry_at_ns - now_ns <= MESSAGE_WAIT_MAX_NS)
		return QUEUE_UNAVAILABLE;
	s->retry_at_ns = 0;
	q->short_waits = 0;
	result = delivery_queue_run(&q->policy);
	if (result == QUEUE_ACCEPTED) {
		s->failures = 0;
		s->error[0] = '\0';
	} else if (!q->is_closing && s->failures++ == 0) {
		q->warn(q->ctx, QUEUE_FAILED, q->label, s->error);
	}
	queue_dir_write_status(q->dir, s, &q->policy);
	return result;
}
