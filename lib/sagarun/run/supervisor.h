/*
 * supervisor: the supervisor process, which runs one attempt and records its outcome.
 *
 * attempt.c forks the process, so it starts with a copy of the runner's memory.  It exits when the
 * end of the attempt is in the journal, unless it is kept for another attempt (supervisor_pool.h).
 */
#ifndef SHOAL_SAGARUN_RUN_SUPERVISOR_H
#define SHOAL_SAGARUN_RUN_SUPERVISOR_H

#include <sysexits.h>

#include "guard/breaker_call.h"
#include "os/proc/proc.h"
#include "os/proc/sig.h"
#include "sagarun/run/attempt.h"

#define DLOCK_STATUS_LOST 70 /* dlock has lost its lock while the command ran. */

struct supervisor {
	const struct attempt_env *place;
	uint64_t seq; /* Sequence of the record that started the attempt. */
	size_t used;  /* Total bytes of the outputs of the saga so far. */
	/* An error that prevents the command from starting, or code 0 if context_fd is ready. */
	struct err setup_error;
	int lock_fd, context_fd;
	int lease_fd;          /* The runner's lease on a server, or 0. */
	int socket;            /* The socket to the runner of a pool, or 0. */
	bool is_start_durable; /* The start record is known to be durable. */
	/* Where the command's watchdog stays afterwards, or NULL to let it exit. */
	struct proc_spare_watchdog *watchdog;
	/* The end record.  supervisor_set_step() sets step, phase and attempt. */
	struct saga_record end;
	/* This process's own handle of the journal's store, or NULL if not open. */
	struct evlog *store;
	/* The journal as read after the runner has exited.  It lasts until this process exits. */
	struct saga_journal polled;
	struct attempt_log *log; /* NULL if the output is not kept. */
	struct buf output, printed, message, unlogged;
	struct sig sig;
	unsigned created_dirs; /* Levels of the current directory that were missing. */
	bool is_probe;         /* See struct call_context. */
	bool is_listening;     /* place->listener is open. */
	bool is_unreachable;   /* With SAGA_NOT_RUN: the server could not be reached. */
};

/* Makes the active attempt of this step the attempt to run. */
void supervisor_set_step(struct supervisor *w, uint16_t step);

/* Runs the attempt, and completes w->end.  Returns false if its outcome is unknown. */
bool supervisor_run_attempt(struct supervisor *w);

/* Records w->end.  This waits for a server for as long as it is unavailable. */
bool supervisor_write_outcome(struct supervisor *w);

/* Releases the attempt's lock and everything else in *w, except its store and its watchdog. */
void supervisor_done(struct supervisor *w);

/* The exit status of a supervisor that could not record the outcome of its attempt. */
#define SUPERVISOR_NOT_RECORDED 1

/*
 * The main function of a supervisor for one attempt, for detached_fork().  `arg` is a struct
 * supervisor.  Returns the exit status.
 */
int supervisor_main(void *arg);

/* Runs the command that put_args() builds.  Serves as start() of a step kind (step_kind.h). */
void supervisor_run_command(struct supervisor *w);

/* Sends the step's HTTP request.  Serves as start() of a step kind, and is in supervisor_http.c. */
void supervisor_run_request(struct supervisor *w);

/* ---- supervisor_guards.c */

struct step_guards {
	struct breaker_store breakers;
	struct breaker_call breaker;
	bool has_breaker; /* The breaker has admitted the attempt, and expects its outcome. */
	struct buf name;  /* Name of the breaker. */
};

/*
 * Returns true if the step's guards admit the attempt.  Otherwise w->end has the reason.  Call
 * supervisor_leave_guards() afterwards in either case.
 */
bool supervisor_pass_guards(struct supervisor *w, struct step_guards *g);
void supervisor_leave_guards(struct supervisor *w, struct step_guards *g);

/*
 * Call these around a command that may run dlock or a guard.  The second function makes the end of
 * a refused attempt SAGA_DEFERRED.  `status` is the command's exit status, or 0 if it has none.
 */
void supervisor_listen_for_refusal(struct supervisor *w, struct call_context *x);
void supervisor_check_refusal(struct supervisor *w, int status);

/* ---- Helpers for the start() functions of all step kinds. */

/*
 * Waits until the attempt's start record is durable.  Call this just before any visible side
 * effect.  Returns -1 if the record cannot be synced, in which case the attempt must not proceed.
 */
int supervisor_sync_start_record(struct supervisor *w, struct err *e);

const struct saga_step_def *supervisor_step_def(const struct supervisor *w);

/*
 * Changes to the directory where the saga began, and from there to the step's directory.  For the
 * undo of a script, the step's directory is created if it is missing.
 */
int supervisor_change_dir(struct supervisor *w, const struct call_context *x, struct err *e);

/* Removes the directories that supervisor_change_dir() has created, if they are empty. */
void supervisor_remove_created_dirs(struct supervisor *w);

/* Returns the deadline of the attempt, on the clock of clock_mono_ns(). */
int64_t supervisor_deadline(const struct supervisor *w);

/* Stores the end of *text as the record's message, with secrets masked.  May modify *text. */
void supervisor_set_message(struct supervisor *w, struct buf *text);

/*
 * Stores the output for later steps.  The attempt fails if the output does not have the format that
 * the step's `output` key specifies.
 */
void supervisor_set_output(struct supervisor *w, struct span text);

/* Sets the reason why the attempt has failed, and the message for its record. */
void supervisor_set_failure(struct supervisor *w, enum saga_end_reason why, const char *message);

/* Marks the attempt as not run, because of the error *e. */
void supervisor_set_not_run(struct supervisor *w, const struct err *e);

#endif
