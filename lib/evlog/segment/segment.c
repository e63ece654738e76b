/* segment: lists the files under log/, and reads a frame by its sequence. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "evlog/segment/stray.h"
#include "evlog/store/store_impl.h"
#include "os/access/untrusted.h"

/* The active segment is copied into memory after this many streams have been requested. */
#define COPY_AFTER  4096u
#define FRAME_GUESS 1024u /* Size of the first pread of a frame, which is enough for most frames. */

void segment_name(char name[SEGMENT_NAME_MAX], uint64_t base)
{
	snprintf(name, SEGMENT_NAME_MAX, "%016llx.evl", (unsigned long long)base);
}

void segment_path(char *to, size_t size, uint64_t base)
{
	char name[SEGMENT_NAME_MAX];

	segment_name(name, base);
	snprintf(to, size, "log/%s", name);
}

int segment_open(const struct evlog *s, const struct io *io, uint64_t base, int flags,
                 struct err *e)
{
	char name[SEGMENT_NAME_MAX];

	segment_name(name, base);
	return untrusted_open(io, s->log_dir, name, flags, 0, e);
}

bool segment_stat(const struct evlog *s, uint64_t base, struct stat *ret)
{
	char name[SEGMENT_NAME_MAX];

	segment_name(name, base);
	return fstatat(s->log_dir, name, ret, AT_SYMLINK_NOFOLLOW) == 0;
}

bool segment_parse_name(const char *name, uint64_t *base)
{
	return strlen(name) == 20 && strcmp(name + 16, ".evl") == 0 &&
	       text_get_hex(name, 16, base) == 0 && *base > 0 && *base <= FRAME_SEQ_MAX;
}

ssize_t segment_list_bases(int log_dir, uint64_t **ret, struct err *e)
{
	struct buf names = {0};
	struct seqs bases = {0};
	uint64_t base;
	int r = file_list(&io_os, log_dir, &names, e);

	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&names), &name);)
		if (segment_parse_name(name, &base))
			r = seqs_add(&bases, base, e);
	buf_done(&names);
	if (r < 0) {
		seqs_done(&bases);
		return err_wrap(e, "'log'");
	}
	seqs_sort(&bases);
	*ret = bases.v;
	return (ssize_t)bases.len;
}

bool segment_parse_header(const struct evlog *s, uint64_t base, const char *p, size_t n,
                          struct frame_head *ret)
{
	return frame_get_head(p, n, ret) && ret->base == base &&
	       memcmp(ret->uuid, s->uuid, sizeof(ret->uuid)) == 0;
}

/* Creates a segment atomically: the file appears with a complete, durable header or not at all. */
int segment_create(struct evlog *s, uint64_t base, struct err *e)
{
	struct frame_head h = {.base = base};
	char line[FRAME_HEAD_LEN];
	char name[SEGMENT_NAME_MAX];

	memcpy(h.uuid, s->uuid, sizeof(h.uuid));
	frame_put_head(line, &h);
	segment_name(name, base);
	return file_replace(s->io, s->log_dir, name, line, sizeof(line), s->mode, e);
}

/* ---- Reading segments */

void segments_drop(struct evlog *s)
{
	s->last.seq = 0;
	for (size_t i = 0; i < s->segment_count; i++)
		segment_release(s, &s->segments[i]);
	free(s->segments);
	s->segments = NULL;
	s->segment_count = 0;
	s->segments_loaded = false;
}

/*
 * Repair or compaction may have replaced a segment's file since it was mapped.  ctl.log_gen shows
 * whether a check is needed.
 */
void segments_drop_replaced(struct evlog *s)
{
	uint32_t gen = ctl_get32(&s->ctl->log_gen);
	struct stat st;

	if (s->log_gen == gen)
		return;
	s->log_gen = gen;
	s->last.seq = 0;
	for (size_t i = 0; i < s->segment_count; i++) {
		struct segment *g = &s->segments[i];

		if (g->map != NULL && (!segment_stat(s, g->base, &st) || st.st_ino != g->map->ino ||
		                       (uint64_t)st.st_size != g->map->size))
			segment_release(s, g);
	}
}

/*
 * Reloads the list of sealed segments, which are those below log_base.  Existing mappings are kept
 * for segments that are still listed.
 */
