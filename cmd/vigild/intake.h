/*
 * intake: stores the records that clients send.  All records that arrive in one iteration of the
 * event loop are written with one commit and one sync, and then the clients get their replies.
 */
#ifndef SHOAL_VIGILD_INTAKE_H
#define SHOAL_VIGILD_INTAKE_H

#include <uv.h>

#include "daemon/dispatch.h"
#include "vigil/run/run_record.h"

#define INTAKE_PING_BUCKETS 1024

struct vigild;

/*
 * A client that waits for the commit.  The struct must be the first member of its owner.
 */
struct intake_wait {
	struct pending_call pending;
	struct intake *intake;
	struct intake_wait *next, **prev_next;
	/*
	 * Called to reply to the client once its records are durable and in the table.  If the
	 * commit fails, the intake replies with the error instead.  The struct is freed
	 * afterwards.
	 */
	void (*done)(struct vigild *d, struct intake_wait *w);
	const char *reply; /* The text of the reply if `done` is NULL. */
};

struct intake {
	struct vigild *d;
	uv_check_t turn; /* Runs at the end of each iteration of the event loop. */
	uv_idle_t awake; /* Keeps the event loop from blocking while clients wait. */
	struct intake_wait *first, **last;
	bool has_records;
	/* Which ping jobs have uncommitted records, indexed by a checksum of the job's name. */
	bool has_ping_records[INTAKE_PING_BUCKETS];
	/*
	 * True if a failed commit has dropped records of clients that still wait.  `why` has the
	 * error.
	 */
	bool has_lost;
	struct err why;
	bool is_full; /* True if the last commit failed because the disk was full. */
	/* True if the store can accept no more records, and the server is shutting down. */
	bool failed;
};

void intake_open(struct intake *in, struct vigild *d);
void intake_close(struct intake *in);

/*
 * Adds a record to the next commit.  Fails with EINVAL for an invalid record.  It can also fail on
 * a full disk, because a full batch is committed first.
 */
int intake_add(struct intake *in, const struct run_record *r, struct err *e);
/*
 * Makes the HTTP call wait for the next commit.  The intake keeps a copy of `owner`, which
 * begins with a struct intake_wait.
 */
void intake_wait_for(struct intake *in, const void *owner, size_t size, struct http_call *c);
/* Commits the added records now.  This is for records that no client waits for. */
int intake_commit(struct intake *in, struct err *e);
/*
 * Commits now if this ping job has uncommitted records, so that the table shows its current state.
 * The record of the next ping depends on that state.
 */
int intake_flush_ping_job(struct intake *in, struct span job, struct err *e);

#endif
