/*
 * delivery_queue: decides which of a receiver's pending messages are sent, retried or discarded.
 *
 * Pure.  `vigil check` runs a round in each check, and the server after each new message or pause.
 *
 *  1. Messages are sent from oldest to newest.  The round ends if the receiver is unavailable.
 *  2. A rejected message holds back only later messages about the same jobs or host problems, so
 *     that a resolution does not overtake its alert.
 *  3. A command that is down looks as if it rejected every message.  Until it accepts a message, a
 *     round therefore tries only the oldest message and the new messages.
 *  4. A rejected message becomes a suspect when a later message is accepted in the same round.
 *     Only suspects are discarded, so an outage loses nothing.
 *  5. A rate limit creates suspects too.  A suspect therefore gets a further round for each of its
 *     rejections so far, up to QUEUE_GRACE_ROUNDS.  It is then discarded if it has QUEUE_TRIES
 *     rejections and fails as the first request of a round.  A successful retry shows that
 *     rejections were temporary, and clears all earlier suspicions.
 *  6. If the oldest message has QUEUE_TRIES rejections, the other messages are tried as probes.  A
 *     probe that overtakes a message with the same subject stays in the queue.  It is repeated if
 *     that message is accepted later, so that the receiver ends with the newer state.
 */
#ifndef SHOAL_VIGIL_NOTIFY_DELIVERY_QUEUE_H
#define SHOAL_VIGIL_NOTIFY_DELIVERY_QUEUE_H

#include <stddef.h>
#include <stdint.h>

#define QUEUE_TRIES         5
#define QUEUE_GRACE_ROUNDS  10
/* A long queue is probed less often, so that a round has at most this many probes on average. */
#define QUEUE_PROBES        4
#define QUEUE_SUBJECT_WORDS 64

/* A set of hashes.  A collision only makes a message wait as if it had the same subject. */
struct subject_set {
	uint64_t bits[QUEUE_SUBJECT_WORDS];
};

/* A new message has only an id and subjects.  The next four members must survive a restart. */
struct queued_message {
	uint64_t id; /* Positive, and greater than the ids of older messages. */
	struct subject_set subjects;
	uint64_t rejections;
	uint64_t progress;    /* For the sender, which may deliver a message in parts. */
	uint64_t rounds_left; /* Positive for a suspect (rule 5), and otherwise 0. */
	bool is_delivered;    /* True for an accepted probe that need not be repeated so far. */
	bool is_tried;        /* True if it was sent in this round. */
	bool is_removed;      /* Rounds ignore such a message, so the caller need not delete it. */
};

enum queue_result { QUEUE_ACCEPTED, QUEUE_REJECTED, QUEUE_UNAVAILABLE };

struct delivery_queue {
	struct queued_message *messages; /* The caller's array, from oldest to newest. */
	size_t count;
	uint64_t probe_credit; /* The number of probes saved up.  It must survive a restart. */
	uint64_t accepted_id;  /* The newest message that was accepted in this round, or 0. */

	enum queue_result (*send)(void *ctx, struct queued_message *m);
	/* Removes a message from storage.  `last` is QUEUE_REJECTED if it is discarded. */
	void (*remove)(void *ctx, const struct queued_message *m, enum queue_result last);
	void *ctx;
};

void subject_set_add(struct subject_set *s, uint64_t hash);

/* Runs a round.  Returns QUEUE_ACCEPTED if no message is left, and otherwise the reason. */
enum queue_result delivery_queue_run(struct delivery_queue *q);

#endif
