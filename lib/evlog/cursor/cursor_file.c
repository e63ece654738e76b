/*
 * cursor_file: opens, locks, saves and lists the files of cursors.
 *
 * A lock belongs to a file and not to its name.  After taking the lock, a process therefore checks
 * that the name still refers to that file, because a first save may have replaced it or a removal
 * may have deleted it.  A cursor that was never saved is an empty file that only carries the lock.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "evlog/cursor/cursor_impl.h"
#include "evlog/store/store.h"
#include "evlog/store/store_impl.h"
#include "os/access/untrusted.h"

#define LOCK_BYTE  0
#define SLOTS      2u
/*
 * Attempts to read a cursor without its lock.  A reader can see a slot half written, although the
 * other slot is normally valid then.
 */
#define READ_TRIES 3

/*
 * ---- Restoring the file of a cursor that was deleted by accident
 *
 * A consumer whose cursor file is gone would start at the first event and do all its work again.
 * Each saved cursor therefore has a hard link in cursors.last/, through which the next consumer
 * finds the file again, with its position and its lock.  Only cursor_remove() removes both names.
 * A cursor exists while it has either name, because its consumer still needs the events after it.
 * This is a best effort: if the link cannot be created, there is none.
 */

#define LAST_DIR "cursors.last"

/*
 * Opens cursors.last/.  A directory that this user cannot open also gives ENOENT, because the
 * user's consumers cannot have links in it.  Root may have created it.
 */
static int cursor_last_open(const struct evlog *s, struct err *e)
{
	const int last = store_open_subdir(s, LAST_DIR, false, e);

	if (last < 0 && e->code == EACCES)
		e->code = ENOENT;
	return last;
}

/* Opens a cursor's file for reading under either name, without changing the store. */
static int open_cursor_for_reading(const struct evlog *s, const char *file, struct err *e)
{
	int dir = store_open_subdir(s, CURSOR_DIR, false, e);
	int fd = dir < 0 ? -1 : untrusted_open(s->io, dir, file, O_RDONLY, 0, e);

	if (fd < 0 && e->code == ENOENT) {
		file_close(s->io, dir);
		dir = cursor_last_open(s, e);
		fd = dir < 0 ? -1 : untrusted_open(s->io, dir, file, O_RDONLY, 0, e);
	}
	file_close(s->io, dir);
	return fd;
}

/*
 * Restores a missing cursor file in `dir` (cursors/) from its link in cursors.last/.  Returns true
 * if the file exists afterwards.
 */
static bool cursor_last_restore(const struct evlog *s, int dir, const char *file)
{
	struct err ignored;
	int last = store_open_subdir(s, LAST_DIR, false, &ignored);
	bool found = last >= 0 && (s->io->linkat(last, file, dir, file) == 0 || errno == EEXIST);

	file_close(s->io, last);
	return found;
}

static void cursor_last_link(const struct evlog *s, int dir, const char *file)
{
	struct stat one, other;
	struct err ignored;
	int last = store_open_subdir(s, LAST_DIR, true, &ignored);

	if (last < 0 || fstatat(dir, file, &one, AT_SYMLINK_NOFOLLOW) < 0)
		goto out;
	if (fstatat(last, file, &other, AT_SYMLINK_NOFOLLOW) == 0) {
		if (one.st_ino == other.st_ino)
			goto out;
		(void)s->io->unlinkat(last, file);
	}
	(void)s->io->linkat(dir, file, last, file);
out:
	file_close(s->io, last);
}

/* The removal must be durable, or a crash would bring the cursor back. */
static int cursor_last_unlink(const struct evlog *s, const char *file, struct err *e)
{
	const int last = cursor_last_open(s, e);
	int r;

	if (last < 0)
		return e->code == ENOENT ? 0 : -1;
	if (s->io->unlinkat(last, file) < 0 && errno != ENOENT)
		r = err_sys(e, "remove its link in '" LAST_DIR "'");
	else
		r = file_sync_dir(s->io, last, e);
	file_close(s->io, last);
	return r;
}

/* ---- Reading slots */

/*
 * Reads the newest valid slot of a cursor file.  Returns 1 on success, 0 if the file is empty, or
 * -1 on error.
 */
static int read_slots(int fd, uint32_t salt, struct cursor_state *ret, unsigned *ret_slot,
                      struct err *e)
{
	char bytes[CURSOR_FILE] = {0};
	struct cursor_state state;
	ssize_t n = file_read_at(&io_os, fd, bytes, sizeof(bytes), 0, e);
	bool found = false;

	if (n <= 0)
		return (int)n;
	for (unsigned i = 0; i < SLOTS; i++)
		if (cursor_slot_get(bytes + (size_t)i * CURSOR_SLOT, salt, &state) &&
		    (!found || state.save > ret->save)) {
			*ret = state;
			*ret_slot = i;
			found = true;
		}
	return found ? 1 : err_set(e, EVLOG_DAMAGED, "both copies of its position are damaged");
}

