/*
 * store: opens and closes a store, takes the writer lock, and checks the shared state.
 *
 * The shared state is the control page (ctl.h) and the active tables (active.h).  It is compared
 * with the log whenever a store is opened or the writer lock is taken.  If it does not match, a
 * writer has died or the machine has rebooted, and recover.c rebuilds it.  A process that cannot
 * write the store rebuilds a private copy instead.
 */
#include "evlog/store/store.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "evlog/store/store_impl.h"
#include "os/access/owner.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/mount/tmpfiles.h"

/*
 * How often a process that cannot take the writer lock rechecks the shared state, at intervals of 1
 * ms.
 */
#define STATE_POLL_TRIES 2000
/* The mapping of the active segment has this much room to grow, plus a quarter of its size. */
#define LOG_MAP_SLACK    (1u << 20)

void store_note(struct evlog *s, const char *fmt, ...)
{
	char line[512];
	va_list ap;
	int n;

	if (s->ret_note == NULL)
		return;
	va_start(ap, fmt);
	n = vsnprintf(line, sizeof(line), fmt, ap);
	va_end(ap);
	buf_add(s->ret_note, line, n < (int)sizeof(line) ? (size_t)n : sizeof(line) - 1);
	buf_add_char(s->ret_note, '\n');
}

static bool ctl_is_current(const struct evlog *s, const struct ctl *c)
{
	return memcmp(c->magic, CTL_MAGIC, sizeof(c->magic)) == 0 && c->version == CTL_VERSION &&
	       memcmp(c->uuid, s->uuid, sizeof(c->uuid)) == 0 &&
	       memcmp(c->boot_id, s->boot_id, sizeof(c->boot_id)) == 0;
}

static uint64_t mtime_ns(const struct stat *st)
{
	return (uint64_t)st->st_mtim.tv_sec * 1000000000u + (uint64_t)st->st_mtim.tv_nsec;
}

int store_record_log_stat(struct evlog *s, struct err *e)
{
	struct stat st;

	if (fstat(s->log_fd, &st) < 0)
		return err_sys(e, "stat the active segment");
	ctl_set(&s->ctl->ino, st.st_ino);
	ctl_set(&s->ctl->mtime_ns, mtime_ns(&st));
	return 0;
}

/*
 * Returns true if the inode, size and mtime of the active segment are the ones in the control page,
 * which means that no other program has touched the file.
 */
static bool store_log_stat_matches(const struct evlog *s)
{
	struct stat st;

	return fstat(s->log_fd, &st) == 0 && st.st_ino == ctl_get(&s->ctl->ino) &&
	       (uint64_t)st.st_size == ctl_get(&s->ctl->size) &&
	       mtime_ns(&st) == ctl_get(&s->ctl->mtime_ns);
}

int store_open_log(struct evlog *s, uint64_t base, struct err *e)
{
	int fd = segment_open(s, s->io, base, s->writable ? O_RDWR : O_RDONLY, e);

	if (fd < 0)
		return -1;
	evlog_unmap_log(s);
	file_close(s->io, s->log_fd);
	s->log_fd = fd;
	s->log_base = base;
	s->last.seq = 0;
	s->segments_loaded = false;
	/*
	 * The loaded runs do not cover the segments that were sealed since, so they must be
	 * reloaded.
	 */
	s->runs_loaded[RUN_HEADS] = s->runs_loaded[RUN_IDS] = false;
	return 0;
}

static bool has_current_tables(const struct evlog *s, uint64_t base, uint32_t gen)
{
	return s->active.map != NULL && s->active.base == base && s->active.gen == gen;
}

/*
 * Opens the segment and the active tables that the control page names.  Fails with EBADMSG or
 * ENOENT if the files do not match the control page.
 */
static int open_current_segment(struct evlog *s, struct err *e)
{
	uint64_t base = ctl_get(&s->ctl->base);
	uint32_t gen = ctl_get32(&s->ctl->active_gen);

	if (base == s->log_base && has_current_tables(s, base, gen))
		return 0;
	/*
	 * Reopen the segment even if only the tables have changed, because repair may have replaced
	 * its file.
	 */
	if (store_open_log(s, base, e) < 0)
		return -1;
	if (has_current_tables(s, base, gen))
		return 0;
	active_close(&s->active);
	if (active_open(&s->active, s->index_dir, s->writable, base, e) < 0)
		return -1;
	s->active.gen = gen;
	return 0;
}

