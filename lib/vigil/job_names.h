/*
 * job_names: names for commands that have none, for vigil crontab.
 *
 * Pure.  A name comes from the words of the command alone: /usr/local/bin/backup.sh --all is
 * "backup", cd /srv && php artisan queue:work is "php-artisan".  So it is the same whatever else
 * stands in the table.  When it is taken, digits of a checksum of the line follow it.
 */
#ifndef SHOAL_VIGIL_JOB_NAMES_H
#define SHOAL_VIGIL_JOB_NAMES_H

#include <stdbool.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"

#define JOB_NAMES_LEN_MAX 60

struct job_names {        /* a zeroed one has no names */
	struct span user; /* whose names the next calls are about: each user has their own */
	struct buf taken;
};

void job_names_done(struct job_names *n);

/* That one is taken.  Only the bytes that a name may have count. */
void job_names_add(struct job_names *n, struct span name);

/*
 * A name for a command that is not taken yet; now it is.  `when` tells two runs of the same command
 * apart.  ENOMEM.
 */
int job_names_make(struct job_names *n, struct span command, struct span when,
                   char ret[JOB_NAMES_LEN_MAX + 1], struct err *e);

#endif
