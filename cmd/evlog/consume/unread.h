/* unread: detects a command that accepts a batch after it has read only some of the lines. */
#ifndef SHOAL_EVLOG_CMD_UNREAD_H
#define SHOAL_EVLOG_CMD_UNREAD_H

#include "evlog/store/store.h"
#include "os/proc/coproc.h"

/*
 * Sends a batch as the child's whole input.  Returns a descriptor that keeps the unread bytes in
 * the pipe after the child exits, or -1 if the batch has a single line or /proc is missing.
 */
int unread_send_batch(struct coproc *child, struct span batch);

/* Closes that descriptor, and warns if the command of the consumer `name` has skipped lines. */
void unread_check_batch(int fd, const struct coproc *child, struct span batch, struct evlog *s,
                        const char *name);

#endif
