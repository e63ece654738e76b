/* script: sagas whose steps are added by an ordinary script. */
#ifndef SHOAL_CMD_SAGARUN_SCRIPT_H
#define SHOAL_CMD_SAGARUN_SCRIPT_H

#include "os/proc/proc_life.h"
#include "saga/saga.h"

/* ---- script.c */

struct saga_script {
	const char *id;
	bool trusts;          /* Also accept the records of other users that can write the store. */
	bool is_registration; /* The verb is `on-rollback`, which also works after a failed step. */
	bool is_verbose;
	bool ignores_first_stop; /* For this member and the next, see struct runner_task. */
	const sigset_t *mask;
	const char *own_step; /* For `step` and `pivot`, the only step that they may start. */
	bool was_stopped;     /* A stop signal has arrived while steps were running. */
	const char *step; /* Read only the records that this step needs, or all records if NULL. */
	const struct attempt_input *input; /* Input of that step, or NULL. */
	/* The context for commands.  In a long script it is saved for the next step. */
	struct context_file context;
	struct buf environment; /* See script_get_environment(). */
	struct saga_store store;
	struct saga_lock *lock;
	struct saga_journal journal; /* The saga may not have begun yet. */
};

/* The variable through which `run --trust-store` also applies to the verbs of the script. */
#define SCRIPT_TRUSTS "SAGA_TRUST_STORE"

/*
 * Waits for the lock of the wrapper's saga, and reads its journal.  Exits if no wrapper is running
 * the script.  The caller has called channel_join().
 */
void script_open_from_env(struct saga_script *s, bool may_read_pipe);
enum saga_outcome script_continue_saga(struct saga_script *s);
int script_close(struct saga_script *s, int status); /* Returns `status`. */

/* For the wrapper, which keeps the store open, and has set `id` and `trusts`. */
void script_lock(struct saga_script *s);
void script_unlock(struct saga_script *s);

/* Reports that an earlier run is continued.  Exits if the stored output of any step is lost. */
void script_prepare_replay(struct saga_script *s);

/* Waits for the attempts that have outlived their `sagarun step`. */
void script_await_steps(struct saga_script *s);
/* Returns true, after a message, if an unfinished step prevents the pivot or the commit. */
bool script_report_omitted_step(struct saga_script *s);

/* Returns the encrypted environment of this verb, which each new step gets. */
struct span script_get_environment(struct saga_script *s);

/*
 * Appends a record.  If another writer was faster, reads its records instead, so the caller must
 * check the state again afterwards.
 */
void script_try_to_write(struct saga_script *s, struct saga_record r);
/* The same for all records of a step that needs no work.  `def` has only that step. */
void script_try_to_add_done_step(struct saga_script *s, const struct saga_def *def,
                                 struct span text);
/* Makes the outputs of earlier steps available to a new step. */
void script_load_outputs(struct saga_script *s);
/* Exits unless a step can still be added to the saga. */
void script_require_open(const struct saga_script *s, const char *name);
void script_require_room(const struct saga_script *s);

/* ---- run_files.c */

#define CONTEXT_SUFFIX ".context" /* The steps pass this file to each other (context_file.h). */

/* Records that this process is the wrapper of the saga. */
void run_files_note_wrapper(struct saga_store *p, const char *id);
/* Returns false if no wrapper is recorded, as after a wrapper has reported the outcome. */
bool run_files_find_wrapper(struct saga_store *p, const char *id, enum proc_life *ret);
void run_files_remove(struct saga_store *p, const char *id);

#endif
