/* store_path: decides which store receives a user's runs, and whose check collects them. */

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/url/url.h"
#include "host_files.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/local_path.h"
#include "tool/control_chars.h"
#include "tool/store/location.h"
#include "vigil.h"
#include "vigil/run/claim.h"
#include "vigil/run/run_file.h"

#define VARIABLE "VIGIL_STORE"

/* ---- The path of the store. */

const char *read_store_argument(struct opts *o)
{
	const char *store = NULL;

	while (opts_next(o) != -1)
		store = o->arg;
	return store;
}

bool store_names_server(const char *given)
{
	const char *store = given != NULL ? given : tool_env(VARIABLE);

	return store != NULL &&
	       (strncasecmp(store, "http:", 5) == 0 || strncasecmp(store, "https:", 6) == 0 ||
	        strncasecmp(store, "unix:", 5) == 0);
}

/*
 * Sets *path to the directory that a store name or URL refers to.  Returns false if the text does
 * not name a directory.
 */
static bool put_named_store_path(struct buf *path, const char *text)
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

/*
 * A service's STATE_DIRECTORY is meant for its application, and must not take runs away from the
 * host's check.  With SHOAL_ENV=/dev/null, however, a script has asked to ignore the host's setup.
 */
static bool uses_state_directory(void)
{
	const char *settings = getenv("SHOAL_ENV");

	return tool_env("STATE_DIRECTORY") != NULL &&
	       (!host_store_is_shared(AT_FDCWD, HOST_STORE) ||
	        (settings != NULL && strcmp(settings, "/dev/null") == 0));
}

/* Returns the host's store if tool_state_dir() would wrongly give root STATE_DIRECTORY, or NULL. */
static const char *store_in_place_of_state_directory(void)
{
	return geteuid() == 0 && tool_env("STATE_DIRECTORY") != NULL && !uses_state_directory()
	           ? HOST_STORE
	           : NULL;
}

/* Sets *path to the store of a call that neither names a directory nor uses root's store. */
static int put_private_store_path(struct buf *path, struct err *e)
{
	if (put_named_store_path(path, tool_env(VARIABLE)) ||
	    put_named_store_path(path, store_in_place_of_state_directory()))
		return 0;
	return tool_state_dir("vigil", path, e);
}

/*
 * Returns true, and sets *path, if we are not root and our runs go to a store that root shares with
 * all users.
 */
static bool put_shared_store_path(struct buf *path, const char *given)
{
	if (geteuid() == 0 || put_named_store_path(path, given))
		return false;
	if (!put_named_store_path(path, tool_env(VARIABLE))) {
		if (uses_state_directory())
			return false;
		buf_add(path, HOST_STORE, sizeof(HOST_STORE));
	}
	return !path->failed && host_store_is_shared(AT_FDCWD, path->data);
}

bool is_shared_by_root(int store)
{
	return store >= 0 && geteuid() != 0 && host_store_is_shared(store, ".");
}

/* Only a server's store has an outbox, which is the directory "messages". */
bool is_store_of_server(int store)
{
	return faccessat(store, "messages", F_OK, 0) == 0;
}

static int make_vigil_store_dir(const char *path, struct err *e)
{
	if (local_path_check(path, e) < 0)
		return -1;
	if (io_os.mkdirat(AT_FDCWD, path, 0700) == 0 || errno == EEXIST)
		return 0;
	if (errno == ENOENT && tool_make_parents(path, e) < 0)
		return -1;
	return io_os.mkdirat(AT_FDCWD, path, 0700) == 0 || errno == EEXIST
	           ? 0
	           : err_sys(e, "make the directory '%s'", path);
}

char *strdup_or_die(const char *s)
{
	return memcpy(tool_alloc(strlen(s) + 1, 1), s, strlen(s));
}

/* ---- Users who ran their own check before root's store was shared */

