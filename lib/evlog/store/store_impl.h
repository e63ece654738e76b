/*
 * store_impl: the definition of struct evlog and the internal functions of lib/evlog.
 *
 * Terms: the base of a segment is its first sequence.  The active segment is the newest segment,
 * which receives the appends; all others are sealed.  The head of a stream is its newest event.  A
 * run is an immutable index file (run.h), and ctl is the shared control page (ctl.h).
 *
 *	backend.c  passes calls to the directory, or to PostgreSQL (pg/pg_log.h)
 *	store.c    opens and closes a store; takes the writer lock and validates ctl
 *	wait.c     waits for locks that other processes hold
 *	format.c   reads and writes the FORMAT file
 *	recover.c  rebuilds ctl and the active tables from the log
 *	walk.c     distinguishes valid commits, torn tails and damage
 *	segment.c  lists segments and reads frames, with mapping.c and offsets.c
 *	index.c    loads and searches runs; maintain.c merges them
 *	lookup.c   finds streams and ids in the index and confirms them in the log
 *	append.c   builds a commit; commit.c writes it; sync.c makes it durable
 *	roll.c     seals a full segment and starts the next
 *	retain.c   finds the events that retention rules hide
 */
#ifndef SHOAL_EVLOG_STORE_STORE_IMPL_H
#define SHOAL_EVLOG_STORE_STORE_IMPL_H

#include "evlog/read/read.h"
#include "evlog/read/retain.h"
#include "evlog/store/active.h"
#include "evlog/store/ctl.h"
#include "evlog/store/dir_backend.h"
#include "evlog/store/run.h"
#include "evlog/store/store.h"

/*
 * The locks of a store, each a byte of the lock file.  To avoid deadlocks, take them in the order
 * LOCK_COMPACT, LOCK_WRITER, LOCK_MAINTAIN.
 */
enum store_lock { LOCK_WRITER = 0, LOCK_MAINTAIN = 1, LOCK_SYNC = 2, LOCK_COMPACT = 3 };

/*
 * First byte and number of the fallback sync locks, which are used when the holder of LOCK_SYNC has
 * been stopped in the middle of its sync.
 */
#define LOCK_SYNC_FALLBACK ((off_t)16)
#define LOCK_SYNC_COUNT    64

/* First of the 2^32 bytes of the lock file that serve as per-stream retry locks (retry_lock.h). */
#define LOCK_RETRY_FIRST ((off_t)1 << 32)

/* The size of the largest segment that can be read, because offsets have 32 bits. */
#define SEGMENT_FILE_MAX UINT32_MAX

/* Buffer size for a segment's file name, such as 0000000000000001.evl. */
#define SEGMENT_NAME_MAX 24
#define POISON_NAME      "poisoned"
/* This empty file in index/ exists if the log has a permanent deletion. */
#define ERASED_NAME      "erased"
#define CURSOR_DIR       "cursors"
/* Error message for a store on a network file system. */
#define STORE_REMOTE     "a store cannot be on %s: its processes share memory; use a local disk"

/*
 * A reference-counted memory mapping of a sealed segment, shared between the store and its scans.
 */
struct mapping {
	const char *p;
	size_t size;
	/* Inode of the mapped file, to detect that repair or compaction has replaced the file. */
	ino_t ino;
	unsigned refs;
	uint64_t gone; /* Number of events that compaction has removed from the segment. */
	/*
	 * True if events were removed on purpose, so that a missing sequence does not count as
	 * damage.
	 */
	bool gaps;
};

/* A sealed segment.  Its file is mapped on first use. */
struct segment {
	uint64_t base, last; /* First and last sequence of the segment. */
	struct mapping *map;
	/*
	 * File offset of each frame, indexed by seq - base, or 0 for a missing frame.  NULL until
	 * loaded.
	 */
	uint32_t *offset;
	/* Size in bytes of the mapping of the offsets, or 0 if they are on the heap. */
	size_t offset_mapped;
	/*
	 * Value of evlog.use_clock at the last use, for unmapping the least recently used segment.
	 */
	uint64_t used;
};

/* A cached retention rule, together with the memory that it points to. */
struct cached_rule {
	char *text; /* The text that the spans of the rule point into. */
	struct retain_rule rule;
	/* Result of the last search by age: `old` is the last sequence before the time `old_ns`. */
	uint64_t old_ns, old;
};

