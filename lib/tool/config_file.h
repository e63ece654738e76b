/* config_file: finds a user's private configuration file, which lies next to the settings file. */
#ifndef SHOAL_TOOL_CONFIG_FILE_H
#define SHOAL_TOOL_CONFIG_FILE_H

#include <limits.h>

/*
 * Returns the value of the environment variable if it is set, or NULL if it is empty.  Otherwise
 * looks for the file `name` in the directory of $SHOAL_ENV if that is set, in /etc/shoal for root,
 * and in $XDG_CONFIG_HOME/shoal for other users.  Returns its path, which is stored in `path`, or
 * NULL if the file does not exist.
 */
const char *config_file_find(const char *variable, const char *name, char path[PATH_MAX]);

#endif
