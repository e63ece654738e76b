/*
 * once: records which runs of a scheduled job have been done, on any machine.
 *
 * A time slot is the period in which a run begins, such as the minute 12:00 or the day 2026-12-18.
 * Each machine computes the slot from its own clock, which is the clock by which its cron started
 * the job.  All machines therefore agree on the slot, however much their clocks differ and however
 * short the job is.
 *
 * The finished slots are stored in the lock's note (dlock/lock.h), as the numbers of the last
 * ONCE_KEPT slots in the order in which they were done.  Slots are compared only for equality.  A
 * machine whose clock is years ahead therefore cannot block later runs, and a machine whose clock
 * is slow can still run a slot that no other machine has run.
 *
 * The number of leading zeros of a slot is its enum once_outcome.  The outcome is therefore as
 * durable as the slot.
 *
 * The run history is stored next to the note.  It consists of lines of JSON, which record where
 * each run took place, for which caller, and with which status it ended.  The outcome is read from
 * the history only for a slot without leading zeros, as version 0.1.0 wrote them.
 *
 * Pure.
 */
#ifndef SHOAL_DLOCK_ONCE_H
#define SHOAL_DLOCK_ONCE_H

#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/skip_reason.h"
#include "base/span.h"

#define ONCE_KEPT 32

/*
 * Returns the number under which the time slot that contains wall_ns is stored.
 *
 * Slots of whole days follow the local time, which is east_s seconds ahead of UTC, so that a job at
 * 00:30 still gets one slot per day when daylight saving time changes.  The number of such a slot
 * is midnight UTC of the local date.  The number of any other slot is its start, in seconds since
 * 1970.
 */
int64_t once_slot(int64_t wall_ns, int64_t length_ns, int64_t east_s);

/*
 * Returns the start of a time slot in seconds since 1970. east_s_at returns the UTC offset at a
 * given time, like clock_utc_offset_s().
 */
int64_t once_slot_start(int64_t slot, int64_t length_ns, int64_t (*east_s_at)(int64_t wall_ns));

/*
 * How the run in a time slot ended.  The values are stored, so new values must be added at the end.
 */
enum once_outcome {
	ONCE_UNKNOWN,
	ONCE_SUCCEEDED,
	ONCE_FAILED,
	ONCE_REFUSED, /* An inner wrapper did not run the command, and the exit status was not 0. */
	ONCE_TEMPFAIL, /* The command exited with status 75 (EX_TEMPFAIL). */
	ONCE_NO_WORK, /* Like ONCE_REFUSED, but with exit status 0, for example after a fallback. */
	ONCE_OUTCOMES
};

/*
 * Returns true if the outcome stands for a nonzero exit status.  A command that exited with status
 * 0 is never run again in the same slot.
 */
bool once_can_rerun(enum once_outcome outcome);

/* Returns the reason that a run reports when it skips a slot with this outcome. */
enum skip_reason once_skip_reason(enum once_outcome outcome);

/* Returns 1 and the outcome if the slot is done, 0 if not, -1 (EBADMSG) for a damaged note. */
int once_is_done(struct span note, int64_t slot, enum once_outcome *ret_outcome, struct err *e);

/*
 * Appends to *ret a copy of `note`, which must be valid, with this slot added or its earlier
 * outcome replaced.
 */
void once_add(struct span note, int64_t slot, enum once_outcome outcome, struct buf *ret);

/*
 * Merges two notes: appends `kept` to *ret, followed by the slots of `other` that are later than
 * the last slot of `kept`.  Earlier slots are left out because they could displace recent slots.
 * Fails with EBADMSG if a note is damaged.
 */
int once_merge(struct span kept, struct span other, struct buf *ret, struct err *e);

/* A call of dlock --once.  The ids are 0 if they are unknown. */
struct once_call {
	int64_t slot;
	int64_t began_ns;   /* The wall-clock time of the call, and later of its command's start. */
	int64_t east_s;     /* The UTC offset from which the slot was computed. */
	uint64_t caller_id; /* A checksum of the host and the user. */
	uint64_t command_id; /* A checksum of the command, comparable only for the same caller. */
};

/*
 * Returns true if `call` cannot know whether the run `last` has done its work, because their time
 * zones put the call into different slots, of which `last` has used one.  Callers that start at the
 * same local time do not conflict: each of them means its own date.
 */
bool once_zones_conflict(const struct once_call *last, const struct once_call *call,
                         int64_t length_ns);

struct once_run {
	struct once_call call;
	const char *name, *host;
	int64_t start;         /* The start of the slot in seconds since 1970. */
	int64_t ended_ns;      /* The wall-clock time of the run's end. */
	int status;            /* The exit status of the run. */
	enum skip_reason skip; /* Why the command did no work, or SKIP_NONE. */
};

/*
 * Returns true if the text is empty or looks like a run history from once_add_run().  Any other
 * text is foreign data that must not be overwritten.
 */
bool once_is_run_history(struct span lines);

/*
 * Appends to *ret the last ONCE_KEPT - 1 lines of the run history and a new line for `run`.  Each
 * line ends with a newline.  The last line is replaced if it describes the same run.
 */
void once_add_run(struct span lines, const struct once_run *run, struct buf *ret);

/*
 * Appends a line of the run history, given without its newline, in the form that `dlock jobs`
 * prints: "slot" becomes the start of the slot, and the members that only dlock needs are left out.
 */
void once_show_run(struct span line, struct buf *ret);

/*
 * Reads the call and the status from a line of the run history; a member that the line lacks
 * becomes 0.  Returns false if the line does not describe a run.
 */
bool once_parse_run(struct span line, struct once_run *ret);

/* Matches every slot in once_find_run(). */
#define ONCE_ANY_SLOT 0

/*
 * Finds the last run of `slot` in the run history, and returns its line without the newline, or an
 * empty span.  *ret is the parsed line, or zero.
 */
struct span once_find_run(struct span lines, int64_t slot, struct once_run *ret);

/* Returns the outcome that corresponds to the exit status of a run. */
enum once_outcome once_outcome_of_status(int status);

/* Returns the number of lines that end in a newline. */
size_t count_complete_lines(struct span text);

/* Works like span_next_line(), but returns false for a last line that lacks its newline. */
static inline bool next_complete_line(struct span *rest, struct span *ret)
{
	return rest->len > 0 && memchr(rest->p, '\n', rest->len) != NULL &&
	       span_next_line(rest, ret);
}

#endif
