/* parts: the tools that can be used on a host, and how to find and examine their stores. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/patterns.h"
#include "base/url/url.h"
#include "host/find.h"
#include "os/file.h"
#include "shoal.h"
#include "tool/control_chars.h"
#include "tool/tool.h"

const struct host_part parts[] = {
    {.name = "raftd",
     .variable = "RAFTD_STORE",
     .commands = {{"raftctl", "status", "--json"}, {"raftctl", "doctor", "--json"}},
     .assess = assess_raftd},
    {.name = "chordd",
     .variable = "CHORDD_STORE",
     .commands = {{"chordctl", "check", "--json"}, {"chordctl", "ring", "--json"}},
     .lists_for_overview = true,
     .settle_option = "--wait=10s",
     .assess = assess_chordd},
    {.name = "dlock",
     .variable = "DLOCK_STORE",
     .place = "dlock",
     .commands = {{"dlock", "doctor", "-q", "--json"}, {"dlock", "ls", "--json"}},
     .state_scans_keys = true,
     .assess = assess_dlock},
    {.name = "evlog",
     .variable = "EVLOG_STORE",
     .place = "evlog",
     .commands = {{"evlog", "stat", "--json"}, {"evlog", "cursor", "ls", "--json"}},
     .assess = assess_evlog,
     .is_events = true},
    {.name = "sagarun",
     .variable = "SAGARUN_STORE",
     .place = "sagarun",
     .commands = {{"sagarun", "list", "--json", "--removed", "--summary"},
                  {"sagarun", "queues", "--json"}},
     .lists_for_overview = true,
     .assess = assess_sagarun,
     .is_events = true},
    {.name = "vigil",
     .variable = "VIGIL_STORE",
     .place = "vigil",
     .commands = {{"vigil", "ls", "--json"}, {"vigil", "notify", "--json"}},
     .assess = assess_vigil},
    {.name = "vigil-server",
     .variable = "VIGIL_STORE",
     .place = "vigil",
     .commands = {{"vigil", "ls", "--json"}, {"vigil", "notify", "--json"}},
     .assess = assess_vigil_server,
     .is_server = true},
    {.name = "dcache",
     .variable = "DCACHE_STORE",
     .commands = {{"dcache", "nodes", "--json"}},
     .assess = assess_dcache,
     .needs_servers = true},
    {.name = "breaker",
     .variable = "BREAKER_STORE",
     .place = "breaker",
     .commands = {{"breaker", "status", "--json"}},
     .assess = assess_breaker,
     .pattern = "?*.breaker"},
    {.name = "ratelimit",
     .variable = "RATELIMIT_STORE",
     .commands = {{"ratelimit", "status", "--json", "shoal-doctor"}},
     /* `ratelimit status` would otherwise also query the stores of the other guards. */
     .env = (const char *const[]){"BACKOFF_STORE=/nonexistent", "BREAKER_STORE=/nonexistent",
                                  "DLOCK_STORE=/nonexistent", NULL},
     .assess = assess_ratelimit,
     .needs_redis = true},
    {0},
};

/*
 * Returns true if the directory has a matching entry, or cannot be read.  `lost+found` is
 * ignored: an otherwise empty directory is a mount point or a store that has not been created yet.
 */
static bool has_matching_file(const char *path, const char *pattern)
{
	struct buf names = {0};
	struct err ignored;
	int dir = file_open_dir(&io_os, AT_FDCWD, path, &ignored);
	bool has = dir < 0 || file_list(&io_os, dir, &names, &ignored) < 0;

	for (const char *name = NULL; span_next_name(buf_span(&names), &name);)
		has |= strcmp(name, "lost+found") != 0 && patterns_match(pattern, span_str(name));
	buf_done(&names);
	file_close(&io_os, dir);
	return has;
}

/*
 * Returns true if the directory has the FORMAT file of an event store.  The directory alone proves
 * nothing, because with STATE_DIRECTORY all tools share one default directory.
 */
static bool has_event_store_format(const char *dir)
{
	struct stat st;

	return stat(format_permanent("%s/FORMAT", dir), &st) == 0 || errno != ENOENT;
}

/*
 * Returns true if `path` is a store of the part.  An explicitly named store that cannot be examined
 * also counts, so that its tool reports what is wrong with it.
 */
static bool is_store_of_part(const struct host_part *p, const char *path, bool is_named)
{
	struct stat st;

	if (stat(path, &st) < 0)
		return is_named && errno != ENOENT;
	if (!S_ISDIR(st.st_mode))
		return is_named;
	if (p->pattern != NULL)
		return has_matching_file(path, p->pattern);
	return !p->is_events ||
	       (is_named ? has_matching_file(path, "*") : has_event_store_format(path));
}

static const char *find_server_subdir(const char *dir)
{
	const char *path = dir != NULL ? format_permanent("%s/server", dir) : NULL;

	return path != NULL && access(path, R_OK | X_OK) == 0 ? path : NULL;
}

static const char *find_vigil_server_dir(const struct host_part *p)
{
	const char *dir =
	    getenv("STATE_DIRECTORY") == NULL ? find_server_subdir(VIGIL_SERVICE_DIR) : NULL;

	return dir != NULL ? dir : find_server_subdir(part_store_dir(p));
}

