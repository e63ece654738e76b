/*
 * send: hands the records of this host to the server that it has joined.
 *
 * Events behind the cursor `server` of the event store go there in reports (vigil/report.h), the
 * oldest first, and the word of the host with the last one.  The cursor moves when the server has
 * taken them: a server that is away, slow or full delays nothing but this.  A server that
 * has lost records asks for the state of all jobs, and gets it in the same check (resync.h).
 */
#ifndef SHOAL_CMD_VIGIL_SEND_H
#define SHOAL_CMD_VIGIL_SEND_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "vigil/job_store.h"

#define VIGIL_PORT 8520

#define SEND_MS        40000 /* for all reports of one time: the next one begins each minute */
#define SEND_SILENT_NS (INT64_C(3600) * 1000000000)

struct server_link {
	const char *url;
	/* The key of the hosts, or a token for https://; one line, or nothing.  It is borrowed. */
	struct span secret;
};

enum sent {
	SENT_ALL,    /* the server knows all, and tells of it */
	SENT_LATER,  /* it did not answer: the next time will do */
	SENT_NOTHING /* it has been silent for SEND_SILENT_NS: who hears of troubles now? */
};

/*
 * Send all that is new.  *why gets a line for people when there is something to say: that the
 * server is silent or back, once each, and that it has refused records.  The host is in the table
 * of s, by its last word.
 */
enum sent send_reports(struct job_store *s, const struct server_link *to, const char *host,
                       struct buf *why);

/* Ask the server whether it takes reports from here. */
int send_hello(const struct server_link *to, const char *host, struct err *e);

#endif
