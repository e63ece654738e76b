/*
 * restore: creates a store from a backup.
 *
 * FORMAT is copied first, but under the name FORMAT.restore, and is renamed last.  Until then the
 * directory is not a store, and no other process will create one in it.  After a crash, the restore
 * starts again from the beginning.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/id.h"
#include "base/text.h"
#include "base/url/url.h"
#include "evlog/admin/admin.h"
#include "evlog/admin/backup_impl.h"
#include "evlog/admin/origin.h"
#include "evlog/cursor/cursor.h"
#include "evlog/store/store_impl.h"
#include "os/access/untrusted.h"

#define LISTED_NAME_MAX 32

struct restore {
	const struct io *io;
	/*
	 * Directories of the backup and the new store.  `to` is negative if the backup is only
	 * checked.
	 */
	int from, from_log, to, to_log;
	uint32_t salt;
	uint64_t last;
};

/*
 * Copies the first `size` bytes of a file of the backup.  Fails with EVLOG_DAMAGED if their hash
 * differs from `want`, the hash in MANIFEST.
 */
static int restore_checked_file(const struct restore *r, const char *name, uint64_t size,
                                const char *to, const char *want, struct err *e)
{
	bool is_format = strcmp(to, RESTORING) == 0;
	int from_dir = is_format ? r->from : r->from_log;
	int to_dir = is_format ? r->to : r->to_log;
	char hex[HEX_LEN + 1];
	int fd = from_dir < 0 ? err_set(e, ENOENT, "the backup has no 'log'")
	                      : untrusted_open(r->io, from_dir, name, O_RDONLY, 0, e);
	int done;

	if (fd < 0)
		return -1;
	done = backup_copy_file(r->io, fd, size, to_dir, to, 0600, hex, e);
	file_close(r->io, fd);
	if (done < 0)
		return err_wrap(e, "restore '%s%s'", is_format ? "" : "log/", name);
	if (memcmp(hex, want, HEX_LEN) != 0)
		return err_set(e, EVLOG_DAMAGED,
		               "'%s%s' does not match the checksum in the backup's MANIFEST",
		               is_format ? "" : "log/", name);
	return 0;
}

/* Also tries the staged name, in case the backup was interrupted after it wrote MANIFEST. */
static int restore_listed_file(const struct restore *r, const char *name, uint64_t size,
                               const char *to, const char *want, struct err *e)
{
	char staged[LISTED_NAME_MAX + sizeof(STAGED_SUFFIX)];
	struct err ignored;

	if (restore_checked_file(r, name, size, to, want, e) == 0)
		return 0;
	snprintf(staged, sizeof(staged), "%s" STAGED_SUFFIX, name);
	return restore_checked_file(r, staged, size, to, want, &ignored);
}

/*
 * Copies and checks the file named by a MANIFEST line "HASH LENGTH NAME".  Accepts only FORMAT and
 * segment names.
 */
static int restore_manifest_line(const struct restore *r, struct span line, struct err *e)
{
	const struct span hash = span_cut(&line, ' ');
	const struct span length = span_cut(&line, ' ');
	char name[LISTED_NAME_MAX];
	uint64_t size, base;

	if (hash.len != HEX_LEN || line.len == 0 ||
	    text_get_u64(length.p, length.len, 0, UINT64_MAX, &size, e) < 0)
		return err_set(e, EVLOG_FOREIGN, "MANIFEST has an invalid line");
	snprintf(name, sizeof(name), "%.*s", (int)line.len, line.p);
	if (strcmp(name, "FORMAT") == 0)
		return restore_listed_file(r, name, size, RESTORING, hash.p, e);
	if (strncmp(name, "log/", 4) != 0 || !segment_parse_name(name + 4, &base))
		return err_set(e, EVLOG_FOREIGN, "MANIFEST lists an unexpected file: '%s'", name);
	return restore_listed_file(r, name + 4, size, name + 4, hash.p, e);
}

