/*
 * output_check: compares the files that the command has written with its declared outputs.
 *
 * An output that also has older files would store them, such as secrets or the results of another
 * step, and a later hit would put them back over newer files.  A file that is written outside the
 * outputs is missing after a hit.  Both are recognized by the files' change times, which programs
 * cannot set.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "command.h"
#include "contents.h"
#include "os/untrusted.h"
#include "os/wait.h"
#include "outputs.h"

#define DEPTH_MAX   256
#define OUTSIDE_MAX 100000 /* Files outside the outputs that are examined at most. */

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

static bool is_earlier(struct timespec a, struct timespec b)
{
	return a.tv_sec != b.tv_sec ? a.tv_sec < b.tv_sec : a.tv_nsec < b.tv_nsec;
}

/* The file system's clock advances in ticks, so this waits for a time that no file has yet. */
void outputs_note_start(struct output_list *list)
{
	struct err ignored;
	const int fd = list->count > 0 ? file_open_unnamed(".", &ignored) : -1;
	struct stat first, st;

	for (size_t i = 0; i < list->count; i++)
		list->existed[i] = lstat(list->path[i], &st) == 0;
	if (fd >= 0 && fstat(fd, &first) == 0)
		for (int ms = 0;
		     ms <= STAMP_TICK_S * 1000 && futimens(fd, NULL) == 0 && fstat(fd, &st) == 0;
		     ms++) {
			list->started = st.st_ctim;
			if (is_earlier(first.st_ctim, st.st_ctim))
				break;
			(void)wait_ready(NULL, 0, wait_deadline_ms(1), &ignored);
		}
	file_close(&io_os, fd);
}

struct output_search {
	struct output_walk walk;
	const struct output_list *list;
	struct cache *lease;
	size_t outside;
	struct stat streams[2]; /* Our standard output and error, which may be log files. */
};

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
	const struct output_search *s = (struct output_search *)w;

	(void)parent;
	(void)name;
	renew_lease_if_due(s->lease);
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
	if (++s->outside > OUTSIDE_MAX || is_output_path(s->list, w->path.data) ||
	    is_never_output(parent, name, st))
		return WALK_SKIP;
	if (S_ISDIR(st->st_mode))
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
	int r = parent < 0 ? -1 : 0;

	buf_add(&s->walk.path, path, (size_t)(name - 1 - path));
	if (r == 0 && fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
		r = err_sys(e, "read '%s'", name);
	if (r < 0 && e->code == ENOENT)
		err_set(e, ENOENT, "the command has not created the --output '%s'%s", path + 2,
		        strpbrk(path, "*?") != NULL ? "; patterns are not expanded" : "");
	if (r == 0 && s->list->existed[i] && output_walk(&s->walk, parent, name) == WALK_STOP)
		r = err_set(e, EEXIST,
		            "the command has not written '%s'; remove the --output before the run, "
		            "or name a path that only this command writes",
		            s->walk.path.data + 2);
	buf_clear(&s->walk.path);
	file_close(&io_os, parent);
	return r;
}

int outputs_check(struct output_list *list, struct cache *lease, struct err *e)
{
	struct output_search s = {.walk.visit = find_older_file, .list = list, .lease = lease};
	int r = 0;

	for (size_t i = 0; r == 0 && i < list->count; i++)
		r = check_one_output(&s, i, e);
	/* An incremental compiler that finds its state file may create only a part of the rest. */
	for (size_t i = 1; r == 0 && i < list->count; i++)
		if (list->existed[i] != list->existed[0])
			r = err_set(e, EEXIST,
			            "the --output '%s' existed before the run, but '%s' did not; "
			            "remove all outputs before the run",
			            list->path[list->existed[i] ? i : 0] + 2,
			            list->path[list->existed[i] ? 0 : i] + 2);
	s.walk.visit = find_undeclared_file;
	(void)fstat(STDOUT_FILENO, &s.streams[0]);
	(void)fstat(STDERR_FILENO, &s.streams[1]);
	if (r == 0 && list->started.tv_sec != 0 &&
	    output_walk(&s.walk, AT_FDCWD, ".") == WALK_STOP) {
		err_set(&list->omission, EEXIST,
		        "'%.300s' was written while the command ran, but a hit does not restore "
		        "it; if it is needed, add an --output",
		        s.walk.path.data + 2);
		tool_warn("%s", list->omission.msg);
	}
	buf_done(&s.walk.path);
	return r;
}
