/*
 * error: the codes of struct err with which a lock store fails.
 *
 * Every store must distinguish these cases, because dlock uses the code to decide whether to retry
 * (dlock/store_retry.h).  Errno values are possible too.  EPERM means that access was denied, for
 * example because of a wrong password or a missing permission for the key.  Pure.
 */
#ifndef SHOAL_DLOCK_ERROR_H
#define SHOAL_DLOCK_ERROR_H

#include "base/err.h"

#define LOCK_DAMAGED        1400 /* The stored data of this lock is invalid. */
#define LOCK_UNSUPPORTED    1401 /* This store does not support the request. */
/* No server replies: connections are refused, or all requests time out. */
#define LOCK_UNREACHABLE    1402
/*
 * A server replied but cannot handle the request yet, because it is starting, electing a leader,
 * loading its data, or overloaded.
 */
#define LOCK_BUSY           1404
/*
 * No server can be reached and a retry will not help, for example because of an unknown host or a
 * different cluster key.
 */
#define LOCK_NO_SERVER      1405
/*
 * The reply came from a different store than expected, or the replies came from two different
 * stores.
 */
#define LOCK_WRONG_STORE    1409
/* The database does not exist, or a store that was only to be read. */
#define LOCK_NO_STORE       1410
/* Another store has replaced the store that replied first.  A newly opened lock can use it. */
#define LOCK_STORE_REPLACED 1411

/*
 * Returns true if the error is transient, so that the same call may succeed later without any
 * intervention.
 */
static inline bool lock_error_is_transient(const struct err *e)
{
	return e->code == LOCK_UNREACHABLE || e->code == LOCK_BUSY;
}

#endif
