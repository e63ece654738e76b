/*
 * relay: the output of a job on its way to where it went before, with its end kept.
 *
 * The command's stdout and stderr are what they were, as far as it can tell: a terminal stays one,
 * and a regular file is written by the command itself, so that it sees a full disk; the end of the
 * file is read when the command has ended.  All else goes through a pipe: one for both, where both
 * went to the same place, so that their order stays.  When nobody reads our output any more, the
 * command learns of it by SIGPIPE.
 */
#ifndef SHOAL_CMD_VIGIL_RELAY_H
#define SHOAL_CMD_VIGIL_RELAY_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/span.h"
#include "os/proc/proc.h"
#include "os/proc/supervise.h"

#define RELAY_PIECE 4096 /* a pipe that is ready takes as much without blocking */

struct relay_stream {
	int to;       /* 1 or 2 */
	int from;     /* our end of the pipe; -1: there is none, or it is over */
	int write_fd; /* the command's end, until it has started */
	bool is_file;
	off_t start; /* where the command began to write to the file */
	char piece[RELAY_PIECE];
	size_t at, len; /* of it, not yet written */
};

struct output_relay {
	struct relay_stream stream[2];
	struct buf tail; /* the last output; private, see relay_tail() */
};

/* Look at stdout and stderr, and make the pipes; keep: false: the command gets both as they are. */
int relay_open(struct output_relay *r, bool keep, struct err *e);
/* The descriptors for the command: their count, at most 2. */
size_t relay_fds(const struct output_relay *r, struct proc_fd fds[2]);
/* It has started. */
void relay_started(struct output_relay *r);

/* Name the descriptors to wait for, and carry on what is ready. */
void relay_watch(const struct output_relay *r, struct supervision *s);
void relay_carry(struct output_relay *r, const struct supervision *s);

/*
 * The command has ended: carry over what it has written.  If a process that it has left still holds
 * a pipe, wait briefly for its output, and then let a detached process forward the rest.  For a
 * file, wait as briefly for the process group of the command; 0: it has no group of its own.
 * Returns a signal that ends us meanwhile, or 0.
 */
int relay_finish(struct output_relay *r, pid_t group, const struct sig *sig);

/* The last output, at most max bytes from the beginning of a character; relay_close() frees it. */
struct span relay_tail(struct output_relay *r, size_t max);
void relay_close(struct output_relay *r);

#endif
