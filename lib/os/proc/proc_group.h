/*
 * proc_group: does a process group still run?
 *
 * kill(2) reports a group until its last process is reaped, and the first process of a container
 * often reaps nothing.
 */
#ifndef SHOAL_OS_PROC_PROC_GROUP_H
#define SHOAL_OS_PROC_PROC_GROUP_H

#include <stdbool.h>
#include <sys/types.h>

/* Does a process of this group run, other than as a zombie?  True where /proc cannot tell. */
bool proc_group_runs(pid_t group);

/* Does this process run, other than as a zombie? */
bool proc_runs(pid_t pid);

#endif
