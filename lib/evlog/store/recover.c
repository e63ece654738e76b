/*
 * recover: rebuilds the control page and the active tables from the log after a crash.
 *
 * Recovery runs under the writer lock when the shared state does not match the log, as after a
 * reboot or the death of a writer.  Only the newest segment needs to be scanned, because a segment
 * is synced before its successor is created.  The steps are:
 *
 * 1. Sync the log directory and remove leftover temporary files.
 * 2. Scan the newest segment to find the end of the last complete commit (walk.c).
 * 3. Save a torn tail in lost/, truncate it, and sync the segment unless the store is poisoned.  If
 *    the segment is sealed, create its successor.
 * 4. Fill in the control page and rebuild the active tables.  The page stays marked dirty until the
 *    end, so an interrupted recovery is repeated.
 *
 * The hard part is to distinguish a torn write, which was never acknowledged and can be truncated,
 * from damage to acknowledged events, which must stop writers.  The log alone decides.  At the
 * first invalid frame or incomplete commit:
 *
 * - If no valid frame follows, it is a torn tail.
 * - If the unsynced count (lag) of a later frame shows that the missing event was already durable,
 *   it is damage.
 * - Otherwise, if the gap contains zeros up to a 512-byte boundary (frames have no zero bytes), a
 *   write of several sectors reached the disk only in part.  This is also a torn tail.
 * - Anything else is damage.
 *
 * The durable sequence in a control page from the same boot plays no part in this decision.  It is
 * used to report acknowledged events that are missing.
 *
 * A process that cannot write the store does the same analysis in private memory and changes no
 * file.
 */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "evlog/segment/stray.h"
#include "evlog/segment/walk_impl.h"
#include "evlog/store/store_impl.h"
#include "os/access/untrusted.h"

#define INDEX_BUILD_TRIES 64
#define LOST_NOTE         "lost: sequences %llu-%llu had been acknowledged and are not in the log"

int store_save_lost(struct evlog *s, uint64_t base, size_t offset, const char *p, size_t n,
                    struct err *e)
{
	char name[64];
	int fd = -1, r;

	for (unsigned i = 0; fd < 0; i++) {
		snprintf(name, sizeof(name), "%016llx-%08zx.%u", (unsigned long long)base, offset,
		         i);
		fd = untrusted_open(s->io, s->lost_dir, name, O_WRONLY | O_CREAT | O_EXCL, s->mode,
		                    e);
		if (fd < 0 && e->code != EEXIST)
			return -1;
	}
	r = file_write_all(s->io, fd, p, n, 0, e);
	if (r == 0 && s->io->fsync(fd) < 0)
		r = err_sys(e, "sync 'lost/%s'", name);
	file_close(s->io, fd);
	if (r < 0)
		return -1;
	store_note(s, "saved the %zu removed bytes as lost/%s", n, name);
	return file_sync_dir(s->io, s->lost_dir, e);
}

/*
 * Reports that the sequences first to last were acknowledged since boot but are missing from the
 * log, and adds them to lost/record.
 */
static int record_loss(struct evlog *s, uint64_t first, uint64_t last, struct err *e)
{
	static const char why[] = "missing at the end of the log";
	struct buf b = {0};
	int r = 0;

	if (untrusted_read(s->lost_dir, "record", 1u << 20, &b, e) < 0 && e->code != ENOENT)
		r = -1;
	buf_printf(&b, "{\"first\":\"%llu\",\"last\":\"%llu\",\"why\":\"%s\"}\n",
	           (unsigned long long)first, (unsigned long long)last, why);
	if (r == 0 && (r = buf_ok(&b, e)) == 0)
		r = file_replace(s->io, s->lost_dir, "record", b.data, b.len, s->mode, e);
	buf_done(&b);
	store_note(s, LOST_NOTE, (unsigned long long)first, (unsigned long long)last);
	return r;
}

static bool is_zero(const char *p, size_t n)
{
	return n == 0 || (p[0] == '\0' && memcmp(p, p + 1, n - 1) == 0);
}

static int truncate_torn_tail(struct evlog *s, const struct walk *w, int fd, struct err *e)
{
	size_t n = w->n - w->end;

	if (n == 0)
		return 0;
	if (!is_zero(w->p + w->end, n)) {
		store_note(s, "removed an incomplete write of %zu bytes after sequence %llu", n,
		           (unsigned long long)w->last);
		if (store_save_lost(s, w->base, w->end, w->p + w->end, n, e) < 0)
			return -1;
	}
	if (s->io->ftruncate(fd, (off_t)w->end) < 0)
		return err_sys(e, "remove the incomplete write at the end of the log");
	return 0;
}

/*
 * Builds the active tables from the frames that the walk found.  If dir is negative, they are built
 * in private memory.
 */
