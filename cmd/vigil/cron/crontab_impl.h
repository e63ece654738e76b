/* crontab_impl: declarations that the parts of vigil crontab share. */
#ifndef SHOAL_CMD_VIGIL_CRONTAB_IMPL_H
#define SHOAL_CMD_VIGIL_CRONTAB_IMPL_H

#include <limits.h>

#include "cron/cron_sources.h"
#include "vigil/cron/job_names.h"

/* ---- cron_file.c */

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

/* ---- cron_wrap.c */

/*
 * Reserves the job names that lines already use, and the names that are proposed for the crontabs
 * before `table`, which may be NULL.  This gives a job the same name in the list and with --wrap.
 */
void cron_reserve_names(struct job_names *n, const struct cron_sources *s,
                        const struct cron_table *table);

/*
 * Proposes a job name for the line that `c` has just returned.  Returns false if the line is not a
 * job, is already monitored, or comes from shoal's own cron file.  The name is then empty.
 */
bool cron_propose_name(struct job_names *n, const struct cron_table *t, const struct crontab *c,
                       const struct crontab_line *line, char ret[JOB_NAMES_LEN_MAX + 1]);

/*
 * Replaces the text of a crontab in `s` with a version whose jobs use vigil run.  Warns about each
 * line that it must leave unchanged.
 */
void cron_wrap_table(const struct cron_sources *s, struct cron_table *t);

/*
 * Warns if the status of a line hides a failure, and prints the wrapped and corrected line.  `name`
 * comes from cron_propose_name().
 */
void cron_warn_if_failure_hidden(const struct cron_table *t, const struct crontab *c,
                                 const struct crontab_line *line, const char *name);

/* ---- cron_warn.c */

/*
 * Warns about wrapped lines whose runs no vigil check will collect, and about lines that use the
 * same job name.  `only` is the crontab in `s` to examine, or NULL for all.  `root` is the root
 * directory of their system.
 */
void cron_warn_about_wrapped_lines(const struct cron_sources *s, const struct cron_table *only,
                                   const char *root);

#endif
