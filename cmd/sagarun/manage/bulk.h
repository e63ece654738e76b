/* bulk: aborts or retries a selection of jobs. */
#ifndef SHOAL_CMD_SAGARUN_BULK_H
#define SHOAL_CMD_SAGARUN_BULK_H

#include "manage/selection.h"

/* If a worker begins any job of a commit, the commit fails, and its jobs are handled singly. */
#define BULK_JOBS_MAX 256u

struct bulk_command {
	struct saga_store *store;
	const struct saga_selection *selection;
	const char *why;
	bool trusts;
};

/* Both return the exit status. */
int abort_selected_jobs(const struct bulk_command *c);
int retry_selected_jobs(const struct bulk_command *c);

/*
 * Returns the exit status of a verb that has acted on `count` selected jobs.  If it has found
 * nothing to act on, it says so and fails, so that a mistyped name does not look like a success.
 */
int report_bulk_result(size_t count, const char *action, int status);

/* Clears the failures of this name.  Exits if no job of this name has failed. */
void clear_failed_jobs(struct saga_store *store, const char *name, const char *why);

#endif