static int load_cursor_state(struct cursor *c, struct err *e)
{
	unsigned newest = 1;
	int r = read_slots(c->fd, c->s->salt, &c->state, &newest, e);

	if (r < 0)
		return err_wrap(e, "cursor '%s'", c->name);
	c->has_state = r > 0;
	c->slot = 1 - newest;
	return 0;
}

/* ---- Opening and locking */

/* Returns true if the cursor's name still refers to the open file. */
static bool cursor_file_is_current(const struct cursor *c)
{
	struct stat by_fd;
	struct stat by_name;

	return fstat(c->fd, &by_fd) == 0 &&
	       fstatat(c->dir, c->name, &by_name, AT_SYMLINK_NOFOLLOW) == 0 &&
	       by_fd.st_ino == by_name.st_ino && by_fd.st_dev == by_name.st_dev;
}

static int open_cursor_file(struct cursor *c, struct err *e)
{
	const struct evlog *s = c->s;

	for (;;) {
		c->fd = untrusted_open(s->io, c->dir, c->name, O_RDWR, 0, e);
		if (c->fd >= 0 || e->code != ENOENT)
			return c->fd;
		if (cursor_last_restore(s, c->dir, c->name))
			continue;
		c->fd =
		    untrusted_open(s->io, c->dir, c->name, O_RDWR | O_CREAT | O_EXCL, s->mode, e);
		if (c->fd >= 0 || e->code != EEXIST)
			return c->fd;
	}
}

static int lock_cursor_file(struct cursor *c, int64_t wait_ms, struct err *e)
{
	for (;;) {
		if (open_cursor_file(c, e) < 0)
			return -1;
		if (file_lock(c->fd, LOCK_BYTE, FILE_LOCK_EXCLUSIVE, wait_ms, e) < 0)
			return e->code == ETIMEDOUT
			           ? err_set(e, ETIMEDOUT, "cursor '%s' is held by another process",
			                     c->name)
			           : -1;
		if (cursor_file_is_current(c))
			return 0;
		file_close(c->s->io, c->fd);
		c->fd = -1;
	}
}

static int open_dir_cursor(struct cursor *c, int64_t wait_ms, struct err *e)
{
	c->dir = -1;
	c->has_state = true; /* Keep close_dir_cursor() from removing a file that we may not own. */
	if (!c->s->writable)
		return err_set(e, EVLOG_READ_ONLY,
		               "cursor '%s': the store cannot be written by this user or in its "
		               "present state",
		               c->name);
	c->dir = store_open_subdir(c->s, CURSOR_DIR, true, e);
	if (c->dir < 0 || lock_cursor_file(c, wait_ms, e) < 0 || load_cursor_state(c, e) < 0)
		return -1;
	if (c->has_state)
		cursor_last_link(c->s, c->dir, c->name);
	return 0;
}

static void close_dir_cursor(struct cursor *c)
{
	/*
	 * Remove a cursor that was never saved.  A process that waits for its lock will notice and
	 * open the name again.
	 */
	if (!c->has_state)
		(void)c->s->io->unlinkat(c->dir, c->name);
	file_close(c->s->io, c->fd);
	file_close(c->s->io, c->dir);
}

/* ---- Saving */

/* Writes and syncs a complete new cursor file, locks it, and only then renames it into place. */
static int install_cursor_file(struct cursor *c, int fd, const char *tmp, const char *bytes,
                               struct err *e)
{
	const struct io *io = c->s->io;

	if (file_write_all(io, fd, bytes, CURSOR_FILE, 0, e) < 0)
		return err_wrap(e, "'%s'", tmp);
	if (io->fsync(fd) < 0)
		return err_sys(e, "sync '%s'", tmp);
	if (file_lock(fd, LOCK_BYTE, FILE_LOCK_EXCLUSIVE, 0, e) < 0)
		return -1;
	if (io->renameat(c->dir, tmp, c->dir, c->name) < 0)
		return err_sys(e, "rename '%s'", tmp);
	return 0;
}

/*
 * Saves a cursor for the first time.  The temporary name can be fixed, because only the holder of
 * the lock on the empty file uses it.
 */