/* Returns true if our own store was checked recently, and in that case fills in a claim for it. */
static bool find_earlier_check(struct run_claim *ret)
{
	const int64_t now_ns = clock_wall_ns();
	char table[PATH_MAX];
	struct buf own = {0};
	struct err ignored;
	struct stat st;
	bool found = tool_state_dir("vigil", &own, &ignored) == 0 &&
	             snprintf(table, sizeof(table), "%s/table", own.data) < (int)sizeof(table) &&
	             stat(table, &st) == 0 && st.st_uid == geteuid();

	if (found) {
		*ret = (struct run_claim){.state = CLAIM_RESERVED, .since_ns = now_ns};
		ret->until_ns = st.st_mtim.tv_sec * CLOCK_NS_PER_SEC + CLAIM_LEASE_MAX_NS;
		memcpy(ret->store, own.data, own.len);
	}
	buf_done(&own);
	return found && ret->until_ns > now_ns;
}

/* Opens our run directory in root's store.  Returns -1 if we have never written to that store. */
static int open_existing_run_dir(const char *path, uid_t uid)
{
	struct err ignored;
	int store = file_open(&io_os, AT_FDCWD, path, O_PATH | O_DIRECTORY, 0, &ignored);
	int dir = store >= 0 ? run_dir_open_user(store, uid, &ignored) : -1;

	file_close(&io_os, store);
	return dir;
}

/*
 * Opens or creates our run directory in root's store.  If we run our own check, our first run there
 * also writes a claim.  Otherwise root's check would collect the run if it came before our next
 * check.
 */
static int open_shared_run_dir(const char *path, struct err *e)
{
	struct run_claim claim;
	struct err ignored;
	int known = open_existing_run_dir(path, geteuid());
	int dir = run_dir_open(path, e);

	if (known < 0 && dir >= 0 && faccessat(dir, CLAIM_FILE, F_OK, 0) < 0 &&
	    find_earlier_check(&claim))
		(void)claim_write(dir, &claim, (struct span){0}, &ignored);
	file_close(&io_os, known);
	return dir;
}

/* ---- Writing. */

static int open_private_run_dir(const struct buf *path, struct err *e)
{
	int dir;

	if (buf_ok(path, e) < 0)
		return -1;
	dir = run_dir_open(path->data, e);
	if (dir >= 0 || e->code != ENOENT)
		return dir;
	return make_vigil_store_dir(path->data, e) < 0 ? -1 : run_dir_open(path->data, e);
}

/* Only a check writes the table of a store. */
static bool has_job_table(const char *store)
{
	char table[PATH_MAX];

	return snprintf(table, sizeof(table), "%s/table", store) < (int)sizeof(table) &&
	       access(table, F_OK) == 0;
}

bool store_is_direct(const char *given)
{
	struct buf path = {0};
	struct err ignored;
	bool is_checked;

	if (!store_names_server(given))
		return false;
	/* The package shares root's store even in an image, where no check ever runs. */
	is_checked =
	    put_shared_store_path(&path, given) &&
	    (has_job_table(path.data) || store_checker_of_user("", geteuid()) == CHECKER_USER);
	buf_clear(&path);
	if (!is_checked && put_private_store_path(&path, &ignored) == 0)
		is_checked = !path.failed && has_job_table(path.data);
	buf_done(&path);
	return !is_checked;
}

int store_open_run_dir(const char *given, struct err *e)
{
	const char *named = given != NULL ? given : tool_env(VARIABLE);
	struct buf path = {0};
	struct run_claim claim;
	int dir = -1;

	if (named != NULL &&
	    location_check(given != NULL ? "option '--store'" : VARIABLE, named, e) < 0)
		return -1;
	if (store_is_direct(given))
		return err_set(e, EINVAL,
		               "only 'vigil run' and 'vigil ping' report straight to a server: use "
		               "'vigil join', or see vigil-ping(7)");
	if (put_shared_store_path(&path, given)) {
		dir = open_shared_run_dir(path.data, e);
		/*
		 * Fall back to our own store, which our own check still reads as it did before
		 * root's store was shared.
		 */
		if (dir < 0 && find_earlier_check(&claim))
			dir = run_dir_open(claim.store, e);
	} else if (put_named_store_path(&path, given) || put_private_store_path(&path, e) == 0) {
		dir = open_private_run_dir(&path, e);
	}
	buf_done(&path);
	return dir;
}

int store_open_earlier_run_dir(const char *given)
{
	struct buf path = {0};
	struct err ignored;
	int dir = -1;

	if (put_shared_store_path(&path, given) && tool_state_dir("vigil", &path, &ignored) == 0)
		dir = open_existing_run_dir(path.data, geteuid());
	buf_done(&path);
	return dir;
}

