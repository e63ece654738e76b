/*
 * kv: raftd's replicated state machine, with keys, sessions, locks, transactions and watches.
 *
 * Pure.  The state depends only on the entries of the log, and never on a local clock, randomness,
 * pointer order, locale or configuration.  Two nodes that have applied the same entries have the
 * same kv_hash() and write identical snapshots.  The semantics are those of Consul's KV store and
 * sessions, except where noted.
 *
 * The keys form an ordered map of byte strings.  A write that changes neither value, flags nor lock
 * holder keeps the modify index and wakes no watch.  A plain set keeps the lock index, whereas
 * Consul resets it.  The fencing token is the index of the log entry that acquired the lock, so it
 * keeps increasing even if the key is deleted and created again.
 *
 * Time is the cluster clock in each log entry (raftd/raft/entry.h).  Before a command runs, all
 * sessions, lock-delays, tombstones and clients that have expired by that time are removed,
 * identically on every node.  There is no separate command to expire a session, which could arrive
 * after a renewal. kv_next_expiry() returns the time at which the leader should propose a tick.
 *
 * Blocking queries use indexes.  The index of a key is its modify index, and the index of a prefix
 * is that of the latest change or deletion under it.  Deletions are kept as tombstones for
 * KV_TOMBSTONE_TTL_NS, up to KV_TOMBSTONES_MAX of them; the oldest are dropped first.  The highest
 * dropped index is called the floor.  A query from before the floor returns at once, because it may
 * have missed a deletion.
 *
 * Tree nodes and entries are reference-counted, so a snapshot or cursor captures the state in O(1)
 * while writes continue.  An allocation failure in kv_apply() is fatal, because a node cannot
 * refuse a committed entry and may have applied half of it.  All later changes then fail, and the
 * process must restart from disk.  The limits on commands bound the memory that one entry needs,
 * and the leader checks kv_stat.bytes before it proposes.
 *
 * A kv is single-threaded.  Even two of its cursors must not be used concurrently.
 */
#ifndef SHOAL_RAFTD_KV_KV_H
#define SHOAL_RAFTD_KV_KV_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"
#include "raftd/kv/command.h"
#include "raftd/kv/long_result.h"
#include "raftd/kv/result.h"

/* Limits of command version 1. They must be the same on all nodes. */
#define KV_SESSIONS_MAX     (1u << 20)
#define KV_TOMBSTONES_MAX   (1u << 16)
#define KV_TOMBSTONE_TTL_NS UINT64_C(900000000000) /* 15 minutes on the cluster clock. */

struct kv;

/* Returns an empty state machine, or NULL if memory runs out. */
struct kv *kv_new(void);
/*
 * Frees the state machine.  All its snapshots, restores, cursors and watches must be ended first.
 */
void kv_free(struct kv *kv);

/* ---- Applying log entries */

struct kv_input {
	/* Log index of the entry.  It must be greater than that of the previous entry. */
	uint64_t index;
	/*
	 * Cluster clock of the entry.  If it is lower than the previous value, the previous value
	 * is used.
	 */
	uint64_t clock_ns;
	struct span command; /* An encoded command (raftd/kv/command.h), or empty for a tick. */
};

/*
 * The output of kv_apply().  Zero it before first use; it can be reused, and is freed by
 * kv_output_done().
 */
struct kv_output {
	struct buf result; /* The encoded result; see raftd/kv/result.h. */
	/*
	 * After kv_enable_deferred_work(), a transaction that reads much data has its result here,
	 * and `result` is empty.  Otherwise this is NULL.
	 */
	struct kv_long_result *long_result;
	/*
	 * The cookies of the triggered watches, as uint64_t values; see
	 * kv_output_triggered_watch().
	 */
	struct buf due;
};

/* Empties the output, which releases the keys that a long result refers to. */
void kv_output_clear(struct kv_output *out);
void kv_output_done(struct kv_output *out);
size_t kv_output_triggered_count(const struct kv_output *out);
uint64_t kv_output_triggered_watch(const struct kv_output *out, size_t i);

/*
 * Applies a log entry.  Replaces out->result with its result, and out->due with the cookies of the
 * watches that it triggered.  A refused or invalid command is not an error; it has a result, which
 * is the same on all nodes.
 *
 * Returns 0, or -1 if this node must stop: ENOMEM, EINVAL if the index does not increase, or
 * ENOTSUP for a command of a newer version, in which case nothing was changed.
 */
int kv_apply(struct kv *kv, const struct kv_input *in, struct kv_output *out, struct err *e);

