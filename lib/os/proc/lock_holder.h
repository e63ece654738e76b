/*
 * lock_holder: finds the process that holds a lock of os/file.h, and whether it is running or
 * stopped.
 *
 * The kernel does not report the owner of an open file description lock, but /proc/PID/fdinfo shows
 * the locks of each open file to the process's user and to root.  The search takes milliseconds, so
 * use it only to explain a wait that has already been long.
 */
#ifndef SHOAL_OS_PROC_LOCK_HOLDER_H
#define SHOAL_OS_PROC_LOCK_HOLDER_H

#include <sys/types.h>

#define LOCK_HOLDER_NAME 64

enum holder_state {
	HOLDER_RUNS,
	HOLDER_STOPPED, /* Stopped by SIGSTOP, SIGTSTP or a debugger; SIGCONT resumes it. */
	HOLDER_FROZEN   /* Its control group is frozen, as in a paused container. */
};

struct lock_holder {
	pid_t pid;                   /* 0 if the holder is not visible to us. */
	char name[LOCK_HOLDER_NAME]; /* The name of the holder's program. */
	enum holder_state state;
};

/* Finds another process that has locked the given byte of this open file. */
void lock_holder_find(int fd, off_t byte, struct lock_holder *ret);

/* Returns true if the process has locked this byte of the open file, under any of its names. */
bool lock_is_held_by(pid_t pid, int fd, off_t byte);

/* Like lock_is_held_by(), but only if a signal has stopped the process.  It is cheap otherwise. */
bool lock_is_held_by_stopped(pid_t pid, int fd, off_t byte);

#endif
