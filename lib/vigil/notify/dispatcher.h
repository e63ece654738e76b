/*
 * dispatcher: the receivers of `vigil check` or `vigil serve`, each with its queue.
 *
 * The messages of a queue without a receiver are routed again, except to receivers that already
 * have them, so that no edit of the file loses an alert.  The caller must hold the lock of the
 * store, except while it delivers.
 */
#ifndef SHOAL_VIGIL_NOTIFY_DISPATCHER_H
#define SHOAL_VIGIL_NOTIFY_DISPATCHER_H

#include "vigil/notify/receiver_list.h"
#include "vigil/notify/receiver_queue.h"
#include "vigil/store/job_store.h"

/* At most this many receivers are reported, which leaves room for the host's other problems. */
#define DISPATCHER_PROBLEMS_MAX 8

/* The caller sets the members before `dir`. */
struct dispatcher {
	struct receiver_list all;
	/*
	 * While the file is invalid, a queue without a receiver probably belongs to a line with a
	 * mistake.  Its messages, and a copy of all new messages, wait until the file is valid.
	 */
	bool is_file_invalid;
	const char *own_host; /* The host that has the problems of dispatcher_list_problems(). */
	struct alert_delivery delivery; /* The settings that all receivers share. */
	queue_warn_fn *warn;
	void *ctx;

	int dir; /* STORE/pending, or -1. */
	const struct job_store *store;
	size_t orphan_count;        /* The messages in the longest queue that has no receiver. */
	bool is_new[RECEIVERS_MAX]; /* True if the queue did not exist before. */
	char names[RECEIVERS_MAX][QUEUE_DIR_NAME_SIZE];
	struct receiver_queue queues[RECEIVERS_MAX];
};

/* Opens the queues.  Errors are only reported, because a queue also works from memory. */
void dispatcher_open(struct dispatcher *d, const struct job_store *store);
void dispatcher_close(struct dispatcher *d);
/* Hands the messages in memory to the dispatcher that replaces `old`. */
void dispatcher_move_held(struct dispatcher *old, struct dispatcher *next);

/*
 * Queues a message for each receiver, with the alerts that are routed to it.  `url` is the address
 * of the web page, or "".  Fails with ENOMEM.
 */
int dispatcher_add_alerts(struct dispatcher *d, const struct alert *alerts, size_t count,
                          const char *url, struct err *e);
/* Queues the resolutions of forgotten jobs and hosts for the receivers that track incidents. */
void dispatcher_add_forgotten(struct dispatcher *d, struct jobs *j, int64_t now_ns);

/* Describes an invalid file and each broken receiver as host problems.  Returns their number. */
size_t dispatcher_list_problems(const struct dispatcher *d,
                                struct host_problem ret[DISPATCHER_PROBLEMS_MAX]);

#endif
