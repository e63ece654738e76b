#include "tool/warn_once.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "base/hash.h"
#include "os/file.h"
#include "tool/tool.h"

/* Returns 1 if the file was created, 0 if it existed, or -1 on error. */
static int create_warning_marker(const char *dir, uint64_t key)
{
	char path[PATH_MAX];
	struct err e;
	int fd;

	if (snprintf(path, sizeof(path), "%s/warned-%016jx", dir, (uintmax_t)key) >= PATH_MAX ||
	    tool_make_parents(path, &e) < 0)
		return -1;
	fd = file_open(&io_os, AT_FDCWD, path, O_WRONLY | O_CREAT | O_EXCL, 0444, &e);
	file_close(&io_os, fd);
	return fd >= 0 ? 1 : e.code == EEXIST ? 0 : -1;
}

void warn_once(struct warning_store s, struct span subject, const char *fmt, ...)
{
	const uint64_t key = hash_sip(s.uuid, subject.p, subject.len) ^ crc32c(0, fmt, strlen(fmt));
	int created = s.dir == NULL ? -1 : create_warning_marker(s.dir, key);
	struct buf dir = {0};
	struct err ignored;
	char text[1024];
	va_list ap;

	if (created < 0 && tool_state_dir("warnings", &dir, &ignored) == 0)
		created = create_warning_marker(dir.data, key);
	buf_done(&dir);
	if (created == 0 || (created < 0 && !tool_is_terminal(STDERR_FILENO)))
		return;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	tool_warn("%s%s", text, created > 0 ? "; this warning is printed only once" : "");
}
