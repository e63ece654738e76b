/*
 * command: the commands of the key-value store, and their encoding in the log.
 *
 * Pure.  The encoding is little-endian, versioned and bounded.  A command is identical on every
 * node, and contains everything that its result depends on, such as TTLs, delays and ids.  Limits
 * belong to the command version and never to a node's configuration, because nodes with different
 * limits would diverge.
 *
 *	u8 version, u8 type, u8 flags (1: has once)
 *	once:            client[16], u64 seq, u64 first_outstanding, u64 client_ttl_ns
 *	ONE:             an operation
 *	TXN:             u8 count, operations
 *	SESSION_CREATE:  id[16], u64 ttl_ns, u64 lock_delay_ns, u8 behavior,
 *	                 then name, node and note, each as u16 length and bytes
 *	SESSION_DESTROY, SESSION_RENEW: id[16]
 *	STAGE:           id[16], u64 piece, u8 count, operations
 *	REPLACE:         id[16], u64 pieces
 *	an operation:    u8 verb, u16 length and key, then the fields that the verb uses:
 *	                 u64 flags, u64 index, session[16], u32 length and value
 *
 * An empty command is a TICK.  A log entry without a command, such as a leader's no-op or a
 * membership change, can therefore be applied as it is to advance the clock.
 */
#ifndef SHOAL_RAFTD_KV_COMMAND_H
#define SHOAL_RAFTD_KV_COMMAND_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/id.h"
#include "base/span.h"

#define KV_COMMAND_VERSION 1

#define KV_COMMAND_MAX (1u << 20) /* Maximum encoded size, equal to RAFT_ENTRY_MAX. */
/* Maximum length of a key.  A key has at least one byte, and may contain any bytes. */
#define KV_KEY_MAX     4096
#define KV_VALUE_MAX   (512u << 10) /* Maximum length of a value, which may contain any bytes. */
#define KV_OPS_MAX     128          /* Maximum number of operations in a transaction. */
#define KV_NAME_MAX    1024         /* Maximum length of a session's name and node name. */
#define KV_NOTE_MAX    4096         /* Maximum length of a session's note. */

enum kv_type {
	KV_TICK = 1, /* Only advances the clock. */
	KV_ONE,      /* A single write operation. */
	KV_TXN,      /* Operations that take effect together or not at all. */
	KV_SESSION_CREATE,
	KV_SESSION_DESTROY,
	KV_SESSION_RENEW,
	/* Uploads a piece of the data that will replace all keys; see raftd/kv/stage.h. */
	KV_STAGE,
	KV_REPLACE, /* Replaces all keys with the staged pieces. */
};

/*
 * The operations on keys, which are those of Consul's transactions.  Locks are advisory, so a plain
 * write ignores the key's holder.
 *
 *	set              creates or replaces the value and flags, and keeps the holder
 *	cas              sets if the modify index is `index` (0: if the key is absent)
 *	delete           deletes the key; also succeeds if it is absent
 *	delete-cas       deletes if the modify index is `index`; succeeds if the key is absent
 *	delete-tree      deletes every key that starts with `key`, which may be empty
 *	lock             sets, and makes `session` the holder; a new holder raises the lock index
 *	unlock           sets, and clears the holder; only allowed for the holding session
 *	get              returns the entry; fails if the key is absent
 *	get-or-empty     returns the entry, or an entry with no value and index 0 if it is absent
 *	get-tree         returns every entry whose key starts with `key`, which may be empty
 *	check-index      fails unless the modify index is `index`
 *	check-session    fails unless `session` holds the key; all zeros means no holder
 *	check-not-exists fails if the key exists
 */
enum kv_verb {
	KV_SET = 1,
	KV_CAS,
	KV_DELETE,
	KV_DELETE_CAS,
	KV_DELETE_TREE,
	KV_LOCK,
	KV_UNLOCK,
	KV_GET,
	KV_GET_OR_EMPTY,
	KV_GET_TREE,
	KV_CHECK_INDEX,
	KV_CHECK_SESSION,
	KV_CHECK_NOT_EXISTS,
	KV_VERB_END, /* Marks the end of the list; not a verb. */
};

