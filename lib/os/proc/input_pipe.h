/*
 * input_pipe: gives each attempt the whole content of a pipe or socket.
 *
 * An attempt reads from a pipe of ours, called the feed.  We copy data from the source into the
 * feed without consuming it, and consume it only after the attempt has read it, because the rest
 * may belong to an enclosing loop.
 *
 * Two processes would copy the same data, so they take turns.  A process whose attempt is not
 * reading takes its data back out of the feed, and leaves the turn to a waiting process.
 */
#ifndef SHOAL_OS_PROC_INPUT_PIPE_H
#define SHOAL_OS_PROC_INPUT_PIPE_H

#include <poll.h>

#include "os/proc/proc.h"
#include "os/spool.h"

#define INPUT_PIPES_MAX 20 /* The limit counts descriptors, even if they share a pipe. */

/* A pipe or socket that the command inherits.  Offsets count from the start of the input. */
struct input_pipe {
	char name[24];
	ino_t inode;
	bool is_socket;
	/* The command's descriptors of this pipe (`to`), each with a saved duplicate (`from`). */
	struct proc_fd fds[INPUT_PIPES_MAX];
	size_t fd_count;
	int source;     /* The first of the duplicates. */
	int feed;       /* The write end of the attempt's pipe, or -1 after the end of the input. */
	int scratch[2]; /* A pipe through which we read the source, since tee(2) needs one. */
	bool is_large;  /* The feed has more than one page. */
	char *window;   /* The latest data of the source, from window_start to window_end. */
	uint64_t window_start, window_end;
	uint64_t consumed;    /* How far any attempt has read, which is within the window. */
	uint32_t crc;         /* The CRC-32C of the consumed data. */
	uint64_t sent;        /* How much the current attempt's feed has received. */
	int64_t moved_ns;     /* When the feed last received data, or the attempt last read some. */
	bool has_turn;        /* No other process copies data from the source in this way. */
	int64_t next_turn_ns; /* After giving up a turn, we take none before this time. */
	struct spool kept;    /* All data up to window_end, unless `loss` is set. */
	struct err loss;
};

/* Replaces the command's descriptors with a new feed, until input_pipe_end(). */
int input_pipe_begin(struct input_pipe *p, struct err *e);

/*
 * Moves data without blocking.  Call it again when *ret is ready, or at *wake_ns, which it may
 * lower.  After an error, the command must be killed before the feed is closed.
 */
int input_pipe_serve(struct input_pipe *p, struct pollfd *ret, int64_t *wake_ns, struct err *e);

/* Restores the descriptors, and consumes what the attempt has read. */
void input_pipe_end(struct input_pipe *p);

/*
 * Closes the feed.  A remaining reader would take that for the end of the input, so a background
 * process then holds the feed open, and with `feeds` passes on the rest of the input.
 */
void input_pipe_release(struct input_pipe *p, bool feeds);
void input_pipe_close(struct input_pipe *p);

#endif
