/*
 * breaker_file: stores a circuit breaker in a file that the processes of one user share.
 *
 *	struct breaker_file f;
 *	if (breaker_open(&f, dir, "api", true, &e) == 0 && breaker_lock(&f, &e) == 0) {
 *		... change f.b ...
 *		breaker_unlock(&f, true, &e);
 *	}
 *	breaker_close(&f);
 *
 * A probe holds a lock on a separate byte of the file, which the kernel releases if the probe's
 * process dies.
 */
#ifndef SHOAL_GUARD_BREAKER_FILE_H
#define SHOAL_GUARD_BREAKER_FILE_H

#include "guard/breaker.h"
#include "guard/guard_name.h"
#include "os/lock/state_file.h"

#define BREAKER_SUFFIX ".breaker"

struct breaker_file {
	int fd; /* The open file, or -1. */
	/* Deadline for breaker_lock().  breaker_open() sets it to WAIT_FOREVER. */
	int64_t deadline_ns;
	struct breaker b;
	unsigned char boot_id[BREAKER_BOOT_ID];
	bool was_damaged; /* breaker_lock() found the file damaged, and reset the state. */
};

/*
 * Opens the file of a breaker in the open directory `dir`.  If the file is missing, it is created
 * if `create` is set, and otherwise the call fails with ENOENT.
 */
int breaker_open(struct breaker_file *f, int dir, const char *name, bool create, struct err *e);
void breaker_close(struct breaker_file *f);

/*
 * Locks the file and reads the state into f->b.  Fails with ETIMEDOUT if another process was
 * stopped while it held the lock.
 */
int breaker_lock(struct breaker_file *f, struct err *e);
/* Writes the state if `was_changed` is set, and unlocks the file even if the write fails. */
int breaker_unlock(struct breaker_file *f, bool was_changed, struct err *e);

/*
 * Tries to make this process the probe until breaker_close().  Returns 1 on success, 0 if another
 * probe is running and is not overdue, or -1 on error.
 *
 * Call this between breaker_lock() and breaker_unlock(), because the previous probe may have just
 * changed the state.  Let breaker_unlock() write the state, so that other processes can tell when
 * this probe is overdue.
 */
int breaker_claim_probe(struct breaker_file *f, struct err *e);

#endif
