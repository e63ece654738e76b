/*
 * offsets: finds the offset of each event in a sealed segment, from a file in index/ or by a scan
 * of the segment.
 *
 * The file has four bytes per sequence.  An offset is only a hint that is confirmed by parsing the
 * frame there, and an offset of 0 causes a rescan, so the file need not be synced.  Compacted
 * segments are different: there, 0 means that the event was removed on purpose.  Their offsets file
 * therefore ends in a trailer with a checksum, the segment's size and the number of removed events,
 * and is trusted only if these match.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/hash.h"
#include "evlog/store/store_impl.h"
#include "os/access/untrusted.h"

#define OFFSETS_MAGIC "evloff1"

/*
 * Offset value for a sequence whose place holds damaged bytes, so that the event is neither
 * readable nor known to be removed.
 */
#define OFFSET_UNKNOWN 1u

struct offsets_trailer {
	char magic[8];
	uint64_t size, gone; /* Size of the segment file, and number of events removed from it. */
	uint32_t zero;
	uint32_t crc; /* CRC32C of all preceding bytes of the file. */
};

static void offsets_name(char name[RUN_NAME_MAX], uint64_t base)
{
	snprintf(name, RUN_NAME_MAX, "offsets.%016llx", (unsigned long long)base);
}

static struct offsets_trailer make_trailer(const uint32_t *offset, size_t n, uint64_t size,
                                           uint64_t gone)
{
	struct offsets_trailer t = {.size = size, .gone = gone};

	memcpy(t.magic, OFFSETS_MAGIC, sizeof(t.magic));
	t.crc = crc32c(crc32c(0, offset, n * sizeof(*offset)), &t,
	               offsetof(struct offsets_trailer, crc));
	return t;
}

int segment_write_offsets(struct evlog *s, uint64_t base, const uint32_t *offset, size_t n,
                          uint64_t size, uint64_t gone, struct err *e)
{
	struct span bytes = {(const char *)offset, n * sizeof(*offset)};
	struct buf whole = {0};
	char name[RUN_NAME_MAX];
	int r = 0;

	offsets_name(name, base);
	if (gone > 0) {
		struct offsets_trailer t = make_trailer(offset, n, size, gone);

		buf_add(&whole, bytes.p, bytes.len);
		buf_add(&whole, &t, sizeof(t));
		r = buf_ok(&whole, e);
		bytes = buf_span(&whole);
	}
	if (r == 0)
		r = file_replace_unsynced(s->io, s->index_dir, name, bytes.p, bytes.len, s->mode,
		                          e);
	buf_done(&whole);
	return r < 0 ? err_wrap(e, "'index'") : 0;
}

void offsets_drop(struct segment *g)
{
	if (g->offset_mapped > 0)
		munmap(g->offset, g->offset_mapped);
	else
		free(g->offset);
	g->offset = NULL;
	g->offset_mapped = 0;
}

/*
 * Returns the number of sequences in a segment, at most ACTIVE_EVENTS_MAX.  No real segment is
 * larger, but a segment seems to be if its successor is missing.
 */
static size_t segment_sequence_count(const struct segment *g)
{
	uint64_t n = g->last - g->base + 1;

	return n < ACTIVE_EVENTS_MAX ? (size_t)n : ACTIVE_EVENTS_MAX;
}

static void mark_unknown(struct segment *g, uint64_t from, uint64_t to)
{
	for (uint64_t seq = from; seq < to && seq - g->base < segment_sequence_count(g); seq++)
		g->offset[seq - g->base] = OFFSET_UNKNOWN;
}

/*
 * Computes the offsets by scanning the mapped segment.  Removed and damaged events get offset 0,
 * except that damaged events in a compacted segment get OFFSET_UNKNOWN.
 */
static int scan_offsets(struct evlog *s, struct segment *g, struct err *e)
{
	const struct mapping *m = g->map;
	size_t count = segment_sequence_count(g);
	size_t at = FRAME_HEAD_LEN;
	uint64_t next = g->base;
	/* True if invalid bytes were skipped since the last valid frame. */
	bool skipped_garbage = false;
	struct frame_seal seal;
	struct frame f;

	g->offset = calloc(count, sizeof(*g->offset));
	if (g->offset == NULL)
		return err_set(e, ENOMEM, "out of memory");
	g->offset_mapped = 0;
	while (at < m->size) {
		if (frame_parse_header(m->p + at, m->size - at, s->salt, &f) != FRAME_OK) {
			if (at + FRAME_SEAL_LEN == m->size &&
			    frame_get_seal(m->p + at, FRAME_SEAL_LEN, s->salt, &seal) == FRAME_OK)
				break;
			at = find_next_valid_frame(m->p, m->size, at, 0, s->salt, &f);
			skipped_garbage = true;
			continue;
		}
		if (f.seq >= g->base && f.seq - g->base < count) {
			if (m->gaps && skipped_garbage)
				mark_unknown(g, next, f.seq);
			g->offset[f.seq - g->base] = (uint32_t)at;
			next = f.seq + 1;
		}
		skipped_garbage = false;
		at += f.len;
	}
	if (m->gaps && skipped_garbage)
		mark_unknown(g, next, g->last + 1);
	return 0;
}

/* Returns true if the segment's file has not been replaced since it was mapped. */
static bool is_mapping_current(const struct evlog *s, const struct segment *g)
{
	struct stat st;

	return segment_stat(s, g->base, &st) && st.st_ino == g->map->ino;
}

int offsets_rebuild(struct evlog *s, struct segment *g, struct err *e)
{
	size_t count = segment_sequence_count(g);
	struct err ignored;

	offsets_drop(g);
	if (scan_offsets(s, g, e) < 0)
		return -1;
	/*
	 * Save the offsets for later readers.  If that fails, this process still has them in
	 * memory.
	 */
	if (s->writable && !s->no_recover && is_mapping_current(s, g))
		(void)segment_write_offsets(s, g->base, g->offset, count, g->map->size,
		                            g->map->gaps ? g->map->gone : 0, &ignored);
	return 0;
}

/*
 * Returns true if the offsets file of a compacted segment is intact and belongs to the mapped
 * version of that segment.
 */
static bool offsets_trailer_matches(const void *file, size_t count, const struct mapping *m)
{
	const struct offsets_trailer t = make_trailer(file, count, m->size, m->gone);

	return memcmp((const char *)file + count * sizeof(uint32_t), &t, sizeof(t)) == 0;
}

int offsets_load(struct evlog *s, struct segment *g, struct err *e)
{
	size_t count = segment_sequence_count(g);
	size_t size =
	    count * sizeof(*g->offset) + (g->map->gaps ? sizeof(struct offsets_trailer) : 0);
	char name[RUN_NAME_MAX];
	struct stat st;
	void *map = MAP_FAILED;
	int fd;

	offsets_name(name, g->base);
	fd = untrusted_open(&io_os, s->index_dir, name, O_RDONLY, 0, e);
	if (fd >= 0) {
		if (fstat(fd, &st) == 0 && (size_t)st.st_size == size)
			map = mmap(NULL, size, PROT_READ, MAP_SHARED, fd, 0);
		close(fd);
	}
	if (map != MAP_FAILED && g->map->gaps && !offsets_trailer_matches(map, count, g->map)) {
		munmap(map, size);
		map = MAP_FAILED;
	}
	if (map == MAP_FAILED)
		return offsets_rebuild(s, g, e);
	g->offset = map;
	g->offset_mapped = size;
	return 0;
}
