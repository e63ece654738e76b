/*
 * sagarun: the command line of the saga engine, sagarun(1).
 *
 * This directory handles options, messages and exit statuses, and connects the modules.  The logic
 * of sagas is in lib/sagarun, and lib/sagarun/state/saga.h has an overview.
 *
 * Each folder uses only the folders above it in this list, which scripts/lint-layers checks:
 *
 *   store/   the journals, their locks, and whose records are trusted
 *   saga/    definitions, the runner of one saga, and the records of operators
 *   script/  sagas whose steps come from a script
 *   job/     submitting jobs, and waiting for them
 *   manage/  selecting, reporting and continuing sagas of any kind
 *   worker/  the processes of `sagarun work`
 *   verbs/   the command line of each verb
 */
#ifndef SHOAL_CMD_SAGARUN_H
#define SHOAL_CMD_SAGARUN_H

#include "tool/opt.h"

/*
 * Exit statuses that are specific to sagarun.  In addition, 0 means that the saga has committed,
 * and 1 that it has failed and was rolled back.
 */
enum sagarun_exit {
	STATUS_STUCK = 3, /* An operator must decide how the saga continues. */
	/* A signal stopped the runner, or the saga waits longer than the runner does. */
	STATUS_SUSPENDED = 4,
	STATUS_CONFLICT = 5 /* A different saga already has this id. */
};

#endif
