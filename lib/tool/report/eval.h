/*
 * eval: prints shell code for scripts that run eval "$(TOOL ...)".
 *
 * The shell also runs the output when the tool has failed, was killed, or had written only half of
 * it.  The output is therefore a call of a function that ends the script unless the last word is
 * present.  It is printed in three parts:
 *
 *	NAME_() { ...; }; NAME_       in one write, before the tool waits for anything
 *	DLOCK_NAME=a DLOCK_TOKEN=7    then the variables
 *	.                             or the status with which the script has to end
 *
 * After its first part the text can be cut at any byte: no quote is ever open, since bash would
 * skip a line with an open quote and continue.  The text that `|| echo exit 75` adds inside $( )
 * changes nothing.  The output is a single line, in case the quotes around $( ) are missing.
 *
 * Pure.
 */
#ifndef SHOAL_TOOL_REPORT_EVAL_H
#define SHOAL_TOOL_REPORT_EVAL_H

#include "base/buf.h"

#define EVAL_BEGIN_MAX 4096 /* A pipe accepts this many bytes in one atomic write. */

/*
 * Appends the first part of the output: the definition of the function and the start of its call.
 * `then` holds POSIX shell commands that the script runs if the output is complete, or "" for none.
 */
void eval_put_begin(struct buf *to, const char *name, const char *then);

/* Appends a variable: "NAME=VALUE" exports it, and "NAME" alone unsets it. */
void eval_put_variable(struct buf *to, const char *pair);

/* Appends the final word that marks the output as complete and successful. */
void eval_put_end(struct buf *to);

#endif
