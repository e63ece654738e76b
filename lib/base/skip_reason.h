/*
 * skip_reason: the reasons why a wrapper did not run its command.
 *
 * dlock and the guards send the reason to an enclosing `vigil run`, which stores it with the run.
 * Pure.
 */
#ifndef SHOAL_BASE_SKIP_REASON_H
#define SHOAL_BASE_SKIP_REASON_H

#include "base/span.h"

/* dlock --once reports this text instead of the id of its lock if it cannot use its store. */
#define SKIP_NO_STORE "no-store"

enum skip_reason {
	SKIP_NONE,             /* The command was not skipped. */
	SKIP_LOCKED_ELSEWHERE, /* Another host holds the lock. */
	/* With dlock --once, the command has already succeeded in this time slot. */
	SKIP_SLOT_DONE,
	SKIP_SLOT_FAILED, /* With dlock --once, the command has already failed in this time slot. */
	SKIP_LOCKED_HERE, /* Another process on this host holds the lock. */
	SKIP_BREAKER_OPEN,
	/* Any other refusal, such as a rate limit, a full bulkhead or an expired deadline. */
	SKIP_REFUSED,
	SKIP_TEMPFAIL, /* The command exited with status 75, and no wrapper gave a reason. */
	SKIP_STALE,    /* The job succeeded, but dcache replaced a failure with a stale result. */
	SKIP_REASONS
};

/*
 * Returns the reason's name as used in records and JSON, such as "slot-done", or "" for SKIP_NONE.
 */
const char *skip_reason_name(enum skip_reason reason);

/*
 * Returns the reason with the given name.  An unknown name, which a later version may have written,
 * gives SKIP_REFUSED.
 */
enum skip_reason skip_reason_parse(struct span name);

/* Returns a phrase for messages, such as "another host holds the lock". */
const char *skip_reason_text(enum skip_reason reason);

/* Returns true if the reason means that the work is being done, or was done, elsewhere. */
bool skip_is_done_elsewhere(enum skip_reason reason);

#endif
