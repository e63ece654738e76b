/* file_unnamed: unnamed temporary files for the use of this process and its children. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "os/file.h"

/* Creates a named temporary file and unlinks it at once, for file systems without O_TMPFILE. */
static int open_and_unlink(const char *dir, struct err *e)
{
	char path[PATH_MAX + 32];
	int fd;

	snprintf(path, sizeof(path), "%s/shoal.tmp.XXXXXX", dir);
	fd = mkostemp(path, O_APPEND | O_CLOEXEC);
	if (fd < 0)
		return err_sys(e, "create a file in '%s'", dir);
	unlink(path);
	return fd;
}

int file_open_unnamed(const char *dir, struct err *e)
{
	int fd;

	if (dir == NULL)
		dir = "/tmp";
	fd = open(dir, O_TMPFILE | O_RDWR | O_APPEND | O_CLOEXEC, 0600);
	return fd >= 0 ? fd : open_and_unlink(dir, e);
}
