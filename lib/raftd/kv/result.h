/*
 * result: the result of a command, encoded identically on every node.
 *
 * Pure.  Results are stored for clients that retry a command (raftd/kv/once.h).  They are therefore
 * part of the replicated state, and are kept as bytes:
 *
 *	header:    u8 version, u8 code, u64 modify, u64 fence, u16 errors, u32 entries
 *	an error:  u8 operation, u8 code, u64 actual index, actual session[16]
 *	an entry:  u8 operation, u8 flags (1: value, 2: lock part), u16 length and key,
 *	           u64 create, u64 modify; lock part: u64 flags, u64 lock, u64 fence,
 *	           session[16]; value: u32 length and bytes
 */
#ifndef SHOAL_RAFTD_KV_RESULT_H
#define SHOAL_RAFTD_KV_RESULT_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/id.h"
#include "base/le_buf.h"
#include "base/span.h"
#include "raftd/kv/command.h"

#define KV_RESULT_VERSION 1

/*
 * Maximum size of a result.  A command with a larger result fails with KV_TOO_LARGE and changes
 * nothing.
 */
#define KV_RESULT_MAX      (16u << 20)
/*
 * Maximum size of the result of an exactly-once command.  It is lower because that result is
 * stored.
 */
#define KV_ONCE_RESULT_MAX (64u << 10)

/* Encoded size of an entry that has a value, without its key, value and lock part. */
#define KV_RESULT_ENTRY_FIXED 24

/* Result codes.  The numbers are stored in snapshots and must never change. */
enum kv_code {
	KV_OK = 0,

	/* A condition of the operation was not met; nothing was changed. */
	KV_STALE = 1, /* The modify index differs (cas, delete-cas, check-index). */
	KV_HELD = 2,  /* Another session holds the lock. */
	/* The key cannot be locked yet, because its last holder's session ended recently. */
	KV_DELAYED = 3,
	KV_NOT_HELD = 4,      /* The session tried to unlock a key that it does not hold. */
	KV_ABSENT = 5,        /* The key does not exist (get, check-index, check-session). */
	KV_PRESENT = 6,       /* The key exists (check-not-exists). */
	KV_OTHER_SESSION = 7, /* The key has a different holder (check-session). */

	/* The request is invalid; nothing was changed. */
	KV_MISSING_SESSION = 20, /* A lock or unlock operation named no session. */
	KV_INVALID_SESSION = 21, /* A lock operation named a session that does not exist. */
	KV_SESSION_EXISTS = 22,  /* A session with this id already exists. */
	KV_NO_SESSION = 23,      /* The session to renew does not exist. */
	KV_FULL = 24,            /* There are already KV_SESSIONS_MAX sessions. */
	KV_TOO_LARGE = 25,       /* The result exceeds KV_RESULT_MAX or KV_ONCE_RESULT_MAX. */
	KV_BAD_COMMAND = 26,     /* The command could not be decoded. */
	KV_TXN_FAILED = 27,      /* The transaction failed; the result's errors give the reasons. */

	/*
	 * An exactly-once command was not run, and the outcome of any earlier attempt is unknown.
	 */
	/*
	 * The command is older than the client's first_outstanding, or its result was dropped for
	 * newer results.
	 */
	KV_FORGOTTEN = 40,
	/* The client has expired, or is new but did not start with number 1. */
	KV_UNKNOWN_CLIENT = 41,
	KV_REUSED = 42, /* The client has used this number for a different command. */
};

/*
 * Returns true if the code means that a condition was not met, as opposed to an error.  The HTTP
 * API then replies `false`.
 */
static inline bool kv_code_is_unmet_condition(uint8_t code)
{
	return code >= KV_STALE && code <= KV_OTHER_SESSION;
}

/* A key with its value and metadata.  The spans are borrowed from the store or from a result. */
struct kv_entry {
	struct span key, value;
	uint64_t create, modify; /* Raft indexes.  Both are 0 if get-or-empty found no key. */
	uint64_t flags;
	uint64_t lock; /* Number of times that the key was locked (Consul's LockIndex). */
	/*
	 * Raft index at which the last holder acquired the lock, or 0 if the key was never locked.
	 */
	uint64_t fence;
	unsigned char session[ID_LEN]; /* The session that holds the lock, or all zeros. */
	bool has_value; /* Set if `value` is present.  Only some verbs return the value. */
};

struct kv_op_error {
	uint8_t op; /* Position of the operation in the transaction, starting at 0. */
	uint8_t code;
	/* The key's actual modify index, if check-index failed with KV_STALE. */
	uint64_t actual_index;
	unsigned char actual_session[ID_LEN]; /* The key's actual holder, for KV_OTHER_SESSION. */
};

struct kv_result {
	uint8_t code;    /* An enum kv_code. */
	uint64_t modify; /* The key's modify index for a KV_ONE command, and 0 otherwise. */
	/*
	 * After a lock operation, the fencing token, which exceeds all earlier tokens of this key.
	 */
	uint64_t fence;
	uint16_t error_count;
	uint32_t entry_count;
	struct le_reader rest; /* The undecoded errors, followed by the entries. */
};

/* Decodes the header of a result.  *ret borrows from `p`.  Fails with EBADMSG. */
int kv_result_get(struct kv_result *ret, struct span p, struct err *e);
/*
 * Decode the next error or the next entry.  All errors must be read first.  Return 1 on success, 0
 * at the end, or -1 with EBADMSG.
 */
int kv_result_next_error(struct kv_result *r, struct kv_op_error *ret, struct err *e);
int kv_result_next_entry(struct kv_result *r, struct kv_entry *ret, uint8_t *ret_op, struct err *e);

/*
 * Append the header, an error or an entry of a result.  The caller counts the errors and entries,
 * and stores the counts afterward with kv_result_set_header().
 */
void kv_result_put_header(struct buf *to, const struct kv_result *r);
void kv_result_put_error(struct buf *to, const struct kv_op_error *error);
void kv_result_put_entry(struct buf *to, const struct kv_entry *entry, uint8_t op);
/* Overwrites the header of the result that starts at offset `at` of the buffer. */
void kv_result_set_header(struct buf *to, size_t at, const struct kv_result *r);

/*
 * Appends the message for an error in the wording of Consul's API, such as `failed to lock key "k",
 * lock is already held`.  `op` is the failed operation, or NULL if the code has no operation.
 * `error` may come from an older result than `op`, so any combination is accepted.
 */
void kv_error_text(struct buf *to, const struct kv_op_error *error, const struct kv_op *op);
/*
 * Appends the message for the code of a whole result.  `session` is the id from a session command,
 * or NULL.
 */
void kv_code_text(struct buf *to, uint8_t code, const unsigned char *session);

/*
 * Appends `s` in quotes, like Go's %q.  Printable characters in valid UTF-8 are copied, and
 * everything else is escaped.
 */
void kv_quoted_put(struct buf *to, struct span s);

#endif
