/*
 * targets: delivers the notifications in the outbox, in order, to each receiver.
 *
 * Each target has its own cursor, identified by receiver_hash().  A new target at the position
 * of a removed target continues from that target's cursor, so a --notify command that keeps failing
 * can be replaced without losing notifications.  The cursor of a target that no longer exists is
 * removed at the next start.
 *
 * A failed delivery is retried with growing pauses, or after the time that the receiver asks for.
 * After TARGETS_TRIES failures, if the receiver rejects the notification itself, the following
 * notification is tried too.  If the target accepts that, and the first notification fails
 * TARGETS_TRIES times again, it is skipped.  A notification that cannot be read is skipped too.
 * Both cases are logged.
 */
#ifndef SHOAL_VIGILD_TARGETS_H
#define SHOAL_VIGILD_TARGETS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <uv.h>

#include "base/buf.h"
#include "base/err.h"
#include "evlog/cursor/cursor.h"
#include "vigil/notify/delivery.h"
#include "vigil/notify/receiver_list.h"

#define TARGETS_MAX          RECEIVERS_MAX
#define TARGETS_PAUSE_NS     (INT64_C(5) * 1000000000) /* The pause after the first failure. */
#define TARGETS_PAUSE_MAX_NS (INT64_C(300) * 1000000000)
/* After this many failures, the following notification is tried too. */
#define TARGETS_TRIES        DELIVERY_TRIES
/* If a cursor is damaged, the notifications of this recent period are sent again. */
#define TARGETS_REPEAT_NS    (INT64_C(86400) * 1000000000)

struct vigild;

struct notify_target {
	struct vigild *d;
	const struct receiver *receiver;
	bool is_option;        /* True for --notify and --webhook. */
	unsigned number;       /* Position among the targets of the same kind, starting at 1. */
	char name[16];         /* Name of the target's cursor. */
	struct cursor *cursor; /* NULL if saving the cursor has failed and it must be reopened. */
	/* Sequence number of the last notification that was delivered or skipped. */
	uint64_t delivered;
	/* When to retry saving an outdated cursor, or 0 if the saved cursor is up to date. */
	int64_t save_after_ns;
	uint32_t tries;       /* Number of failed attempts to deliver the next notification. */
	size_t requests_done; /* The progress of that notification, as in struct alert_delivery. */
	/*
	 * Sequence number of the notification after the next, if it was delivered out of order.
	 * Otherwise 0.
	 */
	uint64_t delivered_ahead;
	int64_t retry_at_ns; /* No delivery is attempted before this time, by clock_mono_ns(). */

	/* The following members describe the delivery that a worker thread is making. */
	uv_work_t work;
	bool is_busy;
	/* True if this delivery is of the notification after the next, which is failing. */
	bool is_lookahead;
	uint64_t sequence;
	struct buf message;
	struct alert_delivery delivery;
	struct err error;
	bool has_failed;
};

struct targets {
	struct notify_target list[TARGETS_MAX];
	size_t count;
	struct receiver_list options, file; /* The receivers from the options and from the file. */
	const char *file_option;            /* The argument of --receivers, or NULL. */
	uint64_t failures;
	atomic_bool stop;
};

/* Creates a target for each receiver in t->options and t->file.  Fails with E2BIG. */
int targets_init(struct targets *t, struct err *e);
/* Opens the cursors of the targets.  A new target does not receive earlier notifications. */
int targets_open(struct vigild *d, struct err *e);
/*
 * Starts a delivery for each idle target that has a notification waiting.  Call this periodically.
 */
void targets_deliver_pending(struct vigild *d);
/* Puts the resolutions of forgotten jobs and hosts into the outbox, if a target needs them. */
void targets_enqueue_forgotten(struct vigild *d);
/* Cancels the deliveries in progress.  Call targets_close() after the event loop has ended. */
void targets_stop(struct targets *t);
void targets_close(struct targets *t);

/* Returns how many notifications the slowest target has yet to accept. */
size_t targets_waiting(const struct targets *t);

#endif
