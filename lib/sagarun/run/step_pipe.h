/* step_pipe: observes a pipe that the attempts of a step read directly, without a copy. */
#ifndef SHOAL_SAGARUN_RUN_STEP_PIPE_H
#define SHOAL_SAGARUN_RUN_STEP_PIPE_H

#include <stdbool.h>
#include <sys/types.h>

#include "base/err.h"

struct step_pipe {
	int fd;
	int size;  /* The unread bytes before the first attempt. */
	int watch; /* An inotify descriptor that reports a read, or -1. */
	/* The probe is a process in the writer's process group, which replies on this socket. */
	int probe_socket;
	pid_t probe;
};

/* Begins to observe standard input.  No signal may be blocked yet. */
int step_pipe_open(struct step_pipe *p, struct err *e);
void step_pipe_close(struct step_pipe *p);

/* Returns true unless it is certain that no attempt has read from the pipe. */
bool step_pipe_was_read(const struct step_pipe *p);
bool step_pipe_has_writer(const struct step_pipe *p);

/*
 * Returns true if a signal has killed the script's processes.  The reader of a killed writer sees
 * an ordinary end of its input, and may succeed with half of the data before it is stopped itself.
 */
bool step_pipe_was_interrupted(const struct step_pipe *p);

#endif
