/*
 * evlog_check: checks the invariants of a store, and writes small commits for tests.
 *
 * The checks return -1 and fill in *e instead of failing the test, so they also work on images of
 * record_io and without cmocka.  A commit is a line of words, one event each:
 *
 *	STREAM[=ID][*BYTES][?EXPECT]	"a", "a=id-1?none", "b*5000", "c?7"
 *	~STREAM, !STREAM		deletes the stream; ! does so permanently
 *
 * The data of an event is made from its id and BYTES (20 by default), so the same word is the same
 * event and another BYTES is another event under the same id.
 */
#ifndef SHOAL_TESTS_LIB_EVLOG_CHECK_H
#define SHOAL_TESTS_LIB_EVLOG_CHECK_H

#include <stddef.h>
#include <stdint.h>

#include "base/err.h"
#include "evlog/cursor/cursor.h"
#include "evlog/read/read.h"
#include "evlog/store/store.h"
#include "evlog/write/append.h"

#define CHECK_NAME_MAX 48

/* A test commit is recorded at this time plus 1 ns for each earlier event. */
#define CHECK_TIME_NS INT64_C(1700000000000000000)

/* The time that check_save_cursor() records for a sequence. */
#define CHECK_CURSOR_NS(seq) (CHECK_TIME_NS + INT64_C(1000) * (int64_t)(seq))

/* An event that was acknowledged as durable. */
struct acked {
	uint64_t seq;
	uint32_t version;
	uint32_t crc; /* the CRC of the type, a space and the data */
	char stream[CHECK_NAME_MAX];
	char id[CHECK_NAME_MAX];
};

struct acks {
	struct acked *v;
	size_t n, cap;
};

void acks_done(struct acks *a);
struct acked *acks_add(struct acks *a);

/* Creates a store, and its directory if necessary.  All test stores have the same uuid. */
int check_create(const char *dir, uint64_t segment_size, const struct io *io, struct err *e);

/* Opens a store and discards the notes of evlog_open().  If io is NULL, io_os is used. */
struct evlog *check_open(const char *dir, const struct io *io, struct err *e);

/* Adds the events that `words` describes, such as "a=id-1 b*5000", to a commit. */
int check_fill(struct evlog *s, struct commit *c, const char *words, struct err *e);

/* Commits the events in `words` atomically, without a sync.  r may be NULL and gets no receipts. */
int check_commit(struct evlog *s, const char *words, struct commit_result *r, struct err *e);

/* Commits and syncs the events in `words`, and adds them to `a` unless it is NULL. */
int check_append(struct evlog *s, const char *words, struct acks *a, struct err *e);

/* Save a cursor at a sequence, for the selector --all. */
int check_save_cursor(struct cursor *c, uint64_t seq, struct err *e);

/* Adds the first n events of a commit to `a`.  Call it after evlog_commit(). */
void check_note_commit(struct acks *a, const struct commit *c, size_t n);

enum {
	CHECK_DEEP = 1,    /* evlog_verify(deep) finds no fault */
	CHECK_APPEND = 2,  /* another append succeeds and can be read back */
	CHECK_NO_LOSS = 4, /* the store reports no lost events */
	CHECK_ALL = 7,
	CHECK_SHRUNK = 8 /* the oldest events of a stream may be missing, even if acknowledged */
};

/*
 * Checks that an open store is undamaged, that sequences and versions have no gaps, that prev, jump
 * and the recorded times are correct, and that ids are unique in each stream.  Each event in `a`,
 * which may be NULL, must be present with its content.  `checks` is a set of CHECK_ flags.
 */
int evlog_check_store(struct evlog *s, const struct acks *a, unsigned checks, struct err *e);

/* Opens the store, runs evlog_check_store(), and closes it. */
int evlog_check_dir(const char *dir, const struct acks *a, unsigned checks, struct err *e);

#endif