const char *part_find_store(const struct host_part *p, bool *ret_dir)
{
	const char *named = location_env(p->variable), *dir;

	if (p->needs_redis && (named == NULL || !url_is_redis(named)))
		return NULL;
	dir = p->is_server ? find_vigil_server_dir(p) : part_store_dir(p);
	*ret_dir = dir != NULL;
	if (p->is_server)
		return dir;
	if (dir == NULL)
		return named;
	return !p->needs_servers && is_store_of_part(p, dir, named != NULL) ? dir : NULL;
}

static bool has_view_of_dir(const struct part_views *all, const struct host_part *p,
                            const struct stat *dir)
{
	struct stat st;

	for (const struct part_view *l = all->at; l < all->at + all->count; l++)
		if (l->part == p && l->is_dir && stat(l->store, &st) == 0 &&
		    st.st_dev == dir->st_dev && st.st_ino == dir->st_ino)
			return true;
	return false;
}

static void add_directory_view(struct part_views *all, struct part_view l, const char *dir)
{
	l.is_dir = true;
	l.store = dir;
	all->at = tool_grow_array(all->at, all->count, all->count + 1, sizeof(l));
	all->at[all->count++] = l;
}

static void add_users_view(struct part_views *all, const struct host_part *p,
                           const struct account *user)
{
	struct part_view l = {.owner = user->name, .q = {{.as = user}, {.as = user}}};
	bool is_named, exists, is_shared;
	const char *dir = find_users_dir(user, p->place, p->variable, &is_named);
	struct stat st;

	if (dir == NULL || dir[0] != '/')
		return;
	account_enter(user);
	exists = stat(dir, &st) == 0 && is_store_of_part(p, dir, is_named);
	is_shared = exists && st.st_uid == 0 && faccessat(AT_FDCWD, dir, W_OK, AT_EACCESS) == 0;
	account_leave(user);
	/*
	 * The store is examined as this user only if the user owns or shares it.  A user with fewer
	 * rights could not see all of its problems.
	 */
	if (exists && (st.st_uid == user->user.uid || is_shared) && !has_view_of_dir(all, p, &st))
		l.part = p;
	else if (exists ? st.st_uid != user->user.uid : is_named && p->is_events)
		l.missing = p;
	else
		return;
	add_directory_view(all, l, dir);
}

/* vigil is left out, because its checks report the jobs of other users. */
static bool is_examined_for_users(const struct host_part *p)
{
	return p->place != NULL && strcmp(p->place, "vigil") != 0;
}

static void add_views_of_user(void *views, const struct account *user)
{
	for (const struct host_part *p = parts; p->name != NULL; p++)
		if (is_examined_for_users(p))
			add_users_view(views, p, user);
}

/* The owner of a DynamicUser= directory can reach it only from inside the unit. */
static const struct account *choose_store_reader(const struct host_store *s)
{
	const struct account *user = account_if_other(account_by_name(s->dir.owner));

	return s->user != NULL || account_can_access(user, s->path, X_OK) ? user : NULL;
}

/*
 * A backup saves a store of sagas as a plain event store if it knows the store only by its path.
 * An event store is therefore examined for each part that keeps events.
 */
static void add_views_of_saved_store(struct part_views *all, const struct host_store *s)
{
	const struct stat dir = {.st_dev = s->device, .st_ino = s->inode};
	const struct account *reader;

	for (const struct host_part *p = parts; p->name != NULL; p++)
		if ((p->is_events ? store_form(s) == FORM_EVENTS
		                  : strcmp(p->name, store_kinds[s->kind].name) == 0) &&
		    has_view_of_dir(all, p, &dir))
			return;
	for (const struct host_part *p = parts; p->name != NULL; p++) {
		if (!is_examined_for_users(p) || (strcmp(p->name, store_kinds[s->kind].name) != 0 &&
		                                  !(p->is_events && s->kind == KIND_EVLOG)))
			continue;
		reader = choose_store_reader(s);
		add_directory_view(
		    all,
		    (struct part_view){.part = p,
		                       .owner = reader != NULL ? reader->name : "root",
		                       .is_additional = true,
		                       .q = {{.as = reader}, {.as = reader}}},
		    s->path);
	}
}

void part_views_add_others(struct part_views *all)
{
	struct store_list saved = {0};

	find_other_users(add_views_of_user, all);
	if (geteuid() == 0)
		find_stores(&saved, false);
	for (const struct host_store *s = saved.at; s != store_list_end(&saved); s++)
		if (s->dir.owner != NULL && s->file == NULL)
			add_views_of_saved_store(all, s);
	store_list_done(&saved);
}

const char *part_store_dir(const struct host_part *p)
{
	const char *named = location_env(p->variable);

	if (named != NULL)
		return find_named_dir(p->variable, named);
	return p->place != NULL ? find_default_dir(p->place) : NULL;
}

const char *part_find_unused_store(const struct host_part *p)
{
	const char *dir = find_default_dir(p->place);

	if (dir == NULL || access(format_permanent("%s/FORMAT", dir), F_OK) < 0)
		return NULL;
	/* With STATE_DIRECTORY, evlog and sagarun have the same default directory. */
	for (const struct host_part *q = parts; q->name != NULL; q++) {
		const char *used = q->is_events ? part_store_dir(q) : NULL;

		if (used != NULL && strcmp(used, dir) == 0)
			return NULL;
	}
	return dir;
}
