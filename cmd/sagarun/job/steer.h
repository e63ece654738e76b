/* steer: the verbs with which an operator watches and steers many jobs at once. */
#ifndef SHOAL_CMD_SAGARUN_JOB_STEER_H
#define SHOAL_CMD_SAGARUN_JOB_STEER_H

#include "selection.h"

/* ---- bulk.c: abort and retry for a selection.  Both return the exit status. */

struct bulk_command {
	struct saga_store *store;
	const struct saga_selection *selection;
	const char *why;
	bool trusts;
};

int abort_selected_jobs(const struct bulk_command *c);
int retry_selected_jobs(const struct bulk_command *c);

/*
 * Returns the exit status of a verb that has acted on `count` selected jobs.  If it has found
 * nothing to act on, it says so and fails, so that a mistyped name does not look like a success.
 */
int report_bulk_result(size_t count, const char *action, int status);

/* ---- change.c: jobs that are still queued. */

extern const struct opt change_options[];
int sagarun_change(struct opts *o);

/*
 * Keeps a signal for the worker that begins the job.  Returns false, after reading the journal
 * again, if the job is no longer queued.
 */
bool keep_signal_for_job(struct saga_store *store, struct saga_journal *j,
                         const struct saga_record *signal);

/* ---- pause.c */

int sagarun_pause(struct opts *o);
int sagarun_continue(struct opts *o);

/* ---- queues.c */

extern const struct opt queues_options[];
int sagarun_queues(struct opts *o);

#endif
