/*
 * settings: variables that are set in a file, the same from cron, units and terminals.
 *
 * cron gives a program four variables, a unit those that it lists, and a terminal those of a
 * profile: a lock that is kept by a cluster in one of them would be one of this host alone in the
 * other.  So each tool reads $XDG_CONFIG_HOME/shoal/env and /etc/shoal/env for variables that are
 * not set; a variable that is set to nothing is set.  tool_env() is the way to them.
 */
#ifndef SHOAL_TOOL_SETTINGS_H
#define SHOAL_TOOL_SETTINGS_H

#include <stdbool.h>

#include "base/buf.h"
#include "base/err.h"

/*
 * The value that the files give to a variable, valid for ever; NULL when they give none, or when it
 * is none of the settings.  The files are read once, when a setting is first asked for.  A wrong
 * line, or a file that others may write, ends the tool with 78.
 */
const char *settings_get(const char *name);

/*
 * From now on such a line is warned about and passed over: for tools that watch a command, which is
 * more important than what they keep of it.
 */
void settings_warn_only(void);

/*
 * Sets *ret to the value that /etc/shoal/env gives a variable for all users, as a C string.  It is
 * empty if no valid line sets it.  root is the root directory of the system, "" for this one.
 */
int settings_of_system(const char *root, const char *name, struct buf *ret, struct err *e);

#endif
