/* notices: collects the skip reasons and problems that tools inside a run send to vigil run. */
#ifndef SHOAL_CMD_VIGIL_NOTICES_H
#define SHOAL_CMD_VIGIL_NOTICES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "tool/job_notice.h"
#include "vigil/run/run_record.h"

struct run_notices {
	struct job_listener listener;
	struct job_verdict verdict;
	struct buf problems; /* The last problem list that arrived completely. */
	struct buf pending;  /* The problem list that is being received. */
	uint32_t pending_count;
	bool has_gap; /* True if an entry of the pending list was lost. */
};

/* Starts to listen for notices.  *n must be zeroed. */
void notices_open(struct run_notices *n);

/*
 * Stops listening after the command has ended.  Sets `end`, `skip`, skip_detail and `problems` in
 * its record, and passes the verdict to an enclosing wrapper.  If is_shared is true, status 75
 * without a reason means that another host holds the lock.  The record then points into *n.
 */
void notices_finish(struct run_notices *n, bool is_shared, struct run_record *r);

void notices_done(struct run_notices *n);

#endif
