#include "dlock/replaced.h"

#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/file.h"
#include "os/proc/proc_fs.h"

/* The kernel appends this suffix to the former path of a removed file. */
#define DELETED " (deleted)"

struct replaced_scan {
	const struct replaced_search *search;
	struct stat current;
	char path[PATH_MAX];
	size_t dir_len; /* Length of the directory part of `path`, including the last slash. */
};

static bool has_former_path(const struct replaced_scan *s, int fds, const char *link)
{
	char path[PATH_MAX + sizeof(DELETED)];
	const ssize_t len = readlinkat(fds, link, path, sizeof(path)) - (ssize_t)strlen(DELETED);
	const char *name = path + s->dir_len;

	if (len <= (ssize_t)s->dir_len || memcmp(path + len, DELETED, strlen(DELETED)) != 0 ||
	    memcmp(path, s->path, s->dir_len) != 0)
		return false;
	path[len] = '\0';
	return S_ISDIR(s->current.st_mode) || strcmp(name, s->path + s->dir_len) == 0 ||
	       (s->search->alias != NULL && strcmp(name, s->search->alias) == 0);
}

/*
 * Returns true if a file is on the same device as the current file and has a trusted owner.  The
 * path alone proves nothing, because in another mount namespace any user's file can have the same
 * path.
 */
static bool is_trusted_replaced_file(const struct replaced_scan *s, const struct stat *st)
{
	return S_ISREG(st->st_mode) && st->st_dev == s->current.st_dev &&
	       (st->st_uid == s->current.st_uid || st->st_uid == geteuid() || st->st_uid == 0);
}

/*
 * Opens the file that a link in /proc/PID/fd refers to, if the file matches the search and is
 * locked.  Otherwise returns -1.  The other process may reuse its descriptor at any time, so the
 * file is pinned with O_PATH before it is checked.
 */
static int open_if_locked(const struct replaced_scan *s, int fds, const char *link)
{
	const int pinned = openat(fds, link, O_PATH | O_CLOEXEC);
	const struct proc_path own_link = proc_own_fd_path(pinned);
	struct err ignored;
	struct stat st;
	int fd = -1;

	if (pinned >= 0 && has_former_path(s, AT_FDCWD, own_link.text) && fstat(pinned, &st) == 0 &&
	    is_trusted_replaced_file(s, &st) && st.st_ino != s->search->except)
		fd = file_open(&io_os, AT_FDCWD, own_link.text, O_RDWR, 0, &ignored);
	file_close(&io_os, pinned);
	if (fd >= 0 && file_is_locked(fd, s->search->byte))
		return fd;
	file_close(&io_os, fd);
	return -1;
}

static int replaced_scan_process(const struct replaced_scan *s, pid_t pid)
{
	struct proc_scan fds = proc_scan_open(proc_path(pid, "fd").text);
	int fd = -1;

	while (fd < 0 && proc_scan_next(&fds))
		if (has_former_path(s, fds.dir, fds.name))
			fd = open_if_locked(s, fds.dir, fds.name);
	proc_scan_close(&fds);
	return fd;
}

static bool replaced_scan_init(struct replaced_scan *s)
{
	ssize_t len =
	    readlink(proc_own_fd_path(s->search->current).text, s->path, sizeof(s->path) - 2);

	if (len <= 0 || s->path[0] != '/' || fstat(s->search->current, &s->current) < 0)
		return false;
	if (S_ISDIR(s->current.st_mode) && len > 1)
		s->path[len++] = '/';
	s->path[len] = '\0';
	s->dir_len = (size_t)(strrchr(s->path, '/') + 1 - s->path);
	return true;
}

int replaced_file_find_and_open(const struct replaced_search *search)
{
	struct replaced_scan s = {.search = search};
	struct proc_scan pids;
	int fd = -1;

	if (!replaced_scan_init(&s))
		return -1;
	pids = proc_scan_open("/proc");
	while (fd < 0 && proc_scan_next(&pids))
		fd = replaced_scan_process(&s, pids.number);
	proc_scan_close(&pids);
	return fd;
}