/* ---- Reading and checking. */

static char *find_named_or_default_store(const char *given)
{
	static const struct store_rules rules = {.variable = VARIABLE, .kinds = STORE_DIR};
	bool is_default;

	if (given == NULL && tool_env(VARIABLE) == NULL)
		given = store_in_place_of_state_directory();
	return find_store_dir(&rules, given, &is_default);
}

/*
 * Works like put_shared_store_path(), but exits if VIGIL_STORE does not name a directory.  vigil
 * run ignores such a value, but for readers it is an error.
 */
static bool put_shared_path_for_reading(struct buf *path, const char *given)
{
	if (given != NULL || !put_shared_store_path(path, NULL))
		return false;
	if (tool_env(VARIABLE) != NULL)
		free(find_named_or_default_store(NULL));
	return true;
}

/*
 * Returns true if the claim names a store that we can write to.  The claim decides which store is
 * ours, because a terminal session can have different variables than cron.
 */
static bool has_own_store(const struct run_claim *claim)
{
	return claim->state != CLAIM_NONE && access(claim->store, W_OK) == 0;
}

char *store_path_for_reading(const char *given, int *ret_shared_dir)
{
	struct run_claim claim = {.state = CLAIM_NONE};
	struct buf shared = {0};
	int dir;

	*ret_shared_dir = -1;
	if (!put_shared_path_for_reading(&shared, given)) {
		buf_done(&shared);
		return find_named_or_default_store(given);
	}
	dir = open_existing_run_dir(shared.data, geteuid());
	if (dir >= 0)
		claim_read(dir, &claim, NULL);
	if ((dir < 0 && !find_earlier_check(&claim)) || !has_own_store(&claim)) {
		file_close(&io_os, dir);
		return shared.data;
	}
	buf_done(&shared);
	*ret_shared_dir = dir;
	return strdup_or_die(claim.store);
}

/*
 * Returns the path of our own store, and creates the store if needed.  Returns NULL if we cannot
 * have a store, for example without a home directory.
 */
static char *make_own_store(int shared_dir, struct err *e)
{
	struct buf path = {0};
	struct run_claim claim = {.state = CLAIM_NONE};

	if (shared_dir >= 0)
		claim_read(shared_dir, &claim, NULL);
	if (has_own_store(&claim))
		return strdup_or_die(claim.store);
	if (tool_state_dir("vigil", &path, e) == 0 && make_vigil_store_dir(path.data, e) == 0)
		return path.data;
	buf_done(&path);
	return NULL;
}

char *store_path_for_check(const char *given, int *ret_shared_dir)
{
	struct buf shared = {0};
	struct err e;
	char *path;

	*ret_shared_dir = -1;
	if (put_shared_path_for_reading(&shared, given)) {
		*ret_shared_dir = run_dir_open(shared.data, &e);
		path = make_own_store(*ret_shared_dir, &e);
	} else {
		path = find_named_or_default_store(given);
		if (make_vigil_store_dir(path, &e) < 0)
			tool_die(TOOL_CANTCREAT, &e);
	}
	buf_done(&shared);
	return path;
}

/* ---- Other users. */

static enum run_checker find_user_checker(const char *root, const char *path, uid_t uid)
{
	struct run_claim claim = {.state = CLAIM_NONE};
	char full[PATH_MAX];
	int dir;

	if (snprintf(full, sizeof(full), "%s%s", root, path) >= (int)sizeof(full) ||
	    !host_store_is_shared(AT_FDCWD, full))
		return CHECKER_NOT_SHARED;
	dir = open_existing_run_dir(full, uid);
	if (dir >= 0)
		claim_read(dir, &claim, NULL);
	file_close(&io_os, dir);
	return claim.state == CLAIM_NONE ? CHECKER_ROOT : CHECKER_USER;
}

enum run_checker store_checker_of_user(const char *root, uid_t uid)
{
	struct buf path = {0};
	struct err ignored;
	const char *store = host_store_path(root, &path, &ignored) < 0 ? HOST_STORE : path.data;
	const enum run_checker checker =
	    uid == 0 ? CHECKER_ROOT : find_user_checker(root, store, uid);

	buf_done(&path);
	return checker;
}
