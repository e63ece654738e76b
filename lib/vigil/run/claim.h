/*
 * claim: the file with which a user's own vigil check takes over that user's jobs from root's
 * check.
 *
 * In a store that is open to all users, runs always go to runs/UID, so no run is lost when a
 * different check starts to read them.  While that directory contains a claim, the user's check
 * collects the runs and root's check leaves them alone.  Each of the user's checks renews the
 * claim.  When a claim has expired, root's check adopts the jobs and renames the file to
 * CLAIM_EXPIRED.
 *
 * The file has the line "STATE SINCE UNTIL STORE", with times in nanoseconds, followed by the state
 * of the user's jobs.  It is not synced, and a damaged file counts as no claim.
 */
#ifndef SHOAL_VIGIL_RUN_CLAIM_H
#define SHOAL_VIGIL_RUN_CLAIM_H

#include <limits.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/span.h"

#define CLAIM_FILE         ".claim"
#define CLAIM_EXPIRED      ".claim-expired"
#define CLAIM_FILE_MAX     (32u << 20)
#define CLAIM_LEASE_MIN_NS (INT64_C(1000000000) * 60 * 10)
/* The longest duration of a claim, which is enough for a check that runs daily. */
#define CLAIM_LEASE_MAX_NS (INT64_C(1000000000) * 3600 * 25)

enum claim_state {
	CLAIM_NONE,
	/* Reserved for a user whose last check ran before root's store was opened to all users. */
	CLAIM_RESERVED,
	CLAIM_IMPORTING, /* The user's check has yet to import root's state of the jobs. */
	CLAIM_HELD,
	CLAIM_STATES
};

struct run_claim {
	enum claim_state state;
	int64_t since_ns;     /* When the user took over the jobs. */
	int64_t until_ns;     /* When the claim expires. */
	char store[PATH_MAX]; /* Path of the store that the user's check writes to. */
};

/* Returns how long a claim lasts, given the interval of the user's checks, or 0. */
int64_t claim_lease_ns(int64_t interval_ns);

/*
 * Returns true if the claim has expired, so that root's check at now_ns should adopt the jobs.  The
 * claim must already have been expired at root's previous check.  After a reboot or a clock jump
 * both checks start together, and the user's check needs a chance to renew the claim.
 */
bool claim_is_expired(const struct run_claim *c, int64_t previous_ns, int64_t now_ns);

void claim_put(struct buf *b, const struct run_claim *c);
/*
 * Parses the first line of a claim file, and advances *text past it.  Invalid text gives the state
 * CLAIM_NONE.
 */
void claim_parse(struct span *text, struct run_claim *ret);

/*
 * Reads the claim in a user's run directory, which may be -1.  Unless ret_jobs is NULL, it receives
 * the rest of the file, which is the state of the jobs.
 */
void claim_read(int dir, struct run_claim *ret, struct buf *ret_jobs);
int claim_write(int dir, const struct run_claim *c, struct span jobs, struct err *e);
/*
 * Changes only the expiry time of an existing claim, in place.  This needs no free space, so it
 * works on a full disk.
 */
int claim_extend(int dir, int64_t until_ns, struct err *e);

#endif
