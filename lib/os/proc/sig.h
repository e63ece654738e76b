/*
 * sig: reads signals from a descriptor instead of being interrupted by them.
 *
 * sig_open() blocks a set of signals and returns a descriptor that reports them (signalfd), to be
 * polled with others.  No work is done in signal handlers.  A signal that is ignored when
 * sig_open() is called stays ignored (nohup, a shell's background job): it is not reported.
 */
#ifndef SHOAL_OS_PROC_SIG_H
#define SHOAL_OS_PROC_SIG_H

#include <signal.h>

#include "base/err.h"

struct sig {
	int fd;          /* readable when a signal is pending; close-on-exec */
	sigset_t before; /* the mask that sig_close() restores; children should get it, too */
};

struct sig_received {
	int signal;
	/* Sent by the terminal, for example on Ctrl-C, to its whole foreground group. */
	bool from_kernel;
	pid_t sender;
};

/*
 * The signals that wrappers forward to their command: HUP INT QUIT TERM USR1 USR2 WINCH CONT.  The
 * list also has CHLD, by which a wrapper notices that the command has stopped or that an adopted
 * process has ended.  It ends with 0.
 */
extern const int sig_forwarded[];

/*
 * Blocks the signals in a 0-terminated list and opens a descriptor that reports them.  Call
 * sig_close() later.
 */
int sig_open(struct sig *s, const int *signals, struct err *e);

/* Reads the next pending signal into *ret.  Returns 1, or 0 if no signal is pending. */
int sig_next(const struct sig *s, struct sig_received *ret);

/*
 * Returns true if this process has received INT from its terminal.  sig_next() records that by
 * itself.  A signal handler records it with sig_set_ctrl_c(), which can also clear the record.
 */
bool sig_has_ctrl_c(void);
void sig_set_ctrl_c(bool has_ctrl_c);

/* Reads an INT that is blocked and still pending, so that sig_has_ctrl_c() includes it. */
void sig_read_pending_int(void);

/* Returns true for the signals that ask a process to end: HUP, INT, QUIT and TERM. */
bool sig_is_termination(int signal);

/* Reads all pending signals, and returns the first that asks us to end, or 0. */
int sig_next_termination(const struct sig *s);

/*
 * Between these two calls Ctrl-Z does not stop us, and a TSTP that arrives is discarded.
 * sig_hold_stop() returns false, and needs no release, if sig_forwarded is not open or TSTP is
 * ignored.
 */
bool sig_hold_stop(void);
void sig_release_stop(void);

/* Stops this process with TSTP, TTIN or TTOU, even while sig_hold_stop() is in effect. */
void sig_stop_now(int signal);

/*
 * Restores the signal mask and closes the descriptor.  A signal that is still pending then has its
 * usual effect.
 */
void sig_close(struct sig *s);

/*
 * Between these two calls, writing to a pipe or socket whose other end is closed fails with EPIPE
 * instead of raising SIGPIPE.  Use them where MSG_NOSIGNAL is not available.  Both preserve errno.
 */
void sig_pipe_off(sigset_t *before);
void sig_pipe_on(const sigset_t *before);

/*
 * Makes a write beyond `ulimit -f` fail with EFBIG instead of killing us.  Unlike SIG_IGN, this is
 * not inherited by the commands that we run.
 */
void sig_survive_file_limit(void);

/* Returns the name of a signal, such as "TERM", or "unknown" if it has no name. */
const char *sig_name(int signal);

/*
 * Returns the number of the signal with this name, given without "SIG", or 0 if there is no such
 * signal.
 */
int sig_by_name(const char *name);

#endif
