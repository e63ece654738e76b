/*
 * files: saves and restores fences, and stores that consist of a few files in one directory.
 *
 * The copies belong to the user who makes the backup.  A list next to them, FILES.jsonl, has a line
 * of JSON for each file with its owner, group, mode, modification time and checksum.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "backup/contents.h"
#include "backup/copy.h"
#include "backup/fleet_host.h"
#include "backup/place.h"
#include "dcache/dir/dir_impl.h"
#include "dlock/dir/file_floor.h"
#include "dlock/fence.h"
#include "fleet/fleet.h"
#include "host/candidate.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/mount/tmpfiles.h"
#include "tool/out.h"

#define LIST_FILE "FILES.jsonl"
#define LIST_MAX  (64u << 20)
#define BYTES_MAX (INT64_C(4) << 30) /* Maximum total size of one store. */
#define FILES_MAX 100000

/*
 * The files of a store beyond this number are synced together.  Small stores avoid syncfs(),
 * because it also waits for the writes of all other programs.
 */
#define SINGLE_SYNCS_MAX 100
/* A restore syncs this many files together.  If it is killed, their temporary files remain. */
#define BATCH_MAX        256

/* ---- Saving. */

struct files_copy {
	const struct save_job *job;
	int to;
	struct buf list;
	int64_t bytes, count;
	bool needs_syncfs;
};

/*
 * Opens a file of the store with the rights of its owner.  A symbolic link is followed only if the
 * store is a single named file, since settings files are often links.
 */
static int open_store_file(const struct save_job *j, const char *name, struct err *e)
{
	int fd = -1;

	account_enter(j->from.as);
	if (j->store->file != NULL)
		fd = file_open(&io_os, j->from.fd, name, O_RDONLY | O_NONBLOCK | O_NOCTTY, 0, e);
	else if (store_kind_has_file(j->store->kind, j->from.fd, name))
		fd = untrusted_open(&io_os, j->from.fd, name, O_RDONLY, 0, e);
	else
		err_set(e, ENOENT, "'%s' is not part of the store", name);
	account_leave(j->from.as);
	return fd;
}

static void add_to_saved_file_list(struct buf *list, const char *name, int fd,
                                   const struct stat *st, const char *sum)
{
	const struct ownership o = ownership_of(st);
	char key[4096];
	const ssize_t key_len = fgetxattr(fd, DIR_KEY_ATTRIBUTE, key, sizeof(key) - 1);

	key[key_len > 0 ? key_len : 0] = '\0';
	buf_add_char(list, '{');
	contents_put_text(list, "file", name);
	contents_put_ownership(list, "ownership", &o);
	contents_put_number(list, "time_ns",
	                    (uint64_t)st->st_mtim.tv_sec * CLOCK_NS_PER_SEC + st->st_mtim.tv_nsec);
	contents_put_text(list, "key", key_len > 0 ? key : NULL);
	contents_put_text(list, "sum", sum);
	buf_add_str(list, "}\n");
}

static int save_store_file(int, const char *name, void *arg, struct err *e)
{
	struct files_copy *c = arg;
	char sum[TREE_SUM_SIZE];
	struct stat st;
	int from, to = -1, done = -1;

	if (strcmp(name, LIST_FILE) == 0 || !store_is_utf8(name))
		return 0;
	from = open_store_file(c->job, name, e);
	if (from < 0)
		return e->code == ENOENT || e->code == EOPNOTSUPP || e->code == EISDIR ? 0 : -1;
	if (fstat(from, &st) < 0 || !S_ISREG(st.st_mode))
		err_set(e, EINVAL, "'%s' is not a regular file", name);
	else if (st.st_size > BYTES_MAX - c->bytes || ++c->count > FILES_MAX)
		err_set(e, EFBIG, "it has more than %d files or 4 GiB", FILES_MAX);
	else if ((to = file_open_new(&io_os, c->to, name, 0600, e)) >= 0)
		done = tree_copy_bytes(from, to, st.st_size, sum, e);
	if (c->count == SINGLE_SYNCS_MAX + 1)
		c->needs_syncfs = file_has_reliable_syncfs(c->to);
	if (done == 0 && !c->needs_syncfs && io_os.fsync(to) < 0)
		done = err_sys(e, "sync");
	if (done == 0) {
		c->bytes += st.st_size;
		add_to_saved_file_list(&c->list, name, from, &st, sum);
	}
	file_close(&io_os, from);
	file_close(&io_os, to);
	return done;
}

