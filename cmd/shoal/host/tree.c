#include "host/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "evlog/admin/backup_impl.h"
#include "evlog/store/store.h"
#include "os/access/untrusted.h"
#include "os/fast_hash.h"
#include "os/proc/proc_fs.h"
#include "tool/progress.h"
#include "tool/tool.h"

#define BLOCK_SIZE (1u << 18)
#define DEPTH_MAX  8

int tree_each(int dir, tree_name_fn *fn, void *arg, struct err *e)
{
	struct buf names = {0};
	int done = file_list(&io_os, dir, &names, e);

	for (const char *name = NULL; done == 0 && span_next_name(buf_span(&names), &name);)
		done = fn(dir, name, arg, e);
	buf_done(&names);
	return done;
}

int tree_make_dir(int parent, const char *name, struct err *e)
{
	if (io_os.mkdirat(parent, name, 0700) < 0)
		return err_sys(e, "make directory '%s'", name);
	return untrusted_open_dir(&io_os, parent, name, e);
}

int tree_copy_bytes(int from, int to, off_t size, char ret_sum[TREE_SUM_SIZE], struct err *e)
{
	static char block[BLOCK_SIZE];
	unsigned char hash[HASH_BLAKE2B_LEN];
	struct hash_blake2b h;

	fast_hash_enable_for((uint64_t)size);
	hash_blake2b_init(&h);
	for (off_t at = 0; at < size;) {
		const size_t want = size - at < BLOCK_SIZE ? (size_t)(size - at) : BLOCK_SIZE;
		const ssize_t got = file_read_at(&io_os, from, block, want, at, e);

		if (got < 0 ||
		    (to >= 0 && file_write_all(&io_os, to, block, (size_t)got, at, e) < 0))
			return -1;
		if (got == 0)
			break;
		hash_blake2b_update(&h, block, (size_t)got);
		at += got;
	}
	hash_blake2b_final(&h, hash);
	backup_put_hex(ret_sum, hash);
	progress_count();
	return 0;
}

/* ---- Backups of event stores. */

struct events_copy {
	struct tree_dir from, to;
	int previous;
	bool is_top;
};

static bool has_same_bytes(int a, int b)
{
	static char block[2][BLOCK_SIZE];
	struct err ignored;
	ssize_t got = 1;

	for (off_t at = 0; got > 0; at += got) {
		got = file_read_at(&io_os, a, block[0], BLOCK_SIZE, at, &ignored);
		if (got < 0 || file_read_at(&io_os, b, block[1], BLOCK_SIZE, at, &ignored) != got ||
		    memcmp(block[0], block[1], (size_t)got) != 0)
			return false;
	}
	return true;
}

/*
 * Hard-links a file from the previous backup if it has the same contents, and returns true if so.
 * The old file must belong to us: version 0.1.0 linked backups to the store's own files, which
 * their owner can still change.
 */
static bool link_if_same(const struct events_copy *c, const char *name, int fd)
{
	struct err ignored;
	struct stat st;
	int old =
	    c->previous < 0 ? -1 : untrusted_open(&io_os, c->previous, name, O_RDONLY, 0, &ignored);
	const bool is_linked = old >= 0 && fstat(old, &st) == 0 && st.st_uid == geteuid() &&
	                       has_same_bytes(old, fd) &&
	                       io_os.linkat(c->previous, name, c->to.fd, name) == 0;

	file_close(&io_os, old);
	return is_linked;
}

static int copy_events_file(const struct events_copy *c, const char *name, struct err *e)
{
	char sum[TREE_SUM_SIZE];
	int from, to = -1, done = 0;
	struct stat st;

	account_enter(c->from.as);
	from = untrusted_open(&io_os, c->from.fd, name, O_RDONLY, 0, e);
	account_leave(c->from.as);
	if (from < 0)
		return -1;
	if (fstat(from, &st) < 0) {
		done = err_sys(e, "stat '%s'", name);
	} else if ((uint64_t)st.st_size > 2 * (uint64_t)EVLOG_SEGMENT_MAX) {
		/* Without this limit, a user could fill the backup disk with a huge sparse file. */
		done = err_set(e, EFBIG, "'%s' is too large for a file of an event store", name);
	} else if (!link_if_same(c, name, from)) {
		account_enter(c->to.as);
		to = file_open_new(&io_os, c->to.fd, name, 0600, e);
		account_leave(c->to.as);
		if (to < 0 || tree_copy_bytes(from, to, st.st_size, sum, e) < 0)
			done = err_wrap(e, "copy '%s'", name);
		else if (io_os.fsync(to) < 0)
			done = err_sys(e, "copy '%s': sync", name);
	}
	file_close(&io_os, from);
	file_close(&io_os, to);
	return done;
}

