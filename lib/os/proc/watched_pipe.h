/*
 * watched_pipe: measures how much of standard input the attempts of a command read.  That input
 * must be a pipe or a socket.
 */
#ifndef SHOAL_OS_PROC_WATCHED_PIPE_H
#define SHOAL_OS_PROC_WATCHED_PIPE_H

#include <stdint.h>

#include "os/proc/detached.h"

struct watched_pipe {
	struct detached
	    feeder;  /* It serves the command's pipe (input_pipe.h), and may outlive us. */
	pid_t probe; /* A process in the writer's process group. */
	int feeder_socket, probe_socket; /* The two processes reply on these sockets. */
};

struct pipe_reads {
	uint64_t bytes;
	uint32_t crc;
	bool is_unknown; /* The feeder has failed, or was killed. */
};

/*
 * Replaces `fd`, a copy of standard input, with the pipe for the command.  No signal may be blocked
 * yet.  Close `fd` before watched_pipe_close().
 */
int watched_pipe_open(struct watched_pipe *p, int fd, struct err *e);
void watched_pipe_close(struct watched_pipe *p);

/* Describes the data that the attempts have read so far. */
struct pipe_reads watched_pipe_measure(const struct watched_pipe *p);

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
