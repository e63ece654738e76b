/*
 * output_check: compares the files that the command has written with its declared outputs.
 *
 * An output that also has older files would store them, such as secrets or the results of another
 * step, and a later hit would put them back over newer files.  A file that is written outside the
 * outputs is missing after a hit.  Both are recognized by the files' change times, which programs
 * cannot set.
 *
 * chmod also updates the change time, and leaves the same status and contents as `cp -p` over an
 * equal file.  To distinguish them, each old file gets an inotify watch, which the kernel removes
 * when the file is written or deleted.  Without --git, a remaining watch only causes advice,
 * because existing scripts get correct hits for commands such as rsync followed by chmod.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "command.h"
#include "contents.h"
#include "git.h"
#include "os/access/untrusted.h"
#include "os/wait.h"
#include "outputs.h"
#include "sources.h"
#include "tool/ci.h"

#define DEPTH_MAX   256
#define OUTSIDE_MAX 100000 /* Files outside the outputs that are examined at most. */
#define WATCHED_MAX 20000  /* Old files in the outputs that are watched at most. */
#define WATCH_FLAGS (IN_MODIFY | IN_CLOSE_WRITE | IN_ONESHOT | IN_DONT_FOLLOW | IN_MASK_CREATE)

/* NOLINTNEXTLINE(misc-no-recursion): the depth is limited */
enum walk_step output_walk(struct output_walk *w, int parent, const char *name)
{
	const size_t len = w->path.len;
	enum walk_step step = WALK_SKIP;
	struct buf names = {0};
	struct err ignored;
	struct stat st;
	int dir = -1;

	buf_printf(&w->path, "%s%s%c", len > 0 ? "/" : "", name, '\0');
	if (w->path.failed)
		return WALK_SKIP;
	w->path.len--;
	if (fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) == 0)
		step = w->visit(w, parent, name, &st);
	if (step == WALK_ENTER && S_ISDIR(st.st_mode) && w->depth < DEPTH_MAX)
		dir = untrusted_open_dir(&io_os, parent, name, &ignored);
	if (dir >= 0)
		(void)file_list(&io_os, dir, &names, &ignored);
	w->depth++;
	for (const char *entry = NULL;
	     step != WALK_STOP && span_next_name(buf_span(&names), &entry);)
		step = output_walk(w, dir, entry);
	w->depth--;
	file_close(&io_os, dir);
	buf_done(&names);
	if (step != WALK_STOP)
		w->path.len = len;
	return step;
}

enum walk_step output_walk_path(struct output_walk *w, const char *path)
{
	struct err ignored;
	const char *name;
	const int parent = output_open_parent(AT_FDCWD, path, false, &name, &ignored);
	enum walk_step step;

	buf_clear(&w->path);
	buf_add(&w->path, path, (size_t)(name - 1 - path));
	step = parent < 0 ? WALK_SKIP : output_walk(w, parent, name);
	file_close(&io_os, parent);
	return step;
}

static bool is_earlier(struct timespec a, struct timespec b)
{
	return a.tv_sec != b.tv_sec ? a.tv_sec < b.tv_sec : a.tv_nsec < b.tv_nsec;
}

struct output_search {
	struct output_walk walk;
	struct output_list *list;
	struct cache *lease;
	size_t visited;
	struct stat streams[2]; /* Our standard output and error, which may be log files. */
	/*
	 * This warning is not stored with the result, because a hit under cron must not print it.
	 */
	struct err advice;
};

static enum walk_step watch_old_file(struct output_walk *w, int parent, const char *name,
                                     const struct stat *st)
{
	struct output_search *s = (struct output_search *)w;

	(void)parent;
	(void)name;
	/* A file with several links can be installed again without a write, as pnpm does. */
	if (S_ISREG(st->st_mode) && st->st_nlink == 1 &&
	    inotify_add_watch(s->list->watches, w->path.data, WATCH_FLAGS) < 0 && errno == ENOSPC)
		file_close_and_clear(&s->list->watches); /* The command may need watches too. */
	return s->list->watches >= 0 && ++s->visited < WATCHED_MAX ? WALK_ENTER : WALK_STOP;
}

