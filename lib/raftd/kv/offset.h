/*
 * offset: keeps the indexes that clients see increasing across a restore.
 *
 * Pure.  Clients remember numbers such as a lock's fencing token, the index up to which they have
 * watched a prefix, or the index of a value that they want to replace.  These are log indexes, and
 * the log of a new cluster starts again at 1. After a restore, an offset is therefore added to
 * every index, so that all indexes exceed those in the backup.  Fencing tokens have their own
 * offset, which is also set from the time of day for a new cluster and for an import.
 *
 * The state, log, results and snapshots use plain log indexes, and the code that replies to clients
 * translates them.  Each offset is stored in the replicated state as a pseudo-client
 * (raftd/kv/once.h) that never expires, and whose first outstanding command is the offset plus 1.
 * It is thus set by ordinary commands, is part of every snapshot, and can only increase.
 */
#ifndef SHOAL_RAFTD_KV_OFFSET_H
#define SHOAL_RAFTD_KV_OFFSET_H

#include <stdint.h>

#include "raftd/kv/kv.h"

/* The largest index that an offset can be required to exceed.  No real log comes near it. */
#define KV_OFFSET_MAX (UINT64_C(1) << 62)

enum kv_offset_kind { KV_OFFSET_INDEX, KV_OFFSET_FENCE };

struct kv_offset {
	/* Added to create and modify indexes, and to the indexes of blocking queries. */
	uint64_t index;
	uint64_t fence; /* Added to fencing tokens.  It is never less than `index`. */
};

struct kv_offset kv_offset_get(const struct kv *kv);

/*
 * Called before a command runs.  If the command raises the index offset, records the previous
 * offset on this node only, so that indexes from before the change can still be translated.
 */
void kv_offset_record_raise(struct kv *kv, const struct kv_once *once);
/*
 * Returns the log index that clients know as `n`, even if they got it before the offset was last
 * raised.  Returns 0 if it is unknown.
 */
uint64_t kv_offset_find_index(const struct kv *kv, uint64_t n);

/* Translates a log index to the value that clients see.  0 means "no index" and stays 0. */
static inline uint64_t kv_offset_to_client(uint64_t offset, uint64_t n)
{
	return n == 0 ? 0 : n + offset;
}

/*
 * Translates a client's index to a log index, for comparison with an entry's index.  An index from
 * before the offset maps to a value that no entry has.  kv_offset_to_client() can translate it back
 * for error messages.
 */
static inline uint64_t kv_offset_from_client(uint64_t offset, uint64_t n)
{
	if (n == 0 || n == offset)
		return n == 0 ? 0 : UINT64_MAX;
	return n - offset;
}

/* Translates the indexes and fencing token of an entry to the values that clients see. */
void kv_offset_translate_entry(const struct kv_offset *o, struct kv_entry *entry);

/*
 * Build the two commands that set an offset, to be applied in this order.  The first creates the
 * pseudo-client, and is only needed if there was no offset before.  The second sets the offset,
 * unless it is already higher.  Neither function writes c->ops.
 */
void kv_offset_init_command(struct kv_command *c, enum kv_offset_kind kind);
void kv_offset_set_command(struct kv_command *c, enum kv_offset_kind kind, uint64_t offset);

#endif
