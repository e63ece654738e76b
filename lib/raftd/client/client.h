/*
 * client: a C client for the HTTP API of raftd and Consul, with keys, sessions, locks, transactions
 * and blocking queries.
 *
 *	struct httpc_config cfg = {.url = &url};
 *	struct remote r = {.deadline_ns = wait_deadline_ms(10000)};
 *	struct raftd_write unchanged;
 *	if (raftd_client_open(&r, &cfg, &e) < 0) ...
 *	n = raftd_get(&r, "config", &value, &index, &e);
 *	unchanged = (struct raftd_write){RAFTD_IF_INDEX(index)};
 *	n = raftd_put(&r, span_str("config"), span_str("new"), &unchanged, &e);
 *	raftd_client_close(&r);
 *
 * Calls block and retry, as net/client/remote.h describes, until r.deadline_ns, which may be
 * changed before each call.  On failure they return -1 with an error code from net/client/remote.h.
 * After REMOTE_UNKNOWN, a write may have taken effect; after any other error it certainly has not.
 * A reply that raftd would never send gives REMOTE_UNSUPPORTED.
 */
#ifndef SHOAL_RAFTD_CLIENT_CLIENT_H
#define SHOAL_RAFTD_CLIENT_CLIENT_H

#include <stdint.h>

#include "base/json/json_each.h"
#include "base/span.h"
#include "net/client/remote.h"

#define RAFTD_PORT 8500
#define RAFTD_KV   "/v1/kv/"

/* A watch gives up on its cluster after only other clusters have replied for this long. */
#define RAFTD_REPLACED_NS INT64_C(10000000000)

extern const struct remote_kind raftd_kind;

/*
 * Sets up a client without sending anything.  All hosts in the URL must belong to the same cluster,
 * which the URL may name with ?cluster=.  *cfg is borrowed, and its port and cluster fields are
 * overridden.  If *r has no deadline, calls wait indefinitely.
 */
int raftd_client_open(struct remote *r, const struct httpc_config *cfg, struct err *e);
void raftd_client_close(struct remote *r); /* Also accepts a zeroed struct. */

/* ---- Keys */

/*
 * Reads a key, appends its value to *value and stores its modify index in *ret_index.  Returns 1 if
 * the key exists, 0 if it does not, or -1 on error.
 */
int raftd_get(struct remote *r, const char *key, struct buf *value, uint64_t *ret_index,
              struct err *e);

/* The conditions and options of a write.  All fields may be zero. */
struct raftd_write {
	bool has_index;
	/* Write only if the key has this modify index.  0 means only if the key does not exist. */
	uint64_t index;
	struct span acquire; /* Lock the key for this session, unless another session holds it. */
	struct span release; /* Unlock the key if this session holds it. */
	bool has_flags;
	uint64_t flags;
	bool recurse; /* For a deletion, delete all keys that start with the given key. */
	/* Set if the write is idempotent, so that it may be retried after a lost reply. */
	bool repeats;
};

#define RAFTD_IF_INDEX(i) .has_index = true, .index = (i)

/*
 * Set or delete a key.  `w` may be NULL for an unconditional write.  Return 1 on success, 0 if a
 * condition was not met, or -1 on error.
 */
int raftd_put(struct remote *r, struct span key, struct span value, const struct raftd_write *w,
              struct err *e);
int raftd_delete(struct remote *r, struct span key, const struct raftd_write *w, struct err *e);

/*
 * Sends `q`, a GET of keys, as a blocking query that returns when the result's index differs from
 * *index.  With *index 0, it returns at once.  Returns 1 and updates *index if the index changed, 0
 * if nothing has changed yet, or -1 on error.  Call it in a loop.  If the index went down, the
 * store was restored, and *index is reset to 0.
 */
int raftd_wait_for_change(struct remote *r, struct remote_request *q, uint64_t *index,
                          int64_t deadline_ns, const struct http_in **ret, struct err *e);

/* The position of a client that follows the changes under a prefix. */
struct raftd_since {
	bool is_known;  /* If false, start from the current state and report only later changes. */
	uint64_t index; /* Report the changes after this index.  0 reports all existing keys. */
	bool waits;     /* If set, the request blocks until something changes. */
};

/*
 * Sends `q`, a GET of /v1/changes/PREFIX, from the position *s.  Returns 0 and advances *s past the
 * reply *ret, which is an array of entries and deletions (struct raftd_entry).  Fails with
 * REMOTE_UNSUPPORTED if the server does not support this endpoint.
 */
int raftd_fetch_changes(struct remote *r, struct remote_request *q, struct raftd_since *s,
                        int64_t deadline_ns, const struct http_in **ret, struct err *e);

/* ---- Access tokens that are limited to some prefixes */

/*
 * Finds out whether the error *e of a request for all keys is due to a limited token.  If so,
 * returns 0 and sets *ret to the sorted prefixes that the token may read, or write, each followed
 * by a NUL.  Otherwise returns -1, with *e unchanged unless the server has failed meanwhile.
 */
int raftd_own_prefixes(struct remote *r, bool writes, struct buf *ret, struct err *e);

