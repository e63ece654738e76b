/*
 * target: opens and writes to the destination of the log: standard error, a file, or the systemd
 * journal.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "jlog.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/lock/pipe_lock.h"
#include "os/proc/proc_fs.h"
#include "os/wait.h"
#include "tool/control_chars.h"

#define READER_WAIT_MS  2000 /* How long to wait for a FIFO to get its first reader. */
#define READER_RETRY_MS 10

/* ---- Opening. */

static int open_journald_socket(const struct jlog *l, const char *path, struct err *e)
{
	const int fd = socket(
	    AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | (l->mode == JLOG_COMMAND ? SOCK_NONBLOCK : 0), 0);

	if (fd >= 0 && journald_connect(fd, path) == 0)
		return fd;
	err_sys(e, "journal '%s'", path);
	file_close(&io_os, fd);
	return -1;
}

/*
 * Opens the log file for appending.  For `jlog run` the open does not block, so that a FIFO without
 * a reader cannot keep the command from starting.
 */
static int open_jlog_file(const struct jlog *l, const char *path, struct err *e)
{
	const int flags =
	    O_WRONLY | O_APPEND | O_CREAT | (l->mode == JLOG_COMMAND ? O_NONBLOCK : 0);
	const int64_t deadline_ns = wait_deadline_ms(READER_WAIT_MS);
	struct stat st;
	int fd;

	while ((fd = file_open(&io_os, AT_FDCWD, path, flags, 0644, e)) < 0 && e->code == ENXIO &&
	       stat(path, &st) == 0 && S_ISFIFO(st.st_mode)) {
		if (clock_mono_ns() >= deadline_ns)
			return err_set(e, ENXIO, "the FIFO '%s' has no reader", path);
		(void)poll(NULL, 0, READER_RETRY_MS);
	}
	return fd;
}

static bool is_named_fifo(const struct jlog *l)
{
	struct statfs fs;

	return S_ISFIFO(l->opened.st_mode) && fstatfs(l->fd, &fs) == 0 && fs.f_type != PIPEFS_MAGIC;
}

/*
 * Saves the target's path as an absolute path, because the process that forwards late output has a
 * different working directory.
 */
static void save_absolute_log_path(struct jlog *l, const char *path)
{
	char dir[PATH_MAX];

	if (*path != '/' && getcwd(dir, sizeof(dir)) != NULL)
		buf_printf(&l->path, "%s/", dir);
	buf_add(&l->path, path, strlen(path) + 1);
}

int jlog_connect(struct jlog *l, struct err *e)
{
	const char *path = l->journal != NULL ? l->journal : l->file;
	int status = TOOL_OK;

	l->fd = STDERR_FILENO;
	if (l->file != NULL && location_check("option '--file'", l->file, e) < 0) {
		status = TOOL_CONFIG;
	} else if (path != NULL) {
		const int fd = l->journal != NULL ? open_journald_socket(l, path, e)
		                                  : open_jlog_file(l, path, e);

		if (fd < 0) {
			status = l->journal != NULL ? TOOL_UNAVAILABLE : TOOL_CANTCREAT;
		} else {
			l->fd = fd;
			l->is_journal = l->journal != NULL;
			save_absolute_log_path(l, path);
		}
	}
	(void)fstat(l->fd, &l->opened);
	l->limits_stalls = l->is_journal || is_named_fifo(l);
	return status;
}

/*
 * Reopens the log file under the same descriptor number, because the relay passes that number on.
 */
static int reopen_jlog_file(struct jlog *l, struct err *e)
{
	const int fd = open_jlog_file(l, l->path.data, e);
	int result = 0;

	if (fd < 0)
		return -1;
	if (dup3(fd, l->fd, O_CLOEXEC) < 0 || fstat(l->fd, &l->opened) < 0)
		result = err_sys(e, "reopen '%s'", l->file);
	close(fd);
	l->ends_in_fragment = false;
	return result;
}

