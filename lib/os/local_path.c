#include "os/local_path.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int local_path_check(const char *path, struct err *e)
{
	const size_t len = strcspn(path, "/");
	char start[PATH_MAX];

	if (len < 2 || strncmp(path + len - 1, ":/", 2) != 0)
		return 0;
	snprintf(start, sizeof(start), "%.*s", (int)len, path);
	if (path[len + 1] != '/' && access(start, F_OK) == 0)
		return 0;
	/* The text after the first colon may contain a password. */
	return err_set(e, EOPNOTSUPP,
	               "'%.*s:...' looks like a remote location, but must be a local path; write "
	               "locally and copy the result, or put './' before a local name",
	               (int)strcspn(path, ":"), path);
}
