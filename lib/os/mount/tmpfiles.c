#include "os/mount/tmpfiles.h"

#include <sys/file.h>

void tmpfiles_keep_file(int fd, const struct stat *st)
{
	if ((st->st_mode & TMPFILES_KEEP) == 0)
		(void)fchmod(fd, (st->st_mode & ~(mode_t)S_IFMT) | TMPFILES_KEEP);
}

/*
 * This does not wait, because the exclusive holder may be a flock(1) around this process.  Do not
 * call it for a directory that the user names: a flock(1) on that directory would wait for us.
 */
void tmpfiles_hold_dir(int dir)
{
	(void)flock(dir, LOCK_SH | LOCK_NB);
}
