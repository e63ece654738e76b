/*
 * state: the tables of a kv, and the functions that keep them consistent; internal to lib/raftd/kv.
 *
 * Pure.  All state consists of items (raftd/kv/item.h) in trees.  The first seven tables are the
 * replicated state, which is hashed and stored in snapshots.  The other tables are derived from
 * them and are rebuilt by a restore.  The fields of an item mean:
 *
 *	table       key               create            modify             value
 *	ENTRY       user's key        raft index        raft index         user's value
 *	TOMBSTONE   deleted key       expiry time       index of deletion  -
 *	SESSION     id                raft index        raft index         raftd/kv/session.h
 *	DELAY       key               expiry time       -                  -
 *	CLIENT      id                expiry time       first outstanding  -
 *	RESULT      client, be64 seq  hash of command   -                  the result
 *	STAGE       see raftd/kv/stage.h
 *	HELD        session, key      -                 -                  -
 *	DUE_*       be64 expiry, key  -                 -                  -
 *
 * The trees are copy-on-write, so a failed transaction is rolled back by restoring the old roots.
 */
#ifndef SHOAL_RAFTD_KV_STATE_H
#define SHOAL_RAFTD_KV_STATE_H

#include <stdint.h>

#include "base/buf.h"
#include "raftd/kv/kv.h"
#include "raftd/kv/tree.h"

enum kv_table {
	T_ENTRY,
	T_TOMBSTONE,
	T_SESSION,
	T_DELAY,
	T_CLIENT,
	T_RESULT,
	T_STAGE,
	T_REPLICATED, /* The number of replicated tables. */
	T_HELD = T_REPLICATED,
	T_DUE_SESSION,
	T_DUE_TOMBSTONE,
	T_DUE_DELAY,
	T_DUE_CLIENT,
	T_DUE_STAGE,
	T_COUNT
};

struct kv_state {
	struct tree t[T_COUNT];
	uint64_t applied, clock_ns;
	uint64_t table_index;    /* Index of the last change to any key. */
	uint64_t sessions_index; /* Index at which a session was last created or ended. */
	uint64_t floor;          /* The highest index of any tombstone that has been dropped. */
	uint64_t hash_sum;       /* Sum of the item hashes of all replicated tables except STAGE. */
	uint64_t entry_sum;      /* The ENTRY table's share of hash_sum. */
	uint64_t tombstone_sum;  /* The TOMBSTONE table's share of hash_sum. */
	/* Sum of the hashes of the STAGE items, hashed as if they were in ENTRY. */
	uint64_t stage_sum;
	uint64_t result_bytes; /* Total size of the values in RESULT. */
};

struct deferred_list { /* A queue of deferred work; see raftd/kv/deferred.h. */
	struct buf all;
	size_t done; /* Bytes at the start of `all` whose work is finished. */
};

struct kv_removed {        /* The keys that restores have removed; see raftd/kv/removed.h. */
	struct kv_mem mem; /* Separate memory account for `keys`. */
	/* The removed keys.  Each item's `modify` is the index of its deletion. */
	struct tree keys;
	struct deferred_list work; /* Old keys that remain to be compared with the current keys. */
	uint64_t restore;          /* Index of the last restore, or 0 if no restore is known. */
	uint64_t since;            /* `keys` covers all deletions after this index. */
	uint64_t end_ns;
};

struct kv_offset_raise { /* Describes an increase of the index offset; see raftd/kv/offset.h. */
	uint64_t before; /* The offset before the increase. */
	uint64_t index;  /* Index of the log entry that raised the offset, or 0 if unknown. */
};

struct kv {
	struct kv_mem mem;
	struct kv_state s;
	struct deferred_list tombstone_work; /* Deferred changes to the tombstones. */
	/* Deleted entries that must still be subtracted from the hash. */
	struct deferred_list hash_work;
	struct kv_removed removed;
	struct kv_offset_raise last_raise; /* The last increase of the index offset. */
	bool defers;                       /* Set by kv_enable_deferred_work(). */
	/* Number of keys that the current command may still delete one by one. */
	int delete_budget;
	struct tree watches; /* The watch groups; see raftd/kv/watch.h. */
	uint64_t watch_count;
	/* The changes made by the current command, for waking watches; see raftd/kv/watch.h. */
	struct buf changed;
	bool is_broken; /* Set after memory ran out while an entry was being applied. */
	/* Set if the current command has replaced all keys, so that all watches must trigger. */
	bool is_replaced;
};

