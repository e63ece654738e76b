/*
 * skip_reason: why a wrapper did not run its command.  dlock and the guards send the reason to an
 * enclosing vigil run, which stores it with the run.
 *
 * Pure.
 */
#ifndef SHOAL_BASE_SKIP_REASON_H
#define SHOAL_BASE_SKIP_REASON_H

#include <stdbool.h>

#include "base/span.h"

enum skip_reason {
	SKIP_NONE,             /* the command ran */
	SKIP_LOCKED_ELSEWHERE, /* another host holds the lock */
	SKIP_SLOT_DONE,        /* dlock --once: the command has already succeeded in this slot */
	SKIP_SLOT_FAILED,      /* dlock --once: the command has already failed in this slot */
	SKIP_LOCKED_HERE,      /* another process on this host holds the lock */
	SKIP_BREAKER_OPEN,
	SKIP_REFUSED,  /* any other refusal: a rate limit, a full bulkhead, an expired deadline */
	SKIP_TEMPFAIL, /* the command exited with status 75, and no wrapper gave a reason */
	SKIP_REASONS
};

/* Returns the name that records and JSON use, such as "slot-done"; "" for SKIP_NONE. */
const char *skip_reason_name(enum skip_reason reason);

/* The reverse.  An unknown name, which a later version may have written, is SKIP_REFUSED. */
enum skip_reason skip_reason_parse(struct span name);

/* Returns a phrase for messages, such as "another host holds the lock". */
const char *skip_reason_text(enum skip_reason reason);

/* Returns true if the reason means that the work is being done, or was done, elsewhere. */
bool skip_is_on_time(enum skip_reason reason);

#endif
