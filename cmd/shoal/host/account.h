/* account: looks up users and groups, and accesses files with the rights of another user. */
#ifndef SHOAL_CMD_SHOAL_HOST_ACCOUNT_H
#define SHOAL_CMD_SHOAL_HOST_ACCOUNT_H

#include <sys/types.h>

#include "os/proc/proc.h"

struct account {
	struct proc_user user;
	const char *name; /* The user name, or the uid in decimal if the user has no name. */
	const char *home; /* The home directory, or NULL if the user has no passwd entry. */
};

/*
 * Look up a user, or the name of a group, by id.  The results stay valid until the program exits.
 */
const struct account *account_by_uid(uid_t uid);
const char *account_group_name(gid_t gid);

/*
 * Look up a user or a group by name or decimal id.  They return NULL or false if the name is
 * unknown on this host.
 */
const struct account *account_by_name(const char *name);
bool account_find_group(const char *name, gid_t *ret);

/*
 * Returns `a` if we are root and can switch to that other user.  Otherwise returns NULL, which all
 * backup functions interpret as "use our own rights".
 */
const struct account *account_if_other(const struct account *a);

/*
 * Returns the account of a file's owner if we are root and can switch to that other user.
 * Otherwise, or if the file cannot be examined, returns NULL, which means "use our own rights".
 */
const struct account *account_of_file_owner(const char *path);

/*
 * Between account_enter() and account_leave(), files are accessed with the rights of `a`.  Both do
 * nothing if `a` is NULL.
 */
void account_enter(const struct account *a);
void account_leave(const struct account *a);

/* Works like access(2), with the rights of `a`. */
bool account_can_access(const struct account *a, const char *path, int mode);
/* Opens a file for reading with the rights of `a`.  A FIFO in its place does not block the call. */
int account_open(const struct account *a, int dir, const char *name, int flags, struct err *e);

#endif
