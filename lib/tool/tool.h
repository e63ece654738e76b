/*
 * tool: behaviour that all shoal programs share: output, errors, exit statuses and the environment.
 *
 * Only cmd/ uses this directory.  Unlike the other libraries, it may print and exit, it reads the
 * environment, and it keeps global state for the running program (its name, the output buffer).  It
 * is not thread-safe.
 *
 * Data goes to stdout through tool_write() and related functions.  Everything else goes to stderr
 * through tool_warn(), with one write(2) per line.  Stdout is flushed when its buffer is full, by
 * tool_flush(), and at exit.  A failed write is never silent: the tool reports it and exits with
 * status 74 or, if the reader of a pipe has exited, dies of SIGPIPE like any filter (the shell
 * shows 141).
 *
 * Do not mix these functions with stdio on stdout.  End the program with tool_exit() or by
 * returning from main(), not with exit() or _exit().
 */
#ifndef SHOAL_TOOL_TOOL_H
#define SHOAL_TOOL_TOOL_H

#include <stddef.h>

#include "base/buf.h"
#include "base/err.h"

/*
 * Exit statuses that mean the same in every tool, following sysexits.h, timeout(1) and env(1).
 * Each tool defines its own meanings for 3 to 15.
 */
enum {
	TOOL_OK = 0,
	TOOL_NO = 1,     /* A negative result: not found, condition false, or comparison failed. */
	TOOL_USAGE = 64, /* wrong command line */
	TOOL_DATA = 65,  /* bad input data */
	TOOL_NOINPUT = 66,     /* An input file or store does not exist. */
	TOOL_UNAVAILABLE = 69, /* store or peer unreachable */
	TOOL_INTERNAL =
	    70,          /* a bug in the program; also: the lock was lost while the command ran */
	TOOL_OSERR = 71, /* The system is out of memory, processes or descriptors. */
	TOOL_CANTCREAT = 73,  /* A file or directory cannot be created. */
	TOOL_IOERR = 74,      /* I/O error, also of stdout */
	TOOL_TEMPFAIL = 75,   /* nothing was done, try again */
	TOOL_UNKNOWN = 76,    /* the outcome is unknown */
	TOOL_NOPERM = 77,     /* not permitted */
	TOOL_CONFIG = 78,     /* bad configuration, wrong cluster, not possible on this store */
	TOOL_TIMEOUT = 124,   /* the time limit passed */
	TOOL_NOEXEC = 126,    /* command wrappers: found but not executable */
	TOOL_NOCOMMAND = 127, /* command wrappers: not found */
	TOOL_SIGNAL = 128,    /* + N: ended by signal N */
};

/* Maximum length of a line on stderr.  A longer line is truncated with "...". */
#define TOOL_LINE_MAX 2048

/*
 * Initializes the program.  Call it first in main(); tool_main() of opt.h does so.  `name` is
 * borrowed.
 *
 * Afterwards, descriptors 0 to 2 are open.  A closed descriptor is replaced by /dev/null, opened in
 * the wrong direction, so that reading a closed stdin or writing a closed stdout fails with EBADF
 * instead of looking like empty input or success.  SIGPIPE is unblocked and gets its default
 * action, because cron and Python leave it ignored.  Stdout is flushed and checked at exit.
 */
void tool_init(const char *name);
const char *tool_name(void);
/*
 * Makes SIGBUS print a message and exit with status 74. This is for programs that map shared files,
 * where the signal means that the disk is full or another process has truncated the file.
 */
void tool_catch_bus_error(void);

/*
 * Changes the name used in messages, for a program that contains several tools.  The name is
 * borrowed.
 */
void tool_set_name(const char *name);

/*
 * Sets the running verb for the hint in tool_usage().  The string is borrowed and may be NULL.
 * Called by tool_main().
 */
void tool_set_verb(const char *verb);
const char *tool_verb(void); /* Returns "" if no verb is running. */

