/*
 * queue_dir: the files of the messages that receivers have yet to accept.
 *
 * Each receiver has the directory STORE/pending/LABEL.HASH, with a file for each message and the
 * file `status`.  The name of a message is its id, which is its time in nanoseconds.  The hash
 * identifies the receiver wherever its line is (receiver_hash()).  The file `history` lists the
 * alerts that were recently queued, so that the dispatcher does not queue them again.
 */
#ifndef SHOAL_VIGIL_NOTIFY_QUEUE_DIR_H
#define SHOAL_VIGIL_NOTIFY_QUEUE_DIR_H

#include "base/buf.h"
#include "vigil/notify/delivery_queue.h"

#define QUEUE_DIR_PARENT     "pending"
#define QUEUE_DIR_FORMAT     "%s.%016jx"
#define QUEUE_DIR_NAME_SIZE  48
/* The queue for messages that may belong to an invalid line. */
#define QUEUE_DIR_UNASSIGNED "unassigned"

struct queue_status {
	uint64_t failures;    /* The number of consecutive rounds that have left messages. */
	uint64_t retry_at_ns; /* The wall time until which the receiver asked us to wait. */
	char error[ERR_MSG_MAX];
	char
	    warning[ERR_MSG_MAX]; /* From the last accepted message, as in struct alert_delivery. */
};

struct queue_listing {
	size_t count;
	uint64_t first, last; /* The ids of these messages, or 0. */
};

/*
 * Opens a directory, and creates it first if `creates` is true.  Fails with EPERM if it belongs to
 * another user, who could otherwise choose what is passed to our commands.
 */
int queue_dir_open(int parent, const char *name, bool creates, struct err *e);

/* Visits each queue in the directory `pending`, which may be -1. */
typedef void queue_dir_fn(int queue, const char *name, void *arg);
void queue_dir_each(int pending, queue_dir_fn *fn, void *arg);

/* Unless `to` is NULL, also appends a struct queued_message for each message, in any order. */
struct queue_listing queue_dir_list(int queue, struct buf *to);
/* Writing and removing are durable. */
int queue_dir_write(int queue, uint64_t id, struct span message, struct err *e);
int queue_dir_read(int queue, uint64_t id, struct buf *to, struct err *e);
int queue_dir_remove(int queue, uint64_t id, struct err *e);
/* Removes the files whose names contain `part`. */
void queue_dir_remove_files(int queue, const char *part);

/* Also restores the state of q and its messages.  A missing or damaged status is read as zeros. */
struct queue_status queue_dir_read_status(int queue, struct delivery_queue *q);
/* Errors are ignored, because a lost status only makes the next attempt come sooner. */
void queue_dir_write_status(int queue, const struct queue_status *s,
                            const struct delivery_queue *q);

#endif