/* Returns true if changes to the tombstones are deferred. */
static inline bool kv_has_deferred_tombstones(const struct kv *kv)
{
	return kv->tombstone_work.all.len > 0;
}

/* Returns true if any work that the state hash depends on is deferred. */
static inline bool kv_has_deferred_hash_work(const struct kv *kv)
{
	return kv->tombstone_work.all.len + kv->hash_work.all.len > 0;
}

/* Returns a second reference to all tables, which must be released with kv_state_drop(). */
struct kv_state kv_state_retain(const struct kv_state *s);
void kv_state_drop(struct kv_mem *m, struct kv_state *s);

/* Inserts an item, replacing any item with the same key.  The table takes over the reference. */
void kv_put(struct kv *kv, enum kv_table t, struct kv_item *it);
/* Removes the item with the given key, if it exists. */
void kv_remove(struct kv *kv, enum kv_table t, struct span key);
struct kv_item *kv_find(const struct kv *kv, enum kv_table t, struct span key);
/* Adds an item to the state hash without storing it in a table. */
void kv_hash_item(struct kv *kv, enum kv_table t, const struct kv_item *it);

/* Schedule and cancel the expiry of `key` at `clock_ns` in the expiry table `due`. */
void kv_schedule_expiry(struct kv *kv, enum kv_table due, uint64_t clock_ns, struct span key);
void kv_cancel_expiry(struct kv *kv, enum kv_table due, uint64_t clock_ns, struct span key);
/* Builds the key of a record in an expiry table. */
struct span kv_expiry_key(char to[8 + KV_KEY_MAX], uint64_t clock_ns, struct span key);
/*
 * Gets the time and key of the earliest record in an expiry table.  The key is copied to `to`.
 * Returns false if the table is empty.
 */
bool kv_earliest_expiry(const struct kv *kv, enum kv_table due, char to[KV_KEY_MAX],
                        struct span *ret_key, uint64_t *ret_clock_ns);

/* Returns clock_ns + ns, saturating at UINT64_MAX. */
static inline uint64_t kv_clock_add(uint64_t clock_ns, uint64_t ns)
{
	return clock_ns > UINT64_MAX - ns ? UINT64_MAX : clock_ns + ns;
}

/* ---- Entries (entry.c) */

/* Clears the lock holder of an entry, and keeps its value and flags. */
void kv_entry_release(struct kv *kv, const struct kv_item *old);
void kv_entry_delete(struct kv *kv, const struct kv_item *old);
void kv_entry_from_item(const struct kv_item *it, struct kv_entry *ret);

/* Executes a write operation.  Returns an enum kv_code. */
uint8_t kv_op_write(struct kv *kv, const struct kv_op *op);

/* Removes every tombstone, lock-delay, session, client and staged restore that has expired. */
void kv_expire(struct kv *kv);

/* ---- Transactions (txn.c) */

/*
 * Executes a transaction and stores its result in `out`, which must be empty.  Returns the result's
 * code.  The caller must roll back the state if that is not KV_OK.
 */
uint8_t kv_txn_run(struct kv *kv, const struct kv_command *c, size_t result_max,
                   struct kv_output *out);

/* ---- Reads that a transaction has not encoded (long_result.c) */

struct kv_read_range {
	struct tree tree;        /* An owned reference to the keys that the operation saw. */
	struct tree_range range; /* The unread items.  It is not empty at first. */
	uint32_t position;       /* Number of entries that precede the range in the result. */
	uint8_t op;
};

struct kv_read_ranges {
	struct kv_mem *mem;
	unsigned count;
	struct kv_read_range all[KV_OPS_MAX];
};

/* Moves the ranges into a new long result, whose header must already count their entries. */
void kv_long_result_take_ranges(struct kv_long_result *l, struct kv_read_ranges *ranges);
void kv_read_ranges_drop(struct kv_read_ranges *ranges);

#endif
