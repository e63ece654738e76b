/*
 * user_view: what each user may see of the store that root keeps for all.
 *
 * The file users/UID belongs to the user.  It has the length of the user's table, the table, and
 * lines as in handover.h: the last run of each job with its output, the state of each job, and the
 * last runs without output, the newest first.  It is not synced, because each check can rebuild it.
 */
#ifndef SHOAL_CMD_VIGIL_USER_VIEW_H
#define SHOAL_CMD_VIGIL_USER_VIEW_H

#include <sys/types.h>

#include "vigil/job_store.h"

/*
 * Brings all views up to date, if the store has new events.  After a failure it goes on with the
 * other users, and the next call tries again.
 */
int user_views_write(struct job_store *s, struct err *e);
void user_view_remove(int store, uid_t uid);

/* Returns the table of our own view and sets *ret_lines, or returns NULL if we have no view. */
struct jobs *user_view_read(int store, struct buf *ret_lines);

/* Calls fn for the runs in the lines, as view_each() does; with an id, for that run with output. */
int user_view_each(const struct buf *lines, const char *id, job_record_fn *fn, void *arg,
                   struct err *e);

#endif
