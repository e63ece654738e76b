/*
 * store_recover: opens the record store and recovers it after a crash.
 *
 * Recovery reads the checksum salt from the segment headers, and scans all segments from oldest to
 * newest to rebuild the index.  It skips and counts damaged regions, and truncates a torn write at
 * the end of the last segment.  Finally it syncs everything.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/le.h"
#include "base/text.h"
#include "chordd/store/store_impl.h"

/* ---- Listing the segments. */

static bool parse_record_segment_name(const char *name, uint64_t *ret_number)
{
	return strlen(name) == SEGMENT_NAME_LEN && strcmp(name + 16, ".records") == 0 &&
	       text_get_hex(name, 16, ret_number) == 0 && *ret_number != 0;
}

static int open_record_segment(struct chord_store *s, const char *name, uint64_t number,
                               struct err *e)
{
	off_t size;
	int fd;

	if (chord_store_grow_segments(s, e) < 0)
		return -1;
	fd = file_open(s->cfg.io, s->cfg.dir, name, O_RDWR, 0, e);
	if (fd < 0)
		return -1;
	s->segment[s->segments++] = (struct record_segment){.number = number, .fd = fd};
	if (s->cfg.io->size(fd, &size) < 0)
		return err_sys(e, "stat '%s'", name);
	s->segment[s->segments - 1].used = (uint64_t)size;
	return 0;
}

static int open_record_segments(struct chord_store *s, struct err *e)
{
	struct buf names = {0};
	uint64_t number;
	int r = file_list(s->cfg.io, s->cfg.dir, &names, e);

	/* The numbers have a fixed width, so the names sort like them. */
	buf_sort_names(&names);
	if (r == 0)
		r = buf_ok(&names, e);
	for (const char *name = NULL; r == 0 && span_next_name(buf_span(&names), &name);)
		if (parse_record_segment_name(name, &number))
			r = open_record_segment(s, name, number, e);
	buf_done(&names);
	return r;
}

/* ---- Segment headers. */

enum head { HEAD_BAD, HEAD_OK, HEAD_NEWER };

static int read_record_segment_header(struct chord_store *s, const struct record_segment *at,
                                      enum head *ret, uint32_t *ret_salt, struct err *e)
{
	char head[SEGMENT_HEAD];
	ssize_t n = file_read_at(s->cfg.io, at->fd, head, sizeof(head), 0, e);

	*ret = HEAD_BAD;
	if (n < 0)
		return -1;
	if (n < (ssize_t)sizeof(head) || memcmp(head, SEGMENT_MAGIC, 8) != 0 ||
	    le_get32(head + 28) != crc32c(0, head, 28))
		return 0;
	s->has_large_values |= le_get32(head + 8) == SEGMENT_VERSION_LARGE;
	*ret = le_get32(head + 8) <= SEGMENT_VERSION_LARGE ? HEAD_OK : HEAD_NEWER;
	*ret_salt = le_get32(head + 12);
	return 0;
}

static int mixed_segments_error(uint64_t number, uint64_t other_number, struct err *e)
{
	char name[SEGMENT_NAME_LEN + 1], other_name[SEGMENT_NAME_LEN + 1];

	chord_segment_name(name, number);
	chord_segment_name(other_name, other_number);
	return err_set(e, EXDEV,
	               "the segments '%s' and '%s' belong to different stores; move the files that "
	               "were copied from elsewhere out of 'records'",
	               name, other_name);
}

/*
 * Reads the store's salt from any valid segment header; all segments have the same salt.  Without
 * it, records cannot be distinguished from garbage.  No header is valid if a crash interrupted the
 * creation of the first segment.
 */
static int find_salt(struct chord_store *s, bool *ret_found, struct err *e)
{
	uint64_t source = 0;

	*ret_found = false;
	for (size_t i = 0; i < s->segments; i++) {
		enum head head;
		uint32_t salt;

		if (read_record_segment_header(s, &s->segment[i], &head, &salt, e) < 0)
			return -1;
		if (head == HEAD_NEWER)
			return err_set(e, ENOTSUP,
			               "the records were written in a newer format that this "
			               "version cannot read");
		if (head != HEAD_OK)
			continue;
		/* With the wrong salt, compaction would remove all records as garbage. */
		if (*ret_found && salt != s->cfg.salt)
			return mixed_segments_error(source, s->segment[i].number, e);
		source = s->segment[i].number;
		s->cfg.salt = salt;
		*ret_found = true;
	}
	return 0;
}

/* ---- Records. */

static int index_recovered_record(struct chord_store *s, const struct chord_record *r,
                                  struct chord_frame_place place, struct err *e)
{
	struct chord_entry *old = chord_index_find(&s->index, &r->id);

	if (r->deleted && chord_version_compare(&r->version, &DROP_MARKER_VERSION) == 0) {
		if (old != NULL)
			chord_store_remove_entry(s, old);
		return 0;
	}
	/*
	 * Skip the record only if the index has a newer version.  An equal version is a copy made
	 * by compaction, and must win because the older segment is about to be removed.
	 */
	if (old != NULL && chord_version_compare(&old->version, &r->version) > 0)
		return 0;
	return chord_store_index_record(s, r, place, e);
}

/*
 * Adds all valid records of a segment to the index, and sets *ret_end to the end of the last
 * record.
 */
