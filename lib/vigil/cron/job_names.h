/*
 * job_names: proposes job names for the commands in a crontab, for vigil crontab.
 *
 * Pure.  A name appears in alerts, so it comes from the program and never from an argument, which
 * may be a secret.  /usr/local/bin/backup.sh --all becomes "backup", and cd /srv && php artisan
 * queue:work becomes "artisan".  If the name is already in use, digits from a checksum of the line
 * are appended.
 */
#ifndef SHOAL_VIGIL_CRON_JOB_NAMES_H
#define SHOAL_VIGIL_CRON_JOB_NAMES_H

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"

#define JOB_NAMES_LEN_MAX 60

struct job_names { /* The names in use.  A zeroed struct is empty. */
	/* The user to whom the next calls apply.  Each user has a separate set of names. */
	struct span user;
	struct buf taken; /* The caller frees this buffer. */
};

/* Marks a name as in use by the current user. */
void job_names_add(struct job_names *n, struct span name);

/*
 * Makes an unused name for a command, and marks it as in use.  `when` is the line's schedule, which
 * distinguishes two lines with the same command.  Fails with ENOMEM.
 */
int job_names_make(struct job_names *n, struct span command, struct span when,
                   char ret[JOB_NAMES_LEN_MAX + 1], struct err *e);

/* Copies the file name of a shell command's main program, or "" if the program is not known. */
void job_names_find_program(struct span command, char ret[JOB_NAMES_LEN_MAX + 1]);

#endif
