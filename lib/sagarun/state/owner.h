/*
 * owner: the state of a saga as users see it, and the process that has to continue the saga.
 *
 * Pure.  Each `todo` is the result of saga_next() for the saga's present state.
 */
#ifndef SHOAL_SAGARUN_STATE_OWNER_H
#define SHOAL_SAGARUN_STATE_OWNER_H

#include "sagarun/state/saga.h"

enum saga_status {
	SAGA_STATUS_QUEUED,
	SAGA_STATUS_RUNNING,
	SAGA_STATUS_WAITING,
	SAGA_STATUS_OPEN,
	SAGA_STATUS_UNDOING,
	SAGA_STATUS_STUCK,
	SAGA_STATUS_COMMITTED,
	SAGA_STATUS_UNDONE
};
extern const char *const saga_status_words[];

enum saga_status saga_get_status(struct saga *s, int64_t now_ns);

enum saga_owner {
	SAGA_NO_OWNER,     /* The saga has ended. */
	SAGA_OWNER_RUNNER, /* Any `sagarun resume` may continue the saga. */
	SAGA_OWNER_WORKER,
	SAGA_OWNER_SCRIPT, /* The script, or its wrapper, has to run again. */
	SAGA_OWNER_OPERATOR
};

/* The facts that the state of the saga itself does not show. */
struct saga_relations {
	bool is_inside_job;  /* A worker has begun the saga for a step of a job. */
	bool is_inner_stuck; /* The saga of saga_find_polled_step() is still stuck. */
};

enum saga_owner saga_find_owner(const struct saga *s, const struct saga_todo *todo,
                                struct saga_relations relations);

/*
 * If the only work that is due is to poll a step's stuck inner saga, returns that step.  Otherwise
 * returns SAGA_NO_STEP.
 */
uint16_t saga_find_polled_step(const struct saga *s, const struct saga_todo *todo);

/* Returns true if the saga has work now, and does not only wait for a time or a signal. */
bool saga_is_due(const struct saga_todo *todo);

/* Returns true if nothing is overdue, because the script may do other work before its next step. */
bool saga_awaits_script(const struct saga *s, const struct saga_todo *todo);

#endif
