#include "backup/place.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "backup/contents.h"
#include "host/find.h"
#include "host/tree.h"
#include "os/access/untrusted.h"
#include "os/local_path.h"
#include "tool/control_chars.h"
#include "tool/service_dir.h"

static int fail_unknown_account(const char *what, const char *name, struct err *e)
{
	return err_set(e, PLACE_NO_ACCOUNT,
	               "this host has no %s '%s'; create it, then restore again", what, name);
}

int place_find_owner(const struct host_store *s, const struct account **ret, struct err *e)
{
	const char *name = store_form(s) == FORM_FENCE ? s->files.owner : s->dir.owner;
	const struct account *owner = name != NULL ? account_by_name(name) : NULL;
	gid_t group;

	*ret = NULL;
	if (geteuid() != 0 && s->user != NULL && (owner == NULL || owner->user.uid != geteuid()))
		return err_set(e, EPERM, "it belongs to user '%s'; restore it as root", s->user);
	if (geteuid() != 0 || name == NULL)
		return 0;
	if (owner == NULL)
		return fail_unknown_account("user", name, e);
	if (!account_find_group(s->dir.group, &group))
		return fail_unknown_account("group", s->dir.group, e);
	*ret = account_if_other(owner);
	if (*ret == NULL && s->user != NULL && owner->user.uid != 0)
		return err_set(e, EPERM, "this process cannot become user '%s'", name);
	return 0;
}

static bool has_last_component(const char *path, const char *name)
{
	const char *slash = strrchr(path, '/');

	return strcmp(slash != NULL ? slash + 1 : path, name) == 0;
}

/*
 * Below $STATE_DIRECTORY, an event store gets the place that it had.  A store directly in that
 * directory serves both evlog and sagarun, so it would hide a store in a subdirectory.
 */
static const char *find_restore_default_dir(const struct host_store *s, const char *tool)
{
	struct buf service = {0};
	const char *dir;

	if ((s->kind != KIND_EVLOG && s->kind != KIND_SAGARUN) || !service_dir_get(&service))
		return find_default_dir(tool);
	dir = keep_text(&service);
	if (s->path == NULL || !has_last_component(s->path, tool) ||
	    has_last_component(dir, tool) || access(format_permanent("%s/FORMAT", dir), F_OK) == 0)
		return dir;
	return format_permanent("%s/%s", dir, tool);
}

static const char *find_restore_tool_dir(const struct host_store *s, struct err *e)
{
	const struct store_kind *kind = &store_kinds[s->kind];
	const char *named = kind->tool != NULL ? location_env(kind->variable) : NULL;
	const char *dir = NULL;

	if (named != NULL)
		dir = find_named_dir(kind->variable, named);
	else if (kind->tool != NULL)
		dir = find_restore_default_dir(s, kind->tool);
	if (dir == NULL)
		err_set(e, EPROTONOSUPPORT, "set %s to the directory to restore it to",
		        kind->variable != NULL ? kind->variable : "its variable");
	return dir;
}

static const char *find_restore_path(const struct host_store *s, bool has_settings, struct err *e)
{
	const struct store_kind *kind = &store_kinds[s->kind];
	const struct account *user = s->user != NULL ? account_by_name(s->user) : NULL;
	const char *dir;

	/*
	 * If the settings file named the store, use the recorded path: this process read its
	 * settings before that file was restored.
	 */
	if (s->path != NULL && (s->place == PLACE_PATH ||
	                        (s->place == PLACE_SETTING && has_settings &&
	                         kind->variable != NULL && location_env(kind->variable) == NULL)))
		return s->path;
	if (s->place != PLACE_HOME) {
		dir = find_restore_tool_dir(s, e);
	} else if ((dir = user != NULL ? user->home : NULL) == NULL || dir[0] != '/') {
		err_set(e, PLACE_NO_ACCOUNT, "its user has no home directory on this host");
		return NULL;
	}
	if (dir == NULL || local_path_check(dir, e) < 0)
		return NULL;
	return format_permanent("%s%s", dir, s->tail != NULL ? s->tail : "");
}

const char *place_find_target(const struct host_store *s, bool has_settings, struct err *e)
{
	const char *path = find_restore_path(s, has_settings, e);
	const struct account *owner;

	if (path == NULL || s->kind != KIND_VIGIL_RUNS || strrchr(path, '/') == NULL)
		return path;
	/* The directory is named after its user's uid, which may be different on this host. */
	owner = geteuid() == 0 && s->dir.owner != NULL ? account_by_name(s->dir.owner) : NULL;
	return format_permanent("%.*s/%ju", (int)(strrchr(path, '/') - path), path,
	                        (uintmax_t)(owner != NULL ? owner->user.uid : geteuid()));
}

int place_set_ownership(int fd, const struct ownership *o, struct err *e)
{
	const struct account *owner =
	    geteuid() == 0 && o->owner != NULL ? account_by_name(o->owner) : NULL;
	mode_t mode = o->mode;
	struct stat st;
	gid_t group = (gid_t)-1;

	if (o->owner == NULL)
		return 0;
	if (fstat(fd, &st) < 0)
		return err_sys(e, "stat a restored file");
	if (owner != NULL && owner->user.uid != st.st_uid && fchown(fd, owner->user.uid, -1) < 0)
		return err_sys(e, "give a restored file to user '%s'", o->owner);
	/* If the recorded group cannot be set, do not give its rights to a different group. */
	if (!account_find_group(o->group, &group) ||
	    (group != st.st_gid && fchown(fd, -1, group) < 0))
		mode &= ~(mode_t)(S_IRWXG | S_ISGID);
	return fchmod(fd, mode) < 0 ? err_sys(e, "set the mode of a restored file") : 0;
}

