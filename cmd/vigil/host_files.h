/*
 * host_files: the directories and files with which setup and join prepare a host.
 *
 * In each function, root is the root directory of the system: "" for this one, or that of an image.
 */
#ifndef SHOAL_CMD_VIGIL_HOST_FILES_H
#define SHOAL_CMD_VIGIL_HOST_FILES_H

#include <stdbool.h>

#include "base/buf.h"
#include "base/err.h"

#define HOST_STATE_DIR "/var/lib/shoal"
#define HOST_STORE     HOST_STATE_DIR "/vigil" /* unless /etc/shoal/env names another store */
#define HOST_KEY_DIR   "/etc/shoal"
#define HOST_CRON_DIR  "/etc/cron.d"
#define HOST_CRON_MAX  65536 /* bytes of a file in it */
#define JOIN_CRON_NAME "vigil"
#define JOIN_MARK      "# made by vigil join, which writes it anew\n"

/* Opens a directory.  Missing directories of the path get mode 0755, whatever the umask is. */
int host_dir_make(const char *root, const char *path, struct err *e);

/* Sets *ret to the store that root's check uses under cron, a C string without root. */
int host_store_path(const char *root, struct buf *ret, struct err *e);

/* Returns true if the store at this path belongs to root and accepts the runs of all users. */
bool host_store_is_shared(int dir, const char *path);

/*
 * Creates the store if it is missing, and lets all users write their runs to it.  Fails with EPERM
 * if it belongs to another user, or if users cannot search a directory above it.
 */
int host_store_share(const char *root, struct err *e);

/* Sets *ret to the path of this program as the system will see it, a C string. */
int host_vigil_path(const char *root, struct buf *ret, struct err *e);

/* Returns true if version 0.1.0 has joined this host.  That version recorded no runs of users. */
bool host_has_old_join(void);

/* For root's check of this store: corrects the permissions that the join of 0.1.0 has left. */
void host_repair_old_join(const char *store);

#endif
