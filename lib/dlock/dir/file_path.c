#include "dlock/dir/file_path.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

/*
 * O_CREAT is used only for a missing file, because it fails for a directory, and for another user's
 * file in a sticky directory.
 */
static int open_path(struct dir_lock *f, const char *path, struct err *e)
{
	const int flags = O_RDONLY | O_NOCTTY | O_NONBLOCK;

	f->lock.path_fd = file_open(&io_os, AT_FDCWD, path, flags, 0, e);
	if (f->lock.path_fd < 0 && e->code == ENOENT)
		f->lock.path_fd = file_open(&io_os, AT_FDCWD, path, flags | O_CREAT, 0666, e);
	if (f->lock.path_fd < 0)
		return err_wrap(e, "a name that begins with '/' or './' locks that file");
	return 0;
}

int file_path_resolve(struct dir_lock *f, struct err *e)
{
	const struct lock_options *o = &f->lock.options;
	const bool is_query = o->holder.len == 0;

	if (!o->locks_path || !lock_name_is_path(o->name))
		return 0;
	if (!is_query && open_path(f, o->name, e) < 0)
		return -1;
	f->lock.real_path = realpath(o->name, NULL);
	return f->lock.real_path != NULL || is_query ? 0 : err_sys(e, "resolve '%s'", o->name);
}

int file_path_try_lock(struct dir_lock *f, enum file_lock kind, struct err *e)
{
	int r;

	if (f->lock.real_path == NULL)
		return 1;
	if (f->lock.path_fd < 0 && open_path(f, f->lock.real_path, e) < 0)
		return -1;
	r = file_try_lock(f->lock.path_fd, FILE_FLOCK, kind, e);
	f->is_path_busy = r == 0;
	return r < 0 ? err_wrap(e, "'%s'", f->lock.real_path) : r;
}