/*
 * Checks that tally can read its store.  A copy of a damaged metric would get a valid checksum, and
 * would eventually replace the good copies.
 */
static int check_tally_store(const struct host_store *s, const struct tree_dir *dir, struct err *e)
{
	struct tool_call q = {.argv = {"tally", "-s", tree_real_path(dir->fd), "show"},
	                      .as = dir->as};

	return s->kind == KIND_TALLY ? tool_call_checked(&q, e) : 0;
}

int files_save(struct save_job *j, struct err *e)
{
	struct files_copy c = {j, .to = -1};
	int done;

	if (check_tally_store(j->store, &j->from, e) == 0)
		c.to = tree_make_dir(j->backup, j->store->name, e);
	if (c.to < 0)
		return -1;
	/*
	 * Record the time as a lower bound for fencing tokens, because the clock of a new host may
	 * be wrong when it restores the locks.
	 */
	if (j->store->kind == KIND_DLOCK)
		j->store->last = (uint64_t)(clock_wall_ns() / CLOCK_NS_PER_MS);
	done = j->store->file != NULL ? save_store_file(j->from.fd, j->store->file, &c, e)
	                              : tree_each(j->from.fd, save_store_file, &c, e);
	out_check_memory(&c.list);
	if (done == 0 && c.needs_syncfs && syncfs(c.to) < 0)
		done = err_sys(e, "sync");
	if (done == 0)
		done = file_replace(&io_os, c.to, LIST_FILE, c.list.data, c.list.len, 0600, e);
	file_close(&io_os, c.to);
	buf_done(&c.list);
	return done;
}

/* ---- Restoring. */

struct files_restore {
	const struct restore_job *job;
	int from;
	size_t restored, differing;
	const char *first_differing;
	bool needs_syncfs;
	/* These files get their names only after a sync, so a power cut leaves none incomplete. */
	struct pending_file {
		const char *name;
		char temp[48];
	} batch[BATCH_MAX];
	size_t batched;
};

static bool file_has_checksum(const struct tree_dir *dir, const char *name, const char *wanted)
{
	char sum[TREE_SUM_SIZE];
	struct err ignored;
	const int fd = account_open(dir->as, dir->fd, name, 0, &ignored);
	const bool has = fd >= 0 && tree_copy_bytes(fd, -1, BYTES_MAX, sum, &ignored) == 0 &&
	                 strcmp(sum, wanted) == 0;

	file_close(&io_os, fd);
	return has;
}

static int fill_restored_file(int from, int to, const struct json_doc *d, struct err *e)
{
	const struct ownership o = contents_get_ownership(d, "ownership");
	const char *key = contents_get_text(d, "key");
	const uint64_t ns = number_member_or_zero(d, "time_ns");
	const struct timespec times[2] = {
	    {.tv_nsec = UTIME_OMIT},
	    {(time_t)(ns / CLOCK_NS_PER_SEC), (long)(ns % CLOCK_NS_PER_SEC)}};
	char sum[TREE_SUM_SIZE];

	if (tree_copy_bytes(from, to, BYTES_MAX, sum, e) < 0)
		return -1;
	if (strcmp(sum, contents_get_text(d, "sum")) != 0)
		return err_set(e, EIO, "its copy in the backup is damaged");
	/*
	 * Errors are ignored: only `dcache ls` needs the cache key, and not all file systems have
	 * extended attributes.
	 */
	if (key != NULL)
		(void)fsetxattr(to, DIR_KEY_ATTRIBUTE, key, strlen(key), 0);
	if (futimens(to, times) < 0)
		return err_sys(e, "set the timestamps of the file");
	return place_set_ownership(to, &o, e);
}

/*
 * Gives a restored temporary file its final name.  Unless replacing is wanted, this uses a hard
 * link, which fails if a tool has created the file meanwhile; a rename would overwrite it.
 */
static int publish_restored_file(const struct restore_job *j, const char *temp, const char *name,
                                 struct err *e)
{
	if (j->replaces ? io_os.renameat(j->to.fd, temp, j->to.fd, name) == 0
	                : io_os.linkat(j->to.fd, temp, j->to.fd, name) == 0)
		return 0;
	return err_sys(e, "'%s/%s': create the file", j->target, name);
}

