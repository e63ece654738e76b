/*
 * dir_move: moves a store from $STATE_DIRECTORY, where version 0.1.0 created it, to a subdirectory.
 *
 * The move begins only if the subdirectory does not exist, because a user may later keep a second
 * store in the parent.  MOVING_FILE exists until the last file has moved.  Every process that finds
 * it moves the remaining files before it uses the store, so neither a kill nor a concurrent call
 * needs a lock.  The file `lock` stays, because other tools use the same name.
 */
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "dcache/dir/dir_impl.h"

#define MOVING_FILE ".dcache-moving"

/* Temporary files are left to their writers.  A tag has no magic, so its mode must match too. */
static enum dir_file_kind classify_movable_file(int dir, const char *name)
{
	bool is_temp;
	const enum dir_file_kind kind = dir_classify_name(name, &is_temp);
	struct stat st;

	if (is_temp || !dir_is_own_file(dir, name))
		return DIR_FOREIGN;
	if (kind == DIR_TAG &&
	    (fstatat(dir, name, &st, 0) < 0 || (st.st_mode & 07777) != DIR_FILE_MODE))
		return DIR_FOREIGN;
	return kind;
}

static bool has_result_or_value(int dir, struct span names)
{
	for (const char *name = NULL; span_next_name(names, &name);) {
		const enum dir_file_kind kind = classify_movable_file(dir, name);

		if (kind == DIR_RESULT || kind == DIR_VALUE)
			return true;
	}
	return false;
}

/* A file that is already in the subdirectory is newer.  ENOENT means another process was faster. */
static int move_store_file(int from, int to, const char *name, struct err *e)
{
	const int r = faccessat(to, name, F_OK, 0) == 0 ? io_os.unlinkat(from, name)
	                                                : io_os.renameat(from, name, to, name);

	return r < 0 && errno != ENOENT ? err_sys(e, "rename '%s'", name) : 0;
}

static int begin_store_move(int from, const char *path, struct err *e)
{
	const int fd = file_open(&io_os, from, MOVING_FILE, O_WRONLY | O_CREAT, DIR_FILE_MODE, e);

	file_close(&io_os, fd);
	if (fd < 0 || file_sync_dir(&io_os, from, e) < 0)
		return -1;
	if (io_os.mkdirat(AT_FDCWD, path, 0700) < 0 && errno != EEXIST)
		return err_sys(e, "make the directory");
	return file_open_dir(&io_os, AT_FDCWD, path, e);
}

static int move_store_files(int from, struct span names, const char *path, struct err *e)
{
	const int to = begin_store_move(from, path, e);
	int r = to < 0 ? -1 : 0;

	for (const char *name = NULL; r == 0 && span_next_name(names, &name);)
		if (classify_movable_file(from, name) != DIR_FOREIGN)
			r = move_store_file(from, to, name, e);
	if (r == 0 && (file_sync_dir(&io_os, to, e) < 0 || file_sync_dir(&io_os, from, e) < 0))
		r = -1;
	if (r == 0)
		(void)io_os.unlinkat(from, MOVING_FILE);
	file_close(&io_os, to);
	return r;
}

static bool is_moving(int dir)
{
	return faccessat(dir, MOVING_FILE, F_OK, 0) == 0;
}

int cache_dir_move(const char *parent, const char *path, struct err *e)
{
	/* The subdirectory is created after MOVING_FILE, so it must be tested first. */
	const bool exists = access(path, F_OK) == 0;
	const int from = file_open_dir(&io_os, AT_FDCWD, parent, e);
	struct buf names = {0};
	int r = 0;

	if (from < 0)
		return exists || e->code == ENOENT ? 0 : -1;
	if (!exists || is_moving(from))
		r = file_list(&io_os, from, &names, e);
	if (r == 0 && (has_result_or_value(from, buf_span(&names)) || is_moving(from)) &&
	    (dir_check_private(from, parent, e) < 0 ||
	     move_store_files(from, buf_span(&names), path, e) < 0))
		r = err_wrap(e, "move the cache from '%s' to '%s'", parent, path);
	buf_done(&names);
	file_close(&io_os, from);
	return r;
}
