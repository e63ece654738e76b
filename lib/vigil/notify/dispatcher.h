/*
 * dispatcher: the receivers of `vigil check` or `vigil serve`, each with its queue.
 *
 * A new receiver takes over the queue of a removed receiver with the same label, so that correcting
 * a URL loses no message.  The caller must hold the lock of the store, except while it delivers.
 */
#ifndef SHOAL_VIGIL_NOTIFY_DISPATCHER_H
#define SHOAL_VIGIL_NOTIFY_DISPATCHER_H

#include "vigil/notify/receiver_list.h"
#include "vigil/notify/receiver_queue.h"

#define DISPATCHER_UNUSED_S     (7 * INT64_C(86400))
/* At most this many receivers are reported, which leaves room for the host's other problems. */
#define DISPATCHER_PROBLEMS_MAX 8

/* The caller sets the members before `dir`. */
struct dispatcher {
	struct receiver_list all;
	/*
	 * While the file is invalid, a queue without a receiver probably belongs to a line with a
	 * mistake.  It then gets all messages, which wait until the line is corrected.
	 */
	bool is_file_invalid;
	/* Otherwise such a queue is removed once it has not changed for this long. */
	int64_t unused_s;
	const char *own_host; /* The host that has the problems of dispatcher_list_problems(). */
	struct alert_delivery delivery; /* The settings that all receivers share. */
	queue_warn_fn *warn;
	void *ctx;

	int dir; /* STORE/pending, or -1. */
	char names[RECEIVERS_MAX][QUEUE_DIR_NAME_SIZE];
	struct receiver_queue queues[RECEIVERS_MAX];
};

/* Opens the queues.  Errors are only reported, because a queue also works from memory. */
void dispatcher_open(struct dispatcher *d, int store);
void dispatcher_close(struct dispatcher *d);
/* Returns the queue that has this directory, or NULL. */
struct receiver_queue *dispatcher_find_queue(struct dispatcher *d, int dir);

/*
 * Queues a message for each receiver, with the alerts that are routed to it.  `url` is the address
 * of the web page, or "".  Fails with ENOMEM.
 */
int dispatcher_add_alerts(struct dispatcher *d, const struct alert *alerts, size_t count,
                          const char *url, struct err *e);
/* Queues the resolutions of forgotten jobs and hosts for the receivers that track incidents. */
void dispatcher_add_forgotten(struct dispatcher *d, struct jobs *j, int64_t now_ns);

/* Describes each broken receiver as a problem of a host.  Returns the number of problems. */
size_t dispatcher_list_problems(const struct dispatcher *d,
                                struct host_problem ret[DISPATCHER_PROBLEMS_MAX]);

#endif
