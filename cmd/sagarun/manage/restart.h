/* restart: decides whether a call of `run` begins a saga, and what it keeps of a failed one. */
#ifndef SHOAL_CMD_SAGARUN_RESTART_H
#define SHOAL_CMD_SAGARUN_RESTART_H

#include "saga/saga.h"

/* Returns true if a run of this name has to begin a saga, and not to continue or report one. */
bool needs_new_saga(const struct saga_journal *j, const char *name, bool again);

/*
 * Returns true if the saga that replaces *j keeps its completed steps.  Exits if the work of a step
 * remains, and can be neither kept nor repeated.  `is_same_work` says that the new call would run
 * those steps as they ran.
 */
bool restart_keeps_steps(const struct saga_journal *j, bool is_same_work, bool is_parallel);

/* Returns true if a new definition has the same commands for the steps that *j has completed. */
bool restart_has_same_steps(const struct saga_journal *j, const struct saga_def *def);

#endif