int segments_load(struct evlog *s, struct err *e)
{
	struct segment *old = s->segments;
	size_t old_count = s->segment_count, o = 0;
	uint64_t *base = NULL;
	ssize_t n = stray_list_segments(s, s->log_base - 1, &base, e);

	s->last.seq = 0;
	if (n < 0)
		return -1;
	assert(n == 0 || base != NULL);
	s->segments = calloc((size_t)n + 1, sizeof(*s->segments));
	if (s->segments == NULL) {
		s->segments = old;
		free(base);
		return err_set(e, ENOMEM, "out of memory");
	}
	for (size_t i = 0; i < (size_t)n; i++) {
		struct segment *g = &s->segments[i];

		while (o < old_count && old[o].base < base[i])
			o++;
		if (o < old_count && old[o].base == base[i]) {
			*g = old[o];
			old[o] = (struct segment){0};
		}
		g->base = base[i];
		g->last = (i + 1 < (size_t)n ? base[i + 1] : s->log_base) - 1;
	}
	s->segment_count = (size_t)n;
	s->segments_loaded = true;
	for (o = 0; o < old_count; o++)
		segment_release(s, &old[o]);
	free(base);
	free(old);
	return 0;
}

struct segment *store_find_segment(struct evlog *s, uint64_t seq)
{
	size_t lo = 0, hi = s->segment_count;

	while (lo < hi) {
		size_t mid = lo + (hi - lo) / 2;

		if (s->segments[mid].base <= seq)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo == 0 || s->segments[lo - 1].last < seq ? NULL : &s->segments[lo - 1];
}

uint64_t segments_skip_removed(struct evlog *s, uint64_t seq)
{
	for (const struct segment *g; (g = store_find_segment(s, seq)) != NULL; seq = g->last + 1) {
		if (g->map == NULL || !g->map->gaps)
			break;
		if (g->map->gone == g->last - g->base + 1)
			continue;
		while (seq <= g->last && g->offset != NULL && seq - g->base < ACTIVE_EVENTS_MAX &&
		       g->offset[seq - g->base] == 0)
			seq++;
		if (seq <= g->last)
			break;
	}
	return seq;
}

void store_mark_damaged(struct evlog *s, uint64_t base, ino_t ino)
{
	struct stat st;

	if (s->ctl_private || !s->writable || s->no_recover)
		return;
	if (ino != 0 && segment_stat(s, base, &st) && st.st_ino != ino)
		return;
	ctl_set32(&s->ctl->damaged, 1);
}

int segment_damage_error(struct evlog *s, const struct segment *g, struct err *e)
{
	store_mark_damaged(s, g->base, g->map->ino);
	return err_set(e, EVLOG_DAMAGED, "damaged: events are missing in sequences %llu-%llu",
	               (unsigned long long)g->base, (unsigned long long)g->last);
}

static int frame_damage_error(struct evlog *s, uint64_t base, ino_t ino, uint32_t at, uint64_t seq,
                              struct err *e)
{
	char name[SEGMENT_NAME_MAX];

	segment_name(name, base);
	store_mark_damaged(s, base, ino);
	return err_set(e, EVLOG_DAMAGED,
	               "damaged: log/%s offset %u: sequence %llu is not a valid event; 'evlog "
	               "verify' lists all damage; see evlog-recovery(7) before 'evlog repair'",
	               name, at, (unsigned long long)seq);
}

/*
 * Type of frame_parse(), and of frame_parse_header(), which is enough for callers that do not use
 * the data.
 */
typedef enum frame_result parse_fn(const char *p, size_t n, uint32_t salt, struct frame *f);

static int read_sealed_frame(struct evlog *s, struct segment *g, uint64_t seq, parse_fn *parse,
                             struct frame *f, struct err *e)
{
	const struct mapping *m = g->map;

	if (seq - g->base >= ACTIVE_EVENTS_MAX)
		return frame_damage_error(s, g->base, m->ino, 0, seq, e);
	for (bool again = false;; again = true) {
		uint32_t at = g->offset[seq - g->base];

		if (at >= FRAME_HEAD_LEN && at < m->size &&
		    parse(m->p + at, m->size - at, s->salt, f) == FRAME_OK && f->seq == seq)
			return 1;
		if (at == 0 && m->gaps)
			return 0;
		/*
		 * The stored offset may be what is wrong.  Report damage only after a fresh scan of
		 * the segment.
		 */
		if (again || g->offset_mapped == 0)
			return frame_damage_error(s, g->base, m->ino, at, seq, e);
		if (offsets_rebuild(s, g, e) < 0)
			return -1;
	}
}

void store_copy_active(struct evlog *s, size_t streams)
{
	uint64_t durable = ctl_get(&s->ctl->durable);
	size_t size = (size_t)ctl_get(&s->ctl->size);
	struct err ignored;
	ssize_t n;

	s->copy.streams_requested += streams;
	if (s->copy.streams_requested < COPY_AFTER || s->copy.base == s->log_base || s->locked)
		return;
	s->copy.base = 0;
	buf_clear(&s->copy.bytes);
	if (buf_reserve(&s->copy.bytes, size) == NULL)
		return;
	n = file_read_at(&io_os, s->log_fd, s->copy.bytes.data, size, 0, &ignored);
	if (n <= 0)
		return;
	s->copy.bytes.len = (size_t)n;
	s->copy.base = s->log_base;
	s->copy.durable = durable;
}

bool store_in_copy(const struct evlog *s, uint64_t seq, uint32_t at)
{
	return s->copy.base == s->log_base && seq <= s->copy.durable &&
	       (size_t)at + FRAME_FIXED < s->copy.bytes.len;
}

static int active_frame_damage_error(struct evlog *s, uint32_t at, uint64_t seq, struct err *e)
{
	struct stat st;
	const ino_t ino = fstat(s->log_fd, &st) == 0 ? st.st_ino : 0;

	return frame_damage_error(s, s->log_base, ino, at, seq, e);
}

/*
 * Reads a frame of the active segment.  The holder of the writer lock uses its mapping.  Other
 * processes use pread, because a mapping would fault if the file were truncated.
 */
static int read_active_frame(struct evlog *s, uint64_t seq, parse_fn *parse, struct frame *f,
                             struct err *e)
{
	uint32_t at;
	size_t want = FRAME_GUESS;

