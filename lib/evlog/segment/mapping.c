/* mapping: maps sealed segments into memory. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "evlog/segment/stray.h"
#include "evlog/store/low_memory.h"
#include "evlog/store/store_impl.h"
#include "os/access/untrusted.h"
#include "os/limit.h"

/* If the address space is limited, mapped segments may use a quarter of it. */
#define ADDRESS_SHARE 4

void segment_release(struct evlog *s, struct segment *g)
{
	s->last.seq = 0; /* The cached frame may point into this mapping. */
	mapping_unref(g->map);
	g->map = NULL;
	offsets_drop(g);
}

void mapping_unref(struct mapping *m)
{
	if (m == NULL || --m->refs > 0)
		return;
	munmap((void *)(uintptr_t)m->p, m->size);
	free(m);
}

/*
 * Finds out whether compaction has removed events from the segment.  Both the header and the seal
 * record this, in case one of them is damaged.  If the file size differs from the size in the seal,
 * intended gaps cannot be told from lost events, so no gaps are accepted.
 */
void mapping_detect_gaps(const struct evlog *s, struct mapping *m)
{
	struct frame_head head = {.gone = 0};
	struct frame_seal seal = {.gone = 0};
	bool sealed = m->size >= FRAME_HEAD_LEN + FRAME_SEAL_LEN &&
	              frame_get_seal(m->p + m->size - FRAME_SEAL_LEN, FRAME_SEAL_LEN, s->salt,
	                             &seal) == FRAME_OK;

	m->gone = frame_get_head(m->p, m->size, &head) ? head.gone : sealed ? seal.gone : 0;
	m->gaps = m->gone > 0 && !(sealed && seal.bytes != m->size);
}

/*
 * Unmaps the least recently used segments to make room for `size` more bytes.  This matters only if
 * the address space is limited (ulimit -v), or after evlog_use_low_memory().  The two most recently
 * used segments always stay mapped, because the caller may still hold a frame from the previous
 * segment.
 */
static void evict_mappings(struct evlog *s, const struct segment *wanted, size_t size)
{
	if (s->map_max == 0)
		s->map_max = limit_address_space() / ADDRESS_SHARE;
	while (s->map_max < SIZE_MAX / ADDRESS_SHARE) {
		struct segment *oldest = NULL;
		size_t mapped = size;

		for (size_t i = 0; i < s->segment_count; i++) {
			struct segment *g = &s->segments[i];

			if (g->map == NULL || g == wanted)
				continue;
			mapped += g->map->size + g->offset_mapped;
			if (g->used + 1 < s->use_clock &&
			    (oldest == NULL || g->used < oldest->used))
				oldest = g;
		}
		if (mapped <= s->map_max || oldest == NULL)
			return;
		segment_release(s, oldest);
	}
}

void evlog_use_low_memory(struct evlog *s)
{
	s->is_low_memory = true;
	s->map_max = 1;
}

/*
 * Drops the pages of the segments that evict_mappings() has kept.  Pointers into them stay valid,
 * because the kernel reads a page again when it is used.
 */
static void drop_resident_pages(const struct evlog *s)
{
	for (size_t i = 0; i < s->segment_count; i++) {
		const struct mapping *m = s->segments[i].map;

		if (m != NULL)
			(void)madvise((void *)(uintptr_t)m->p, m->size, MADV_DONTNEED);
	}
	if (s->log_map != NULL)
		(void)madvise((void *)(uintptr_t)s->log_map, s->log_map_size, MADV_DONTNEED);
}

int segment_map(struct evlog *s, struct segment *g, struct err *e)
{
	char name[SEGMENT_NAME_MAX];
	struct mapping *m;
	struct stat st;
	void *p;
	int fd;

	segment_mark_used(s, g);
	if (g->map != NULL)
		return 0;
	if (stray_refuse_overlap(s, g, e) < 0)
		return -1;
	segment_name(name, g->base);
	fd = untrusted_open(&io_os, s->log_dir, name, O_RDONLY, 0, e);
	if (fd < 0)
		return -1;
	if (fstat(fd, &st) < 0 || st.st_size < FRAME_HEAD_LEN || st.st_size > SEGMENT_FILE_MAX) {
		close(fd);
		return err_set(e, EVLOG_DAMAGED, "'log/%s' has an invalid size for a segment",
		               name);
	}
	evict_mappings(s, g, (size_t)st.st_size);
	if (s->is_low_memory)
		drop_resident_pages(s);
	m = calloc(1, sizeof(*m));
	p = m == NULL ? MAP_FAILED : mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_SHARED, fd, 0);
	close(fd);
	if (m == NULL || p == MAP_FAILED) {
		free(m);
		return err_sys(e, "map 'log/%s'", name);
	}
	*m = (struct mapping){.p = p, .size = (size_t)st.st_size, .ino = st.st_ino, .refs = 1};
	mapping_detect_gaps(s, m);
	g->map = m;
	return 0;
}
