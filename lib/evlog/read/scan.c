/*
 * scan: reads the log in order from a given sequence, segment by segment, without a lock.
 *
 * Sealed segments are read through their mappings.  The active segment is read into a buffer with
 * pread, because another process may truncate it and a mapping would then fault.  A scan has its
 * own descriptor for the active segment, so it is not disturbed if the segment is sealed meanwhile.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/container_of.h"
#include "evlog/read/read.h"
#include "evlog/store/store_impl.h"

#define SCAN_READ (256u << 10)

/* The result of one step of scan_next(): an enum scan_result, or STEP_AGAIN. */
enum scan_step_result {
	STEP_ERROR = SCAN_ERROR,
	STEP_END = SCAN_END,
	STEP_EVENT = SCAN_EVENT,
	STEP_DAMAGE = SCAN_DAMAGE,
	STEP_AGAIN /* The step found nothing to return, so another step is needed. */
};

struct dir_scan {
	struct scan common;
	uint64_t seq;  /* The next sequence to return. */
	bool open;     /* True if a segment is open. */
	uint64_t base; /* First sequence of the open segment. */
	/* Last sequence that the open segment can hold, or UINT64_MAX for the active segment. */
	uint64_t end;
	/* The segment's bytes in memory: either its mapping or the content of `buf`. */
	const char *p;
	size_t n, at;
	uint64_t off;        /* The file offset that corresponds to p[0]. */
	struct mapping *map; /* The mapping of the open segment if it is sealed, otherwise NULL. */
	bool gaps;           /* True if compaction has removed events from the open segment. */
	int fd;    /* Descriptor of the active segment, or -1 if p points into a mapping. */
	ino_t ino; /* Inode of the open segment, or 0 if there is no file. */
	/* Events up to this sequence were already durable when they were read into the buffer. */
	uint64_t durable_through;
	struct buf buf;
	bool stubs; /* If set, the scan also returns stubs. */
};

struct scan *dir_scan_new(struct evlog *s, uint64_t first, struct err *e)
{
	struct dir_scan *sc = calloc(1, sizeof(*sc));

	if (sc == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	sc->common.s = s;
	sc->seq = first;
	sc->fd = -1;
	sc->common.reader = &dir_reader;
	return &sc->common;
}

void scan_include_stubs(struct scan *base)
{
	container_of(base, struct dir_scan, common)->stubs = true;
}

static void scan_close_segment(struct dir_scan *sc)
{
	if (sc->fd >= 0)
		close(sc->fd);
	sc->fd = -1;
	mapping_unref(sc->map);
	sc->map = NULL;
	sc->gaps = false;
	sc->open = false;
	sc->p = NULL;
	sc->n = sc->at = 0;
	buf_clear(&sc->buf);
}

void dir_scan_free(struct scan *base)
{
	struct dir_scan *sc = container_of(base, struct dir_scan, common);

	scan_close_segment(sc);
	buf_done(&sc->buf);
	free(sc);
}

static int scan_open_active(struct dir_scan *sc, struct err *e)
{
	struct evlog *s = sc->common.s;
	struct stat st;
	uint32_t at = 0;

	sc->fd = segment_open(s, &io_os, s->log_base, O_RDONLY, e);
	if (sc->fd < 0)
		return -1;
	sc->ino = fstat(sc->fd, &st) == 0 ? st.st_ino : 0;
	sc->durable_through = 0;
	sc->base = s->log_base;
	sc->end = UINT64_MAX;
	if (sc->seq - s->log_base < s->active.capacity)
		at = __atomic_load_n(&s->active.offset[sc->seq - s->log_base], __ATOMIC_ACQUIRE);
	sc->off = at >= FRAME_HEAD_LEN ? at : FRAME_HEAD_LEN;
	sc->p = sc->buf.data != NULL ? sc->buf.data : "";
	sc->n = sc->at = 0;
	sc->open = true;
	return 0;
}

static int scan_open_sealed(struct dir_scan *sc, struct segment *g, struct err *e)
{
	struct frame f;
	int r;

	if (segment_map(sc->common.s, g, e) < 0)
		return -1;
	sc->map = g->map;
	sc->map->refs++;
	sc->gaps = g->map->gaps;
	sc->base = g->base;
	sc->ino = g->map->ino;
	sc->end = g->last;
	sc->p = g->map->p;
	sc->n = g->map->size;
	sc->off = 0;
	sc->at = FRAME_HEAD_LEN;
	sc->open = true;
	/*
	 * To start in the middle of the segment, use the offsets.  If they give no valid frame,
	 * read from the first line.
	 */
	if (sc->seq == g->base)
		return 0;
	r = store_read_frame(sc->common.s, sc->seq, &f, e);
	if (r == 0) {
		uint64_t next = segments_skip_removed(sc->common.s, sc->seq);

		r = next > g->last ? 0 : store_read_frame(sc->common.s, next, &f, e);
	}
	if (r > 0)
		sc->at = (size_t)(f.stream.p - FRAME_FIXED - sc->p);
	return 0;
}

/* Describes a damaged range in *d, moves the scan past `last`, and returns STEP_DAMAGE. */
static enum scan_step_result scan_report_damage(struct dir_scan *sc, uint64_t last, uint64_t offset,
                                                uint64_t bytes, struct damage *d)
{
	*d = (struct damage){.offset = offset, .bytes = bytes, .first = sc->seq, .last = last};
	segment_path(d->file, sizeof(d->file), sc->base);
	sc->seq = last + 1;
	/*
	 * Mark the store as damaged only for sealed segments.  In the active segment this may be a
	 * torn tail, which recovery decides.
	 */
	if (sc->end != UINT64_MAX)
		store_mark_damaged(sc->common.s, sc->base, sc->ino);
	return STEP_DAMAGE;
}

/*
 * Opens the segment that holds the next sequence.  Returns STEP_AGAIN on success, STEP_DAMAGE and
 * sets *d if that segment is missing, or STEP_ERROR.
 */
static enum scan_step_result scan_open_segment(struct dir_scan *sc, uint64_t last, struct damage *d,
                                               struct err *e)
{
	struct evlog *s = sc->common.s;
	struct segment *g;

