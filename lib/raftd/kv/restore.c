/*
 * restore: builds a state from a snapshot that comes from the disk or from another node.
 *
 * The input arrives in pieces of any size and is parsed in units: the header, each table's count,
 * each item, and the trailer.  snapshot.h describes the format.
 */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/le_buf.h"
#include "raftd/kv/deferred.h"
#include "raftd/kv/once.h"
#include "raftd/kv/removed.h"
#include "raftd/kv/session.h"
#include "raftd/kv/snapshot.h"
#include "raftd/kv/watch.h"

enum stage { STAGE_HEAD, STAGE_COUNT, STAGE_ITEMS, STAGE_TAIL, STAGE_DONE };

struct kv_restore {
	struct kv *kv; /* The state that is being built. */
	enum stage stage;
	int table, tables;
	uint64_t left;      /* Items of the current table that are still expected. */
	struct span last;   /* The previous key, borrowed from its item, for checking the order. */
	struct buf pending; /* The bytes so far of an incomplete unit. */
	uint32_t crc;
	bool is_checked;
	bool is_dry_run;
	/* In a dry run, the last item, which is kept because `last` points to its key. */
	struct kv_item *last_item;
};

/* Limits on the keys, values and number of records of each table. */
static const struct limit {
	size_t key_min, key_max, value_max;
	uint64_t count_max;
	bool may_lock;
} limits[T_REPLICATED] = {
    [T_ENTRY] = {1, KV_KEY_MAX, KV_VALUE_MAX, UINT64_MAX, true},
    [T_TOMBSTONE] = {1, KV_KEY_MAX, 0, KV_TOMBSTONES_MAX, false},
    [T_SESSION] = {ID_LEN, ID_LEN, UINT16_MAX, KV_SESSIONS_MAX, false},
    [T_DELAY] = {1, KV_KEY_MAX, 0, UINT64_MAX, false},
    [T_CLIENT] = {ID_LEN, ID_LEN, 0, KV_CLIENTS_MAX, false},
    [T_RESULT] = {ID_LEN + 8, ID_LEN + 8, KV_ONCE_RESULT_MAX, UINT64_MAX, false},
    [T_STAGE] = {0, KV_KEY_MAX, KV_VALUE_MAX, UINT64_MAX, true},
};

static_assert(KV_SNAPSHOT_ITEM_LEN + KV_SNAPSHOT_LOCK_LEN + KV_KEY_MAX + KV_VALUE_MAX <=
                  KV_SNAPSHOT_RECORD_MAX,
              "a record fits");

struct kv_restore *kv_restore_begin(void)
{
	struct kv_restore *r = calloc(1, sizeof(*r));

	if (r == NULL)
		return NULL;
	r->kv = kv_new();
	if (r->kv != NULL)
		return r;
	free(r);
	return NULL;
}

struct kv_restore *kv_restore_begin_dry_run(void)
{
	struct kv_restore *r = kv_restore_begin();

	if (r != NULL)
		r->is_dry_run = true;
	return r;
}

void kv_restore_abort(struct kv_restore *r)
{
	if (r == NULL)
		return;
	kv_item_drop(&r->kv->mem, r->last_item);
	kv_free(r->kv);
	buf_done(&r->pending);
	free(r);
}

static int invalid_snapshot_error(struct err *e, const char *what)
{
	return err_set(e, EBADMSG, "restore: %s", what);
}

/* ---- Parsing the units */

static int parse_snapshot_header(struct kv_restore *r, const char *p, struct err *e)
{
	struct kv_state *s = &r->kv->s;
	uint32_t version = le_get32(p + 8);

	if (memcmp(p, KV_SNAPSHOT_MAGIC, 8) != 0)
		return invalid_snapshot_error(
		    e, "not a raftd snapshot; to copy keys from a Consul server, use 'consul kv "
		       "export' and 'raftctl import'");
	if (version > KV_SNAPSHOT_STAGED)
		return err_set(e, ENOTSUP,
		               "restore: unsupported version %u; this program supports up to %d",
		               version, KV_SNAPSHOT_STAGED);
	if (version == 0)
		return invalid_snapshot_error(e, "not a valid snapshot");
	r->tables = version == KV_SNAPSHOT_STAGED ? T_REPLICATED : T_STAGE;
	s->applied = le_get64(p + 12);
	s->clock_ns = le_get64(p + 20);
	s->table_index = le_get64(p + 28);
	s->sessions_index = le_get64(p + 36);
	s->floor = le_get64(p + 44);
	return 0;
}

/* Selects the next unit to expect: another item, the next table's count, or the trailer. */
static void advance_restore_stage(struct kv_restore *r)
{
	if (r->left > 0)
		r->stage = STAGE_ITEMS;
	else if (++r->table < r->tables)
		r->stage = STAGE_COUNT;
	else
		r->stage = STAGE_TAIL;
}

