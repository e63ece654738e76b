/*
 * evlog_receipts: the writers of a crash test save their receipts in files, so that the receipts
 * survive a kill.  The files are "receipts.WRITER" in the test's directory.  Errors are reported
 * through crash.h.
 */
#ifndef SHOAL_TESTS_LIB_EVLOG_RECEIPTS_H
#define SHOAL_TESTS_LIB_EVLOG_RECEIPTS_H

#include "evlog_check.h"

/* Opens a writer's file for appending, and truncates a partial receipt that a kill has left. */
int receipts_open(unsigned writer);

/* Appends the receipts of a durable commit. */
void receipts_write(int fd, const struct commit *c);

/* Adds the receipts of the writers 0 to count - 1 to `a`. */
void receipts_read(struct acks *a, unsigned count);

#endif
