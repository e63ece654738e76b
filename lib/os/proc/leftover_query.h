/*
 * leftover_query: asks the holder of a lock on this host which leftovers it is waiting for.
 *
 * The holder listens on an abstract socket only while its command has ended and leftovers remain.
 * The socket is named after the holder's id, so it works with every store and for every user.
 */
#ifndef SHOAL_OS_PROC_LEFTOVER_QUERY_H
#define SHOAL_OS_PROC_LEFTOVER_QUERY_H

#include "base/buf.h"
#include "base/id.h"
#include "os/proc/leftover.h"

/* Returns the holder's socket, or -1.  Call leftover_reply() when it is readable. */
int leftover_listen(const char owner[ID_HEX_LEN]);
void leftover_reply(int listener, const struct leftover_list *list);

/* Returns true, and sets *ret, if the holder keeps its lock only for leftovers. */
bool leftover_query(const char owner[ID_HEX_LEN], struct leftover_list *ret);

/* Appends text such as "process 12 (rsync), process 13 (ssh)" to a list in *to. */
void leftover_put_labels(struct buf *to, const struct leftover_list *list);

#endif
