/*
 * host_files: the directories and files with which vigil setup and vigil join prepare a host.
 *
 * In each function, `root` is the root directory of the system: "" for this system, or the
 * directory of an image.
 */
#ifndef SHOAL_CMD_VIGIL_HOST_FILES_H
#define SHOAL_CMD_VIGIL_HOST_FILES_H

#include <limits.h>

#include "base/buf.h"
#include "base/err.h"

#define HOST_STATE_DIR "/var/lib/shoal"
/* Root's store, unless /etc/shoal/env names another store. */
#define HOST_STORE     HOST_STATE_DIR "/vigil"
#define HOST_KEY_DIR   "/etc/shoal"
#define HOST_CRON_DIR  "/etc/cron.d"
#define HOST_CRON_MAX  65536 /* Largest file in HOST_CRON_DIR that is read, in bytes. */
#define JOIN_CRON_NAME "vigil"
#define JOIN_MARK      "# made by vigil join"

/*
 * Opens a directory, creating any missing directories of its path with mode 0755 regardless of the
 * umask.
 */
int host_dir_make(const char *root, const char *path, struct err *e);

/* Copies the directory that a store's name or URL refers to.  Returns false for any other text. */
bool store_dir_of(const char *text, char ret[PATH_MAX]);
/*
 * Writes the path of the store that root's check uses under cron, without the `root` prefix.  After
 * a failure, the path is HOST_STORE.
 */
int host_store_path(const char *root, char ret[PATH_MAX], struct err *e);

/* Returns true if the store at this path belongs to root and accepts the runs of all users. */
bool host_store_is_shared(int dir, const char *path);

/*
 * Creates the store if it is missing, and lets all users write their runs to it.  Fails with EPERM
 * if the store belongs to another user, or if users cannot search a directory above it.
 */
int host_store_share(const char *root, struct err *e);

/* Sets *ret to the path of this program as seen from inside the system at `root`, as a C string. */
int host_vigil_path(const char *root, struct buf *ret, struct err *e);

/* The contents of share/cron/shoal. The Makefile generates the definition. */
extern const char shipped_cron[];

#endif