static bool is_still_watched(int watches, const char *path)
{
	const int added = inotify_add_watch(watches, path, WATCH_FLAGS);

	if (added >= 0)
		(void)inotify_rm_watch(watches, added);
	return added < 0 && errno == EEXIST;
}

/* The file system's clock advances in ticks, so this waits for a time that no file has yet. */
void outputs_note_start(struct output_list *list)
{
	struct err ignored;
	const int fd = list->count > 0 ? file_open_unnamed(".", &ignored) : -1;
	struct output_search s = {.walk.visit = watch_old_file, .list = list};
	struct stat first, st;

	list->watches = list->count > 0 && (list->sources != NULL || ci_has_log())
	                    ? inotify_init1(IN_CLOEXEC)
	                    : -1;
	for (size_t i = 0; i < list->count; i++) {
		list->existed[i] = lstat(list->path[i], &st) == 0;
		(void)output_walk_path(&s.walk, list->path[i]);
	}
	buf_done(&s.walk.path);
	if (fd >= 0 && fstat(fd, &first) == 0)
		for (int ms = 0;
		     ms <= STAMP_TICK_S * 1000 && futimens(fd, NULL) == 0 && fstat(fd, &st) == 0;
		     ms++) {
			list->started = st.st_ctim;
			if (is_earlier(first.st_ctim, st.st_ctim))
				break;
			wait_pause(wait_deadline_ms(1));
		}
	file_close(&io_os, fd);
}

static bool is_output_path(const struct output_list *list, const char *path)
{
	for (size_t i = 0; i < list->count; i++)
		if (strcmp(list->path[i], path) == 0)
			return true;
	return false;
}

static enum walk_step find_older_file(struct output_walk *w, int parent, const char *name,
                                      const struct stat *st)
{
	struct output_search *s = (struct output_search *)w;

	(void)parent;
	renew_lease_if_due(s->lease);
	if (s->list->sources != NULL && strcmp(name, ".gitkeep") == 0)
		return WALK_SKIP;
	if (s->advice.code == 0 && is_earlier(st->st_mtim, s->list->started) &&
	    is_still_watched(s->list->watches, w->path.data)) {
		if (s->list->sources != NULL)
			return WALK_STOP;
		err_set(&s->advice, EEXIST,
		        "the command has changed only the metadata of '%.200s', but a hit replaces "
		        "its contents; if it is not a product of the command, move it out of the "
		        "--output",
		        w->path.data + 2);
	}
	return S_ISDIR(st->st_mode) || !is_earlier(st->st_ctim, s->list->started) ? WALK_ENTER
	                                                                          : WALK_STOP;
}

/* A local store changes all the time, and is recognized by a file in it. */
static bool is_never_output(int parent, const char *name, const struct stat *st)
{
	const char *dot = strrchr(name, '.');
	char path[NAME_MAX + sizeof("/.dcache-size")];

	snprintf(path, sizeof(path), "%s/.dcache-size", name);
	return strcmp(name, ".git") == 0 || strcmp(name, "__pycache__") == 0 ||
	       (dot != NULL && strcmp(dot, ".log") == 0) ||
	       span_has_prefix(span_str(name), span_str(".dcache")) ||
	       (S_ISDIR(st->st_mode) && faccessat(parent, path, F_OK, 0) == 0);
}

static enum walk_step find_undeclared_file(struct output_walk *w, int parent, const char *name,
                                           const struct stat *st)
{
	struct output_search *s = (struct output_search *)w;

	renew_lease_if_due(s->lease);
	if (++s->visited > OUTSIDE_MAX || is_output_path(s->list, w->path.data) ||
	    is_never_output(parent, name, st))
		return WALK_SKIP;
	if (S_ISDIR(st->st_mode) && s->list->sources == NULL)
		return WALK_ENTER;
	return (S_ISREG(st->st_mode) || S_ISLNK(st->st_mode)) &&
	               !is_earlier(st->st_ctim, s->list->started) &&
	               !is_same_file(st, &s->streams[0]) && !is_same_file(st, &s->streams[1])
	           ? WALK_STOP
	           : WALK_SKIP;
}

