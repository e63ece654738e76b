#include "metrics/series_file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "os/file.h"
#include "os/lock/state_file.h"

#define REMOVALS_ENDING ".removed"
#define LOCK_BYTE       0
#define LOCK_MS         30000
#define LOCK_SOON_MS    100
#define READ_CHUNK      ((size_t)4 * SERIES_PAGE)

static int read_series_file(struct series_file *f, struct err *e)
{
	ssize_t n;

	do {
		char *to = buf_reserve(&f->bytes, READ_CHUNK);

		if (to == NULL)
			return buf_ok(&f->bytes, e);
		n = file_read_at(&io_os, f->fd, to, READ_CHUNK, (off_t)f->bytes.len, e);
		if (n < 0)
			return -1;
		f->bytes.len += (size_t)n;
	} while ((size_t)n == READ_CHUNK && f->bytes.len <= SERIES_BYTES_MAX);
	return series_check(&f->bytes, e);
}

static void release_series_file(struct series_file *f)
{
	file_close(&io_os, f->fd); /* Closing the file also releases the lock. */
	f->fd = -1;
	buf_done(&f->bytes);
}

static int open_locked_series_file(struct series_file *f, const char *name, bool create,
                                   int lock_ms, struct err *e)
{
	int dir = f->dir;

	*f = (struct series_file){.dir = dir,
	                          .fd = state_file_open(dir, name, SERIES_ENDING, create, e)};
	if (f->fd < 0)
		return -1;
	if (file_lock(f->fd, LOCK_BYTE, FILE_LOCK_EXCLUSIVE, lock_ms, e) == 0 &&
	    read_series_file(f, e) == 0)
		return 0;
	release_series_file(f);
	return -1;
}

int series_file_open(struct series_file *f, int dir, const char *name, bool create, struct err *e)
{
	f->dir = dir;
	return open_locked_series_file(f, name, create, LOCK_MS, e);
}

static int write_series_part(struct series_file *f, struct series_part part, struct err *e)
{
	if (part.len == 0)
		return 0;
	f->is_changed = true;
	return file_write_all(&io_os, f->fd, f->bytes.data + part.at, part.len, (off_t)part.at, e);
}

int series_file_change(struct series_file *f, const struct series_change *c, struct err *e)
{
	struct series_result result;

	if (series_apply(&f->bytes, c, &result, e) < 0 ||
	    write_series_part(f, result.head, e) < 0 || write_series_part(f, result.record, e) < 0)
		return -1;
	return 0;
}

int series_file_remove(struct series_file *f, struct span labels, struct err *e)
{
	int had = 0;

	for (size_t page = 0; page * SERIES_PAGE < f->bytes.len; page++) {
		const struct series_part all = {page * SERIES_PAGE, SERIES_PAGE};

		if (series_remove(&f->bytes, page, labels) == 0)
			continue;
		if (write_series_part(f, all, e) < 0)
			return -1;
		had = 1;
	}
	return had;
}

void series_file_read_removals(const struct series_file *f, const char *name, struct buf *ret)
{
	struct err ignored;
	const int fd = state_file_open(f->dir, name, REMOVALS_ENDING, false, &ignored);

	if (fd < 0 || file_read_fd(fd, name, SERIES_REMOVALS_MAX * sizeof(struct series_removal),
	                           ret, &ignored) < 0)
		buf_clear(ret);
	file_close(&io_os, fd);
}

/* The list never gets shorter, so the file is overwritten in place. */
int series_file_write_removals(const struct series_file *f, const char *name,
                               const struct buf *removals, struct err *e)
{
	int fd, r;

	if (buf_ok(removals, e) < 0)
		return -1;
	fd = state_file_open(f->dir, name, REMOVALS_ENDING, true, e);
	r = fd < 0 ? -1 : file_write_all(&io_os, fd, removals->data, removals->len, 0, e);
	file_close(&io_os, fd);
	return r;
}

