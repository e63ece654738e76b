/* untrusted_path: follows a path one component at a time, to see the owner of each link. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "os/access/untrusted.h"

#define LINKS_MAX 40 /* as in the kernel */

struct path_walk {
	const char *path; /* as the user has given it */
	int at;           /* the last component that was opened, or AT_FDCWD */
	struct stat st;   /* Status of that last component. */
	int links;
};

static int walk_path(struct path_walk *w, const char *path, struct err *e);

static bool is_other_user(uid_t user)
{
	return user != 0 && user != geteuid();
}

static int open_component(const struct path_walk *w, const char *name, int flags, struct stat *st,
                          struct err *e)
{
	const int fd = openat(w->at, name, O_PATH | O_CLOEXEC | flags);

	if (fd >= 0 && fstat(fd, st) == 0)
		return fd;
	err_sys(e, "stat '%s'", w->path);
	file_close(&io_os, fd);
	return -1;
}

/* NOLINTNEXTLINE(misc-no-recursion): LINKS_MAX bounds the depth. */
static int walk_link(struct path_walk *w, int link, const char *name, uid_t owner, struct err *e)
{
	char target[PATH_MAX];
	const ssize_t len = readlinkat(link, "", target, sizeof(target) - 1);
	int result;

	if (len < 0)
		return err_sys(e, "read the link '%s'", name);
	if (++w->links > LINKS_MAX)
		return err_set(e, ELOOP, "'%s' has too many levels of symbolic links", w->path);
	target[len] = '\0';
	result = walk_path(w, target, e);
	if (is_other_user(owner) && (result < 0 || w->st.st_uid != owner))
		return err_set(e, EPERM,
		               "'%s': '%s' is a link that another user has made: use the path that "
		               "it points to",
		               w->path, name);
	return result;
}

/* The links of /proc, such as the target of /dev/stdout, lead to open files and not to names. */
static bool is_proc_link(int link)
{
	struct statfs fs;

	return fstatfs(link, &fs) == 0 && fs.f_type == PROC_SUPER_MAGIC;
}

/* NOLINTNEXTLINE(misc-no-recursion) */
static int walk_component(struct path_walk *w, const char *name, struct err *e)
{
	struct stat st;
	int fd = open_component(w, name, O_NOFOLLOW, &st, e);

	if (fd >= 0 && S_ISLNK(st.st_mode)) {
		const bool is_direct = is_proc_link(fd);
		const int result = is_direct ? 0 : walk_link(w, fd, name, st.st_uid, e);

		close(fd);
		if (!is_direct)
			return result;
		fd = open_component(w, name, 0, &st, e);
	}
	if (fd < 0)
		return -1;
	file_close(&io_os, w->at);
	w->at = fd;
	w->st = st;
	return 0;
}

/* NOLINTNEXTLINE(misc-no-recursion) */
static int walk_path(struct path_walk *w, const char *path, struct err *e)
{
	if (*path == '/' && walk_component(w, "/", e) < 0)
		return -1;
	for (path += strspn(path, "/"); *path != '\0'; path += strspn(path, "/")) {
		const size_t len = strcspn(path, "/");
		char name[NAME_MAX + 1];

		if (len > NAME_MAX)
			return err_set(e, ENAMETOOLONG, "'%s': a name is too long", w->path);
		memcpy(name, path, len);
		name[len] = '\0';
		if (walk_component(w, name, e) < 0)
			return -1;
		path += len;
	}
	return 0;
}

int untrusted_check_path(const char *path, int fd, struct err *e)
{
	struct path_walk w = {.path = path, .at = AT_FDCWD};
	const int result = walk_path(&w, path, e);
	struct stat st;

	file_close(&io_os, w.at);
	if (result < 0)
		return fd < 0 && e->code == ENOENT ? 0 : -1;
	if (S_ISDIR(w.st.st_mode) && is_other_user(w.st.st_uid))
		return err_set(e, EPERM, "'%s' is a directory of another user: use your own", path);
	if (fd >= 0 && (fstat(fd, &st) < 0 || st.st_dev != w.st.st_dev || st.st_ino != w.st.st_ino))
		return err_set(e, EPERM, "'%s' was replaced while it was being opened", path);
	return 0;
}
