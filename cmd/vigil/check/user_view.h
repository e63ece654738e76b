/*
 * user_view: the part of root's shared store that each user may see.
 *
 * The file users/UID belongs to that user.  It contains the length of the user's job table, the
 * table itself, and lines as described in handover.h: the last run and the last failed run of each
 * job with their output, the state of each job, and the recent runs without output, newest first.
 * The file is not synced, because any check can rebuild it.
 */
#ifndef SHOAL_CMD_VIGIL_USER_VIEW_H
#define SHOAL_CMD_VIGIL_USER_VIEW_H

#include <sys/types.h>

#include "vigil/store/job_store.h"

/*
 * Updates the views of all users if the store has new events.  If one view fails, continues with
 * the other users, and the next call retries.
 */
int user_views_write(struct job_store *s, struct err *e);
void user_view_remove(int store, uid_t uid);

/*
 * Returns the job table from our own view and stores its lines in *ret_lines.  Returns NULL if we
 * have no view.
 */
struct jobs *user_view_read(int store, struct buf *ret_lines);

#endif
