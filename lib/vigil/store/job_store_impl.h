/* job_store_impl: the internals of a job_store, for lib/vigil/store/job_store*.c only. */
#ifndef SHOAL_VIGIL_STORE_JOB_STORE_IMPL_H
#define SHOAL_VIGIL_STORE_JOB_STORE_IMPL_H

#include "vigil/store/job_store.h"

/*
 * Loads the table that was saved next to the events.  Returns NULL if that fails, in which case the
 * events must be replayed.
 */
struct jobs *job_store_load(struct job_store *s);

/*
 * These functions keep the set of runs that were applied to the table but could not be stored,
 * because the disk was full.  The set prevents such a run from being counted twice when it is
 * submitted again.
 *
 * unstored_runs_add() returns false if the run is already in the set or the set is full.
 * unstored_runs_remove() returns true if the run was in the set.
 */
bool unstored_runs_has(const struct job_store *s, const struct run_record *r);
bool unstored_runs_add(struct job_store *s, const struct run_record *r);
bool unstored_runs_remove(struct job_store *s, const struct run_record *r);

#endif
