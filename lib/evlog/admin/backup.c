/*
 * backup: copies a store while it is in use.
 *
 * A sealed segment is never modified in place, so it is copied once or hard-linked.  The active
 * segment is copied up to its last durable commit.  MANIFEST is written after the files, and
 * defines what belongs to the backup:
 *
 *	evlog-backup 1 UUID LAST
 *	cursor NAME SLOT           one line per cursor, read before LAST was determined
 *	BLAKE2B-256 LENGTH NAME    one line per file
 *
 * Cursors are stored inside MANIFEST because they change in place.  As separate files, they would
 * stop matching the previous MANIFEST while a backup is being updated.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/id.h"
#include "base/text.h"
#include "evlog/admin/admin.h"
#include "evlog/admin/backup_impl.h"
#include "evlog/admin/origin.h"
#include "evlog/cursor/cursor.h"
#include "evlog/segment/stray.h"
#include "evlog/store/store_impl.h"
#include "os/access/untrusted.h"
#include "os/fast_hash.h"
#include "os/local_path.h"

#define END_COMPARED 4096
#define COPY_BLOCK   (1u << 20)

struct backup {
	const struct io *io;
	int to, to_log;
	mode_t mode;
	bool copy;
	struct buf old_manifest; /* The MANIFEST of the existing backup, if there is one. */
	struct buf cursors;      /* The cursor lines of the new MANIFEST. */
	struct buf manifest;     /* The text of the new MANIFEST. */
	/*
	 * Names of the staged segments, which are renamed into place after the new MANIFEST is
	 * written.  Each ends in a NUL.
	 */
	struct buf staged;
	uint32_t salt;
	uint64_t old_last; /* The last sequence of the existing backup, or 0. */
};

void backup_put_hex(char to[HEX_LEN + 1], const unsigned char h[HASH_BLAKE2B_LEN])
{
	for (size_t i = 0; i < HASH_BLAKE2B_LEN; i++)
		text_put_hex(to + 2 * i, h[i], 2);
	to[HEX_LEN] = '\0';
}

/*
 * Copies and hashes the first n bytes of the file `from`, or only hashes them if `to` is negative.
 * Fails with EIO if the file is shorter.
 */
static int copy_and_hash(const struct io *io, int from, int to, uint64_t n,
                         char ret_hash[HEX_LEN + 1], struct err *e)
{
	unsigned char hash[HASH_BLAKE2B_LEN];
	struct hash_blake2b h;
	char *block = malloc(COPY_BLOCK);
	int r = block == NULL ? err_set(e, ENOMEM, "out of memory") : 0;

	fast_hash_enable_for(n);
	hash_blake2b_init(&h);
	for (uint64_t at = 0; r == 0 && at < n; at += COPY_BLOCK) {
		const size_t want = n - at < COPY_BLOCK ? (size_t)(n - at) : COPY_BLOCK;
		const ssize_t got = file_read_at(&io_os, from, block, want, (off_t)at, e);

		if (got != (ssize_t)want) {
			r = got < 0 ? -1
			            : err_set(e, EIO, "the file shrank while it was being read");
			break;
		}
		hash_blake2b_update(&h, block, want);
		r = to < 0 ? 0 : file_write_all(io, to, block, want, (off_t)at, e);
	}
	free(block);
	hash_blake2b_final(&h, hash);
	backup_put_hex(ret_hash, hash);
	return r;
}

int backup_copy_file(const struct io *io, int from, uint64_t n, int dir, const char *name,
                     mode_t mode, char ret_hash[HEX_LEN + 1], struct err *e)
{
	char temp[64];
	int fd, r;

	if (dir < 0)
		return copy_and_hash(io, from, -1, n, ret_hash, e);
	snprintf(temp, sizeof(temp), "%s.part", name);
	/*
	 * Always create a new file.  A leftover with this name may be a hard link to a live
	 * segment, and must not be overwritten.
	 */
	fd = file_open_new(io, dir, temp, mode, e);
	if (fd < 0)
		return -1;
	r = copy_and_hash(io, from, fd, n, ret_hash, e);
	if (r == 0 && io->fsync(fd) < 0)
		r = err_sys(e, "sync '%s'", temp);
	file_close(io, fd);
	if (r == 0 && io->renameat(dir, temp, dir, name) < 0)
		r = err_sys(e, "rename '%s'", temp);
	if (r < 0)
		(void)io->unlinkat(dir, temp);
	return r;
}

