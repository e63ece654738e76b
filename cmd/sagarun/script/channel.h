/*
 * channel: the memory that `sagarun run NAME -- COMMAND` shares with the verbs of its command.
 *
 * The journal does not show a call of `step` that was refused or killed, which the wrapper needs to
 * know before it commits.  The verbs get the wrapper's key, whatever variables the script changes.
 *
 * The memory is a file of the wrapper that the verbs open through /proc.  They thus need no
 * inherited descriptor, and cannot continue a run whose wrapper has died.
 */
#ifndef SHOAL_CMD_SAGARUN_CHANNEL_H
#define SHOAL_CMD_SAGARUN_CHANNEL_H

#include "base/id.h"
#include "saga/saga.h"
#include "sagarun/environment/cipher.h"

/* The first reason why the run cannot commit.  Further steps are then refused. */
enum run_fault { RUN_OK, RUN_FAILED, RUN_INTERRUPTED, RUN_CHANGED };

/* ---- The wrapper. */

/* Creates the channel, and names it in the environment of this process. */
void channel_create(const char *id, bool is_verbose);
/* Refuses further steps, and stops the step that is running.  Only the first call has an effect. */
void channel_stop_steps(enum run_fault why);
/* Returns true if a verb other than the calling process is using the channel. */
bool channel_has_callers(void);
/* Call this after the command has ended, because an unfinished call counts as interrupted. */
enum run_fault channel_get_fault(void);

/* ---- The verbs `step`, `on-rollback` and `pivot`. */

/* Under a wrapper, makes any exit with an error before channel_leave() a fault of the run. */
void channel_join(void);
/* Exits unless channel_join() has found a wrapper, and that wrapper is still running. */
void channel_require_wrapper(void);
/*
 * Lets the earlier verbs of a pipeline lock the saga first.  Fails the run if a later step of the
 * pipeline has already begun, and would wait forever for this verb.
 */
void channel_await_pipeline(bool may_read_pipe);
bool channel_is_run_input(const struct stat *input);
/* Exits unless the wrapper is still running.  The caller holds the saga's lock. */
void channel_enter(struct saga_journal *j);
void channel_require_no_fault(void);
/* Exits if this run has already called the step.  The caller holds the saga's lock. */
void channel_claim_step(const char *name);
/* Lets other verbs run.  Call this before the saga is unlocked. */
void channel_end_turn(enum run_fault fault);
/* Like channel_end_turn(), but also releases a step that waits for this verb's output. */
void channel_leave(enum run_fault fault);

/* ---- Registrations, which are the calls of `on-rollback`. */

struct channel_registry {
	pid_t wrapper; /* The wrapper's number in /proc. */
	/*
	 * The mark by which the wrapper and its watchdog find the script's processes.  It matches
	 * no process until the first registration, because other scripts may rely on their
	 * survival.
	 */
	char mark[1 + ID_HEX_LEN + 1];
	char mark_of_all[1 + ID_HEX_LEN + 1]; /* The same mark, which always matches. */
	bool is_again, is_forced;             /* The run has the option --again or --force. */
	bool has_own_input;    /* A shell has redirected the input of a continued run. */
	ino_t loop_pipe;       /* The last pipe with data that a replayed step has not read. */
	struct cipher_key key; /* The key for the environments of steps. */
};

/* Returns false without a wrapper.  The other functions must not be called then. */
bool channel_has_registry(void);
struct channel_registry *channel_get_registry(void);
bool channel_has_registrations(void);
void channel_note_registration(void);

#endif
