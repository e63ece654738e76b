/*
 * restore: puts the files of an archive into the outputs.
 *
 * The archive is unpacked into an empty directory beside the outputs, and only the declared paths
 * are renamed out of it.  Whatever else a forged archive contains is deleted with that directory.
 * The directory is locked while it is in use, so that a later restore can recognize and remove it
 * if we are killed.
 *
 * A missing output appears in one step.  An existing directory is updated file by file, because it
 * may have files that must stay.  After a kill each file is old or new, so the next call hits.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <unistd.h>

#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/wait.h"
#include "outputs.h"

#define STAGE_PREFIX ".dcache-restore-"
#define STAGE_NAME   STAGE_PREFIX "XXXXXX"
#define ACCESS_BITS  0777
#define LOCK_WAIT_NS (60 * CLOCK_NS_PER_SEC)
#define PAUSE_MAX_NS (10 * CLOCK_NS_PER_MS)

struct restore_stage {
	int parent, dir;
	char path[PATH_MAX];
	const char *name;
};

static void remove_abandoned_stages(int parent)
{
	struct buf names = {0};
	struct err ignored;

	(void)file_list(&io_os, parent, &names, &ignored);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		const bool is_stage = strlen(name) == strlen(STAGE_NAME) &&
		                      strncmp(name, STAGE_PREFIX, strlen(STAGE_PREFIX)) == 0;
		const int dir = is_stage ? untrusted_open_dir(&io_os, parent, name, &ignored) : -1;

		if (dir >= 0 && flock(dir, LOCK_EX | LOCK_NB) == 0)
			(void)untrusted_remove_tree(parent, name, &ignored);
		file_close(&io_os, dir);
	}
	buf_done(&names);
}

/* The list is sorted, so all outputs are in a directory that contains the first and the last. */
static int choose_stage_path(struct restore_stage *s, const struct output_list *list, struct err *e)
{
	const char *first = list->path[0], *last = list->path[list->count - 1];
	int len = 0;

	for (int i = 0; first[i] != '\0' && first[i] == last[i]; i++) {
		/* The parents of an optional output are created only if the result contains it. */
		snprintf(s->path, sizeof(s->path), "%.*s", i, first);
		if (first[i] == '/' && (!list->is_optional[0] || access(s->path, F_OK) == 0))
			len = i;
	}
	if (snprintf(s->path, sizeof(s->path), "%.*s/" STAGE_NAME, len, first) <
	    (int)sizeof(s->path))
		return 0;
	return err_set(e, ENAMETOOLONG, "the path is too long");
}

static int create_stage(struct restore_stage *s, const struct output_list *list, struct err *e)
{
	struct stat st = {0};

	/* Another restore can remove the new directory before we have locked it. */
	while (st.st_nlink == 0) {
		file_close_and_clear(&s->parent);
		file_close_and_clear(&s->dir);
		if (choose_stage_path(s, list, e) < 0 ||
		    (s->parent = output_open_parent(AT_FDCWD, s->path, true, &s->name, e)) < 0)
			return -1;
		remove_abandoned_stages(s->parent);
		if (mkdtemp(s->path) == NULL)
			return err_sys(e, "create a directory beside '%s'", list->path[0] + 2);
		s->dir = untrusted_open_dir(&io_os, s->parent, s->name, e);
		if (s->dir < 0 && e->code == ENOENT)
			continue;
		if (s->dir < 0)
			return -1;
		(void)flock(s->dir, LOCK_EX);
		if (fstat(s->dir, &st) < 0)
			return err_sys(e, "examine '%s'", s->path);
	}
	return 0;
}

/* ---- Changing the outputs. */

/*
 * Waits until no other restore is changing the outputs.  Two names of one file could otherwise come
 * from different restores, and would no longer be hard links.  A directory can get only shared byte
 * locks, so a restore proceeds if it finds no other holder.  flock(2) would deadlock with a caller
 * that has locked the directory, as in `flock . make`.
 */
static int lock_outputs(int dir, const struct sig *sig, struct err *e)
{
	const int64_t end_ns = MIN(time_limit_end_ns(), clock_mono_ns() + LOCK_WAIT_NS);

	while (file_try_lock(dir, 0, FILE_LOCK_SHARED, e) == 1 && file_is_locked(dir, 0)) {
		const int64_t now_ns = clock_mono_ns();

		file_unlock(dir, 0);
		if (now_ns >= end_ns)
			return err_set(e, ETIMEDOUT, "another restore is still changing them");
		/* The pause varies, so that two restores do not keep retrying together. */
		if (wait_readable(sig->fd, now_ns + now_ns % 997 * (PAUSE_MAX_NS / 997), e) != 0)
			return err_set(e, EINTR, "a signal has arrived");
	}
	return 0;
}

/* Only a writable directory can be changed, or get another parent. */
static void make_dir_writable(int parent, const char *name, const struct stat *st)
{
	if (S_ISDIR(st->st_mode) && (st->st_mode & S_IWUSR) == 0)
		(void)!fchmodat(parent, name, (st->st_mode & 07777) | S_IWUSR, 0);
}

static int install_file(int from, int to, const char *name, struct err *e);

/* NOLINTNEXTLINE(misc-no-recursion): only directories that outputs_scan() has walked are merged */
static int merge_directory(int from_parent, int to_parent, const char *name, struct err *e)
{
	const int from = untrusted_open_dir(&io_os, from_parent, name, e);
	const int to = from < 0 ? -1 : untrusted_open_dir(&io_os, to_parent, name, e);
	struct buf names = {0};
	int r = to < 0 ? -1 : file_list(&io_os, from, &names, e);

	for (const char *entry = NULL; r == 0 && span_next_name(buf_span(&names), &entry);)
		r = install_file(from, to, entry, e);
	buf_done(&names);
	file_close(&io_os, from);
	file_close(&io_os, to);
	return r;
}

