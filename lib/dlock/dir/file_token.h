/*
 * file_token: issues the fencing tokens of a lock file.
 *
 * No token is ever greater than the synced number in the file's two token slots.  That number plus
 * one is therefore always a safe token, provided that it is synced in turn.
 *
 * To save syncs, a holder can reserve a range of tokens by syncing its upper limit.  The following
 * holders count up to the limit in the grant slot (dlock/dir/file_grant.h), which is not synced.
 * Whenever the grant slot may be out of date, the rest of the range is skipped.
 */
#ifndef SHOAL_DLOCK_DIR_FILE_TOKEN_H
#define SHOAL_DLOCK_DIR_FILE_TOKEN_H

#include "dlock/dir/file_grant.h"
#include "dlock/dir/file_impl.h"

#define TOKENS_PER_RANGE 256u

/* Reads both token slots, and sets f->newest_slot, f->last_token and f->holder. */
int dir_lock_read_slots(struct dir_lock *f, struct err *e);

/*
 * Reads the grant slot into `bytes` and decodes it, after dir_lock_read_slots().  Returns false if
 * it is missing or invalid, or if the token slots have changed since it was written.
 */
bool dir_lock_read_grant(const struct dir_lock *f, char bytes[SLOT_SIZE], struct file_grant *ret);

/* Sets f->lock.token to the next token.  A shared holder must also hold SLOT_BYTE. */
int dir_lock_issue_token(struct dir_lock *f, struct err *e);

/* Completes the sync that lock_options.defers_token_sync has deferred, if there is one. */
int dir_lock_sync_token(struct lock *l, struct err *e);

#endif
