/*
 * proc_env: applies a list of changes to the environment.
 */
#ifndef SHOAL_OS_PROC_PROC_ENV_H
#define SHOAL_OS_PROC_PROC_ENV_H

#include "base/err.h"

/*
 * Returns our environment with a NULL-terminated list of changes applied: "A=x" sets A, and "A"
 * removes it.  The caller frees the array, whose strings are borrowed.  Returns NULL if out of
 * memory.
 */
const char **proc_env_make(const char *const *changes, struct err *e);

/*
 * Applies the changes, which may be NULL, to this process until proc_env_leave(), for libraries
 * that read variables.  Returns the argument for that function, or NULL if out of memory.  The
 * process must have one thread, and must not call setenv(3) in the meantime.
 */
char **proc_env_enter(const char *const *changes, struct err *e);
void proc_env_leave(char **previous);

#endif
