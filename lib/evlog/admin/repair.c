/*
 * repair: makes a damaged or poisoned store writable again.
 *
 * A damaged segment is replaced by a rewritten copy, after the original has been saved in lost/.
 * The copy has the valid frames byte for byte, a stub for every missing event, and a correct header
 * and seal. If the header of a damaged frame is intact, its stub keeps the names and back pointers.
 * If an event is lost entirely, its stub has the stream name "-", which no real stream can have.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "evlog/admin/admin.h"
#include "evlog/segment/stray.h"
#include "evlog/store/store_impl.h"
#include "evlog/write/append.h"
#include "os/access/untrusted.h"

/* The stubs for a longer gap would need over 11 GB.  A stray file is a likelier cause of it. */
#define REPAIR_GAP_MAX 100000000

/* The state of rewriting one damaged segment. */
struct segment_repair {
	struct evlog *s;
	struct buf out;
	uint64_t next;    /* The next sequence to write. */
	uint64_t time_ns; /* Recorded time of the previous event. */
	uint64_t first_time_ns;
	/* First sequence of a range of lost events that has not been reported yet, or 0. */
	uint64_t lost_from;
	uint64_t lines;       /* Number of events and stubs written to `out`. */
	struct mapping old;   /* The original content of the segment. */
	bool skipped_garbage; /* True if invalid bytes were skipped since the last frame. */
	bool changed;
	char file[64];
	finding_fn *fn;
	void *arg;
};

static int report_lost(struct segment_repair *m, struct err *e)
{
	struct finding f = {.kind = FINDING_DAMAGE};

	if (m->lost_from == 0)
		return 0;
	f.where.first = m->lost_from;
	f.where.last = m->next - 1;
	snprintf(f.where.file, sizeof(f.where.file), "%s", m->file);
	snprintf(f.text, sizeof(f.text), "sequences %llu-%llu are lost and were replaced by stubs",
	         (unsigned long long)f.where.first, (unsigned long long)f.where.last);
	m->lost_from = 0;
	return m->fn(&f, m->arg, e);
}

/*
 * Appends a stub for sequence m->next.  `left` is the intact header of the damaged frame, or NULL
 * if nothing is left of it.
 */
static void put_stub(struct segment_repair *m, const struct frame *left)
{
	struct frame f = {.kind = FRAME_STUB, .flag = FRAME_PLAIN, .last = true};
	char line[FRAME_FIXED + 3 * (FRAME_NAME_MAX + 1) + 5];
	int n;

	if (left != NULL) {
		f = *left;
		/* A deletion must remain a deletion, even though its data is lost. */
		f.kind = left->kind == FRAME_DELETED ? FRAME_DELETED : FRAME_STUB;
		f.flag = FRAME_REDACTED;
		f.last = true;
		n = snprintf(line + FRAME_FIXED, sizeof(line) - FRAME_FIXED, "%.*s %.*s %.*s - -\n",
		             (int)f.stream.len, f.stream.p, (int)f.type.len, f.type.p,
		             (int)f.id.len, f.id.p);
	} else {
		f.data_crc = crc32c(0, "-", 1);
		f.time_ns = m->time_ns;
		n = snprintf(line + FRAME_FIXED, sizeof(line) - FRAME_FIXED, "- - - - -\n");
	}
	f.seq = m->next;
	f.len = (uint32_t)(FRAME_FIXED + n);
	frame_seal(line, f.len - 2, &f, m->s->salt);
	buf_add(&m->out, line, f.len);
	if (m->lost_from == 0)
		m->lost_from = m->next;
	m->next++;
	m->lines++;
	m->changed = true;
}

/*
 * Writes stubs for the missing sequences before `seq`.  In a compacted segment, a gap without
 * invalid bytes is intended and gets no stubs.
 */
static void put_stubs_until(struct segment_repair *m, uint64_t seq)
{
	if (m->old.gaps && !m->skipped_garbage && m->next < seq)
		m->next = seq;
	while (m->next < seq)
		put_stub(m, NULL);
	m->skipped_garbage = false;
}

