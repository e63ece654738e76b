/*
 * progress: shows on a terminal how far a long operation has come.
 *
 * Only when stderr is a terminal, and only after a second: short operations and log files never
 * show it.  The line is redrawn several times a second and removed before a message, and at exit.
 *
 *	evlog: import: 1200000 events
 *	evlog: verify: 1200000 of 10000000 events, 12%
 */
#ifndef SHOAL_TOOL_PROGRESS_H
#define SHOAL_TOOL_PROGRESS_H

#include <stdint.h>

/* Starts an operation.  `total` is 0 if it is unknown.  The strings are borrowed. */
void progress_begin(const char *what, const char *unit, uint64_t total);

/*
 * Starts an operation that runs users' commands.  Their output would mix with a redrawn line, so a
 * complete line is printed every few seconds instead.
 */
void progress_begin_lines(const char *what, const char *unit, uint64_t total);

/*
 * Updates the progress.  It is cheap enough to call for each event, and does nothing before
 * progress_begin().
 */
void progress_at(uint64_t done);

/*
 * Updates the progress like progress_at(), but checks the clock on every call.  Use it for a few
 * long steps.
 */
void progress_step(uint64_t done);
/* Calls progress_step() with the number of calls since progress_begin(). */
void progress_count(void);

/*
 * Shows a text of the caller instead of a count, like progress_step().  progress_is_due() returns
 * true if the line is to be redrawn now.
 */
bool progress_is_due(void);
int64_t progress_due_ns(void); /* A time of clock_mono_ns(), or INT64_MAX if nothing is shown. */
void progress_show(const char *text);

/* Erases the progress line.  tool_warn() and similar functions call this first. */
void progress_clear(void);

#endif
