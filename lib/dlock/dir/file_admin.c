/*
 * file_admin: lists, watches and forcibly releases the locks in a directory (dlock/admin.h).
 *
 * Changes are detected with inotify(7): a new holder writes its token to the lock file, and a
 * departing holder closes its last descriptor.  The kernel reports the close slightly before it
 * releases the lock, so each event is followed by a few timed rechecks.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "dlock/dir/file_identity.h"
#include "dlock/dir/file_token.h"
#include "dlock/once.h"
#include "dlock/replaced.h"
#include "os/access/untrusted.h"
#include "os/proc/proc_fs.h"
#include "os/wait.h"

#define RECORDS          "forced.log"
#define RECORDS_SIZE_MAX ((size_t)64 << 20)

/* Number of rechecks after an inotify event, at intervals of 1, 2, 4, ... ms. */
#define RECHECKS    9
#define EVENTS_SIZE 4096

/*
 * The grant slot is the best source for an exclusive holder, because the list of shared holders is
 * a separate file that may have been replaced.  The token slots are the last resort, because they
 * may contain the limit of a range.
 */
static int list_current_holders(struct dir_lock *f, struct buf *ret, struct err *e)
{
	char bytes[SLOT_SIZE];
	struct file_grant grant;
	struct err slot_error;
	const bool has_slots = dir_lock_read_slots(f, &slot_error) == 0;
	const bool has_grant = has_slots && dir_lock_read_grant(f, bytes, &grant);

	if (!has_grant || !file_is_locked_exclusively(f->lock.fd, LOCK_BYTE)) {
		const int n = file_presence_list(PRESENCE_SHARES, f, ret, e);

		if (n != 0)
			return n;
	}
	if (!has_slots) {
		*e = slot_error;
		return -1;
	}
	if (has_grant)
		lock_format_holder(ret, grant.token, -1, grant.holder);
	else
		lock_format_holder(ret, f->last_token, -1, f->holder);
	return buf_ok(ret, e) < 0 ? -1 : 1;
}

int dir_lock_processes(struct lock *l, enum lock_role role, struct buf *ret, int64_t deadline_ns,
                       struct err *e)
{
	struct dir_lock *f = (struct dir_lock *)l;
	int n = dir_lock_open_existing(f, e);

	(void)deadline_ns;
	if (n <= 0)
		return n;
	if (role == LOCK_WAITERS)
		return file_presence_list(PRESENCE_WAITS, f, ret, e);
	return file_is_locked(l->fd, LOCK_BYTE) ? list_current_holders(f, ret, e) : 0;
}

bool dir_lock_may_have_waiters(struct lock *l, uint32_t count)
{
	return l->fd < 0 || file_presence_may_reach(PRESENCE_WAITS, l->fd, count);
}

/* ---- Listing all locks */

/*
 * Returns true if any process holds a removed or replaced lock file of this directory.  This is
 * checked once for a whole listing: after a restore every file is a copy, and a separate search for
 * each file would take too long.
 */
static bool has_held_replaced_file(const struct dir_lock *f)
{
	const int fd = replaced_file_find_and_open(
	    &(struct replaced_search){.current = f->dir, .byte = LOCK_BYTE});

	file_close(&io_os, fd);
	return fd >= 0;
}

int dir_lock_list_all(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	const struct dir_lock *f = (struct dir_lock *)l;
	const bool skips_search = f->dir < 0 || !has_held_replaced_file(f);
	struct buf names = {0};
	int count = 0;
	int n = 0;

	if (f->dir >= 0 && file_list(f->io, f->dir, &names, e) < 0)
		n = -1;
	for (const char *name = NULL; n >= 0 && span_next_name(buf_span(&names), &name);) {
		struct dir_lock entry = {
		    .lock = {.fd = -1, .options.restores_file = l->options.restores_file},
		    .io = f->io,
		    .dir = f->dir,
		    .skips_search = skips_search};

		if (!dir_lock_is_file_of(name, FILE_SUFFIX))
			continue;
		snprintf(entry.name, sizeof(entry.name), "%s", name);
		n = dir_lock_processes(&entry.lock, LOCK_HOLDERS, ret, deadline_ns, e);
		count += n;
		file_close(f->io, entry.lock.fd);
	}
	buf_done(&names);
	return n < 0 ? -1 : count;
}

/* ---- Watching for changes */