static int parse_table_count(struct kv_restore *r, const char *p, struct err *e)
{
	r->left = le_get64(p);
	if (r->left > limits[r->table].count_max)
		return invalid_snapshot_error(e, "a table has too many records");
	if (r->table == T_STAGE && r->left == 0)
		return invalid_snapshot_error(
		    e, "the format version requires staged keys, but there are none");
	advance_restore_stage(r);
	return 0;
}

/* Adds the records that an item implies to the derived tables of held keys and expiry times. */
static void add_derived_records(struct kv *kv, enum kv_table t, const struct kv_item *it)
{
	static const unsigned char no_session[ID_LEN];
	struct span key = kv_item_key(it);
	struct kv_lock_part lock = kv_item_lock_part(it);
	struct kv_session session;

	if (t == T_ENTRY)
		kv_update_holder(kv, key, no_session, lock.session);
	else if (t == T_TOMBSTONE)
		kv_schedule_expiry(kv, T_DUE_TOMBSTONE, it->create, key);
	else if (t == T_DELAY)
		kv_schedule_expiry(kv, T_DUE_DELAY, it->create, key);
	else if (t == T_CLIENT)
		kv_schedule_expiry(kv, T_DUE_CLIENT, it->create, key);
	else if (t == T_STAGE && it->key_len == 0)
		kv_schedule_expiry(kv, T_DUE_STAGE, it->create, key);
	else if (t == T_SESSION && kv_session_from_item(it, &session) && session.spec.ttl_ns > 0)
		kv_schedule_expiry(kv, T_DUE_SESSION, session.expires_ns, key);
}

static struct kv_lock_part parse_lock_part(struct le_reader *r)
{
	struct kv_lock_part lock = {0};

	lock.flags = le_read64(r);
	lock.lock = le_read64(r);
	lock.fence = le_read64(r);
	le_read_into(r, lock.session, ID_LEN);
	return lock;
}

static int parse_snapshot_item(struct kv_restore *r, const char *p, size_t n, struct err *e)
{
	struct le_reader in = {p + 7, n - 7, false};
	struct kv_item_spec spec = {.create = le_read64(&in)};
	struct kv_item *it;

	spec.modify = le_read64(&in);
	if (p[0] != 0)
		spec.lock = parse_lock_part(&in);
	spec.key = le_read_bytes(&in, le_get16(p + 1));
	spec.value = le_read_bytes(&in, le_get32(p + 3));
	if (r->last.p != NULL && span_compare(r->last, spec.key) >= 0)
		return invalid_snapshot_error(e, "keys are not in order");
	it = kv_item_new(&r->kv->mem, &spec);
	if (it != NULL && it->has_lock != (p[0] != 0)) {
		kv_item_drop(&r->kv->mem, it);
		return invalid_snapshot_error(e, "a record has an empty lock part");
	}
	if (it != NULL && r->is_dry_run) {
		kv_hash_item(r->kv, (enum kv_table)r->table, it);
		kv_item_drop(&r->kv->mem, r->last_item);
		r->last_item = it;
		r->last = kv_item_key(it);
	} else if (it != NULL) {
		r->last = kv_item_key(it);
		add_derived_records(r->kv, (enum kv_table)r->table, it);
		kv_put(r->kv, (enum kv_table)r->table, it);
	}
	if (r->kv->mem.failed)
		return err_set(e, ENOMEM, "restore: out of memory");
	if (--r->left == 0)
		advance_restore_stage(r);
	return 0;
}

static int parse_snapshot_trailer(struct kv_restore *r, const char *p, struct err *e)
{
	if (crc32c(r->crc, p, 8) != le_get32(p + 8))
		return invalid_snapshot_error(e, "the checksum is wrong");
	if (kv_hash(r->kv) != le_get64(p))
		return invalid_snapshot_error(e, "the hash of the restored state does not match");
	r->stage = STAGE_DONE;
	return 0;
}

/* Returns the encoded length of the item whose fixed part is at `p`, or -1 if it is invalid. */
static int64_t snapshot_item_size(const struct kv_restore *r, const char *p, struct err *e)
{
	const struct limit *limit = &limits[r->table];
	size_t key = le_get16(p + 1);
	size_t value = le_get32(p + 3);

	if (p[0] != 0 && (p[0] != 1 || !limit->may_lock))
		return invalid_snapshot_error(e, "a record is of an unknown kind");
	if (key < limit->key_min || key > limit->key_max || value > limit->value_max)
		return invalid_snapshot_error(e, "a key or a value has an invalid length");
	return (int64_t)(KV_SNAPSHOT_ITEM_LEN + (p[0] != 0 ? KV_SNAPSHOT_LOCK_LEN : 0) + key +
	                 value);
}

