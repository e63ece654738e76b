/*
 * proc_group: checks whether a process or process group is still alive.
 *
 * kill(2) is not enough, because it also counts zombies, and the init process of a container often
 * does not reap them.
 */
#ifndef SHOAL_OS_PROC_PROC_GROUP_H
#define SHOAL_OS_PROC_PROC_GROUP_H

#include <sys/types.h>

/*
 * Returns true if the group has a process, of any user, that is not a zombie.  Zombies count, too,
 * if /proc is not available.
 */
bool proc_group_is_alive(pid_t group);

/* Returns true if the process exists and is not a zombie. */
bool proc_is_alive(pid_t pid);

#endif
