#include "tool/store/state_store.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "os/file.h"
#include "os/local_path.h"
#include "tool/control_chars.h"
#include "tool/store/key.h"
#include "tool/tool.h"

const char *state_store_variable(const char *tool)
{
	static char name[32];

	snprintf(name, sizeof(name), "%s_STORE", tool);
	for (char *p = name; *p != '\0'; p++)
		*p = (char)toupper((unsigned char)*p);
	return name;
}

/* Returns the descriptor of a directory, which is created if it is missing. */
static int open_or_create(const char *path, bool is_default, struct err *e)
{
	const int dir = file_open_dir(&io_os, AT_FDCWD, path, e);

	if (dir >= 0 || (e->code != ENOENT && access(path, F_OK) == 0))
		return dir;
	if (local_path_check(path, e) < 0)
		return -1;
	if (is_default && tool_make_parents(path, e) < 0) {
		/* state_store_open() then exits with status 73, whatever the cause. */
		e->code = ENOENT;
		return -1;
	}
	if (io_os.mkdirat(AT_FDCWD, path, 0700) < 0 && errno != EEXIST)
		return err_sys(e, "make directory '%s'", path);
	return file_open_dir(&io_os, AT_FDCWD, path, e);
}

static int open_store(struct state_store *ret, const char *tool, const char *given,
                      enum store_kinds kinds, bool creates, struct err *e)
{
	const struct store_rules rules = {.variable = state_store_variable(tool), .kinds = kinds};
	const char *saved_name = tool_name();
	int r = 0;

	*ret = (struct state_store){.dir = -1};
	tool_set_name(tool); /* The default directory is derived from the tool's name. */
	store_target_find(&ret->target, &rules, given);
	if (ret->target.url.scheme == URL_FILE) {
		const char *path = ret->target.url.path;

		ret->dir = creates ? open_or_create(path, ret->target.is_default, e)
		                   : file_open_dir(&io_os, AT_FDCWD, path, e);
		r = ret->dir < 0 && (creates || e->code != ENOENT) ? -1 : 0;
	}
	tool_set_name(saved_name);
	return r;
}

[[noreturn]] static void exit_without_store(const char *tool, const struct err *e)
{
	tool_set_name(tool);
	tool_die(e->code == EACCES ? TOOL_NOPERM : TOOL_CANTCREAT, e);
}

void state_store_open(struct state_store *ret, const char *tool, const char *given,
                      enum store_kinds kinds)
{
	struct err e;

	if (open_store(ret, tool, given, kinds, true, &e) < 0)
		exit_without_store(tool, &e);
}

int state_store_try_open(struct state_store *ret, const char *tool, const char *given,
                         enum store_kinds kinds, struct err *e)
{
	struct buf path = {0};
	int r = 0;

	*ret = (struct state_store){.dir = -1};
	if (given == NULL && location_env(state_store_variable(tool)) == NULL)
		r = tool_state_dir(tool, &path, e);
	buf_done(&path);
	return r < 0 ? -1 : open_store(ret, tool, given, kinds, true, e);
}

void state_store_find(struct state_store *ret, const char *tool, const char *given,
                      enum store_kinds kinds)
{
	struct err e;

	if (open_store(ret, tool, given, kinds, false, &e) < 0)
		exit_without_store(tool, &e);
}

void state_store_close(struct state_store *s)
{
	file_close_and_clear(&s->dir);
	store_target_done(&s->target);
}

int state_store_open_dir(const char *tool, const char *given)
{
	struct state_store s;

	state_store_open(&s, tool, given, STORE_DIR);
	store_target_done(&s.target);
	return s.dir;
}

int state_store_try_dir(const char *tool, const char *given, struct err *e)
{
	const char *from = given != NULL ? "option '--store'" : state_store_variable(tool);
	const char *named = given != NULL ? given : tool_env(from);
	struct buf path = {0};
	struct url url = {0};
	int dir = -1;

	if (named == NULL) {
		if (tool_state_dir(tool, &path, e) == 0)
			dir = open_or_create(path.data, true, e);
		buf_done(&path);
		return dir;
	}
	if (location_check(from, named, e) < 0 || url_parse(&url, named, e) < 0)
		return -1;
	if (url.scheme == URL_FILE)
		dir = open_or_create(url.path, false, e);
	else
		err_set(e, EPROTONOSUPPORT, "the store must be a directory (a path or file:DIR)");
	url_done(&url);
	return dir;
}

struct store_access state_store_access(const struct state_store *s)
{
	const struct store_target *t = &s->target;

	return (struct store_access){.url = &t->url,
	                             .dir = s->dir,
	                             .credentials = store_target_credentials(t),
	                             .ca = location_env("SHOAL_CA_FILE")};
}
