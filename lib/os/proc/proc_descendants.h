/*
 * proc_descendants: finds and signals all processes that a command has started, for proc.c and the
 * watchdog.
 *
 * These are the members of the command's process group, and all processes that have the command's
 * mark, a random string, in their environment.  A process that creates its own group or session,
 * such as timeout(1), setsid(1) or a daemon, still has its initial environment.  A control group
 * (os/proc/cgroup.h), if there is one, contains all descendants.  Without it or an adopter,
 * processes that cleared their environment or belong to another user are missed.
 */
#ifndef SHOAL_OS_PROC_PROC_DESCENDANTS_H
#define SHOAL_OS_PROC_PROC_DESCENDANTS_H

#include <sys/types.h>

#include "os/proc/cgroup.h"
#include "os/proc/leftover.h"
#include "os/proc/proc_shell.h"

#define PROC_MARK_MAX      64
/* The variable with the marks of all wrappers around a process, separated by spaces. */
#define PROC_MARK_VARIABLE "SHOAL_GUARDS"

struct proc_descendants {
	pid_t pid; /* The command, or 0 to select only processes that have the mark. */
	/*
	 * A pidfd for `pid`, or 0. It is needed if the process is not our child, because its pid
	 * may then be reused.
	 */
	int pidfd;
	bool own_group;   /* pid leads a process group */
	const char *mark; /* A unique string in the environment of the descendants, or NULL. */
	const struct proc_subshells *subshells; /* Also counted, unless it is NULL. */
	const struct cgroup *cgroup;            /* The command's control group, or NULL. */
	/* Adds the processes that this rule includes, and excludes its daemons; or NULL. */
	const struct leftovers *leftovers;
	/* All processes below `adopter` count too, except for `watchdog`.  0 means no adopter. */
	pid_t adopter, watchdog;
	bool is_one_session; /* only the processes of `session` count */
	pid_t session;
	/* If set, a process counts only if this returns true.  Without a mark, that is enough. */
	bool (*accepts)(pid_t pid, const void *arg);
	const void *arg;
};

/*
 * Sends a signal once to each descendant.  TERM is not sent to the command of a nested wrapper,
 * because that wrapper forwards it.
 */
void proc_descendants_signal(const struct proc_descendants *r, int signal);

/* Returns true if any descendant, even of another user, is still alive and not a zombie. */
bool proc_descendants_alive(const struct proc_descendants *r);

/* Returns the highest pid of a descendant outside r->pid and its group, or 0. */
pid_t proc_descendants_find(const struct proc_descendants *r);
/* Appends those descendants to *ret. */
void proc_descendants_list(const struct proc_descendants *r, struct leftover_list *ret);

#endif
