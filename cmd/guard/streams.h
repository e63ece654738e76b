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

#define INPUT_FD_LAST   9  /* The highest descriptor that a POSIX shell can redirect. */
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
	uint64_t sent;        /* How much the current attempt's feed has received. */
	int64_t moved_ns;     /* When the feed last received data, or the attempt last read some. */
	bool has_turn;        /* No other backoff copies data from the source. */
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

/* Returns true if the attempt has left a process that could still read the feed. */
bool input_pipe_end(struct input_pipe *p);

/*
 * Closes the feed.  A remaining reader would take that for the end of the input, so a background
 * process then holds the feed open, and with `feeds` passes on the rest of the input.
 */
void input_pipe_release(struct input_pipe *p, bool feeds);
void input_pipe_close(struct input_pipe *p);

/* ---- input.c */

struct retry_input {
	int fd;
	/* Offset to which the input is rewound for each attempt, or -1 if it cannot be rewound. */
	off_t start;
	/* The inherited standard input while retries read a reopened file, or 0. */
	int inherited;
	/* Marks the descriptors above 2 that are rewound before a retry. */
	bool is_rewound[INPUT_FD_LAST + 1];
	struct spool copy;
	struct input_pipe *pipes;
	size_t pipe_count;
	size_t pipe_fd_count; /* Includes the descriptors that exceed INPUT_PIPES_MAX. */
	bool has_readers;     /* The last attempt has left processes that can read a pipe. */
};

struct input_options {
	bool reads_first; /* Read all of standard input before the first attempt (--stdin). */
	bool is_stream;   /* The attempts read pipes directly, and nothing is kept. */
};

/*
 * Prepares the input for repeated attempts.  Returns false if that fails or is interrupted by a
 * signal or the deadline, and then records the reason in *end.  Call retry_input_close() in either
 * case.
 */
bool retry_input_open(struct retry_input *in, const struct chain *c, struct input_options options,
                      struct guard_result *end);

/* Call these around each attempt.  The first rewinds the files, and gives each pipe a new feed. */
int retry_input_begin(struct retry_input *in, bool is_retry, struct err *e);
void retry_input_end(struct retry_input *in);

/* Fails if a retry would miss some of the input that an attempt has read. */
int retry_input_check(const struct retry_input *in, struct err *e);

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
void save_last_output(const char *path, char *const *command, struct relay *r);

/*
 * Prints the output that was saved in `path`, instead of running the command.  Returns false if the
 * file cannot be opened, or holds the output of another command.
 */
bool print_saved_output(struct chain *c, const struct chain_link *l, const char *path,
                        struct guard_result *ret);

#endif
