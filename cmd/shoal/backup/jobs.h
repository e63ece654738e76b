/* jobs: the extra steps needed to restore a store of vigil or of the vigil server. */
#ifndef SHOAL_CMD_SHOAL_BACKUP_JOBS_H
#define SHOAL_CMD_SHOAL_BACKUP_JOBS_H

#include "backup/copy.h"
#include "base/buf.h"

/* The vigil directories that this restore has locked.  A zero-initialized list is empty. */
struct job_dirs {
	struct job_dir *at;
	size_t count;
};

/*
 * Restores an event store of KIND_VIGIL, KIND_SERVER or KIND_SERVER_MESSAGES.  An existing store
 * that has no jobs of its own is moved away and replaced.
 */
enum restore_result jobs_restore_events(struct job_dirs *d, struct restore_job *j, struct err *e);

/*
 * Returns true if this restore has restored the event store to which the job table or the runs
 * directory at `target` belongs.
 */
bool jobs_were_events_restored(const struct job_dirs *d, enum kind_id kind, const char *target);

/*
 * Unlocks the directories, runs `vigil adopt` to transfer the old host's jobs to this host, and
 * removes retired hosts from a server's store.
 */
int jobs_finish(struct job_dirs *d, int backup, const char *old_host, struct err *e);

#endif