/* The retention rules that are in force as of the store's sequence `seen`. */
struct rules {
	struct cached_rule *v; /* The rules in force, followed by the cancelled rules. */
	size_t count, cancelled;
	uint64_t seen;
	/* Sequence of the newest event in RETAIN_STREAM, or 0 if that stream does not exist. */
	uint64_t head;
};

/* The permanent deletions that a handle has found, including all from after + 1 to last. */
struct erasures {
	unsigned lookups;    /* Number of events that were checked without a search. */
	struct seqs streams; /* The sorted hashes of the names of their streams. */
	uint64_t after, last;
	bool may_exist;
	bool filter[1024]; /* Indexed by a cheap hash of the name.  False rules a stream out. */
	struct buf masked; /* The data of the last parked record that was masked. */
};

struct evlog {
	const struct evlog_backend *backend;
	char *path;
	int64_t lock_timeout_ms;
	evlog_stop_fn *stop; /* Callback that can cancel a wait for a lock, or NULL. */
	enum evlog_stop stop_when;
	void *stop_arg;
	evlog_progress_fn *progress; /* Callback for progress reports, or NULL. */
	unsigned char uuid[16];
	unsigned format; /* The format number that this handle has last seen. */
	uint32_t salt;
	/* Mask for index keys.  All bits are set, except in tests that force collisions. */
	uint64_t key_mask;
	/* Current time for retention by age.  If 0, the time is unknown and no event expires. */
	int64_t now_ns;
	struct rules rules;
	struct erasures erasures;
	/* Collects messages for the user while the store is being opened.  NULL afterwards. */
	struct buf *ret_note;

	struct pg_log *pg; /* The state of a store in PostgreSQL, or NULL. */

	/* The remaining members are the state of a store in a directory. */
	const struct io *io;
	int dir, log_dir, index_dir, lost_dir, lock;
	bool writable;   /* True if this user can write the lock file and the control page. */
	bool no_recover; /* Open read-only and do not recover the store.  Used by verify. */
	bool locked;     /* True while this process holds the writer lock. */
	/* True while this process holds LOCK_MAINTAIN, the lock for changing index runs. */
	bool maintaining;
	/* True while this process holds LOCK_COMPACT, the lock for replacing segments. */
	bool compacting;
	/* True if this process has rolled a segment and has yet to merge the index runs. */
	bool merge_due;
	mode_t mode; /* Permission bits for new files. */
	uint64_t segment_size;
	unsigned char boot_id[16];

	struct ctl *ctl;
	/* True if ctl is a private copy, because the shared page cannot be used or written. */
	bool ctl_private;
	/*
	 * The error that made ctl private.  Its code is 0 if this user simply lacks write
	 * permission.
	 */
	struct err why_private;

	/* The active segment as this process last saw it. */
	uint64_t log_base;
	int log_fd;
	/*
	 * Mapping of the active segment, which store_lock() extends to the end of the file.  Used
	 * only under the writer lock, when no other process can truncate the file.
	 */
	const char *log_map;
	size_t log_map_size;
	struct active active;

	/* The sealed segments below log_base, sorted by first sequence. */
	struct segment *segments;
	size_t segment_count;
	bool segments_loaded;
	uint32_t log_gen;   /* Value of ctl.log_gen when the mapped segments were last checked. */
	uint64_t use_clock; /* Logical clock that advances whenever a different segment is used. */
	/* Limit on the bytes of sealed segments that are mapped, or 0 if not computed yet. */
	size_t map_max;
	bool is_low_memory; /* See evlog_use_low_memory(). */

	/* The open index runs of each family (enum run_family), oldest first. */
	struct run *runs[2];
	size_t run_count[2];
	bool runs_loaded[2];
	/*
	 * Incremented whenever the list of id runs changes, so that an id_cursor can detect that
	 * its position is outdated.
	 */
	uint64_t id_loads;
	uint32_t index_gen; /* Value of ctl.index_gen when the runs were loaded. */

	uint32_t epoch; /* Value of ctl.epoch at this handle's last commit. */

	/*
	 * Range of sequences that were acknowledged since boot but are missing from the log, or 0
	 * if there are none.
	 */
	uint64_t lost_first, lost_last;

	/*
	 * Cache of the frame that was read last, because a lookup is usually followed by a read of
	 * the same frame.
	 */
	struct {
		uint64_t seq; /* Sequence of the cached frame, or 0 if the cache is empty. */
		bool whole;   /* True if the CRC of the data was checked as well as the header. */
		struct frame frame;
	} last;

