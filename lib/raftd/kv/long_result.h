/*
 * long_result: the result of a transaction that read too much data to copy it in one step.
 *
 * Pure.  Instead of encoding its large reads, such a transaction retains the version of the
 * copy-on-write tree that each read saw.  Its caller then fetches the entries at its own pace,
 * while later commands change the state.  Only a successful transaction has a long result.
 */
#ifndef SHOAL_RAFTD_KV_LONG_RESULT_H
#define SHOAL_RAFTD_KV_LONG_RESULT_H

#include "raftd/kv/result.h"

/*
 * A read is not encoded if it would make the result larger than this.  The stored result of an
 * exactly-once command is therefore never long.
 */
#define KV_SHORT_RESULT_MAX KV_ONCE_RESULT_MAX

struct kv_long_result;

/*
 * Creates a long result from a complete encoded result, and takes over the memory of `encoded`.
 * Returns NULL with EBADMSG or ENOMEM.
 */
struct kv_long_result *kv_long_result_new(struct buf *encoded, struct err *e);
/*
 * Add and release a reference.  Both accept NULL.  All references share one read position, and
 * must be released before kv_free().
 */
struct kv_long_result *kv_long_result_retain(struct kv_long_result *l);
void kv_long_result_drop(struct kv_long_result *l);

/* Works like kv_result_next_entry().  The entry is borrowed from `l`. */
int kv_long_result_next(struct kv_long_result *l, struct kv_entry *ret, uint8_t *ret_op,
                        struct err *e);
/*
 * Appends the next part of the encoded result, up to the first entry that makes `to` at least `n`
 * bytes long.  Returns 1 if more parts follow, 0 after the last part, or -1 on error.
 */
int kv_long_result_encode(struct kv_long_result *l, struct buf *to, size_t n, struct err *e);

#endif
