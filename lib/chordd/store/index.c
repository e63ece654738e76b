#include "chordd/store/index.h"

#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/le.h"

/* ---- Checksums. */

void chord_sum_add(struct chord_sum *s, const struct chord_id *id, const struct chord_version *v)
{
	/*
	 * These hash keys need not be secret.  An attacker who could craft a collision must be able
	 * to write records, and could then make the two sets equal anyway.
	 */
	static const unsigned char key[2][HASH_SIP_KEY_LEN + 1] = {"chord sum, first",
	                                                           "chord sum, other"};
	unsigned char bytes[CHORD_ID_BYTES + 16];

	chord_id_to_bytes(bytes, id);
	le_put64(bytes + CHORD_ID_BYTES, v->time);
	le_put64(bytes + CHORD_ID_BYTES + 8, v->write_id);
	s->records++;
	for (int i = 0; i < 2; i++)
		s->mix[i] += hash_sip(key[i], bytes, sizeof(bytes));
}

static void subtract_entry_checksum(struct chord_sum *from, const struct chord_entry *entry)
{
	struct chord_sum s = {0};

	chord_sum_add(&s, &entry->id, &entry->version);
	from->records -= s.records;
	from->mix[0] -= s.mix[0];
	from->mix[1] -= s.mix[1];
}

/* Recomputes b->forget_ms after the entries of the bucket have changed. */
static void update_bucket_forget_time(struct chord_bucket *b)
{
	uint64_t first = UINT64_MAX;

	for (uint32_t i = 0; i < b->count; i++)
		if (b->entry[i].expires_ms != 0 && b->entry[i].expires_ms < first)
			first = b->entry[i].expires_ms;
	b->forget_ms = first < UINT64_MAX - CHORD_GRACE_MS ? first + CHORD_GRACE_MS : 0;
}

/* Adds the entries [from, to) of a bucket to the checksum `s`, skipping forgotten records. */
static void checksum_bucket_range(struct chord_sum *s, const struct chord_bucket *b, uint32_t from,
                                  uint32_t to, uint64_t now_ms)
{
	if (from == 0 && to == b->count && (b->forget_ms == 0 || now_ms < b->forget_ms)) {
		s->records += b->sum.records;
		s->mix[0] += b->sum.mix[0];
		s->mix[1] += b->sum.mix[1];
		return;
	}
	for (uint32_t i = from; i < to; i++)
		if (!chord_is_forgotten(b->entry[i].expires_ms, now_ms))
			chord_sum_add(s, &b->entry[i].id, &b->entry[i].version);
}

/* ---- Entries. */

static size_t index_bucket_of_id(const struct chord_id *id)
{
	return id->w[0] >> 52;
}

/*
 * Returns the number of entries in the bucket whose id is less than `id`, or less than or equal to
 * it if `with_equal` is set.
 */
