/*
 * targets: delivers the server's queues (vigil/notify/dispatcher.h) on worker threads, and follows
 * the changes of the receivers file.
 */
#ifndef SHOAL_VIGILD_TARGETS_H
#define SHOAL_VIGILD_TARGETS_H

#include <uv.h>

#include "daemon/dispatch.h"
#include "vigil/notify/dispatcher.h"
#include "vigil/notify/test_message.h"

struct vigild;

struct notify_target {
	uv_work_t work;
	bool is_busy;
	uint64_t last_id;         /* The newest message at the start of the last round. */
	enum queue_result result; /* The result of that round. */
	int64_t retry_at_ns;      /* When the next round is due, by clock_mono_ns(). */
};

/* The state of api_test.c.  The receivers are not replaced while a test uses them. */
struct receiver_test {
	struct pending_call pending;
	uv_work_t work;
	bool is_busy;
	char host[RECORD_HOST_MAX + 1];
	struct test_message message;
	struct buf results;
};

struct targets {
	struct receiver_list options; /* The receivers from --notify and --webhook. */
	const char *file_option;      /* The argument of --receivers, or NULL. */
	struct dispatcher
	    *receivers; /* The receivers of the file, and then those of the options. */
	struct notify_target list[RECEIVERS_MAX];
	size_t count;
	/* Checksums of the file as last seen and last read.  Alerts wait while they differ. */
	uint64_t seen_version, read_version;
	int64_t seen_ns;
	struct err file_error; /* Its code is 0 unless the last edit is invalid. */
	char own_host[RECORD_HOST_MAX + 1];
	struct receiver_test test;
	uint64_t failures;
	atomic_bool stop;
};

/* Replaces t->receivers, without closing the previous value.  A failure leaves it unchanged. */
int targets_read(struct targets *t, struct err *e);
void targets_open(struct vigild *d);
/* Returns false while a change of the file has yet to take effect.  Call this periodically. */
bool targets_follow_file(struct vigild *d);
/* Starts a round for each idle target that is due.  Call this periodically. */
void targets_deliver_pending(struct vigild *d);
/* Cancels the deliveries in progress.  Call targets_close() after the event loop has ended. */
void targets_stop(struct targets *t);
void targets_close(struct targets *t);

/* Returns how many notifications the slowest target has yet to accept, even if removed. */
size_t targets_waiting(const struct targets *t);

#endif
