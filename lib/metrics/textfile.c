#include "metrics/textfile.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "metrics/series_file.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/lock/state_file.h"

#define DIRECTORY_ENDING ".textfile"
#define OWNER_COMMENT    "# Written by tally from a store of user "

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

/* Returns true if the first line of a file names an owner other than that of `own_line`. */
static bool has_other_owner(int dir, const char *file, struct span own_line)
{
	char start[sizeof(OWNER_COMMENT) + 16];
	struct err ignored;
	const int fd = untrusted_open(&io_os, dir, file, O_RDONLY, 0, &ignored);
	const ssize_t n = fd < 0 ? 0 : file_read_at(&io_os, fd, start, sizeof(start), 0, &ignored);
	const struct span text = {start, n > 0 ? (size_t)n : 0};

	file_close(&io_os, fd);
	return span_has_prefix(text, span_str(OWNER_COMMENT)) && !span_has_prefix(text, own_line);
}

/*
 * The store's owner identifies the values, because several users can write to one store.  A user
 * keeps a separate file even if the usual name becomes free, so that the labels do not change.
 */
int textfile_write(const char *dir, int store, const char *name, const struct buf *series,
                   struct err *e)
{
	char file[METRIC_NAME_MAX + 32], own_file[sizeof(file)], label[32];
	struct buf text = {0};
	struct stat st;
	bool is_separate;
	int fd, r;

	if (fstat(store, &st) < 0)
		return err_sys(e, "examine the store");
	fd = file_open_dir(&io_os, AT_FDCWD, dir, e);
	if (fd < 0)
		return -1;
	snprintf(file, sizeof(file), "tally-%s.prom", name);
	snprintf(own_file, sizeof(own_file), "tally-%s.%u.prom", name, st.st_uid);
	snprintf(label, sizeof(label), "tally_uid=\"%u\"", st.st_uid);
	buf_printf(&text, OWNER_COMMENT "%u\n", st.st_uid);
	is_separate = fstatat(fd, own_file, &st, AT_SYMLINK_NOFOLLOW) == 0 ||
	              has_other_owner(fd, file, buf_span(&text));
	file_close(&io_os, fd);
	if (series_sum_matching(series, span_str("")).count > 0)
		series_put_labelled_text(series, name, is_separate ? label : "", &text);
	else
		text.len = 0;
	r = textfile_replace(dir, is_separate ? own_file : file, &text, e);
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
		r = textfile_write(path, store, name, series, e);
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
	r = textfile_write(dir, store, name, &f.bytes, e);
	/* Cannot fail, because the file was not changed. */
	(void)series_file_close(&f, clock_boot_ns(), &ignored);
	return r;
}
