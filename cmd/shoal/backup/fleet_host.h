/* fleet_host: reconciles a backup with a host that has joined its fleet since. */
#ifndef SHOAL_CMD_SHOAL_BACKUP_FLEET_HOST_H
#define SHOAL_CMD_SHOAL_BACKUP_FLEET_HOST_H

#include "base/err.h"
#include "host/account.h"

/*
 * Removes the hosts from the server's store in `dir` that were members at the time of the backup,
 * and that this host's fleet no longer lists.  Does nothing unless `shoal fleet join` has run here.
 */
int fleet_host_forget_retired(int backup, const char *dir, const struct account *owner,
                              struct err *e);

/*
 * Adds the backup's settings to the settings file, if that file has only the lines that a join has
 * written.  Returns 1 if the file now differs from the backup at most in those lines, 0 if it is
 * to be restored like any other file, or -1 on error.
 */
int fleet_host_add_settings(int backup, struct err *e);

/*
 * Returns the text that a file of `shoal fleet join` should have after a restore, or NULL if it
 * conflicts with its saved copy in `saved_dir`.  Also returns NULL for all other files.
 */
const char *fleet_host_merge_file(const char *path, int saved_dir);

/* Returns true for a file of /etc/default that `shoal fleet join` has written for this host. */
bool fleet_host_owns_daemon_settings(const char *file);

#endif