/*
 * Copies the valid frames of the old segment up to sequence `last`, and writes stubs for the events
 * that are damaged or missing.
 */
static int salvage_frames(struct segment_repair *m, const char *p, size_t n, uint64_t last,
                          struct err *e)
{
	size_t at = n < FRAME_HEAD_LEN ? n : FRAME_HEAD_LEN;
	struct frame f;

	while (at < n && m->next <= last) {
		enum frame_result r = frame_parse(p + at, n - at, m->s->salt, &f);
		bool whole = r == FRAME_OK ||
		             (r == FRAME_NO_LF && crc32c(0, f.data.p, f.data.len) == f.data_crc);

		if (whole && f.seq >= m->next && f.seq <= last) {
			put_stubs_until(m, f.seq);
			if (report_lost(m, e) < 0)
				return -1;
			buf_add(&m->out, p + at, f.len - 1);
			buf_add_char(&m->out, '\n');
			m->changed |= r != FRAME_OK;
			m->time_ns = f.time_ns;
			if (m->first_time_ns == 0)
				m->first_time_ns = f.time_ns;
			m->next++;
			m->lines++;
			at += f.len;
			continue;
		}
		if (r != FRAME_OK &&
		    frame_parse_header(p + at, n - at, m->s->salt, &f) == FRAME_OK &&
		    (f.seq == m->next || (m->old.gaps && f.seq > m->next && f.seq <= last))) {
			put_stubs_until(m, f.seq);
			put_stub(m, &f);
			at += f.len;
			continue;
		}
		m->changed = true;
		m->skipped_garbage = m->skipped_garbage || at + FRAME_SEAL_LEN != n;
		at = find_next_valid_frame(p, n, at + 1, m->next - 1, m->s->salt, &f);
	}
	put_stubs_until(m, last + 1);
	return report_lost(m, e) < 0 ? -1 : buf_ok(&m->out, e);
}

/* Writes the segment's header into the space reserved at the start of the output. */
static void put_repaired_header(struct segment_repair *m, uint64_t base)
{
	struct frame_head h = {.base = base, .gone = m->next - base - m->lines};

	memcpy(h.uuid, m->s->uuid, sizeof(h.uuid));
	if (m->out.len >= FRAME_HEAD_LEN)
		frame_put_head(m->out.data, &h);
}

static void put_repaired_seal(struct segment_repair *m, uint64_t base)
{
	struct frame_seal seal = {.first = base,
	                          .last = m->next - 1,
	                          .bytes = m->out.len + FRAME_SEAL_LEN,
	                          .time_min = m->first_time_ns,
	                          .time_max = m->time_ns,
	                          .gone = m->next - base - m->lines};
	struct frame_seal old;
	char line[FRAME_SEAL_LEN];

	/*
	 * Keep the time range of the old seal, because compaction may have removed the first or
	 * last event.
	 */
	if (m->old.gaps && m->old.size >= FRAME_SEAL_LEN &&
	    frame_get_seal(m->old.p + m->old.size - FRAME_SEAL_LEN, FRAME_SEAL_LEN, m->s->salt,
	                   &old) == FRAME_OK) {
		seal.time_min = old.time_min;
		seal.time_max = old.time_max;
	}
	frame_put_seal(line, &seal, m->s->salt);
	buf_add(&m->out, line, sizeof(line));
}

/* Reads a whole segment into *b.  A missing file counts as empty. */
static int read_whole_segment(struct evlog *s, const char *name, struct buf *b, struct err *e)
{
	if (untrusted_read(s->log_dir, name, SEGMENT_FILE_MAX, b, e) == 0)
		return 0;
	return e->code == ENOENT ? 0 : -1;
}

/*
 * Repairs one segment, whose events end at sequence `last`.  For the active segment, `last` is the
 * end of its last complete commit, and a torn tail after that is left to recovery.
 */
static int repair_segment(struct segment_repair *m, uint64_t base, uint64_t last, bool sealed,
                          struct err *e)
{
	static const char room[FRAME_HEAD_LEN];
	struct evlog *s = m->s;
	char name[SEGMENT_NAME_MAX];
	struct buf old = {0};
	int r = -1;

