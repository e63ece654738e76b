/*
 * handover: transfers a user's jobs between root's check and that user's own check
 * (vigil/run/claim.h).
 *
 * A claim and a user's view both contain lines of the form "TAG TYPE ID DATA", with one record per
 * line.  The check that takes over the jobs adds these records to its store.  It then knows when
 * each job is due, and which alerts have already been sent.
 */
#ifndef SHOAL_CMD_VIGIL_HANDOVER_H
#define SHOAL_CMD_VIGIL_HANDOVER_H

#include <sys/types.h>

#include "check/collect.h"

enum line_tag {
	LINE_LAST_RUN = 'L',   /* A run with its output. */
	LINE_FAILED_RUN = 'F', /* The last failed run with its output, for vigil show. */
	LINE_RUN = 'R',        /* A run without its output, for vigil log. */
	LINE_STATE = 'H',      /* The state of a job, or the record that its alert was sent. */
};

void record_line_put(struct buf *b, enum line_tag tag, const struct run_record *r);
/* Parses the next valid line and advances *rest past it.  Returns false at the end. */
bool record_line_next(struct span *rest, char *ret_tag, struct run_record *ret);

/*
 * Looks up the uid for a user name or number.  Returns false if this host does not know the user.
 */
bool user_id_of(const char *name, uid_t *ret);
/* Returns true if the job belongs to this user on this host. */
bool job_belongs_to_user(const struct job_entry *job, struct span user);

/* Appends the handover lines for one job. */
void handover_put_job(struct job_store *s, const struct job_entry *job, struct buf *b);
/* Appends the handover lines for all jobs of a user that have run at least once. */
void handover_put_user_jobs(struct job_store *s, uid_t uid, struct buf *b);

/*
 * Adds the jobs in handover lines to the store, and commits them.  The text is not trusted, so all
 * jobs are assigned to `uid`.
 */
int handover_import_jobs(struct collector *c, uid_t uid, struct span lines, struct err *e);

/* Forgets all jobs of a user, and commits that.  Returns the number of jobs, or -1 on error. */
int handover_forget_jobs(struct collector *c, uid_t uid, struct err *e);

#endif
