#include "links.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define OUTSIDE_MAX 100000 /* Files outside the repository that all links may lead to. */

void links_note_listed(struct link_targets *t, const char *path)
{
	char real[PATH_MAX];

	if (realpath(path, real) != NULL)
		buf_add(&t->listed, real, strlen(real) + 1);
}

void links_set_root(struct link_targets *t, const char *path)
{
	if (realpath(path, t->root) == NULL)
		t->root[0] = '\0';
	git_find_root(t->root);
}

static bool is_target_listed(const struct link_targets *t, const char *target)
{
	for (const char *path = NULL; span_next_name(buf_span(&t->listed), &path);)
		if (path_below(target, path) != NULL)
			return true;
	return false;
}

/* git lists a submodule only as a whole, so a path in it is shortened to its directory. */
static void shorten_to_submodule(char *path, const char *root)
{
	char inner[PATH_MAX];

	memcpy(inner, path, strlen(path) + 1);
	for (git_find_root(inner); strlen(inner) > strlen(root); git_find_root(inner)) {
		path[strlen(inner)] = '\0';
		*strrchr(inner, '/') = '\0';
	}
}

struct outside_walk {
	struct tree_walk walk;
	struct link_targets *targets;
	struct buf *names;
};

static enum walk_step add_outside_file(struct tree_walk *w, int parent, const char *name,
                                       const struct stat *st)
{
	struct outside_walk *s = (struct outside_walk *)w;

	if (w->depth > 0 &&
	    (git_is_never_input(parent, name) || strcmp(w->path.data, s->targets->root) == 0))
		return WALK_SKIP;
	if (++s->targets->outside_count > OUTSIDE_MAX) {
		err_set(&w->error, E2BIG, "it leads to more than %d files", OUTSIDE_MAX);
		return WALK_STOP;
	}
	if (S_ISREG(st->st_mode) || S_ISLNK(st->st_mode))
		buf_add(s->names, w->path.data, w->path.len + 1);
	return S_ISDIR(st->st_mode) && faccessat(parent, name, R_OK | X_OK, 0) == 0 ? WALK_ENTER
	                                                                            : WALK_SKIP;
}

int links_add(struct link_targets *t, struct git_listing *l, const char *link, struct err *e)
{
	struct outside_walk s = {
	    .walk.visit = add_outside_file, .targets = t, .names = &l->ignored};
	char target[PATH_MAX];
	struct stat st;
	int r = 0;

	if (realpath(link, target) == NULL || is_target_listed(t, target) ||
	    stat(target, &st) < 0 || !(S_ISREG(st.st_mode) || S_ISDIR(st.st_mode)))
		return 0;
	if (path_below(target, t->root) != NULL) {
		shorten_to_submodule(target, t->root);
		buf_add(&t->pending, target, strlen(target) + 1);
	} else if (walk_tree(&s.walk, AT_FDCWD, target) < 0) {
		r = err_set(e, EIO,
		            "follow the link '%.150s': %s; exclude it with --git ':!./%.150s'",
		            link, s.walk.error.msg, link);
	}
	buf_done(&s.walk.path);
	/* Only a directory can have further links, which may lead back to it. */
	if (stat(target, &st) == 0 && S_ISDIR(st.st_mode))
		buf_add(&t->listed, target, strlen(target) + 1);
	return r < 0 ? -1 : buf_ok(&l->ignored, e);
}

int links_list_targets(struct link_targets *t, struct git_listing *l, struct err *e)
{
	if (buf_ok(&t->listed, e) < 0 || buf_ok(&t->pending, e) < 0 ||
	    git_list_paths(l, t->root, buf_span(&t->pending), e) < 0)
		return -1;
	buf_clear(&t->pending);
	return 0;
}

void links_done(struct link_targets *t)
{
	buf_done(&t->listed);
	buf_done(&t->pending);
}
