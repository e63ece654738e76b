/* parts: the tools that can be used on a host, and how to find and examine their stores. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/url/url.h"
#include "host/find.h"
#include "os/file.h"
#include "shoal.h"
#include "tool/control_chars.h"
#include "tool/out.h"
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
     .suffix = ".breaker"},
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
 * Returns true if the directory has an entry with this suffix, or cannot be read.  `lost+found` is
 * ignored: an otherwise empty directory is a mount point or a store that has not been created yet.
 */
static bool has_file_with_suffix(const char *path, const char *suffix)
{
	struct buf names = {0};
	struct err ignored;
	int dir = file_open_dir(&io_os, AT_FDCWD, path, &ignored);
	bool has = dir < 0 || file_list(&io_os, dir, &names, &ignored) < 0;

	for (const char *name = NULL; span_next_name(buf_span(&names), &name);)
		has |= strcmp(name, "lost+found") != 0 && strlen(name) > strlen(suffix) &&
		       strcmp(name + strlen(name) - strlen(suffix), suffix) == 0;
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
	if (p->suffix != NULL)
		return has_file_with_suffix(path, p->suffix);
	return !p->is_events ||
	       (is_named ? has_file_with_suffix(path, "") : has_event_store_format(path));
}

static bool find_server_subdir(struct buf *store, const char *dir)
{
	const char *path = format_permanent("%s/server", dir);

	if (access(path, R_OK | X_OK) < 0)
		return false;
	buf_clear(store);
	buf_add(store, path, strlen(path) + 1);
	return true;
}

static bool find_vigil_server_dir(const struct host_part *p, struct buf *store)
{
	return (getenv("STATE_DIRECTORY") == NULL &&
	        find_server_subdir(store, VIGIL_SERVICE_DIR)) ||
	       (part_store_dir(p, store) && find_server_subdir(store, store->data));
}

bool part_is_used(const struct host_part *p, struct buf *store, bool *ret_dir)
{
	const char *named = location_env(p->variable);

	if (p->needs_redis && (named == NULL || !url_is_redis(named)))
		return false;
	if (p->is_server)
		return *ret_dir = find_vigil_server_dir(p, store);
	*ret_dir = part_store_dir(p, store);
	if (*ret_dir)
		return !p->needs_servers && is_store_of_part(p, store->data, named != NULL);
	if (named == NULL)
		return false;
	buf_add(store, named, strlen(named) + 1);
	out_check_memory(store);
	return true;
}

static bool has_view_of_dir(const struct part_views *all, const struct host_part *p,
                            const struct stat *dir)
{
	struct stat st;

	for (const struct part_view *l = all->at; l < all->at + all->count; l++)
		if (l->part == p && l->is_dir && stat(l->store.data, &st) == 0 &&
		    st.st_dev == dir->st_dev && st.st_ino == dir->st_ino)
			return true;
	return false;
}

static void append_part_view(struct part_views *all, struct part_view l, const char *dir)
{
	l.is_dir = true;
	buf_add(&l.store, dir, strlen(dir) + 1);
	out_check_memory(&l.store);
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
	append_part_view(all, l, dir);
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
	bool can_reach;

	account_enter(user);
	can_reach = faccessat(AT_FDCWD, s->path, X_OK, AT_EACCESS) == 0;
	account_leave(user);
	return can_reach || s->user != NULL ? user : NULL;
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
		append_part_view(all,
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

bool part_store_dir(const struct host_part *p, struct buf *path)
{
	const char *named = location_env(p->variable);
	struct url url = {0};
	struct err e;
	bool is_dir;

	buf_clear(path);
	if (named == NULL)
		return p->place != NULL && tool_state_dir(p->place, path, &e) == 0;
	if (url_parse(&url, named, &e) < 0)
		tool_dief(TOOL_CONFIG, "%s: %s", p->variable, e.msg);
	is_dir = url.scheme == URL_FILE;
	if (is_dir)
		buf_add(path, url.path, strlen(url.path) + 1);
	out_check_memory(path);
	url_done(&url);
	return is_dir;
}

bool part_has_unused_store(const struct host_part *p, struct buf *dir)
{
	struct buf other = {0};
	struct err ignored;
	bool is_unused = tool_state_dir(p->place, dir, &ignored) == 0 &&
	                 access(format_permanent("%s/FORMAT", dir->data), F_OK) == 0;

	/* With STATE_DIRECTORY, evlog and sagarun have the same default directory. */
	for (const struct host_part *q = parts; is_unused && q->name != NULL; q++)
		is_unused = !q->is_events || !part_store_dir(q, &other) ||
		            strcmp(other.data, dir->data) != 0;
	buf_done(&other);
	return is_unused;
}