	m->next = base;
	m->first_time_ns = 0;
	m->lines = 0;
	m->skipped_garbage = m->changed = false;
	segment_name(name, base);
	snprintf(m->file, sizeof(m->file), "log/%s", name);
	buf_add(&m->out, room, sizeof(room));
	if (read_whole_segment(s, name, &old, e) < 0)
		goto out;
	m->old = (struct mapping){.p = old.data, .size = old.len};
	mapping_detect_gaps(s, &m->old);
	if (salvage_frames(m, old.data, old.len, last, e) < 0)
		goto out;
	/*
	 * More events are missing than compaction removed, and it is unknown which.  Start over
	 * and write a stub for every missing event.
	 */
	if (m->old.gaps && m->next - base - m->lines > m->old.gone) {
		m->old.gaps = false;
		m->next = base;
		m->lines = 0;
		m->out.len = sizeof(room);
		if (salvage_frames(m, old.data, old.len, last, e) < 0)
			goto out;
	}
	put_repaired_header(m, base);
	if (sealed)
		put_repaired_seal(m, base);
	if (buf_ok(&m->out, e) < 0)
		goto out;
	/*
	 * Replace the file only if it differs.  An otherwise intact active segment may be longer
	 * because of a torn tail, which recovery truncates.
	 */
	if (!(old.len == m->out.len || (!sealed && old.len > m->out.len && !m->changed)) ||
	    memcmp(old.data, m->out.data, m->out.len) != 0) {
		if ((old.len > 0 && store_save_lost(s, base, 0, old.data, old.len, e) < 0) ||
		    file_replace(s->io, s->log_dir, name, m->out.data, m->out.len, s->mode, e) < 0)
			goto out;
	}
	r = 0;
out:
	buf_done(&old);
	buf_done(&m->out);
	return r;
}

static int refuse_gap(uint64_t first, uint64_t last, struct err *e)
{
	return err_set(e, EVLOG_DAMAGED,
	               "cannot repair sequences %llu-%llu: too many events are missing; restore "
	               "the missing segments, or remove files that do not belong in 'log'; "
	               "'evlog export' prints the remaining events",
	               (unsigned long long)first, (unsigned long long)last);
}

/*
 * Repairs the sequences from `base` up to the segment that begins at `next_base`.  If segments are
 * missing in between, their stubs may need several files.
 */
static int repair_sealed_range(struct segment_repair *m, uint64_t base, uint64_t next_base,
                               struct err *e)
{
	if (next_base - base > REPAIR_GAP_MAX)
		return refuse_gap(base, next_base - 1, e);
	for (; next_base - base > ACTIVE_EVENTS_MAX; base += ACTIVE_EVENTS_MAX)
		if (repair_segment(m, base, base + ACTIVE_EVENTS_MAX - 1, true, e) < 0)
			return -1;
	return repair_segment(m, base, next_base - 1, true, e);
}

/*
 * Returns the last sequence of the last complete commit in the newest segment, even if there is
 * damage before it.  If the segment was compacted, it must be a sealed segment without a successor,
 * and *ret_sealed is set.
 */
static uint64_t last_complete_commit(struct evlog *s, uint64_t base, const struct buf *b,
                                     bool *ret_sealed)
{
	struct mapping m = {.p = b->data, .size = b->len};
	struct frame_seal seal;
	uint64_t last = base - 1;
	struct frame f;
	size_t at = find_next_valid_frame(b->data, b->len, 0, base - 1, s->salt, &f);

	mapping_detect_gaps(s, &m);
	*ret_sealed = m.gaps;
	if (m.gaps && frame_get_seal(b->data + b->len - FRAME_SEAL_LEN, FRAME_SEAL_LEN, s->salt,
	                             &seal) == FRAME_OK)
		return seal.last;
	while (at < b->len) {
		if (f.last || m.gaps)
			last = f.seq;
		at = find_next_valid_frame(b->data, b->len, at + f.len, f.seq, s->salt, &f);
	}
	return last;
}

