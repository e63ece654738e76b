#include "os/lock/state_file.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "os/access/owner.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/wait.h"

#define STATE_BYTE  0
#define WAIT_MIN_MS 100
#define WAIT_MAX_MS 5000

int state_file_open(int dir, const char *name, const char *ending, bool create, struct err *e)
{
	char file[STATE_NAME_MAX + 16];
	const char *remote;
	int fd;

	if (state_name_check(name, e) < 0)
		return -1;
	snprintf(file, sizeof(file), "%s%s", name, ending);
	fd = file_open(&io_store, dir, file, O_RDWR | O_NOFOLLOW | (create ? O_CREAT : 0), 0600, e);
	if (fd < 0)
		return -1;
	remote = file_remote_type(fd);
	if (remote == NULL)
		return fd;
	file_close(&io_os, fd);
	return err_set(e, EOPNOTSUPP, "file locks are not reliable here: the file is on %s",
	               remote);
}

int state_file_list_decoded(int dir, const char *ending, bool (*decode)(char *name),
                            struct buf *ret, struct err *e)
{
	struct buf all = {0};
	const int r = file_list(&io_os, dir, &all, e);

	for (size_t at = 0, len; r == 0 && at < all.len; at += len + 1) {
		char *name = all.data + at;

		len = strlen(name);
		if (!span_has_suffix(span_str(name), span_str(ending)))
			continue;
		name[len - strlen(ending)] = '\0';
		if (decode(name))
			buf_add(ret, name, strlen(name) + 1);
	}
	buf_done(&all);
	buf_sort_names(ret);
	return r < 0 ? -1 : buf_ok(ret, e);
}

static bool is_state_name(char *name)
{
	struct err ignored;

	return state_name_check(name, &ignored) == 0;
}

int state_file_list(int dir, const char *ending, struct buf *ret, struct err *e)
{
	return state_file_list_decoded(dir, ending, is_state_name, ret, e);
}

int state_file_lock(int fd, void *p, size_t size, int64_t deadline_ns, struct err *e)
{
	int64_t wait_ms = (deadline_ns - clock_mono_ns()) / CLOCK_NS_PER_MS + 1;
	ssize_t n;

	assert(size <= STATE_FILE_MAX);
	if (wait_ms < WAIT_MIN_MS)
		wait_ms = WAIT_MIN_MS;
	if (wait_ms > WAIT_MAX_MS)
		wait_ms = WAIT_MAX_MS;
	if (file_lock(fd, STATE_BYTE, FILE_LOCK_EXCLUSIVE, wait_ms, e) < 0)
		return -1;
	n = file_read_at(&io_os, fd, p, size, 0, e);
	if (n < 0)
		file_unlock(fd, STATE_BYTE);
	return (int)n;
}

int state_file_unlock(int fd, const void *p, size_t size, struct err *e)
{
	int r = p != NULL ? file_write_all(&io_os, fd, p, size, 0, e) : 0;

	file_unlock(fd, STATE_BYTE);
	return r;
}

bool state_file_read(int dir, const char *name, const char *ending, void *p, size_t size)
{
	struct err ignored;
	const int fd = state_file_open(dir, name, ending, false, &ignored);
	const int n = fd < 0 ? -1 : state_file_lock(fd, p, size, WAIT_FOREVER, &ignored);

	file_close(&io_os, fd); /* This also releases the lock. */
	return n == (int)size;
}