/*
 * Returns the length of the unit at `p`, or -1 if it is invalid.  If the `n` available bytes do not
 * cover an item's fixed part, returns the length of that part.
 */
static int64_t snapshot_unit_size(const struct kv_restore *r, const char *p, size_t n,
                                  struct err *e)
{
	switch (r->stage) {
	case STAGE_HEAD:
		return KV_SNAPSHOT_HEAD_LEN;
	case STAGE_COUNT:
		return KV_SNAPSHOT_COUNT_LEN;
	case STAGE_ITEMS:
		return n < KV_SNAPSHOT_ITEM_LEN ? KV_SNAPSHOT_ITEM_LEN
		                                : snapshot_item_size(r, p, e);
	case STAGE_TAIL:
		return KV_SNAPSHOT_TAIL_LEN;
	default:
		return invalid_snapshot_error(e, "unexpected data after the end of the snapshot");
	}
}

static int parse_snapshot_unit(struct kv_restore *r, const char *p, size_t n, struct err *e)
{
	if (r->stage == STAGE_TAIL)
		return parse_snapshot_trailer(r, p, e);
	r->crc = crc32c(r->crc, p, n);
	if (r->stage == STAGE_HEAD) {
		r->stage = STAGE_COUNT;
		return parse_snapshot_header(r, p, e);
	}
	if (r->stage == STAGE_COUNT) {
		r->last.p = NULL;
		return parse_table_count(r, p, e);
	}
	return parse_snapshot_item(r, p, n, e);
}

/*
 * Adds input to the incomplete unit, and parses the unit if it is then complete.  Returns the
 * number of bytes consumed from `p`, or -1 on error.
 */
static int64_t complete_pending_unit(struct kv_restore *r, const char *p, size_t n, struct err *e)
{
	int64_t size = snapshot_unit_size(r, r->pending.data, r->pending.len, e);
	size_t more;

	if (size < 0)
		return -1;
	/*
	 * These bytes may only complete an item's fixed part and reveal its full length, so the
	 * size is computed again below.
	 */
	more = (size_t)size - r->pending.len;
	more = more < n ? more : n;
	buf_add(&r->pending, p, more);
	if (buf_ok(&r->pending, e) < 0)
		return -1;
	size = snapshot_unit_size(r, r->pending.data, r->pending.len, e);
	if (size < 0)
		return -1;
	if ((size_t)size == r->pending.len) {
		if (parse_snapshot_unit(r, r->pending.data, r->pending.len, e) < 0)
			return -1;
		r->pending.len = 0;
	}
	return (int64_t)more;
}

int kv_restore_write(struct kv_restore *r, const char *p, size_t n, struct err *e)
{
	while (n > 0) {
		int64_t consumed;

		if (r->pending.len > 0) {
			consumed = complete_pending_unit(r, p, n, e);
		} else {
			consumed = snapshot_unit_size(r, p, n, e);
			if (consumed > (int64_t)n) {
				buf_add(&r->pending, p, n);
				return buf_ok(&r->pending, e);
			}
			if (consumed >= 0 && parse_snapshot_unit(r, p, (size_t)consumed, e) < 0)
				return -1;
		}
		if (consumed < 0)
			return -1;
		p += consumed;
		n -= (size_t)consumed;
	}
	return 0;
}

int kv_restore_check(struct kv_restore *r, struct err *e)
{
	if (r->stage != STAGE_DONE)
		return invalid_snapshot_error(e, "the snapshot is truncated");
	if (!r->is_checked && !r->is_dry_run && kv_check(r->kv, e) < 0)
		return err_wrap(e, "restore");
	r->is_checked = true;
	return 0;
}

int kv_restore_commit(struct kv_restore *r, struct kv *kv, struct kv_output *out, struct err *e)
{
	assert(!r->is_dry_run);
	buf_clear(&out->result);
	buf_clear(&out->due);
	if (kv_restore_check(r, e) < 0)
		return -1;
	if (kv->is_broken)
		return err_set(
		    e, ENOMEM,
		    "restore: the state is incomplete after an earlier out-of-memory error");
	kv_watch_wake_all(kv, &out->due);
	deferred_truncate(kv, &kv->tombstone_work, 0);
	deferred_truncate(kv, &kv->hash_work, 0);
	kv_removed_forget(kv);
	kv->last_raise = (struct kv_offset_raise){0};
	/*
	 * Open snapshots keep their references to the old state, and release its memory to the same
	 * account later.
	 */
	kv_state_drop(&kv->mem, &kv->s);
	kv->s = kv_state_retain(&r->kv->s);
	kv_state_drop(&r->kv->mem, &r->kv->s);
	kv->mem.bytes += r->kv->mem.bytes;
	r->kv->mem.bytes = 0;
	kv_restore_abort(r);
	return buf_ok(&out->due, e);
}
