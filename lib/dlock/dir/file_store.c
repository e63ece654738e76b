/*
 * file_store: keeps locks as files in a directory, for the processes of one user on one machine.
 *
 * The lock NAME is the file NAME.lock.  The file is not removed on release, because its slots
 * record the fencing tokens that were issued (dlock/dir/file_token.h).  It is written under a
 * temporary name and then linked into place, so it never appears incomplete.  Its directory entry
 * and that of the directory are synced before the first token is issued.
 *
 * Holding the lock means holding an open file description lock on byte 0 (LOCK_BYTE).  The command
 * inherits the descriptor, so the kernel keeps other processes out even if dlock and its watchdog
 * are killed.  Byte 1 (SLOT_BYTE) is locked briefly while a
 * shared holder writes its slot, because several of them may arrive at the same time.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "dlock/dir/file_identity.h"
#include "dlock/dir/file_path.h"
#include "dlock/dir/file_token.h"
#include "os/access/owner.h"
#include "os/clock.h"
#include "os/lock/file_wait.h"
#include "os/mount/tmpfiles.h"
#include "os/wait.h"

#define DIR_MODE            0700
/*
 * Limits of the interval at which a waiter polls for a free seat.  Polling is needed because the
 * kernel can wait for only one byte at a time.  The interval starts short, so that short commands
 * follow each other closely.  Only the first waiter polls.
 */
#define POLL_MIN_NS         (CLOCK_NS_PER_MS / 10)
#define POLL_MAX_NS         (50 * CLOCK_NS_PER_MS)
#define ORDERED_POLL_MAX_NS (2 * CLOCK_NS_PER_MS)
/* The polling interval is the time waited so far divided by this number. */
#define POLL_DIVISOR        8
#define REOPEN_MAX          8
/* After this time, a waiter checks for a free seat even if it is not the first in the queue. */
#define TURN_MS             1000

static_assert(LOCK_HOLDER_MAX <= SLOT_HOLDER_MAX, "a holder fits into a slot");

/* ---- The store's directory */

/*
 * Opens the store's directory, and refuses it if it is on a network file system.  Returns 1 if it
 * is open, 0 if it does not exist, or -1 on error.
 */
static int open_lock_dir(struct dir_lock *f, struct err *e)
{
	const char *remote;

	if (f->dir >= 0)
		return 1;
	f->dir = file_open_dir(f->io, AT_FDCWD, f->path, e);
	if (f->dir < 0)
		return e->code == ENOENT ? 0 : -1;
	/*
	 * Lock the directory so that systemd-tmpfiles does not clean it.  With restores_file, each
	 * file is protected separately instead, so that scripts can use flock(1) on the directory.
	 */
	if (!f->lock.options.restores_file)
		tmpfiles_hold_dir(f->dir);
	remote = file_remote_type(f->dir);
	if (remote == NULL)
		return 1;
	return err_set(e, LOCK_UNSUPPORTED,
	               "'%s' is on %s, where file locks cannot be relied on; a lock for several "
	               "machines needs another store",
	               f->path, remote);
}

/*
 * Opens the store's directory, creating it if necessary.  Returns 1, or -1 on error.  Queries about
 * holders and waiters do not call this, so they create nothing.
 */
static int create_lock_dir(struct dir_lock *f, struct err *e)
{
	int found = open_lock_dir(f, e);

	if (found != 0)
		return found;
	if (f->io->mkdirat(AT_FDCWD, f->path, DIR_MODE) < 0 && errno != EEXIST)
		return err_sys(e, "make directory '%s'", f->path);
	found = open_lock_dir(f, e);
	return found == 0 ? -1 : found;
}

/* ---- The lock file */

/*
 * Creates the lock file atomically with its initial contents.  It is not an error if another
 * process creates the file first.
 */
static int create_lock_file(const struct dir_lock *f, struct err *e)
{
	char bytes[FILE_SIZE + SLOT_SIZE];
	char temp[FILE_TEMP_MAX];
	mode_t mode = f->lock.options.mode != 0 ? f->lock.options.mode : FILE_MODE;
	int fd, r;

	for (unsigned i = 0; i < SLOTS; i++)
		slot_encode(bytes + (size_t)i * SLOT_SIZE, 0, span_str("{}"));
	if (file_temp_name(temp, f->name, e) < 0)
		return -1;
	fd = file_open_new(f->io, f->dir, temp, mode, e);
	if (fd < 0)
		return -1;
	r = file_identity_format_slot(bytes + FILE_SIZE, fd, e);
	if (r == 0)
		r = file_write_all(f->io, fd, bytes, sizeof(bytes), 0, e);
	if (r == 0 && f->io->fsync(fd) < 0)
		r = err_sys(e, "sync '%s'", temp);
	file_close(f->io, fd);
	if (r == 0 && f->io->linkat(f->dir, temp, f->dir, f->name) < 0 && errno != EEXIST)
		r = err_sys(e, "link '%s' to '%s'", temp, f->name);
	(void)f->io->unlinkat(f->dir, temp);
	if (r < 0)
		return err_wrap(e, "create '%s/%s' for the fencing tokens", f->path, f->name);
	file_identity_link_second(f);
	return 0;
}

