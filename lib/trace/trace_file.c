#include "trace/trace_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "os/access/untrusted.h"
#include "os/file.h"
#include "os/limit.h"
#include "os/lock/state_file.h"

#define LOCK_BYTE  0
#define LOCK_MS    5000
#define OPEN_TRIES 8

/*
 * Opens and locks the file of a trace.  Retries if another process removed the file while we waited
 * for the lock.
 */
static int open_locked(int dir, const char *trace, bool creates, off_t *ret_size, struct err *e)
{
	for (int i = 0; i < OPEN_TRIES; i++) {
		int fd = state_file_open(dir, trace, TRACE_ENDING, creates, e);
		struct stat st = {0};
		int r;

		if (fd < 0)
			return -1;
		r = file_lock(fd, LOCK_BYTE, FILE_LOCK_EXCLUSIVE, LOCK_MS, e);
		if (r == 0 && fstat(fd, &st) < 0)
			r = err_sys(e, "examine the file of the trace");
		*ret_size = st.st_size;
		if (r == 0 && st.st_nlink > 0)
			return fd;
		file_close(&io_os, fd);
		if (r < 0)
			return -1;
	}
	return err_set(e, EAGAIN, "the file of the trace keeps being removed");
}

static int append_lines(int fd, off_t size, struct span lines, enum trace_add what, struct err *e)
{
	uint64_t new_size = (uint64_t)size + lines.len + 1;
	char last = '\n';

	if (new_size > TRACE_FILE_READ_MAX || (what == TRACE_ADD_NEW && size > TRACE_FILE_MAX))
		return err_set(e, EFBIG, "the trace has more than %u MiB", TRACE_FILE_MAX >> 20);
	/*
	 * Check the file size limit first, so that tracing cannot kill the traced tool with
	 * SIGXFSZ.
	 */
	if (new_size > limit_file_size())
		return err_set(e, EFBIG,
		               "the trace has reached the file size limit: see ulimit -f");
	/* Terminate a partial line that a killed process may have left. */
	if (size > 0 && file_read_at(&io_os, fd, &last, 1, size - 1, e) < 0)
		return -1;
	if (last != '\n' && file_write_all(&io_os, fd, "\n", 1, size++, e) < 0)
		return -1;
	return file_write_all(&io_os, fd, lines.p, lines.len, size, e);
}

int trace_file_add(int dir, const char *trace, struct span lines, enum trace_add what,
                   struct err *e)
{
	off_t size = 0;
	int fd = open_locked(dir, trace, what == TRACE_ADD_NEW, &size, e);
	int r;

	if (fd < 0)
		return -1;
	r = append_lines(fd, size, lines, what, e);
	file_close(&io_os, fd);
	return r < 0 ? -1 : (int)size;
}

struct trace_file_name {
	char text[TRACE_ID_LEN + sizeof(TRACE_ENDING)];
};

static struct trace_file_name name_trace_file(const char *trace)
{
	struct trace_file_name name;

	snprintf(name.text, sizeof(name.text), "%.*s%s", TRACE_ID_LEN, trace, TRACE_ENDING);
	return name;
}

bool trace_exists(int dir, const char *trace)
{
	struct stat st;

	return fstatat(dir, name_trace_file(trace).text, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
	       S_ISREG(st.st_mode);
}

int trace_file_read(int dir, const char *trace, struct buf *ret, struct err *e)
{
	return untrusted_read(dir, name_trace_file(trace).text, TRACE_FILE_READ_MAX, ret, e);
}

bool trace_file_remove(int dir, const char *trace, uint64_t size)
{
	struct err ignored;
	off_t size_now = 0;
	int fd = open_locked(dir, trace, false, &size_now, &ignored);
	bool is_removed;

	is_removed = fd >= 0 && (uint64_t)size_now == size &&
	             io_os.unlinkat(dir, name_trace_file(trace).text) == 0;
	file_close(&io_os, fd);
	return is_removed;
}

void trace_file_touch(int dir, const char *trace)
{
	(void)utimensat(dir, name_trace_file(trace).text, NULL, AT_SYMLINK_NOFOLLOW);
}

static int compare_ages(const void *a, const void *b)
{
	const struct timespec *one = &((const struct trace_entry *)a)->changed;
	const struct timespec *other = &((const struct trace_entry *)b)->changed;

	if (one->tv_sec != other->tv_sec)
		return one->tv_sec < other->tv_sec ? -1 : 1;
	return (one->tv_nsec > other->tv_nsec) - (one->tv_nsec < other->tv_nsec);
}

struct trace_entry *trace_files_list(int dir, size_t *ret_count, struct err *e)
{
	struct buf names = {0};
	struct trace_entry *all = NULL;
	size_t count = 0;

	if (state_file_list(dir, TRACE_ENDING, &names, e) < 0) {
		buf_done(&names);
		return NULL;
	}
	all = calloc(names.len / (TRACE_ID_LEN + 1) + 1, sizeof(*all));
	for (const char *name = NULL; all != NULL && span_next_name(buf_span(&names), &name);) {
		struct stat st;

		if (strlen(name) != TRACE_ID_LEN ||
		    strspn(name, "0123456789abcdef") != TRACE_ID_LEN ||
		    fstatat(dir, name_trace_file(name).text, &st, AT_SYMLINK_NOFOLLOW) < 0)
			continue;
		all[count].changed = st.st_mtim;
		all[count].size = (uint64_t)st.st_size;
		memcpy(all[count++].trace, name, TRACE_ID_LEN + 1);
	}
	buf_done(&names);
	if (all == NULL)
		err_set(e, ENOMEM, "out of memory");
	else if (count > 1)
		qsort(all, count, sizeof(*all), compare_ages);
	*ret_count = count;
	return all;
}

uint64_t trace_entry_cost(const struct trace_entry *entry)
{
	return entry->size == 0 ? TRACE_BLOCK
	                        : (entry->size + TRACE_BLOCK - 1) / TRACE_BLOCK * TRACE_BLOCK;
}
