/*
 * receiver_queue: runs the policy of delivery_queue.h on a directory and a real receiver.
 *
 * One thread may add and count messages while another thread delivers them.
 */
#ifndef SHOAL_VIGIL_NOTIFY_RECEIVER_QUEUE_H
#define SHOAL_VIGIL_NOTIFY_RECEIVER_QUEUE_H

#include "vigil/notify/delivery.h"
#include "vigil/notify/queue_dir.h"

#define QUEUE_MESSAGES_MAX 1000
#define QUEUE_HELD_MAX     100

enum queue_event {
	QUEUE_FAILED, /* Only the first of consecutive failures is reported. */
	QUEUE_DISCARDED,
	QUEUE_OVERFLOWED,
	QUEUE_LOST,
	QUEUE_NOT_OPENED,
	QUEUE_NOT_REMOVED,
	QUEUE_EXPIRED,
};

/* Reports an event about the receiver with this label.  Both threads may call it. */
typedef void queue_warn_fn(void *ctx, enum queue_event event, const char *label, const char *why);

/* A message that could not be written.  The slot belongs to the adding thread while id is 0. */
struct held_message {
	_Atomic uint64_t id;
	struct buf text;
};

struct receiver_queue {
	int dir; /* -1 if the directory could not be opened. */
	const char *label;
	queue_warn_fn *warn;
	void *ctx;
	uint64_t last_id; /* The id of the message that was added last. */
	struct held_message held[QUEUE_HELD_MAX];
	atomic_bool is_closing; /* Setting it ends the round after the current attempt. */

	/* The following members belong to the delivering thread. */
	struct alert_delivery delivery;
	struct delivery_queue policy;
	struct queue_status status;
	unsigned short_waits;
};

/* Adds a message durably, or else holds it in memory.  A full queue loses its oldest message. */
void receiver_queue_add(struct receiver_queue *q, struct span message, int64_t now_ns);
size_t receiver_queue_count(const struct receiver_queue *q);
/* Runs a round, unless the receiver has asked us to wait.  Blocks like delivery_send(). */
enum queue_result receiver_queue_deliver(struct receiver_queue *q);
/* Moves the messages in memory to another queue.  If `to` is NULL, reports them as lost. */
void receiver_queue_move_held(struct receiver_queue *q, struct receiver_queue *to);
void receiver_queue_close(struct receiver_queue *q);

#endif
