/* place: chooses and creates the directory of a restored store, with its owner, group and mode. */
#ifndef SHOAL_CMD_SHOAL_BACKUP_PLACE_H
#define SHOAL_CMD_SHOAL_BACKUP_PLACE_H

#include "base/err.h"
#include "host/store.h"

/* Error code for an owner or group that does not exist on this host. */
#define PLACE_NO_ACCOUNT 5300

/* Sets *ret to the store's owner, or to NULL if the owner is the caller or was not recorded. */
int place_find_owner(const struct host_store *s, const struct account **ret, struct err *e);

/*
 * Returns the directory to which the store is restored, or NULL on error.  has_settings is true if
 * this restore has already restored the settings file.
 */
const char *place_find_target(const struct host_store *s, bool has_settings, struct err *e);

/*
 * Opens the target directory, creating any missing components of its path.  After reaching a
 * directory that belongs to `owner`, it continues with that user's rights.
 */
int place_open_dir(const struct host_store *s, const char *target, const struct account *owner,
                   struct err *e);

/*
 * Gives an open file or directory the recorded owner, group and mode, as far as the caller's
 * privileges allow.
 */
int place_set_ownership(int fd, const struct ownership *o, struct err *e);

/* Returns the recorded ownership of the n-th directory above the store; 1 is its parent. */
struct ownership place_parent_ownership(const struct host_store *s, size_t n);

#endif
