/*
 * streams: the input and output of a command that is run several times.
 *
 * Each attempt reads the same input where that is possible, and only the output of the final
 * attempt is shown.
 */
#ifndef SHOAL_CMD_GUARD_STREAMS_H
#define SHOAL_CMD_GUARD_STREAMS_H

#include <regex.h>
#include <stdbool.h>
#include <sys/types.h>

#include "guard.h"

/* ---- input_pipe.c */

#define PIPE_HEAD_LEN   256
#define PIPE_SHELLS_MAX 8

/* An enclosing shell that also has the pipe, and how much it had read before the first attempt. */
struct pipe_shell {
	pid_t pid;
	pid_t child; /* The child of that shell from which we descend. */
	uint64_t read_bytes;
};

/* A pipe that the command inherits.  Descriptors that are not needed are -1. */
struct input_pipe {
	int fd;
	const char *name; /* The argument of the command that names the pipe, or NULL. */
	/* These three members describe the pipe before the first attempt. */
	bool is_complete; /* All writers have closed the pipe. */
	int size;
	char head[PIPE_HEAD_LEN];
	int copy;     /* Holds all data of a complete pipe. */
	int original; /* A duplicate of fd, which keeps the pipe open while fd is a replay. */
	int watch;    /* An epoll instance that records whether data has arrived. */
	/* The chain polls this while the command runs, because `watch` misses splice(2). */
	struct pollfd arrival;
	int async; /* The pipe, opened again with O_ASYNC. */
	struct pipe_shell shells[PIPE_SHELLS_MAX];
	size_t shell_count;
	bool warns_in_doubt; /* The pipe is standard input, or an argument names it. */
	bool is_replaced, has_warned;
};

enum pipe_loss {
	PIPE_INTACT,      /* A retry gets all data. */
	PIPE_MAYBE_READ,  /* A retry may miss some data. */
	PIPE_PARTLY_READ, /* A retry misses some data. */
	PIPE_EXHAUSTED    /* The pipe had data, but a retry would read nothing. */
};

/* Returns false if fd is neither a readable pipe nor a socket on standard input. */
bool input_pipe_open(struct input_pipe *p, int fd, const char *name);
enum pipe_loss input_pipe_loss(const struct input_pipe *p);
/* Replaces p->fd with a new copy of the data, if the pipe was complete and has been read. */
int input_pipe_replay(struct input_pipe *p, struct err *e);
void input_pipe_close(struct input_pipe *p);

/* ---- input.c */

#define INPUT_FD_LAST   9 /* The highest descriptor that a POSIX shell can redirect. */
#define INPUT_PIPES_MAX 16

struct retry_input {
	int fd;
	/* Offset to which the input is rewound for each attempt, or -1 if it cannot be rewound. */
	off_t start;
	/* The inherited standard input while retries read a reopened file, or 0. */
	int inherited;
	/* Marks the descriptors above 2 that are rewound before a retry. */
	bool is_rewound[INPUT_FD_LAST + 1];
	struct spool copy;
	struct input_pipe pipes[INPUT_PIPES_MAX];
	size_t pipe_count;
};

/*
 * Prepares the input for repeated attempts.  With `keep`, all of standard input is read first.
 * Returns false if that fails or is interrupted by a signal or the deadline, and then records the
 * reason in *end.  Call retry_input_close() in either case.
 */
bool retry_input_open(struct retry_input *in, const struct chain *c, bool keep,
                      struct guard_result *end);
int retry_input_rewind(struct retry_input *in, struct err *e);

/*
 * Rewinds, before a retry, the input files above descriptor 2 that were at offset 0 when we
 * started, and replays complete pipes.  Warns once for each other pipe that may have been read.
 */
int retry_input_prepare_retry(struct retry_input *in, struct err *e);

/* Returns a pipe that the attempts have read to its end and that cannot be replayed, or NULL. */
const struct input_pipe *retry_input_find_exhausted(const struct retry_input *in);

void retry_input_close(struct retry_input *in);

/* ---- output.c */

/*
 * Returns a relay that writes to the chain's current stdout and stderr, with both streams in mode
 * RELAY_OFF.
 */
struct relay chain_new_relay(const struct chain *c);

/*
 * Runs the rest of the chain with its output going to the relay, if that is open, and collects the
 * output.
 */
void chain_run_with_relay(struct chain *c, const struct chain_link *l, struct relay *r,
                          struct guard_result *ret);

/* Writes the remaining output, within the chain's deadline, and closes the relay. */
void chain_flush_output(const struct chain *c, struct relay *r, struct guard_result *end);

/* The patterns of --on-output, which last as long as the process. */
struct line_patterns {
	regex_t *list;
	size_t count;
};

void parse_on_output_option(struct line_patterns *patterns, const struct opts *o);

/*
 * Searches the kept output.  Returns 1 if a line matches any of the patterns, 0 if not, or -1 on
 * error.  A line over 64 KiB is searched in pieces, and a match cannot
 * contain a NUL.  A signal or the deadline ends the search with 0, and is recorded in *end.
 */
int chain_search_output(const struct chain *c, const struct relay *r,
                        const struct line_patterns *patterns, struct guard_result *end,
                        struct err *e);

#define ERROR_TAIL_SIZE 400

/* Copies the last lines of the error output that the relay holds back or keeps, or else "". */
void read_error_tail(const struct relay *r, bool only_held, char ret[ERROR_TAIL_SIZE]);

/* ---- last_output.c */

/* Saves the standard output that the relay has kept in the file `path`, or warns. */
void save_last_output(const char *path, struct relay *r);

/*
 * Prints the output that was saved in `path`, instead of running the command.  Returns false if the
 * file cannot be opened.
 */
bool print_saved_output(struct chain *c, const struct chain_link *l, const char *path,
                        struct guard_result *ret);

#endif
