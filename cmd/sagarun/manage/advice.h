/* advice: finds what makes it unsafe or impossible to undo or continue a wrapped saga. */
#ifndef SHOAL_CMD_SAGARUN_ADVICE_H
#define SHOAL_CMD_SAGARUN_ADVICE_H

#include "saga/saga.h"

/*
 * Returns true, after a message, if a later run of the same name has committed, or is unfinished
 * and has registrations.
 */
bool report_later_run(const struct saga_journal *j, bool needs_steps);

/*
 * These two functions exit if a run with registrations would replace the work of a later run, or
 * would continue in another database.  Other runs get only a warning, because working scripts may
 * do both on purpose.
 */
void check_later_runs(const struct saga_journal *j);
void check_run_targets(const struct saga_journal *j);

/* Before a run starts again, warns of a step whose work a service may refuse to repeat. */
void advise_on_kept_key(const struct saga_journal *j);

/* After a successful command, warns on a terminal or in CI of what would prevent a rollback. */
void advise_on_recovery(struct saga_store *store, const struct saga_journal *j);

#endif