/* Creates a cursor from "NAME SLOT".  The caller must still sync the entry of cursors/. */
static int restore_cursor(const struct restore *r, struct span line, struct err *e)
{
	const struct span name = span_cut(&line, ' ');
	char text[CURSOR_TEXT_MAX], plain[CURSOR_NAME_MAX + 1], file[CURSOR_FILE];
	struct cursor_state state;
	struct cursor_id id;
	int dir, done;

	if (name.len >= sizeof(text) || line.len == 0 || line.len >= CURSOR_SLOT)
		return err_set(e, EVLOG_FOREIGN, "MANIFEST has an invalid line");
	snprintf(text, sizeof(text), "%.*s", (int)name.len, name.p);
	memset(file, ' ', sizeof(file));
	memcpy(file, line.p, line.len);
	if (cursor_parse_id(text, plain, &id, e) < 0 || !cursor_slot_get(file, r->salt, &state))
		return err_set(e, EVLOG_DAMAGED, "MANIFEST has an invalid cursor");
	if (r->io->mkdirat(r->to, CURSOR_DIR, 0700) < 0 && errno != EEXIST)
		return err_sys(e, "make directory '" CURSOR_DIR "'");
	dir = untrusted_open_dir(r->io, r->to, CURSOR_DIR, e);
	cursor_file_put(file, &state, r->salt);
	done = dir < 0 ? -1 : file_replace(r->io, dir, text, file, sizeof(file), 0600, e);
	file_close(r->io, dir);
	return done;
}

/* Restores the MANIFEST line of FORMAT if `format` is set, and otherwise all other lines. */
static int restore_manifest_lines(const struct restore *r, const struct buf *m, bool format,
                                  struct err *e)
{
	struct span rest = buf_span(m), line;
	int done = 0;

	(void)span_next_line(&rest, &line); /* The first line is the header. */
	while (done == 0 && span_next_line(&rest, &line)) {
		if (span_has_suffix(line, span_str(" FORMAT")) != format)
			continue;
		if (!span_take_prefix(&line, CURSOR_WORD))
			done = restore_manifest_line(r, line, e);
		else if (r->to >= 0)
			done = restore_cursor(r, line, e);
	}
	return done;
}

/* Copies the whole backup.  Everything else is durable before FORMAT gets its final name. */
static int restore_all_files(struct restore *r, const struct buf *m, const char *to, struct err *e)
{
	const struct origin_restore origin = {r->io, r->from, r->to, to, r->last};

	if (restore_manifest_lines(r, m, true, e) < 0 || file_sync_dir(r->io, r->to, e) < 0 ||
	    origin_restore(&origin, e) < 0)
		return -1;
	if (r->io->mkdirat(r->to, "log", 0700) < 0 && errno != EEXIST)
		return err_sys(e, "make directory 'log'");
	r->to_log = untrusted_open_dir(r->io, r->to, "log", e);
	if (r->to_log < 0 || restore_manifest_lines(r, m, false, e) < 0 ||
	    file_sync_dir(r->io, r->to_log, e) < 0 || file_sync_dir(r->io, r->to, e) < 0)
		return -1;
	if (r->io->renameat(r->to, RESTORING, r->to, "FORMAT") < 0)
		return err_sys(e, "rename '" RESTORING "'");
	return file_sync_dir(r->io, r->to, e);
}

/* ---- Preparing the target directory */

/*
 * Removes all files from a subdirectory of the target.  An interrupted restore may have left files
 * of another backup.
 */
static int clear_restore_subdir(const struct restore *r, const char *name, struct err *e)
{
	struct buf names = {0};
	int dir = untrusted_open_dir(r->io, r->to, name, e);
	int done = dir < 0 ? (e->code == ENOENT ? 0 : -1) : file_list(&io_os, dir, &names, e);

	for (const char *p = NULL; done == 0 && span_next_name(buf_span(&names), &p);)
		if (r->io->unlinkat(dir, p) < 0)
			done = err_sys(e, "remove '%s/%s'", name, p);
	file_close(r->io, dir);
	buf_done(&names);
	return done;
}

