#include "tool/config_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Returns the length of the path like snprintf(), or -1 if the user has no home directory. */
static int format_default_path(const char *name, char path[PATH_MAX])
{
	const char *settings = getenv("SHOAL_ENV");
	const char *config = getenv("XDG_CONFIG_HOME");
	const char *home = getenv("HOME");

	if (settings != NULL && settings[0] != '\0') {
		const char *slash = strrchr(settings, '/');

		return snprintf(path, PATH_MAX, "%.*s%s",
		                slash != NULL ? (int)(slash + 1 - settings) : 0, settings, name);
	}
	if (geteuid() == 0)
		return snprintf(path, PATH_MAX, "/etc/shoal/%s", name);
	if (config != NULL && config[0] == '/')
		return snprintf(path, PATH_MAX, "%s/shoal/%s", config, name);
	if (home != NULL && home[0] == '/')
		return snprintf(path, PATH_MAX, "%s/.config/shoal/%s", home, name);
	return -1;
}

const char *config_file_find(const char *variable, const char *name, char path[PATH_MAX])
{
	const char *named = getenv(variable);
	struct stat st;
	int len;

	if (named != NULL)
		return named[0] != '\0' ? named : NULL;
	len = format_default_path(name, path);
	/* A link to a missing file counts as found, so that reading it reports the mistake. */
	return len > 0 && len < PATH_MAX && lstat(path, &st) == 0 ? path : NULL;
}
