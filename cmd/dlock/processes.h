/* processes: finds the processes of a holder on this machine.  Call lock_query_holders() first. */
#ifndef SHOAL_CMD_DLOCK_PROCESSES_H
#define SHOAL_CMD_DLOCK_PROCESSES_H

#include "query.h"

/* Returns true if the process is a dlock that was started for this lock. */
bool is_dlock_for_name(const char *name, pid_t pid);
/* Like is_dlock_for_name(), but in a directory the process must have the lock file locked. */
bool is_dlock_of(const struct lock_query *query, const char *name, pid_t pid);

/* Returns a process that keeps a lock after the holder's command has ended, or 0. */
pid_t find_lock_keeper(const struct lock_query *query, const struct holder *holder);

/* Terminates the remaining processes of a holder in a directory store whose dlock has ended. */
void terminate_orphans(const struct lock_query *query, const char *owner);

#endif
