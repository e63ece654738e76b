/*
 * backoff_after: the file in which a command leaves its Retry-After for backoff.
 *
 * Each attempt has its own private directory, because headers may contain cookies, and because a
 * process that an earlier attempt has left running must not affect a later attempt.  A path below
 * /dev/fd or /proc would need no directory, but could name an unrelated file once the descriptor is
 * closed.  The variable is set in our own environment, where the later guards of the chain see it.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "backoff.h"
#include "guard/retry_after.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/wait.h"

#define VARIABLE  "BACKOFF_RETRY_AFTER"
#define FILE_NAME "retry-after"

/* The path is absolute even if TMPDIR is not, since the command may change its directory. */
static int create_retry_after_file(struct retry_after_file *f, struct err *e)
{
	char dir[PATH_MAX], path[PATH_MAX + sizeof(FILE_NAME)];
	int fd;

	if (workdir_open(&f->dir, backoff_spec.name, NULL, e) < 0)
		return -1;
	if (realpath(f->dir.path.data, dir) == NULL)
		return err_sys(e, "resolve '%s'", f->dir.path.data);
	fd = file_open(&io_os, f->dir.fd, FILE_NAME, O_WRONLY | O_CREAT | O_EXCL, 0600, e);
	if (fd < 0)
		return -1;
	file_close(&io_os, fd);
	snprintf(path, sizeof(path), "%s/" FILE_NAME, dir);
	set_guard_variable(VARIABLE, path);
	return 0;
}

static void warn_retry_after_ignored(struct retry_after_file *f, const struct err *e)
{
	if (!f->has_warned)
		tool_warn("Retry-After is ignored: %s", e->msg);
	f->has_warned = true;
}

void retry_after_open(struct retry_after_file *f)
{
	const char *outer = getenv(VARIABLE);
	struct err e;

	f->outer = outer != NULL ? strdup(outer) : NULL;
	if (outer != NULL && f->outer == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	f->is_created = create_retry_after_file(f, &e) == 0;
	if (f->is_created)
		return;
	warn_retry_after_ignored(f, &e);
	set_guard_variable(VARIABLE, "/dev/null");
}

/* Opens the file only if it is regular.  A command may have replaced it, for example by a pipe. */
static int open_regular_file(int dir, const char *name, int flags, struct err *e)
{
	const int fd = file_open(&io_os, dir, name, flags | O_NONBLOCK | O_NOFOLLOW, 0, e);
	struct stat st;

	if (fd < 0 || (fstat(fd, &st) == 0 && S_ISREG(st.st_mode)))
		return fd;
	file_close(&io_os, fd);
	return err_set(e, EINVAL, "'%s' is not a regular file", name);
}

static int64_t read_retry_after_file(struct retry_after_file *f)
{
	struct buf text = {0};
	int64_t delay_ns = 0;
	struct err e;
	const int fd = open_regular_file(f->dir.fd, FILE_NAME, O_RDONLY, &e);

	if (fd >= 0 && file_read_fd(fd, "$" VARIABLE, RETRY_AFTER_TEXT_MAX, &text, &e) == 0)
		delay_ns = retry_after_find_ns(buf_span(&text), clock_wall_ns());
	else if (e.code != ENOENT)
		warn_retry_after_ignored(f, &e);
	file_close(&io_os, fd);
	buf_done(&text);
	return delay_ns;
}

int64_t retry_after_close(struct retry_after_file *f)
{
	const int64_t delay_ns = f->is_created ? read_retry_after_file(f) : 0;

	workdir_close(&f->dir);
	set_guard_variable(VARIABLE, f->outer);
	free(f->outer);
	return delay_ns;
}

/*
 * The line is appended, so that the longest delay of several parallel commands wins.  The name is
 * checked in case a user has set the variable to a file that backoff has not created.
 */
void retry_after_pass_on(int64_t delay_ns)
{
	const char *path = getenv(VARIABLE);
	const char *name = path != NULL ? strrchr(path, '/') : NULL;
	struct err ignored;
	char line[32];
	int fd;

	if (delay_ns <= 0 || name == NULL || strcmp(name, "/" FILE_NAME) != 0)
		return;
	fd = open_regular_file(AT_FDCWD, path, O_WRONLY | O_APPEND, &ignored);
	if (fd < 0)
		return;
	snprintf(line, sizeof(line), "\n%jdns\n", (intmax_t)delay_ns);
	(void)wait_write(fd, line, strlen(line));
	file_close(&io_os, fd);
}
