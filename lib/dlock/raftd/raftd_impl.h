/* raftd_impl: internal declarations of the store that keeps locks in raftd or Consul. */
#ifndef SHOAL_DLOCK_RAFTD_RAFTD_IMPL_H
#define SHOAL_DLOCK_RAFTD_RAFTD_IMPL_H

#include "dlock/store.h"
#include "os/proc/on_death.h"
#include "raftd/client/client.h"

#define RAFTD_LOCK_KEYS     "dlock/"
#define RAFTD_LOCK_KEY_SIZE (LOCK_NAME_MAX + 32) /* A name with any prefix or suffix. */
#define RAFTD_QUEUE_KEY_MAX (LOCK_NAME_MAX + 66) /* Maximum length of a key in the queue. */
/* Maximum duration of a blocking query.  A hung member is noticed only after this time. */
#define RAFTD_LOCK_WAIT_MS  5000

struct raftd_lock {
	struct lock lock;
	struct remote remote;
	char key[RAFTD_LOCK_KEY_SIZE];       /* The lock's key, dlock/NAME. */
	char seats_key[RAFTD_LOCK_KEY_SIZE]; /* That key with the suffix RAFTD_SEATS. */
	char
	    own_key[RAFTD_LOCK_KEY_SIZE]; /* The key of our seat, or `key` for an exclusive lock. */
	/* The lock's key is free, so only the holders of seats can block us. */
	bool blocked_by_seats;
	struct buf session; /* Id of our session, or empty if we have none. */
	/*
	 * When the last successful request to create or renew the session was sent, by
	 * clock_boot_ns().
	 */
	int64_t renewed_ns;
	/*
	 * A lock operation was refused, so the session may have expired and must be renewed before
	 * its next use.
	 */
	bool session_suspect;
	uint64_t index;       /* Index of the last read, at which the next blocking query starts. */
	uint64_t watch_index; /* Index of the last reply to lock_watch(). */
	struct buf txn_entries; /* The last list of entries that no single GET has returned. */
	/* How many times in a row a wait found the key free although we could not acquire it. */
	unsigned free_polls;
	/* The last wait found the key free, so the next attempt need not read it first. */
	bool seen_free;
	/*
	 * While we wait: our key in the queue, and the key of the previous waiter.  Each is "" if
	 * there is no such key.
	 */
	char queue_key[RAFTD_QUEUE_KEY_MAX + 1];
	char previous_key[RAFTD_QUEUE_KEY_MAX + 1];
	unsigned ahead;    /* Number of waiters before us in the queue. */
	int64_t queued_ns; /* When we joined the queue, by clock_mono_ns(). */
	/*
	 * The list of sessions has confirmed that no waiter came before us, not even a waiter
	 * without a key in the queue.
	 */
	bool confirmed_first;
	/* While we wait with options.in_order, a process that ends our session if we die. */
	struct on_death on_death;
};

static inline struct span raftd_lock_session(const struct raftd_lock *h)
{
	return buf_span(&h->session);
}

/* Converts the error of a raftd client call to a code of dlock/error.h, and returns -1. */
int raftd_lock_map_error(const struct raftd_lock *h, struct err *e);

/* ---- raftd_store.c */

/* Makes sure that we have a session that was created or renewed within the last max_age_ns. */
int raftd_lock_ensure_session(struct raftd_lock *h, int64_t max_age_ns, int64_t deadline_ns,
                              struct err *e);

/*
 * Returns the maximum time since its last renewal that a session may have when it acquires the
 * lock.
 */
int64_t raftd_lock_max_session_age(const struct raftd_lock *h);

/* ---- raftd_read.c */

/*
 * Reads a key, or all keys with that prefix if the query asks for them.  `query` is "" or starts
 * with '?'.  *d receives a JSON array, which is empty if there is no such key and is borrowed until
 * the next request.  The index of the reply is stored in h->index.
 */
int raftd_lock_read(struct raftd_lock *h, const char *key, const char *query, int64_t deadline_ns,
                    struct json_doc *d, struct err *e);

/*
 * Reads all entries under `base`, like raftd_lock_read().  For a limited token, it reads those of
 * the lock's directory, or those of all the token's prefixes if the lock's name is "".
 */
int raftd_lock_read_all(struct raftd_lock *h, const char *base, int64_t deadline_ns,
                        struct json_doc *d, struct err *e);