static int index_record_segment(struct chord_store *s, const struct record_segment *at,
                                uint64_t *ret_end, struct err *e)
{
	struct chord_scan c;
	struct chord_record record;
	uint32_t len;
	int r;

	chord_scan_begin(&c, s->cfg.io, at->fd, s->cfg.salt, at->used);
	*ret_end = SEGMENT_HEAD;
	while ((r = chord_scan_next(&c, &record, &len, e)) > 0) {
		s->stat.damaged += c.skipped > 0;
		*ret_end = c.at;
		r = index_recovered_record(
		    s, &record, (struct chord_frame_place){at->number, c.offset, len}, e);
		if (r < 0)
			break;
	}
	chord_scan_done(&c);
	return r;
}

/* Sets *ret_end to the end of the last record in the last segment. */
static int index_record_segments(struct chord_store *s, uint64_t *ret_end, struct err *e)
{
	for (size_t i = 0; i < s->segments; i++) {
		struct record_segment *at = &s->segment[i];

		if (index_record_segment(s, at, ret_end, e) < 0)
			return -1;
		/*
		 * Compaction removes only the oldest segment, so a gap in the numbers means that a
		 * segment was lost.
		 */
		if (i > 0 && at->number != s->segment[i - 1].number + 1)
			s->stat.damaged++;
		s->stat.bytes += at->used;
		if (*ret_end != at->used && i + 1 < s->segments)
			s->stat.damaged++;
	}
	return 0;
}

/*
 * Repairs the last segment.  Bytes after its last valid record are truncated, so that later appends
 * cannot complete a torn record by accident.  If the segment's header is invalid, a new segment is
 * started instead.
 */
static int repair_last_segment(struct chord_store *s, uint64_t end, struct err *e)
{
	struct record_segment *last = &s->segment[s->segments - 1];
	enum head head;
	uint32_t salt;

	if (read_record_segment_header(s, last, &head, &salt, e) < 0)
		return -1;
	if (head == HEAD_BAD)
		return chord_store_add_segment(s, e);
	if (last->used <= end)
		return 0;
	s->stat.bytes -= last->used - end;
	last->used = end;
	if (s->cfg.io->ftruncate(last->fd, (off_t)last->used) < 0)
		return err_sys(e, "truncate the incomplete record at the end of the last segment");
	return 0;
}

/*
 * Discards all segments when none has a valid header.  A segment that contains more than a header
 * may hold the only copy of its records, so it is renamed instead of removed.
 */
static int discard_segments(struct chord_store *s, struct err *e)
{
	char name[SEGMENT_NAME_LEN + 1];
	char damaged_name[SEGMENT_NAME_LEN + sizeof(".damaged-12345678")];

	while (s->segments > 0) {
		const struct record_segment *last = &s->segment[--s->segments];

		chord_segment_name(name, last->number);
		file_close(s->cfg.io, last->fd);
		if (last->used <= SEGMENT_HEAD) {
			(void)s->cfg.io->unlinkat(s->cfg.dir, name);
			continue;
		}
		snprintf(damaged_name, sizeof(damaged_name), "%s.damaged-%08x", name,
		         (unsigned)s->cfg.salt);
		if (s->cfg.io->renameat(s->cfg.dir, name, s->cfg.dir, damaged_name) < 0)
			return err_sys(e, "rename '%s'", name);
		s->stat.damaged++;
	}
	return 0;
}

static int recover_record_store(struct chord_store *s, struct err *e)
{
	uint64_t end = 0;
	bool has_salt;

	if (open_record_segments(s, e) < 0 || find_salt(s, &has_salt, e) < 0)
		return -1;
	if (!has_salt)
		return discard_segments(s, e) < 0 ? -1 : chord_store_add_segment(s, e);
	return index_record_segments(s, &end, e) < 0 ? -1 : repair_last_segment(s, end, e);
}

/*
 * The previous process may not have synced the records that we have just read.  Sync them now,
 * because we will serve them as durable.
 */
static int sync_recovered_store(struct chord_store *s, struct err *e)
{
	s->stat.written = 1;
	for (size_t i = 0; i < s->segments; i++)
		s->segment[i].dirty = true;
	s->dir_dirty = true;
	return chord_store_sync(s, e);
}

struct chord_store *chord_store_open(const struct chord_store_config *cfg, struct err *e)
{
	struct chord_store *s = calloc(1, sizeof(*s));

	if (s == NULL)
		return err_set(e, ENOMEM, "out of memory"), NULL;
	s->cfg = *cfg;
	s->capacity = UINT64_MAX;
	if (s->cfg.segment_size == 0)
		s->cfg.segment_size = CHORD_SEGMENT_DEFAULT;
	if (recover_record_store(s, e) == 0 && sync_recovered_store(s, e) == 0)
		return s;
	chord_store_close(s);
	return NULL;
}

void chord_store_close(struct chord_store *s)
{
	if (s == NULL)
		return;
	for (size_t i = 0; i < s->segments; i++)
		file_close(s->cfg.io, s->segment[i].fd);
	if (s->compaction != NULL)
		chord_scan_done(s->compaction);
	free(s->compaction);
	free(s->segment);
	free(s->sync_fd);
	buf_done(&s->frame);
	chord_index_done(&s->index);
	free(s);
}
