/*
 * index_impl: the functions shared by index.c (loads and searches runs), fill.c (rebuilds runs) and
 * maintain.c (merges runs).
 */
#ifndef SHOAL_EVLOG_STORE_INDEX_IMPL_H
#define SHOAL_EVLOG_STORE_INDEX_IMPL_H

#include "evlog/store/store_impl.h"

struct run_range {
	uint64_t first, last;
};

/*
 * Lists the ranges of a family's run files in *ret, a malloc'ed array sorted by first sequence and
 * then widest first.  Returns their number, or -1 on error.
 */
ssize_t index_list_runs(struct evlog *s, enum run_family family, struct run_range **ret,
                        struct err *e);

/*
 * Loads the existing runs of a family.  Returns 1 if they cover all sealed segments, 0 if they end
 * before the sequence *ret_gap, or -1 on error.  Fails with ESTALE if another process has rolled a
 * segment meanwhile.  The runs that we need may then be merged with runs of newer segments, and
 * would point beyond our log_base.
 */
int index_load_runs(struct evlog *s, enum run_family family, uint64_t *ret_gap, struct err *e);

/* Returns room for a run after the loaded runs.  The caller fills it and increments run_count. */
struct run *index_reserve_run(struct evlog *s, enum run_family family, struct err *e);

/* Opens a run and appends it to the family's loaded runs. */
int index_push_run(struct evlog *s, enum run_family family, struct run_range want, struct err *e);

/*
 * Opens and appends the widest usable run in the list that begins at sequence `from`.  Returns 1 on
 * success, 0 if there is no such run, or -1 on error.
 */
int index_open_widest_run(struct evlog *s, enum run_family family, const struct run_range *v,
                          size_t n, uint64_t from, struct err *e);

/*
 * Finds the newest sequence under a stream's key in the loaded runs.  Returns 1 if found, 0 if not,
 * or -1 on error.
 */
int index_runs_head(struct evlog *s, uint64_t key, uint64_t *seq, struct err *e);

int index_write_run(struct evlog *s, enum run_family family, const struct active *a, uint64_t last,
                    struct err *e);

/* Rebuilds the missing runs from sequence `gap` on.  The runs before `gap` must be loaded. */
int index_fill_gaps(struct evlog *s, enum run_family family, uint64_t gap, struct err *e);

/*
 * Merges the newest runs for as long as several have a similar size, and updates the list of loaded
 * runs.  The caller holds LOCK_MAINTAIN.  Returns 1 if runs were merged, 0 if not, or -1 on error.
 * For `durable`, see run_write().
 */
int index_merge_newest(struct evlog *s, enum run_family family, bool durable, struct err *e);

#endif
