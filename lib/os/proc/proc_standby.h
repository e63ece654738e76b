/*
 * proc_standby: lets a parent stand in for the watchdog of its child's commands (proc.h).
 *
 * A watchdog has work to do only if its wrapper dies or a lease is lost.  A parent that waits for
 * the wrapper anyway can notice both, which saves a process.  The wrapper treats the parent as its
 * spare watchdog.  The parent keeps the descriptors and the pid that it is sent, and forks a real
 * watchdog when there is work.  If the parent dies, the wrapper starts a watchdog itself.
 */
#ifndef SHOAL_OS_PROC_PROC_STANDBY_H
#define SHOAL_OS_PROC_PROC_STANDBY_H

#include "os/fd_message.h"
#include "os/proc/proc.h"
#include "os/proc/proc_descendants.h"

/* Prepares a spare watchdog for the next command.  It comes with the descriptors to hold. */
struct watchdog_reuse {
	int kill_after_ms;
	int pipe_count; /* The first descriptors are the output pipes. */
	bool has_lease; /* The last descriptor is the lease_fd. */
	bool spares_daemons;
	char mark[PROC_MARK_MAX + 1];
};

struct proc_standby {
	int socket; /* It is -1 after proc_standby_close() and proc_standby_wake(). */
	/* private: */
	bool is_prepared;
	struct watchdog_reuse next;
	struct fd_message held;
	pid_t command;
};

/* Sets *ret for the wrapper, which has yet to be forked.  Close ret->socket after the fork. */
int proc_standby_open(struct proc_standby *s, struct proc_spare_watchdog *ret, struct err *e);
void proc_standby_close(struct proc_standby *s);

/*
 * Reads the wrapper's messages without waiting.  Call it after each command, and also soon after a
 * command has started, because the kernel limits the descriptors in the unread messages of a user.
 */
void proc_standby_read(struct proc_standby *s);

/* Forks a watchdog that takes over from here, and closes *s. */
void proc_standby_wake(struct proc_standby *s);

#endif
