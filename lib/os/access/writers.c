#include "os/access/writers.h"

#include <grp.h>
#include <pwd.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/*
 * Returns true if the group is the primary group of another user.  Such users are not listed in
 * gr_mem.
 */
static bool has_other_users(gid_t id)
{
	const struct passwd *user;

	setpwent();
	while ((user = getpwent()) != NULL && (user->pw_gid != id || user->pw_uid == geteuid()))
		;
	endpwent();
	return user != NULL;
}

/*
 * Returns true if the group is our private group: it is named after us, is our primary group, and
 * has no other members.
 */
static bool is_our_private_group(gid_t id)
{
	const struct passwd *us = getpwuid(geteuid());
	const struct group *g = us == NULL || us->pw_gid != id ? NULL : getgrgid(id);

	if (g == NULL || strcmp(g->gr_name, us->pw_name) != 0)
		return false;
	for (char **member = g->gr_mem; *member != NULL; member++)
		if (strcmp(*member, us->pw_name) != 0)
			return false;
	return !has_other_users(id);
}

void writers_add(struct writers *w, const struct stat *st)
{
	if ((st->st_mode & S_IWOTH) != 0)
		w->scope = WRITERS_ALL;
	if (w->scope < WRITERS_GROUP && (st->st_mode & S_IWGRP) != 0 &&
	    !is_our_private_group(st->st_gid))
		*w = (struct writers){.scope = WRITERS_GROUP, .group = st->st_gid};
	if (w->scope < WRITERS_USER && st->st_uid != 0 && st->st_uid != geteuid())
		*w = (struct writers){.scope = WRITERS_USER, .user = st->st_uid};
}

int writers_add_path(struct writers *w, const char *path, struct err *e)
{
	char *full = realpath(path, NULL);
	char *end = full;
	struct stat st;

	if (full == NULL)
		return err_sys(e, "resolve the path '%s'", path);
	do {
		char was;

		end += 1 + strcspn(end + 1, "/");
		was = *end;
		*end = '\0';
		if (stat(full, &st) < 0) {
			free(full);
			return err_sys(e, "stat the parent directories of '%s'", path);
		}
		*end = was;
		if (was != '\0' && (st.st_mode & S_ISVTX) != 0)
			st.st_mode &= ~(mode_t)(S_IWGRP | S_IWOTH);
		writers_add(w, &st);
	} while (*end != '\0');
	free(full);
	return 0;
}

static void put_name(struct buf *to, const char *what, const char *name, uintmax_t id)
{
	if (name != NULL)
		buf_printf(to, "%s '%s'", what, name);
	else
		buf_printf(to, "%s %ju", what, id);
}

void writers_put(struct buf *to, const struct writers *w)
{
	const struct passwd *user = w->scope == WRITERS_USER ? getpwuid(w->user) : NULL;
	const struct group *group = w->scope == WRITERS_GROUP ? getgrgid(w->group) : NULL;

	if (w->scope == WRITERS_USER)
		put_name(to, "user", user != NULL ? user->pw_name : NULL, w->user);
	else if (w->scope == WRITERS_GROUP)
		put_name(to, "the group", group != NULL ? group->gr_name : NULL, w->group);
	else if (w->scope == WRITERS_DATABASE)
		buf_add_str(to, "other users of the database");
	else
		buf_add_str(to, w->scope == WRITERS_ALL ? "everybody" : "nobody else");
}
