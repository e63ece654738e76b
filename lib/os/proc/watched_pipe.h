/*
 * watched_pipe: observes standard input while the attempts of a command read it directly, without a
 * copy.  It must be a pipe or a socket.
 */
#ifndef SHOAL_OS_PROC_WATCHED_PIPE_H
#define SHOAL_OS_PROC_WATCHED_PIPE_H

#include <stdbool.h>
#include <sys/types.h>

#include "base/err.h"

struct watched_pipe {
	int fd;   /* A borrowed copy of standard input. */
	int size; /* The unread bytes before the first attempt. */
	/* The writer had finished before then, so the size shows every read, without a probe. */
	bool was_complete;
	int watch; /* A descriptor that becomes readable when data may have been read, or -1. */
	/* The probe is a process in the writer's process group, which replies on this socket. */
	int probe_socket;
	pid_t probe;
};

/* Begins to observe standard input.  No signal may be blocked yet. */
int watched_pipe_open(struct watched_pipe *p, int fd, struct err *e);
void watched_pipe_close(struct watched_pipe *p);

/* Returns true unless it is certain that no attempt has read from the pipe. */
bool watched_pipe_was_read(const struct watched_pipe *p);

/*
 * Returns true if a signal has killed the script's processes, and has thus closed the pipe.  The
 * reader of a killed writer sees an ordinary end of its input, and may succeed with half of the
 * data before it is stopped itself.
 */
bool watched_pipe_was_interrupted(const struct watched_pipe *p);

bool pipe_has_writer(int fd);
int pipe_count_unread(int fd);
bool pipe_has_ended(int fd); /* The pipe has neither a writer nor unread data. */

#endif
