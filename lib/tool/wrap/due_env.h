/* due_env: reads the deadline of this process from the environment variable DEADLINE. */
#ifndef SHOAL_TOOL_WRAP_DUE_ENV_H
#define SHOAL_TOOL_WRAP_DUE_ENV_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"

/* Suffix for a message about an expired deadline, which a daemon may have inherited long ago. */
#define DUE_ORIGIN_ADVICE "; it comes from the variable DEADLINE, so unset that if it is outdated"

/*
 * Sets *ret_ns to the deadline as a wall-clock time, or to DEADLINE_NEVER if the variable is unset
 * or invalid.  An invalid value is an error.  A deadline whose time for KILL has passed is removed
 * from the environment.
 */
int tool_read_due(int64_t *ret_ns, struct err *e);

/* Returns the deadline like tool_read_due(), but only warns about an invalid value. */
int64_t tool_due_ns(void);

/*
 * This variable has the form "DEADLINE:SIGNAL", with two numbers.  It repeats the deadline so that
 * it loses its effect if a script changes only DEADLINE.
 */
#define DUE_SIGNAL_VARIABLE "SHOAL_DEADLINE_SIGNAL"

/* Returns the signal that deadline(1) has chosen for the deadline due_ns, or 0 for the default. */
int tool_due_signal(int64_t due_ns);

/*
 * This variable has the form "TIME:GRACE", in milliseconds.  An enclosing wrapper sends its stop
 * signal at TIME, and KILL after GRACE.  Unlike DEADLINE, it keeps no command from starting.
 */
#define DUE_TIMEOUT_VARIABLE "SHOAL_TIMEOUT"

/* Appends that variable and a NUL, unless an enclosing wrapper will send its signal earlier. */
void tool_put_timeout(struct buf *to, int64_t due_ns, int64_t grace_ns);
/* The same, for a time of clock_boot_ns(). */
void tool_put_boot_timeout(struct buf *to, int64_t end_ns, int64_t grace_ns);

/* Returns the wall-clock time of that signal, or DEADLINE_NEVER if it is unknown or has passed. */
int64_t tool_timeout_ns(void);

/*
 * Returns the deadline for starting commands.  That is tool_due_ns(), but after the stop signal it
 * is the end of the grace period, so that a script can clean up.
 */
int64_t tool_start_deadline_ns(void);

#endif