static uint32_t search_index_bucket(const struct chord_bucket *b, const struct chord_id *id,
                                    bool with_equal)
{
	uint32_t low = 0;
	uint32_t high = b->count;

	while (low < high) {
		uint32_t middle = (low + high) / 2;
		const struct chord_id *at = &b->entry[middle].id;

		if (chord_id_less(at, id) || (with_equal && chord_id_equal(at, id)))
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

void chord_index_done(struct chord_index *ix)
{
	for (size_t i = 0; i < CHORD_INDEX_BUCKETS; i++) {
		free(ix->bucket[i].entry);
		name_order_done(&ix->bucket[i].names);
	}
	memset(ix, 0, sizeof(*ix));
}

struct chord_entry *chord_index_find(const struct chord_index *ix, const struct chord_id *id)
{
	const struct chord_bucket *b = &ix->bucket[index_bucket_of_id(id)];
	uint32_t at = search_index_bucket(b, id, false);

	return at < b->count && chord_id_equal(&b->entry[at].id, id) ? &b->entry[at] : NULL;
}

struct chord_entry *chord_index_put(struct chord_index *ix, const struct chord_entry *entry,
                                    struct span name)
{
	struct chord_bucket *b = &ix->bucket[index_bucket_of_id(&entry->id)];
	uint32_t at = search_index_bucket(b, &entry->id, false);

	if (at < b->count && chord_id_equal(&b->entry[at].id, &entry->id)) {
		if (!name_order_set(&b->names, at, name))
			return NULL;
		subtract_entry_checksum(&b->sum, &b->entry[at]);
		b->entry[at] = *entry;
		chord_sum_add(&b->sum, &entry->id, &entry->version);
		update_bucket_forget_time(b);
		return &b->entry[at];
	}
	if (b->count == b->capacity) {
		uint32_t room = b->capacity == 0 ? 4 : b->capacity + b->capacity / 2;
		struct chord_entry *grown = realloc(b->entry, room * sizeof(b->entry[0]));

		if (grown == NULL)
			return NULL;
		b->entry = grown;
		b->capacity = room;
	}
	name_order_insert_position(&b->names, at);
	if (!name_order_set(&b->names, at, name)) {
		name_order_remove_position(&b->names, at);
		return NULL;
	}
	memmove(&b->entry[at + 1], &b->entry[at], (b->count - at) * sizeof(b->entry[0]));
	b->entry[at] = *entry;
	b->count++;
	ix->count++;
	chord_sum_add(&b->sum, &entry->id, &entry->version);
	update_bucket_forget_time(b);
	return &b->entry[at];
}

void chord_index_remove(struct chord_index *ix, struct chord_entry *entry)
{
	struct chord_bucket *b = &ix->bucket[index_bucket_of_id(&entry->id)];
	size_t at = (size_t)(entry - b->entry);

	subtract_entry_checksum(&b->sum, entry);
	name_order_remove_position(&b->names, (uint32_t)at);
	b->count--;
	ix->count--;
	memmove(entry, entry + 1, (b->count - at) * sizeof(b->entry[0]));
	update_bucket_forget_time(b);
}

/*
 * Returns the first entry after `id`, wrapping around at the end of the ring, or NULL if the index
 * is empty.
 */
static struct chord_entry *first_entry_after(const struct chord_index *ix,
                                             const struct chord_id *id)
{
	size_t first = index_bucket_of_id(id);
	uint32_t at = search_index_bucket(&ix->bucket[first], id, true);

	for (size_t i = 0; i <= CHORD_INDEX_BUCKETS; i++) {
		const struct chord_bucket *b = &ix->bucket[(first + i) % CHORD_INDEX_BUCKETS];

		if (at < b->count)
			return &b->entry[at];
		at = 0;
	}
	return NULL;
}

struct chord_entry *chord_index_first(const struct chord_index *ix, const struct chord_arc *arc)
{
	struct chord_entry *found = first_entry_after(ix, &arc->from);

	return found != NULL && chord_arc_contains(arc, &found->id) ? found : NULL;
}

struct chord_entry *chord_index_next(const struct chord_index *ix, const struct chord_arc *arc,
                                     const struct chord_id *after)
{
	const struct chord_arc rest = {*after, arc->to};

	return chord_id_equal(after, &arc->to) ? NULL : chord_index_first(ix, &rest);
}

struct chord_entry *chord_index_first_named(const struct chord_index *ix,
                                            const struct chord_arc *arc, struct span prefix)
{
	size_t first = index_bucket_of_id(&arc->from);
	size_t last = index_bucket_of_id(&arc->to);
	uint32_t from = search_index_bucket(&ix->bucket[first], &arc->from, true);

	if (!chord_id_less(&arc->from, &arc->to))
		last += CHORD_INDEX_BUCKETS;
	for (size_t i = first; i <= last; i++, from = 0) {
		const struct chord_bucket *b = &ix->bucket[i % CHORD_INDEX_BUCKETS];
		uint32_t at = name_order_find(&b->names, prefix, from);

		if (at != NAME_ORDER_NONE)
			return chord_arc_contains(arc, &b->entry[at].id) ? &b->entry[at] : NULL;
	}
	return NULL;
}

void chord_index_sum(const struct chord_index *ix, const struct chord_arc *arc, uint64_t now_ms,
                     struct chord_sum *ret)
{
	size_t first = index_bucket_of_id(&arc->from);
	size_t last = index_bucket_of_id(&arc->to);
	const struct chord_bucket *b = &ix->bucket[first];
	uint32_t begin = search_index_bucket(b, &arc->from, true);

	*ret = (struct chord_sum){.records = 0};
	if (first == last && chord_id_less(&arc->from, &arc->to)) {
		checksum_bucket_range(ret, b, begin, search_index_bucket(b, &arc->to, true),
		                      now_ms);
		return;
	}
	/*
	 * Add the rest of the first bucket, all buckets in between, and the start of the last
	 * bucket.  If the arc wraps around, the last bucket may be the same as the first.
	 */
	checksum_bucket_range(ret, b, begin, b->count, now_ms);
	for (size_t i = (first + 1) % CHORD_INDEX_BUCKETS; i != last;
	     i = (i + 1) % CHORD_INDEX_BUCKETS)
		checksum_bucket_range(ret, &ix->bucket[i], 0, ix->bucket[i].count, now_ms);
	b = &ix->bucket[last];
	checksum_bucket_range(ret, b, 0, search_index_bucket(b, &arc->to, true), now_ms);
}
