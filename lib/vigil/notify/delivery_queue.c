#include "vigil/notify/delivery_queue.h"

#include <sys/param.h>

void subject_set_add(struct subject_set *s, uint64_t hash)
{
	s->bits[hash / 64 % QUEUE_SUBJECT_WORDS] |= UINT64_C(1) << hash % 64;
}

static bool shares_subject(const struct queued_message *a, const struct queued_message *b)
{
	for (size_t i = 0; i < QUEUE_SUBJECT_WORDS; i++)
		if ((a->subjects.bits[i] & b->subjects.bits[i]) != 0)
			return true;
	return false;
}

/* Returns true if an older message in the queue shares a subject with m. */
static bool has_predecessor(const struct delivery_queue *q, const struct queued_message *m)
{
	for (const struct queued_message *older = q->messages; older < m; older++)
		if (!older->is_removed && shares_subject(older, m))
			return true;
	return false;
}

static struct queued_message *oldest_message(const struct delivery_queue *q)
{
	for (size_t i = 0; i < q->count; i++)
		if (!q->messages[i].is_removed)
			return &q->messages[i];
	return NULL;
}

static void remove_message(struct delivery_queue *q, struct queued_message *m,
                           enum queue_result last)
{
	m->is_removed = true;
	q->remove(q->ctx, m, last);
}

static void record_acceptance(struct delivery_queue *q, struct queued_message *accepted)
{
	accepted->is_delivered = true;
	if (accepted->id > q->accepted_id)
		q->accepted_id = accepted->id;
	for (struct queued_message *m = q->messages; m < q->messages + q->count; m++) {
		if (accepted->rejections > 0)
			m->rounds_left = 0;
		if (m->id < q->accepted_id && m->is_tried && !m->is_delivered &&
		    m->rounds_left == 0)
			m->rounds_left = MIN(m->rejections, QUEUE_GRACE_ROUNDS);
		if (m > accepted && m->is_delivered && shares_subject(m, accepted))
			m->is_delivered = false;
	}
}

/* Sends a message, and removes it if it is accepted and has not overtaken a predecessor. */
static enum queue_result try_message(struct delivery_queue *q, struct queued_message *m)
{
	const enum queue_result result = q->send(q->ctx, m);

	m->is_tried = true;
	if (result == QUEUE_REJECTED)
		m->rejections++;
	if (result == QUEUE_ACCEPTED)
		record_acceptance(q, m);
	if (result == QUEUE_ACCEPTED && !has_predecessor(q, m))
		remove_message(q, m, result);
	return result;
}

static bool is_message_due(const struct delivery_queue *q, const struct queued_message *m)
{
	if (m->is_tried)
		return m->id <= q->accepted_id;
	return m->rejections == 0 || m->rounds_left > 0 || q->accepted_id != 0 ||
	       m == oldest_message(q);
}

/* Counts a round whose first request was rejected against all suspects (rule 5). */
static void count_failed_round(struct delivery_queue *q, struct queued_message *first)
{
	if (first->rounds_left == 1 && first->rejections >= QUEUE_TRIES)
		remove_message(q, first, QUEUE_REJECTED);
	for (size_t i = 0; i < q->count; i++)
		if (q->messages[i].rounds_left > 1)
			q->messages[i].rounds_left--;
}

/* This function and the next return false if the receiver is unavailable. */
static bool send_due_messages(struct delivery_queue *q)
{
	const struct queued_message *first = q->accepted_id == 0 ? oldest_message(q) : NULL;

	for (size_t i = 0; i < q->count; i++) {
		struct queued_message *m = &q->messages[i];

		if (m->is_removed || !is_message_due(q, m) || has_predecessor(q, m))
			continue;
		if (m->is_delivered)
			remove_message(q, m, QUEUE_ACCEPTED);
		else if (try_message(q, m) == QUEUE_UNAVAILABLE)
			return false;
		if (m == first && !m->is_removed)
			count_failed_round(q, m);
	}
	return true;
}

static bool send_probes_if_due(struct delivery_queue *q)
{
	struct queued_message *m = oldest_message(q);

	if (m == NULL || m->rejections < QUEUE_TRIES || m->id < q->accepted_id)
		return true;
	q->probe_credit += QUEUE_PROBES;
	if (q->probe_credit < (uint64_t)(q->messages + q->count - m))
		return true;
	for (q->probe_credit = 0; m < q->messages + q->count; m++) {
		const enum queue_result result = m->is_removed || m->is_tried || m->is_delivered
		                                     ? QUEUE_REJECTED
		                                     : try_message(q, m);

		if (result != QUEUE_REJECTED)
			return result == QUEUE_ACCEPTED;
	}
	return true;
}

enum queue_result delivery_queue_run(struct delivery_queue *q)
{
	q->accepted_id = 0;
	for (size_t i = 0; i < q->count; i++)
		q->messages[i].is_tried = false;
	/* The second pass retries the messages that an accepted message has passed. */
	if (!send_due_messages(q) || !send_probes_if_due(q) ||
	    (q->accepted_id != 0 && !send_due_messages(q)))
		return QUEUE_UNAVAILABLE;
	return oldest_message(q) == NULL ? QUEUE_ACCEPTED : QUEUE_REJECTED;
}