static int copy_events_dir(struct events_copy *c, struct err *e)
{
	struct buf names = {0};
	int done;

	account_enter(c->from.as);
	done = file_list(&io_os, c->from.fd, &names, e);
	account_leave(c->from.as);
	for (const char *name = NULL; done == 0 && span_next_name(buf_span(&names), &name);)
		if (!c->is_top || strcmp(name, "log") != 0)
			done = copy_events_file(c, name, e);
	buf_done(&names);
	return done < 0 ? -1 : file_sync_dir(&io_os, c->to.fd, e);
}

int tree_copy_events(struct tree_dir from, struct tree_dir to, int previous, struct err *e)
{
	struct events_copy top = {from, to, previous, true}, log = {from, to, -1, false};
	struct err ignored;
	int done = -1;

	account_enter(from.as);
	log.from.fd = untrusted_open_dir(&io_os, from.fd, "log", e);
	account_leave(from.as);
	account_enter(to.as);
	log.to.fd = log.from.fd < 0 ? -1 : tree_make_dir(to.fd, "log", e);
	account_leave(to.as);
	if (previous >= 0)
		log.previous = untrusted_open_dir(&io_os, previous, "log", &ignored);
	if (log.to.fd >= 0 && copy_events_dir(&log, e) == 0)
		done = copy_events_dir(&top, e);
	file_close(&io_os, log.from.fd);
	file_close(&io_os, log.to.fd);
	file_close(&io_os, log.previous);
	return done;
}

static int link_backup_file(int dir, const char *name, void *arg, struct err *)
{
	(void)!linkat(dir, name, *(const int *)arg, name, 0);
	return 0;
}

void tree_link_events(int from, int to)
{
	struct err ignored;
	int in = untrusted_open_dir(&io_os, from, "log", &ignored);
	int out = in < 0 ? -1 : tree_make_dir(to, "log", &ignored);

	if (out >= 0) {
		(void)tree_each(from, link_backup_file, &to, &ignored);
		(void)tree_each(in, link_backup_file, &out, &ignored);
	}
	file_close(&io_os, in);
	file_close(&io_os, out);
}

/* ---- Whole trees.  The depth is limited because these functions are recursive. */

struct writers_walk {
	struct writers *writers;
	/* The group and other write bits, or 0 if those users cannot enter a parent directory. */
	mode_t reach;
	int depth;
};

static int add_dir_writers(int dir, struct writers_walk w, struct err *e);

/* NOLINTNEXTLINE(misc-no-recursion) */
static int add_entry_writers(int dir, const char *name, void *arg, struct err *e)
{
	const struct writers_walk *w = arg;
	const char *suffix = strrchr(name, '.');
	struct stat st;
	int inner, done;

	if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		return err_sys(e, "stat '%s'", name);
	if (S_ISREG(st.st_mode) && suffix != NULL && strcmp(suffix, ".evl") == 0)
		return 0;
	if (!S_ISDIR(st.st_mode)) {
		st.st_mode &= S_ISLNK(st.st_mode) ? 0 : w->reach;
		writers_add(w->writers, &st);
		return 0;
	}
	if (w->depth == DEPTH_MAX)
		return 0;
	inner = untrusted_open_dir(&io_os, dir, name, e);
	done = inner < 0 ? -1 : add_dir_writers(inner, *w, e);
	file_close(&io_os, inner);
	return done;
}

/* NOLINTNEXTLINE(misc-no-recursion) */
static int add_dir_writers(int dir, struct writers_walk w, struct err *e)
{
	struct stat st;

	if (fstat(dir, &st) < 0)
		return err_sys(e, "stat a directory");
	if ((st.st_mode & (S_IXGRP | S_IXOTH)) == 0)
		w.reach = 0;
	st.st_mode &= w.reach;
	writers_add(w.writers, &st);
	w.depth++;
	return tree_each(dir, add_entry_writers, &w, e);
}

int tree_add_writers(struct writers *w, int backup, struct err *e)
{
	return add_dir_writers(backup, (struct writers_walk){w, S_IWGRP | S_IWOTH, 0}, e);
}

/* ---- Paths. */

static const char *read_proc_link(const char *link)
{
	char target[PATH_MAX];
	const ssize_t len = readlink(link, target, sizeof(target));

	if (len < 0)
		tool_dief(TOOL_OSERR, "read '%s': %s", link, strerror(errno));
	return format_permanent("%.*s", (int)len, target);
}

const char *tree_real_path(int fd)
{
	return read_proc_link(proc_own_fd_path(fd).text);
}

const char *tree_safe_path(int dir)
{
	const char *path = tree_real_path(dir);
	struct writers w = {.scope = WRITERS_US};
	struct err ignored;

	if (writers_add_path(&w, path, &ignored) == 0 && w.scope == WRITERS_US)
		return path;
	return format_permanent("/proc/%s/fd/%d", read_proc_link("/proc/self"), dir);
}