/*
 * An operation on a key.  Fields that the verb does not use are neither encoded nor checked, and
 * are zero after decoding.
 */
struct kv_op {
	uint8_t verb; /* An enum kv_verb. */
	struct span key;
	struct span value; /* Used by set, cas, lock and unlock. */
	uint64_t flags;    /* Opaque user data, used by set, cas, lock and unlock. */
	uint64_t index;    /* Expected modify index for cas, delete-cas and check-index. */
	/* Used by lock, unlock and check-session.  All zeros if no session was given. */
	unsigned char session[ID_LEN];
};

enum kv_behavior { /* Whether a session's keys are released or deleted when it ends. */
	           KV_RELEASE = 1,
	           KV_DELETE_KEYS,
};

struct kv_session_spec {
	unsigned char id[ID_LEN]; /* Chosen by the caller; must not be all zeros. */
	uint64_t ttl_ns; /* Exact TTL on the cluster clock, or 0 if the session never expires. */
	/* After the session ends, its keys cannot be locked for this long.  0 means no delay. */
	uint64_t lock_delay_ns;
	uint8_t behavior;       /* An enum kv_behavior. */
	struct span name, node; /* May contain any bytes. */
	struct span note;       /* Opaque data of the caller. */
};

/*
 * Identifies a command for exactly-once execution (raftd/kv/once.h).  A client chooses a random id
 * and numbers its commands from 1. With each command it sends the number of the oldest command
 * whose reply it still needs, and it must not retry older commands.
 */
struct kv_once {
	unsigned char client[ID_LEN];
	uint64_t seq; /* The command's number, at least 1. */
	/* The oldest command that may still be retried, from 1 to `seq`. */
	uint64_t first_outstanding;
	/* The client is forgotten this long after its last command.  Must not be 0. */
	uint64_t ttl_ns;
};

/*
 * Identifies a step of replacing all keys.  The client sends KV_STAGE commands numbered 0 to n - 1,
 * which contain only set operations, and then KV_REPLACE.
 */
struct kv_stage {
	unsigned char id[ID_LEN]; /* Chosen by the caller; must not be all zeros. */
	/* The piece's number for KV_STAGE, or the number of pieces for KV_REPLACE. */
	uint64_t piece;
};

struct kv_command {
	uint8_t type; /* An enum kv_type. */
	bool has_once;
	uint8_t op_count; /* 1 for KV_ONE, and 1 to KV_OPS_MAX for KV_TXN and KV_STAGE. */
	struct kv_once once;
	/* Used by KV_SESSION_CREATE.  Destroy and renew use only the id. */
	struct kv_session_spec session;
	struct kv_stage stage; /* Used by KV_STAGE and KV_REPLACE. */
	struct kv_op ops[KV_OPS_MAX];
};

/* Flags for the fields that a verb uses besides its key, and for how it behaves. */
#define KV_HAS_FLAGS   1
#define KV_HAS_INDEX   2
#define KV_HAS_SESSION 4
#define KV_HAS_VALUE   8
#define KV_READ_ONLY   16
#define KV_HAS_PREFIX  32 /* The key is a prefix, which may be empty. */

/* Returns true if the verb is valid and has this flag. */
bool kv_verb_has(uint8_t verb, unsigned flag);
/* Returns true if the verb is read-only. */
bool kv_verb_is_read_only(uint8_t verb);
/* Returns the name of a verb, such as "delete-tree", or "?"  for an invalid verb. */
const char *kv_verb_name(uint8_t verb);
/* Returns the verb with the given name, or 0 if there is none. */
uint8_t kv_verb_by_name(struct span name);

/*
 * Encodes a command and appends it to `to`.  Fails with EINVAL or EMSGSIZE, naming the field that
 * is out of bounds, or with ENOMEM.  The buffer is unchanged on failure.
 */
int kv_command_put(struct buf *to, const struct kv_command *c, struct err *e);

/*
 * Decodes a command.  Its spans are borrowed from `p`, and unused fields are zero, except that only
 * the first op_count operations are written.  Fails with EBADMSG for bytes that kv_command_put()
 * cannot produce, and with ENOTSUP for a newer version.
 */
int kv_command_get(struct kv_command *ret, struct span p, struct err *e);

#endif