/*
 * Checks that the target directory is empty or was left by an interrupted restore, whose segments
 * and cursors it then removes.
 */
static int check_restore_target(const struct restore *r, const char *to, struct err *e)
{
	struct buf names = {0};
	bool begun = false, has_store_files = false, other = false;

	if (file_list(&io_os, r->to, &names, e) < 0)
		return -1;
	for (const char *p = NULL; span_next_name(buf_span(&names), &p);)
		if (strncmp(p, RESTORING, sizeof(RESTORING) - 1) == 0)
			begun = true;
		else if (strcmp(p, "log") == 0 || strcmp(p, "cursors") == 0 ||
		         origin_is_store_file(p))
			has_store_files = true;
		else if (strcmp(p, "lost+found") != 0)
			other = true;
	other = other || (has_store_files && !begun);
	buf_done(&names);
	if (other)
		return err_set(e, ENOTEMPTY, "'%s' is not empty: restore into a new directory", to);
	if (!begun)
		return 0;
	return clear_restore_subdir(r, "log", e) < 0 ? -1 : clear_restore_subdir(r, "cursors", e);
}

static int open_restore_target(struct restore *r, const char *to, struct err *e)
{
	if (r->io->mkdirat(AT_FDCWD, to, 0700) < 0 && errno != EEXIST)
		return err_sys(e, "make directory '%s'", to);
	r->to = file_open_dir(r->io, AT_FDCWD, to, e);
	if (r->to < 0 || check_restore_target(r, to, e) < 0)
		return -1;
	/*
	 * Make the directory's own entry durable before FORMAT appears, so that a crash cannot lose
	 * a complete store.
	 */
	return file_sync_parent(r->io, to, e);
}

/* Restores a backup into the directory `to`, or only checks the backup if `to` is NULL. */
static int restore_or_check_backup(const char *from, const char *to, const struct io *io,
                                   struct err *e)
{
	struct restore r = {.io = io != NULL ? io : &io_os, .from_log = -1, .to = -1, .to_log = -1};
	struct buf m = {0};
	unsigned char id[16];
	char uuid[33];
	int done = -1;

	r.from = file_open_dir(r.io, AT_FDCWD, from, e);
	if (r.from < 0)
		return -1;
	if (untrusted_read(r.from, MANIFEST, MANIFEST_MAX, &m, e) < 0) {
		err_wrap(e, "no complete backup in '%s'", from);
		goto out;
	}
	if (backup_parse_manifest(&m, uuid, &r.last, e) < 0 || id_parse(uuid, 32, id, e) < 0)
		goto out;
	r.salt = frame_salt(id);
	r.from_log = untrusted_open_linked_dir(r.io, r.from, "log", e);
	if (r.from_log < 0 && e->code != ENOENT)
		goto out;
	if (to == NULL)
		done = restore_manifest_lines(&r, &m, true, e) < 0
		           ? -1
		           : restore_manifest_lines(&r, &m, false, e);
	else if (open_restore_target(&r, to, e) == 0)
		done = restore_all_files(&r, &m, to, e);
out:
	file_close(r.io, r.to_log);
	file_close(r.io, r.to);
	file_close(r.io, r.from_log);
	file_close(r.io, r.from);
	buf_done(&m);
	return done;
}

int evlog_restore(const char *from, const char *to, const struct io *io, struct err *e)
{
	if (url_is_postgresql(to))
		return err_set(e, EVLOG_FOREIGN,
		               "restore is not possible in PostgreSQL; use pg_restore");
	return restore_or_check_backup(from, to, io, e);
}

int evlog_check_backup(const char *from, const struct io *io, struct err *e)
{
	return restore_or_check_backup(from, NULL, io, e);
}
