/*
 * exit_status: maps errors to exit statuses.
 *
 * All programs share one table from errno values to the statuses of tool.h.  A program lists its
 * exceptions, and the error codes of its own modules, in a small table that is searched first:
 *
 *	static const struct error_status statuses[] = {
 *	    {WAL_DAMAGED, STATUS_DAMAGED},
 *	    {WAL_BUSY, TOOL_TEMPFAIL},
 *	    {0},
 *	};
 *	static const struct tool_spec spec = {.name = "raftd", .statuses = statuses, ...};
 *
 * The program then calls tool_fail(&e) wherever it cannot continue.
 */
#ifndef SHOAL_TOOL_EXIT_STATUS_H
#define SHOAL_TOOL_EXIT_STATUS_H

#include "base/err.h"

/*
 * A row of a table that maps error codes to exit statuses.  The last row has code 0, and its status
 * applies to all unlisted codes.  If that status is 0, they are looked up in the shared table.
 */
struct error_status {
	int code; /* The code in struct err. */
	int status;
};

/* Returns the exit status for an error.  The table `own` is searched first and may be NULL. */
int error_status(const struct err *e, const struct error_status *own);

/*
 * Returns the exit status for an error, searching the `statuses` of the running program's struct
 * tool_spec first.
 */
int tool_status_of(const struct err *e);
/* Sets the table that tool_status_of() uses.  Called by tool_main(); the table is borrowed. */
void tool_set_statuses(const struct error_status *own);

/* Prints the error and exits with the status that tool_status_of() returns for it. */
[[noreturn]] void tool_fail(const struct err *e);

#endif
