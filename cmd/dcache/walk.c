#include "walk.h"

#include <errno.h>
#include <fcntl.h>

#include "os/file.h"
#include "tool/out.h"

#define DEPTH_MAX 256

/* NOLINTNEXTLINE(misc-no-recursion): the depth is limited */
static int walk_directory(struct tree_walk *w, int parent, const char *name)
{
	const int dir =
	    w->depth < DEPTH_MAX
		? file_open(&io_os, parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW, 0, &w->error)
		: err_set(&w->error, ELOOP, "'%s' is nested too deeply", name);
	struct buf names = {0};
	int r = dir < 0 ? -1 : file_list(&io_os, dir, &names, &w->error);

	w->depth++;
	for (const char *entry = NULL; r == 0 && span_next_name(buf_span(&names), &entry);)
		r = walk_tree(w, dir, entry);
	w->depth--;
	file_close(&io_os, dir);
	buf_done(&names);
	return r;
}

/* NOLINTNEXTLINE(misc-no-recursion) */
int walk_tree(struct tree_walk *w, int parent, const char *name)
{
	const size_t len = w->path.len;
	enum walk_step step = WALK_SKIP;
	struct stat st;

	buf_printf(&w->path, "%s%s%c", len > 0 ? "/" : "", name, '\0');
	out_check_memory(&w->path);
	w->path.len--;
	if (fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) == 0)
		step = w->visit(w, parent, name, &st);
	else if (errno != ENOENT)
		return err_sys(&w->error, "examine '%s'", w->path.data);
	if (step == WALK_STOP ||
	    (step == WALK_ENTER && S_ISDIR(st.st_mode) && walk_directory(w, parent, name) < 0))
		return -1;
	w->path.len = len;
	return 0;
}
