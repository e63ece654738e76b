/* store: the store with the journals, its locks, and whose records are accepted from it. */
#ifndef SHOAL_CMD_SAGARUN_STORE_H
#define SHOAL_CMD_SAGARUN_STORE_H

#include "dlock/lock.h"
#include "evlog/store/remote.h"
#include "os/access/writers.h"
#include "sagarun.h"
#include "sagarun/journal/journal.h"
#include "sagarun/state/owner.h"

/* ---- store.c, dirs.c and outage.c */

struct saga_lock;

struct saga_store {
	struct evlog *log;
	const struct saga_store_ops *ops; /* See ops.h. */
	int dir; /* Directory of the locks, or -1 until saga_store_open_locks() is called. */
	/* C string with a path under /proc that always refers to that directory. */
	struct buf locks;
	struct url url; /* The same path as a URL, for lib/dlock. */
	int claims;     /* The file for claim_job() of ops.h, or -1 until it is first needed. */
	struct saga_lock *claim; /* On a server, the claim of the current job, or NULL. */
	int64_t ttl_ns;          /* On a server, the duration of the leases. */
	dev_t device;            /* The identity of the store's directory when it was opened. */
	ino_t inode;
	bool is_named_by_option;
	bool knows_writers;
	struct writers writers;
	/* The caller's private directory, or -1 until saga_store_open_private() is called. */
	int private_dir;
	struct buf private_path; /* Path of the private directory, as a C string. */
	/* The remaining members belong to trust.c. */
	struct saga_sign sign;
	int key; /* Descriptor of the file with sign.key, or -1. */
	struct buf others;
};

/* Opens the store.  If it is missing, creates it when `create` is set, and exits otherwise. */
void saga_store_open(struct saga_store *p, bool create);
/* Opens an existing store, for a caller that waits for a server only until the deadline. */
void saga_store_open_until(struct saga_store *p, int64_t deadline_ns);
/*
 * Like saga_store_open(), but returns false if the store does not exist.  This is for verbs that
 * may run before the first saga.
 */
bool saga_store_open_if_exists(struct saga_store *p);
/*
 * Like saga_store_open() with `create`, but waits for a server that is unavailable, both now and in
 * all later calls on this handle.  Those calls then fail only after a stop signal.
 */
void saga_store_open_for_worker(struct saga_store *p, int64_t ttl_ns);
void saga_store_done(struct saga_store *p);

/*
 * If *e is a temporary error of a server, waits until the server replies again and returns true.
 * Otherwise returns false, with the final error in *e.
 */
bool saga_store_wait_for_server(struct saga_store *p, struct err *e);

/* Returns true if a signal that asks this process to exit is blocked and has not been read yet. */
bool is_stop_signal_pending(void);

/* Exits with the error, unless a pending stop signal has ended a wait for a server. */
void fail_unless_stopping(const struct evlog *log, const struct err *e);

/* Like evlog_set_stop(), but only for the waits for a server. */
void saga_store_set_outage_stop(struct saga_store *p, evlog_stop_fn *stop, void *arg);

/*
 * Makes the store usable after detached_fork(), because a handle belongs to one process.  Requests
 * to a server are then retried without a time limit.
 */
void saga_store_reopen(struct saga_store *p);

/*
 * Call this before each write that a program for format 1 would misread; see
 * evlog_require_format().  If the schema needs `shoal upgrade`, exits with status 78, or with 75
 * inside a step.
 */
void saga_store_require_format(struct saga_store *p);

/* Returns false if the store's path no longer leads to the store that was opened. */
bool saga_store_is_in_place(const struct saga_store *p);

/* Makes one durable event the only event of a stream, for data of which only the newest counts. */
int saga_store_replace_stream(struct saga_store *p, const char *stream, const char *type,
                              struct span data, struct err *e);
/* The same for an operator's decision, with an optional reason.  Exits after an error. */
void saga_store_put_decision(struct saga_store *p, const char *stream, const char *type,
                             const char *why);
/* Returns false if the stream has no event, or if that event cannot be read. */
bool read_newest_event(struct evlog *log, const char *stream, struct frame *ret);

/*
 * Opens the directory of the locks, which must not be a symbolic link.  If it is missing, creates
 * it when `make` is set, and fails with ENOENT otherwise.  For a store on a server this is the
 * private directory, and only the locks of this host's attempts are in it.
 */
