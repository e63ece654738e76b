/*
 * merge: distinguishes an import into a copy of the source from a merge into another store, where
 * the source's retention rules would delete unrelated events.
 *
 * Stores on different hosts often have the same name, so the attribute "source" cannot decide this.
 * An import is a merge if the target has a stream that the input lacks.  That is certain only at
 * the end of the input, so a doubtful rule is deferred until then.
 */
#ifndef SHOAL_EVLOG_CMD_MERGE_H
#define SHOAL_EVLOG_CMD_MERGE_H

#include "append.h"
#include "evlog/read/read.h"

struct merge {
	struct writer *w;
	struct seqs streams; /* Hashes of the names of the streams in the input. */
	size_t sorted;       /* The number of leading hashes that are sorted and distinct. */
	struct buf rules;    /* The deferred input lines. */
};

/* Records an input event.  Returns true if it is a rule that the caller must not write. */
bool merge_defer_event(struct merge *m, const struct event *ev, struct span line);

/* Writes the deferred rules, or warns that they are skipped.  Frees the members of *m. */
void merge_finish(struct merge *m, const struct input *in);

#endif
