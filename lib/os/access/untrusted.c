#include "os/access/untrusted.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/access/writers.h"

static int refuse_type(const char *name, mode_t mode, struct err *e)
{
	if (S_ISLNK(mode))
		return err_set(e, EOPNOTSUPP,
		               "'%s' is a link, which could point to any user's files: replace it "
		               "with its target",
		               name);
	if (S_ISDIR(mode))
		return err_set(e, EISDIR, "'%s' is a directory", name);
	return err_set(e, EOPNOTSUPP, "'%s' is not a regular file: remove it", name);
}

/*
 * Replaces the error of open(2) with a clear message if the name is a link or FIFO.  For a link
 * errno depends on the flags, and for a FIFO it is "no such device".  Always returns -1.
 */
static int explain_link(int dir, const char *name, struct err *e)
{
	struct stat st;

	if ((e->code == ELOOP || e->code == ENOTDIR || e->code == ENXIO) &&
	    fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
	    (S_ISLNK(st.st_mode) || e->code == ENXIO))
		return refuse_type(name, st.st_mode, e);
	return -1;
}

int untrusted_open(const struct io *io, int dir, const char *name, int flags, mode_t mode,
                   struct err *e)
{
	struct stat st;
	int fd;

	assert(strchr(name, '/') == NULL);
	fd = file_open(io, dir, name, flags | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY, mode, e);
	if (fd < 0)
		return explain_link(dir, name, e);
	if (fstat(fd, &st) < 0)
		err_sys(e, "stat '%s'", name);
	else if (S_ISREG(st.st_mode))
		return fd;
	else
		refuse_type(name, st.st_mode, e);
	file_close(io, fd);
	return -1;
}

int untrusted_open_dir(const struct io *io, int dir, const char *name, struct err *e)
{
	int fd;

	assert(strchr(name, '/') == NULL);
	fd = file_open(io, dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW, 0, e);
	return fd < 0 ? explain_link(dir, name, e) : fd;
}

int untrusted_open_linked_dir(const struct io *io, int dir, const char *name, struct err *e)
{
	struct writers w = {.scope = WRITERS_ALL};
	struct stat st;

	if (fstat(dir, &st) == 0) {
		w.scope = WRITERS_US;
		writers_add(&w, &st);
	}
	return w.scope == WRITERS_US ? file_open_dir(io, dir, name, e)
	                             : untrusted_open_dir(io, dir, name, e);
}

int untrusted_check(int dir, const char *name, struct err *e)
{
	struct stat st;

	if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return errno == ENOENT ? 0 : err_sys(e, "stat '%s'", name);
	return S_ISREG(st.st_mode) ? 0 : refuse_type(name, st.st_mode, e);
}

int untrusted_read(int dir, const char *name, size_t max, struct buf *b, struct err *e)
{
	int fd = untrusted_open(&io_os, dir, name, O_RDONLY, 0, e);
	int r;

	if (fd < 0)
		return -1;
	r = file_read_fd(fd, name, max, b, e);
	file_close(&io_os, fd);
	return r;
}

#define TREE_DEPTH_MAX 256

/* NOLINTNEXTLINE(misc-no-recursion): the depth is limited */
static int remove_tree_at_depth(int parent, const char *name, unsigned depth, struct err *e)
{
	struct buf names = {0};
	struct stat st;
	int dir, r;

	if (io_os.unlinkat(parent, name) == 0 || errno == ENOENT)
		return 0;
	if ((errno != EISDIR && errno != EPERM) || depth == TREE_DEPTH_MAX)
		return err_sys(e, "remove '%s'", name);
	/* EBUSY identifies every mount point.  A comparison of devices would miss bind mounts. */
	if (unlinkat(parent, name, AT_REMOVEDIR) == 0)
		return 0;
	if (errno == EBUSY)
		return err_set(e, EBUSY, "a file system is mounted on '%s'; unmount it", name);
	dir = untrusted_open_dir(&io_os, parent, name, e);
	/* Some programs, such as Go, make their directories read-only. */
	if (dir >= 0 && fstat(dir, &st) == 0 && (st.st_mode & S_IWUSR) == 0)
		(void)fchmod(dir, (st.st_mode & 07777) | S_IWUSR);
	r = dir < 0 ? -1 : file_list(&io_os, dir, &names, e);
	for (const char *entry = NULL; r == 0 && span_next_name(buf_span(&names), &entry);)
		r = remove_tree_at_depth(dir, entry, depth + 1, e);
	file_close(&io_os, dir);
	buf_done(&names);
	if (r == 0 && unlinkat(parent, name, AT_REMOVEDIR) < 0 && errno != ENOENT)
		return err_sys(e, "remove '%s'", name);
	return r;
}

int untrusted_remove_tree(int dir, const char *name, struct err *e)
{
	return remove_tree_at_depth(dir, name, 0, e);
}
