/*
 * pending: delivers and shows the queues of `vigil check` (vigil/notify/dispatcher.h).
 *
 * Messages are added while the store is locked.  They are delivered after it is unlocked, by a
 * process for each receiver, so a receiver that hangs delays neither the others nor the next check.
 */
#ifndef SHOAL_CMD_VIGIL_PENDING_H
#define SHOAL_CMD_VIGIL_PENDING_H

#include "vigil/notify/dispatcher.h"

/*
 * Reads the receivers from the file `given`, or else from the default file, and opens their queues.
 * Errors are only printed, because the check must still print its alerts.
 */
void pending_open(struct dispatcher *d, const char *given, const struct job_store *store);
/* Delivers the messages of all queues in parallel, and waits for the results. */
void pending_deliver_and_close(struct dispatcher *d);

/* Prints a line for each queue with messages and for a server outage.  Returns the line count. */
size_t pending_print(const char *store, bool as_json);

#endif
