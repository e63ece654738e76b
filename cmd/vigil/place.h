/* place: which store receives the runs of a user, and whose check reads them. */
#ifndef SHOAL_CMD_VIGIL_PLACE_H
#define SHOAL_CMD_VIGIL_PLACE_H

#include <stdbool.h>
#include <sys/types.h>

#include "base/buf.h"

enum place_checker {
	PLACE_ROOT_CHECKS, /* root's check collects the runs */
	PLACE_USER_CHECKS, /* the user's own check has run recently; root's is the fallback */
	PLACE_NOT_SHARED,  /* root's store is closed: only a check by this user sees the runs */
};

/*
 * Returns whose check reads the runs that a user records without -s and without a VIGIL_STORE of
 * their own, and sets *ret_path to the store of these runs, a C string.  The path is empty if the
 * user has no store.  root is the root directory of the system, "" for this one; the path does not
 * include it.  The function does not say whether cron runs that check.
 */
enum place_checker place_of_user(const char *root, uid_t uid, struct buf *ret_path);

/* Returns true if we are not root, and root has opened this store to the runs of all users. */
bool is_shared_by_root(int store);

#endif
