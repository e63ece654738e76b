#include "chordd/store/store.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#include "base/array_grow.h"
#include "base/hash.h"
#include "base/le_buf.h"
#include "base/text.h"
#include "chordd/store/store_impl.h"

#define SMALL_SEGMENT      (UINT64_C(4) << 20)
#define SEGMENTS_PER_STORE 32

/* ---- Disk space. */

uint64_t chord_store_segment_limit(const struct chord_store *s)
{
	const uint64_t share = s->stat.bytes / SEGMENTS_PER_STORE;
	const uint64_t limit = share > SMALL_SEGMENT ? share : SMALL_SEGMENT;

	return limit < s->cfg.segment_size ? limit : s->cfg.segment_size;
}

void chord_store_set_free_space(struct chord_store *s, uint64_t bytes)
{
	s->capacity = s->stat.bytes + bytes;
}

bool chord_store_is_filled(const struct chord_store *s, unsigned percent)
{
	return s->stat.live_bytes > s->capacity / 100 * percent;
}

bool chord_store_has_large_values(const struct chord_store *s)
{
	return s->has_large_values;
}

/* Deletions may use a part of the reserve, because they let compaction free space. */
bool chord_store_can_grow(const struct chord_store *s, uint64_t bytes, bool is_deletion)
{
	const uint64_t segment = s->segments > 1 ? chord_store_segment_limit(s) : 0;
	const uint64_t reserve = is_deletion ? segment + segment / 4 : 2 * segment;

	return s->stat.bytes + bytes + reserve <= s->capacity;
}

/* ---- Segments. */

void chord_segment_name(char to[SEGMENT_NAME_LEN + 1], uint64_t number)
{
	text_put_hex(to, number, 16);
	memcpy(to + 16, ".records", 9);
}

int chord_store_grow_segments(struct chord_store *s, struct err *e)
{
	size_t room = s->room == 0 ? 16 : 2 * s->room;
	bool failed = false;

	if (s->segments < s->room)
		return 0;
	s->segment = array_grow(s->segment, s->room, room, sizeof(*s->segment), &failed);
	if (failed)
		return err_set(e, ENOMEM, "out of memory");
	s->room = room;
	return 0;
}

int chord_store_add_segment(struct chord_store *s, struct err *e)
{
	uint64_t number = s->segments > 0 ? s->segment[s->segments - 1].number + 1 : 1;
	char name[SEGMENT_NAME_LEN + 1];
	char head[SEGMENT_HEAD] = SEGMENT_MAGIC;
	int fd;

	if (chord_store_grow_segments(s, e) < 0)
		return -1;
	chord_segment_name(name, number);
	fd = file_open_new(s->cfg.io, s->cfg.dir, name, 0600, e);
	if (fd < 0)
		return -1;
	le_put32(head + 8, s->has_large_values ? SEGMENT_VERSION_LARGE : SEGMENT_VERSION);
	le_put32(head + 12, s->cfg.salt);
	le_put64(head + 16, number);
	le_put32(head + 28, crc32c(0, head, 28));
	if (file_write_all(s->cfg.io, fd, head, sizeof(head), 0, e) < 0) {
		file_close(s->cfg.io, fd);
		(void)s->cfg.io->unlinkat(s->cfg.dir, name);
		return -1;
	}
	s->segment[s->segments++] = (struct record_segment){
	    .number = number, .fd = fd, .used = SEGMENT_HEAD, .dirty = true};
	s->stat.bytes += SEGMENT_HEAD;
	s->dir_dirty = true;
	return 0;
}

/* ---- Writing records. */

static int encode_store_frame(struct buf *b, const struct chord_record *r, uint32_t salt,
                              struct err *e)
{
	char head[FRAME_HEAD] = {0};
	static const char zeros[FRAME_ALIGN];

	buf_clear(b);
	buf_add(b, head, sizeof(head));
	chord_record_encode(b, r);
	if (buf_ok(b, e) < 0)
		return -1;
	le_put32(head + 4, (uint32_t)(b->len - FRAME_HEAD));
	le_put32(head + 8, crc32c(salt, b->data + FRAME_HEAD, b->len - FRAME_HEAD));
	le_put32(head, crc32c(salt, head + 4, FRAME_HEAD - 4));
	memcpy(b->data, head, sizeof(head));
	buf_add(b, zeros, (size_t)(chord_frame_padded_len(b->len) - b->len));
	return buf_ok(b, e);
}