static int build_active_tables(struct evlog *s, const struct walk *w, int dir, struct err *e)
{
	uint64_t span = w->last - w->base + 1;
	struct frame f;

	active_close(&s->active);
	if (span > ACTIVE_EVENTS_MAX)
		return err_set(e, EVLOG_DAMAGED, "sequences jump by %llu in the active segment",
		               (unsigned long long)span);
	if (active_prepare(&s->active, dir, s->mode, w->base, (uint32_t)span + 1, e) < 0)
		return -1;
	for (size_t i = 0; i < w->count; i++) {
		if (frame_parse_header(w->p + w->at[i], w->n - w->at[i], s->salt, &f) != FRAME_OK)
			return err_set(e, EIO, "the log changed while it was read");
		s->active.offset[f.seq - w->base] = (uint32_t)w->at[i];
		if (index_add(s, &s->active, &f, e) < 0 && e->code != EVLOG_READ_ONLY &&
		    (s->writable || e->code != EBADMSG))
			return -1;
	}
	if (active_publish(&s->active, dir, e) < 0)
		return -1;
	active_set_seq(&s->active, w->last);
	/*
	 * Announce the tables only now that they are complete, because other processes keep the
	 * tables they have opened until the generation changes.
	 */
	s->active.gen = __atomic_add_fetch(&s->ctl->active_gen, 1, __ATOMIC_ACQ_REL);
	return 0;
}

/*
 * Sets w->poison and w->durable from the file "poisoned".  The disk that failed to sync may also
 * have failed to store that file, so a control page from this boot is consulted too.
 */
static void read_poison(const struct evlog *s, struct walk *w, bool same_boot)
{
	uint32_t code = same_boot ? ctl_get32(&s->ctl->poison) : 0;
	uint64_t durable = same_boot ? ctl_get(&s->ctl->durable) : UINT64_MAX;
	struct buf b = {0};
	struct err ignored;
	const char *at;

	if (untrusted_read(s->dir, POISON_NAME, 4096, &b, &ignored) == 0) {
		buf_add_char(&b, '\0');
		code = b.failed ? EIO : (uint32_t)strtoul(b.data, NULL, 10);
		code = code == 0 || code > 4095 ? EIO : code;
		at = b.failed ? NULL : strstr(b.data, "\ndurable ");
		if (at != NULL && !same_boot)
			durable = strtoull(at + 9, NULL, 10);
	}
	buf_done(&b);
	w->poison = code;
	/*
	 * Events that a failed sync should have covered are not durable, even if they can be read
	 * from the log.
	 */
	w->durable = code != 0 && durable < w->last ? durable : w->last;
}

/*
 * Fills in the control page from the result of the walk.  The caller sets `durable`, `dirty` and
 * the magic.
 */
static void fill_ctl(struct evlog *s, const struct walk *w)
{
	struct ctl *c = s->ctl;

	memcpy(c->uuid, s->uuid, sizeof(c->uuid));
	memcpy(c->boot_id, s->boot_id, sizeof(c->boot_id));
	c->version = CTL_VERSION;
	ctl_set(&c->base, w->base);
	ctl_set(&c->written, w->last);
	ctl_set(&c->size, w->end);
	ctl_set(&c->allocated, w->end);
	if (c->time_ns < w->time_ns)
		ctl_set(&c->time_ns, w->time_ns);
	ctl_set32(&c->poison, w->poison);
	if (w->damaged)
		ctl_set32(&c->damaged, 1);
	__atomic_add_fetch(&c->index_gen, 1, __ATOMIC_ACQ_REL);
}

static bool is_temporary(const char *name)
{
	size_t n = strlen(name);

	return (n > 4 && strcmp(name + n - 4, ".new") == 0) || strstr(name, ".tmp.") != NULL;
}

/*
 * Removes from `dir` the temporary files that a crash left, and the runs that reach into the active
 * segment, which begins at `base`.  Temporary files may belong to a live holder of `lock`, so they
 * are removed only if that lock is free.  Unfinished new segments are always removed.
 */
static void remove_stale_files(struct evlog *s, int dir, uint64_t base, enum store_lock lock)
{
	bool held = lock == LOCK_COMPACT ? s->compacting : s->maintaining;
	struct err ignored;
	struct buf names = {0};
	bool got_lock = !held && file_try_lock(s->lock, lock, FILE_LOCK_EXCLUSIVE, &ignored) > 0;

	(void)file_list(&io_os, dir, &names, &ignored);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		enum run_family family;
		uint64_t first, last;

		if (strstr(name, ".evl.tmp.") != NULL || (got_lock && is_temporary(name)) ||
		    (run_parse_name(name, &family, &first, &last) && last >= base))
			(void)s->io->unlinkat(dir, name);
	}
	buf_done(&names);
	if (got_lock)
		file_unlock(s->lock, lock);
}

