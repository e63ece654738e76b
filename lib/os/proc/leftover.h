/*
 * leftover: decides which processes of a command that has exited still keep the command's lock.
 *
 * Every descendant may be doing the work that the lock protects, so it counts unless a rule here
 * excludes it.  A separate session alone is not enough, because su(1) gives one to its command.
 *
 * After a signal, a process in another session counts as a daemon only if its standard error is
 * /dev/null.  `su -c` and Python's start_new_session put real work into another session, which
 * would otherwise lose its lock.
 */
#ifndef SHOAL_OS_PROC_LEFTOVER_H
#define SHOAL_OS_PROC_LEFTOVER_H

#include <stdbool.h>
#include <sys/types.h>

/* The exclusions apply only to processes outside the command's session. */
struct leftover_rule {
	pid_t command;             /* The command, or 0 if it may have been reaped. */
	pid_t session;             /* The session in which the command was started. */
	bool skips_daemons;        /* See leftover_skip_daemons(). */
	bool skips_other_sessions; /* A terminal's signals do not reach those processes. */
	bool skips_other_users;    /* We may not signal those processes. */
	bool skips_unstoppable;    /* See leftover_is_unstoppable(). */
};

/*
 * Excludes the processes in other sessions whose standard error is /dev/null.  Does nothing if our
 * own standard error is /dev/null, because the command's workers have then inherited it.
 */
void leftover_skip_daemons(struct leftover_rule *rule);

/*
 * These are filters for proc_descendants.h, whose argument is a struct leftover_rule.  The second
 * accepts a process that counts, but that ignores TERM.
 */
bool leftover_counts(pid_t pid, const void *rule);
bool leftover_is_unstoppable(pid_t pid, const void *rule);

#endif