int saga_store_open_locks(struct saga_store *p, bool make, struct err *e);

/* Returns which other users can write the store. */
const struct writers *saga_store_writers(struct saga_store *p);
void saga_store_put_writers(struct buf *to, const struct writers *w);

/*
 * Opens the directory for files that no other user may change.  In a private store this is the
 * directory of the locks, and for a shared store it is under the caller's home directory.  Fails
 * with ENOENT if it is missing and `make` is false, or with EPERM if other users can write to it.
 */
int saga_store_open_private(struct saga_store *p, bool make, struct err *e);
/*
 * Opens the directory with the signing keys that the caller used while the store was shared.  This
 * is for a private store that was restored from a shared store.  Returns a descriptor that the
 * caller must close, or -1.
 */
int saga_store_open_old_keys(const struct saga_store *p, struct err *e);

/*
 * Syncs everything that was written to the store, so that records are visible even if their writer
 * died before its own sync.  Call this before every decision about a saga.
 */
void saga_store_sync(struct saga_store *p);

/* The name of a stream, lock or file, which is an id or a job name with a prefix or suffix. */
struct store_name {
	char text[SAGA_ID_MAX + 32];
};
struct store_name join_store_name(const char *head, const char *tail);

/* Returns "NAME@HOST" of the calling user as a JSON string. */
struct span get_operator_name(void);

/*
 * Like opts_next(), but handles -s, which chooses the store that this process opens.  A verb
 * without options of its own calls it once.
 */
int next_verb_option(struct opts *o);

/* The streams that name jobs, for the parameters of their workers and for pauses. */
#define SIGNATURE_PREFIX "$job-"
#define PAUSE_PREFIX     "$pause-"
/* Workers take no jobs of a name while the newest event of $pause-NAME has this type. */
#define PAUSED_TYPE      "JobsPaused"

bool is_job_name_paused(struct evlog *log, const char *name);

struct commit *new_store_commit(void); /* Exits if memory runs out. */
/* Commits atomically, without a sync.  Returns false if another writer has changed a stream. */
bool saga_store_try_commit(struct saga_store *p, struct commit *c);

/* ---- read.c */

/* Exits with status 64 unless this is a valid id. */
void check_saga_id(const char *id);

/* These two call journal_read(), and exit after an error. */
void read_saga_journal(struct saga_journal *j);
void reread_saga_journal(struct saga_journal *j); /* Starts again at the first record. */

/* These two also exit, with status 66, if the saga does not exist.  The second opens *j. */
void read_existing_journal(struct saga_journal *j);
void read_saga(struct saga_journal *j, struct evlog *s, const char *id);

/*
 * Reads a saga for a listing.  Returns true on success, and the caller must then call
 * journal_done().  A damaged saga is skipped with a warning, and *status is set to TOOL_IOERR.
 */
bool list_read_saga(struct saga_journal *j, struct evlog *s, const char *id, int *status);

enum saga_status saga_status_now(struct saga *s);
/* Returns that status as a word, such as "committed" or "stuck". */
const char *saga_state_name(struct saga *s);

/*
 * Returns true if the saga is an inner saga, OUTER.STEP, and OUTER still exists and has that step.
 * It is needed even if OUTER has committed, since OUTER can still be undone.  An outer saga that
 * cannot be read is assumed to have the step.
 */
bool has_outer_saga(struct evlog *log, const char *id);

/*
 * Returns the only generated id that begins with `text`, if that has at least 8 characters and is
 * not an id itself.  Otherwise returns `text`.  Exits if several ids begin with it.  The result is
 * valid until the next call.
 */
const char *expand_saga_id(struct evlog *log, const char *text);

/* ---- lock.c.  Functions without a struct err exit after an error. */

/*
 * Acquires the lock of a saga and syncs the store.  The caller must read the journal afterwards.
 * Returns NULL if another sagarun still holds the lock after wait_ms.  A server refuses the
 * caller's commits if the lock is lost.
 */
struct saga_lock *lock_saga(struct saga_store *p, const char *id, int64_t wait_ms);

/* Like lock_saga(), but waits forever, and has no fencing token, which would cost a sync. */
struct saga_lock *lock_script_saga(struct saga_store *p, const char *id);

/*
 * Like lock_saga(), but does not wait, has no token, and can be held for many sagas at once.
 * Returns 1 and sets *ret, or 0 if another sagarun holds the lock, or -1 on error.
 */
