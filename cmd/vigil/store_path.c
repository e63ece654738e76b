/* store_path: decides which store receives a user's runs, and whose check collects them. */

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "host_files.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/local_path.h"
#include "tool/control_chars.h"
#include "tool/store/location.h"
#include "vigil.h"
#include "vigil/run/claim.h"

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

static int find_state_store(char ret[PATH_MAX], struct err *e)
{
	struct buf path = {0};
	const int result = tool_state_dir("vigil", &path, e);

	snprintf(ret, PATH_MAX, "%s", result == 0 ? path.data : "");
	buf_done(&path);
	return result;
}

/* Writes the store of a call that neither names a directory nor uses root's store. */
static int find_private_store(char ret[PATH_MAX], struct err *e)
{
	return store_dir_of(tool_env(VARIABLE), ret) ||
	               store_dir_of(store_in_place_of_state_directory(), ret)
	           ? 0
	           : find_state_store(ret, e);
}

/* Returns true if we are not root, and our runs go to a store that root shares with all users. */
static bool find_shared_store(const char *given, char ret[PATH_MAX])
{
	if (geteuid() == 0 || store_dir_of(given, ret))
		return false;
	if (!store_dir_of(tool_env(VARIABLE), ret)) {
		if (uses_state_directory())
			return false;
		memcpy(ret, HOST_STORE, sizeof(HOST_STORE));
	}
	return host_store_is_shared(AT_FDCWD, ret);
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

bool store_stat_table(const char *store, struct stat *ret)
{
	char table[PATH_MAX];

	return snprintf(table, sizeof(table), "%s/table", store) < (int)sizeof(table) &&
	       stat(table, ret) == 0;
}

/* ---- Users who ran their own check before root's store was shared */

/* Returns true if our own store was checked recently, and in that case fills in a claim for it. */
static bool find_earlier_check(struct run_claim *ret)
{
	struct err ignored;
	struct stat st;

	*ret = (struct run_claim){.state = CLAIM_RESERVED, .since_ns = clock_wall_ns()};
	if (find_state_store(ret->store, &ignored) < 0 || !store_stat_table(ret->store, &st) ||
	    st.st_uid != geteuid())
		return false;
	ret->until_ns = st.st_mtim.tv_sec * CLOCK_NS_PER_SEC + CLAIM_LEASE_MAX_NS;
	return ret->until_ns > ret->since_ns;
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

static int open_private_run_dir(const char *path, struct err *e)
{
	const int dir = run_dir_open(path, e);

	if (dir >= 0 || e->code != ENOENT)
		return dir;
	return make_vigil_store_dir(path, e) < 0 ? -1 : run_dir_open(path, e);
}

bool store_is_direct(const char *given)
{
	char path[PATH_MAX];
	struct err ignored;
	struct stat st;

	if (!store_names_server(given))
		return false;
	/* The package shares root's store even in an image, where no check ever runs. */
	if (find_shared_store(given, path) &&
	    (store_stat_table(path, &st) || store_checker_of_user("", geteuid()) == CHECKER_USER))
		return false;
	return find_private_store(path, &ignored) < 0 || !store_stat_table(path, &st);
}

int store_open_run_dir(const char *given, struct err *e)
{
	const char *named = given != NULL ? given : tool_env(VARIABLE);
	struct run_claim claim;
	char path[PATH_MAX];
	int dir;

	if (named != NULL &&
	    location_check(given != NULL ? "option '--store'" : VARIABLE, named, e) < 0)
		return -1;
	if (store_is_direct(given))
		return err_set(e, EINVAL,
		               "only 'vigil run' and 'vigil ping' report straight to a server: use "
		               "'vigil join', or see vigil-ping(7)");
	if (!find_shared_store(given, path))
		return store_dir_of(given, path) || find_private_store(path, e) == 0
		           ? open_private_run_dir(path, e)
		           : -1;
	dir = open_shared_run_dir(path, e);
	/* Our own check still reads our own store, as it did before root's store was shared. */
	return dir < 0 && find_earlier_check(&claim) ? run_dir_open(claim.store, e) : dir;
}

int store_open_earlier_run_dir(const char *given)
{
	char path[PATH_MAX];
	struct err ignored;

	return find_shared_store(given, path) && find_state_store(path, &ignored) == 0
	           ? open_existing_run_dir(path, geteuid())
	           : -1;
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
 * Works like find_shared_store(), but exits if VIGIL_STORE does not name a directory.  vigil
 * run ignores such a value, but for readers it is an error.
 */
static bool find_shared_store_to_read(const char *given, char ret[PATH_MAX])
{
	if (given != NULL || !find_shared_store(NULL, ret))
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
	struct run_claim claim;
	char shared[PATH_MAX];

	*ret_shared_dir = -1;
	if (!find_shared_store_to_read(given, shared))
		return find_named_or_default_store(given);
	*ret_shared_dir = open_existing_run_dir(shared, geteuid());
	claim_read(*ret_shared_dir, &claim, NULL);
	if ((*ret_shared_dir >= 0 || find_earlier_check(&claim)) && has_own_store(&claim))
		return strdup_or_die(claim.store);
	file_close_and_clear(ret_shared_dir);
	return strdup_or_die(shared);
}

/*
 * Returns the path of our own store, and creates the store if needed.  Returns NULL if we cannot
 * have a store, for example without a home directory.
 */
static char *make_own_store(int shared_dir, struct err *e)
{
	struct run_claim claim;

	claim_read(shared_dir, &claim, NULL);
	if (has_own_store(&claim) ||
	    (find_state_store(claim.store, e) == 0 && make_vigil_store_dir(claim.store, e) == 0))
		return strdup_or_die(claim.store);
	return NULL;
}

char *store_path_for_check(const char *given, int *ret_shared_dir)
{
	char shared[PATH_MAX], *path;
	struct err e;

	if (find_shared_store_to_read(given, shared)) {
		*ret_shared_dir = run_dir_open(shared, &e);
		return make_own_store(*ret_shared_dir, &e);
	}
	*ret_shared_dir = -1;
	path = find_named_or_default_store(given);
	if (make_vigil_store_dir(path, &e) < 0)
		tool_die(TOOL_CANTCREAT, &e);
	return path;
}

/* ---- Other users. */

enum run_checker store_checker_of_user(const char *root, uid_t uid)
{
	char path[PATH_MAX], full[PATH_MAX];
	struct run_claim claim;
	struct err ignored;
	int dir;

	if (uid == 0)
		return CHECKER_ROOT;
	(void)host_store_path(root, path, &ignored);
	if (snprintf(full, sizeof(full), "%s%s", root, path) >= (int)sizeof(full) ||
	    !host_store_is_shared(AT_FDCWD, full))
		return CHECKER_NOT_SHARED;
	dir = open_existing_run_dir(full, uid);
	claim_read(dir, &claim, NULL);
	file_close(&io_os, dir);
	return claim.state == CLAIM_NONE ? CHECKER_ROOT : CHECKER_USER;
}
