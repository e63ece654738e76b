/* lin_check: checks all keys of a history for linearizability. */
#ifndef SHOAL_TESTS_LIB_LIN_CHECK_H
#define SHOAL_TESTS_LIB_LIN_CHECK_H

#include <stdint.h>

#include "base/buf.h"
#include "linearizability/history.h"

/*
 * Checks every key, assuming that it was absent at the start, and returns the worst result.  A
 * violation is explained in `why`.
 */
enum lin_answer lin_check_all(const struct history *h, struct buf *why, uint64_t *steps);

#endif