void chord_store_remove_entry(struct chord_store *s, struct chord_entry *entry)
{
	if (!entry->expired)
		s->stat.live_bytes -= entry->len;
	chord_index_remove(&s->index, entry);
}

int chord_store_index_record(struct chord_store *s, const struct chord_record *r,
                             struct chord_frame_place place, struct err *e)
{
	const struct chord_entry entry = {.id = r->id,
	                                  .version = r->version,
	                                  .expires_ms = r->expires_ms,
	                                  .segment = place.segment,
	                                  .offset = (uint32_t)place.offset,
	                                  .len = (uint32_t)place.len,
	                                  .kind = (uint8_t)r->kind,
	                                  .deleted = r->deleted,
	                                  .is_head = r->is_head && !r->deleted,
	                                  .is_cached = r->is_cached && !r->deleted};
	const struct chord_entry *old = chord_index_find(&s->index, &r->id);
	uint64_t freed = old == NULL || old->expired ? 0 : old->len;
	bool is_listed = r->kind == CHORD_NAME && !r->deleted;

	if (chord_index_put(&s->index, &entry, is_listed ? r->name : span_str("")) == NULL)
		return err_set(e, ENOMEM, "out of memory");
	s->stat.live_bytes += entry.len - freed;
	s->stat.cached_writes += entry.is_cached;
	chord_clock_observe(&s->stat.newest, r->version.time);
	return 0;
}

int chord_store_append(struct chord_store *s, const struct chord_record *r, struct err *e)
{
	const bool is_first_large = chord_record_is_large(r) && !s->has_large_values;
	struct record_segment *at = &s->segment[s->segments - 1];
	struct chord_frame_place place;

	if (encode_store_frame(&s->frame, r, s->cfg.salt, e) < 0)
		return -1;
	if (is_first_large ||
	    (at->used > SEGMENT_HEAD && at->used + s->frame.len > chord_store_segment_limit(s))) {
		s->has_large_values |= is_first_large;
		if (chord_store_add_segment(s, e) < 0) {
			s->has_large_values &= !is_first_large;
			return -1;
		}
		at = &s->segment[s->segments - 1];
	}
	if (file_write_all(s->cfg.io, at->fd, s->frame.data, s->frame.len, (off_t)at->used, e) < 0)
		return -1;
	place = (struct chord_frame_place){at->number, at->used, s->frame.len};
	at->used += s->frame.len;
	at->dirty = true;
	s->stat.bytes += s->frame.len;
	s->stat.written++;
	return chord_store_index_record(s, r, place, e);
}

int chord_store_put(struct chord_store *s, const struct chord_record *r, struct err *e)
{
	const struct chord_entry *old = chord_index_find(&s->index, &r->id);

	if (old != NULL && chord_version_compare(&old->version, &r->version) >= 0)
		return 0;
	if (!chord_store_can_grow(s, r->value.len, r->deleted))
		return err_set(e, ENOSPC,
		               "no space is left, apart from the reserve for compaction");
	return chord_store_append(s, r, e) < 0 ? -1 : 1;
}

/* A trial write also detects quotas and file size limits, which statvfs() does not show. */
bool chord_store_has_space(struct chord_store *s)
{
	static const char zeros[4096];
	const struct record_segment *at = &s->segment[s->segments - 1];
	struct err ignored;
	int r = 0;

	if (!chord_store_can_grow(s, FRAME_MAX, false))
		return false;
	for (size_t i = 0; r == 0 && i < FRAME_MAX; i += sizeof(zeros))
		r = file_write_all(s->cfg.io, at->fd, zeros, sizeof(zeros), (off_t)(at->used + i),
		                   &ignored);
	return s->cfg.io->ftruncate(at->fd, (off_t)at->used) == 0 && r == 0;
}

/* ---- Reading records. */

static const struct record_segment *find_record_segment(const struct chord_store *s,
                                                        uint64_t number)
{
	size_t low = 0;
	size_t high = s->segments;

	while (high - low > 1) {
		size_t middle = (low + high) / 2;

		if (s->segment[middle].number <= number)
			low = middle;
		else
			high = middle;
	}
	assert(s->segment[low].number == number);
	return &s->segment[low];
}

int chord_store_read(struct chord_store *s, const struct chord_id *id, struct buf *room,
                     struct chord_record *ret, struct err *e)
{
	struct chord_entry *entry = chord_index_find(&s->index, id);
	ssize_t n;