static int start_lock_file_watch(struct dir_lock *f, struct err *e)
{
	if (dir_lock_open_or_create(f, e) < 0)
		return -1;
	f->inotify_fd = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
	if (f->inotify_fd < 0)
		return err_sys(e, "watch files");
	if (inotify_add_watch(f->inotify_fd, proc_own_fd_path(f->lock.fd).text,
	                      IN_MODIFY | IN_CLOSE_WRITE) < 0)
		return err_sys(e, "watch '%s'", f->name);
	return 0;
}

int dir_lock_watch(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct dir_lock *f = (struct dir_lock *)l;
	char events[EVENTS_SIZE];
	int n;

	if (f->inotify_fd < 0)
		return start_lock_file_watch(f, e);
	if (f->rechecks_left > 0) {
		deadline_ns = lock_min_ns(
		    deadline_ns, wait_deadline_ms(INT64_C(1) << (RECHECKS - f->rechecks_left)));
		f->rechecks_left--;
	}
	n = wait_readable(f->inotify_fd, deadline_ns, e);
	if (n <= 0)
		return n;
	while (read(f->inotify_fd, events, sizeof(events)) > 0)
		;
	f->rechecks_left = RECHECKS;
	return 0;
}

/* ---- Forced releases */

/*
 * Appends a record as one line to the log of forced releases, and syncs it.  If a power loss has
 * truncated the last line, a newline is written first.
 */
static int append_forced_release_record(const struct dir_lock *f, int fd, struct span record,
                                        struct err *e)
{
	struct buf line = {0};
	off_t size = 0;
	char last = '\n';
	int r;

	if (file_lock(fd, 0, FILE_LOCK_EXCLUSIVE, -1, e) < 0)
		return -1;
	if (f->io->size(fd, &size) < 0)
		return err_sys(e, "size");
	if (size > 0 && file_read_at(f->io, fd, &last, 1, size - 1, e) < 0)
		return -1;
	if (last != '\n')
		buf_add_char(&line, '\n');
	buf_add(&line, record.p, record.len);
	buf_add_char(&line, '\n');
	r = buf_ok(&line, e);
	if (r == 0)
		r = file_write_all(f->io, fd, line.data, line.len, size, e);
	if (r == 0 && f->io->fsync(fd) < 0)
		r = err_sys(e, "sync");
	buf_done(&line);
	return r < 0 ? -1 : file_sync_dir(f->io, f->dir, e);
}

int dir_lock_force_release(struct lock *l, struct span record, int64_t deadline_ns, struct err *e)
{
	const struct dir_lock *f = (struct dir_lock *)l;
	struct buf lines = {0};
	int n = dir_lock_processes(l, LOCK_HOLDERS, &lines, deadline_ns, e);
	int fd;
	int r;

	buf_done(&lines);
	if (n <= 0)
		return n;
	fd = file_open(f->io, f->dir, RECORDS, O_RDWR | O_CREAT | O_NOFOLLOW, FILE_MODE, e);
	if (fd < 0)
		return -1;
	r = append_forced_release_record(f, fd, record, e);
	file_close(f->io, fd);
	return r < 0 ? err_wrap(e, "'%s'", RECORDS) : 1;
}

int dir_lock_forced_releases(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	struct dir_lock *f = (struct dir_lock *)l;
	const size_t from = ret->len;

	(void)deadline_ns;
	file_identity_follow_dir(f);
	if (f->dir < 0)
		return 0;
	if (untrusted_read(f->dir, RECORDS, RECORDS_SIZE_MAX, ret, e) < 0)
		return e->code == ENOENT ? 0 : -1;
	while (ret->len > from && ret->data[ret->len - 1] != '\n')
		ret->len--; /* Drop an incomplete last line. */
	return (int)count_complete_lines(
	    (struct span){span_offset(ret->data, from), ret->len - from});
}

int dir_lock_remove(struct lock *l, struct err *e)
{
	const struct dir_lock *f = (struct dir_lock *)l;

	/* Most locks do not have these files, so errors are ignored. */
	(void)f->io->unlinkat(f->dir, dir_lock_side_name(f, "", ".waits").text);
	(void)f->io->unlinkat(f->dir, dir_lock_side_name(f, "", ".shares").text);
	file_identity_unlink_second(f);
	return f->io->unlinkat(f->dir, f->name) < 0 ? err_sys(e, "remove '%s'", f->name) : 0;
}
