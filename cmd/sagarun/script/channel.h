/*
 * channel: the memory that `sagarun run NAME -- COMMAND` shares with the verbs of its command.
 *
 * The journal does not show a call of `step` that was refused or killed, and it must not get the
 * variables that the script has exported, which may be secrets.  The wrapper needs both, in order
 * to decide about the commit and to run the undos.
 *
 * The memory is a file of the wrapper that the verbs open through /proc.  They thus need no
 * inherited descriptor, and cannot continue a run whose wrapper has died.
 */
#ifndef SHOAL_CMD_SAGARUN_CHANNEL_H
#define SHOAL_CMD_SAGARUN_CHANNEL_H

#include "saga/saga.h"

/* The first reason why the run cannot commit.  Further steps are then refused. */
enum run_fault { RUN_OK, RUN_FAILED, RUN_INTERRUPTED, RUN_CHANGED };

/* ---- The wrapper. */

/* Creates the channel, and names it in the environment of this process. */
void channel_create(const char *id, bool is_verbose);
/* Refuses further steps, and stops the step that is running.  Only the first call has an effect. */
void channel_stop_steps(enum run_fault why);
bool channel_has_callers(void);
/* Call this after the command has ended, because an unfinished call counts as interrupted. */
enum run_fault channel_get_fault(void);
/* Gives each step that this run has called the variables that it had then. */
void channel_restore_variables(struct saga_def *def);

/* ---- The verbs `step` and `pivot`. */

/* Under a wrapper, makes any exit with an error before channel_leave() a fault of the run. */
void channel_join(void);
/* Exits unless the run may continue.  The caller holds the saga's lock. */
void channel_enter(struct saga_journal *j);
/* Call this before the saga is unlocked.  It does nothing without a wrapper. */
void channel_leave(enum run_fault fault);

/*
 * Sends the variables that the script has changed to the wrapper.  Calls put_variable_checksum()
 * for them, and for the variables in the step's shell code, which `named` lists as in missing.h.
 */
void channel_save_variables(const char *step, struct span named, struct buf *ret);

#endif