static int lock_and_recover(struct evlog *s, struct err *e);

int store_follow(struct evlog *s, struct err *e)
{
	for (int tries = 0; open_current_segment(s, e) < 0; tries++) {
		/*
		 * A mismatch can be temporary: a process that rolls a segment renames the new
		 * tables a moment before it updates the control page.
		 */
		if (s->locked || tries == STATE_POLL_TRIES)
			return -1;
		if (s->writable && !s->no_recover)
			return lock_and_recover(s, e);
		usleep(1000);
	}
	return 0;
}

int store_refresh(struct evlog *s, struct err *e)
{
	segments_drop_replaced(s);
	return store_follow(s, e);
}

/*
 * Returns true if the control page is from this boot, is not marked dirty, and agrees with the
 * active tables and the active segment.
 */
static bool shared_state_is_valid(struct evlog *s)
{
	struct err ignored;

	return ctl_is_current(s, s->ctl) && ctl_get32(&s->ctl->dirty) == CTL_CLEAN &&
	       open_current_segment(s, &ignored) == 0 &&
	       active_seq(&s->active) == ctl_get(&s->ctl->written) && store_log_stat_matches(s);
}

/*
 * Returns true if the open segment is still the file that the control page describes.  Commits only
 * make the file longer, whereas repair replaces it and a copy of the store has a different inode.
 * A segment that was just started and has no events is accepted, too.
 */
static bool is_same_log_file(const struct evlog *s)
{
	uint64_t size = ctl_get(&s->ctl->size);
	struct stat st;

	return fstat(s->log_fd, &st) == 0 && (uint64_t)st.st_size >= size &&
	       (st.st_ino == ctl_get(&s->ctl->ino) || st.st_size == FRAME_HEAD_LEN);
}

/*
 * Returns true if a writer holds the lock (and may be stopped) in the middle of a commit or roll.
 * A writer never changes durable data, so a new reader can use the shared state just as existing
 * readers do.  That is not true during recovery, which is recognized by the segment having no
 * preallocated blocks (see fill_ctl()).
 */
static bool is_writer_active(struct evlog *s)
{
	bool is_recovering = ctl_get32(&s->ctl->dirty) == CTL_WRITES &&
	                     ctl_get(&s->ctl->allocated) == ctl_get(&s->ctl->size);
	struct err ignored;

	return ctl_is_current(s, s->ctl) && !is_recovering &&
	       file_is_locked(s->lock, LOCK_WRITER) && open_current_segment(s, &ignored) == 0 &&
	       is_same_log_file(s);
}

int store_map_log(struct evlog *s, struct err *e)
{
	const size_t used = (size_t)ctl_get(&s->ctl->size);
	const size_t size = used + used / 4 + LOG_MAP_SLACK;
	void *map = (void *)(uintptr_t)s->log_map;

	if (used <= s->log_map_size)
		return 0;
	s->last.seq = 0; /* The cached frame may point into the mapping, which can move. */
	map = map == NULL ? mmap(NULL, size, PROT_READ, MAP_SHARED, s->log_fd, 0)
	                  : mremap(map, s->log_map_size, size, MREMAP_MAYMOVE);
	if (map == MAP_FAILED)
		return err_sys(e, "map the active segment");
	s->log_map = map;
	s->log_map_size = size;
	return 0;
}

static int check_writes_allowed(struct evlog *s, struct err *e)
{
	if (ctl_get32(&s->ctl->poison) != 0)
		return err_set(e, EVLOG_POISONED,
		               "a sync failed (%s): writes are refused; check the disk, then run "
		               "'evlog repair'",
		               strerror((int)ctl_get32(&s->ctl->poison)));
	if (ctl_get32(&s->ctl->damaged) != 0)
		return err_set(
		    e, EVLOG_DAMAGED,
		    "the log is damaged, so writes are refused: 'evlog verify' lists "
		    "it; see evlog-recovery(7) before 'evlog repair'; nothing was written");
	return 0;
}

