#include "backup/choose.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "host/tree.h"
#include "os/file.h"
#include "tool/exit_status.h"
#include "tool/tool.h"

#define HOSTS_LISTED_MAX 20

struct host_search {
	const char *dir;
	/* Name of the store to find, or NULL to list the hosts that have backups. */
	const char *store;
	const char *newest_name, *newest_path;
	size_t hosts;
	bool is_trusted;
};

static int search_host_backups(int, const char *host, void *arg, struct err *e)
{
	struct host_search *s = arg;
	struct generations g;
	const struct generation *found = NULL;

	if (generations_read(&g, format_permanent("%s/%s", s->dir, host), e) == 0 && g.count > 0)
		found = s->store != NULL ? generations_find(&g, 0, s->store) : g.at;
	if (found != NULL && s->store == NULL && s->hosts++ < HOSTS_LISTED_MAX)
		tool_warn("'%s' has backups, the newest from %s", g.path, found->name);
	if (found != NULL && s->store != NULL && strcmp(found->name, s->newest_name) > 0) {
		const int fd = generation_open(g.dir, found->name, s->is_trusted, e);

		if (fd >= 0) {
			s->newest_name = found->name;
			s->newest_path =
			    format_permanent("%s/%s/%s", g.path, found->name, s->store);
		}
		file_close(&io_os, fd);
	}
	generations_close(&g);
	return 0;
}

static void search_all_host_backups(struct host_search *s)
{
	struct err ignored;
	int dir = file_open_dir(&io_os, AT_FDCWD, s->dir, &ignored);

	if (dir >= 0)
		(void)tree_each(dir, search_host_backups, s, &ignored);
	file_close(&io_os, dir);
}

const char *choose_newest_shared(const char *dir, enum kind_id kind, bool is_trusted)
{
	struct host_search s = {dir, store_kinds[kind].name, .newest_name = "",
	                        .is_trusted = is_trusted};

	search_all_host_backups(&s);
	return s.newest_path;
}

static bool read_single_backup(struct chosen_backup *c, const char *path)
{
	struct err e;
	int dir = file_open_dir(&io_os, AT_FDCWD, path, &e);

	if (dir < 0 && e.code != ENOENT && e.code != ENOTDIR)
		tool_fail(&e);
	if (dir >= 0 && contents_read(&c->contents, dir, &e) < 0)
		tool_dief(TOOL_DATA, "'%s' cannot be read: %s", path, e.msg);
	file_close(&io_os, dir);
	c->path = path;
	return c->contents.stores.count > 0;
}

static bool read_newest_backup(struct chosen_backup *c, const char *host_dir)
{
	struct err e;

	if (generations_read(&c->others, host_dir, &e) < 0 && e.code != ENOENT && e.code != ENOTDIR)
		tool_fail(&e);
	if (c->others.count == 0) {
		generations_close(&c->others);
		return false;
	}
	return read_single_backup(c, format_permanent("%s/%s", host_dir, c->others.at[0].name));
}

void choose_backup(struct chosen_backup *ret, const char *operand)
{
	struct host_search s = {.dir = operand};

	*ret = (struct chosen_backup){.others = {.dir = -1, .lock = -1}};
	if (read_single_backup(ret, operand) ||
	    read_newest_backup(ret, generations_host_dir(operand)) ||
	    read_newest_backup(ret, operand))
		return;
	search_all_host_backups(&s);
	tool_dief(TOOL_NOINPUT, "'%s' is not a backup, and has no backup of this host%s", operand,
	          s.hosts > 0 ? "; to restore another host, name its directory" : "");
}

void choose_done(struct chosen_backup *c)
{
	store_list_done(&c->contents.stores);
	generations_close(&c->others);
}