/* Returns the cluster time of the next expiry, or UINT64_MAX if nothing will expire. */
uint64_t kv_next_expiry(const struct kv *kv);

/*
 * The kinds of deferred work that can be pending.  Each value may include the kinds before it.
 *
 * A command can change any number of keys, but applying it must not take long.  After
 * kv_enable_deferred_work(), kv_apply() therefore leaves part of the follow-up work of large
 * changes to kv_run_deferred(), which does about `steps` units of 10 to 100 ns each.  Results and
 * state are the same as without deferring.  kv_run_deferred() can fail with ENOMEM, which is fatal
 * as in kv_apply().  A function that depends on pending work finishes that work first, so it stays
 * correct but may be slow.
 */
enum kv_pending {
	KV_PENDING_NOTHING,
	KV_PENDING_MEMORY, /* Only unused memory remains to be freed. */
	/* Work that delays kv_changes_begin() for an index from before a restore. */
	KV_PENDING_REMOVED,
	KV_PENDING_HASH, /* Work that delays kv_hash(), kv_snapshot_begin() and kv_check(). */
	/*
	 * Work that also delays kv_prefix_index(), kv_changes_begin(), and kv_watch_add() for a key
	 * or prefix.
	 */
	KV_PENDING_INDEXES,
};

void kv_enable_deferred_work(struct kv *kv);
enum kv_pending kv_pending_work(const struct kv *kv);
int kv_run_deferred(struct kv *kv, size_t steps, struct err *e);

/*
 * Runs a read-only transaction (kv_verb_is_read_only() holds for all its verbs) on the current
 * state, without a log entry, and replaces the result in `out`.  Fails with EINVAL for any other
 * command, or with ENOMEM, which is not fatal here.
 */
int kv_query(struct kv *kv, const struct kv_command *c, struct kv_output *out, struct err *e);

/* ---- Reading; borrowed data is valid until the next apply or restore */

bool kv_get(const struct kv *kv, struct span key, struct kv_entry *ret);

/*
 * Return the index for X-Consul-Index and for the client's next blocking query, which is at least
 * 1. For a key, this is its modify index, or kv_table_index() if the key is absent.  For a prefix,
 * it is the highest index under the prefix, or kv_table_index() if there is neither a key nor a
 * tombstone.
 */
uint64_t kv_key_index(const struct kv *kv, struct span key);
uint64_t kv_prefix_index(struct kv *kv, struct span prefix);
/* Returns the index of the last write to any key. */
uint64_t kv_table_index(const struct kv *kv);
/* Returns the index at which a session was last created or ended. */
uint64_t kv_sessions_index(const struct kv *kv);

uint64_t kv_applied_index(const struct kv *kv);
uint64_t kv_clock_ns(const struct kv *kv);

/*
 * Iterates in byte order over the keys with a prefix, as they were when kv_scan() was called.  The
 * caller provides the struct and must call kv_cursor_done() at the end.  The returned entries are
 * borrowed until then.
 */
struct kv_cursor {
	alignas(8) unsigned char opaque[336];
};

void kv_scan(struct kv *kv, struct span prefix, struct kv_cursor *c);
bool kv_cursor_next(struct kv_cursor *c, struct kv_entry *ret);
/*
 * Gets the next key, truncated after the first separator that follows the prefix.  Keys with the
 * same truncated form are returned once, and the rest of that group is skipped without visiting it.
 * An empty separator truncates nothing.  Returns false at the end.
 */
bool kv_cursor_next_key(struct kv_cursor *c, struct span separator, struct span *ret_key);
void kv_cursor_done(struct kv_cursor *c);

struct kv_session {
	struct kv_session_spec spec; /* Its spans are borrowed from the state. */
	uint64_t create, modify;     /* Raft indexes.  A renewal changes neither. */
	/* Expiry time on the cluster clock, or UINT64_MAX if the session never expires. */
	uint64_t expires_ns;
};

bool kv_session_get(const struct kv *kv, const unsigned char id[ID_LEN], struct kv_session *ret);
/*
 * Gets the first session whose id is greater than `after`, or the very first session if `after` is
 * NULL.  Returns false if there is none.
 */
bool kv_session_next(const struct kv *kv, const unsigned char after[ID_LEN],
                     struct kv_session *ret);
/* Work like kv_scan() and kv_cursor_next(), but iterate over all sessions in the order of ids. */
void kv_scan_sessions(struct kv *kv, struct kv_cursor *c);
bool kv_cursor_next_session(struct kv_cursor *c, struct kv_session *ret);

