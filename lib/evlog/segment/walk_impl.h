/*
 * walk_impl: the pass over the active segment that recover.c uses to distinguish a torn tail from
 * damage, based on the log alone.
 */
#ifndef SHOAL_EVLOG_SEGMENT_WALK_IMPL_H
#define SHOAL_EVLOG_SEGMENT_WALK_IMPL_H

#include "evlog/store/store_impl.h"

/* The result of a walk over the active segment. */
struct walk {
	/* The bytes of the file: a mapping if the writer lock is held, otherwise a copy. */
	const char *p;
	size_t n;
	size_t mapped; /* Size of the memory mapping at p. */
	uint64_t base;
	size_t end; /* Offset just after the last complete commit. */
	/* Last sequence of the last complete commit, or base - 1 if there is no commit. */
	uint64_t last;
	uint64_t time_ns;
	bool sealed;
	/* True if compaction has removed events from the segment, which must then have a seal. */
	bool gaps;
	bool damaged;
	struct damage where; /* The first damaged range that was found. */
	uint64_t *at;        /* The offsets of the valid frames before `end`, in order. */
	size_t count, cap;
	uint32_t poison; /* The errno value of a failed sync that has not been repaired, or 0. */
	/* The last durable sequence.  It equals `last` unless the store is poisoned. */
	uint64_t durable;
};

/*
 * Reads and classifies the active segment.  Fails with EVLOG_DAMAGED if its header belongs to
 * another store or segment.  Without the writer lock the file may be truncated and rewritten during
 * the read; the walk is then repeated.
 */
int walk_active_segment(struct evlog *s, int fd, uint64_t base, struct walk *w, struct err *e);
void walk_done(struct walk *w);

#endif
