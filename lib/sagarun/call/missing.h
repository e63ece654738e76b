/*
 * missing: finds the outputs without which a command would act on something else.
 *
 * Pure.  An output is missing if its step was skipped or never reported success.  That would turn
 * `rm -rf builds/OUTPUT` into the removal of all builds, and `sh -u` accepts an empty value.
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

/* Sets the error CALL_NO_OUTPUT for a text that needs the output of step `of`. */
int missing_fail_output(const struct call_context *x, size_t of, const char *text, struct err *e);

/*
 * Fails with CALL_NO_OUTPUT if the shell code of a command needs a missing output.  The command
 * belongs to a hook if `step` is SAGA_NO_STEP.
 */
int missing_check_command(const struct call_context *x, size_t step, const struct saga_command *c,
                          struct err *e);

#endif