/*
 * Reopens the log file if it was rotated.  If a new file cannot be opened, the old file stays in
 * use unless it has been deleted.
 */
static int follow_rotation(struct jlog *l, struct err *e)
{
	struct stat now;

	if (l->path.len == 0 || l->path.failed)
		return 0;
	if (stat(l->path.data, &now) == 0 &&
	    (!S_ISREG(now.st_mode) ||
	     (now.st_dev == l->opened.st_dev && now.st_ino == l->opened.st_ino)))
		return 0;
	if (reopen_jlog_file(l, e) == 0)
		return 0;
	return fstat(l->fd, &now) == 0 && now.st_nlink > 0 ? 0 : -1;
}

/* ---- Formatting and writing a line. */

static bool event_has_log_field(const struct jlog_event *event, const char *name)
{
	for (size_t i = 0; i < event->count; i++)
		if (strcmp(event->fields[i].name, name) == 0)
			return true;
	return false;
}

void jlog_format_event(const struct jlog *l, const struct jlog_event *event, struct buf *line)
{
	struct log_field fields[2 * JLOG_FIELDS_MAX];
	size_t count = 0;

	for (size_t i = 0; i < l->count; i++)
		if (!event_has_log_field(event, l->fields[i].name))
			fields[count++] = l->fields[i];
	for (size_t i = 0; i < event->count; i++)
		fields[count++] = event->fields[i];
	if (l->is_journal)
		journald_format_entry(
		    line, &(struct jlog_event){event->level, event->msg, fields, count});
	else
		log_put_event(line, l->format, event->level, event->msg, fields, count,
		              clock_wall_ns());
}

/*
 * Overwrites the last byte of a short write with a newline, which needs no disk space.  The next
 * line, even from another process, then stays valid.  The file is opened again because pwrite(2)
 * ignores its offset with O_APPEND.  Returns true on success.
 */
static bool terminate_partial_line(int fd)
{
	const off_t end = lseek(fd, 0, SEEK_CUR);
	struct err ignored;
	bool is_done;
	int copy;

	copy = file_open(&io_os, AT_FDCWD, proc_own_fd_path(fd).text, O_WRONLY, 0, &ignored);
	is_done = copy >= 0 && end > 0 && pwrite(copy, "\n", 1, end - 1) == 1;
	file_close(&io_os, copy);
	return is_done;
}

/*
 * Appends a line to a regular file with a single write, so that the lines of several processes do
 * not interleave.  For the same reason, a short write is not continued.
 */
static int append_line_to_log_file(struct jlog *l, struct span line)
{
	ssize_t n;

	if (l->ends_in_fragment && wait_write(l->fd, "\n", 1) < 0)
		return -1;
	do
		n = write(l->fd, line.p, line.len);
	while (n < 0 && errno == EINTR);
	l->ends_in_fragment = false;
	if (n > 0 && (size_t)n < line.len) {
		l->ends_in_fragment = !terminate_partial_line(l->fd);
		errno = ENOSPC;
	}
	return n == (ssize_t)line.len ? 0 : -1;
}

int jlog_write(struct jlog *l, struct span line, struct err *e)
{
	const mode_t type = l->opened.st_mode;
	int result;

	if (S_ISREG(type) && follow_rotation(l, e) < 0)
		return -1;
	if (l->mode == JLOG_COMMAND && !S_ISREG(type))
		result = jlog_write_limited(l, line);
	else if (l->is_journal)
		result = journald_send(l->fd, l->path.failed ? l->journal : l->path.data, line);
	else if (S_ISREG(type))
		result = append_line_to_log_file(l, line);
	else if (S_ISFIFO(type) || S_ISSOCK(type))
		result = pipe_lock_write(l->fd, line.p, line.len);
	else
		result = wait_write(l->fd, line.p, line.len);
	if (result < 0 && errno == EAGAIN)
		return err_set(e, EAGAIN, "the %s is not reading",
		               l->is_journal ? "journal" : "reader of the file");
	return result < 0 ? err_sys(e, "write the line") : 0;
}
