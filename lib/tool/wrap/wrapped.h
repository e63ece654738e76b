/*
 * wrapped: the messages and exit statuses that all wrappers share, on top of os/proc/command.h.
 */
#ifndef SHOAL_TOOL_WRAP_WRAPPED_H
#define SHOAL_TOOL_WRAP_WRAPPED_H

#include "os/proc/command.h"

/* The exit status or signal with which a wrapper will end. */
struct wrapped_end {
	int status;
	int signal;          /* If not 0, the wrapper dies of this signal instead of exiting. */
	bool is_output_late; /* the deadline came before the reader had accepted all output */
};

/*
 * Keeps a closed pipe or a limit on file sizes from killing the wrapper; its writes fail instead.
 * The command is not affected.  Call it before the wrapper writes anything.
 */
void wrapped_ignore_write_signals(void);

/* Prints a warning.  It can be used as the `warn` callback of a command or a relay. */
void wrapped_warn(void *arg, const struct err *e);

/* Returns a command with the usual settings. */
struct command wrapped_command(char *const *argv, const struct sig *sig);

/*
 * Runs a command to completion and releases its resources.  c->sig must be NULL.  The caller can
 * pass an error to tool_fail().
 */
int wrapped_run(struct command *c, struct err *e);

struct wrapped_end wrapped_end_of(const struct command *c);

/*
 * Writes the remaining output and closes the relay.  *end changes if that fails, takes until the
 * deadline (clock_mono_ns()), or is interrupted by a signal.  If *end has a signal already, a
 * stalled reader is not waited for.  If the command has outlived a termination signal, the wait is
 * limited to five seconds, after which *end gets that signal.
 */
void wrapped_flush(struct relay *r, const struct sig *sig, int64_t deadline_ns,
                   struct wrapped_end *end);

/* Makes the wrapper end by this signal, unless it is 0 or *end has a signal already. */
void wrapped_set_signal(struct wrapped_end *end, int signal);

/* Kills this process with end.signal if that is set, and returns end.status otherwise. */
int wrapped_status(struct wrapped_end end);

/*
 * Call this after the command has ended.  If a CI runner is cancelling the job, it waits for our
 * own signal and sets c->stop_request.  Even status 0 may then mean that the work was cut short.
 */
void wrapped_await_cancellation(struct command *c);

#endif