int lock_saga_for_removal(struct saga_store *p, const char *id, struct saga_lock **ret,
                          struct err *e);

#define TURN_LOCK_PREFIX "run-" /* The name of a wrapped saga follows. */

/* Opens a lock whose waiters are served in order. */
struct saga_lock *open_turn_lock(struct saga_store *p, const char *name, bool is_shared);
/* Returns false if the lock is still busy at the deadline, a time of clock_mono_ns(). */
bool await_turn_lock(struct saga_lock *l, int64_t deadline_ns);
bool is_lock_held_by_ancestor(struct saga_lock *l);
/* Returns a descriptor that keeps the lock held, or 0 for a lease or for NULL. */
int saga_store_lock_fd(const struct saga_lock *l);

/* Acquires a shared lock.  `holder` is borrowed until saga_store_close_lock(). */
struct saga_lock *saga_store_share_lock(struct saga_store *p, const char *name, struct span holder,
                                        struct err *e);
/* Lists the holders of a lock, like lock_holders(). */
int saga_store_list_holders(struct saga_store *p, const char *name, struct buf *ret, struct err *e);

/* Removes the file of a lock that is held.  A lease leaves nothing to remove. */
int saga_store_remove_lock(struct saga_lock *l, struct err *e);
/* Releases and frees a lock.  Accepts NULL. */
void saga_store_close_lock(struct saga_lock *l);

bool saga_store_has_lost_leases(const struct saga_store *p);

/*
 * Prepares the leases of a child process, which keeps ret->fd and passes *ret to
 * evlog_set_keeper() after saga_store_reopen().  The descriptor is -1 if there are no leases.
 */
int saga_store_share_leases(struct saga_store *p, struct lock_keeper *ret, struct err *e);

enum claim_mode {
	CLAIM_NOW,
	/* The claim of a dead runner may last until its steps have ended.  Wait for that. */
	CLAIM_AFTER_ORPHANS,
	/* The claim may be left to the next commit, which then can fail with EVLOG_LEASE_LOST. */
	CLAIM_WITH_COMMIT
};

/*
 * ---- trust.c: whose records are accepted.  Any writer of a journal can make its runner execute
 * commands.  In a shared store, users therefore accept only their own records, unless they give
 * --trust-store.
 */

/*
 * Makes a journal accept only the caller's records, unless `trusts` is set.  Call this before
 * reading the journal.
 */
void trust_restrict_journal(struct saga_store *p, struct saga_journal *j, bool trusts);

/*
 * Like journal_begin(), but first creates a signing key if the store is shared.  Fails if the key
 * cannot be saved, unless the journal trusts other users.
 */
int trust_begin_saga(struct saga_store *p, struct saga_journal *j, const struct saga_record *begun,
                     struct err *e);

/*
 * The signing key of a saga is in the file ID.key of the private directory.  trust_remove_key()
 * deletes it after the saga was removed.
 */
#define KEY_FILE_SUFFIX ".key"
void trust_remove_key(struct saga_store *p, const char *id);

/*
 * Returns true if the start of a regular file matches this fnmatch(3) pattern.  Only the first
 * bytes are read.
 */
bool file_head_matches(int dir, const char *name, const char *pattern);

/*
 * Removes the file only if its contents match the pattern, since a name does not prove that sagarun
 * has created it.
 */
void remove_file_if_matches(int dir, const char *name, const char *pattern);

/*
 * Returns true if the saga's key file exists and is not an unrelated file of the same name.  The
 * key becomes the current key.
 */
bool trust_has_key(struct saga_store *p, const char *id);

/*
 * Reads a journal under the rules of trust_restrict_journal().  Exits if the saga does not exist or
 * has untrusted records.
 */
void trust_read_journal(struct saga_store *p, struct saga_journal *j, const char *id, bool trusts);

/* Returns true if all records of the saga are trusted as the caller's own. */
bool trust_is_own_saga(struct saga_store *p, const char *id);

/*
 * Warns that the sagas in `ids` are skipped for the reason `what`, but only once for each saga.
 * `what` ends within a quoted command, to which the id is added.  Returns true if it printed a
 * warning.  `file` remembers the reported ids for as long as they are in `all`.  Both lists have
 * the format of list_saga_ids().
 */
bool warn_skipped_sagas_once(struct saga_store *p, const char *file, const struct buf *ids,
                             const struct buf *all, const char *what);

#endif
