/* notices: collects the skips and problems that tools inside a run report to vigil run. */
#ifndef SHOAL_CMD_VIGIL_NOTICES_H
#define SHOAL_CMD_VIGIL_NOTICES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "tool/job_notice.h"
#include "vigil/run_record.h"

struct run_notices {
	struct job_listener listener;
	struct job_verdict verdict;
	struct buf problems; /* the last complete list */
	struct buf pending;  /* the list that is arriving */
	uint32_t pending_count;
	bool has_gap; /* a problem of the pending list is missing */
};

/* *n is zeroed. */
void notices_open(struct run_notices *n);

/*
 * Stops listening, sets end, skip, skip_detail and problems in the record of a command that has
 * ended, and passes the verdict to an enclosing wrapper.  With is_shared, status 75 without a
 * reason means that another host holds the lock.  The record points into *n.
 */
void notices_finish(struct run_notices *n, bool is_shared, struct run_record *r);

void notices_done(struct run_notices *n);

#endif