static int check_one_output(struct output_search *s, size_t i, struct err *e)
{
	const char *path = s->list->path[i], *name;
	const int parent = output_open_parent(AT_FDCWD, path, false, &name, e);
	struct stat st;
	const bool is_pattern = strpbrk(path, "*?") != NULL;
	int r = parent < 0 ? -1 : 0;

	if (r == 0 && fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		r = err_sys(e, "read '%s'", name);
	s->list->is_missing[i] = r < 0 && e->code == ENOENT;
	if (s->list->is_missing[i])
		err_set(e, ENOENT, "the command has not created the --output '%s'%s", path + 2,
		        is_pattern ? "; patterns are not expanded" : "");
	if (r == 0 && s->list->existed[i] && output_walk_path(&s->walk, path) == WALK_STOP)
		r = err_set(e, EEXIST,
		            "the command has not written '%s'; start from a clean build, without "
		            "the outputs and the compiler's incremental state, "
		            "or name a path that only this command writes",
		            s->walk.path.data + 2);
	buf_clear(&s->walk.path);
	file_close(&io_os, parent);
	return s->list->is_missing[i] && s->list->is_optional[i] && !is_pattern ? 0 : r;
}

/*
 * Fails if some outputs existed before the run and others were created by it.  An incremental
 * compiler that finds its state file may write only some files, so the result could be incomplete.
 */
static int refuse_partly_kept_outputs(const struct output_list *list, struct err *e)
{
	const char *kept = NULL, *created = NULL;

	for (size_t i = list->count; i-- > 0;)
		if (list->existed[i])
			kept = list->path[i];
		else if (!list->is_missing[i])
			created = list->path[i];
	if (kept == NULL || created == NULL)
		return 0;
	return err_set(e, EEXIST,
	               "the --output '%s' existed before the run, but '%s' did not; "
	               "remove all outputs and the compiler's incremental state before the run",
	               kept + 2, created + 2);
}

/* Returns the path of a file outside the outputs that was written during the run, or NULL. */
static const char *find_write_outside(struct output_search *s)
{
	struct git_listing files = {.selection = GIT_NOT_IGNORED, .outputs = s->list};
	const char *found = NULL;
	struct err ignored;

	s->walk.visit = find_undeclared_file;
	(void)fstat(STDOUT_FILENO, &s->streams[0]);
	(void)fstat(STDERR_FILENO, &s->streams[1]);
	if (s->list->sources == NULL)
		return output_walk(&s->walk, AT_FDCWD, ".") == WALK_STOP ? s->walk.path.data + 2
		                                                         : NULL;
	(void)git_list_files(&files, ".", (struct span){0}, &ignored);
	for (const char *path = NULL;
	     found == NULL && span_next_name(buf_span(&files.names), &path);)
		if (source_table_find(s->list->sources, path) == NULL &&
		    output_walk(&s->walk, AT_FDCWD, path) == WALK_STOP)
			found = s->walk.path.data;
	git_listing_done(&files);
	return found;
}

void outputs_warn_if_all_missing(const struct output_list *list)
{
	struct stat st;

	for (size_t i = 0; i < list->count; i++)
		if (!list->is_optional[i] || lstat(list->path[i], &st) == 0)
			return;
	if (ci_has_log())
		tool_warn("the command has created no output, so a hit restores nothing");
}

int outputs_check(struct output_list *list, struct cache *lease, struct err *e)
{
	struct output_search s = {.walk.visit = find_older_file, .list = list, .lease = lease};
	const char *outside;
	int r = 0;

	for (size_t i = 0; r == 0 && i < list->count; i++)
		r = check_one_output(&s, i, e);
	file_close_and_clear(&list->watches);
	if (r == 0)
		r = refuse_partly_kept_outputs(list, e);
	if (r == 0)
		outputs_warn_if_all_missing(list);
	if (r == 0 && s.advice.code != 0)
		tool_warn("%s", s.advice.msg);
	if (r == 0 && list->started.tv_sec != 0 && (outside = find_write_outside(&s)) != NULL) {
		err_set(&list->omission, EEXIST,
		        "'%.300s' was written while the command ran, but a hit does not "
		        "restore it; if it is needed, add an --output",
		        outside);
		tool_warn("%s", list->omission.msg);
	}
	buf_done(&s.walk.path);
	return r;
}
