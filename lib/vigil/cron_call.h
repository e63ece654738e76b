/*
 * cron_call: finds the calls of vigil in the command of a crontab line.
 *
 * Pure.  It reads the command as cron and the shell would, also inside sh -c '...', and accepts
 * arguments that vigil would refuse: a line with a wrong option is a job that never starts.
 */
#ifndef SHOAL_VIGIL_CRON_CALL_H
#define SHOAL_VIGIL_CRON_CALL_H

#include <stdbool.h>

#include "base/span.h"
#include "vigil/shell_words.h"

enum cron_verb { CRON_CHECK, CRON_RUN, CRON_START, CRON_PING, CRON_END, CRON_VERBS };

/* A span has p NULL if the argument is missing or its value is unknown. */
struct cron_call {
	enum cron_verb verb;
	struct span name; /* empty, with p set, if it is missing */
	struct span every, grace, fails;
	struct span store;           /* of -s */
	const struct shell_env *env; /* as vigil will see it */
	bool is_conditional;         /* it follows &&, ||, if, or a program such as flock */
	bool is_delayed;             /* another program has to end first */
	bool has_changed_dir;        /* relative paths may not be relative to HOME */
	bool is_store_unknown;       /* as after sudo, after ". FILE", or with -s "$(...)" */
};

/* The call and its spans are valid until fn returns. */
typedef void cron_call_fn(const struct cron_call *call, void *arg);

/*
 * Calls fn for each call of vigil in a command, which still has cron's backslashes.  env has the
 * variables that cron sets; NULL: none.
 */
void cron_calls_each(struct span command, const struct shell_env *env, cron_call_fn *fn, void *arg);

#endif
