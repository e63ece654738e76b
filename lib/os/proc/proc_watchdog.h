/*
 * proc_watchdog: a small process that stops a command when its wrapper cannot, for proc.c.
 *
 * The watchdog holds one end of a socket pair.  If the other end closes without a GOODBYE message,
 * the wrapper has died.  If the command's time limit passes, the wrapper is suspended or too slow.
 * In both cases the watchdog sends the stop signal to the command, and later KILL.
 */
#ifndef SHOAL_OS_PROC_PROC_WATCHDOG_H
#define SHOAL_OS_PROC_PROC_WATCHDOG_H

#include "os/proc/proc.h"

/* Starts the watchdog, before the command exists.  Sets p->watchdog_pid and p->watchdog_socket. */
int proc_watchdog_start(struct proc *p, const struct proc_spec *spec, struct err *e);

/*
 * Waits until the watchdog has left our process group, so that killing that group does not kill it,
 * too.  With own_group the watchdog is moved at its start, and this returns at once.
 */
int proc_watchdog_await_ready(const struct proc *p, struct err *e);

/*
 * Sends the command's pid and time limit to the watchdog, which supervises the command from then
 * on.  The child may call this itself before exec.
 */
void proc_watchdog_watch(const struct proc *p, const struct proc_spec *spec, pid_t pid);

/* Asks the watchdog to close its copy of a descriptor in watchdog_fds. */
void proc_watchdog_close_fd(const struct proc *p, int fd);

/* Asks the watchdog to exit, or to become the spare watchdog, without signalling the command. */
void proc_watchdog_dismiss(struct proc *p);

/* Sends p->leftovers to the watchdog, after the command has exited by itself. */
void proc_watchdog_spare_daemons(const struct proc *p);

/* Dismisses the watchdog and waits until it has exited. */
void proc_watchdog_stop(struct proc *p);

#endif
