/*
 * environments: stores the encrypted environments of queued commands.
 *
 * An environment is many times larger than a job, so a job has only its id.  The newest event of
 * the stream $env-ID has the whole text, as a JSON string.
 */
#ifndef SHOAL_CMD_SAGARUN_ENVIRONMENTS_H
#define SHOAL_CMD_SAGARUN_ENVIRONMENTS_H

#include "store/store.h"

/*
 * Adds an environment to the commit that submits its jobs.  The store skips the event if it already
 * has the environment.  Exits after an error.
 */
void environments_add(struct commit *c, const struct evlog *log, struct span encrypted);

/* Appends the environment with this id, or nothing if it is missing.  Exits after an error. */
void environments_read(struct buf *to, struct evlog *log, struct span id);

/* Deletes the environments to which no job refers.  Exits after an error. */
void environments_remove_unused(struct saga_store *store);

#endif
