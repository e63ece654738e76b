/* jlog: declarations shared by the files of jlog(1), the command-line tool for structured logs. */
#ifndef SHOAL_CMD_JLOG_JLOG_H
#define SHOAL_CMD_JLOG_JLOG_H

#include <sys/stat.h>

#include "base/buf.h"
#include "base/span.h"
#include "os/log.h"
#include "tool/opt.h"

/* Maximum number of fields that are common to all lines, including those that jlog adds. */
#define JLOG_FIELDS_MAX 64
#define JLOG_JOURNAL    "/run/systemd/journal/socket"

enum jlog_mode { JLOG_MESSAGE, JLOG_COMMAND };

/* A logger: the destination of the lines, their format, and the fields that every line has. */
struct jlog {
	enum jlog_mode mode;
	/* The arguments of --file and --journal, or NULL if the option is not given. */
	const char *file, *journal;
	enum log_format format;
	enum log_level level;
	struct log_field fields[JLOG_FIELDS_MAX];
	size_t count;

	/* The following fields are set by jlog_connect(). */
	int fd;
	struct stat opened; /* The result of fstat() on `fd`. */
	/* The absolute path for reopening the target, or empty for standard error. */
	struct buf path;
	bool is_journal;
	bool ends_in_fragment; /* True if the last line was only partly written. */

	/* The following fields are used by stall.c. */
	/*
	 * True if waits for the reader have a time limit, as when the reader is a service and not
	 * part of the caller's pipeline.
	 */
	bool limits_stalls;
	/* True if a wait for the reader has timed out and nothing was written since. */
	bool is_stalled;
	/* The time at which a pending signal ends all waiting, or 0 if no signal is pending. */
	int64_t signal_deadline_ns;
};

struct jlog_event {
	enum log_level level;
	const char *msg;
	/*
	 * The event's own fields.  They are written after the logger's common fields, and replace
	 * those with the same names.
	 */
	const struct log_field *fields;
	size_t count; /* Number of fields, at most JLOG_FIELDS_MAX. */
};

/* ---- options.c */

extern const struct opt target_options[];

/*
 * Initializes the logger from the options, the environment and the KEY=VALUE operands.  For
 * JLOG_MESSAGE, the message is in o->operands[0] afterwards.
 */
void jlog_open(struct jlog *l, struct opts *o, enum jlog_mode mode);

/* ---- target.c */

/*
 * Opens the log file or the journal. Returns TOOL_OK, or an exit status on failure, in which case
 * lines go to standard error.
 */
int jlog_connect(struct jlog *l, struct err *e);

/* Appends an event to `line` in the format of the target.  The event's level is not checked. */
void jlog_format_event(const struct jlog *l, const struct jlog_event *event, struct buf *line);

/* Writes a line from jlog_format_event() to the target as one unit. */
int jlog_write(struct jlog *l, struct span line, struct err *e);

/* ---- journal.c: the native protocol of journald */

int journald_connect(int fd, const char *path);
void journald_format_entry(struct buf *to, const struct jlog_event *event);

/*
 * Sends an entry to journald.  Returns 0, or -1 with errno set; errno is EAGAIN if a non-blocking
 * socket is full.
 */
int journald_send(int fd, const char *path, struct span entry);

/* ---- stall.c */

/*
 * Writes a line to a non-blocking target, with a limit on waiting.  Returns 0, or -1 with errno
 * set; errno is EAGAIN if the reader has stalled.
 */
int jlog_write_limited(struct jlog *l, struct span line);

/* ---- run.c */

int jlog_run(struct opts *o);

#endif
