/*
 * evlog_model: a small store that is created once, and copied, damaged and reopened many times.
 *
 * For cmocka tests: each function fails the test when it cannot do its work.
 */
#ifndef SHOAL_TESTS_LIB_EVLOG_MODEL_H
#define SHOAL_TESTS_LIB_EVLOG_MODEL_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "evlog/admin/admin.h"
#include "evlog_check.h"

#define MODEL_COMMITS_MAX 64

/* The second segment of model_small(). */
#define MODEL_LOG "log/0000000000000003.evl"

struct model {
	char *root;
	char from[300], to[300]; /* the store, and its copy */
	struct acks acks;
	size_t end[MODEL_COMMITS_MAX];   /* where the newest segment's n-th commit ends */
	uint64_t seq[MODEL_COMMITS_MAX]; /* the last sequence of that commit */
	size_t commits;
	size_t bit; /* the flipped bit, for failure messages */
	struct err e;
	struct buf note; /* the notes from the last model_open() */
};

/* Creates an empty store with segments of EVLOG_SEGMENT_MIN, on a tmpfs if possible. */
struct model model_begin(void);
void model_end(struct model *m);

/*
 * Creates a store with two segments.  The first has the sequences 1 and 2.  The second has commits
 * of one or more events in several streams.
 */
struct model model_small(void);

/*
 * Creates a store with sealed segments, from which compaction can remove MODEL_SHRINKS events.
 * Eight commits each add an event to the streams a to e, in this order.  Then a and d are deleted,
 * b is deleted permanently, and a and c get further events.
 */
struct model model_shrinkable(void);
#define MODEL_SHRINKS 24

void model_must(struct model *m, int r);
struct evlog *model_open(struct model *m, const char *dir);
/* Returns true if the notes from the last model_open() contain the text. */
bool model_notes(struct model *m, const char *text);

/* Writes one commit.  If `sync` is set, also syncs it and adds its events to m->acks. */
void model_put(struct model *m, struct evlog *s, const char *words, bool sync);
/* Returns the number of acknowledged events up to and including seq. */
size_t model_acked(const struct model *m, uint64_t seq);

enum { KEEP_CTL = 1, KEEP_INDEX = 2 };

/* Replaces m->to with a new copy of the store.  ctl and the index stay only if `keep` says so. */
void model_copy(struct model *m, int keep);
/* Opens a file of the copy for reading and writing. */
int model_file(struct model *m, const char *name);

/* Compacts the store and returns the number of removed events. */
uint64_t model_compact(struct model *m, struct evlog *s);
/* Checks the closed store in dir.  Events that compaction can remove may be missing. */
void model_check(struct model *m, const char *dir, unsigned checks);

/* For evlog_verify() and evlog_repair(): counts faults in *(int *)arg. */
int model_count(const struct finding *f, void *arg, struct err *e);

#endif