/* Appends bytes to the stdout buffer. */
void tool_write(const void *p, size_t n);
/*
 * Writes untrusted text to stdout.  A pipe or file gets the bytes unchanged, as with tool_write().
 * On a terminal, unprintable characters other than tabs and newlines are escaped
 * (base/printable.h).
 */
void tool_show(const char *p, size_t n);
void tool_print(const char *s);
void tool_printf(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/*
 * Writes the buffer to stdout, handling short writes, EINTR and a non-blocking stdout.  Returns
 * only when everything is written.  Call it before waiting for anything, and wherever an
 * acknowledgement must be visible immediately.
 */
void tool_flush(void);
/*
 * For work that matters more than its output.  While `defers` is true, a failed write only discards
 * the output.  A later call with false then ends the process as that write would have.
 */
void tool_defer_output_error(bool defers);

/*
 * Sets a deadline, on clock_mono_ns(), for writing messages.  A message is dropped if stderr is
 * still blocked shortly after the deadline.  INT64_MAX removes the limit.
 */
void tool_limit_messages(int64_t deadline_ns);

/* Prints "NAME: message" on stderr.  Unprintable characters (base/printable.h) become '?'. */
void tool_warn(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/*
 * Writes data, such as the JSON description of a conflict, to stderr unchanged, followed by a
 * newline.
 */
void tool_stderr_line(const void *p, size_t n);

/*
 * Exits like exit(3), but records the status so that atexit(3) handlers can read it with
 * tool_exit_status(); not every C library passes it to them.  To record the status when returning
 * from main(), return tool_end(STATUS), as tool_main() does.
 */
[[noreturn]] void tool_exit(int status);
int tool_end(int status);
int tool_exit_status(void);

/*
 * Flushes stdout, prints "NAME: message" and exits.  An error on stdout does not change the status.
 */
[[noreturn]] void tool_die(int status, const struct err *e);
[[noreturn]] void tool_dief(int status, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/*
 * Prints "NAME: message; see 'NAME VERB --help'" and exits with status 64.  If tool/hint.h has a
 * hint for the message, the hint follows it in parentheses.
 */
[[noreturn]] void tool_usage(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/*
 * Flushes stdout and kills the process with `sig` as if it had not been caught, so that the shell
 * sees the signal.
 */
[[noreturn]] void tool_die_by_signal(int sig);

/*
 * Makes the process die of INT at its exit if it has received Ctrl-C from a terminal, so that the
 * calling script stops.  Without this call, that happens only if the exit status is 130.  Exit
 * handlers still run first, and see the original status.
 */
void tool_propagate_ctrl_c(void);

bool tool_is_terminal(int fd);
/*
 * Returns true if output to fd may use colours: fd is a terminal, NO_COLOR is unset or empty, and
 * TERM is set and not "dumb".
 */
bool tool_has_colour(int fd);

/*
 * Returns the value of an environment variable or, if it is unset, the value from the settings
 * files (tool/settings.h).  Returns NULL if the value is empty or missing.  The string is borrowed.
 */
const char *tool_env(const char *name);

/* Allocates `count` zeroed objects of the given size.  Exits with status 71 if out of memory. */
void *tool_alloc(size_t count, size_t size);

/* Grows an array like array_grow().  Exits with status 71 if out of memory. */
void *tool_grow_array(void *array, size_t from, size_t to, size_t size);

/*
 * Stores the path of a tool's default state directory as a C string in *b, which the caller frees
 * with buf_done().  The first that applies is used: $STATE_DIRECTORY (see service_dir.h),
 * /var/lib/shoal/TOOL for root, $XDG_STATE_HOME/shoal/TOOL, or $HOME/.local/state/shoal/TOOL.
 * For dlock, service_dir_gets_locks() decides whether $STATE_DIRECTORY applies.
 * Nothing is created.  Fails with ENOENT if none of them yields an absolute path.
 */
int tool_state_dir(const char *tool, struct buf *b, struct err *e);

/*
 * Creates the missing parent directories of path, syncing each before creating the next.  Their
 * mode is 0755 for root and 0700 for other users.  The last component of path is not created.
 */
int tool_make_parents(const char *path, struct err *e);

#endif
