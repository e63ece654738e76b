/*
 * undo_env: the variables that the undos of a wrapped script need.
 *
 * Values may be secrets, so the journal gets only a list of checksums such as " A=1f B=0", where 0
 * means that the variable is unset.  A later rollback compares them with its own variables.
 */
#ifndef SHOAL_CMD_SAGARUN_UNDO_ENV_H
#define SHOAL_CMD_SAGARUN_UNDO_ENV_H

#include "saga/saga.h"

struct undo_env {
	struct buf entries; /* The variables for saga_env_add(). */
	struct buf checksums;
};

/*
 * Collects the variables that the script has changed, those that select a database or account, and
 * those in the list " A B ".  The caller has joined the channel.
 */
void undo_env_collect(struct undo_env *ret, struct span named, bool is_registration);
void undo_env_done(struct undo_env *u);

/* Appends the checksums of all variables that select a database or account. */
void undo_env_put_targets(struct buf *to);

/*
 * Appends to `to` the names of the variables whose values have changed since the step ran.
 * Variables that --env has recorded, or that are in `accepted`, are left out.  Both lists have the
 * form " A B ".
 */
void undo_env_list_changes(struct buf *to, const struct saga_step_def *step, struct span accepted);

/* Appends an entry for saga_env_add() for each variable that was unset for the step. */
void undo_env_put_unset(struct buf *to, const struct saga_step_def *step);

#endif
