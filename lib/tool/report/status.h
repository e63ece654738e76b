/*
 * status: implements --status-fd N, which writes one line of JSON for each event.
 *
 *	status_begin(&st, "acked");
 *	status_seq(&st, "last", seq);
 *	if (status_end(&st, &e) < 0) ...
 *
 * This writes {"event":"acked","last":"00000000000000000042"} in a single write.  Report an event
 * only after it is durable.  Without --status-fd, these functions do nothing.
 */
#ifndef SHOAL_TOOL_REPORT_STATUS_H
#define SHOAL_TOOL_REPORT_STATUS_H

#include "tool/opt.h"

struct status {
	int fd; /* The descriptor to write to, or -1 without --status-fd. */
	struct buf line;
};

#define STATUS_NONE      \
	(struct status)  \
	{                \
		.fd = -1 \
	}

/*
 * Handles --status-fd.  Exits with status 64 unless the argument is a descriptor that is open for
 * writing.  The descriptor becomes close-on-exec, so that no child keeps it open, and SIGPIPE is
 * ignored from now on.
 */
void status_option(struct status *st, const struct opts *o);

void status_begin(struct status *st, const char *event);
void status_seq(struct status *st, const char *key, uint64_t seq);
void status_u64(struct status *st, const char *key, uint64_t v);
void status_u64_string(struct status *st, const char *key,
                       uint64_t v); /* Writes a JSON string, for numbers that may exceed 2^53. */
void status_text(struct status *st, const char *key, const char *s);
/* Adds a member whose value is already JSON text. */
void status_json(struct status *st, const char *key, const char *p, size_t len);

/*
 * Finishes and writes the line.  Returns -1 if the write fails, for example because the disk is
 * full or the reader has exited.
 */
int status_end(struct status *st, struct err *e);
void status_done(struct status *st);

#endif
