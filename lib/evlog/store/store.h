/*
 * store: an event store, which any number of processes can use at once.
 *
 * A store is a schema in PostgreSQL if its path is a URL (remote.h), and otherwise a directory:
 *
 *	FORMAT    the format number, the store's uuid and settings
 *	lock      open file description locks, one byte each (enum store_lock)
 *	ctl       the shared control page (ctl.h); can be rebuilt
 *	log/      the events, one text line each, in segments named by their first sequence
 *	index/    active tables (active.h), runs (run.h) and offsets; can be rebuilt
 *	lost/     the bytes that recovery and repair cut away, and a record of lost events
 *
 * evlog-format(5) lists every file.  A struct evlog is one process's handle on a store.  It is
 * not thread-safe and must not be used on both sides of a fork.  For a directory, no function reads
 * the wall clock or generates random bytes; the caller passes them in.
 *
 * An error code is either an errno value or one of enum evlog_error, which have their own exit
 * codes.
 */
#ifndef SHOAL_EVLOG_STORE_STORE_H
#define SHOAL_EVLOG_STORE_STORE_H

#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/err.h"
#include "evlog/event/model.h"
#include "os/access/writers.h"
#include "os/file.h"

/* The newest format.  It differs from format 1 only in what the journals of sagas may contain. */
#define EVLOG_FORMAT 2u

#define EVLOG_SEGMENT_MIN     (16u << 10)
#define EVLOG_SEGMENT_DEFAULT (64u << 20)
#define EVLOG_SEGMENT_MAX     (1u << 30)

struct evlog;

struct evlog_config {
	const struct io *io; /* The I/O functions to use, or NULL for io_store. */
	/* How long to wait for the writer lock.  A negative value waits forever. */
	int64_t lock_timeout_ms;
	bool no_recover; /* Open read-only and do not recover the store.  Used by verify. */
	int64_t now_ns;  /* The current time; see evlog_set_time(). */
	/* For PostgreSQL, the schema if the URL names none.  NULL means "shoal_evlog". */
	const char *default_schema;
	/*
	 * Calls are retried for lock_timeout_ms while a server is away.  Unless it is NULL, this
	 * function is called once when that has lasted for a second.
	 */
	void (*warn)(const struct err *why);
	bool retries_open; /* Retry also if the server is away when the store is opened. */
	/* The caller reads neither events nor the clock, so a server need not report them. */
	bool only_appends;
};

struct evlog_init {
	const struct io *io;
	/* Share the store with the group (modes 2770 and 0660) instead of using 0700 and 0600. */
	bool shared;
	uint64_t segment_size;  /* Size of a segment in bytes, or 0 for EVLOG_SEGMENT_DEFAULT. */
	unsigned char uuid[16]; /* Random bytes that identify the store. */
	int64_t now_ns;
	const char *default_schema; /* As in struct evlog_config. */
};

/*
 * Creates a store.  The parent directory must exist.  Fails with EEXIST if there is a store
 * already.
 */
int evlog_create(const char *path, const struct evlog_init *init, struct err *e);

/*
 * Opens a store.  If a process or the machine has crashed, recovers the store first by truncating a
 * torn tail and rebuilding the index.  A damaged store can still be opened, because damage stops
 * only writers.  A line for the user is appended to *ret_note for everything that was truncated or
 * lost.
 */
struct evlog *evlog_open(const char *path, const struct evlog_config *cfg, struct buf *ret_note,
                         struct err *e);
void evlog_close(struct evlog *s);

/*
 * Makes sure that the store has EVLOG_FORMAT, so that programs for an older format refuse it.  A
 * directory is raised durably.  Other hosts may still use a schema in PostgreSQL, so there the call
 * fails with EOPNOTSUPP until `shoal upgrade` has run.  A raised store costs no I/O.
 */
int evlog_require_format(struct evlog *s, struct err *e);

/*
 * Unmaps the active segment.  A forked process that opens a handle of its own calls this function,
 * because two mappings may exceed `ulimit -v`.
 */
void evlog_unmap_log(struct evlog *s);

/* Sets the wall-clock time that retention by age uses.  With 0, no event expires. */
void evlog_set_time(struct evlog *s, int64_t now_ns);

/*
 * Waits for a lock can be cancelled by a callback, which evlog_set_stop() installs, or removes if
 * given NULL.  The callback is called when a wait begins and then repeatedly, with the time waited
 * so far.  If it returns true, the waiting call fails with EINTR and has written nothing.  It is
 * called:
 *
 * - with EVLOG_STOP_SLICES, every STORE_SLICE_MS.  This suits callers that block signals, but other
 *   waiters may overtake the caller; see file_lock().
 * - with EVLOG_STOP_SIGNAL, after each signal whose handler does not restart system calls.
 */
#define STORE_SLICE_MS 100
enum evlog_stop { EVLOG_STOP_SLICES, EVLOG_STOP_SIGNAL };
typedef bool evlog_stop_fn(void *arg, int64_t waited_ms);
void evlog_set_stop(struct evlog *s, enum evlog_stop when, evlog_stop_fn *stop, void *arg);

/*
 * Puts a message into *ret that names the process holding the writer lock and, if needed, how to
 * resume it.  Returns true if that process is stopped or frozen, and so will not continue by
 * itself.
 */
bool evlog_explain_wait(struct evlog *s, struct err *ret);

/*
 * Callback by which verify, reindex and backup report their progress from time to time.  `done`
 * counts events; reindex counts up to twice the number of events.
 */
typedef void evlog_progress_fn(uint64_t done);
void evlog_set_progress(struct evlog *s, evlog_progress_fn *fn);

/* Returns the absolute path that the store had when it was opened, or its URL. */
const char *evlog_path(const struct evlog *s);

/* Returns the store's directory, in which callers may keep files, or NULL if it has none. */
const char *evlog_dir_path(const struct evlog *s);

/*
 * Returns the store's uuid (16 bytes).  A sequence has a meaning only in the store with this uuid.
 */
const unsigned char *evlog_uuid(const struct evlog *s);

/*
 * Returns true if the store was created for a group, with mode 2770 for directories and 0660 for
 * files.
 */
bool evlog_is_shared(const struct evlog *s);

/*
 * Finds the users other than ourselves and root that can write the log (os/access/writers.h).  A
 * shared store always counts as writable by its group.
 */
int evlog_writers(const struct evlog *s, struct writers *ret, struct err *e);

/* Returns the last component of the store's path, or the name of its schema. */
const char *evlog_name(const struct evlog *s);

/* Returns the last durable sequence, or 0 if there is no event.  Readers see nothing beyond it. */
uint64_t evlog_durable(const struct evlog *s);

/* Waits until evlog_durable() exceeds `seen`, for at most timeout_ms.  Returns true if it does. */
bool evlog_wait(struct evlog *s, uint64_t seen, int64_t timeout_ms);

#endif
