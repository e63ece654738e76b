#include "os/local_path.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static bool looks_remote(const char *path, size_t first_len)
{
	const char *colon = memrchr(path, ':', first_len);

	if (colon == NULL || colon == path)
		return false;
	/* A digit after the colon suggests a time of day, as in "db@02:30.snap". */
	return colon[1] == '/' || (memchr(path, '@', (size_t)(colon - path)) != NULL &&
	                           !isdigit((unsigned char)colon[1]));
}

int local_path_check(const char *path, struct err *e)
{
	size_t len = strcspn(path, "/");
	char start[PATH_MAX];

	if (!looks_remote(path, len))
		return 0;
	if (strncmp(path + len - 1, "://", 3) == 0)
		len += 2 + strcspn(path + len + 2, "/");
	snprintf(start, sizeof(start), "%.*s", (int)len, path);
	if (access(start, F_OK) == 0)
		return 0;
	/* The text after the first colon may contain a password. */
	return err_set(e, EOPNOTSUPP,
	               "'%.*s:...' looks like a remote location, but must be a local path; write "
	               "locally and copy the result, or put './' before a local name",
	               (int)strcspn(path, ":"), path);
}
