/*
 * wal_log: the shared fixture of the cmocka tests of log recovery.  It has a log in the test's
 * directory, the model of that log, and functions that damage its files.
 */
#ifndef SHOAL_TESTS_LIB_WAL_LOG_H
#define SHOAL_TESTS_LIB_WAL_LOG_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "wal_model.h"

#define ONE   "0000000000000001.wal"
#define TWO   "0000000000000002.wal"
#define THREE "0000000000000003.wal"

struct wal_log {
	struct err e;
	struct wal_model model; /* the expected contents of the open log */
	struct wal_config cfg;
	struct buf note; /* the notes from log_reopen(), NUL-terminated */
};

extern struct wal_log wl;

void log_must(int r);

/* Creates a log with a term and a vote in the directory of place_open(). */
void log_begin(void **state);
void log_end(void);

/* Appends n entries as a separate batch. */
void log_batch(size_t n);
/* Appends batches until the log has reached this segment number. */
void log_fill_segments(uint64_t segments);
/* Returns the offset of the next record in the active segment. */
uint64_t log_used(void);

/* Reopens the log without closing it.  At least the first `least` operations must survive. */
struct wal_recovered log_reopen(size_t least);
/* Asserts that the reopened log matches the whole model and accepts more entries. */
void log_goes_on(void);
/* Asserts that wal_open() fails with this code and text, and leaves the file `name` unchanged. */
void log_refused(int code, const char *what, const char *name);

struct buf log_read_all(const char *name);
void log_write_at(const char *name, const void *p, size_t n, uint64_t at);
/* Flips the lowest bit of the byte at this offset. */
void log_flip(const char *name, uint64_t at);

#endif