/*
 * Recovers the store after checking that the control page can be written.  On btrfs, every write to
 * a mapped page needs new disk space.
 */
static int recover_state(struct evlog *s, struct err *e)
{
	return file_check_mapped(s->ctl, CTL_SIZE, e) < 0 ? -1 : store_recover(s, e);
}

/*
 * Takes the writer lock, recovers the store if the shared state does not match the log, and
 * unlocks.  No other writer is active under the lock, so a mismatch was left by a process that
 * died.
 */
static int lock_and_recover(struct evlog *s, struct err *e)
{
	int r;

	if (store_wait_lock(s, LOCK_WRITER, s->lock_timeout_ms, e) < 0)
		return -1;
	s->locked = true;
	r = shared_state_is_valid(s) ? 0 : recover_state(s, e);
	store_unlock(s);
	return r;
}

int store_check_writable(const struct evlog *s, struct err *e)
{
	if (s->writable && s->ctl_private && s->why_private.code != 0) {
		*e = s->why_private;
		return -1;
	}
	if (!s->writable || s->ctl_private)
		return err_set(e, EVLOG_READ_ONLY,
		               "the store cannot be written by this user or in its "
		               "present state");
	return 0;
}

int store_lock(struct evlog *s, struct err *e)
{
	if (store_check_writable(s, e) < 0 ||
	    store_wait_lock(s, LOCK_WRITER, s->lock_timeout_ms, e) < 0)
		return -1;
	s->locked = true;
	segments_drop_replaced(s);
	if ((shared_state_is_valid(s) || recover_state(s, e) == 0) &&
	    check_writes_allowed(s, e) == 0 && store_map_log(s, e) == 0)
		return 0;
	store_unlock(s);
	return -1;
}

void store_unlock(struct evlog *s)
{
	s->locked = false;
	/* Drop the cached frame, because other processes may now truncate and rewrite the log. */
	s->last.seq = 0;
	file_unlock(s->lock, LOCK_WRITER);
}

/*
 * Marks the store as poisoned, in the control page and in a file that survives a reboot.  A failed
 * sync is final: the kernel marks the unwritten pages clean, so a later sync would succeed without
 * writing them.
 */
void store_poison(struct evlog *s, int code)
{
	char text[160];
	struct err ignored;
	int n = snprintf(text, sizeof(text), "%d %s\ndurable %llu\n", code, strerror(code),
	                 (unsigned long long)ctl_get(&s->ctl->durable));

	ctl_set32(&s->ctl->poison, (uint32_t)code);
	(void)file_replace(s->io, s->dir, POISON_NAME, text, (size_t)n, s->mode, &ignored);
	ctl_wake_waiters(s->ctl);
}

/*
 * Maps the shared control page.  Returns 1 on success, 0 if it is missing or unusable for this
 * process, or -1 on error.
 */
static int map_ctl(struct evlog *s, struct err *e)
{
	int flags = s->writable && !s->no_recover ? O_RDWR | O_CREAT : O_RDONLY;
	int prot = flags == O_RDONLY ? PROT_READ : PROT_READ | PROT_WRITE;
	struct stat st = {0};
	void *map;
	/*
	 * Bypass the store's I/O table (s->io), because the file can be rebuilt and is written
	 * through its mapping.
	 */
	int fd = untrusted_open(&io_store, s->dir, CTL_NAME, flags, s->mode, e);

	if (fd < 0 && file_is_full(e))
		s->why_private = *e;
	if (fd < 0)
		return e->code == ENOENT || e->code == EACCES || file_is_full(e) ? 0 : -1;
	if (fstat(fd, &st) == 0 && st.st_size != CTL_SIZE && prot != PROT_READ) {
		if (fchmod(fd, s->mode) == 0)
			st.st_mode = s->mode;
		if (file_allocate_mapped(fd, CTL_SIZE, &s->why_private) == 0)
			st.st_size = CTL_SIZE;
		else
			err_wrap(&s->why_private, "create 'ctl'");
	}
	map = st.st_size == CTL_SIZE ? mmap(NULL, CTL_SIZE, prot, MAP_SHARED, fd, 0) : MAP_FAILED;
	if (prot != PROT_READ && st.st_nlink == 1)
		tmpfiles_keep_file(fd, &st);
	close(fd);
	if (map == MAP_FAILED)
		return 0;
	s->ctl = map;
	return 1;
}

