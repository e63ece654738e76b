/*
 * raftctl: declares the functions and types that the source files of raftctl share.
 *
 * Each verb sends requests to the store and prints the result.  On an error that it cannot handle,
 * it exits through one of the die functions.
 */
#ifndef SHOAL_RAFTCTL_H
#define SHOAL_RAFTCTL_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/crypt.h"
#include "base/json/json.h"
#include "base/json/json_each.h"
#include "base/span.h"
#include "base/url/url.h"
#include "dlock/store_retry.h"
#include "net/client/httpc.h"
#include "net/http/http.h"
#include "os/clock.h"
#include "raftd/client/client.h"
#include "tool/opt.h"
#include "tool/out.h"
#include "tool/store/daemon_client.h"

/* Maximum size of a value or transaction that is read from stdin. */
#define RAFTCTL_INPUT_MAX ((size_t)16 << 20)

enum {
	OPT_TIMEOUT = OPT_LONG + 1,
	OPT_ADMIN,
	OPT_ALL,
	OPT_BATCH,
	OPT_BEHAVIOR,
	OPT_CLIENTS,
	OPT_FILE,
	OPT_FLAGS,
	OPT_FOR,
	OPT_JSON,
	OPT_KEEP,
	OPT_KEEP_OLD,
	OPT_LOCK_DELAY,
	OPT_NAME,
	OPT_ONCE,
	OPT_PREFIX,
	OPT_READ,
	OPT_RECURSE,
	OPT_SEPARATOR,
	OPT_SINCE,
	OPT_WRITE,
	OPT_SIZE,
	OPT_SYNCED,
	OPT_TTL,
	OPT_WAIT,
	OPT_WITHOUT,
	OPT_YES,
};

/* Initializes a client for raftd, by calling client_init() with raftd's defaults. */
void raftd_open(struct daemon_client *st);

/* ---- reply.c: checking the replies to requests that raftctl builds itself */

/*
 * These wrap raftd_reply_is_found(), raftd_parse_reply_json() and raftd_unexpected_reply(), and
 * exit if the reply is not what raftd would send.
 */
bool reply_has_data(const struct daemon_client *st, const struct http_in *in);
void parse_reply_or_die(const struct daemon_client *st, const struct http_in *in,
                        struct json_doc *d);
[[noreturn]] void die_unexpected_reply(const struct daemon_client *st, const struct http_in *in);
/* Requests /v1/status/raft, which only raftd has.  Returns a status like client_try_request(). */
int request_node_status(struct daemon_client *st, int64_t deadline_ns, const struct http_in **ret,
                        struct err *e);
/* Starts iterating over the elements of a reply.  Exits if the reply is not a JSON array. */
void begin_reply_array(const struct daemon_client *st, const struct http_in *in,
                       struct json_each *it);
/* Exits if the store, which must have replied before, cannot take this key in a transaction. */
void require_txn_key(const struct daemon_client *st, struct span key);
/* Appends the text of the object's string field `name`, or nothing if there is no such field. */
void read_text_field(const struct json_value *v, const char *name, struct buf *to);

/* ---- blocking_query.c */

/*
 * The state of a repeated blocking query.  While the store is unavailable, the query is retried
 * according to dlock/store_retry.h, the policy of all waiting clients.
 */
struct blocking_query {
	uint64_t index; /* The last index that the caller has seen, or 0 to get a reply at once. */
	int64_t deadline_ns; /* Time at which to give up, or WAIT_FOREVER. */
	/*
	 * If uses_changes_api is true, the request goes to /v1/changes, and `since` is used instead
	 * of `index`.
	 */
	bool uses_changes_api;
	struct raftd_since since;
	bool returns_unchanged; /* Return a reply about once a second, even without a change. */
	/* Results that the caller may read. */
	/* The value of `since` that the last request to /v1/changes was sent with. */
	struct raftd_since requested_since;
	bool is_unsupported; /* True if the store does not support /v1/changes. */
	/* The remaining members are private. */
	struct store_retry retry;
	bool polls_often; /* Each query waits only briefly, so that a silent member is noticed. */
	bool has_replied;
	/*
	 * True if another cluster has replaced the one that replied earlier, and has not replied
	 * yet itself.
	 */
	bool is_new_cluster;
	/* True if the store is unreachable at the moment and a warning has been printed. */
	bool is_unreachable;
};

/*
 * Initializes a query whose other members are zero.  Its deadline is that of --timeout, if that
 * option was given.
 */
void blocking_query_init(const struct daemon_client *st, struct blocking_query *b);
/*
 * Repeats the request `a` until the reply's index differs from b->index.  `a` must not have the
 * parameters index, since and wait.  Returns true with a reply of status 200 or 404 in *ret.
 * Returns false if the deadline has passed or b->is_unsupported was set.  Exits on other errors.
 */
bool blocking_query_next(struct daemon_client *st, struct remote_request *a,
                         struct blocking_query *b, const struct http_in **ret);

/* ---- entry.c: one key-value entry of the store */

struct key_entry {
	struct buf key, value;
	bool has_value;
	/* True if the entry describes a deleted key.  Only `key` and `index` are valid then. */
	bool is_deletion;
	uint64_t flags, locks, created, index, fence;
	struct buf session;
};