	if (seq - s->log_base >= s->active.capacity)
		return 0;
	at = __atomic_load_n(&s->active.offset[seq - s->log_base], __ATOMIC_ACQUIRE);
	if (at < FRAME_HEAD_LEN)
		return seq > ctl_get(&s->ctl->written) ? 0
		                                       : active_frame_damage_error(s, at, seq, e);
	if (store_in_copy(s, seq, at) &&
	    parse(s->copy.bytes.data + at, s->copy.bytes.len - at, s->salt, f) == FRAME_OK &&
	    f->seq == seq)
		return 1;
	if (s->locked && at < ctl_get(&s->ctl->size) && ctl_get(&s->ctl->size) <= s->log_map_size) {
		if (parse(s->log_map + at, ctl_get(&s->ctl->size) - at, s->salt, f) == FRAME_OK &&
		    f->seq == seq)
			return 1;
		return active_frame_damage_error(s, at, seq, e);
	}
	for (;;) {
		enum frame_result r;
		ssize_t n;

		/* The cached frame may point into the buffer that is about to be reused. */
		s->last.seq = 0;
		buf_clear(&s->frame);
		if (buf_reserve(&s->frame, want) == NULL)
			return err_set(e, ENOMEM, "out of memory");
		n = file_read_at(&io_os, s->log_fd, s->frame.data, want, at, e);
		if (n < 0)
			return -1;
		r = parse(s->frame.data, (size_t)n, s->salt, f);
		if (r == FRAME_OK && f->seq == seq)
			return 1;
		if (r != FRAME_SHORT || (size_t)n < want || f->len <= want)
			return active_frame_damage_error(s, at, seq, e);
		want = f->len;
	}
}

static int find_frame(struct evlog *s, uint64_t seq, parse_fn *parse, struct frame *f,
                      struct err *e)
{
	struct segment *g;

	if (seq >= s->log_base)
		return read_active_frame(s, seq, parse, f, e);
	if (!s->segments_loaded && segments_load(s, e) < 0)
		return -1;
	g = store_find_segment(s, seq);
	if (g == NULL)
		return frame_damage_error(s, seq, 0, 0, seq, e);
	segment_mark_used(s, g);
	if ((g->map == NULL && segment_map(s, g, e) < 0) ||
	    (g->offset == NULL && offsets_load(s, g, e) < 0))
		return -1;
	return read_sealed_frame(s, g, seq, parse, f, e);
}

/*
 * Reads a frame, or reuses the one that was read last.  If `whole` is set, the CRC of the data is
 * checked too.
 */
static int read_frame_cached(struct evlog *s, uint64_t seq, bool whole, struct frame *f,
                             struct err *e)
{
	int r;

	if (seq == s->last.seq && seq != 0 && (s->last.whole || !whole)) {
		*f = s->last.frame;
		return 1;
	}
	r = find_frame(s, seq, whole ? frame_parse : frame_parse_header, f, e);
	s->last.seq = r > 0 ? seq : 0;
	if (r > 0) {
		s->last.whole = whole;
		s->last.frame = *f;
	}
	return r;
}

/*
 * Reads and checks the frame with the given sequence.  Returns 1 if found, 0 if it is not written
 * yet or was removed, or -1 if it is damaged or on another error.
 */
int store_read_frame(struct evlog *s, uint64_t seq, struct frame *f, struct err *e)
{
	return read_frame_cached(s, seq, true, f, e);
}

int store_read_header(struct evlog *s, uint64_t seq, struct frame *f, struct err *e)
{
	return read_frame_cached(s, seq, false, f, e);
}