struct ownership place_parent_ownership(const struct host_store *s, size_t n)
{
	const char *at = s->parents;

	while (at != NULL && n-- > 1)
		at = (at = strchr(at, '/')) != NULL ? at + 1 : NULL;
	return contents_parse_ownership(at);
}

/* ---- Creating the directories of the path. */

struct target_walk {
	const struct host_store *store;
	const struct account *owner;
	/* The rights in use.  Becomes `owner` at the first directory of that user. */
	const struct account *as;
	size_t recorded; /* Number of parent directories to which the recorded ownership applies. */
};

static size_t count_path_components(const char *path)
{
	size_t count = 0;

	for (; path != NULL && *path != '\0'; path++)
		count += *path != '/' && (path[1] == '/' || path[1] == '\0');
	return count;
}

static bool path_has_tail(const struct host_store *s)
{
	return s->path != NULL && s->tail != NULL && strlen(s->path) > strlen(s->tail) &&
	       span_has_suffix(span_str(s->path), span_str(s->tail));
}

/*
 * Returns the ownership for a newly created directory of the path.  `height` is 0 for the store's
 * directory, 1 for its parent, and so on.
 */
static struct ownership choose_ownership(const struct target_walk *w, size_t height, bool is_home)
{
	const struct account *user =
	    is_home || w->as != NULL ? w->owner : account_by_uid(geteuid());
	struct ownership o = {0};

	if (height == 0)
		o = w->store->dir;
	else if (height <= w->recorded)
		o = place_parent_ownership(w->store, height);
	if (o.owner != NULL || height == 0)
		return o;
	return (struct ownership){user->name, account_group_name(user->user.gid),
	                          user->user.uid == 0 ? 0755 : 0700};
}

static int reject_entry_in_new_dir(int, const char *, void *, struct err *e)
{
	return err_set(e, EPERM, "another process has replaced a new directory");
}

static int open_or_make_path_dir(const struct target_walk *w, int dir, const char *name,
                                 bool *ret_is_new, struct err *e)
{
	int fd;

	account_enter(w->as);
	fd = w->as != NULL ? file_open_dir(&io_os, dir, name, e)
	                   : untrusted_open_linked_dir(&io_os, dir, name, e);
	*ret_is_new = fd < 0 && e->code == ENOENT;
	if (*ret_is_new)
		fd = tree_make_dir(dir, name, e);
	account_leave(w->as);
	if (fd < 0 && e->code == EEXIST)
		err_set(e, ENOENT,
		        "'%s' is a link to a missing directory; create that directory or remove "
		        "the link, then restore again",
		        name);
	return fd;
}

static int enter_path_component(struct target_walk *w, int dir, const char *name, size_t height,
                                bool is_home, struct err *e)
{
	const struct ownership o = choose_ownership(w, height, is_home);
	bool is_new;
	struct stat st;
	int fd = open_or_make_path_dir(w, dir, name, &is_new, e);

	if (fd >= 0 && is_new &&
	    (tree_each(fd, reject_entry_in_new_dir, NULL, e) < 0 ||
	     place_set_ownership(fd, &o, e) < 0 || file_sync_dir(&io_os, fd, e) < 0 ||
	     file_sync_dir(&io_os, dir, e) < 0)) {
		file_close(&io_os, fd);
		return -1;
	}
	if (fd >= 0 && w->owner != NULL && fstat(fd, &st) == 0 && st.st_uid == w->owner->user.uid)
		w->as = w->owner;
	return fd;
}

int place_open_dir(const struct host_store *s, const char *target, const struct account *owner,
                   struct err *e)
{
	const bool is_same_path = s->path != NULL && strcmp(s->path, target) == 0;
	const size_t in_tail = count_path_components(s->tail);
	/*
	 * If the store was reached through a symbolic link, the recorded parents are those of the
	 * link's target, and do not apply to this path.
	 */
	const size_t recorded = is_same_path ? SIZE_MAX : path_has_tail(s) ? in_tail : 0;
	struct target_walk w = {s, owner, .recorded = recorded};
	size_t height = count_path_components(target);
	int dir = file_open_dir(&io_os, AT_FDCWD, target[0] == '/' ? "/" : ".", e);

	for (const char *at = target; dir >= 0 && height-- > 0; at += strcspn(at, "/")) {
		const bool is_home = s->place == PLACE_HOME && owner != NULL && height == in_tail;
		const char *name;
		int inner;

		at += strspn(at, "/");
		name = format_permanent("%.*s", (int)strcspn(at, "/"), at);
		inner = enter_path_component(&w, dir, name, height, is_home, e);
		file_close(&io_os, dir);
		dir = inner;
	}
	return dir < 0 ? err_wrap(e, "'%s'", target) : dir;
}