	if (store_refresh(s, e) < 0)
		return STEP_ERROR;
	if (sc->seq >= s->log_base)
		return scan_open_active(sc, e) < 0 ? STEP_ERROR : STEP_AGAIN;
	if (!s->segments_loaded && segments_load(s, e) < 0)
		return STEP_ERROR;
	g = store_find_segment(s, sc->seq);
	if (g == NULL) {
		uint64_t first = s->segment_count > 0 ? s->segments[0].base : s->log_base;

		sc->base = sc->seq;
		sc->ino = 0;
		sc->end = first - 1;
		return scan_report_damage(sc, first - 1 < last ? first - 1 : last, 0, 0, d);
	}
	return scan_open_sealed(sc, g, e) < 0 ? STEP_ERROR : STEP_AGAIN;
}

/*
 * Discards the consumed part of the buffer and tries to read at least `want` more bytes of the
 * active segment.  Returns 1 if bytes were read, 0 at the end of the file, or -1 on error.
 */
static int scan_refill_buffer(struct dir_scan *sc, size_t want, struct err *e)
{
	size_t keep = sc->n - sc->at;
	ssize_t r;

	if (want < SCAN_READ)
		want = SCAN_READ;
	buf_consume(&sc->buf, sc->at);
	sc->off += sc->at;
	sc->at = 0;
	if (buf_reserve(&sc->buf, want) == NULL)
		return err_set(e, ENOMEM, "out of memory");
	r = file_read_at(&io_os, sc->fd, sc->buf.data + keep, want, (off_t)(sc->off + keep), e);
	if (r < 0)
		return -1;
	sc->buf.len = keep + (size_t)r;
	sc->p = sc->buf.data;
	sc->n = sc->buf.len;
	return r > 0;
}

/*
 * Skips invalid bytes at sc->at, up to the next valid frame or the end of the segment, and reports
 * them in *d.  For the active segment this reads the whole rest of the file into memory; speed does
 * not matter after damage.
 */
static enum scan_step_result scan_skip_damage(struct dir_scan *sc, uint64_t last, struct damage *d,
                                              struct err *e)
{
	size_t from = sc->at, next;
	uint64_t until = sc->end < last ? sc->end : last;
	struct frame f;
	int r = sc->fd >= 0;