/*
 * Repeats a listing of `base` that has failed with *e, for each prefix that a limited token may
 * read, and fails like raftd_own_prefixes().  `param` is "keys" or "recurse".  *d receives one JSON
 * array with all results, and borrows from *room.
 */
int raftd_list_own_keys(struct remote *r, const char *base, const char *param, struct buf *room,
                        struct json_doc *d, struct err *e);

/* ---- Interpreting replies to requests built with remote_request_begin() */

/* Returns the reply's X-Consul-Index, or 0 if it has none. */
uint64_t raftd_reply_index(const struct http_in *reply);
/*
 * Returns 1 for status 200, 0 for a 404 that comes from a key-value store, or -1 for any other
 * reply.
 */
int raftd_reply_is_found(const struct remote *r, const struct http_in *reply, struct err *e);
/* Returns 1 if the reply to a write is "true", 0 if it is "false", or -1 for any other reply. */
int raftd_reply_is_true(const struct remote *r, const struct http_in *reply, struct err *e);
/* Parses the JSON body of a 200 or 409 reply.  *d borrows from the reply. */
int raftd_parse_reply_json(const struct remote *r, const struct http_in *reply, struct json_doc *d,
                           struct err *e);
/* Sets the error REMOTE_UNSUPPORTED for a reply that does not fit the request.  Returns -1. */
int raftd_unexpected_reply(const struct remote *r, const struct http_in *reply, struct err *e);

/* An element of the list of keys in a reply.  It borrows from that reply. */
struct raftd_entry {
	/* JSON strings, or JSON_NONE or JSON_NULL if absent. */
	struct json_value key, key_base64, value;
	/* The session that holds the key's lock; `p` is NULL if it is not locked. */
	struct span session;
	uint64_t flags, locks, created, index;
	uint64_t fence;   /* The holder's fencing token, which increases with each new holder. */
	bool is_deletion; /* Set in replies from /v1/changes if the key was deleted. */
};

int raftd_entry_read(const struct json_value *v, struct raftd_entry *ret, struct err *e);
/* Decode the entry's key or value, and append its bytes to `to`. */
int raftd_entry_key(const struct raftd_entry *entry, struct buf *to, struct err *e);
int raftd_entry_value(const struct raftd_entry *entry, struct buf *to, struct err *e);

/* ---- Sessions */

#define RAFTD_SESSION_MAX 64 /* Maximum length of a session id. */

struct raftd_session {
	struct span name; /* Optional human-readable name. */
	/*
	 * Optional key that the session is for.  In raftd, all tokens with the right to that key
	 * can then use the session.  Consul ignores it.
	 */
	struct span key;
	/*
	 * "release" or "delete", the effect on the session's keys when it ends.  NULL means
	 * "release".
	 */
	const char *behavior;
	/*
	 * The session ends unless it is renewed within this time.  0 means that it never expires.
	 */
	uint64_t ttl_ns;
	bool has_lock_delay;
	/* How long the session's keys cannot be locked after it ends.  The default is 15 s. */
	uint64_t lock_delay_ns;
	bool no_checks; /* Stops Consul from ending the session when a node's health check fails. */
};

/*
 * Creates a session and appends its id, without a NUL, to *id.  Set `repeats` if a duplicate
 * session is harmless, so that the request may be retried.
 */
int raftd_session_create(struct remote *r, const struct raftd_session *s, bool repeats,
                         struct buf *id, struct err *e);
/* Renews a session.  Returns 1 on success, 0 if the session does not exist, or -1 on error. */
int raftd_session_renew(struct remote *r, struct span id, struct err *e);
int raftd_session_destroy(struct remote *r, struct span id, struct err *e);
/*
 * Gets a JSON array of all sessions, or of only the session `id` if that is not empty.  The array
 * is empty if there is no such session.  *d borrows from the reply.
 */
int raftd_session_list(struct remote *r, struct span id, struct json_doc *d, struct err *e);

/* Appends a duration as a JSON string such as "15s", "1500ms" or "1ns". */
void raftd_put_duration(struct buf *to, uint64_t ns);

/* ---- Transactions, whose operations take effect together or not at all */

struct raftd_operation {
	const char *verb; /* The verb as Consul names it, such as "set", "lock" or "check-index". */
	struct span key;
	bool has_value, has_flags, has_index;
	struct span value;
	uint64_t flags, index;
	struct span session; /* Empty if the operation has no session. */
};

struct raftd_txn {
	struct buf body; /* The JSON array of operations, still without its closing bracket. */
	size_t operations;
	/* Set if the transaction is idempotent, so that it may be retried after a lost reply. */
	bool repeats;
	/* Set to let raftd recognize a retry after a lost reply.  The results must be small. */
	bool has_idempotency_key;
	/*
	 * Set for a read-only transaction for which the leader must confirm its leadership with a
	 * quorum.
	 */
	bool consistent;
};

void raftd_txn_add(struct raftd_txn *t, const struct raftd_operation *o);
/*
 * Sends the transaction and empties *t.  Returns 1 if it was committed, with "Results" in *d; 0 if
 * it was rejected, with "Errors" in *d; or -1 on error.  *d borrows from the reply.
 */
int raftd_txn_commit(struct remote *r, struct raftd_txn *t, struct json_doc *d, struct err *e);

#endif