static bool is_same_file(int fd, const struct stat *other)
{
	struct stat st;

	return fstat(fd, &st) == 0 && st.st_ino == other->st_ino && st.st_dev == other->st_dev;
}

/* The line has the cursor's slot without its padding. */
static int put_cursor_line(const struct cursor_id *id, const struct cursor_state *state, bool held,
                           void *arg, struct err *e)
{
	struct backup *b = arg;
	char text[CURSOR_TEXT_MAX];
	char slot[CURSOR_SLOT];
	size_t len = sizeof(slot) - 1;

	(void)held;
	cursor_id_text(text, id);
	/* Without its line, the consumer would start at the first event after a restore. */
	if (state == NULL)
		return err_set(e, EVLOG_DAMAGED,
		               "cannot back up the damaged cursor '%s'; run 'evlog cursor rm %s', "
		               "then 'evlog cursor set %s SEQUENCE'",
		               text, text, text);
	cursor_slot_put(slot, state, b->salt);
	while (slot[len - 1] == ' ')
		len--;
	buf_printf(&b->cursors, CURSOR_WORD "%s %.*s\n", text, (int)len, slot);
	return buf_ok(&b->cursors, e);
}

/*
 * Returns true if the backup's file can stay.  A store that was restored from an earlier backup and
 * has grown again can have other events in a segment of the same name and size.  Their times and
 * ids make the end of the file differ.  A hard link to the segment does not count as a copy.
 */
static bool has_current_copy(const struct backup *b, const char *name, int fd, uint64_t size)
{
	const size_t len = size < END_COMPARED ? (size_t)size : END_COMPARED;
	const off_t at = (off_t)(size - len);
	char old_end[END_COMPARED], end[END_COMPARED];
	struct err ignored;
	struct stat st;
	const int old = untrusted_open(&io_os, b->to_log, name, O_RDONLY, 0, &ignored);
	const bool same = old >= 0 && fstat(old, &st) == 0 && !(b->copy && is_same_file(fd, &st)) &&
	                  file_read_at(&io_os, old, old_end, len, at, &ignored) == (ssize_t)len &&
	                  file_read_at(&io_os, fd, end, len, at, &ignored) == (ssize_t)len &&
	                  memcmp(old_end, end, len) == 0;

	file_close(&io_os, old);
	return same;
}

/*
 * Returns true if the existing backup has a file with this name and size and its MANIFEST lists it.
 * In that case, copies the file's line to the new MANIFEST.
 */