/* Moves a file or directory to the same name in another directory, unless it is missing. */
/* NOLINTNEXTLINE(misc-no-recursion) */
static int install_file(int from, int to, const char *name, struct err *e)
{
	struct stat stored, st;
	int r = 0;

	if (fstatat(from, name, &stored, AT_SYMLINK_NOFOLLOW) < 0)
		return errno == ENOENT ? 0 : err_sys(e, "examine '%s'", name);
	make_dir_writable(from, name, &stored);
	if (!S_ISDIR(stored.st_mode) || fstatat(to, name, &st, AT_SYMLINK_NOFOLLOW) < 0) {
		/* Another restore may have just created the directory. */
		if (renameat(from, name, to, name) < 0)
			r = errno == ENOTEMPTY ? merge_directory(from, to, name, e)
			                       : err_sys(e, "replace '%s'", name);
	} else {
		make_dir_writable(to, name, &st);
		r = merge_directory(from, to, name, e);
	}
	if (S_ISDIR(stored.st_mode) && fstatat(to, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
	    S_ISDIR(st.st_mode) && ((st.st_mode ^ stored.st_mode) & ACCESS_BITS) != 0)
		(void)!fchmodat(to, name, stored.st_mode & 07777, 0);
	return r;
}

static int install_output(int stage, const char *path, struct err *e)
{
	const char *name;
	const int from = output_open_parent(stage, path, false, &name, e);
	const int to = from < 0 ? -1 : output_open_parent(AT_FDCWD, path, true, &name, e);
	int r = to >= 0 ? install_file(from, to, name, e) : from < 0 && e->code == ENOENT ? 0 : -1;

	if (r < 0 && (e->code == EXDEV || e->code == EBUSY))
		r = err_set(e, EXDEV, "'%s' is or contains a mount; name a path inside the mount",
		            path + 2);
	file_close(&io_os, from);
	file_close(&io_os, to);
	return r;
}

/* Goes through the sorted names backwards, so that a directory is empty when its turn comes. */
static int delete_files(struct span list, struct err *e)
{
	int r = 0;

	while (r == 0 && list.len > 0) {
		const char *end = memrchr(list.p, '\0', list.len - 1);
		const char *path = end != NULL ? end + 1 : list.p, *name;
		const int parent = output_open_parent(AT_FDCWD, path, false, &name, e);

		if (parent >= 0 && unlinkat(parent, name, 0) < 0 && errno != ENOENT &&
		    (errno != EISDIR || unlinkat(parent, name, AT_REMOVEDIR) < 0))
			r = err_sys(e, "delete '%s'", path + 2);
		file_close(&io_os, parent);
		list.len = (size_t)(path - list.p);
	}
	return r;
}

struct time_setter {
	struct tree_walk walk;
	struct timespec times[2];
};

static enum walk_step set_file_time(struct tree_walk *w, int parent, const char *name,
                                    const struct stat *)
{
	(void)utimensat(parent, name, ((struct time_setter *)w)->times, AT_SYMLINK_NOFOLLOW);
	return WALK_ENTER;
}

/* With the times at which they were unpacked, make(1) would find some of the files outdated. */
static void give_files_one_time(int stage)
{
	struct time_setter s = {.walk.visit = set_file_time};
	struct stat st;

	if (futimens(stage, NULL) < 0 || fstat(stage, &st) < 0)
		return;
	s.times[0] = s.times[1] = st.st_mtim;
	(void)walk_tree(&s.walk, stage, ".");
	buf_done(&s.walk.path);
}

/*
 * The outputs are checked again, because they may have changed during the download.  A result that
 * has no manifest replaces nothing that differs from its files.
 */
static int install_outputs(struct output_list *list, int stage, struct span manifest, struct err *e)
{
	struct buf described = {0}, deleted = {0};
	int r = 0;

	if (!list->keeps_times)
		give_files_one_time(stage);
	if (manifest.len == 0) {
		r = outputs_describe(list, stage, &described, e);
		manifest = buf_span(&described);
	}
	if (r == 0)
		r = outputs_check_manifest(list, manifest, &deleted, e);
	if (r == 0)
		r = delete_files(buf_span(&deleted), e);
	for (size_t i = 0; r == 0 && i < list->count; i++)
		r = install_output(stage, list->path[i], e);
	buf_done(&described);
	buf_done(&deleted);
	return r;
}

/* A signal that would end dcache stays pending until the temporary directory is removed. */
int outputs_restore(struct output_list *list, const struct cache_archive *a,
                    const struct cached_result *result, struct err *e)
{
	static const int signals[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, 0};
	struct restore_stage s = {.parent = -1, .dir = -1};
	struct sig sig;
	struct err why;
	int r = -1;

	if (cache_archive_verify(a, &result->archive, e) < 0 || sig_open(&sig, signals, e) < 0)
		return -1;
	if (create_stage(&s, list, e) == 0 &&
	    outputs_unpack(a, s.path, s.dir, list->keeps_times, &sig, e) == 0 &&
	    lock_outputs(s.parent, &sig, e) == 0)
		r = install_outputs(list, s.dir, result->manifest, e);
	if (s.dir >= 0 && untrusted_remove_tree(s.parent, s.name, &why) < 0)
		tool_warn("cannot remove '%s': %s", s.path, why.msg);
	file_close(&io_os, s.dir);
	file_close(&io_os, s.parent);
	sig_close(&sig);
	return r;
}
