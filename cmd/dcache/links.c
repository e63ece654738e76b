#include "links.h"

#include <stdlib.h>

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

void links_add(struct link_targets *t, const char *link)
{
	char target[PATH_MAX];
	struct stat st;

	if (realpath(link, target) == NULL || is_target_listed(t, target) ||
	    stat(target, &st) < 0 || !(S_ISREG(st.st_mode) || S_ISDIR(st.st_mode)))
		return;
	if (path_below(target, t->root) == NULL) {
		buf_add(t->outside, link, strlen(link) + 1);
		return;
	}
	shorten_to_submodule(target, t->root);
	buf_add(&t->pending, target, strlen(target) + 1);
	/* Only a directory can have further links, which may lead back to it. */
	if (stat(target, &st) == 0 && S_ISDIR(st.st_mode))
		buf_add(&t->listed, target, strlen(target) + 1);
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
