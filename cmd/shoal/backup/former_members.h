/* former_members: keeps a restored vigil server from reporting the retired members of a fleet. */
#ifndef SHOAL_CMD_SHOAL_BACKUP_FORMER_MEMBERS_H
#define SHOAL_CMD_SHOAL_BACKUP_FORMER_MEMBERS_H

#include "base/err.h"
#include "host/account.h"

/*
 * Removes the hosts from the server's store in `dir` that were members at the time of the backup,
 * and that this host's fleet no longer lists.  Does nothing unless `shoal fleet join` has run here.
 */
int former_members_forget(int backup, const char *dir, const struct account *owner, struct err *e);

#endif
