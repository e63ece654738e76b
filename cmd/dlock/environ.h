/* environ: builds the DLOCK_* environment variables of the command. */
#ifndef SHOAL_CMD_DLOCK_ENVIRON_H
#define SHOAL_CMD_DLOCK_ENVIRON_H

#include "lock_set.h"

/*
 * Returns the changes to the command's environment, in the form that struct proc_spec takes.  Free
 * them with lock_environ_free().  end_ns is the time of --max-hold by clock_boot_ns(), or 0.
 */
char **lock_environ_make(const struct lock_set *set, int64_t end_ns);
void lock_environ_free(char **env);

#endif