static int publish_restored_batch(struct files_restore *r, struct err *e)
{
	const struct restore_job *j = r->job;
	int done = 0;

	if (r->batched > 0 && r->needs_syncfs && syncfs(j->to.fd) < 0)
		done = err_sys(e, "'%s': sync", j->target);
	for (const struct pending_file *f = r->batch; f < r->batch + r->batched; f++) {
		if (done == 0)
			done = publish_restored_file(j, f->temp, f->name, e);
		(void)io_os.unlinkat(j->to.fd, f->temp);
	}
	r->batched = 0;
	return done;
}

static int write_restored_file(struct files_restore *r, const char *name, const struct json_doc *d,
                               struct err *e)
{
	const struct restore_job *j = r->job;
	struct pending_file *f = &r->batch[r->batched];
	int from = untrusted_open(&io_os, r->from, name, O_RDONLY, 0, e), to = -1, done;

	f->name = name;
	snprintf(f->temp, sizeof(f->temp), ".restore.tmp.%ld.%zu", (long)getpid(), r->batched);
	account_enter(j->to.as);
	if (from >= 0)
		to = file_open_new(&io_os, j->to.fd, f->temp, 0600, e);
	account_leave(j->to.as);
	done = to < 0 ? -1 : fill_restored_file(from, to, d, e);
	if (done == 0 && !r->needs_syncfs && io_os.fsync(to) < 0)
		done = err_sys(e, "sync");
	if (done == 0)
		r->batched++;
	else if (to >= 0)
		(void)io_os.unlinkat(j->to.fd, f->temp);
	file_close(&io_os, from);
	file_close(&io_os, to);
	if (done < 0)
		return err_wrap(e, "'%s/%s'", j->target, name);
	return r->needs_syncfs && r->batched < BATCH_MAX ? 0 : publish_restored_batch(r, e);
}

/* A file that differs from the backup is a conflict, unless a join of the fleet has written it. */
static int reconcile_file(struct files_restore *r, const char *name, const char *sum, struct err *e)
{
	const char *path = format_permanent("%s/%s", r->job->target, name), *text = NULL;

	if (r->job->store->kind == KIND_KEYS && r->job->store->user == NULL &&
	    file_has_checksum(&(struct tree_dir){.fd = r->from}, name, sum))
		text = fleet_host_merge_file(path, r->from);
	if (text == NULL && r->differing++ == 0)
		r->first_differing = name;
	if (text == NULL || strcmp(text, read_text_or_empty(path)) == 0)
		return 0;
	r->restored++;
	return file_rewrite(path, span_str(text), e);
}

static int restore_store_file(struct files_restore *r, const struct json_doc *d, struct err *e)
{
	const char *name = contents_get_text(d, "file"), *sum = contents_get_text(d, "sum");
	struct stat st;

	if (!contents_is_file_name(name) || sum == NULL)
		return err_set(e, EBADMSG, LIST_FILE " is damaged");
	if (r->job->replaces || fstatat(r->job->to.fd, name, &st, AT_SYMLINK_NOFOLLOW) < 0) {
		if (r->restored++ == SINGLE_SYNCS_MAX)
			r->needs_syncfs = file_has_reliable_syncfs(r->job->to.fd);
		return write_restored_file(r, name, d, e);
	}
	/* The saved file has the old host's address, so it must not replace this file. */
	if (r->job->store->kind == KIND_DAEMON_SETTINGS && fleet_host_owns_daemon_settings(name))
		return 0;
	return file_has_checksum(&r->job->to, name, sum) ? 0 : reconcile_file(r, name, sum, e);
}

/*
 * Raises the minimum fencing token of a restored lock directory.  The lock files themselves are not
 * restored, but all their tokens were less than the time in milliseconds.
 */
static int raise_lock_token_floor(const struct restore_job *j, struct err *e)
{
	const uint64_t now_ms = (uint64_t)(clock_wall_ns() / CLOCK_NS_PER_MS);
	int done;

	account_enter(j->to.as);
	done = file_floor_raise(&io_os, j->to.fd, now_ms > j->store->last ? now_ms : j->store->last,
	                        e);
	account_leave(j->to.as);
	return done;
}

static int restore_listed_files(struct files_restore *r, struct err *e)
{
	struct buf list = {0};
	struct json_doc d;
	struct err ignored;
	int got = untrusted_read(r->from, LIST_FILE, LIST_MAX, &list, e);
	struct span rest = {list.data, list.len};

	while (got >= 0 && (got = contents_next_line(&rest, &d, e)) > 0)
		got = restore_store_file(r, &d, e);
	/* The files before a damaged file are restored too, and the first error is reported. */
	if (publish_restored_batch(r, got < 0 ? &ignored : e) < 0)
		got = -1;
	buf_done(&list);
	return got < 0 ? -1 : file_sync_dir(&io_os, r->job->to.fd, e);
}

