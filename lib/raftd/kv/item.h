/*
 * item: an immutable, reference-counted record of a table, and the accounting of its memory.
 *
 * Pure.  Every table of the state holds items; raftd/kv/state.h explains what their fields mean in
 * each table.  The lock part is stored only if it is not all zero, because most keys are never
 * locked.
 *
 * A failed allocation sets kv_mem.failed permanently and yields NULL, which the functions that
 * store and drop items accept.  kv_apply() therefore checks for failure only once, at its end.
 */
#ifndef SHOAL_RAFTD_KV_ITEM_H
#define SHOAL_RAFTD_KV_ITEM_H

#include <stddef.h>
#include <stdint.h>

#include "base/id.h"
#include "base/span.h"

struct tree_node;

struct kv_mem {
	uint64_t bytes;
	uint64_t bytes_max;
	bool failed;
	bool frees_later;       /* If set, large trees are freed incrementally; see tree_drop(). */
	struct tree_node *dead; /* List of unreferenced nodes that are waiting to be freed. */
};

/* Allocates `n` bytes and charges them to the account.  Returns NULL on failure. */
void *kv_mem_alloc(struct kv_mem *m, size_t n);
/* Frees the `n` bytes at `p`, which may be NULL. */
void kv_mem_free(struct kv_mem *m, void *p, size_t n);

struct kv_lock_part {
	uint64_t flags, lock, fence;
	unsigned char session[ID_LEN];
};

struct kv_item {
	uint32_t refs;
	uint32_t value_len;
	uint16_t key_len;
	uint8_t has_lock;
	uint64_t create, modify;
	char bytes[]; /* The lock part if there is one, then the key, then the value. */
};

/* The contents of a new item.  kv_item_new() copies the spans. */
struct kv_item_spec {
	struct span key, value;
	uint64_t create, modify;
	struct kv_lock_part lock;
};

/* Returns a new item with a single reference, owned by the caller, or NULL if memory runs out. */
struct kv_item *kv_item_new(struct kv_mem *m, const struct kv_item_spec *spec);
/* Releases a reference to an item.  Does nothing for NULL. */
void kv_item_drop(struct kv_mem *m, struct kv_item *it);

/* Returns a hash of the item's contents and its table, which is the same on every node. */
uint64_t kv_item_hash(const struct kv_item *it, uint64_t table);
/* Returns the hash of `n` arbitrary bytes, using the same function as kv_item_hash(). */
uint64_t kv_hash_bytes(uint64_t seed, const void *p, size_t n);
/* Scrambles the bits of a 64-bit number (SplitMix64; Steele, Lea and Flood, OOPSLA 2014). */
static inline uint64_t kv_hash_mix(uint64_t x)
{
	x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
	x = (x ^ x >> 27) * 0x94d049bb133111eb;
	return x ^ x >> 31;
}

static inline size_t kv_item_lock_len(const struct kv_item *it)
{
	return it->has_lock ? sizeof(struct kv_lock_part) : 0;
}

/* Returns the size of the lock part, the key and the value together. */
static inline size_t kv_item_data_len(const struct kv_item *it)
{
	return kv_item_lock_len(it) + it->key_len + it->value_len;
}

static inline struct span kv_item_key(const struct kv_item *it)
{
	return (struct span){it->bytes + kv_item_lock_len(it), it->key_len};
}

static inline struct span kv_item_value(const struct kv_item *it)
{
	return (struct span){it->bytes + kv_item_lock_len(it) + it->key_len, it->value_len};
}

static inline struct kv_lock_part kv_item_lock_part(const struct kv_item *it)
{
	struct kv_lock_part lock = {0};

	if (it->has_lock)
		memcpy(&lock, it->bytes, sizeof(lock));
	return lock;
}

#endif