/*
 * Adds context to the error from opening the lock file, and returns -1.  In a directory that
 * several users can write to, the message explains that the file belongs to another user.
 */
static int explain_lock_open_error(const struct dir_lock *f, struct err *e)
{
	struct stat st;

	if (e->code != EACCES || fstatat(f->dir, f->name, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
	    st.st_uid == geteuid())
		return err_wrap(e, "'%s'", f->path);
	return err_set(e, EACCES,
	               "'%s/%s' belongs to another user: a directory store serves only one user; "
	               "for several users, use a server (see dlock-stores(7))",
	               f->path, f->name);
}

static int open_lock_file_by_name(struct dir_lock *f, struct err *e)
{
	const int flags = O_RDWR | O_NOFOLLOW;
	int found = open_lock_dir(f, e);

	if (found <= 0)
		return found;
	f->lock.fd = file_open(f->io, f->dir, f->name, flags, 0, e);
	if (f->lock.fd >= 0 || e->code != ENOENT)
		return f->lock.fd >= 0 ? 1 : explain_lock_open_error(f, e);
	found = file_identity_restore_name(f, e);
	if (found <= 0)
		return found;
	f->lock.fd = file_open(f->io, f->dir, f->name, flags, 0, e);
	return f->lock.fd >= 0 ? 1 : -1;
}

int dir_lock_open_existing(struct dir_lock *f, struct err *e)
{
	int found;

	if (f->lock.fd >= 0)
		return 1;
	found = open_lock_file_by_name(f, e);
	if (found > 0)
		file_identity_follow_holders(f);
	return found;
}

int dir_lock_open_or_create(struct dir_lock *f, struct err *e)
{
	int found = dir_lock_open_existing(f, e);

	if (found == 0 && create_lock_dir(f, e) > 0 && create_lock_file(f, e) == 0)
		found = dir_lock_open_existing(f, e);
	return found > 0 ? 0 : -1;
}

/* ---- Acquiring, waiting and releasing */

static enum file_lock required_file_lock_mode(const struct dir_lock *f)
{
	return dir_lock_is_shared(f) ? FILE_LOCK_SHARED : FILE_LOCK_EXCLUSIVE;
}

/*
 * Locks a free seat of the semaphore, in addition to LOCK_BYTE.  Returns 1 on success, 0 if all
 * seats are taken, or -1 on error.
 */
static int try_lock_free_seat(struct dir_lock *f, struct err *e)
{
	int r = 0;

	for (unsigned i = 0; r == 0 && i < f->lock.options.seats; i++) {
		f->seat = i;
		r = file_try_lock(f->lock.fd, SEAT_BYTE + i, FILE_LOCK_EXCLUSIVE, e);
	}
	f->must_poll = r == 0;
	return r;
}

static bool has_free_seat(const struct dir_lock *f)
{
	for (unsigned i = 0; i < f->lock.options.seats; i++)
		if (!file_is_locked(f->lock.fd, SEAT_BYTE + i))
			return true;
	return false;
}

static bool may_be_available(const struct dir_lock *f)
{
	if (f->lock.options.seats > 0)
		return has_free_seat(f);
	return !file_is_locked_exclusively(f->lock.fd, LOCK_BYTE);
}

/*
 * Returns 1 if no running waiter is ahead of us, 0 otherwise, or -1 on error.  A new waiter for a
 * busy lock postpones the search for suspended waiters, which is slow while a crowd is arriving.
 */
static int is_next_in_queue(struct dir_lock *f, int64_t deadline_ns, struct err *e)
{
	const bool is_new = f->queue.own_byte == 0;
	const int r = file_queue_is_first(&f->queue, f->lock.fd, deadline_ns, e);

	if (r != 0 || (is_new && !may_be_available(f)))
		return r;
	return file_queue_pass_suspended(&f->queue, f);
}

static int try_lock_open_file(struct dir_lock *f, int64_t deadline_ns, struct err *e)
{
	int r = f->lock.options.in_order ? is_next_in_queue(f, deadline_ns, e) : 1;

	if (r == 1)
		r = file_try_lock(f->lock.fd, LOCK_BYTE, required_file_lock_mode(f), e);
	if (r != 1 || f->lock.options.seats == 0)
		return r;
	r = try_lock_free_seat(f, e);
	if (r != 1)
		file_unlock(f->lock.fd, LOCK_BYTE);
	return r;
}

/*
 * Tries to lock the file that currently has the lock's name.  Returns 1 on success, 0 if the lock
 * is busy, or -1 on error.  The file may have been removed or replaced while we waited.  Other
 * processes then lock the new file, so we reopen it and try again.
 */
static int try_lock_current_file(struct dir_lock *f, int64_t deadline_ns, struct err *e)
{
	/* A full attempt costs much more, because the kernel checks the locks of all waiters. */
	if (f->must_poll && f->lock.options.seats > 0 && !has_free_seat(f))
		return 0;
	f->must_poll = false;
	for (unsigned i = 0; i < REOPEN_MAX; i++) {
		int r =
		    dir_lock_open_or_create(f, e) < 0 ? -1 : try_lock_open_file(f, deadline_ns, e);

		if (r <= 0 || file_identity_confirm(f))
			return r;
		file_queue_leave(&f->queue, f->lock.fd);
		file_queue_leave(&f->poll_queue, f->lock.fd);
		file_presence_remove(&f->waiter_entry, f->lock.fd);
		file_close(f->io, f->lock.fd);
		file_close(f->io, f->dir);
		f->lock.fd = f->dir = -1;
	}
	/*
	 * The old and the new file both have holders, because the process that locked the copy
	 * could not see the holders of the old file in /proc.  The wait must poll.
	 */
	f->must_poll = true;
	return dir_lock_open_or_create(f, e);
}

/*
 * Records the identity of a lock file that is new or was copied (file_identity.h).  Until then,
 * every process has to search for holders of the file that it replaced.  The identity is written
 * only together with a token, so this function issues a token and discards it.
 */
static void adopt_copied_lock_file(struct dir_lock *f)
{
	struct err ignored;

	if (!f->needs_identity ||
	    file_try_lock(f->lock.fd, SLOT_BYTE, FILE_LOCK_EXCLUSIVE, &ignored) != 1)
		return;
	(void)dir_lock_issue_token(f, &ignored);
	f->lock.token = 0;
	file_unlock(f->lock.fd, SLOT_BYTE);
}

/*
 * Returns 1 on success, 0 at the deadline, or -1 on error.  An exclusive holder does not need
 * SLOT_BYTE.  The kernel would merge it with LOCK_BYTE, and wake every waiter when it is unlocked.
 */
static int issue_holder_token(struct dir_lock *f, int64_t deadline_ns, struct err *e)
{
	const bool is_shared = dir_lock_is_shared(f);
	int r = is_shared ? file_queue_lock_slot(f->lock.fd, deadline_ns, e) : 1;

	if (r <= 0)
		return r;
	r = dir_lock_issue_token(f, e) < 0 ? -1 : 1;
	if (is_shared)
		file_unlock(f->lock.fd, SLOT_BYTE);
	return r;
}

/*
 * Locks the file that the name refers to, and issues a token.  Returns 1 on success.  Otherwise
 * unlocks the lock file again, and returns 0 if the lock is busy or -1 on error.
 */
static int complete_grant(struct dir_lock *f, int64_t deadline_ns, struct err *e)
{
	struct lock *l = &f->lock;
	int r = file_path_try_lock(f, required_file_lock_mode(f), e);

	if (r > 0 && l->options.no_token)
		adopt_copied_lock_file(f);
	else if (r > 0)
		r = issue_holder_token(f, deadline_ns, e);
	if (r > 0)
		return 1;
	file_presence_remove(&f->sharer_entry, l->fd);
	if (l->options.seats > 0)
		file_unlock(l->fd, SEAT_BYTE + f->seat);
	file_unlock(l->fd, LOCK_BYTE);
	return r;
}

static int dir_lock_try_acquire(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct dir_lock *f = (struct dir_lock *)l;
	int r;

	f->is_path_busy = false;
	r = try_lock_current_file(f, deadline_ns, e);
	if (r > 0)
		r = complete_grant(f, deadline_ns, e);
	if (r <= 0) {
		/* dir_lock_wait() may have locked the file. */
		if (l->path_fd >= 0)
			file_unlock(l->path_fd, FILE_FLOCK);
		return r;
	}
	file_queue_leave(&f->queue, l->fd);
	file_queue_leave(&f->poll_queue, l->fd);
	file_presence_remove(&f->waiter_entry, l->fd);
	if (dir_lock_is_shared(f))
		file_presence_add(&f->sharer_entry, f, l->token);
	return 1;
}

static int64_t next_seat_poll_ns(struct dir_lock *f)
{
	int64_t max_ns = f->lock.options.in_order ? ORDERED_POLL_MAX_NS : POLL_MAX_NS;
	int64_t now_ns = clock_mono_ns();
	int64_t pause_ns;

	if (f->poll_since_ns == 0)
		f->poll_since_ns = now_ns;
	pause_ns = (now_ns - f->poll_since_ns) / POLL_DIVISOR;
	if (pause_ns < POLL_MIN_NS)
		pause_ns = POLL_MIN_NS;
	return now_ns + (pause_ns < max_ns ? pause_ns : max_ns);
}

/*
 * Waits for our turn to poll for a free seat.  Only the first waiter polls, because many polling
 * waiters would keep the machine busy.  Returns 1 if we are the first, or -1 on error.  Returns 0
 * after waiting for the previous waiter; the caller should then try the lock anyway, because that
 * waiter may be stopped.
 */
static int wait_for_turn_to_poll(struct dir_lock *f, int64_t deadline_ns, struct err *e)
{
	const int64_t until_ns = lock_min_ns(deadline_ns, wait_deadline_ms(TURN_MS));
	const int n = file_queue_is_first(&f->poll_queue, f->lock.fd, deadline_ns, e);

	if (n != 0 || f->poll_queue.previous_byte == 0)
		return n;
	return file_queue_wait(&f->poll_queue, f->lock.fd, until_ns, e);
}

static int dir_lock_wait(struct lock *l, int64_t deadline_ns, struct err *e)
{
	struct dir_lock *f = (struct dir_lock *)l;
	int n;

	file_presence_add(&f->waiter_entry, f, file_queue_arrival_ns(&f->queue));
	if (f->is_path_busy) {
		n = file_lock_until(l->path_fd, FILE_FLOCK, required_file_lock_mode(f), deadline_ns,
		                    e);
		return n < 0 ? -1 : 0;
	}
	if (f->must_poll) {
		n = l->options.in_order ? 1 : wait_for_turn_to_poll(f, deadline_ns, e);
		if (n <= 0)
			return n;
		return wait_ready(NULL, 0, lock_min_ns(next_seat_poll_ns(f), deadline_ns), e);
	}
	if (f->queue.previous_byte != 0)
		return file_queue_wait(&f->queue, l->fd, deadline_ns, e);
	n = file_lock_until(l->fd, LOCK_BYTE, required_file_lock_mode(f), deadline_ns, e);
	return n < 0 ? -1 : 0;
}

/*
 * Closing would not be enough, because a daemon may have inherited the descriptors.  inotify(7)
 * then reports no close to lock_watch() either, so the file is opened and closed once more.
 */
static int dir_lock_release(struct lock *l, int64_t deadline_ns, struct err *e)
{
	const struct dir_lock *f = (struct dir_lock *)l;

	(void)deadline_ns;
	if (l->path_fd >= 0)
		file_unlock(l->path_fd, FILE_FLOCK);
	file_unlock_all(l->fd);
	file_close_and_clear(&l->path_fd);
	file_close(f->io, l->fd);
	l->fd = -1;
	file_close(f->io, file_open(f->io, f->dir, f->name, O_RDWR | O_NOFOLLOW, 0, e));
	return 1;
}

static void dir_lock_close(struct lock *l)
{
	struct dir_lock *f = (struct dir_lock *)l;

	if (f->inotify_fd >= 0)
		close(f->inotify_fd);
	file_close_and_clear(&l->path_fd);
	file_close(f->io, l->fd);
	file_close(f->io, f->dir);
	free(l->real_path);
}

static int dir_lock_open(struct lock *l, const struct url *url, struct err *e)
{
	struct dir_lock *f = (struct dir_lock *)l;

	f->waiter_entry = PRESENCE_OF(PRESENCE_WAITS);
	f->sharer_entry = PRESENCE_OF(PRESENCE_SHARES);
	f->queue.base = QUEUE_BYTE;
	f->poll_queue.base = POLL_QUEUE_BYTE;
	f->inotify_fd = -1;
	f->path = url->path;
	f->io = l->options.io != NULL ? l->options.io : &io_store;
	f->dir = -1;
	if (open_lock_dir(f, e) < 0 || file_path_resolve(f, e) < 0)
		return -1;
	dir_lock_file_name(f->name, l->real_path != NULL ? l->real_path : l->options.name);
	return 0;
}

const struct lock_store file_store = {
    .schemes = 1u << URL_FILE,
    .size = sizeof(struct dir_lock),
    .init = dir_lock_open,
    .try_acquire = dir_lock_try_acquire,
    .sync_token = dir_lock_sync_token,
    .release = dir_lock_release,
    .wait = dir_lock_wait,
    .processes = dir_lock_processes,
    .close = dir_lock_close,
    .remove = dir_lock_remove,
    .may_have_waiters = dir_lock_may_have_waiters,
    .list = dir_lock_list_all,
    .watch = dir_lock_watch,
    .force_release = dir_lock_force_release,
    .forced_releases = dir_lock_forced_releases,
    .inventory = dir_lock_inventory,
    .raise_tokens = dir_lock_raise_tokens,
    .read_text = dir_lock_read_text,
    .write_text = dir_lock_write_text,
};
