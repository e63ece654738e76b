#include "tool/service_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/access/untrusted.h"
#include "os/file.h"
#include "tool/control_chars.h"

/* The first bytes of a lock file; see dlock/file_slot.h. */
#define LOCK_MAGIC "dlock1 "

bool service_dir_get(struct buf *ret)
{
	const char *dirs = location_env("STATE_DIRECTORY");

	buf_clear(ret);
	if (dirs == NULL || *dirs != '/')
		return false;
	/* systemd separates several directories with ":". */
	buf_add(ret, dirs, strcspn(dirs, ":"));
	buf_add_char(ret, '\0');
	return true;
}

static bool has_entry(int dir, const char *name)
{
	return faccessat(dir, name, F_OK, 0) == 0;
}

/*
 * Returns true if the directory has files that prevent a new event store.  A store without FORMAT
 * is being created or restored, or is damaged, and a second store would hide its events.
 */
static bool is_taken_by_other_files(int dir)
{
	struct buf names = {0};
	struct err ignored;
	bool has_other = false, has_store = false;

	if (file_list(&io_os, dir, &names, &ignored) < 0)
		buf_clear(&names);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		has_store |= strncmp(name, "FORMAT", strlen("FORMAT")) == 0;
		has_other |= strcmp(name, "log") != 0 && strcmp(name, "index") != 0 &&
		             strcmp(name, "lost") != 0 && strcmp(name, "ctl") != 0 &&
		             strcmp(name, "lock") != 0;
	}
	buf_done(&names);
	has_store |= has_entry(dir, "index") && (has_entry(dir, "lock") || has_entry(dir, "log"));
	return has_other && !has_store;
}

void service_dir_choose_store(struct buf *dir, const char *tool)
{
	char inner[32];
	struct err ignored;
	int fd;

	if (dir->failed || (strcmp(tool, "evlog") != 0 && strcmp(tool, "sagarun") != 0))
		return;
	snprintf(inner, sizeof(inner), "%s/FORMAT", tool);
	fd = file_open_dir(&io_os, AT_FDCWD, dir->data, &ignored);
	if (fd >= 0 && !has_entry(fd, "FORMAT") &&
	    (has_entry(fd, inner) || is_taken_by_other_files(fd))) {
		dir->len--;
		buf_printf(dir, "/%s%c", tool, '\0');
	}
	file_close(&io_os, fd);
}

/* ---- Locks */

/* The contents are checked, because a service may have files such as yarn.lock. */
static bool is_lock_file(int dir, const char *name)
{
	const char *suffix = strrchr(name, '.');
	char head[sizeof(LOCK_MAGIC)] = "";
	struct err ignored;
	int fd;

	if (suffix == NULL || (strcmp(suffix, ".lock") != 0 && strcmp(suffix, ".last") != 0))
		return false;
	fd = untrusted_open(&io_os, dir, name, O_RDONLY, 0, &ignored);
	if (fd >= 0)
		(void)file_read_at(&io_os, fd, head, strlen(LOCK_MAGIC), 0, &ignored);
	file_close(&io_os, fd);
	return strcmp(head, LOCK_MAGIC) == 0;
}

/* A store that was restored or imported has a floor for its tokens, but no lock files yet. */
static bool holds_locks(const char *path)
{
	struct buf names = {0};
	struct err ignored;
	struct stat st;
	const int dir = file_open_dir(&io_os, AT_FDCWD, path, &ignored);
	bool found = dir >= 0 && fstatat(dir, ".floor", &st, 0) == 0 && st.st_size > 0;

	if (dir >= 0 && !found)
		(void)file_list(&io_os, dir, &names, &ignored);
	for (const char *name = NULL; !found && span_next_name(buf_span(&names), &name);)
		found = is_lock_file(dir, name);
	buf_done(&names);
	file_close(&io_os, dir);
	return found;
}

/* Returns true if the directory is writable, or is missing and could be created. */
static bool can_write_dir(const char *path)
{
	char copy[PATH_MAX];

	snprintf(copy, sizeof(copy), "%s", path);
	for (char *dir = copy; faccessat(AT_FDCWD, dir, W_OK, AT_EACCESS) < 0; dir = dirname(dir))
		if (errno != ENOENT || strcmp(dir, "/") == 0)
			return false;
	return true;
}

bool service_dir_gets_locks(const char *dir, const char *user_dir)
{
	return holds_locks(dir) || !can_write_dir(user_dir);
}

bool service_dir_is_new_lock_store(const char *path)
{
	struct buf dir = {0};
	const bool is_new = service_dir_get(&dir) && !dir.failed && strcmp(dir.data, path) == 0 &&
	                    !holds_locks(path);

	buf_done(&dir);
	return is_new;
}
