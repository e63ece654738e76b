#include "metrics/textfile.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "metrics/series_file.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/lock/state_file.h"

#define DIRECTORY_ENDING ".textfile"

int textfile_replace(const char *dir, const char *file, const struct buf *text, struct err *e)
{
	int fd = file_open_dir(&io_os, AT_FDCWD, dir, e);
	int r = -1;

	if (fd < 0)
		return -1;
	if (buf_ok(text, e) < 0 || untrusted_check(fd, file, e) < 0)
		goto out;
	/* No sync is needed: if a crash loses the file, the next change writes it again. */
	if (text->len > 0)
		r = file_replace_unsynced(&io_os, fd, file, text->data, text->len, 0644, e);
	else if (io_os.unlinkat(fd, file) < 0 && errno != ENOENT)
		err_sys(e, "remove '%s'", file);
	else
		r = 0;
out:
	file_close(&io_os, fd);
	return r;
}

int textfile_write(const char *dir, const char *name, const struct buf *series, struct err *e)
{
	char file[METRIC_NAME_MAX + 16];
	struct buf text = {0};
	int r;

	snprintf(file, sizeof(file), "tally-%s.prom", name);
	if (series->len > 0)
		series_put_text(series, name, &text);
	r = textfile_replace(dir, file, &text, e);
	buf_done(&text);
	return r;
}

int textfile_update(const char *dir, int store, const char *name, const struct buf *series,
                    struct err *e)
{
	char path[PATH_MAX] = "";
	const int fd = state_file_open(store, name, DIRECTORY_ENDING, dir != NULL, e);
	int r = 0;

	if (fd < 0)
		return dir == NULL && e->code == ENOENT ? 0 : -1;
	if (dir == NULL && file_read_at(&io_os, fd, path, sizeof(path) - 1, 0, e) < 0)
		r = -1;
	else if (dir != NULL && realpath(dir, path) == NULL)
		r = err_sys(e, "open '%s'", dir);
	else if (*path != '\0')
		r = textfile_write(path, name, series, e);
	/* A remembered directory that no longer exists has no old value. */
	if (r < 0 && dir == NULL && e->code == ENOENT)
		r = 0;
	if (series->len == 0)
		*path = '\0';
	if (r == 0 && (dir != NULL || series->len == 0))
		r = file_write_all(&io_os, fd, path, strlen(path) + 1, 0, e);
	file_close(&io_os, fd);
	return r;
}

int textfile_export(const char *dir, int store, const char *name, struct err *e)
{
	struct series_file f;
	struct err ignored;
	int r;

	if (series_file_open(&f, store, name, false, e) < 0)
		return e->code == ENOENT ? 0 : err_wrap(e, "'%s'", name);
	r = textfile_write(dir, name, &f.bytes, e);
	/* Cannot fail, because the file was not changed. */
	(void)series_file_close(&f, clock_boot_ns(), &ignored);
	return r;
}