/*
 * Parses an entry in Consul's JSON format into e, which may be reused for many entries.  Exits if
 * the JSON is not a valid entry.
 */
void key_entry_parse(const struct daemon_client *st, const struct json_value *v,
                     struct key_entry *e);
/* Appends the entry as one JSON object.  Includes an "event" field unless `event` is NULL. */
void key_entry_put_json(struct buf *b, const struct key_entry *e, const char *event);
void key_entry_done(struct key_entry *e);
/* Parses a reply of status 200 to the request for `key`. */
void parse_key_reply(const struct daemon_client *st, const struct http_in *in, struct span key,
                     struct key_entry *ret);
/* Reads a key.  Returns 1 if it exists, 0 with an emptied *ret if it does not, or -1 on error. */
int fetch_key_entry(struct daemon_client *st, struct span key, struct key_entry *ret,
                    struct err *e);
/* Like fetch_key_entry(), but exits on an error. */
bool fetch_key_or_die(struct daemon_client *st, struct span key, struct key_entry *ret);
/*
 * Reads a key that the caller is about to write.  A key that the token may not read counts as
 * missing, so that the store refuses the write itself and names the right to write.
 */
bool fetch_key_for_write(struct daemon_client *st, struct span key, struct key_entry *ret);

/* ---- kv.c */

/* Returns true if any key begins with `prefix`. */
bool has_keys_with_prefix(struct daemon_client *st, struct span prefix);

/* ---- entries.c */

typedef void each_entry_fn(void *arg, struct key_entry *e);

/*
 * Calls each() for every entry whose key starts with `prefix`, in the byte order of the keys, while
 * the reply is still arriving.  Exits if the list is incomplete.
 */
void for_each_store_entry(struct daemon_client *st, const char *prefix, each_entry_fn *each,
                          void *arg);

/* ---- ttl.c: writes that set or remove the time to live of a key */

struct key_write {
	struct daemon_client *st;
	struct span key, value;
	uint64_t flags;
	/* The time to live, or 0 or TTL_NEVER to make the key permanent. */
	uint64_t ttl_ns;
};

/* Unlike a write without --ttl, `--ttl never` refuses a key that another client has locked. */
#define TTL_NEVER UINT64_MAX

/* Writes the key.  Returns false if ttl_ns is not 0 and another client has locked the key. */
bool key_put(const struct key_write *p);
/* Writes a permanent key.  Returns false if the key does not have the modify index `index`. */
bool key_cas(const struct key_write *p, uint64_t index);
/* Returns true if the entry is held by a session of `put --ttl`, and not by a client's own. */
bool key_has_ttl(struct daemon_client *st, const struct key_entry *entry);
/*
 * Removes the time to live from a key that still has the value that was just written.  Another
 * client may have set a time to live between the check before that write and the write itself.
 */
void key_remove_late_ttl(const struct key_write *written);

/* ---- txn.c */

/*
 * Calls key_remove_late_ttl() for the keys that the committed transaction `body` has set, if the
 * last reply shows that a session holds any key.  Invalidates that reply.
 */
void txn_remove_late_ttls(struct daemon_client *st, struct span body, const struct json_doc *reply);

/* ---- session.c */

/*
 * Appends the string field `member` of the session `id`, as named in Consul's JSON.  Returns false
 * if the session does not exist.
 */
bool get_session_field(struct daemon_client *st, struct span id, const char *member,
                       struct buf *to);
/* Returns the TTL of the session `id`, or 0 if the session does not exist or has no TTL. */
uint64_t get_session_ttl_ns(struct daemon_client *st, struct span id);
/* Starts iterating over the session `id`, or over all sessions if `id` is {NULL, 0}. */
void begin_session_list(struct daemon_client *st, struct span id, struct json_each *it);

/* ---- The verbs */

extern const struct opt get_options[], put_options[], del_options[], ls_options[], cas_options[];
extern const struct opt watch_options[], session_options[], status_options[], doctor_options[];
extern const struct opt snapshot_options[], token_options[], recover_options[];
extern const struct opt elect_options[], bench_options[], key_change_options[];

/*
 * Returns false unless *fd is a file from `snapshot save`.  Otherwise sets *fd to a temporary file
 * with the backup's keys in the format of export, and *ret_last_token to an upper bound of its
 * fencing tokens and indexes.  Exits if the backup is invalid.
 */
bool snapshot_unpack_keys(int *fd, uint64_t *ret_last_token);

int raftctl_get(struct opts *o);
int raftctl_put(struct opts *o);
int raftctl_cas(struct opts *o);
int raftctl_del(struct opts *o);
int raftctl_ls(struct opts *o);
int raftctl_watch(struct opts *o);
int raftctl_txn(struct opts *o);
int raftctl_session(struct opts *o);
int raftctl_status(struct opts *o);
int raftctl_export(struct opts *o);
int raftctl_import(struct opts *o);
int raftctl_snapshot(struct opts *o);
int raftctl_member(struct opts *o);
int raftctl_wal(struct opts *o);
int raftctl_recover(struct opts *o);
int raftctl_elect(struct opts *o);
int raftctl_doctor(struct opts *o);
int raftctl_bench(struct opts *o);
int raftctl_transfer(struct opts *o);
int raftctl_token(struct opts *o);
int raftctl_key_change(struct opts *o);

#endif
