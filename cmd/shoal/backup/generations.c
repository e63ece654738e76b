#include "backup/generations.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "host/tree.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/lock/dir_lock.h"
#include "tool/tool.h"

static const char name_form[] = "00000000T000000Z";

static bool is_generation_name(const char *name, const char *suffix)
{
	size_t i = 0;

	for (; name_form[i] != '\0'; i++)
		if (name_form[i] == '0' ? name[i] < '0' || name[i] > '9' : name[i] != name_form[i])
			return false;
	return strcmp(name + i, suffix) == 0;
}

const char *generation_name(int64_t wall_ns)
{
	char t[TEXT_TIME_LEN];

	text_put_time(t, wall_ns); /* For example, 2026-12-24T13:07:00.000000Z. */
	return format_permanent("%.4s%.2s%.2sT%.2s%.2s%.2sZ", t, t + 5, t + 8, t + 11, t + 14,
	                        t + 17);
}

const char *generations_host_dir(const char *dir)
{
	char host[256] = "";

	if (gethostname(host, sizeof(host) - 1) < 0 || host[0] == '.' ||
	    !contents_is_file_name(host))
		tool_dief(TOOL_CONFIG, "the name of this host cannot be used as a directory name");
	return format_permanent("%s/%s", dir, host);
}

/* ---- Reading. */

static int add_generation(int dir, const char *name, void *arg, struct err *e)
{
	struct generations *g = arg;
	struct generation found = {0};
	int fd;

	if (g->lock >= 0 && is_generation_name(name, GENERATION_PART) &&
	    untrusted_remove_tree(dir, name, e) < 0)
		tool_warn("'%s': %s", g->path, e->msg);
	if (!is_generation_name(name, ""))
		return 0;
	found.name = format_permanent("%s", name);
	fd = untrusted_open_dir(&io_os, dir, name, e);
	if (fd < 0 || contents_read(&found.contents, fd, e) < 0)
		found.damage = format_permanent("%s", e->msg);
	file_close(&io_os, fd);
	if (found.damage == NULL && found.contents.stores.count == 0)
		return 0; /* The directory is named like a backup but has no stores. */
	g->at = tool_grow_array(g->at, g->count, g->count + 1, sizeof(*g->at));
	g->at[g->count++] = found;
	return 0;
}

/*
 * Returns the sort rank of a backup, which is normally its serial number.  A backup of version
 * 0.1.0 has no number, and ranks with the last numbered backup before its time.  If its time is in
 * the future, the clock was wrong, and it counts as the oldest.
 */
static int64_t compute_generation_rank(const struct generations *g, const struct generation *of,
                                       const char *now)
{
	uint64_t number = of->contents.number;

	if (number == 0 && strcmp(of->name, now) > 0)
		return -1;
	for (size_t i = 0; of->contents.number == 0 && i < g->count; i++)
		if (strcmp(g->at[i].name, of->name) < 0 && g->at[i].contents.number > number)
			number = g->at[i].contents.number;
	return (int64_t)(number & INT64_MAX);
}

static int compare_generations_newest_first(const void *left, const void *right)
{
	const struct generation *a = left, *b = right;

	if (a->rank != b->rank)
		return a->rank > b->rank ? -1 : 1;
	return strcmp(b->name, a->name);
}

static int read_generations(struct generations *g, struct err *e)
{
	const char *now = generation_name(clock_wall_ns());

	if (tree_each(g->dir, add_generation, g, e) < 0)
		return -1;
	for (size_t i = 0; i < g->count; i++)
		g->at[i].rank = compute_generation_rank(g, &g->at[i], now);
	if (g->count > 0)
		qsort(g->at, g->count, sizeof(*g->at), compare_generations_newest_first);
	return 0;
}

int generations_read(struct generations *g, const char *host_dir, struct err *e)
{
	*g = (struct generations){.lock = -1, .path = host_dir};
	g->dir = file_open_dir(&io_os, AT_FDCWD, host_dir, e);
	return g->dir < 0 ? -1 : read_generations(g, e);
}

