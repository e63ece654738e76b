/*
 * environ: builds the environment variables of a command that is started for a batch.
 *
 * The variables are EVLOG_STORE, and the sequences EVLOG_FIRST and EVLOG_LAST.  A batch of one
 * event also gets EVLOG_CORRELATION and EVLOG_CAUSATION, so that events that the command appends
 * refer to their cause, EVLOG_HASH, which identifies the event by its stream and id, and
 * EVLOG_TYPE.
 */
#ifndef SHOAL_EVLOG_CMD_ENVIRON_H
#define SHOAL_EVLOG_CMD_ENVIRON_H

#include "feed.h"

#define ENVIRON_MAX 10

/* Must be zero-initialized, and freed with environ_done(). */
struct environ {
	/* In the format of struct proc_spec.  Valid until the next environ_make(). */
	const char *v[ENVIRON_MAX + 1];
	/* private: */
	struct buf text;
	size_t n;
};

/*
 * Builds the variables for a batch.  If `consumer` is not NULL, also sets EVLOG_CURSOR to the
 * cursor's name and EVLOG_CONSUMER to our process id.
 */
int environ_make(struct environ *v, const struct evlog *s, const struct feed_batch *b,
                 const struct cursor_id *consumer, struct err *e);

/* Adds an entry in the format of struct proc_spec, which is borrowed, after environ_make(). */
void environ_add(struct environ *v, const char *entry);
void environ_done(struct environ *v);

#endif
