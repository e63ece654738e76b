/*
 * proc_shell: finds the shell that has started this process.
 *
 * The parent is often not that shell: `$(cmd 2>/dev/null)` and `$(cmd || true)` put a short-lived
 * subshell in between.  If /proc cannot be read, the first two functions return
 * the parent.
 */
#ifndef SHOAL_OS_PROC_PROC_SHELL_H
#define SHOAL_OS_PROC_PROC_SHELL_H

#include <stdbool.h>
#include <sys/types.h>

/* Returns the nearest ancestor that is not a subshell, which is the shell's $$. */
pid_t proc_shell_script(void);

/* Returns the ancestor that reads standard output through a pipe, or else proc_shell_script(). */
pid_t proc_shell_reader(void);

/* Returns true if the process runs a well-known shell. */
bool proc_is_shell(pid_t pid);

/* Returns true if a process reads the output of another, as the shell of `$(...)` does. */
bool proc_reads_output_of(pid_t reader, pid_t writer);

#endif
