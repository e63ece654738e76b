/*
 * streams: the input and output of a command that is run several times.
 *
 * Each attempt reads the same input where that is possible, and only the output of the final
 * attempt is shown.
 */
#ifndef SHOAL_CMD_GUARD_STREAMS_H
#define SHOAL_CMD_GUARD_STREAMS_H

#include <regex.h>
#include <sys/types.h>

#include "guard.h"
#include "os/proc/input_pipe.h"

/* ---- input.c */

#define INPUT_FD_LAST 9 /* The highest descriptor that a POSIX shell can redirect. */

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