	/*
	 * An in-memory copy of the active segment, made for processes that read very many streams.
	 * It is used only up to the sequence `durable`, because durable events never change.
	 */
	struct {
		struct buf bytes;
		uint64_t base; /* First sequence of the copied segment, or 0 if there is no copy. */
		uint64_t durable; /* The last sequence that may be read from the copy. */
		/* Number of streams requested since the store was opened. */
		size_t streams_requested;
	} copy;

	struct buf frame; /* Buffer for the frame that evlog_get() returns. */
};

static inline void segment_mark_used(struct evlog *s, struct segment *g)
{
	if (g->used != s->use_clock || g->used == 0)
		g->used = ++s->use_clock;
}

#define PROGRESS_EVENTS 256u
static inline void store_progress(const struct evlog *s, uint64_t done)
{
	if (s->progress != NULL)
		s->progress(done);
}

/* ---- Defined in store.c, unless noted otherwise */
/*
 * Takes the writer lock and recovers the store if necessary.  Fails, without the lock, if the store
 * is read-only, poisoned or damaged.
 */
int store_lock(struct evlog *s, struct err *e);
/* Fails, with the cause, if this handle cannot write to the store. */
int store_check_writable(const struct evlog *s, struct err *e);
void store_unlock(struct evlog *s);
/*
 * Opens the active segment and the tables that the control page now names.  Mappings of sealed
 * segments stay valid.
 */
