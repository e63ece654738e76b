#include "os/outfile.h"
#include "os/local_path.h"
#include "os/wait.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#define LINKS_MAX 40 /* The kernel's limit on symbolic links in a path. */

static void close_output_dir(struct outfile *f)
{
	file_close(&io_os, f->dir);
	f->dir = AT_FDCWD;
}

/*
 * Sets f->dir and f->name to the directory and last component of a path, which is relative to the
 * current f->dir.
 */
static int open_output_dir(struct outfile *f, const char *path, struct err *e)
{
	const char *slash = strrchr(path, '/');
	const char *name = slash != NULL ? slash + 1 : path;
	char *parent;
	int dir;

	if (*name == '\0' || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
		return err_set(e, EISDIR, "'%s' is not a file name", path);
	if (strlen(name) >= sizeof(f->name))
		return err_set(e, ENAMETOOLONG, "'%s': the name is too long", path);
	memcpy(f->name, name, strlen(name) + 1);
	if (slash == NULL && f->dir >= 0)
		return 0;
	parent = slash != NULL ? strndup(path, (size_t)(slash - path) + 1) : strdup(".");
	if (parent == NULL)
		return err_sys(e, "resolve the path '%s'", path);
	dir = file_open_dir(&io_os, f->dir, parent, e);
	free(parent);
	if (dir < 0)
		return -1;
	close_output_dir(f);
	f->dir = dir;
	return 0;
}

/*
 * Returns true if the directory is in /proc, whose links, such as the targets of /dev/stdout and
 * /dev/fd/3, refer to open files instead of paths.
 */
static bool is_in_proc(int dir)
{
	struct statfs fs;

	return dir >= 0 && fstatfs(dir, &fs) == 0 && fs.f_type == PROC_SUPER_MAGIC;
}

static int follow_link(struct outfile *f, const struct stat *link, struct err *e)
{
	char target[PATH_MAX];
	ssize_t n;

	if (link->st_uid != geteuid() && link->st_uid != 0)
		return err_set(
		    e, EPERM,
		    "'%s' is a link that another user has made: name the file that it points to",
		    f->name);
	n = readlinkat(f->dir, f->name, target, sizeof(target) - 1);
	if (n < 0)
		return err_sys(e, "read the link '%s'", f->name);
	target[n] = '\0';
	return open_output_dir(f, target, e);
}

/*
 * Follows symbolic links to the final destination, and sets is_direct if that is not a regular
 * file.
 */
static int resolve_path(struct outfile *f, const char *path, struct err *e)
{
	struct stat st;

	if (open_output_dir(f, path, e) < 0)
		return -1;
	for (int i = 0; i < LINKS_MAX; i++) {
		if (fstatat(f->dir, f->name, &st, AT_SYMLINK_NOFOLLOW) < 0)
			return errno == ENOENT ? 0 : err_sys(e, "stat '%s'", path);
		f->is_direct = !S_ISREG(st.st_mode);
		if (!S_ISLNK(st.st_mode) || is_in_proc(f->dir))
			return 0;
		if (follow_link(f, &st, e) < 0)
			return -1;
		f->is_direct = false;
	}
	errno = ELOOP;
	return err_sys(e, "stat '%s'", path);
}

/*
 * Opens a destination that cannot be replaced.  A regular file that is reached through a
 * descriptor, such as /dev/stdout, is appended to.
 */
static int open_direct(struct outfile *f, struct err *e)
{
	struct stat st;

	f->fd = file_open(&io_os, f->dir, f->name, O_WRONLY | O_NOCTTY, 0, e);
	close_output_dir(f);
	if (f->fd < 0)
		return -1;
	if (fstat(f->fd, &st) == 0 && S_ISREG(st.st_mode))
		(void)fcntl(f->fd, F_SETFL, O_APPEND);
	return 0;
}

int outfile_open(struct outfile *f, const char *path, mode_t mode, struct err *e)
{
	*f = (struct outfile){.fd = -1, .dir = AT_FDCWD};
	if (strcmp(path, "-") == 0) {
		f->is_direct = true;
		f->fd = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
		return f->fd < 0 ? err_sys(e, "open stdout") : 0;
	}
	if (local_path_check(path, e) == 0 && resolve_path(f, path, e) == 0) {
		if (f->is_direct)
			return open_direct(f, e);
		if (file_temp_name(f->temp, f->name, e) == 0)
			f->fd = file_open_new(&io_os, f->dir, f->temp, mode, e);
	}
	if (f->fd >= 0)
		return 0;
	close_output_dir(f);
	return -1;
}

int outfile_write(struct outfile *f, struct span bytes, struct err *e)
{
	return wait_write(f->fd, bytes.p, bytes.len) < 0 ? err_sys(e, "write") : 0;
}

static void close_all(struct outfile *f)
{
	file_close_and_clear(&f->fd);
	close_output_dir(f);
}

void outfile_abandon(struct outfile *f)
{
	if (!f->is_direct && f->fd >= 0)
		(void)io_os.unlinkat(f->dir, f->temp);
	close_all(f);
}

static int publish_file(struct outfile *f, bool is_synced, struct err *e)
{
	int r = 0;

	if (f->is_direct) {
		close_all(f);
		return 0;
	}
	if (is_synced && io_os.fsync(f->fd) < 0)
		r = err_sys(e, "sync '%s'", f->temp);
	if (r == 0 && io_os.renameat(f->dir, f->temp, f->dir, f->name) < 0)
		r = err_sys(e, "rename '%s' to '%s'", f->temp, f->name);
	if (r < 0) {
		outfile_abandon(f);
		return -1;
	}
	if (is_synced)
		r = file_sync_dir(&io_os, f->dir, e);
	close_all(f);
	return r;
}

int outfile_publish(struct outfile *f, struct err *e)
{
	return publish_file(f, false, e);
}

int outfile_publish_synced(struct outfile *f, struct err *e)
{
	return publish_file(f, true, e);
}

int outfile_put(const char *path, struct span bytes, mode_t mode, struct err *e)
{
	struct outfile f;

	if (outfile_open(&f, path, mode, e) < 0)
		return err_wrap(e, "write '%s'", path);
	if (outfile_write(&f, bytes, e) == 0)
		return outfile_publish(&f, e) < 0 ? err_wrap(e, "write '%s'", path) : 0;
	outfile_abandon(&f);
	return err_wrap(e, "write '%s'", path);
}