static int save_new_cursor(struct cursor *c, struct err *e)
{
	const struct io *io = c->s->io;
	char tmp[CURSOR_TEXT_MAX + 4];
	char bytes[CURSOR_FILE];
	int fd;

	cursor_file_put(bytes, &c->state, c->s->salt);
	snprintf(tmp, sizeof(tmp), "%s@new", c->name);
	fd = file_open_new(io, c->dir, tmp, c->s->mode, e);
	if (fd < 0)
		return -1;
	if (install_cursor_file(c, fd, tmp, bytes, e) < 0) {
		file_close(io, fd);
		(void)io->unlinkat(c->dir, tmp);
		return -1;
	}
	file_close(io, c->fd);
	c->fd = fd;
	c->has_state = true;
	c->slot = 1;
	cursor_last_link(c->s, c->dir, c->name);
	/*
	 * Sync the parent directory too, because the process that created cursors/ may have been
	 * killed before syncing it.
	 */
	if (file_sync_dir(io, c->dir, e) < 0)
		return -1;
	return file_sync_dir(io, c->s->dir, e);
}

static int write_dir_cursor(struct cursor *c, struct err *e)
{
	char bytes[CURSOR_SLOT];

	if (!c->has_state)
		return save_new_cursor(c, e);
	cursor_slot_put(bytes, &c->state, c->s->salt);
	c->unsynced = true;
	return file_write_all(c->s->io, c->fd, bytes, sizeof(bytes), (off_t)c->slot * CURSOR_SLOT,
	                      e);
}

static int sync_dir_cursor(struct cursor *c, struct err *e)
{
	if (!c->unsynced)
		return 0;
	if (c->s->io->fdatasync(c->fd) < 0)
		return err_sys(e, "sync");
	c->unsynced = false;
	c->slot = 1 - c->slot;
	return 0;
}

/* ---- Inspecting and removing */

/*
 * Reads a cursor without locking it, and sets *ret_held if a process holds it.  Returns 1 on
 * success, 0 if the cursor is missing or was never saved, or -1 on error.
 */
static int read_dir_cursor(struct evlog *s, const char *name, struct cursor_state *ret,
                           bool *ret_held, struct err *e)
{
	const int fd = open_cursor_for_reading(s, name, e);
	unsigned slot;
	int r = -1;

	if (fd < 0)
		return e->code == ENOENT ? 0 : -1;
	for (int tries = 0; r < 0 && tries < READ_TRIES; tries++)
		r = read_slots(fd, s->salt, ret, &slot, e);
	*ret_held = file_is_locked(fd, LOCK_BYTE);
	file_close(s->io, fd);
	return r < 0 ? err_wrap(e, "cursor '%s'", name) : r;
}

static int lock_and_remove_cursor(struct cursor *c, struct err *e)
{
	int r;

	(void)cursor_last_restore(c->s, c->dir, c->name);
	c->fd = untrusted_open(c->s->io, c->dir, c->name, O_RDWR, 0, e);
	if (c->fd < 0)
		return -1;
	r = file_try_lock(c->fd, LOCK_BYTE, FILE_LOCK_EXCLUSIVE, e);
	if (r < 0)
		return -1;
	if (r == 0)
		return err_set(e, EBUSY, "held by another process");
	/*
	 * If the name no longer refers to our file, another process has just removed or recreated
	 * the cursor.
	 */
	if (!cursor_file_is_current(c))
		return err_set(e, EBUSY, "another process has taken it");
	if (cursor_last_unlink(c->s, c->name, e) < 0)
		return -1;
	if (c->s->io->unlinkat(c->dir, c->name) < 0)
		return err_sys(e, "remove");
	return file_sync_dir(c->s->io, c->dir, e);
}

static int remove_dir_cursor(struct evlog *s, const char *name, struct err *e)
{
	const int existing = open_cursor_for_reading(s, name, e);
	struct cursor c = {.s = s, .fd = -1};
	int r;

	if (existing < 0)
		return -1;
	file_close(s->io, existing);
	snprintf(c.name, sizeof(c.name), "%s", name);
	c.dir = store_open_subdir(s, CURSOR_DIR, true, e);
	r = c.dir < 0 ? -1 : lock_and_remove_cursor(&c, e);
	file_close(s->io, c.fd);
	file_close(s->io, c.dir);
	return r;
}

/* Takes the result of opening a directory, which may be missing. */
static int list_and_close_dir(const struct evlog *s, int dir, struct buf *ret, struct err *e)
{
	int r;

	if (dir < 0)
		return e->code == ENOENT ? 0 : -1;
	r = file_list(&io_os, dir, ret, e);
	file_close(s->io, dir);
	return r;
}

static int list_dir_cursors(struct evlog *s, struct buf *ret, struct err *e)
{
	if (list_and_close_dir(s, store_open_subdir(s, CURSOR_DIR, false, e), ret, e) < 0)
		return -1;
	return list_and_close_dir(s, cursor_last_open(s, e), ret, e);
}

const struct cursor_backend dir_cursors = {
    .acquire = open_dir_cursor,
    .close = close_dir_cursor,
    .write = write_dir_cursor,
    .sync = sync_dir_cursor,
    .read = read_dir_cursor,
    .remove = remove_dir_cursor,
    .list = list_dir_cursors,
};
