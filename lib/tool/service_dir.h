/*
 * service_dir: divides $STATE_DIRECTORY, which all tools of a systemd service share.
 *
 * Most tools keep their files directly in it.  An event store can be created only in an empty
 * directory, so evlog and sagarun each use a subdirectory if other files were there first.
 */
#ifndef SHOAL_TOOL_SERVICE_DIR_H
#define SHOAL_TOOL_SERVICE_DIR_H

#include "base/buf.h"

/* Sets *ret to $STATE_DIRECTORY as a C string.  Returns false if that is not an absolute path. */
bool service_dir_get(struct buf *ret);

/* Appends "/TOOL" to the result of service_dir_get() if the tool's store belongs there. */
void service_dir_choose_store(struct buf *dir, const char *tool);

/*
 * Returns true if locks belong in `dir`, the result of service_dir_get(), instead of the user's
 * directory.  Services exclude each other only in the user's directory, so `dir` is used only if it
 * already holds locks, or if user_dir cannot be written.
 */
bool service_dir_gets_locks(const char *dir, const char *user_dir);

/* Returns true if `path` is $STATE_DIRECTORY, and holds no locks yet. */
bool service_dir_is_new_lock_store(const char *path);

#endif