static bool reuse_manifest_line(struct backup *b, const char *name, uint64_t size)
{
	char tail[64];
	struct stat st;
	int n = snprintf(tail, sizeof(tail), " %llu %s\n", (unsigned long long)size, name);
	const char *at;

	if (b->old_manifest.len == 0 || fstatat(b->to, name, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
	    (uint64_t)st.st_size != size)
		return false;
	at = memmem(b->old_manifest.data, b->old_manifest.len, tail, (size_t)n);
	if (at == NULL || (size_t)(at - b->old_manifest.data) < HEX_LEN)
		return false;
	buf_add(&b->manifest, at - HEX_LEN, HEX_LEN + (size_t)n);
	return true;
}

/*
 * Hard-links the segment that is open as fd into the backup, atomically replacing the file `to`.
 * Returns false if that is not possible.
 */
static bool link_segment_into_backup(struct backup *b, struct evlog *s, int fd, const char *name,
                                     const char *to)
{
	char temp[SEGMENT_NAME_MAX + 16];
	struct stat linked;
	bool done;

	snprintf(temp, sizeof(temp), "%s.part", to);
	(void)b->io->unlinkat(b->to_log, temp);
	if (b->io->linkat(s->log_dir, name, b->to_log, temp) < 0)
		return false;
	/*
	 * Check that the link refers to the open file, because the segment may have been replaced
	 * meanwhile.  If not, the caller copies the open file.
	 */
	done = fstatat(b->to_log, temp, &linked, AT_SYMLINK_NOFOLLOW) == 0 &&
	       is_same_file(fd, &linked) && b->io->renameat(b->to_log, temp, b->to_log, to) == 0;
	/*
	 * If both names are links to the same file, rename() does nothing and the temporary name
	 * remains.
	 */
	(void)b->io->unlinkat(b->to_log, temp);
	return done;
}

/*
 * Returns true if the backup's old copy of a segment must be kept until the new MANIFEST is
 * written.  That is the case if the old MANIFEST lists the segment and it has been compacted.  A
 * segment that has only grown still begins with the bytes that the old MANIFEST describes.
 */
static bool must_stage_segment(const struct backup *b, const char *path, int fd)
{
	char line[FRAME_HEAD_LEN], tail[64];
	struct frame_head h;
	struct err ignored;
	int n = snprintf(tail, sizeof(tail), " %s\n", path);

	return b->old_manifest.len > 0 &&
	       memmem(b->old_manifest.data, b->old_manifest.len, tail, (size_t)n) != NULL &&
	       file_read_at(&io_os, fd, line, sizeof(line), 0, &ignored) == (ssize_t)sizeof(line) &&
	       frame_get_head(line, sizeof(line), &h) && h.gone > 0;
}

static int back_up_segment(struct backup *b, struct evlog *s, uint64_t base, int fd, uint64_t size,
                           bool sealed, struct err *e)
{
	char hash[HEX_LEN + 1], name[SEGMENT_NAME_MAX], path[SEGMENT_NAME_MAX + 4];
	char to[SEGMENT_NAME_MAX + sizeof(STAGED_SUFFIX)];
	int r;

	segment_name(name, base);
	snprintf(path, sizeof(path), "log/%s", name);
	if (sealed && has_current_copy(b, name, fd, size) && reuse_manifest_line(b, path, size))
		return 0;
	snprintf(to, sizeof(to), "%s", name);
	if (sealed && must_stage_segment(b, path, fd)) {
		snprintf(to, sizeof(to), "%s" STAGED_SUFFIX, name);
		buf_add(&b->staged, name, strlen(name) + 1);
	}
	if (sealed && !b->copy && link_segment_into_backup(b, s, fd, name, to))
		r = copy_and_hash(b->io, fd, -1, size, hash, e);
	else
		r = backup_copy_file(b->io, fd, size, b->to_log, to, b->mode, hash, e);
	if (r < 0)
		return err_wrap(e, "back up '%s'", path);
	buf_printf(&b->manifest, "%s %ju %s\n", hash, (uintmax_t)size, path);
	return 0;
}

/* Renames the staged segments to their final names.  Called once the new MANIFEST is durable. */
static int rename_staged_segments(struct backup *b, struct err *e)
{
	char from[SEGMENT_NAME_MAX + sizeof(STAGED_SUFFIX)];

	if (b->staged.len == 0)
		return 0;
	for (const char *name = NULL; span_next_name(buf_span(&b->staged), &name);) {
		snprintf(from, sizeof(from), "%s" STAGED_SUFFIX, name);
		if (b->io->renameat(b->to_log, from, b->to_log, name) < 0)
			return err_sys(e, "rename '%s'", from);
		/*
		 * If both names are links to the same file, rename() does nothing and the staged
		 * name remains.
		 */
		(void)b->io->unlinkat(b->to_log, from);
	}
	return file_sync_dir(b->io, b->to_log, e);
}

static int back_up_sealed_segment(struct backup *b, struct evlog *s, uint64_t base, struct err *e)
{
	const int fd = segment_open(s, b->io, base, O_RDONLY, e);
	struct stat st;
	int r;

	if (fd < 0)
		return -1;
	r = fstat(fd, &st) < 0 ? err_sys(e, "stat a segment")
	                       : back_up_segment(b, s, base, fd, (uint64_t)st.st_size, true, e);
	file_close(b->io, fd);
	return r;
}

/*
 * Sets *ret to the number of bytes of the active segment to back up, which is the end of the frame
 * with sequence `last`.
 */
static int durable_end(struct evlog *s, uint64_t last, uint64_t *ret, struct err *e)
{
	struct frame f;
	int r;

	*ret = FRAME_HEAD_LEN;
	if (last < s->log_base)
		return 0;
	r = store_read_frame(s, last, &f, e);
	if (r <= 0)
		return r < 0 ? -1 : err_set(e, EVLOG_DAMAGED, "the last event is not in the log");
	*ret = s->active.offset[last - s->log_base] + (uint64_t)f.len;
	return 0;
}

static int back_up_log(struct backup *b, struct evlog *s, uint64_t last, struct err *e)
{
	uint64_t end;

	if (segments_load(s, e) < 0)
		return -1;
	/*
	 * Copy the newest segment first, because compaction proceeds from the oldest.  If a
	 * concurrent compaction removes events of a stream, the backup then has no older events of
	 * that stream either.
	 */
	for (size_t i = s->segment_count; i-- > 0;) {
		store_progress(s, s->log_base - s->segments[i].last);
		if (back_up_sealed_segment(b, s, s->segments[i].base, e) < 0)
			return -1;
	}
	if (durable_end(s, last, &end, e) < 0 ||
	    back_up_segment(b, s, s->log_base, s->log_fd, end, false, e) < 0)
		return -1;
	return file_sync_dir(b->io, b->to_log, e);
}

/*
 * FORMAT is read after the log, so its number covers all copied events.  It is staged if there is
 * an old MANIFEST, which may have the hash of a lower number.
 */
static int back_up_format_file(struct backup *b, struct evlog *s, struct err *e)
{
	unsigned char hash[HASH_BLAKE2B_LEN];
	char hex[HEX_LEN + 1];
	const char *name = b->old_manifest.len > 0 ? "FORMAT" STAGED_SUFFIX : "FORMAT";
	struct buf f = {0};
	int r = untrusted_read(s->dir, "FORMAT", 4096, &f, e);

	if (r == 0)
		r = file_replace(b->io, b->to, name, f.data, f.len, b->mode, e);
	if (r == 0) {
		hash_blake2b_256(f.data, f.len, hash);
		backup_put_hex(hex, hash);
		buf_printf(&b->manifest, "%s %zu FORMAT\n", hex, f.len);
	}
	buf_done(&f);
	return r;
}

static int rename_staged_format_file(struct backup *b, struct err *e)
{
	if (b->old_manifest.len == 0)
		return 0;
	if (b->io->renameat(b->to, "FORMAT" STAGED_SUFFIX, b->to, "FORMAT") < 0)
		return err_sys(e, "rename 'FORMAT" STAGED_SUFFIX "'");
	return file_sync_dir(b->io, b->to, e);
}

int backup_parse_manifest(const struct buf *m, char uuid[33], uint64_t *last, struct err *e)
{
	const char *lf = m->len == 0 ? NULL : memchr(m->data, '\n', m->len);
	uint64_t v = 0;

	if (lf == NULL || m->len < 48 || memcmp(m->data, "evlog-backup 1 ", 15) != 0 ||
	    text_get_u64(m->data + 48, (size_t)(lf - m->data) - 48, 0, FRAME_SEQ_MAX, &v, e) < 0)
		return err_set(e, EVLOG_FOREIGN, "MANIFEST does not belong to an evlog backup");
	memcpy(uuid, m->data + 15, 32);
	uuid[32] = '\0';
	*last = v;
	return 0;
}

/*
 * Returns true if the target's log/ is missing or holds only segments and their temporary files, as
 * an interrupted backup would leave it.
 */
static bool has_only_segments(const struct backup *b)
{
	struct buf names = {0};
	struct err ignored;
	int dir = untrusted_open_linked_dir(b->io, b->to, "log", &ignored);
	bool r = dir < 0 ? ignored.code == ENOENT : file_list(&io_os, dir, &names, &ignored) == 0;

	for (const char *p = NULL; r && span_next_name(buf_span(&names), &p);) {
		char name[SEGMENT_NAME_MAX];
		uint64_t base;

		segment_name(name, 1);
		/* Cut off any suffix after the segment's name. */
		snprintf(name, strlen(name) + 1, "%s", p);
		r = segment_parse_name(name, &base);
	}
	file_close(b->io, dir);
	buf_done(&names);
	return r;
}

/*
 * Checks a target directory that has no MANIFEST.  It must be empty, or hold only what an
 * interrupted first backup leaves.
 */
static int check_unfinished_backup(const struct backup *b, const char *to, struct err *e)
{
	struct buf names = {0};
	bool r = file_list(&io_os, b->to, &names, e) == 0;

	for (const char *p = NULL; r && span_next_name(buf_span(&names), &p);)
		r = strcmp(p, "log") == 0 || strcmp(p, "FORMAT") == 0 ||
		    strncmp(p, "FORMAT.tmp.", 11) == 0 ||
		    strncmp(p, MANIFEST ".tmp.", sizeof(MANIFEST ".tmp.") - 1) == 0;
	r = r && has_only_segments(b);
	buf_done(&names);
	return r ? 0
	         : err_set(e, ENOTEMPTY, "'%s' is not empty and has no MANIFEST of a backup", to);
}

static int open_backup_target(struct backup *b, const char *to, const char *uuid, struct err *e)
{
	char was[33];

	if (local_path_check(to, e) < 0)
		return -1;
	if (b->io->mkdirat(AT_FDCWD, to, 0700) < 0 && errno != EEXIST)
		return err_sys(e, "make directory '%s'", to);
	b->to = file_open_dir(b->io, AT_FDCWD, to, e);
	if (b->to < 0)
		return -1;
	if (untrusted_read(b->to, MANIFEST, MANIFEST_MAX, &b->old_manifest, e) == 0) {
		if (backup_parse_manifest(&b->old_manifest, was, &b->old_last, e) < 0)
			return -1;
		if (strcmp(was, uuid) != 0)
			return err_set(e, EVLOG_FOREIGN,
			               "the backup in '%s' belongs to another store", to);
	} else if (e->code != ENOENT || check_unfinished_backup(b, to, e) < 0) {
		return -1;
	}
	if (b->io->mkdirat(b->to, "log", 0700) < 0 && errno != EEXIST)
		return err_sys(e, "make directory '%s/log'", to);
	b->to_log = untrusted_open_linked_dir(b->io, b->to, "log", e);
	return b->to_log < 0 ? -1 : 0;
}

/*
 * An update replaces the backup's newest segment, which may be the only intact copy of events that
 * have been damaged in the store since.
 */
static int check_replaced_events(const struct backup *b, struct evlog *s, uint64_t last,
                                 struct err *e)
{
	const struct segment *g;
	struct damage d;
	struct frame f;
	struct scan *sc;
	int r;

	last = b->old_last < last ? b->old_last : last;
	if (segments_load(s, e) < 0)
		return -1;
	g = last < s->log_base ? store_find_segment(s, last) : NULL;
	sc = scan_new(s, g != NULL ? g->base : s->log_base, e);
	if (sc == NULL)
		return -1;
	while ((r = scan_next(sc, last, &f, &d, e)) == SCAN_EVENT)
		;
	scan_free(sc);
	if (r != SCAN_DAMAGE)
		return r;
	return err_set(e, EVLOG_DAMAGED,
	               "'%s' is damaged and would replace its copy in the backup; use another "
	               "directory, and see evlog-recovery(7)",
	               d.file);
}

static int write_backup(struct backup *b, struct evlog *s, const char *to, uint64_t *ret_last,
                        struct err *e)
{
	char uuid[33] = {0};

	/*
	 * The order matters.  Cursors are read first, so that none is beyond the last sequence.
	 * The store is refreshed afterwards, so that the known segments include that sequence.
	 */
	if (cursor_each(s, put_cursor_line, b, e) < 0)
		return -1;
	*ret_last = evlog_durable(s);
	/* A backup that includes a stray file could not be restored. */
	if (store_refresh(s, e) < 0 || stray_refuse_files(s, 1, s->log_base, e) < 0)
		return -1;
	id_put_hex(uuid, s->uuid);
	buf_printf(&b->manifest, "evlog-backup 1 %s %ju\n", uuid, (uintmax_t)*ret_last);
	buf_add(&b->manifest, b->cursors.data, b->cursors.len);
	if (open_backup_target(b, to, uuid, e) < 0 ||
	    check_replaced_events(b, s, *ret_last, e) < 0 || back_up_log(b, s, *ret_last, e) < 0 ||
	    back_up_format_file(b, s, e) < 0 || buf_ok(&b->manifest, e) < 0 ||
	    buf_ok(&b->staged, e) < 0)
		return -1;
	if (file_replace(b->io, b->to, MANIFEST, b->manifest.data, b->manifest.len, b->mode, e) <
	        0 ||
	    rename_staged_segments(b, e) < 0 || rename_staged_format_file(b, e) < 0 ||
	    origin_save(s, b->to, *ret_last, e) < 0)
		return -1;
	return file_sync_parent(b->io, to, e);
}

int evlog_backup(struct evlog *s, const char *to, bool copy, uint64_t *ret_last, struct err *e)
{
	struct backup b = {
	    .io = s->io, .to = -1, .to_log = -1, .mode = s->mode, .copy = copy, .salt = s->salt};
	int r;

	if (store_require_directory(s, "backup", "use pg_dump", e) < 0)
		return -1;
	r = write_backup(&b, s, to, ret_last, e);
	file_close(b.io, b.to_log);
	file_close(b.io, b.to);
	buf_done(&b.cursors);
	buf_done(&b.manifest);
	buf_done(&b.staged);
	buf_done(&b.old_manifest);
	return r;
}
