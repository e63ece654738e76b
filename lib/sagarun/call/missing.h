/*
 * missing: finds the outputs and variables without which a command would act on something else.
 *
 * Pure.  An output is missing if its step was skipped or never reported success.  A variable is
 * lost if it was set when the saga began, but the present runner does not have it, as under cron.
 * Either would turn `rm -rf builds/VALUE` into the removal of all builds.
 */
#ifndef SHOAL_SAGARUN_CALL_MISSING_H
#define SHOAL_SAGARUN_CALL_MISSING_H

#include "sagarun/call/call.h"
#include "sagarun/definition/placeholder.h"

/* Returns the place of a placeholder, `use`, in a word of the definition. */
enum value_place missing_find_place(const char *word, struct span use, enum call_escaping form);

/* Returns true if the undo of a step has the step's own output in a path or URL. */
bool missing_blocks_undo(const struct saga_step_def *d);

/* Returns true if the empty output of step `of` must not be used in this place by `step`. */
bool missing_needs_output(const struct call_context *x, size_t step, size_t of,
                          enum value_place place);

/* Returns the command's shell code, which may be that of ["sh", "-c", CODE], or else "". */
const char *missing_get_shell_code(const struct saga_command *c, struct buf *room);

/* Returns the word that ["sh", "-c", CODE, ...] passes to its code as $NUMBER, or NULL. */
const char *missing_find_shell_argument(char *const *argv, unsigned long number);

/* Sets the error CALL_NO_OUTPUT for a text that needs the output of step `of`. */
int missing_fail_output(const struct call_context *x, size_t of, const char *text, struct err *e);

/*
 * Checks the shell code of a command, which belongs to a hook if `step` is SAGA_NO_STEP.  Returns 0
 * if the command may run, 1 if it may run only with `sh -u`, or -1 with CALL_NO_OUTPUT or
 * CALL_LOST_VARIABLE.
 */
int missing_check_command(const struct call_context *x, size_t step, const struct saga_command *c,
                          struct err *e);

/*
 * Fills an empty buffer with the JSON string " A B ": the variables that the definition's shell
 * code uses in a place that is at least `least`, and that are set or are listed in x->variables.
 * Without such variables, the buffer stays empty.
 */
void missing_list_variables(struct buf *to, const struct call_context *x, enum value_place least);

#endif
