/*
 * lost: protects the shell code of work that has no saved environment from lost variables.
 *
 * Pure.  A journal of format 1, or the request of a job, may list the variables that were set when
 * the work began.  Such a variable is lost if the present runner does not have it, as under cron.
 * `step` is SAGA_NO_STEP for a hook.
 */
#ifndef SHOAL_SAGARUN_CALL_LOST_H
#define SHOAL_SAGARUN_CALL_LOST_H

#include "sagarun/call/call.h"

/* An outer saga passes its list to an inner saga in this variable. */
#define LOST_OUTER_VARIABLE "SAGA_OUTER_VARIABLES"

/* Returns true if only the shell can know whether a value is lost, so that it needs -u. */
bool lost_is_left_to_shell(const struct call_context *x, size_t step, const struct saga_command *c);

/* Fails with CALL_LOST_VARIABLE if the command needs a lost variable. */
int lost_check_command(const struct call_context *x, size_t step, const struct saga_command *c,
                       struct err *e);

/* The same for all steps of an inner saga, which would otherwise save the incomplete variables. */
int lost_check_inner_saga(const struct saga_def *d, const char *(*variable)(const char *name),
                          struct err *e);

#endif
