/* watched_pipe: observes a pipe that the attempts of a command read directly, without a copy. */
#ifndef SHOAL_OS_PROC_WATCHED_PIPE_H
#define SHOAL_OS_PROC_WATCHED_PIPE_H

#include <stdbool.h>
#include <sys/types.h>

#include "base/err.h"

struct watched_pipe {
	int fd;
	int size;  /* The unread bytes before the first attempt. */
	int watch; /* An inotify descriptor that reports a read, or -1. */
	/* The probe is a process in the writer's process group, which replies on this socket. */
	int probe_socket;
	pid_t probe;
};

/* Begins to observe standard input.  No signal may be blocked yet. */
int watched_pipe_open(struct watched_pipe *p, struct err *e);
void watched_pipe_close(struct watched_pipe *p);

/* Returns true unless it is certain that no attempt has read from the pipe. */
bool watched_pipe_was_read(const struct watched_pipe *p);
bool watched_pipe_has_writer(const struct watched_pipe *p);

/*
 * Returns true if a signal has killed the script's processes.  The reader of a killed writer sees
 * an ordinary end of its input, and may succeed with half of the data before it is stopped itself.
 */
bool watched_pipe_was_interrupted(const struct watched_pipe *p);

#endif
