/*
 * cron_file: the crontab that is passed to vigil crontab, and its relation to the crontabs
 * installed on the host.
 */
#ifndef SHOAL_CMD_VIGIL_CRON_FILE_H
#define SHOAL_CMD_VIGIL_CRON_FILE_H

#include <limits.h>
#include <stdbool.h>

#include "cron/cron_sources.h"

struct cron_file {
	/* The host's crontabs as they will be once the given crontab is installed. */
	struct cron_sources host;
	struct cron_table *table; /* The given crontab, which is an element of `host`. */
	/* Root directory of the system to which the crontab belongs, or "" for this system. */
	char root[PATH_MAX];
};

/*
 * Reads a crontab from a file, from stdin if `path` is "-", or from the user's own crontab if
 * `path` is NULL.  Exits on failure.
 */
void cron_file_open(struct cron_file *f, const char *path, bool is_system);

/* Returns true if the command of a line begins with a user name instead of a program. */
bool cron_begins_with_user(const struct crontab *c, const struct crontab_line *job);

/*
 * Returns true if a program with this name is in one of the directories of `path`, a value of PATH.
 */
bool cron_is_in_path(struct span path, struct span name);

#endif