/*
 * Replaces the shared control page by a private copy, and rebuilds the state in memory without
 * changing the store.
 */
static int use_private_state(struct evlog *s, struct err *e)
{
	struct ctl *shared = s->ctl;
	struct ctl *mine = calloc(1, CTL_SIZE);

	if (mine == NULL)
		return err_set(e, ENOMEM, "out of memory");
	if (shared != NULL) {
		memcpy(mine, shared, sizeof(*mine));
		munmap(shared, CTL_SIZE);
	}
	s->ctl = mine;
	s->ctl_private = true;
	return store_recover_private(s, e);
}

/*
 * Gets a consistent state for a process that must not change the store.  An active writer leaves
 * the shared state inconsistent for a moment, so check again: under the writer lock if we can take
 * it, or else by polling.  If the state still does not match the log, rebuild it in private memory.
 */
static int load_state_read_only(struct evlog *s, struct err *e)
{
	struct err ignored;
	bool fits;
	int r;

	if (!s->writable) {
		for (int tries = 0; ctl_is_current(s, s->ctl) && tries < STATE_POLL_TRIES;
		     tries++) {
			if (shared_state_is_valid(s))
				return 0;
			usleep(1000);
		}
		return use_private_state(s, e);
	}
	if (store_wait_lock(s, LOCK_WRITER, s->lock_timeout_ms, e) < 0)
		return -1;
	s->locked = true;
	fits = ctl_is_current(s, s->ctl) && ctl_get32(&s->ctl->dirty) == CTL_CLEAN &&
	       open_current_segment(s, &ignored) == 0 && store_log_stat_matches(s);
	r = fits ? 0 : use_private_state(s, e);
	store_unlock(s);
	return r;
}

/*
 * Makes sure that the control page and the active tables match the log.  Uses them as they are if
 * possible, and otherwise recovers them on disk or in private memory.
 */
static int load_shared_state(struct evlog *s, struct err *e)
{
	int r = map_ctl(s, e);

	if (r < 0)
		return -1;
	if (r == 0)
		return use_private_state(s, e);
	if (shared_state_is_valid(s) || is_writer_active(s))
		return 0;
	if (!s->writable || s->no_recover)
		return load_state_read_only(s, e);
	r = lock_and_recover(s, e);
	if (r == 0)
		return 0;
	/* Keep the error for a later attempt to write.  Reading works with the private state. */
	s->why_private = *e;
	return use_private_state(s, e);
}

static int open_dirs(struct evlog *s, struct err *e)
{
	s->log_dir = store_open_subdir(s, "log", false, e);
	if (s->log_dir < 0)
		return e->code == ENOENT ? log_missing_error(e) : -1;
	/* A reader can work without index/ and lost/. */
	s->index_dir = store_open_subdir(s, "index", s->writable, e);
	s->lost_dir = store_open_subdir(s, "lost", s->writable, e);
	return s->writable && (s->index_dir < 0 || s->lost_dir < 0) ? -1 : 0;
}

static int open_lock(struct evlog *s, struct err *e)
{
	struct stat st;

	s->lock = untrusted_open(&io_store, s->dir, "lock", O_RDWR | O_CREAT, s->mode, e);
	/*
	 * In a restored store the lock file has just been created, and the umask must not lock the
	 * group out.
	 */
	if (s->lock >= 0 && s->mode == 0660 && fstat(s->lock, &st) == 0 && st.st_nlink == 1 &&
	    (st.st_mode & 0660) != 0660)
		(void)fchmod(s->lock, s->mode);
	s->writable = s->lock >= 0 && faccessat(s->dir, "log", W_OK, AT_EACCESS) == 0;
	/*
	 * systemd-tmpfiles must not remove the files that processes have open together, which are
	 * `lock` and `ctl`.  FORMAT needs no protection, because it is recreated from the log.
	 */
	if (s->writable && !s->no_recover && fstat(s->lock, &st) == 0 && st.st_nlink == 1)
		tmpfiles_keep_file(s->lock, &st);
	if (s->lock < 0)
		s->lock = untrusted_open(&io_os, s->dir, "lock", O_RDONLY, 0, e);
	return s->lock < 0 && e->code != ENOENT && e->code != EACCES ? -1 : 0;
}

