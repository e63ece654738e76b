/*
 * settings: reads variables from settings files, so that they are the same under cron, in systemd
 * units and in terminals.
 *
 * cron gives a program four variables, a unit those that it lists, and a terminal those of the
 * login profile.  A lock could therefore be cluster-wide in one environment and local to the host
 * in another.  To prevent this, each tool looks up unset variables in $XDG_CONFIG_HOME/shoal/env
 * and /etc/shoal/env.  A variable with an empty value counts as set.  Tools read these variables
 * with tool_env().
 */
#ifndef SHOAL_TOOL_SETTINGS_H
#define SHOAL_TOOL_SETTINGS_H

#include "base/buf.h"
#include "base/err.h"

/*
 * Returns the value that the settings files give a variable, or NULL if they give none or the
 * variable is not a known setting.  The value stays valid until the process exits.  The files are
 * read once, on first use.  Exits with status 78 if a line is invalid or another user can write a
 * file.  Two values for another variable cause only a warning.
 */
const char *settings_get(const char *name);

/* Returns true if SHOAL_STORE selects the lock store although the settings have FLEET=1. */
bool settings_hide_fleet_locks(void);

/*
 * Exits with status 78 if the settings have FLEET=1, but the default store of locks is not that of
 * the fleet.  Another host could then hold the same lock.
 */
void settings_require_fleet_locks(void);

/*
 * Makes invalid settings lines and files a warning instead of a fatal error.  This is for tools
 * that monitor a command, where running the command matters more than recording it.
 */
void settings_warn_only(void);

/*
 * Sets *ret to the value that /etc/shoal/env gives a variable for all users, as a C string.  It is
 * empty if no valid line sets it.  root is the root directory of the system, "" for this one.
 */
int settings_of_system(const char *root, const char *name, struct buf *ret, struct err *e);

#endif
