/* find: finds the caller's stores on this host and, for root, the stores of all users. */
#ifndef SHOAL_CMD_SHOAL_HOST_FIND_H
#define SHOAL_CMD_SHOAL_HOST_FIND_H

#include "host/store.h"

/* The StateDirectory of vigil.service. */
#define VIGIL_SERVICE_DIR "/var/lib/shoal/vigil-serve"

#define FIND_VARIABLE "SHOAL_BACKUP"

/* Finds all stores to back up, and lists them in the order in which they must be saved. */
void find_stores(struct store_list *ret, bool with_keys);

/* The reason with which find_stores() lists a store in PostgreSQL as STORE_LEFT_OUT. */
#define FIND_IN_POSTGRESQL "it is in PostgreSQL; back up that database with pg_dump"

/*
 * Returns the directory that the value of a store variable names, or NULL if it names a server.  An
 * invalid value exits the process, unless `variable` is NULL.
 */
const char *find_named_dir(const char *variable, const char *value);

/* Returns the caller's default directory for a tool, or NULL if there is no home directory. */
const char *find_default_dir(const char *tool);

/* Returns the first value of a variable in the text of a settings file, or NULL. */
const char *find_setting(struct span rest, const char *name);

/* Calls `visit` for each other user who has stores or settings.  Only root finds any. */
void find_other_users(void (*visit)(void *arg, const struct account *user), void *arg);

/*
 * Returns the directory that a user's settings file names in `variable`, or else the user's default
 * directory for the tool.  Returns NULL if the setting is not a directory.
 */
const char *find_users_dir(const struct account *user, const char *tool, const char *variable,
                           bool *ret_named);

#endif
