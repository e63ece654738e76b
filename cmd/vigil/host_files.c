#include "host_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/url/url.h"
#include "os/access/untrusted.h"
#include "os/file.h"
#include "tool/helper.h"
#include "tool/settings.h"
#include "vigil/run/run_dir.h"

#define SEARCH_BY_ALL (S_IXGRP | S_IXOTH)

/* ---- Directories. */

static int concat_host_path(char to[PATH_MAX], const char *first, const char *second, struct err *e)
{
	if (snprintf(to, PATH_MAX, "%s%s", first, second) >= PATH_MAX)
		return err_set(e, ENAMETOOLONG, "the path is too long: '%s%s'", first, second);
	return 0;
}

static int make_public_dir(const char *path, struct err *e)
{
	mode_t mask = umask(0);
	int made = io_os.mkdirat(AT_FDCWD, path, 0755);

	umask(mask);
	if (made == 0)
		return file_sync_parent(&io_os, path, e);
	return errno == EEXIST ? 0 : err_sys(e, "create '%s'", path);
}

int host_dir_make(const char *root, const char *path, struct err *e)
{
	char full[PATH_MAX];

	if (concat_host_path(full, root, path, e) < 0)
		return -1;
	for (char *slash = full; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
		*slash = '\0';
		if (make_public_dir(full, e) < 0)
			return -1;
	}
	return make_public_dir(full, e) < 0 ? -1 : file_open_dir(&io_os, AT_FDCWD, full, e);
}

/* ---- The store. */

bool store_dir_of(const char *text, char ret[PATH_MAX])
{
	struct url url = {0};
	struct err ignored;
	const bool is_dir = text != NULL && *text != '\0' && url_parse(&url, text, &ignored) == 0 &&
	                    url.scheme == URL_FILE;

	if (is_dir)
		snprintf(ret, PATH_MAX, "%s", url.path);
	url_done(&url);
	return is_dir;
}

int host_store_path(const char *root, char ret[PATH_MAX], struct err *e)
{
	struct buf named = {0};
	const int result = settings_of_system(root, "VIGIL_STORE", &named, e);

	if (result < 0 || !store_dir_of(named.data, ret))
		snprintf(ret, PATH_MAX, "%s", HOST_STORE);
	buf_done(&named);
	return result < 0 ? -1 : 0;
}

bool host_store_is_shared(int dir, const char *path)
{
	char runs[PATH_MAX];
	struct err ignored;
	struct stat st;

	return concat_host_path(runs, path, "/" RUN_DIR, &ignored) == 0 &&
	       fstatat(dir, runs, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(st.st_mode) &&
	       st.st_uid == 0 && (st.st_mode & 01777) == 01777;
}

/*
 * Makes sure that all users can search the directories above the store.  Only the mode of shoal's
 * own state directory is changed.  That is safe, as a umask has closed it and each store in it has
 * mode 0700.
 */
static int allow_search_above(const char *root, const char *store, struct err *e)
{
	char full[PATH_MAX];
	char *path = full + strlen(root);
	struct stat st;

	if (concat_host_path(full, root, store, e) < 0)
		return -1;
	for (char *slash = path; (slash = strchr(slash + 1, '/')) != NULL && slash[1] != '\0';
	     *slash = '/') {
		*slash = '\0';
		if (stat(full, &st) < 0 || (st.st_mode & S_IXOTH) != 0)
			continue;
		if (strcmp(path, HOST_STATE_DIR) != 0)
			return err_set(e, EPERM,
			               "users cannot reach the store '%s': run 'chmod a+x %s', or "
			               "change VIGIL_STORE in " HOST_KEY_DIR "/env",
			               store, path);
		if (chmod(full, (st.st_mode & 07777) | SEARCH_BY_ALL) < 0)
			return err_sys(e, "change the mode of '%s'", full);
	}
	return 0;
}

static int chmod_if_owned(int dir, const char *store, mode_t mode, struct err *e)
{
	struct stat st;

	if (fstat(dir, &st) < 0)
		return err_sys(e, "examine the store '%s'", store);
	if (st.st_uid != geteuid())
		return err_set(e, EPERM,
		               "the store '%s' belongs to user %ju: give it to root, or change "
		               "VIGIL_STORE in " HOST_KEY_DIR "/env",
		               store, (uintmax_t)st.st_uid);
	return fchmod(dir, mode) < 0 ? err_sys(e, "change the mode of the store '%s'", store) : 0;
}

/*
 * Sets the modes of the store and runs/, so that users can reach only their own run directories and
 * views.
 */
static int share_store_dirs(int dir, const char *store, struct err *e)
{
	int runs, result;

	if (chmod_if_owned(dir, store, 0711, e) < 0)
		return -1;
	if (io_os.mkdirat(dir, RUN_DIR, 0700) < 0 && errno != EEXIST)
		return err_sys(e, "create '%s/" RUN_DIR "'", store);
	runs = untrusted_open_dir(&io_os, dir, RUN_DIR, e);
	if (runs < 0)
		return -1;
	result = chmod_if_owned(runs, store, 01777, e);
	file_close(&io_os, runs);
	return result;
}

int host_store_share(const char *root, struct err *e)
{
	char store[PATH_MAX];
	int dir, result;

	if (host_store_path(root, store, e) < 0)
		return -1;

	if (store[0] != '/')
		return err_set(e, EPERM,
		               "VIGIL_STORE in " HOST_KEY_DIR "/env is the relative path '%s', "
		               "which differs for each user: make it absolute",
		               store);
	if (allow_search_above(root, store, e) < 0)
		return -1;
	dir = host_dir_make(root, store, e);
	if (dir < 0)
		return -1;
	result = share_store_dirs(dir, store, e);
	file_close(&io_os, dir);
	return result;
}

int host_vigil_path(const char *root, struct buf *ret, struct err *e)
{
	char image[PATH_MAX];
	size_t len;

	if (tool_sibling_path("vigil", ret, e) < 0)
		return -1;
	if (root[0] == '\0' || realpath(root, image) == NULL)
		return 0;
	len = strlen(image);
	if (strncmp(ret->data, image, len) == 0 && ret->data[len] == '/')
		buf_consume(ret, len);
	return 0;
}
