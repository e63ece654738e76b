/*
 * turn: lends the lock of an enclosing command to one inner call at a time.
 *
 * An inner call cannot wait for the lock itself, because its own ancestor holds it.  It waits for
 * a turn instead, and can lend that turn to its own inner calls.  Calls that pipes join share a
 * turn, because each of them could wait for the other forever.
 *
 * All inner calls run on the holder's host, whatever the store is.  A turn is therefore a shared
 * lock on a byte of the root directory, which every user can open, and which the kernel unlocks
 * when the call dies.  The offset consists of a hash of the lender and of the caller's pid.  A call
 * locks its byte, and keeps it only if it finds no other call under the same lender.
 */
#ifndef SHOAL_TOOL_WRAP_TURN_H
#define SHOAL_TOOL_WRAP_TURN_H

#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/id.h"

/* The variable that lists the turns around a process, as words of the form OFFSET:PID:MARK. */
#define TURN_VARIABLE "DLOCK_TURNS"

/* A zeroed struct has no turn. */
struct turn {
	int fd; /* The descriptor that holds the turn, or 0. */
	off_t byte;
	int64_t since_ns;  /* The time of the first attempt. */
	int64_t search_ns; /* The earliest time for the next search for pipes, which is slow. */
};

/*
 * Tries to get a turn in the lock `name`, which the enclosing holder `owner` has.  `user` is the
 * process whose pipes count.  Returns 1 on success, 0 if another call has the turn, or -1 on error.
 */
int turn_try_take(struct turn *t, const char owner[ID_HEX_LEN], const char *name, pid_t user,
                  struct err *e);

/* Returns the time of clock_mono_ns() for the next attempt. */
int64_t turn_next_attempt_ns(const struct turn *t);
void turn_done(struct turn *t);

/* Appends a turn to a list.  `hold` is the pid of `dlock hold`, or 0 for a command. */
void turn_put(struct buf *list, const struct turn *t, pid_t hold, const char *mark);

/* Appends the value of TURN_VARIABLE: the enclosing turns that still exist, and then `list`. */
void turn_put_variable(struct buf *to, struct span list);

/* Returns the `hold` of the innermost turn in the lock, or -1 if no turn encloses us. */
pid_t turn_find_hold(const char owner[ID_HEX_LEN], const char *name);

#endif
