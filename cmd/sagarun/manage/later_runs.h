/* later_runs: keeps an older saga from replacing the work of a later saga of its name. */
#ifndef SHOAL_CMD_SAGARUN_LATER_RUNS_H
#define SHOAL_CMD_SAGARUN_LATER_RUNS_H

#include "saga/saga.h"

/* Returns the sequence after which another run counts as later. */
uint64_t find_search_start(const struct saga_journal *j);

/*
 * Returns true, after a message, if a later run has committed or is unfinished.  With
 * `needs_steps`, a run without steps does not count.
 */
bool report_later_run(const struct saga_journal *j, bool needs_steps);

/* Exits if continuing or undoing this saga could replace the work of a later run. */
void check_later_runs(const struct saga_journal *j);

/* Returns true if a rollback would undo anything, and the saga is not independent of others. */
bool could_replace_later_runs(const struct saga_journal *j);

/* Calls check_later_runs() before a requested rollback, if that would undo anything. */
void check_undo_over_later_runs(const struct saga_journal *j);

/* Returns true if the rollback of a JSON saga has to wait for an operator. */
bool is_rollback_superseded(const struct saga_journal *j);

/* Like saga_status_now(), but a saga whose rollback is superseded is stuck too. */
enum saga_status find_listed_status(const struct saga_journal *j);

/* The saga's id and a quote follow this text. */
#define SUPERSEDED_ADVICE                                                                      \
	"its rollback could replace the work of a later run; start independent sagas with "    \
	"--parallel, and end this saga with 'sagarun dismiss', or with 'sagarun undo --force " \
	"--why TEXT"

#endif