/*
 * Sets *ret to the first sequence of the newest segment, and *ret_before to that of the previous
 * segment, or 0 if there is only one.  Fails if the log has no segment, or if the newest file is a
 * stray file, because recovery would then take the wrong sequence as the end of the log.
 */
static int find_newest_segments(struct evlog *s, uint64_t *ret, uint64_t *ret_before, struct err *e)
{
	uint64_t *base = NULL;
	ssize_t n = stray_list_segments(s, FRAME_SEQ_MAX, &base, e);

	if (n < 0)
		return -1;
	*ret = n > 0 ? base[n - 1] : 0;
	*ret_before = n > 1 ? base[n - 2] : 0;
	free(base);
	return n == 0 ? log_missing_error(e) : stray_refuse_files(s, *ret, *ret, e);
}

/*
 * Detects that the newest segment was deleted: the last remaining segment is sealed, and its mode
 * or the control page shows that it had a successor.  Reports that as damage and advances w->last,
 * so that the next segment skips the lost sequences: all that the control page knows of, and at
 * least one.
 */
static void detect_lost_successor(struct evlog *s, struct walk *w, bool ctl_valid)
{
	uint64_t was_durable = ctl_valid ? ctl_get(&s->ctl->durable) : 0;
	bool is_lost = w->sealed && (segment_is_protected(s, w->base) ||
	                             (ctl_valid && ctl_get(&s->ctl->base) > w->base));

	if (!is_lost || w->damaged)
		return;
	if (was_durable <= w->last || was_durable > w->last + ACTIVE_EVENTS_MAX)
		was_durable = w->last + 1;
	store_note(s, "the newest segment is gone, with all events after sequence %llu",
	           (unsigned long long)w->last);
	w->damaged = true;
	w->where = (struct damage){.first = w->last + 1, .last = was_durable};
	segment_path(w->where.file, sizeof(w->where.file), w->last + 1);
	w->last = was_durable;
}

/*
 * Truncates a torn tail and syncs the segment.  If the segment is sealed, creates its successor and
 * makes *w describe that new, empty segment.
 */
static int truncate_and_sync(struct evlog *s, struct walk *w, int fd, struct err *e)
{
	if (!w->damaged && truncate_torn_tail(s, w, fd, e) < 0)
		return -1;
	if (w->poison == 0 && s->io->fdatasync(fd) < 0) {
		err_set(e, EVLOG_POISONED, "sync of the log: %s", strerror(errno));
		store_poison(s, errno);
		return -1;
	}
	if (!w->sealed)
		return 0;
	if (segment_create(s, w->last + 1, e) < 0)
		return -1;
	*w = (struct walk){.p = w->p,
	                   .n = w->n,
	                   .mapped = w->mapped,
	                   .at = w->at,
	                   .base = w->last + 1,
	                   .last = w->last,
	                   .end = FRAME_HEAD_LEN,
	                   .time_ns = w->time_ns,
	                   .damaged = w->damaged,
	                   .where = w->where,
	                   .poison = w->poison,
	                   .durable = w->durable};
	return 0;
}

/*
 * Opens the active segment and builds its tables.  The index of the older segments is loaded first,
 * because the keys of streams depend on it.
 */
static int open_and_index_active(struct evlog *s, const struct walk *w, int index_dir,
                                 struct err *e)
{
	if (store_open_log(s, w->base, e) < 0)
		return -1;
	/* EBADMSG means that a damaged run was found and deleted.  Retry, which rebuilds it. */
	for (int tries = 0;; tries++) {
		if (index_load(s, RUN_HEADS, e) < 0 && e->code != EVLOG_READ_ONLY &&
		    e->code != EVLOG_DAMAGED)
			return -1;
		if (build_active_tables(s, w, index_dir, e) == 0)
			return 0;
		if (e->code != EBADMSG || tries == INDEX_BUILD_TRIES)
			return -1;
	}
}

/*
 * If the active segment is empty, takes the last recorded time from the seal of the previous
 * segment, so that timestamps never decrease.
 */
static void restore_time_from_seal(struct evlog *s, const struct walk *w)
{
	struct frame_seal seal;
	struct segment *g;
	struct err ignored;

	if (w->count > 0 || w->base == 1 || segments_load(s, &ignored) < 0)
		return;
	g = store_find_segment(s, w->base - 1);
	if (g != NULL && segment_map(s, g, &ignored) == 0 && g->map->size > FRAME_SEAL_LEN &&
	    frame_get_seal(g->map->p + g->map->size - FRAME_SEAL_LEN, FRAME_SEAL_LEN, s->salt,
	                   &seal) == FRAME_OK &&
	    s->ctl->time_ns < seal.time_max)
		ctl_set(&s->ctl->time_ns, seal.time_max);
}

