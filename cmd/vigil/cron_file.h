/* cron_file: the table that vigil crontab is given, and its place among the tables of the host. */
#ifndef SHOAL_CMD_VIGIL_CRON_FILE_H
#define SHOAL_CMD_VIGIL_CRON_FILE_H

#include <limits.h>
#include <stdbool.h>

#include "cron_sources.h"

struct cron_file {
	struct cron_sources host; /* as it will be once the table is installed */
	struct cron_table *table; /* in host */
	char root[PATH_MAX];      /* of the system to which the table belongs; "" for this one */
};

/* Reads a file, stdin for "-", or the user's own table for NULL.  Exits on failure. */
void cron_file_open(struct cron_file *f, const char *path, bool is_system);

/* Does the command of a line begin with the name of a user, and not with a program? */
bool cron_begins_with_user(const struct crontab *c, const struct crontab_line *job);

/* Is there a program of that name in a value of PATH? */
bool cron_is_in_path(struct span path, struct span name);

#endif
