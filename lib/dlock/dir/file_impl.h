/* file_impl: internal declarations of the store that keeps locks as files in a directory. */
#ifndef SHOAL_DLOCK_DIR_FILE_IMPL_H
#define SHOAL_DLOCK_DIR_FILE_IMPL_H

#include "dlock/dir/file_presence.h"
#include "dlock/dir/file_queue.h"
#include "dlock/file_slot.h"
#include "dlock/store.h"
#include "os/file.h"

#define LOCK_BYTE       0
#define SLOT_BYTE       1
/* Start of the byte range that dlock/dir/file_presence.h locks. */
#define PRESENCE_BYTE   ((off_t)1 << 20)
/* Start of the byte range with one byte for each seat of a semaphore. */
#define SEAT_BYTE       ((off_t)1 << 30)
/* Start of the byte range of the queue for options.in_order; see dlock/dir/file_queue.h. */
#define QUEUE_BYTE      ((off_t)1 << 40)
/* Start of the byte range of the queue in which unordered waiters take turns to poll. */
#define POLL_QUEUE_BYTE ((off_t)1 << 60)
#define SLOTS           2u
#define FILE_SIZE       ((size_t)SLOTS * SLOT_SIZE)

#define FILE_SUFFIX    ".lock"
#define NOTE_SUFFIX    ".note"
#define FILE_NAME_SIZE (LOCK_STEM_SIZE + sizeof(FILE_SUFFIX) - 1)
#define SIDE_NAME_SIZE (FILE_NAME_SIZE + 8)
#define FILE_MODE      0600

struct side_name {
	char text[SIDE_NAME_SIZE];
};

struct dir_lock {
	struct lock lock;
	const struct io *io;
	int dir;          /* Descriptor of the store's directory, or -1 if it does not exist. */
	const char *path; /* Path of the directory, borrowed from the store's URL. */
	struct file_presence waiter_entry; /* Our entry in the list of waiters. */
	struct file_presence sharer_entry; /* Our entry in the list of shared holders. */
	struct file_queue queue;
	/*
	 * Without options.in_order, the waiters for a seat join this queue so that only the first
	 * of them polls.
	 */
	struct file_queue poll_queue;
	unsigned seat;         /* Index of the seat that was tried last. */
	bool must_poll;        /* The last attempt found all seats taken, so the wait must poll. */
	bool is_path_busy;     /* The last attempt failed at the flock(2) of file_path.h. */
	int64_t poll_since_ns; /* When we started to poll for a free seat, or 0 if we have not. */
	char name[FILE_NAME_SIZE];
	char bytes[FILE_SIZE];  /* Contents of both slots when they were last read. */
	unsigned newest_slot;   /* Index of the slot that has the greater number. */
	uint64_t last_token;    /* Upper bound of the fencing tokens that have been issued. */
	uint64_t written_token; /* The number that we last wrote to a token slot. */
	bool needs_sync;        /* Our token is in the other slot, but may not be on disk yet. */
	/*
	 * The file's identity slot or second name is missing or out of date; see
	 * dlock/dir/file_identity.h.
	 */
	bool needs_identity;
	/* We hold the lock on a file that has since been replaced by another file. */
	bool is_replaced;
	/* Skip the search in /proc, because no process holds a replaced file of this directory. */
	bool skips_search;
	struct span holder;
	/* The inotify(7) descriptor of lock_watch(), or -1 before the first call. */
	int inotify_fd;
	/* Number of timed rechecks that remain after the last inotify event. */
	unsigned rechecks_left;
};

/* Returns true if other processes can hold the lock together with us. */
static inline bool dir_lock_is_shared(const struct dir_lock *f)
{
	return f->lock.options.shared || f->lock.options.seats > 0;
}

void dir_lock_file_name(char to[FILE_NAME_SIZE], const char *name);

/* Returns the name of a file that belongs to the lock: its stem between a prefix and a suffix. */
struct side_name dir_lock_side_name(const struct dir_lock *f, const char *prefix,
                                    const char *suffix);

/* Returns true if a file name consists of the stem of a lock and this suffix. */
bool dir_lock_is_file_of(const char *file, const char *suffix);

/*
 * Opens the lock file if it exists.  Returns 1 if it is open, 0 if it does not exist, or -1 on
 * error.
 */
int dir_lock_open_existing(struct dir_lock *f, struct err *e);
/* Opens the lock file, creating it and its directory if necessary. */
int dir_lock_open_or_create(struct dir_lock *f, struct err *e);

/* These functions implement the operations of struct lock_store (dlock/store.h) for a directory. */
lock_processes_fn dir_lock_processes;
typeof(lock_may_have_waiters) dir_lock_may_have_waiters;
typeof(lock_list) dir_lock_list_all;
typeof(lock_watch) dir_lock_watch;
typeof(lock_force_release) dir_lock_force_release;
typeof(lock_forced_releases) dir_lock_forced_releases;
typeof(lock_inventory) dir_lock_inventory;
typeof(lock_raise_tokens) dir_lock_raise_tokens;
typeof(lock_read_text) dir_lock_read_text;
typeof(lock_write_text) dir_lock_write_text;
typeof(lock_remove) dir_lock_remove;

#endif
