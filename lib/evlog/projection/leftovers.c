#include "evlog/projection/leftovers.h"

#include <fcntl.h>
#include <string.h>

#include "os/file.h"

#define PID_DIGITS_MAX 7 /* A longer number is not a process id, but for example a date. */

static bool is_leftover_name(struct span name, const char *model)
{
	return span_take_prefix(&name, model) && span_take_prefix(&name, ".rebuild-") &&
	       name.len > 0 && name.len <= PID_DIGITS_MAX &&
	       strspn(name.p, "0123456789") == name.len;
}

void leftovers_remove(const char *path, void (*remove_entry)(int dir, const char *name))
{
	const char *slash = strrchr(path, '/');
	const char *model = slash != NULL ? slash + 1 : path;
	struct buf parent = {0}, names = {0};
	struct err ignored;
	int dir;

	buf_printf(&parent, "%.*s.%c", (int)(model - path), path, '\0');
	dir = parent.failed ? -1 : file_open_dir(&io_os, AT_FDCWD, parent.data, &ignored);
	if (dir >= 0)
		(void)file_list(&io_os, dir, &names, &ignored);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);)
		if (is_leftover_name(span_str(name), model))
			remove_entry(dir, name);
	file_close(&io_os, dir);
	buf_done(&parent);
	buf_done(&names);
}