/*
 * The file is truncated instead of unlinked, because another process may have opened it and be
 * waiting for the lock.
 */
int series_file_remove_metric(int dir, const char *name, struct err *e)
{
	int fd = state_file_open(dir, name, SERIES_ENDING, false, e);
	off_t size = 0;
	int r = -1;

	if (fd < 0)
		return e->code == ENOENT ? 0 : -1;
	if (file_lock(fd, LOCK_BYTE, FILE_LOCK_EXCLUSIVE, LOCK_MS, e) < 0)
		goto out;
	if (io_os.size(fd, &size) < 0 || io_os.ftruncate(fd, 0) < 0 || io_os.fdatasync(fd) < 0)
		err_sys(e, "remove '%s'", name);
	else
		r = size > 0;
out:
	file_close(&io_os, fd);
	return r;
}

/* ---- Syncing. */

/*
 * Syncs the file without holding the lock, so that other processes can continue meanwhile.  The
 * time of the sync is recorded only after it has finished, so a process that changes the file
 * before then syncs too.
 */
static int sync_series_file(struct series_file *f, int64_t boot_ns, struct err *e)
{
	struct series_head head = *series_head_of(&f->bytes);
	struct series_head now;
	struct err ignored;

	if (io_os.fdatasync(f->fd) < 0)
		return err_sys(e, "sync the file of the metric");
	if (head.synced_ns == SERIES_UNSYNCED && file_sync_dir(&io_os, f->dir, e) < 0)
		return -1;
	if (file_lock(f->fd, LOCK_BYTE, FILE_LOCK_EXCLUSIVE, LOCK_SOON_MS, &ignored) < 0)
		return 0; /* The time is not recorded, so the next change syncs again. */
	/*
	 * Record the time only if the header is unchanged.  The metric may have been removed and
	 * created again.
	 */
	if (file_read_at(&io_os, f->fd, &now, sizeof(now), 0, &ignored) == sizeof(now) &&
	    now.synced_ns == head.synced_ns && now.began_ns == head.began_ns)
		(void)file_write_all(&io_os, f->fd, &boot_ns, sizeof(boot_ns),
		                     offsetof(struct series_head, synced_ns), &ignored);
	return 0;
}

int series_file_close(struct series_file *f, int64_t boot_ns, struct err *e)
{
	int r = 0;

	if (f->is_changed) {
		int64_t synced_ns = series_head_of(&f->bytes)->synced_ns;

		file_unlock(f->fd, LOCK_BYTE);
		/*
		 * The boot clock restarts at a reboot, so also sync if the last sync seems to lie
		 * in the future.
		 */
		if (boot_ns < synced_ns || boot_ns - synced_ns >= SERIES_SYNC_NS)
			r = sync_series_file(f, boot_ns, e);
	}
	release_series_file(f);
	return r;
}

/* ---- All metrics of a directory. */

static int put_series_file_text(int dir, const char *name, struct buf *to, struct err *e)
{
	struct series_file f = {.dir = dir};
	char head[METRIC_NAME_MAX + 16];
	int len = snprintf(head, sizeof(head), "# TYPE %s ", name);

	if (to->len > 0 && memmem(to->data, to->len, head, (size_t)len) != NULL)
		return 0;
	if (open_locked_series_file(&f, name, false, LOCK_SOON_MS, e) < 0)
		return err_wrap(e, "'%s'", name);
	if (f.bytes.len > 0)
		series_put_text(&f.bytes, name, to);
	release_series_file(&f);
	return 0;
}

int series_files_put_text(int dir, struct buf *to, struct err *e)
{
	struct buf names = {0};
	int r = state_file_list(dir, SERIES_ENDING, &names, e);

	for (const char *name = NULL; span_next_name(buf_span(&names), &name);)
		if (put_series_file_text(dir, name, to, e) < 0)
			r = -1;
	buf_done(&names);
	return r < 0 ? -1 : buf_ok(to, e);
}