/*
 * Returns the length of the lock's directory, which is its name up to the last slash.  A key that
 * lacks the name contains the directory, so that the same tokens may use it.  The length is 0 for
 * Consul, which has no such tokens and refuses some names.  The server must have replied before.
 */
int raftd_lock_directory_len(const struct raftd_lock *h);

/* Parses one element of a list of entries.  *ret borrows from the element. */
int raftd_lock_parse_entry(const struct json_value *v, struct raftd_entry *ret, struct err *e);

/* Reads the entry of a key, which is borrowed until the next request, and zeroed if missing. */
int raftd_lock_get(struct raftd_lock *h, const char *key, const char *query, int64_t deadline_ns,
                   struct raftd_entry *ret, struct err *e);

/*
 * Works like raftd_lock_get(), but as a blocking query: the server replies when something has
 * changed since the last read, or at until_ns.  With `all`, it watches every key with that prefix
 * and returns the first.  If the host does not reply in time, the call succeeds with a zeroed *ret,
 * and the next call uses another host.
 */
int raftd_lock_await_change(struct raftd_lock *h, const char *key, bool all, int64_t until_ns,
                            struct raftd_entry *ret, struct err *e);

/* Appends the decoded value of an entry to *ret.  Invalid base64 is ignored. */
void raftd_lock_decode_value(const struct raftd_entry *entry, struct buf *ret);

/* Appends the line of the holder that an entry describes, like lock_format_holder(). */
void raftd_lock_format_holder(struct buf *to, const struct raftd_entry *entry, int64_t left_ms);

/* ---- raftd_admin.c */

/* Appends the name for the session of a holder or waiter: "dlock ", followed by its description. */
void raftd_lock_session_name(struct buf *to, struct span holder);

/*
 * Gets the index at which our session was created, which determines the order of the waiters.
 * Returns 1 on success, 0 if the session has expired, or -1 on error.
 */
int raftd_lock_session_index(struct raftd_lock *h, uint64_t *ret, int64_t deadline_ns,
                             struct err *e);

/* ---- raftd_queue.c */

/*
 * Joins the queue if necessary, and waits for the earlier waiters.  Returns 1 if we are now the
 * first, 0 at until_ns or when it is time to try the lock anyway, or -1 on error.
 */
int raftd_queue_wait(struct raftd_lock *h, int64_t until_ns, struct err *e);

/* Deletes our key from the queue, if we have one. */
void raftd_queue_leave(struct raftd_lock *h, int64_t deadline_ns);

/* ---- raftd_seats.c */

/*
 * The lock's key with this suffix is the prefix of all seats.  It is also a key itself, which each
 * new holder of a seat modifies.
 */
#define RAFTD_SEATS ","

/*
 * Finds a free seat and stores its key in h->own_key.  Returns its number, 0 if no seat is free, or
 * -1 on error.  Sets *ret_changed to the index at which a seat was last acquired (0 if never), and
 * *ret_taken to the number of occupied seats.
 */
int raftd_seat_find(struct raftd_lock *h, uint64_t *ret_changed, unsigned *ret_taken,
                    int64_t deadline_ns, struct err *e);

/*
 * Lists the holders of seats.  Appends a line for each to *lines, and its session id followed by a
 * space to *sessions.  Returns their number, or -1 on error.
 */
int raftd_seat_holders(struct raftd_lock *h, struct buf *lines, struct buf *sessions,
                       int64_t deadline_ns, struct err *e);

/*
 * Checks the list of all sessions for waiters that came before us.  Returns 1 if there are none, 0
 * if there are, or -1 on error.
 */
int raftd_lock_is_first_waiter(struct raftd_lock *h, int64_t deadline_ns, struct err *e);

/* ---- raftd_acquire.c */

/* Tries to acquire the lock's key or a seat, with the results of lock_try_acquire(). */
int raftd_lock_acquire_key(struct raftd_lock *h, int64_t deadline_ns, struct err *e);

/* These functions implement the operations of struct lock_store (dlock/store.h) for raftd. */
lock_processes_fn raftd_lock_processes;
typeof(lock_list) raftd_lock_list;
typeof(lock_watch) raftd_lock_watch;
typeof(lock_force_release) raftd_lock_force_release;
typeof(lock_forced_releases) raftd_lock_forced_releases;
typeof(lock_check_health) raftd_lock_check_health;
typeof(lock_own_prefixes) raftd_lock_own_prefixes;
typeof(lock_read_text) raftd_lock_read_text;
typeof(lock_write_text) raftd_lock_write_text;

#endif
