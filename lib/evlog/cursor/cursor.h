/*
 * cursor: the saved position of a consumer or projection.
 *
 * In PostgreSQL a cursor is a row that only the holder of its lease can write.  In a directory it
 * is a file in cursors/.  That file has two slots of CURSOR_SLOT bytes, each a line of text with a
 * CRC.  A save overwrites the older slot in place and syncs it, so a crash leaves either the old or
 * the new position.  The first save writes the whole file under another name and renames it.
 * evlog-format(5) describes the format.  The process that uses a cursor holds an exclusive open
 * file description lock on the file, which the kernel releases when the process dies.
 *
 * Each member of a consumer group has its own cursor, in the file NAME@K-N.  Other names with an
 * '@' are not cursors: NAME@new is a cursor being created, and projections store NAME@model here.
 * NAME@parked is never saved, and only carries the lock of `evlog consume --parked`.
 */
#ifndef SHOAL_EVLOG_CURSOR_CURSOR_H
#define SHOAL_EVLOG_CURSOR_CURSOR_H

#include <stdint.h>

#include "base/err.h"
#include "evlog/cursor/cursor_slot.h"
#include "evlog/store/store.h"

/*
 * Longest cursor name in bytes.  A name consists of letters, digits, '.', '_' and '-', and does not
 * begin with '.' or '-'.
 */
#define CURSOR_NAME_MAX  200
/* Buffer size for a cursor's name, including the suffix @K-N and a NUL. */
#define CURSOR_TEXT_MAX  (CURSOR_NAME_MAX + 12)
#define CURSOR_GROUP_MAX 1024u

struct cursor_id {
	const char *name;
	/*
	 * The cursor belongs to member K (from 1) of a group of N consumers.  Both are 0 without a
	 * group.
	 */
	uint32_t member, members;
};

struct cursor; /* An open cursor, whose lock this process holds. */

/* Checks the syntax of a cursor's name, and fails with EINVAL if it is invalid. */
int cursor_check_name(const char *name, struct err *e);

/*
 * Parses "NAME" or "NAME@K-N", and fails with EINVAL for anything else.  The id borrows the buffer
 * `name`.  cursor_id_text() does the reverse.
 */
int cursor_parse_id(const char *text, char name[CURSOR_NAME_MAX + 1], struct cursor_id *ret,
                    struct err *e);
void cursor_id_text(char to[CURSOR_TEXT_MAX], const struct cursor_id *id);

/*
 * Opens and locks a cursor.  If it does not exist, creates it and sets *ret_new; its state is then
 * zero, with "-" as selector and program.  A new cursor that is closed without a save leaves no
 * file.  Waits up to wait_ms for another holder (forever if negative), and then fails with
 * ETIMEDOUT.  Fails with EVLOG_DAMAGED if neither slot is valid, or EVLOG_READ_ONLY if the store
 * cannot be written.
 */
struct cursor *cursor_open(struct evlog *s, const struct cursor_id *id, int64_t wait_ms,
                           bool *ret_new, struct err *e);
void cursor_close(struct cursor *c);

/* Returns the descriptor that holds the cursor's lock.  It changes at the first save. */
int cursor_lock_fd(const struct cursor *c);

/* Returns the state of an open cursor, for the caller to modify and then save. */
struct cursor_state *cursor_state(struct cursor *c);
/*
 * Saves the cursor's state durably, after setting its members save, time_ns and event_ns.  It reads
 * the event at the cursor's sequence, which invalidates a frame from evlog_get().  After a failure
 * the disk has either the old or the new state, and every later save fails too.
 */
int cursor_save(struct cursor *c, int64_t now_ns, struct err *e);

/*
 * The two halves of cursor_save(): the state is durable only after cursor_sync().  That call may
 * run in another thread, provided that nothing else uses the cursor meanwhile.
 */
int cursor_write(struct cursor *c, int64_t now_ns, struct err *e);
int cursor_sync(struct cursor *c, struct err *e);

/*
 * Returns false if the store has lost the event at the cursor's position: the log ends earlier, or
 * has a different event there.  Events that the cursor has never seen may then have sequences that
 * it has already passed.  Returns true otherwise, and also if this cannot be determined.
 */
bool cursor_matches_log(struct evlog *s, const struct cursor_state *state);

/*
 * Reads a cursor without locking it.  Returns 1 on success, 0 if there is no such cursor, or -1 on
 * error.
 */
int cursor_read(struct evlog *s, const struct cursor_id *id, struct cursor_state *ret,
                struct err *e);

/* Returns true if a process holds the cursor, even an unsaved one.  An error counts as false. */
bool cursor_is_held(struct evlog *s, const char *name);

/*
 * Removes a cursor, even a damaged one.  Fails with ENOENT if it does not exist, or with EBUSY if
 * another process holds it.
 */
int cursor_remove(struct evlog *s, const struct cursor_id *id, struct err *e);

/*
 * Callback for cursor_each(), which visits the cursors sorted by name, then N, then K.  A result
 * other than 0 ends the iteration and is returned to the caller.  `state` is NULL if both slots of
 * the cursor are damaged.
 */
typedef int cursor_fn(const struct cursor_id *id, const struct cursor_state *state, bool held,
                      void *arg, struct err *e);
int cursor_each(struct evlog *s, cursor_fn *fn, void *arg, struct err *e);

/*
 * Returns the member of a group (from 1 to `members`) that handles a stream, by the SipHash of the
 * stream's name with a key of zeros.
 */
uint32_t cursor_member_of(const char *stream, size_t len, uint32_t members);

#endif