int store_follow(struct evlog *s, struct err *e);
/* Like store_follow(), but also unmaps sealed segments whose files were replaced. */
int store_refresh(struct evlog *s, struct err *e);
int store_map_log(struct evlog *s, struct err *e);
int store_open_log(struct evlog *s, uint64_t base, struct err *e);
void store_note(struct evlog *s, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Records the inode and mtime of the active segment in the control page. */
int store_record_log_stat(struct evlog *s, struct err *e);
/* Records that a sync failed with the errno value `code`, which stops writers until a repair. */
void store_poison(struct evlog *s, int code);

/* Returns the index key of a stream, or of an event id in that stream (index_key.c). */
uint64_t index_key(const struct evlog *s, struct span a, struct span b, uint32_t n);

/*
 * Takes one of the store's locks, waiting at most timeout_ms, or forever if that is negative.
 * Fails with ETIMEDOUT, or with EINTR if the wait was cancelled (wait.c).
 */
int store_wait_lock(struct evlog *s, enum store_lock lock, int64_t timeout_ms, struct err *e);

/*
 * Opens a subdirectory of the store.  If it is missing, fails with ENOENT unless `make` is set.  In
 * that case the directory is created with the store's mode, regardless of the umask, but is not
 * synced (create.c).
 */
int store_open_subdir(const struct evlog *s, const char *name, bool make, struct err *e);
/* Like store_open_subdir(), for a directory within such a subdirectory. */
int store_open_dir_in(const struct evlog *s, int parent, const char *name, bool make,
                      struct err *e);
/*
 * Removes the attachments of a stream's events before a sequence.  Compaction removes whatever this
 * function cannot (attachment.c).
 */
void dir_remove_attachments(const struct evlog *s, struct span stream, uint64_t before);

/* ---- Defined in format.c */
struct format {
	unsigned number;
	unsigned char uuid[16];
	uint64_t segment_size;
	bool shared;
};
int format_write(const struct io *io, int dir, const struct evlog_init *init, unsigned number,
                 struct err *e);
/* Durably changes the number in a valid FORMAT file to EVLOG_FORMAT. */
int format_raise(const struct io *io, int dir, struct err *e);
int format_read(int dir, struct format *f, struct err *e);

/* ---- Defined in missing.c */
/*
 * Reconstructs a missing FORMAT file from the log, and writes it if possible.  Returns 1 on
 * success, 0 if there is no log with events and therefore no store, or -1 on error.  The error is
 * EVLOG_NO_STORE if the log has never been opened as a store, as after an interrupted restore.
 */
int format_recover(const struct io *io, int dir, int64_t now_ns, struct format *f, struct err *e);
/*
 * Makes a sealed segment read-only to record that it has a successor, so that the loss of the
 * successor can be detected.
 */
void segment_protect(const struct evlog *s, uint64_t base);
bool segment_is_protected(const struct evlog *s, uint64_t base);
/* Sets the EVLOG_DAMAGED error for a store without any segment, and returns -1. */
int log_missing_error(struct err *e);

/* ---- Defined in recover.c and walk.c */
/* Recovers the store after a crash.  The caller holds the writer lock. */
int store_recover(struct evlog *s, struct err *e);
int store_recover_private(struct evlog *s, struct err *e);
/*
 * Returns the offset of the first valid frame at or after `from` whose sequence is above `seq`, or
 * n if there is no such frame.
 */
size_t find_next_valid_frame(const char *p, size_t n, size_t from, uint64_t seq, uint32_t salt,
                             struct frame *f);
/*
 * Saves bytes that are about to be cut from a segment in the new file lost/BASE-OFFSET.N, and syncs
 * it.
 */
int store_save_lost(struct evlog *s, uint64_t base, size_t offset, const char *p, size_t n,
                    struct err *e);

/* ---- Defined in segment.c and mapping.c */
void segment_name(char name[SEGMENT_NAME_MAX], uint64_t base);
/* Writes the segment's path within the store, such as "log/0000000000000001.evl". */
void segment_path(char *to, size_t size, uint64_t base);
/* Opens the existing segment that begins at `base`.  Returns a descriptor, or -1 on error. */
int segment_open(const struct evlog *s, const struct io *io, uint64_t base, int flags,
                 struct err *e);
/* Gets the status of a segment's file without following links.  Returns false on error. */
bool segment_stat(const struct evlog *s, uint64_t base, struct stat *ret);
bool segment_parse_name(const char *name, uint64_t *base);
/* Returns true if p begins with the header of this store's segment `base`. */
bool segment_parse_header(const struct evlog *s, uint64_t base, const char *p, size_t n,
                          struct frame_head *ret);
/*
 * Stores the first sequence of each segment in log/ in *ret, a malloc'ed array in ascending order.
 * Returns their number, or -1 on error.
 */
ssize_t segment_list_bases(int log_dir, uint64_t **ret, struct err *e);
int segment_create(struct evlog *s, uint64_t base, struct err *e);
int segments_load(struct evlog *s, struct err *e);
void segments_drop(struct evlog *s);
/* Unmaps the sealed segments whose files were replaced by repair or compaction. */
void segments_drop_replaced(struct evlog *s);
int segment_map(struct evlog *s, struct segment *g, struct err *e);
void segment_release(struct evlog *s, struct segment *g);
/* Sets m->gone and m->gaps from the segment's header and seal. */
void mapping_detect_gaps(const struct evlog *s, struct mapping *m);
/* Drops a reference, and unmaps the file with the last one.  Accepts NULL. */
void mapping_unref(struct mapping *m);
/*
 * Returns the first sequence at or after `seq` that compaction has not removed, as far as the
 * loaded offsets show.
 */
uint64_t segments_skip_removed(struct evlog *s, uint64_t seq);
struct segment *store_find_segment(struct evlog *s, uint64_t seq);
/*
 * Marks the store as damaged, which stops writers.  Does nothing if the damage was seen in inode
 * `ino` and the segment has been replaced since.  An `ino` of 0 skips that check.
 */
void store_mark_damaged(struct evlog *s, uint64_t base, ino_t ino);
/*
 * Marks the store as damaged because events are missing in the segment, sets the error and returns
 * -1.
 */
int segment_damage_error(struct evlog *s, const struct segment *g, struct err *e);
int store_read_frame(struct evlog *s, uint64_t seq, struct frame *f, struct err *e);
/*
 * Like store_read_frame(), but does not check the CRC of the data.  Used for following the pointers
 * between events.
 */
int store_read_header(struct evlog *s, uint64_t seq, struct frame *f, struct err *e);

/* Loads the frame offsets of a sealed segment, which must be mapped (offsets.c). */
int offsets_load(struct evlog *s, struct segment *g, struct err *e);
int offsets_rebuild(struct evlog *s, struct segment *g, struct err *e);
void offsets_drop(struct segment *g);
/* Writes the offsets file for a segment of `size` bytes from which `gone` events were removed. */
int segment_write_offsets(struct evlog *s, uint64_t base, const uint32_t *offset, size_t n,
                          uint64_t size, uint64_t gone, struct err *e);

/* ---- Defined in index.c and fill.c */
int index_load(struct evlog *s, enum run_family family, struct err *e);
void index_drop(struct evlog *s);
void index_drop_family(struct evlog *s, enum run_family family);
void index_remove_run(struct evlog *s, enum run_family family, uint64_t first, uint64_t last);
/*
 * Finds the newest sequence under a stream's index key.  Returns 1 if found, 0 if not, or -1 on
 * error.
 */
int index_head(struct evlog *s, uint64_t key, uint64_t *seq, struct err *e);
struct id_cursor {
	size_t active_at;
	size_t run; /* The run being searched, where 1 is the newest.  0 means the active table. */
	uint64_t run_at;
	/*
	 * Value of evlog.id_loads that `run` refers to.  If that changes, the search of the runs
	 * restarts.
	 */
	uint64_t loads;
};
#define ID_FIRST                          \
	(struct id_cursor)                \
	{                                 \
		.active_at = ACTIVE_FIRST \
	}
int index_next_id(struct evlog *s, uint64_t key, struct id_cursor *at, uint64_t *seq,
                  struct err *e);
int index_add(struct evlog *s, struct active *a, const struct frame *f, struct err *e);
/* Writes the active tables out as runs and offsets when their segment is sealed. */
int index_seal(struct evlog *s, uint64_t last, struct err *e);
void index_prefetch(struct evlog *s, enum run_family family, uint64_t key);

/*
 * Finds the newest event of a stream.  Returns 1 if found, 0 if not, or -1 on error.  If ret_key is
 * not NULL, it receives the index key that the stream has or would get (lookup.c).
 */
int lookup_head(struct evlog *s, struct span stream, struct frame *f, uint64_t *ret_key,
                struct err *e);
/*
 * Iterates over the events of a stream that have the given id; *at starts as ID_FIRST.  Returns 1
 * for each event, 0 at the end, or -1 on error.  An id can occur more than once, for example if the
 * stream was deleted in between.  No event is skipped, but an event can be returned twice if
 * another process merges runs between two calls.
 */
int lookup_id(struct evlog *s, struct span stream, struct span id, struct id_cursor *at,
              struct frame *f, struct err *e);

/*
 * Follows jump pointers back from *f to the last deletion of its stream at or before that event.
 * Sets *ret to the sequence of the deletion, or of the first removed event on the way, or to 0 if
 * there is neither.  Returns 1, or -1 on error.  Overwrites *f.
 */
int lookup_last_deletion(struct evlog *s, struct frame *f, uint64_t *ret, struct err *e);

/*
 * Counts `streams` more requested streams, and copies the active segment into memory once many have
 * been requested.
 */
void store_copy_active(struct evlog *s, size_t streams);
bool store_in_copy(const struct evlog *s, uint64_t seq, uint32_t at);

/*
 * Most keys per call of lookup_prefetch(), which loads the memory that lookups of these stream keys
 * will need into the CPU cache.
 */
#define LOOKUP_PREFETCH_MAX   64
#define LOOKUP_PREFETCH_BYTES 256 /* Number of bytes that are prefetched of each frame. */
void lookup_prefetch(struct evlog *s, const uint64_t *keys, size_t n, unsigned depth);

/*
 * Moves *f from the newest event of a stream, which must not be a deletion, back to the first event
 * that is visible when the stream is read by name.  Returns 1, or -1 on error.
 */
int store_first_visible(struct evlog *s, struct span stream, uint64_t at_most, struct frame *f,
                        struct err *e);

/*
 * Finds the last sequence that is older than time_ns, for retention by age (time.c).  A timestamp
 * in the future shows that a clock once ran ahead; the events after it are judged by their own
 * recordedtime attribute.
 */
int store_last_older_than(struct evlog *s, uint64_t time_ns, uint64_t *ret, struct err *e);

/*
 * Computes which events the retention rules hide in a stream whose newest version is `last`
 * (retain.c).
 */
int rules_find_hidden(struct evlog *s, struct span stream, uint32_t last, uint64_t at_most,
                      struct hidden *ret, struct err *e);
/* Returns 1 if a rule, even a cancelled rule, selects the stream, 0 if not, or -1 on error. */
int rules_ever_selected(struct evlog *s, struct span stream, struct err *e);
/* Returns the number of rules in force, or -1 on error. */
int rules_count(struct evlog *s, uint64_t at_most, struct err *e);
void rules_drop(struct rules *r); /* Empties the cache of rules (backend.c). */

/* Records a permanently deleted stream for a backend's find_erasures() (erased.c). */
int erasures_add(struct evlog *s, struct span stream, struct err *e);
/* Creates the file ERASED_NAME.  Recovery repeats this after a power cut, so it needs no sync. */
int index_mark_erasure(struct evlog *s, struct err *e);

/*
 * Takes the lock for replacing segment files.  Without it, two processes could undo each other's
 * work (compact_dir.c).
 */
int compact_lock(struct evlog *s, struct err *e);
void compact_unlock(struct evlog *s);

/* Seals the active segment and starts a new one.  The caller holds the writer lock (roll.c). */
int store_roll(struct evlog *s, struct err *e);

#endif
