/* place: where the store is, for those who write runs, and for those who read them. */
#include "place.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/url.h"
#include "host_files.h"
#include "os/file.h"
#include "tool/location.h"
#include "vigil.h"
#include "vigil/run_file.h"

#define VARIABLE "VIGIL_STORE"

static bool is_open_to_all(int dir, const char *runs)
{
	struct stat st;

	return fstatat(dir, runs, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(st.st_mode) &&
	       st.st_uid == 0 && (st.st_mode & 01777) == 01777;
}

static bool is_host_store_open(void)
{
	return is_open_to_all(AT_FDCWD, HOST_STORE "/" RUN_DIR);
}

bool is_shared_by_root(int store)
{
	return store >= 0 && geteuid() != 0 && is_open_to_all(store, RUN_DIR);
}

enum place_checker place_of_user(const char *root, uid_t uid, struct buf *ret_path)
{
	const struct passwd *user;

	buf_clear(ret_path);
	buf_printf(ret_path, "%s" HOST_STORE "/" RUN_DIR "%c", root, '\0');
	if (uid == 0 || (!ret_path->failed && is_open_to_all(AT_FDCWD, ret_path->data))) {
		buf_clear(ret_path);
		buf_add(ret_path, HOST_STORE, sizeof(HOST_STORE));
		return PLACE_ROOT_CHECKS;
	}
	buf_clear(ret_path);
	user = getpwuid(uid);
	if (user != NULL)
		buf_printf(ret_path, "%s/.local/state/shoal/vigil", user->pw_dir);
	buf_add_char(ret_path, '\0');
	return PLACE_NOT_SHARED;
}

/* Does the store by default belong to root, and we do not? */
static bool is_default_of_root(void)
{
	return tool_env("STATE_DIRECTORY") == NULL && geteuid() != 0 && is_host_store_open();
}

bool is_left_to_root(const char *given)
{
	return given == NULL && tool_env(VARIABLE) == NULL && is_default_of_root();
}

static int put_default(struct buf *path, struct err *e)
{
	if (!is_default_of_root())
		return tool_state_dir("vigil", path, e);
	buf_clear(path);
	buf_add(path, HOST_STORE, sizeof(HOST_STORE));
	return buf_ok(path, e);
}

/* False: it names no directory. */
static bool put_named(struct buf *path, const char *text)
{
	struct url url = {0};
	struct err ignored;
	bool is_dir;

	if (text == NULL || *text == '\0' || url_parse(&url, text, &ignored) < 0)
		return false;
	is_dir = url.scheme == URL_FILE;
	if (is_dir) {
		buf_clear(path);
		buf_add(path, url.path, strlen(url.path) + 1);
	}
	url_done(&url);
	return is_dir;
}

int place_for_runs(const char *given, struct err *e)
{
	struct buf path = {0};
	int dir = -1;

	if ((!put_named(&path, given) && !put_named(&path, tool_env(VARIABLE)) &&
	     put_default(&path, e) < 0) ||
	    buf_ok(&path, e) < 0)
		goto out;
	dir = run_dir_open(path.data, e);
	if (dir >= 0 || e->code != ENOENT)
		goto out;
	if (tool_make_parents(path.data, e) < 0)
		goto out;
	if (io_os.mkdirat(AT_FDCWD, path.data, 0700) < 0 && errno != EEXIST)
		err_sys(e, "make the directory '%s'", path.data);
	else
		dir = run_dir_open(path.data, e);
out:
	buf_done(&path);
	return dir;
}

char *place_to_read(const char *given)
{
	struct buf path = {0};
	struct err e;

	if (given == NULL && tool_env(VARIABLE) == NULL && put_default(&path, &e) == 0)
		return path.data;
	buf_done(&path);
	return place_to_check(given);
}

char *place_to_check(const char *given)
{
	static const struct store_rules rules = {.variable = VARIABLE, .kinds = STORE_DIR};
	bool is_default;

	char *path = find_store_dir(&rules, given, &is_default);

	host_repair_old_join(path);
	return path;
}

const char *own_host(void)
{
	static char host[RECORD_HOST_MAX + 1];
	const char *named = tool_env("VIGIL_HOST");
	struct err ignored;

	if (named != NULL) {
		if (record_check_name("host", span_str(named), RECORD_HOST_MAX, &ignored) < 0)
			tool_dief(TOOL_CONFIG, "VIGIL_HOST: %s", ignored.msg);
		return named;
	}
	if (gethostname(host, sizeof(host) - 1) < 0 ||
	    record_check_name("host", span_str(host), RECORD_HOST_MAX, &ignored) < 0)
		return "localhost";
	return host;
}
