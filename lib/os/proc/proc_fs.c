#include "os/proc/proc_fs.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "os/file.h"

/* The kernel limits the arguments and the environment of a process to less than this. */
#define PROC_FILE_MAX ((size_t)16 << 20)

struct proc_path proc_path(pid_t pid, const char *name)
{
	struct proc_path path;

	snprintf(path.text, sizeof(path.text), "/proc/%d/%s", (int)pid, name);
	return path;
}

struct proc_path proc_fd_path(pid_t pid, int fd)
{
	struct proc_path path;

	snprintf(path.text, sizeof(path.text), "/proc/%d/fd/%d", (int)pid, fd);
	return path;
}

struct proc_path proc_own_fd_path(int fd)
{
	struct proc_path path;

	snprintf(path.text, sizeof(path.text), "/proc/self/fd/%d", fd);
	return path;
}

int proc_reopen(int fd, int flags)
{
	return open(proc_own_fd_path(fd).text, flags | O_CLOEXEC);
}

const char *proc_read_file(pid_t pid, const char *name, struct buf *text)
{
	struct err ignored;

	buf_clear(text);
	(void)file_read(AT_FDCWD, proc_path(pid, name).text, PROC_FILE_MAX, text, &ignored);
	buf_add_char(text, '\0');
	text->len = text->failed ? 0 : text->len - 1;
	return text->failed ? "" : text->data;
}

struct proc_scan proc_scan_open(const char *path)
{
	DIR *stream = opendir(path);

	return (struct proc_scan){.stream = stream, .dir = stream != NULL ? dirfd(stream) : -1};
}

bool proc_scan_next(struct proc_scan *scan)
{
	const struct dirent *entry;

	while (scan->stream != NULL && (entry = readdir(scan->stream)) != NULL)
		if (entry->d_name[0] >= '0' && entry->d_name[0] <= '9') {
			scan->name = entry->d_name;
			scan->number = (int)strtol(entry->d_name, NULL, 10);
			return true;
		}
	return false;
}

void proc_scan_close(struct proc_scan *scan)
{
	if (scan->stream != NULL)
		closedir(scan->stream);
}