static void report_walk_damage(struct evlog *s, const struct walk *w)
{
	if (w->damaged)
		store_note(s,
		           "damaged: %s offset %llu: sequences %llu-%llu are missing; see "
		           "evlog-recovery(7) before 'evlog repair'",
		           w->where.file, (unsigned long long)w->where.offset,
		           (unsigned long long)w->where.first, (unsigned long long)w->where.last);
}

int store_recover(struct evlog *s, struct err *e)
{
	struct ctl *c = s->ctl;
	bool ctl_valid = memcmp(c->magic, CTL_MAGIC, 8) == 0 && memcmp(c->uuid, s->uuid, 16) == 0;
	bool same_boot = ctl_valid && memcmp(c->boot_id, s->boot_id, 16) == 0;
	uint64_t was_durable = same_boot ? ctl_get(&c->durable) : 0;
	struct walk w = {0};
	uint64_t base, before;
	int fd = -1, r = -1;

	assert(s->locked);
	if (!ctl_valid)
		memset(c, 0, sizeof(*c));
	ctl_set32(&c->dirty, CTL_WRITES);
	if (find_newest_segments(s, &base, &before, e) < 0)
		return -1;
	/* The process that created these directory entries may have died before it synced them. */
	if (file_sync_dir(s->io, s->log_dir, e) < 0 ||
	    (!same_boot && file_sync_dir(s->io, s->dir, e) < 0))
		return -1;
	remove_stale_files(s, s->log_dir, base, LOCK_COMPACT);
	remove_stale_files(s, s->index_dir, base, LOCK_MAINTAIN);
	fd = segment_open(s, s->io, base, segment_is_protected(s, base) ? O_RDONLY : O_RDWR, e);
	if (fd < 0 || walk_active_segment(s, fd, base, &w, e) < 0)
		goto out;
	detect_lost_successor(s, &w, ctl_valid);
	read_poison(s, &w, same_boot);
	if (truncate_and_sync(s, &w, fd, e) < 0 ||
	    (was_durable > w.last && record_loss(s, w.last + 1, was_durable, e) < 0))
		goto out;
	fill_ctl(s, &w);
	if (open_and_index_active(s, &w, s->index_dir, e) < 0 || store_record_log_stat(s, e) < 0)
		goto out;
	restore_time_from_seal(s, &w);
	if (w.base != base)
		before = base;
	/* A damaged file may be a stray file, so the segment before it must stay writable. */
	if (before != 0 && (!w.damaged || w.base != base))
		segment_protect(s, before);
	ctl_set(&c->durable, w.durable);
	memcpy(c->magic, CTL_MAGIC, 8);
	ctl_set32(&c->dirty, CTL_CLEAN);
	report_walk_damage(s, &w);
	r = 0;
out:
	file_close(s->io, fd);
	walk_done(&w);
	return r;
}

/*
 * Recovers in private memory, for a process that must not write.  The results are the same as those
 * of store_recover(), but nothing on disk changes.
 */
int store_recover_private(struct evlog *s, struct err *e)
{
	struct ctl *c = s->ctl;
	bool same_boot = memcmp(c->magic, CTL_MAGIC, 8) == 0 && memcmp(c->uuid, s->uuid, 16) == 0 &&
	                 memcmp(c->boot_id, s->boot_id, 16) == 0;
	uint64_t was_durable = ctl_get(&c->durable);
	uint64_t last;
	struct walk w = {0};
	uint64_t base, before;
	int fd, r = -1;

	if (find_newest_segments(s, &base, &before, e) < 0)
		return -1;
	fd = segment_open(s, s->io, base, O_RDONLY, e);
	if (fd < 0)
		return -1;
	if (walk_active_segment(s, fd, base, &w, e) < 0)
		goto out;
	last = w.last;
	detect_lost_successor(s, &w, same_boot);
	w.last = last;
	read_poison(s, &w, same_boot);
	if (!same_boot)
		memset(c, 0, sizeof(*c));
	fill_ctl(s, &w);
	if (open_and_index_active(s, &w, -1, e) < 0)
		goto out;
	if (w.end < w.n && !w.sealed && !w.damaged)
		store_note(s,
		           "found an incomplete write of %zu bytes after sequence %llu; the next "
		           "writer will remove it",
		           w.n - w.end, (unsigned long long)w.last);
	if (same_boot && was_durable > w.last) {
		s->lost_first = w.last + 1;
		s->lost_last = was_durable;
		store_note(s, LOST_NOTE, (unsigned long long)s->lost_first,
		           (unsigned long long)s->lost_last);
	}
	ctl_set(&c->durable, same_boot && was_durable < w.durable ? was_durable : w.durable);
	report_walk_damage(s, &w);
	r = 0;
out:
	file_close(s->io, fd);
	walk_done(&w);
	return r;
}