static int read_format(struct evlog *s, struct format *f, struct err *e)
{
	struct err why;
	int r;

	if (format_read(s->dir, f, e) == 0)
		return 0;
	if (e->code != EVLOG_NO_STORE)
		return -1;
	r = format_recover(s->io, s->dir, s->now_ns, f, &why);
	if (r > 0)
		store_note(
		    s,
		    "FORMAT was missing: recreated it from the log, with the default segment size");
	else if (r < 0)
		*e = why;
	return r > 0 ? 0 : -1;
}

static int open_store_files(struct evlog *s, const char *path, struct err *e)
{
	struct format f;
	const char *remote;
	char *full = realpath(path, NULL);

	if (full == NULL)
		return err_set(e, errno == ENOENT || errno == ENOTDIR ? EVLOG_NO_STORE : errno,
		               "open store: %s", strerror(errno));
	s->path = full;
	s->dir = file_open_dir(s->io, AT_FDCWD, full, e);
	if (s->dir < 0)
		return -1;
	remote = file_shared_type(s->dir);
	if (remote != NULL)
		return err_set(e, EVLOG_FOREIGN, STORE_REMOTE, remote);
	if (read_format(s, &f, e) < 0)
		return -1;
	memcpy(s->uuid, f.uuid, sizeof(s->uuid));
	s->format = f.number;
	s->salt = frame_salt(s->uuid);
	s->segment_size = f.segment_size;
	s->mode = f.shared ? 0660 : 0600;
	if (clock_boot_id(s->boot_id, e) < 0 || open_lock(s, e) < 0)
		return -1;
	if (open_dirs(s, e) == 0)
		return load_shared_state(s, e);
	s->why_private = *e;
	return file_is_full(e) ? use_private_state(s, e) : -1;
}

int dir_open_store(struct evlog *s, const char *path, const struct evlog_config *, struct err *e)
{
	if (open_store_files(s, path, e) < 0)
		return -1;
	s->epoch = ctl_get32(&s->ctl->epoch);
	return 0;
}

/*
 * A process that opens the store meanwhile sees the new number before it is durable.  The writer
 * lock holds back that process's commits until then.
 */
int dir_require_format(struct evlog *s, struct err *e)
{
	struct format f;
	int r;

	if (store_lock(s, e) < 0)
		return -1;
	r = read_format(s, &f, e) < 0 ? -1 : format_raise(s->io, s->dir, e);
	store_unlock(s);
	return r;
}

void evlog_unmap_log(struct evlog *s)
{
	if (s->log_map != NULL)
		munmap((void *)(uintptr_t)s->log_map, s->log_map_size);
	s->log_map = NULL;
	s->log_map_size = 0;
}

void dir_close_store(struct evlog *s)
{
	segments_drop(s);
	index_drop(s);
	active_close(&s->active);
	evlog_unmap_log(s);
	if (s->ctl_private)
		free(s->ctl);
	else if (s->ctl != NULL)
		munmap(s->ctl, CTL_SIZE);
	file_close(s->io, s->log_fd);
	file_close(s->io, s->lock);
	file_close(s->io, s->lost_dir);
	file_close(s->io, s->index_dir);
	file_close(s->io, s->log_dir);
	file_close(s->io, s->dir);
	buf_done(&s->copy.bytes);
	buf_done(&s->frame);
}

void evlog_set_time(struct evlog *s, int64_t now_ns)
{
	s->now_ns = now_ns;
}

void evlog_set_progress(struct evlog *s, evlog_progress_fn *fn)
{
	s->progress = fn;
}

const char *evlog_path(const struct evlog *s)
{
	return s->path;
}

const char *evlog_dir_path(const struct evlog *s)
{
	return s->dir >= 0 ? s->path : NULL;
}