void generations_close(struct generations *g)
{
	file_close(&io_os, g->lock);
	file_close(&io_os, g->dir);
	for (size_t i = 0; i < g->count; i++)
		store_list_done(&g->at[i].contents.stores);
	free(g->at);
	*g = (struct generations){.dir = -1, .lock = -1};
}

/* ---- The directory of this host. */

/*
 * Returns true if files that we create in `dir` get the owner `uid`.  Some file systems, such as
 * NFS with root_squash, give our files to another user.
 */
static bool new_files_get_owner(int dir, uid_t uid)
{
	char name[FILE_TEMP_MAX];
	struct err ignored;
	struct stat st;
	int fd = file_temp_name(name, "owner", &ignored) < 0
	             ? -1
	             : file_open(&io_os, dir, name, O_RDWR | O_CREAT | O_EXCL, 0600, &ignored);
	const bool is_ours = fd >= 0 && fstat(fd, &st) == 0 && st.st_uid == uid;

	if (fd >= 0)
		(void)io_os.unlinkat(dir, name);
	file_close(&io_os, fd);
	return is_ours;
}

/*
 * Fails if the host's directory belongs to another user, who could replace the backups.  If that
 * user also owns DIR, the caller has chosen that user's directory, and the check passes.
 */
static int check_host_dir_owner(const struct generations *g, int parent, struct err *e)
{
	struct stat host, above;

	if (fstat(g->dir, &host) < 0 || fstat(parent, &above) < 0)
		return err_sys(e, "stat '%s'", g->path);
	if (host.st_uid == geteuid() || host.st_uid == 0 || host.st_uid == above.st_uid ||
	    new_files_get_owner(g->dir, host.st_uid))
		return 0;
	return err_set(e, EPERM,
	               "'%s' belongs to user '%s', who could replace the backups in it; "
	               "remove it, or name another directory",
	               g->path, account_by_uid(host.st_uid)->name);
}

static int open_host_dir(struct generations *g, const char *dir, struct err *e)
{
	const char *host = strrchr(g->path, '/') + 1;
	int parent, done = -1;

	if (untrusted_check_path(format_permanent("%s/%s", g->path, "lock"), -1, e) < 0 &&
	    e->code == EPERM)
		return -1;
	if (tool_make_parents(g->path, e) < 0)
		return -1;
	parent = file_open_dir(&io_os, AT_FDCWD, dir, e);
	if (parent < 0)
		return -1;
	if (io_os.mkdirat(parent, host, 0700) < 0 && errno != EEXIST)
		err_sys(e, "make directory '%s'", g->path);
	else if ((g->dir = untrusted_open_linked_dir(&io_os, parent, host, e)) >= 0)
		done = check_host_dir_owner(g, parent, e);
	else if (e->code == EOPNOTSUPP)
		err_set(e, EPERM,
		        "'%s' is a link in a directory that other users can write; "
		        "remove it, or name its target",
		        g->path);
	file_close(&io_os, parent);
	return done;
}

int generations_open(struct generations *g, const char *dir, struct err *e)
{
	*g = (struct generations){.dir = -1, .lock = -1, .path = generations_host_dir(dir)};
	if (open_host_dir(g, dir, e) < 0)
		return -1;
	g->lock = dir_lock(g->dir, g->path, "shoal backup", e);
	return g->lock < 0 ? -1 : read_generations(g, e);
}

int generation_open(int dir, const char *name, bool is_trusted, struct err *e)
{
	struct writers w = {.scope = WRITERS_US};
	struct buf who = {0};
	int fd = file_open_dir(&io_os, dir, name, e);

	if (fd < 0 || is_trusted)
		return fd;
	if (tree_add_writers(&w, fd, e) == 0) {
		if (w.scope == WRITERS_US)
			return fd;
		writers_put(&who, &w);
		err_set(e, EPERM, "%s could have written it", keep_text(&who));
	}
	file_close(&io_os, fd);
	return -1;
}

