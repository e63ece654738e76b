/* stray: finds files in 'log' that have the name of a segment but are not part of the log. */
#ifndef SHOAL_EVLOG_STORE_STRAY_H
#define SHOAL_EVLOG_STORE_STRAY_H

#include "evlog/store/store_impl.h"

struct stray_file {
	uint64_t base;  /* The sequence in the file's name. */
	char text[160]; /* Why the file is not part of the log, and what the user should do. */
};

typedef int stray_file_fn(const struct stray_file *f, void *arg, struct err *e);

/* Calls fn for each stray file.  Needs no lock.  Returns 0, or -1 if the search or fn fails. */
int stray_each_file(const struct evlog *s, stray_file_fn *fn, void *arg, struct err *e);

/* Fails with EVLOG_DAMAGED if a stray file is named after a sequence from `first` to `last`. */
int stray_refuse_files(const struct evlog *s, uint64_t first, uint64_t last, struct err *e);

#endif
