/*
 * restore: replaces the outputs by the contents of an archive.
 *
 * The archive is unpacked into an empty directory beside the outputs, and only the declared paths
 * are renamed out of it.  Whatever else a forged archive contains is deleted with that directory,
 * as are the old outputs.  The directory is locked while it is in use, so that a later restore can
 * recognize and remove it if we are killed.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "os/access/untrusted.h"
#include "os/linux.h"
#include "os/mount/mountinfo.h"
#include "outputs.h"
#include "sources.h"
#include "tool/ci.h"

#define STAGE_PREFIX  ".dcache-restore-"
#define STAGE_NAME    STAGE_PREFIX "XXXXXX"
#define MOUNTINFO_MAX ((size_t)16 << 20)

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

/* A mount inside an output would move away with the old files.  Without /proc, none is found. */
static int refuse_mounts(const struct output_list *list, struct err *e)
{
	struct buf mounts = {0}, path = {0}, found = {0};
	char *cwd = getcwd(NULL, 0);
	struct err ignored;
	int r = 0;

	(void)file_read(AT_FDCWD, "/proc/self/mountinfo", MOUNTINFO_MAX, &mounts, &ignored);
	for (size_t i = 0; cwd != NULL && r == 0 && i < list->count; i++) {
		buf_clear(&path);
		buf_printf(&path, "%s%s", strcmp(cwd, "/") == 0 ? "" : cwd, list->path[i] + 1);
		r = buf_ok(&path, e);
		if (r == 0 && mountinfo_find_below(buf_span(&mounts), buf_span(&path), &found))
			r = err_set(
			    e, EBUSY,
			    "'%s' cannot be replaced, because a file system is mounted on '%.*s'; "
			    "unmount it, or name other paths",
			    list->path[i] + 2, (int)found.len, found.data);
	}
	free(cwd);
	buf_done(&mounts);
	buf_done(&path);
	buf_done(&found);
	return r;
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

/*
 * Puts `name` from one directory in the place of the same name in another, and leaves the old file
 * somewhere in `from`.  Where two names cannot be exchanged, the path is missing for a moment.
 */
static int move_into_place(int from, int to, const char *name)
{
	char aside[sizeof(STAGE_NAME) + 32];
	struct stat st;
	int saved;

	if (linux_exchange(from, name, to, name) == 0)
		return 0;
	if (errno != ENOENT && errno != EINVAL && errno != ENOSYS)
		return -1;
	if (fstatat(to, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		/* Another restore may have just created the path. */
		return renameat(from, name, to, name) == 0 ? 0
		       : errno != ENOTEMPTY                ? -1
		                                           : linux_exchange(from, name, to, name);
	snprintf(aside, sizeof(aside), STAGE_PREFIX "%ju", (uintmax_t)st.st_ino);
	if (renameat(to, name, from, aside) < 0)
		return -1;
	if (renameat(from, name, to, name) == 0)
		return 0;
	saved = errno;
	(void)renameat(from, aside, to, name);
	errno = saved;
	return -1;
}

/* Only a writable directory can get another parent.  Returns its mode if that was changed. */
static mode_t make_dir_movable(int parent, const char *name)
{
	struct stat st;

	return fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(st.st_mode) &&
	               (st.st_mode & S_IWUSR) == 0 &&
	               fchmodat(parent, name, (st.st_mode & 07777) | S_IWUSR, 0) == 0
	           ? st.st_mode
	           : 0;
}

static int move_keeping_mode(int from, int to, const char *name)
{
	const mode_t new_mode = make_dir_movable(from, name), old_mode = make_dir_movable(to, name);
	const int r = move_into_place(from, to, name), saved = errno;
	const mode_t mode = r == 0 ? new_mode : old_mode;

	if (mode != 0)
		(void)!fchmodat(to, name, mode & 07777, 0);
	errno = saved;
	return r;
}

/*
 * With is_check, only makes sure that the output can be installed.  If an optional output exists
 * but the result lacks it, the command must run, since it may either keep or delete that path.
 */
static int install_output(int stage, const struct output_list *list, size_t i, bool is_check,
                          struct err *e)
{
	const char *path = list->path[i], *name;
	const int from = output_open_parent(stage, path, false, &name, e);
	int to = -1, r = -1;
	struct stat st;
	const bool is_missing = from < 0 || fstatat(from, name, &st, AT_SYMLINK_NOFOLLOW) < 0;

	if (is_missing && list->is_optional[i] && (from < 0 ? e->code : errno) == ENOENT)
		r = lstat(path, &st) < 0 ? 0
		                         : err_set(e, EEXIST,
		                                   "the optional output '%s' exists, but is not in "
		                                   "the result; remove it to get a hit",
		                                   path + 2);
	else if (is_missing)
		err_set(e, EBADMSG, "the archive does not contain '%s'", path + 2);
	else if (is_check || ((to = output_open_parent(AT_FDCWD, path, true, &name, e)) >= 0 &&
	                      move_keeping_mode(from, to, name) == 0))
		r = 0;
	else if (to >= 0 && (errno == EXDEV || errno == EBUSY))
		err_set(e, EXDEV,
		        "'%s' cannot be renamed, because it is mounted or belongs to a container's "
		        "image; remove it first, or name a path inside it",
		        path + 2);
	else if (to >= 0)
		err_sys(e, "replace '%s'", path + 2);
	file_close(&io_os, from);
	file_close(&io_os, to);
	return r;
}

struct time_setter {
	struct output_walk walk;
	struct timespec times[2];
};

static enum walk_step set_file_time(struct output_walk *w, int parent, const char *name,
                                    const struct stat *st)
{
	(void)st;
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
	(void)output_walk(&s.walk, stage, ".");
	buf_done(&s.walk.path);
}

struct deletion_search {
	struct output_walk walk;
	int stage;
};

static enum walk_step find_deleted_file(struct output_walk *w, int parent, const char *name,
                                        const struct stat *st)
{
	const int stage = ((struct deletion_search *)w)->stage;
	struct stat restored;

	(void)parent;
	(void)name;
	if (S_ISDIR(st->st_mode))
		return WALK_ENTER;
	return fstatat(stage, w->path.data, &restored, AT_SYMLINK_NOFOLLOW) < 0 ||
	               S_ISDIR(restored.st_mode)
	           ? WALK_STOP
	           : WALK_SKIP;
}

static int restore_through_stage(const struct output_list *list, const struct cache_archive *a,
                                 const struct sig *sig, struct err *e)
{
	struct restore_stage s = {.parent = -1, .dir = -1};
	int r = create_stage(&s, list, e) < 0
	            ? -1
	            : outputs_unpack(a, s.path, s.dir, list->keeps_times, sig, e);
	struct deletion_search search = {.walk.visit = find_deleted_file, .stage = s.dir};
	bool may_warn = ci_has_log();
	struct err why;

	for (size_t i = 0; r == 0 && i < list->count; i++)
		r = install_output(s.dir, list, i, true, e);
	for (size_t i = 0; r == 0 && list->sources != NULL && i < list->count; i++)
		r = check_restore_keeps_sources(s.dir, list->path[i], e);
	if (r == 0 && !list->keeps_times)
		give_files_one_time(s.dir);
	for (size_t i = 0; r == 0 && i < list->count; i++) {
		const bool deletes =
		    may_warn && output_walk_path(&search.walk, list->path[i]) == WALK_STOP;

		r = install_output(s.dir, list, i, false, e);
		if (r == 0 && deletes) {
			tool_warn("deleted files that are not in the cached result, such as '%s'; "
			          "keep other files outside the --output",
			          search.walk.path.data + 2);
			may_warn = false;
		}
	}
	buf_done(&search.walk.path);
	if (s.dir >= 0 && untrusted_remove_tree(s.parent, s.name, &why) < 0)
		tool_warn("cannot remove the old files in '%s': %s", s.path, why.msg);
	file_close(&io_os, s.dir);
	file_close(&io_os, s.parent);
	return r;
}

/* A signal that would end dcache stays pending until the temporary directory is removed. */
int outputs_restore(const struct output_list *list, const struct cache_archive *a,
                    const struct result_archive *expected, struct err *e)
{
	static const int signals[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, 0};
	struct sig sig;
	int r;

	if (refuse_mounts(list, e) < 0 || cache_archive_verify(a, expected, e) < 0)
		return -1;
	if (sig_open(&sig, signals, e) < 0)
		return -1;
	r = restore_through_stage(list, a, &sig, e);
	sig_close(&sig);
	if (r == 0)
		outputs_warn_if_all_missing(list);
	return r;
}
