/*
 * leftover: the rule that says which processes belong to a command, and so hold its locks.
 *
 * These are the command and all of its descendants, of any user, except daemons.  A daemon is a
 * process in another session whose standard error is not the command's.  A session alone is not
 * enough, because su(1) and Python's start_new_session put real work into another session.  No
 * process is a daemon until the command has exited by itself, because a command that was stopped
 * may have been waiting for that process.
 *
 * A wrapper adopts orphans, so it finds every descendant among its children.  A process that cannot
 * adopt them relies on the processes that are already known, and on proc_descendants.h.
 */
#ifndef SHOAL_OS_PROC_LEFTOVER_H
#define SHOAL_OS_PROC_LEFTOVER_H

#include <stdint.h>
#include <sys/types.h>

/* The name of the processes that only watch a command or keep its locks.  They never count. */
#define LEFTOVER_HELPER_NAME "shoal-guard"
#define LEFTOVER_LIST_MAX    16

/* The processes that a command has left running, or the first of them. */
struct leftover_list {
	unsigned count;
	pid_t pid[LEFTOVER_LIST_MAX];
};

struct leftovers {
	/* Processes that started before this process are excluded.  0 turns the rule off. */
	pid_t first;
	uint64_t first_tick; /* Its start time. */
	pid_t parent; /* Its children belong to the command; 0 if there is no such process. */
	pid_t spared; /* A child of `parent` that does not belong to the command, or 0. */
	pid_t group, session;
	dev_t stderr_device;
	ino_t stderr_inode;
	bool is_stderr_null;
	bool spares_daemons; /* The command has exited by itself. */
	struct leftover_list found;
};

/* Records the command's standard error, which is our descriptor `fd`. */
void leftover_set_stderr(struct leftovers *l, int fd);

/* Returns true if the process is alive and descends from the command. */
bool leftover_includes(const struct leftovers *l, pid_t pid);

/* Returns true if the process looks like a daemon, whether or not the command has exited. */
bool leftover_is_detached(const struct leftovers *l, pid_t pid);
bool leftover_is_daemon(const struct leftovers *l, pid_t pid);

#endif
