/*
 * jobs_forgotten: the incidents that ended because their job or host was removed from the table.
 *
 * Pure.  People need no message about a job that they have removed, but PagerDuty would keep its
 * incident open forever.  The list is not saved with the table.  A replay of the events after the
 * saved table rebuilds it, so a program must take the list before it saves the table.
 */
#ifndef SHOAL_VIGIL_TABLE_JOBS_FORGOTTEN_H
#define SHOAL_VIGIL_TABLE_JOBS_FORGOTTEN_H

#include "vigil/table/jobs.h"

/*
 * Appends a notification (vigil/notify/notification.h) that resolves these incidents, and empties
 * the list.  Returns false and appends nothing if there is no such incident.
 */
bool jobs_take_forgotten(struct jobs *j, struct buf *to, int64_t now_ns);

#endif