static int repair_all_segments(struct evlog *s, finding_fn *fn, void *arg, struct err *e)
{
	struct segment_repair m = {.s = s, .fn = fn, .arg = arg};
	uint64_t *base = NULL;
	ssize_t n = stray_list_segments(s, FRAME_SEQ_MAX, &base, e);
	char name[SEGMENT_NAME_MAX];
	struct buf b = {0};
	bool sealed = false;
	uint64_t last;
	int r = n < 0 ? -1 : 0;

	/* If the oldest segments are missing, replace them with stubs. */
	if (n > 0 && base[0] > 1)
		r = repair_sealed_range(&m, 1, base[0], e);
	for (ssize_t i = 0; r == 0 && i + 1 < n; i++)
		r = repair_sealed_range(&m, base[i], base[i + 1], e);
	if (r == 0 && n > 0) {
		segment_name(name, base[n - 1]);
		r = read_whole_segment(s, name, &b, e);
		last = r == 0 ? last_complete_commit(s, base[n - 1], &b, &sealed) : 0;
		if (r == 0 && last >= base[n - 1] + ACTIVE_EVENTS_MAX)
			r = refuse_gap(base[n - 1], last, e);
		if (r == 0)
			r = repair_segment(&m, base[n - 1], last, sealed, e);
	}
	buf_done(&b);
	free(base);
	return r;
}

/*
 * Truncates the events that were written but not durable when a sync failed.  They were never
 * acknowledged.  A copy is kept in lost/.
 */
static int truncate_unsynced(struct evlog *s, finding_fn *fn, void *arg, struct err *e)
{
	struct ctl *c = s->ctl;
	struct finding f = {.kind = FINDING_TORN};
	uint64_t durable = ctl_get(&c->durable);
	char name[SEGMENT_NAME_MAX];
	struct buf b = {0};
	struct frame fr;
	size_t at;
	int fd, r = -1;

	if (durable + 1 < ctl_get(&c->base))
		return 0;
	segment_name(name, ctl_get(&c->base));
	fd = untrusted_open(s->io, s->log_dir, name, O_RDWR, 0, e);
	if (fd < 0 || read_whole_segment(s, name, &b, e) < 0)
		goto out;
	at = find_next_valid_frame(b.data, b.len, 0, durable, s->salt, &fr);
	if (at < b.len) {
		if (store_save_lost(s, ctl_get(&c->base), at, b.data + at, b.len - at, e) < 0)
			goto out;
		if (s->io->ftruncate(fd, (off_t)at) < 0) {
			err_sys(e, "truncate 'log/%s'", name);
			goto out;
		}
		__atomic_add_fetch(&c->epoch, 1, __ATOMIC_ACQ_REL);
		f.where.offset = at;
		f.where.bytes = b.len - at;
		f.where.first = durable + 1;
		f.where.last = ctl_get(&c->written);
		snprintf(f.where.file, sizeof(f.where.file), "log/%s", name);
		snprintf(
		    f.text, sizeof(f.text),
		    "removed data that was written before the failed sync but never acknowledged");
		if (fn(&f, arg, e) < 0)
			goto out;
	}
	if (s->io->fsync(fd) < 0) {
		err_sys(e, "sync 'log/%s': the disk still fails", name);
		goto out;
	}
	r = 0;
out:
	buf_done(&b);
	file_close(s->io, fd);
	return r;
}

static int clear_poison(struct evlog *s, struct err *e)
{
	if (s->io->unlinkat(s->dir, POISON_NAME) < 0 && errno != ENOENT)
		return err_sys(e, "remove '" POISON_NAME "'");
	if (file_sync_dir(s->io, s->dir, e) < 0)
		return -1;
	ctl_set32(&s->ctl->poison, 0);
	return 0;
}