/*
 * The current state of a guard or a lock continues its saved state, unless the directory was lost.
 * Files in a new directory know nothing of a saved trip or of a slot that has run.
 */
static bool accepts_changed_files(const struct store_kind *kind, bool was_lost)
{
	return kind->is_transient && (!was_lost || kind->is_auxiliary || kind->is_secret);
}

enum restore_result files_restore(const struct restore_job *j, struct err *e)
{
	const char *id = candidate_dir_id(j->to.fd, j->store->kind);
	const bool was_lost = id == NULL || j->store->id == NULL || strcmp(id, j->store->id) != 0;
	const bool has_locks = j->store->kind == KIND_DLOCK && was_lost;
	struct files_restore r = {j,
	                          .from = untrusted_open_dir(&io_os, j->backup, j->store->name, e)};
	int done = r.from < 0 || (has_locks && raise_lock_token_floor(j, e) < 0)
	               ? -1
	               : restore_listed_files(&r, e);

	file_close(&io_os, r.from);
	if (done < 0)
		return RESTORE_FAILED;
	if (r.differing > 0 && !accepts_changed_files(&store_kinds[j->store->kind], was_lost))
		return err_set(
		    e, EEXIST,
		    "'%s/%s'%s exists and differs from the backup; to get the saved "
		    "version, move it away and restore again",
		    j->target, r.first_differing,
		    r.differing > 1 ? format_permanent(" (and %zu more)", r.differing - 1) : "");
	if (was_lost) {
		account_enter(j->to.as);
		done = candidate_keep_dir_id(j->to.fd, j->store, e);
		account_leave(j->to.as);
	}
	if (done < 0)
		return RESTORE_FAILED;
	return r.restored > 0 || has_locks ? RESTORE_DONE : RESTORE_NOT_NEEDED;
}

/* ---- Fences. */

int fence_save(struct save_job *j, struct err *e)
{
	int fd = open_store_file(j, j->store->file, e);
	const int done = fd < 0 ? -1 : fence_read(fd, &j->store->last, e);

	file_close(&io_os, fd);
	return done;
}

/*
 * Raises a fence to its saved fencing token.  Returns the fence's descriptor, or -1 on error.  The
 * error is FENCE_STALE if the fence is already high enough.
 */
static int raise_fence(const struct restore_job *j, struct err *e)
{
	const char *name = j->store->file;
	uint64_t token = 0;
	int fd = untrusted_open(&io_os, j->to.fd, name, O_RDONLY, 0, e);
	const int done = fd >= 0 ? fence_read(fd, &token, e) : e->code == ENOENT ? 0 : -1;

	file_close(&io_os, fd);
	if (done < 0)
		return err_wrap(e, "'%s/%s'", j->target, name);
	if (token >= j->store->last)
		return err_set(e, FENCE_STALE,
		               "the fence is already at or above the saved fencing token");
	return fence_enter(&io_os, format_permanent("/proc/self/fd/%d/%s", j->to.fd, name),
	                   j->store->last, e);
}

enum restore_result fence_restore(const struct restore_job *j, struct err *e)
{
	struct stat st;
	int fd, done = 0;

	if (j->store->file == NULL)
		return err_set(e, EBADMSG, CONTENTS_FILE " names no file for this fence");
	account_enter(j->to.as);
	fd = raise_fence(j, e);
	account_leave(j->to.as);
	/* Retry as root, because the directory may allow only root to create the file. */
	if (fd < 0 && e->code == EACCES && j->to.as != NULL && fstat(j->to.fd, &st) == 0 &&
	    st.st_uid == 0 && (st.st_mode & (S_IWGRP | S_IWOTH)) == 0 &&
	    fstatat(j->to.fd, j->store->file, &st, AT_SYMLINK_NOFOLLOW) < 0)
		fd = raise_fence(j, e);
	if (fd < 0)
		return e->code == FENCE_STALE ? RESTORE_NOT_NEEDED : RESTORE_FAILED;
	done = place_set_ownership(fd, &j->store->files, e);
	/* Restore the sticky bit, which the saved mode may lack. */
	if (done == 0 && fstat(fd, &st) == 0)
		tmpfiles_keep_file(fd, &st);
	file_close(&io_os, fd);
	return done < 0 ? RESTORE_FAILED : RESTORE_DONE;
}
