#include "os/lock/state_file.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "os/access/owner.h"
#include "os/clock.h"
#include "os/file.h"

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

static int compare_names(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

/*
 * Removes the ending from a file name.  Returns false if the name has another ending or is not a
 * valid state name.
 */
static bool cut_ending(char *name, size_t len, const char *ending)
{
	size_t tail = strlen(ending);
	struct err ignored;

	if (len <= tail || strcmp(name + len - tail, ending) != 0)
		return false;
	name[len - tail] = '\0';
	return state_name_check(name, &ignored) == 0;
}

int state_file_list(int dir, const char *ending, struct buf *ret, struct err *e)
{
	struct buf all = {0};
	size_t count = 0;
	char **names;

	if (file_list(&io_os, dir, &all, e) < 0)
		return -1;
	for (const char *name = NULL; span_next_name(buf_span(&all), &name);)
		count++;
	names = calloc(count + 1, sizeof(*names));
	count = 0;
	for (size_t at = 0, len; names != NULL && at < all.len; at += len + 1) {
		len = strlen(all.data + at);
		if (cut_ending(all.data + at, len, ending))
			names[count++] = all.data + at;
	}
	if (count > 1)
		qsort(names, count, sizeof(*names), compare_names);
	for (size_t i = 0; i < count; i++)
		buf_add(ret, names[i], strlen(names[i]) + 1);
	buf_done(&all);
	if (names == NULL)
		return err_set(e, ENOMEM, "out of memory");
	free(names);
	return buf_ok(ret, e);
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
