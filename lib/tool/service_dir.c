#include "tool/service_dir.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "os/file.h"
#include "tool/control_chars.h"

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
