/*
 * proc_fs: builds paths in /proc, reads the files of a process, and lists processes and their
 * descriptors; see proc(5).
 */
#ifndef SHOAL_OS_PROC_PROC_FS_H
#define SHOAL_OS_PROC_PROC_FS_H

#include <dirent.h>
#include <sys/types.h>

#include "base/buf.h"

/* The text of a returned path is valid until the end of the expression that contains the call. */
struct proc_path {
	char text[64];
};

struct proc_path proc_path(pid_t pid, const char *name); /* /proc/PID/NAME */
struct proc_path proc_fd_path(pid_t pid, int fd);        /* /proc/PID/fd/FD */
struct proc_path proc_own_fd_path(int fd);               /* /proc/self/fd/FD */

/* Opens the file of one of our descriptors again, close-on-exec.  Returns -1 and sets errno. */
int proc_reopen(int fd, int flags);

/*
 * Replaces the contents of *text with those of /proc/PID/NAME, and returns them as a C string.  The
 * final NUL does not count in text->len.  After an error, the contents are empty.
 */
const char *proc_read_file(pid_t pid, const char *name, struct buf *text);

/*
 * An iterator over the entries of a directory whose names are numbers, in ascending order.  It
 * reads the directory as it advances, so it also finds the processes that start during a scan.
 */
struct proc_scan {
	DIR *stream; /* NULL if the directory cannot be opened; the scan is then empty. */
	int dir;     /* `dir` and `name` locate the current entry for calls such as fstatat(2). */
	const char *name;
	int number; /* The current pid or descriptor. */
};

struct proc_scan proc_scan_open(const char *path);
bool proc_scan_next(struct proc_scan *scan);
void proc_scan_close(struct proc_scan *scan);

#endif
