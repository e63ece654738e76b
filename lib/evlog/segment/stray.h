/* stray: finds files in 'log' that have the name of a segment but are not part of the log. */
#ifndef SHOAL_EVLOG_SEGMENT_STRAY_H
#define SHOAL_EVLOG_SEGMENT_STRAY_H

#include "evlog/store/store_impl.h"

struct stray_file {
	uint64_t base;  /* The sequence in the file's name. */
	char text[160]; /* Why the file is not part of the log, and what the user should do. */
};

typedef int stray_file_fn(const struct stray_file *f, void *arg, struct err *e);

/* Calls fn for each stray file.  Needs no lock.  Returns 0, or -1 if the search or fn fails. */
int stray_each_file(struct evlog *s, stray_file_fn *fn, void *arg, struct err *e);

/* Fails with EVLOG_DAMAGED if a stray file is named after a sequence from `first` to `last`. */
int stray_refuse_files(struct evlog *s, uint64_t first, uint64_t last, struct err *e);

/* Like segment_list_bases(), but only up to `last`, and without empty stray files. */
ssize_t stray_list_segments(struct evlog *s, uint64_t last, uint64_t **ret, struct err *e);

/*
 * Fails with EVLOG_DAMAGED if a sealed segment overlaps another file.  Either file may come from a
 * diverged copy of the store, whose frames have valid checksums.
 */
int stray_refuse_overlap(struct evlog *s, const struct segment *g, struct err *e);

#endif
