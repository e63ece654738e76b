/*
 * file_presence: lists the waiters and the shared holders of a lock in a directory.
 *
 * The files NAME.waits and NAME.shares have one page for each such process, in the format of
 * dlock/file_slot.h.  A page is valid while its process keeps the corresponding byte of
 * NAME.lock locked, through the descriptor with which it waits for or holds the lock.  When that
 * descriptor is closed, even by kill -9, the process disappears from the list and its page can be
 * reused.  An exclusive holder that reserves a new range of tokens is also listed in NAME.shares.
 *
 * Mutual exclusion does not depend on the lists, so nothing is synced, and a process is not listed
 * if the disk is full or all PRESENCE_MAX pages are in use.
 */
#ifndef SHOAL_DLOCK_DIR_FILE_PRESENCE_H
#define SHOAL_DLOCK_DIR_FILE_PRESENCE_H

#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/err.h"

#define PRESENCE_MAX 4096

enum presence_kind { PRESENCE_WAITS, PRESENCE_SHARES };

struct dir_lock;

struct file_presence {
	enum presence_kind kind;
	int page; /* Index of our page, or -1 if we are not listed. */
};

#define PRESENCE_OF(of)                  \
	(struct file_presence)           \
	{                                \
		.kind = (of), .page = -1 \
	}

/*
 * Adds this process to the list, unless it is already listed.  `number` is the sort key: the
 * arrival time of a waiter, or the token of a holder.
 */
void file_presence_add(struct file_presence *c, const struct dir_lock *f, uint64_t number);

void file_presence_remove(struct file_presence *c, int lock_fd);

/* Returns false if the pages in use show that fewer than `count` other processes are listed. */
bool file_presence_may_reach(enum presence_kind kind, int lock_fd, uint32_t count);

/*
 * Returns the process id of the waiter that was added with `number`, or 0 if it is not listed.  The
 * process may have ended, and the id may belong to another PID namespace.
 */
pid_t file_presence_find_waiter(const struct dir_lock *f, uint64_t number);

/*
 * Appends a line in the format of lock_format_holder() for every other process in the list.
 * Returns their number, or -1 on error.  Waiters are listed oldest first and without a token, and
 * shared holders newest first.
 */
int file_presence_list(enum presence_kind kind, const struct dir_lock *f, struct buf *ret,
                       struct err *e);

#endif