/* ---- Removing. */

const struct generation *generations_find(const struct generations *g, size_t from,
                                          const char *name)
{
	for (size_t i = from; i < g->count; i++) {
		const struct host_store *s = store_list_find(&g->at[i].contents.stores, name);

		if (s != NULL && store_is_complete(s))
			return &g->at[i];
	}
	return NULL;
}

bool generations_precedes_rebuild(const struct generations *g, size_t i)
{
	const struct generation *next = &g->at[i - 1];

	for (const struct generation *later = g->at; later < next; later++)
		if (strcmp(later->name, next->name) < 0)
			return false;
	return next->contents.number > 0 && next->contents.number == g->at[i].contents.number;
}

static bool is_superseded_in(const struct contents *c, const struct host_store *old)
{
	for (size_t i = 0; i < c->stores.count; i++)
		if (store_supersedes(&c->stores.at[i], old))
			return true;
	return false;
}

bool generations_is_last_copy(const struct generations *g, size_t i, const struct host_store *s,
                              const struct contents *newest)
{
	if (s->state != STORE_SAVED || store_kinds[s->kind].is_auxiliary ||
	    (newest != NULL && is_superseded_in(newest, s)))
		return false;
	while (i-- > 0)
		if (is_superseded_in(&g->at[i].contents, s))
			return false;
	return true;
}

static int reject_unlisted_entry(int, const char *name, void *arg, struct err *e)
{
	if (strncmp(name, CONTENTS_FILE, strlen(CONTENTS_FILE)) == 0 ||
	    store_list_find(arg, name) != NULL)
		return 0;
	return err_set(e, ENOTEMPTY, "'%s' is not part of the backup", name);
}

/*
 * Removes a backup.  It is renamed to TIME.part first, so that the remains do not look like a
 * complete backup if the process is killed.
 */
static int remove_whole_generation(const struct generations *g, const char *name, struct err *e)
{
	const char *part = format_permanent("%s" GENERATION_PART, name);

	if (io_os.renameat(g->dir, name, g->dir, part) < 0)
		return err_sys(e, "rename '%s'", name);
	return untrusted_remove_tree(g->dir, part, e);
}

static int remove_expired_stores(const struct contents *c, int dir, struct err *e)
{
	for (size_t i = 0; i < c->stores.count; i++)
		if (c->stores.at[i].state == STORE_EXPIRED &&
		    untrusted_remove_tree(dir, c->stores.at[i].name, e) < 0)
			return -1;
	return 0;
}

static int prune_generation(struct generations *g, size_t i, const struct contents *newest,
                            struct err *e)
{
	struct contents *c = &g->at[i].contents;
	bool is_needed = false, has_changed = false;
	int dir = untrusted_open_dir(&io_os, g->dir, g->at[i].name, e), done;

	if (dir < 0)
		return -1;
	for (struct host_store *s = c->stores.at; s != store_list_end(&c->stores); s++)
		if (generations_is_last_copy(g, i, s, newest)) {
			is_needed = true;
		} else if (s->state == STORE_SAVED) {
			s->state = STORE_EXPIRED;
			has_changed = true;
		}
	if (!is_needed && tree_each(dir, reject_unlisted_entry, &c->stores, e) == 0)
		done = remove_whole_generation(g, g->at[i].name, e);
	else if (has_changed && contents_write(c, dir, e) < 0)
		done = -1;
	else
		done = remove_expired_stores(c, dir, e);
	file_close(&io_os, dir);
	return done;
}

int generations_prune(struct generations *g, size_t keep, const struct contents *newest,
                      struct err *e)
{
	for (size_t i = g->count; i-- > keep;)
		if (g->at[i].damage != NULL)
			tool_warn("'%s/%s' is kept, because it cannot be read: %s", g->path,
			          g->at[i].name, g->at[i].damage);
		else if (prune_generation(g, i, newest, e) < 0)
			return err_wrap(e, "remove the old backup '%s/%s'", g->path, g->at[i].name);
	return 0;
}
