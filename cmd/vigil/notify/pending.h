/*
 * pending: the messages that `vigil check` has yet to deliver to its receivers.
 *
 * Each receiver has a queue, the directory STORE/pending/LABEL.HASH, with a file for each message
 * and the file `status`, which describes the last failure.  Messages are added while the store is
 * locked.  They are delivered after it is unlocked, by a process for each receiver, so a receiver
 * that hangs delays neither the other receivers nor the next check.
 *
 * The hash identifies the receiver (receiver_hash()).  A new receiver takes over the queue of a
 * removed receiver with the same label, so that correcting a URL loses no message.
 */
#ifndef SHOAL_CMD_VIGIL_PENDING_H
#define SHOAL_CMD_VIGIL_PENDING_H

#include "vigil/notify/receiver_list.h"
#include "vigil/table/jobs_forgotten.h"

#define PENDING_MESSAGES_MAX 1000
#define PENDING_NAME_LEN     20 /* A message's name is its time in nanoseconds, as digits. */
/* The queue for messages from before the first valid receiver, which takes it over. */
#define PENDING_UNASSIGNED   "unassigned"

/* ---- pending.c: the files */

/* The state of a queue after a failed delivery. */
struct queue_status {
	uint64_t message;       /* The name of the message that has failed. */
	uint64_t tries;         /* The number of consecutive failures. */
	uint64_t requests_done; /* As in struct alert_delivery. */
	uint64_t retry_at_ns;   /* The wall time until which the receiver asked us to wait. */
	char error[ERR_MSG_MAX];
};

struct queue_listing {
	size_t count;
	uint64_t first, second, last; /* The names of these messages, or 0 if they do not exist. */
};

/*
 * Opens STORE/pending, and creates it first if `creates` is true.  Fails with EPERM if it belongs
 * to another user, who could otherwise choose what is passed to our commands.
 */
int pending_open(const char *store, bool creates, struct err *e);
/* Opens the queue of a receiver, after creating it or taking it over if necessary. */
int pending_open_queue(int pending, const struct receiver_list *all, const struct receiver *r,
                       struct err *e);
/* Returns true if the name of a queue belongs to one of the receivers. */
bool pending_queue_is_used(const char *name, const struct receiver_list *all);
/* Removes the queues that have no receiver and have not changed for a week. */
void pending_expire_queues(int pending, const struct receiver_list *all, int64_t now_ns);

int pending_list_messages(int queue, struct queue_listing *ret, struct err *e);
/* Adds a message durably.  A full queue loses its oldest message, with a warning. */
int pending_add_message(int queue, const char *label, struct span message, int64_t now_ns,
                        struct err *e);
int pending_read_message(int queue, uint64_t message, struct buf *to, struct err *e);
int pending_remove_message(int queue, uint64_t message, struct err *e);
/* A missing or damaged status is read as zeros, and a status without tries is not stored. */
void pending_read_status(int queue, struct queue_status *ret);
void pending_write_status(int queue, const struct queue_status *status);

/* Prints a line for each queue with messages and for a server outage.  Returns the line count. */
size_t pending_print(const char *store, bool as_json);

/* ---- pending_send.c: the part of a check that uses receivers */

struct check_receivers {
	struct receiver_list all;
	bool is_file_invalid;
	int dir;                  /* STORE/pending, or -1. */
	int queue[RECEIVERS_MAX]; /* The queue of each receiver, or -1. */
	struct buf message;       /* The message of this check, if it has made one. */
	/* True for a receiver whose copy of that message could not be stored. */
	bool is_unqueued[RECEIVERS_MAX];
};

/*
 * Reads the receivers from the file `given`, or else from the default file, and opens their queues.
 * Errors are only printed, because the check must still print its alerts.
 */
void check_receivers_open(struct check_receivers *c, const char *given, const char *store,
                          int64_t now_ns);
/* Queues the resolutions of forgotten jobs and hosts for the receivers that track incidents. */
void check_receivers_enqueue_forgotten(struct check_receivers *c, struct jobs *j, int64_t now_ns);
/* Adds c->message to the queues. */
void check_receivers_enqueue(struct check_receivers *c, int64_t now_ns);
/* Delivers the messages of all queues in parallel, and waits for the results. */
void check_receivers_deliver(const struct check_receivers *c);
void check_receivers_close(struct check_receivers *c);

#endif
