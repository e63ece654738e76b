/*
 * cron_call: finds the calls of vigil in the command of a crontab line.
 *
 * Pure.  The command is parsed as cron and the shell would parse it, including scripts in sh -c
 * '...'.  Arguments that vigil itself would reject are accepted, because a line with a wrong option
 * is a job that never starts and should cause an alert.
 */
#ifndef SHOAL_VIGIL_CRON_CRON_CALL_H
#define SHOAL_VIGIL_CRON_CRON_CALL_H

#include "base/span.h"
#include "vigil/cron/shell_words.h"

/*
 * This text ends the "cd DIR && command exec >>LOG" with which a wrapped line opens its log.  The
 * rest of the line always runs, and normally in the original directory.
 */
#define CRON_AFTER_LOG " && cd - >/dev/null; "

enum cron_verb { CRON_CHECK, CRON_RUN, CRON_START, CRON_PING, CRON_END, CRON_VERBS };

/*
 * A call of vigil in a crontab line.  A span's pointer is NULL if the argument is missing or its
 * value is unknown.
 */
struct cron_call {
	enum cron_verb verb;
	/* If these operands are missing, the span is empty but its pointer is not NULL. */
	struct span name, every;
	bool has_every; /* True if EVERY is given, even if it is empty or unknown. */
	struct span grace, fails;
	bool is_grace_unknown;
	struct span command; /* The text after "--", with its quotes. */
	bool has_no_output;
	struct span store;           /* The argument of -s. */
	const struct shell_env *env; /* The environment that vigil will see. */
	bool is_conditional;  /* True if the call follows &&, ||, if, or a program such as flock. */
	bool is_delayed;      /* True if another program must end before the call starts. */
	bool has_changed_dir; /* True after a cd, so relative paths may not be relative to HOME. */
	/*
	 * True if the store cannot be determined, as after sudo, after ".  FILE", or with -s
	 * "$(...)".
	 */
	bool is_store_unknown;
};

/*
 * Called for each call of vigil.  The call and its spans are valid only until the function returns.
 */
typedef void cron_call_fn(const struct cron_call *call, void *arg);

/*
 * Calls fn for each call of vigil in a command, which still contains cron's backslash escapes.
 * `env` holds the variables that cron sets, or is NULL.  Returns the number of calls, for which
 * fn may be NULL.
 */
int cron_calls_each(struct span command, const struct shell_env *env, cron_call_fn *fn, void *arg);

#endif
