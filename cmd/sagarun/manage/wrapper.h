/* wrapper: `sagarun run NAME -- COMMAND`, which commits or rolls back the steps of a command. */
#ifndef SHOAL_CMD_SAGARUN_WRAPPER_H
#define SHOAL_CMD_SAGARUN_WRAPPER_H

#include "script/script.h"

struct wrapper_request {
	const char *name, *id;
	char *const *command;
	enum saga_wrapping wrapping;
	int64_t deadline_ns; /* The end of the wait for other runs, on clock_mono_ns(). */
	bool recovers, again, forces, trusts, is_verbose, is_quiet;
};

/* ---- wrapper.c */

/* Returns the exit status. */
int run_wrapped_command(const struct wrapper_request *r);

/* ---- turn.c: the runs of one name take turns, and deal with what earlier runs have left. */

struct run_turn {
	struct saga_lock *name;
	/* Only a parallel run has this lock.  It holds `name` in shared mode. */
	struct saga_lock *id;
};

/*
 * Returns false if an ancestor of this process has the turn.  Exits at the deadline.  Only the
 * name, id, wrapping, deadline, is_verbose and is_quiet of the request are used.
 */
bool turn_take(struct run_turn *t, struct saga_store *p, const struct wrapper_request *r);
void turn_release(struct run_turn *t);

/* Waits for the steps that have outlived the wrapper of this saga.  Exits at the deadline. */
void await_surviving_steps(struct saga_store *p, struct saga_journal *j,
                           const struct wrapper_request *r);

/*
 * Waits for the surviving steps of all earlier runs of this name, and recovers those runs if that
 * is allowed.  Exits unless a new run may start.  Changes s->id.
 */
void settle_earlier_runs(struct saga_script *s, const struct wrapper_request *r);

#define NO_OWN_STEPS UINT64_MAX /* For `own_after`, if this process has not run the script. */

/*
 * Gives the undos of a script their saved variables; see environment_restore_steps().  Exits if
 * this process lacks their directory or key.
 */
void prepare_undo_environment(struct saga_store *p, struct saga_journal *j, uint64_t own_after);

/*
 * Makes stuck steps, and undos that are waiting for a retry, due now.  A step with `once` stays
 * stuck if it may already have taken effect.
 */
void retry_stuck_steps(struct saga_journal *j, const char *why);

/* Rolls back a saga, or finishes its rollback.  The caller has called script_lock(). */
enum saga_outcome roll_back_run(struct saga_script *s, const char *why, bool is_interrupted,
                                uint64_t own_after);

#endif
