/*
 * store_compact: copies the live records of the oldest segment to the newest segment, and then
 * removes the oldest.
 */
#include <errno.h>
#include <stdlib.h>

#include "chordd/store/store_impl.h"

/* Number of index buckets that each compaction step checks for expired records. */
#define SWEEP_BUCKETS 64

/*
 * Subtracts newly expired records from the live bytes, because compaction will rewrite them without
 * their values.  A deletion stays live until it is forgotten, or it would be copied endlessly.
 */
static void sweep_expired_entries(struct chord_store *s, uint64_t now_ms)
{
	for (int i = 0; i < SWEEP_BUCKETS; i++) {
		struct chord_bucket *b =
		    &s->index.bucket[s->next_sweep_bucket++ % CHORD_INDEX_BUCKETS];

		for (uint32_t k = 0; k < b->count; k++) {
			struct chord_entry *entry = &b->entry[k];

			if (entry->expired || !chord_has_expired(entry->expires_ms, now_ms) ||
			    (entry->deleted && !chord_is_forgotten(entry->expires_ms, now_ms)))
				continue;
			entry->expired = true;
			s->stat.live_bytes -= entry->len;
		}
	}
}

static int copy_live_record(struct chord_store *s, const struct chord_record *r, uint64_t offset,
                            uint64_t now_ms, struct err *e)
{
	struct chord_entry *entry = chord_index_find(&s->index, &r->id);
	struct chord_record kept = *r;

	if (entry == NULL || entry->segment != s->segment[0].number || entry->offset != offset)
		return 0;
	if (chord_is_forgotten(entry->expires_ms, now_ms)) {
		chord_store_remove_entry(s, entry);
		return 0;
	}
	if (chord_has_expired(kept.expires_ms, now_ms)) {
		kept.deleted = true;
		kept.is_head = false;
		kept.value = (struct span){"", 0};
	}
	return chord_store_append(s, &kept, e);
}

static int start_segment_compaction(struct chord_store *s, struct err *e)
{
	s->compaction = malloc(sizeof(*s->compaction));
	if (s->compaction == NULL)
		return err_set(e, ENOMEM, "out of memory");
	chord_scan_begin(s->compaction, s->cfg.io, s->segment[0].fd, s->cfg.salt,
	                 s->segment[0].used);
	s->compaction_valid_bytes = SEGMENT_HEAD;
	return 0;
}

/*
 * Removes the index entries that still point into the oldest segment after all of its readable
 * records were copied.  Their records were damaged after the store was opened.  Without an entry,
 * the next comparison with another node restores such a record.
 */
static void drop_unreadable_records(struct chord_store *s)
{
	for (size_t i = 0; i < CHORD_INDEX_BUCKETS; i++) {
		struct chord_bucket *b = &s->index.bucket[i];

		for (uint32_t k = b->count; k-- > 0;)
			if (b->entry[k].segment == s->segment[0].number) {
				s->stat.damaged++;
				chord_store_remove_entry(s, &b->entry[k]);
			}
	}
}

/* Removes the oldest segment.  The copies of all its live records must be durable. */
static int remove_compacted_segment(struct chord_store *s, struct err *e)
{
	struct record_segment *oldest = &s->segment[0];
	char name[SEGMENT_NAME_LEN + 1];

	if (s->compaction_valid_bytes != oldest->used)
		drop_unreadable_records(s);
	chord_scan_done(s->compaction);
	free(s->compaction);
	s->compaction = NULL;
	s->compaction_written = 0;
	chord_segment_name(name, oldest->number);
	if (s->cfg.io->unlinkat(s->cfg.dir, name) < 0)
		return err_sys(e, "remove '%s'", name);
	file_close(s->cfg.io, oldest->fd);
	s->stat.bytes -= oldest->used;
	s->segments--;
	memmove(oldest, oldest + 1, s->segments * sizeof(*oldest));
	return 0;
}

static bool is_store_compaction_due(const struct chord_store *s)
{
	const uint64_t dead = s->stat.bytes - s->stat.live_bytes;

	if (s->segments < 2)
		return false;
	if (dead >= s->stat.live_bytes)
		return true;
	/* A compaction that cannot finish would only use up the remaining space. */
	return !chord_store_can_grow(s, dead, false) && dead > chord_store_segment_limit(s) / 2 &&
	       s->stat.bytes + s->segment[0].used <= s->capacity;
}

int chord_store_compact_step(struct chord_store *s, uint64_t now_ms, uint32_t bytes, struct err *e)
{
	struct chord_record r;
	uint64_t until;
	uint32_t len;
	int found = 1;

	sweep_expired_entries(s, now_ms);
	if (s->compaction_written != 0) {
		if (s->stat.durable < s->compaction_written || s->syncing)
			return 1;
		return remove_compacted_segment(s, e) < 0 ? -1 : 1;
	}
	if (s->compaction == NULL) {
		if (!is_store_compaction_due(s))
			return 0;
		if (start_segment_compaction(s, e) < 0)
			return -1;
	}
	until = s->compaction->at + bytes;
	while (s->compaction->at < until &&
	       (found = chord_scan_next(s->compaction, &r, &len, e)) > 0) {
		if (copy_live_record(s, &r, s->compaction->offset, now_ms, e) < 0) {
			/* The disk may only be full, so the next step retries this record. */
			s->compaction->at = s->compaction->offset;
			return -1;
		}
		s->compaction_valid_bytes += len;
	}
	if (found == 0)
		s->compaction_written = s->stat.written;
	return found < 0 ? -1 : 1;
}