/* ---- Watches, which are local to this node and not part of snapshots */

enum kv_watch_kind {
	KV_WATCH_KEY,
	KV_WATCH_PREFIX,
	KV_WATCH_SESSION,  /* Watches the session whose id is `key`. */
	KV_WATCH_SESSIONS, /* Watches the creation and end of any session; `key` is ignored. */
};

struct kv_watch_spec {
	enum kv_watch_kind kind;
	struct span key;
	uint64_t since; /* The watch triggers when the watched object's index exceeds this index. */
	uint64_t cookie; /* The caller's identifier, which is reported when the watch triggers. */
};

struct kv_watch;

/*
 * Registers a watch.  Returns 0 and sets *ret_watch, or 1 without registering if the object has
 * already changed, or -1 with ENOMEM or EMSGSIZE (the key is too long).
 *
 * A watch triggers once and is then removed, so call kv_watch_remove() only for a watch that has
 * not triggered.  Unrelated keys never trigger a watch, and a write examines only the watches on
 * its key and that key's prefixes.
 */
int kv_watch_add(struct kv *kv, const struct kv_watch_spec *spec, struct kv_watch **ret_watch,
                 struct err *e);
void kv_watch_remove(struct kv *kv, struct kv_watch *w);

/* ---- Snapshots */

/*
 * The maximum size of a snapshot record, which bounds the incomplete input that a restore buffers.
 */
#define KV_SNAPSHOT_RECORD_MAX (1u << 20)

struct kv_snapshot;
struct kv_restore;

/*
 * Captures the current state in O(1), after which writes may continue.  Returns NULL if memory runs
 * out.
 */
struct kv_snapshot *kv_snapshot_begin(struct kv *kv);
/*
 * Reads up to `n` more bytes of the snapshot.  Returns their number, 0 at the end, or -1 with
 * ENOMEM.
 */
int64_t kv_snapshot_read(struct kv_snapshot *s, char *to, size_t n, struct err *e);
void kv_snapshot_end(struct kv_snapshot *s);

/*
 * Starts loading a state from snapshot bytes, which kv_restore_write() accepts in pieces of any
 * size.  kv_restore_commit() then replaces the contents of `kv`, reports all its watches in
 * out->due, and frees `r`.  Until then, `kv` is unchanged.  kv_restore_check() is the slow part of
 * the commit, and may be run beforehand on another thread.
 *
 * Invalid input (a wrong checksum or order, an exceeded limit, or a failure of kv_check()) fails
 * with EBADMSG, and a newer version with ENOTSUP.  After an error, including a failed commit, the
 * only valid call is kv_restore_abort(), which also cancels a restore.
 */
struct kv_restore *kv_restore_begin(void);
/*
 * Starts a dry run of a restore, which validates a snapshot without keeping its state in memory.
 * Use it with kv_restore_write(), kv_restore_check() and kv_restore_abort().  It checks everything
 * except the invariants that need the whole state.
 */
struct kv_restore *kv_restore_begin_dry_run(void);
int kv_restore_write(struct kv_restore *r, const char *p, size_t n, struct err *e);
int kv_restore_check(struct kv_restore *r, struct err *e);
int kv_restore_commit(struct kv_restore *r, struct kv *kv, struct kv_output *out, struct err *e);
void kv_restore_abort(struct kv_restore *r);

/* ---- Maintenance */

/*
 * Returns a hash of the whole replicated state: applied index, clock, keys, sessions, tombstones,
 * lock-delays and clients.  Apart from collisions, two nodes have the same hash exactly if their
 * states are equal. Each change updates a sum of all record hashes, so this call takes only
 * nanoseconds.
 */
uint64_t kv_hash(struct kv *kv);

struct kv_stat {
	uint64_t keys, sessions, held, tombstones, delays, clients, results, watches;
	uint64_t bytes; /* Memory in use, including open snapshots but not malloc's overhead. */
};

void kv_get_stat(const struct kv *kv, struct kv_stat *ret);

/*
 * Sets a limit on kv_stat.bytes above which allocations fail, so that tests can run out of memory.
 * By default there is no limit.
 */
void kv_set_bytes_max(struct kv *kv, uint64_t bytes_max);

/*
 * Checks all invariants in O(n log n), for tests and the simulator: order and counts are right, the
 * hash matches the records, every lock has a session, and nothing has outlived its expiry.  Fails
 * with EBADMSG and describes the first violation.
 */
int kv_check(struct kv *kv, struct err *e);

#endif