	if (entry == NULL)
		return 0;
	buf_clear(room);
	if (buf_reserve(room, entry->len) == NULL)
		return buf_ok(room, e);
	n = file_read_at(s->cfg.io, find_record_segment(s, entry->segment)->fd, room->data,
	                 entry->len, entry->offset, e);
	if (n == (ssize_t)entry->len &&
	    chord_frame_decode((struct span){room->data, entry->len}, s->cfg.salt, ret) &&
	    chord_id_equal(&ret->id, id) &&
	    chord_version_compare(&ret->version, &entry->version) == 0)
		return 1;
	/*
	 * A read error is treated like a bad checksum: either way this copy of the record is lost.
	 */
	s->stat.damaged++;
	chord_store_remove_entry(s, entry);
	return 0;
}

struct span chord_store_read_name(const struct chord_store *s, const struct chord_id *id,
                                  char room[CHORD_LABEL_MAX])
{
	const struct chord_entry *entry = chord_index_find(&s->index, id);
	char bytes[2 + CHORD_LABEL_MAX] = {0};
	struct chord_record r = {.id = *id, .name = {room, 0}};
	struct err ignored;

	if (entry == NULL || entry->kind == CHORD_VALUE ||
	    file_read_at(s->cfg.io, find_record_segment(s, entry->segment)->fd, bytes,
	                 sizeof(bytes), entry->offset + FRAME_HEAD + CHORD_RECORD_HEAD - 2,
	                 &ignored) < 2)
		return span_str("");
	r.kind = (enum chord_kind)entry->kind;
	r.name.len = le_get16(bytes);
	memcpy(room, bytes + 2, CHORD_LABEL_MAX);
	/* The checksum covers the value too, so the id has to verify the name. */
	if (r.name.len > CHORD_LABEL_MAX ||
	    (r.kind == CHORD_PIECE && r.name.len <= CHORD_LABEL_HEAD) ||
	    !chord_record_id_is_valid(&r))
		return span_str("");
	return r.name;
}

void chord_store_drop(struct chord_store *s, const struct chord_id *id)
{
	const struct chord_record marker = {.kind = CHORD_VALUE,
	                                    .deleted = true,
	                                    .id = *id,
	                                    .version = DROP_MARKER_VERSION,
	                                    .expires_ms = 1};
	struct err ignored;

	if (chord_store_can_grow(s, 0, true) && chord_store_append(s, &marker, &ignored) == 0)
		chord_store_remove_entry(s, chord_index_find(&s->index, id));
}

/* ---- Syncs. */

bool chord_store_sync_begin(struct chord_store *s)
{
	if (s->syncing || s->stat.durable == s->stat.written)
		return false;
	if (s->sync_room < s->segments) {
		bool failed = false;

		s->sync_fd =
		    array_grow(s->sync_fd, s->sync_room, s->room, sizeof(*s->sync_fd), &failed);
		if (failed)
			return false; /* Out of memory.  The next call tries again. */
		s->sync_room = s->room;
	}
	s->syncs = 0;
	for (size_t i = 0; i < s->segments; i++)
		if (s->segment[i].dirty) {
			s->sync_fd[s->syncs++] = s->segment[i].fd;
			s->segment[i].dirty = false;
		}
	s->sync_dir = s->dir_dirty;
	s->dir_dirty = false;
	s->sync_written = s->stat.written;
	s->syncing = true;
	return true;
}

int chord_store_sync_run(struct chord_store *s, struct err *e)
{
	for (size_t i = 0; i < s->syncs; i++)
		if (s->cfg.io->fdatasync(s->sync_fd[i]) < 0)
			return err_sys(e, "sync the records");
	return s->sync_dir ? file_sync_dir(s->cfg.io, s->cfg.dir, e) : 0;
}

void chord_store_sync_end(struct chord_store *s)
{
	s->syncing = false;
	s->stat.durable = s->sync_written;
}

int chord_store_sync(struct chord_store *s, struct err *e)
{
	if (!chord_store_sync_begin(s))
		return s->stat.durable == s->stat.written ? 0 : err_set(e, ENOMEM, "out of memory");
	if (chord_store_sync_run(s, e) < 0)
		return -1;
	chord_store_sync_end(s);
	return 0;
}

/* ---- Statistics and access to the index. */

struct chord_store_stat chord_store_get_stat(const struct chord_store *s)
{
	struct chord_store_stat stat = s->stat;

	stat.records = s->index.count;
	stat.segments = s->segments;
	return stat;
}

const struct chord_index *chord_store_index(const struct chord_store *s)
{
	return &s->index;
}
