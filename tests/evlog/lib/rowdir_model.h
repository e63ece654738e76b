/*
 * rowdir_model: independently computes the rows that a file projection must hold after each event.
 *
 * An event is only a number, which determines its changes to a few rows in two tables.
 */
#ifndef SHOAL_TESTS_LIB_ROWDIR_MODEL_H
#define SHOAL_TESTS_LIB_ROWDIR_MODEL_H

#include <stdint.h>

#include "base/err.h"
#include "evlog/projection/rowdir.h"

#define ROWDIR_MODEL_EVENTS 64 /* the maximum per batch */

struct rowdir *rowdir_model_open(const char *path, const struct io *io, struct checkpoint *ret,
                                 struct err *e);

/* Applies the events (from, to] as one batch, and returns the result of rowdir_apply(). */
int rowdir_model_apply(struct rowdir *d, uint64_t from, uint64_t to, struct err *e);

/* Returns 0 if `path` has exactly the rows of events 1 to seq, or -1 with the difference in *e. */
int rowdir_model_check(const char *path, uint64_t seq, struct err *e);

#endif
