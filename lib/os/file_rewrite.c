#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/file.h"
#include "os/outfile.h"

/*
 * Gives the new file the owner, group and mode of the old file.  A failure to keep the group is
 * ignored if the group had no permissions anyway.
 */
static int keep_owner(int fd, const struct stat *old, struct err *e)
{
	struct stat st;

	if (fstat(fd, &st) < 0)
		return err_sys(e, "stat the new file");
	if (st.st_uid != old->st_uid && fchown(fd, old->st_uid, (gid_t)-1) < 0)
		return err_sys(e, "preserve the file's owner");
	if (st.st_gid != old->st_gid && fchown(fd, (uid_t)-1, old->st_gid) < 0 &&
	    (old->st_mode & S_IRWXG) != 0)
		return err_sys(e, "preserve the file's group");
	return fchmod(fd, old->st_mode & 07777) < 0 ? err_sys(e, "preserve the file's mode") : 0;
}

/* Replaces the file at `real`, an absolute path without symbolic links. */
static int replace_resolved_path(const char *real, struct span bytes, struct err *e)
{
	struct outfile f;
	struct stat st;

	if (stat(real, &st) < 0)
		return err_sys(e, "stat the file");
	if (!S_ISREG(st.st_mode))
		return err_set(e, EINVAL, "not a regular file");
	if (outfile_open(&f, real, 0600, e) < 0)
		return -1;
	if (outfile_write(&f, bytes, e) == 0 && keep_owner(f.fd, &st, e) == 0)
		return outfile_publish_synced(&f, e);
	outfile_abandon(&f);
	return -1;
}

int file_rewrite(const char *path, struct span bytes, struct err *e)
{
	char *real = realpath(path, NULL);
	int r =
	    real != NULL ? replace_resolved_path(real, bytes, e) : err_sys(e, "resolve the path");

	free(real);
	return r < 0 ? err_wrap(e, "replace '%s'", path) : 0;
}