	while (r > 0) {
		r = scan_refill_buffer(sc, sc->n - sc->at + SCAN_READ, e);
		from = sc->at;
	}
	if (r < 0)
		return STEP_ERROR;
	next = find_next_valid_frame(sc->p, sc->n, from, sc->seq - 1, sc->common.s->salt, &f);
	if (next < sc->n && f.seq - 1 < until)
		until = f.seq - 1;
	sc->at = next;
	if (next == sc->n)
		scan_close_segment(sc);
	if (next < sc->n && f.seq == sc->seq)
		return scan_report_damage(sc, sc->seq - 1, sc->off + from, next - from, d);
	return scan_report_damage(sc, until, sc->off + from, next - from, d);
}

/*
 * Discards the buffered bytes so that they are read again.  They lay beyond the last durable event
 * when they were read, and may have been truncated and rewritten since.
 */
static void scan_drop_unsynced(struct dir_scan *sc, uint64_t last)
{
	uint64_t durable = evlog_durable(sc->common.s);

	sc->off += sc->at;
	sc->n = sc->at = 0;
	buf_clear(&sc->buf);
	sc->durable_through = durable > last ? durable : last;
}

static bool scan_is_at_seal(const struct dir_scan *sc, struct frame_seal *seal)
{
	return sc->at < sc->n && sc->p[sc->at] == '#' &&
	       frame_get_seal(sc->p + sc->at, sc->n - sc->at, sc->common.s->salt, seal) == FRAME_OK;
}

/*
 * Returns true if the open segment is no longer the active segment.  Only then may the scan move on
 * past its seal.
 */
static bool has_successor(struct dir_scan *sc)
{
	struct err ignored;

	return sc->fd < 0 ||
	       (store_refresh(sc->common.s, &ignored) == 0 && sc->common.s->log_base != sc->base);
}

/*
 * Consumes the valid frame at sc->at.  Returns STEP_EVENT if it is the next event to return,
 * STEP_END if it lies beyond `last` and is left for a later call, or STEP_AGAIN if it was skipped.
 */
static enum scan_step_result scan_consume_frame(struct dir_scan *sc, uint64_t last,
                                                const struct frame *f)
{
	/* All remaining sequences up to `last` were removed by compaction. */
	if (f->seq > last) {
		sc->seq = last + 1;
		return STEP_END;
	}
	sc->at += f->len;
	if (f->seq < sc->seq)
		return STEP_AGAIN;
	sc->seq = f->seq + 1;
	return frame_is_event(f) || sc->stubs ? STEP_EVENT : STEP_AGAIN;
}

/*
 * Closes a segment whose seal was reached and that has a successor.  Returns STEP_AGAIN, or
 * STEP_DAMAGE and sets *d if the following segment is missing.
 */
static enum scan_step_result scan_finish_segment(struct dir_scan *sc, uint64_t last,
                                                 const struct frame_seal *seal, struct damage *d)
{
	uint64_t gap = sc->end < last ? sc->end : last;

	scan_close_segment(sc);
	sc->ino = 0;
	if (sc->seq <= seal->last)
		sc->seq = seal->last + 1;
	/* A whole segment is missing between this segment and the next existing one. */
	if (sc->end != UINT64_MAX && sc->end >= sc->seq)
		return scan_report_damage(sc, gap, seal->bytes, 0, d);
	return STEP_AGAIN;
}

/* Performs one step of scan_next(). */
static enum scan_step_result scan_step(struct dir_scan *sc, uint64_t last, struct frame *f,
                                       struct damage *d, struct err *e)
{
	struct frame_seal seal;
	enum frame_result r;
	int more;

	if (!sc->open)
		return scan_open_segment(sc, last, d, e);
	if (sc->fd >= 0 && sc->seq > sc->durable_through)
		scan_drop_unsynced(sc, last);
	r = frame_parse(sc->p + sc->at, sc->n - sc->at, sc->common.s->salt, f);
	if (r == FRAME_OK && (f->seq <= sc->seq || (sc->gaps && f->seq <= sc->end)))
		return scan_consume_frame(sc, last, f);
	if (r == FRAME_SHORT && sc->fd >= 0) {
		more = scan_refill_buffer(sc, f->len, e);
		if (more != 0)
			return more < 0 ? STEP_ERROR : STEP_AGAIN;
	}
	if (scan_is_at_seal(sc, &seal) &&
	    (sc->gaps ? seal.last <= sc->end : seal.last == sc->seq - 1) && has_successor(sc))
		return scan_finish_segment(sc, last, &seal, d);
	/* Even if the seal is missing or damaged, all events of the segment may have been read. */
	if (sc->end == sc->seq - 1 || (sc->gaps && sc->at + FRAME_SEAL_LEN == sc->n)) {
		sc->seq = sc->end + 1;
		scan_close_segment(sc);
		return STEP_AGAIN;
	}
	return scan_skip_damage(sc, last, d, e);
}

enum scan_result dir_scan_next(struct scan *base, uint64_t last, struct frame *f, struct damage *d,
                               struct err *e)
{
	struct dir_scan *sc = container_of(base, struct dir_scan, common);
	enum scan_step_result r = STEP_AGAIN;

	while (r == STEP_AGAIN)
		r = sc->seq > last ? STEP_END : scan_step(sc, last, f, d, e);
	return (enum scan_result)r;
}
