/* when: evaluates the `when` of a step, a jq program that decides whether the step runs. */
#ifndef SHOAL_SAGARUN_CALL_WHEN_H
#define SHOAL_SAGARUN_CALL_WHEN_H

#include "sagarun/call/call.h"

/*
 * Runs the program on the saga's context.  Returns 1 if its first result is true by the rules of
 * jq's `if`, 0 if it is false, or -1 on error: EBADMSG if the program fails or has no result, or
 * PROC_NOT_FOUND if jq is not installed.
 */
int when_evaluate(const char *program, const struct call_context *x, struct err *e);

/*
 * Checks that the program compiles.  Fails with EBADMSG and jq's message, or with PROC_NOT_FOUND if
 * jq is not installed.
 */
int when_check_syntax(const char *program, struct err *e);

#endif