/* Marks the recorded losses as accepted by moving them from lost/record to lost/record.known. */
static int accept_recorded_losses(struct evlog *s, struct err *e)
{
	struct buf b = {0};
	int r;

	if (faccessat(s->lost_dir, "record", F_OK, 0) < 0)
		return 0;
	r = untrusted_read(s->lost_dir, "record.known", 1u << 20, &b, e);
	if (r < 0 && e->code == ENOENT)
		r = 0;
	if (r == 0)
		r = untrusted_read(s->lost_dir, "record", 1u << 20, &b, e);
	if (r == 0)
		r = file_replace(s->io, s->lost_dir, "record.known", b.data, b.len, s->mode, e);
	if (r == 0 && s->io->unlinkat(s->lost_dir, "record") < 0)
		r = err_sys(e, "remove 'lost/record'");
	buf_done(&b);
	return r < 0 ? -1 : file_sync_dir(s->io, s->lost_dir, e);
}

static int remove_index(struct evlog *s, struct err *e)
{
	struct buf names = {0};
	int r = file_list(&io_os, s->index_dir, &names, e);

	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&names), &name);)
		if (s->io->unlinkat(s->index_dir, name) < 0 && errno != ENOENT)
			r = err_sys(e, "remove 'index/%s'", name);
	buf_done(&names);
	index_drop(s);
	segments_drop(s);
	active_close(&s->active);
	return r;
}

/*
 * Takes the writer lock and LOCK_MAINTAIN without recovering the store, even if it is damaged or
 * poisoned.
 */
static int lock_for_repair(struct evlog *s, struct err *e)
{
	if (store_check_writable(s, e) < 0 ||
	    store_wait_lock(s, LOCK_WRITER, s->lock_timeout_ms, e) < 0)
		return -1;
	s->locked = true;
	/* Keep other processes from merging index runs while the log is being changed. */
	if (store_wait_lock(s, LOCK_MAINTAIN, s->lock_timeout_ms, e) < 0) {
		store_unlock(s);
		return -1;
	}
	s->maintaining = true;
	return 0;
}

static void unlock_after_repair(struct evlog *s)
{
	s->maintaining = false;
	file_unlock(s->lock, LOCK_MAINTAIN);
	store_unlock(s);
}

static int reindex_locked(struct evlog *s, struct err *e)
{
	if (remove_index(s, e) < 0 || store_recover(s, e) < 0)
		return -1;
	if (index_load(s, RUN_HEADS, e) < 0 || index_load(s, RUN_IDS, e) < 0)
		return -1;
	s->merge_due = true;
	return 0;
}

int evlog_reindex(struct evlog *s, struct err *e)
{
	int r = store_require_directory(s, "reindex", "use its command reindexdb", e) < 0
	            ? -1
	            : lock_for_repair(s, e);

	if (r < 0)
		return -1;
	r = reindex_locked(s, e);
	unlock_after_repair(s);
	return r < 0 ? -1 : evlog_maintain_index(s, e);
}

int evlog_repair(struct evlog *s, finding_fn *fn, void *arg, struct err *e)
{
	int r;

	if (store_require_directory(
		s, "repair", "check the database with pg_amcheck, and restore it with pg_restore",
		e) < 0)
		return -1;
	if (s->writable && compact_lock(s, e) < 0)
		return -1;
	if (lock_for_repair(s, e) < 0) {
		compact_unlock(s);
		return -1;
	}
	/* Repairing around a stray file would invent lost events, or cut off real events. */
	r = stray_refuse_files(s, 1, FRAME_SEQ_MAX, e);
	if (r == 0 && ctl_get32(&s->ctl->poison) != 0)
		r = truncate_unsynced(s, fn, arg, e);
	if (r == 0)
		r = clear_poison(s, e);
	if (r == 0)
		r = repair_all_segments(s, fn, arg, e);
	if (r == 0)
		r = evlog_each_open_loss(s, fn, arg, e);
	if (r == 0)
		r = accept_recorded_losses(s, e);
	if (r == 0) {
		ctl_set32(&s->ctl->damaged, 0);
		r = reindex_locked(s, e);
	}
	__atomic_add_fetch(&s->ctl->log_gen, 1, __ATOMIC_ACQ_REL);
	unlock_after_repair(s);
	compact_unlock(s);
	return r < 0 ? -1 : evlog_maintain_index(s, e);
}
