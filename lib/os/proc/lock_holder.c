#include "os/proc/lock_holder.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "os/file.h"
#include "os/proc/cgroup_path.h"
#include "os/proc/proc_fs.h"
#include "os/proc/proc_stat.h"

#define PROC_FILE_MAX (1u << 20) /* Maximum size of a file read from /proc. */

/*
 * Returns true if a line of fdinfo describes a lock on this inode and byte.  An example line:
 *
 *	lock:	1: OFDLCK ADVISORY  WRITE -1 fe:00:11355328 0 0
 */
static bool fdinfo_line_has_lock(const char *line, ino_t ino, off_t byte)
{
	size_t len = strcspn(line, "\n");
	const char *colon = memrchr(line, ':', len);
	unsigned long long inode, from, to;
	char *end;

	if (colon == NULL || memmem(line, len, " OFDLCK ", 8) == NULL)
		return false;
	inode = strtoull(colon + 1, &end, 10);
	from = strtoull(end, &end, 10);
	to = strncmp(end, " EOF", 4) == 0 ? UINT64_MAX : strtoull(end, NULL, 10);
	return inode == ino && from <= (unsigned long long)byte && (unsigned long long)byte <= to;
}

static bool fdinfo_has_lock(pid_t pid, int fd, ino_t ino, off_t byte)
{
	char name[32];
	struct buf text = {0};
	bool found = false;

	snprintf(name, sizeof(name), "fdinfo/%d", fd);
	for (const char *line = proc_read_file(pid, name, &text);
	     !found && (line = strstr(line, "lock:")) != NULL; line++)
		found = fdinfo_line_has_lock(line, ino, byte);
	buf_done(&text);
	return found;
}

struct locked_byte {
	struct stat file;
	off_t at;
	char name[NAME_MAX + 1]; /* the last part of the file's path; empty for any name */
};

/*
 * Gets the last component of a link's target.  Unlike stat(2), reading the link cannot hang on an
 * unreachable file server.
 */
static void read_name(int dir, const char *link, char ret[NAME_MAX + 1])
{
	char path[PATH_MAX];
	ssize_t n = readlinkat(dir, link, path, sizeof(path) - 1);
	const char *from;
	size_t len;

	path[n < 0 ? 0 : n] = '\0';
	from = strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path;
	len = strnlen(from, NAME_MAX);
	memcpy(ret, from, len);
	ret[len] = '\0';
}

static bool is_file(const struct proc_scan *fd, const struct locked_byte *b)
{
	char name[NAME_MAX + 1];
	struct stat st;

	read_name(fd->dir, fd->name, name);
	return (b->name[0] == '\0' || strcmp(name, b->name) == 0) &&
	       fstatat(fd->dir, fd->name, &st, 0) == 0 && st.st_ino == b->file.st_ino &&
	       st.st_dev == b->file.st_dev;
}

/*
 * Returns true if the process holds the lock through this fd.  If no file name is known, fdinfo is
 * checked first, to avoid stat(2) on files of a hung server.
 */
static bool is_locked_by(pid_t pid, const struct proc_scan *fd, const struct locked_byte *b)
{
	if (b->name[0] == '\0')
		return fdinfo_has_lock(pid, fd->number, b->file.st_ino, b->at) && is_file(fd, b);
	return is_file(fd, b) && fdinfo_has_lock(pid, fd->number, b->file.st_ino, b->at);
}

static bool has_lock(pid_t pid, const struct locked_byte *b)
{
	struct proc_scan fds = proc_scan_open(proc_path(pid, "fd").text);
	bool found = false;

	while (!found && proc_scan_next(&fds))
		found = is_locked_by(pid, &fds, b);
	proc_scan_close(&fds);
	return found;
}

/* Returns true if the control group (version 2) of the process is frozen. */
static bool is_frozen(pid_t pid)
{
	struct buf group = {0}, text = {0}, path = {0};
	struct err ignored;
	bool frozen = false;

	(void)proc_read_file(pid, "cgroup", &group);
	(void)file_read(AT_FDCWD, "/proc/self/mountinfo", PROC_FILE_MAX, &text, &ignored);
	if (cgroup_path_find(buf_span(&group), buf_span(&text), &path) && !path.failed) {
		path.len--;
		buf_printf(&path, "/cgroup.events%c", '\0');
		buf_clear(&text);
		frozen = file_read(AT_FDCWD, path.data, PROC_FILE_MAX, &text, &ignored) == 0 &&
		         span_contains(buf_span(&text), "frozen 1");
	}
	buf_done(&group);
	buf_done(&text);
	buf_done(&path);
	return frozen;
}

static void describe_holder(pid_t pid, struct lock_holder *ret)
{
	char stat[PROC_STAT_MAX];
	const char *from, *to;

	proc_stat_read(pid, stat);
	from = strchr(stat, '(');
	to = strrchr(stat, ')');
	if (from == NULL || to == NULL)
		return;
	ret->pid = pid;
	snprintf(ret->name, sizeof(ret->name), "%.*s", (int)(to - from - 1), from + 1);
	if (strchr("Tt", *proc_stat_field(stat, PROC_STAT_STATE)) != NULL)
		ret->state = HOLDER_STOPPED;
	else if (is_frozen(pid))
		ret->state = HOLDER_FROZEN;
}

void lock_holder_find(int fd, off_t byte, struct lock_holder *ret)
{
	struct locked_byte wanted = {.at = byte};
	struct proc_scan pids = proc_scan_open("/proc");
	const pid_t own = getpid();

	*ret = (struct lock_holder){.pid = 0};
	read_name(AT_FDCWD, proc_own_fd_path(fd).text, wanted.name);
	if (fstat(fd, &wanted.file) == 0)
		while (ret->pid == 0 && proc_scan_next(&pids))
			if (pids.number != own && has_lock(pids.number, &wanted))
				describe_holder(pids.number, ret);
	proc_scan_close(&pids);
}

bool lock_is_held_by(pid_t pid, int fd, off_t byte)
{
	struct locked_byte wanted = {.at = byte};

	return fstat(fd, &wanted.file) == 0 && has_lock(pid, &wanted);
}

bool lock_is_held_by_stopped(pid_t pid, int fd, off_t byte)
{
	return proc_state(pid) == 'T' && lock_is_held_by(pid, fd, byte);
}
