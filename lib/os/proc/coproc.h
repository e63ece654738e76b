/*
 * coproc: a child process that receives bytes on its stdin and sends back lines of replies.
 *
 * It is used for jq, evlog-sqlite, and the commands of evlog handle, consume and project.  Input is
 * queued, replies are buffered, and every wait serves all pipes at once, so the two processes
 * cannot deadlock.  It is not an error here if the child exits before reading all input; the caller
 * checks its exit status.
 *
 * If a signal arrives during a wait, the caller gets COPROC_SIGNAL and reads the signal from its
 * struct sig.  No function here raises SIGPIPE.
 */
#ifndef SHOAL_OS_PROC_COPROC_H
#define SHOAL_OS_PROC_COPROC_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/id.h"
#include "base/span.h"
#include "os/proc/command.h"
#include "os/proc/sig.h"

#define COPROC_STDERR_MAX 4096 /* How many bytes from the end of the child's stderr are kept. */
/* Limit on buffered, unread replies; above it the child has to wait. */
#define COPROC_AHEAD_MAX  (4u << 20)
#define COPROC_FDS_MAX    8

/* The processes that end when the child is stopped. */
enum coproc_reach {
	COPROC_GROUP,   /* Its process group, which is enough for a helper such as jq. */
	COPROC_SESSION, /* Also other groups, such as that of timeout(1), but not daemons. */
	/* All descendants, even after the child has exited.  See is_only_child in proc.h. */
	COPROC_ALL
};

struct coproc_spec {
	char *const *argv;
	const char *const *env; /* as in struct proc_spec */
	const struct sig *sig;  /* Signals that interrupt a wait, or NULL. */
	bool replies_on_3;      /* The child replies on descriptor 3 and shares our stdout. */
	bool no_replies;        /* The child sends no replies and shares our stdout. */
	bool keep_stderr;       /* Keep the end of the child's stderr instead of passing it on. */
	bool tee_stderr;        /* Keep the end of the child's stderr and also pass it on. */
	bool tee_stdout;        /* With no_replies: handle the child's stdout like its stderr. */
	bool tees_lines;        /* Pass on only whole lines; see holds_lines in relay.h. */
	int kill_after_ms;      /* Time between TERM and KILL when the child is stopped. */
	const struct proc_fd *fds; /* Extra descriptors for the child: above 3, or its stdin. */
	size_t fd_count;           /* at most COPROC_FDS_MAX */
	enum coproc_reach reach;
	int watchdog_fd;                            /* see watchdog_fds in struct proc_spec */
	int lease_fd;                               /* as in struct proc_spec */
	struct proc_spare_watchdog *spare_watchdog; /* as in struct proc_spec */
	/*
	 * Called just before the command starts, unless NULL.  If it returns -1, the command does
	 * not run.
	 */
	int (*before)(void *arg, struct err *e);
	/* Gets the replies, and the output that is kept or passed on, until the child has ended. */
	void (*on_output)(void *arg, struct span data);
	void *arg;
};

enum coproc_result {
	COPROC_FAILED = -1, /* An error occurred, which *e describes. */
	COPROC_TIMEOUT,     /* the deadline came first */
	COPROC_READY,       /* the condition that was waited for is true */
	COPROC_END,         /* The child has closed its end of the pipe. */
	COPROC_SIGNAL       /* a signal is pending in spec.sig */
};

/*
 * A running child.  The members command.proc (pid, ended, code) and err are public.  coproc_done()
 * accepts a zeroed struct.
 */
struct coproc {
	struct command command;
	struct buf err; /* The end of the child's stderr, if it is kept. */
	/* private: */
	struct relay relay; /* Carries the child's stderr. */
	int to, from;       /* Our ends of the pipes to and from the child, or -1 once closed. */
	bool replies_on_3;
	bool end_input;
	void (*on_output)(void *arg, struct span data);
	void *arg;
	char mark[ID_HEX_LEN + 1]; /* Identifies the descendants, or is empty. */
	/* Input for the child; the bytes from `sent` onward are not written yet. */
	struct buf queue;
	size_t sent;
	/* Output of the child; the bytes from `taken` onward have not been returned yet. */
	struct buf replies;
	size_t taken, scanned;
};

/*
 * Starts the child as a COMMAND_WORKER (see command.h).  Fails like proc_start(), with
 * PROC_NOT_FOUND, PROC_NOT_EXECUTABLE or an errno value.
 */
int coproc_start(struct coproc *c, const struct coproc_spec *spec, struct err *e);

/* Queues a copy of the bytes for the child's stdin.  The next function that waits writes them. */
void coproc_send(struct coproc *c, const void *p, size_t n);

/* Closes the child's stdin as soon as all queued bytes are written. */
void coproc_end_input(struct coproc *c);

/*
 * Writes the queued input.  Returns COPROC_READY when all of it is written, or COPROC_END if the
 * child has stopped reading.
 */
enum coproc_result coproc_flush(struct coproc *c, int64_t deadline_ns, struct err *e);

/*
 * Reads the child's next reply line, without its LF.  The line is borrowed until the next call.  A
 * final line without an LF is returned, too.  Returns COPROC_FAILED with EMSGSIZE if the line is
 * longer than `max` bytes.
 */
enum coproc_result coproc_read_line(struct coproc *c, size_t max, struct span *ret,
                                    int64_t deadline_ns, struct err *e);

/*
 * Reads all remaining replies, which are borrowed until the next call.  Fails with EMSGSIZE if
 * there are more than `max` bytes.
 */
enum coproc_result coproc_read_rest(struct coproc *c, size_t max, struct span *ret,
                                    int64_t deadline_ns, struct err *e);

/* Returns the replies that were read and not returned yet; borrowed like a line. */
struct span coproc_unread(const struct coproc *c);

/*
 * Waits for the child to exit, and returns COPROC_READY with its status in c->command.proc.code.
 * Meanwhile queued input is written and replies are buffered; replies beyond COPROC_AHEAD_MAX are
 * dropped.
 */
enum coproc_result coproc_wait(struct coproc *c, int64_t deadline_ns, struct err *e);

/*
 * Sends TERM to the child, and KILL after kill_after_ms.  Afterwards c->command.proc.code is its
 * exit status.
 */
int coproc_stop(struct coproc *c, struct err *e);

/* Frees *c, and kills the child if it is still running. */
void coproc_done(struct coproc *c);

#endif
