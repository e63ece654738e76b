/*
 * lock_check: the condition that no lock of dlock has been acquired after a given index and is
 * still held.  raftctl attaches it to the commands that remove all keys.
 *
 * Pure.  The leader checks the condition, and kv_apply() does not, so that all releases apply the
 * log alike.  The leader first applies its whole log, and then appends the command as the next
 * entry.  If that entry is committed, it follows exactly the state that was checked.
 *
 * The condition is written in a form that has no effect on older nodes or on Consul:
 *
 *	KV_TXN      delete-tree of all keys, then delete-cas of the key "dlock/" with the index
 *	KV_REPLACE  an id that consists of "lock", 4 random bytes, and the index as u64
 */
#ifndef SHOAL_RAFTD_KV_LOCK_CHECK_H
#define SHOAL_RAFTD_KV_LOCK_CHECK_H

#include "raftd/kv/kv.h"

/* Attaches the condition to a restore whose id is random. */
void kv_lock_check_attach(struct kv_stage *stage, uint64_t index);
/* Decodes a command into *c, and returns true if it has the condition. */
bool kv_lock_check_decode(struct kv_command *c, struct span command);
/* Returns true if the command's condition is not met, and then appends its result to `result`. */
bool kv_lock_check_fails(const struct kv *kv, const struct kv_command *c, struct buf *result);

#endif
